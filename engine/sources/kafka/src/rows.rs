//! How the records of a topic become rows: as they are, or by what their values say. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{Array, AsArray, BooleanArray, RecordBatch, TimestampMicrosecondArray};
use arrow::compute::{cast, filter_record_batch, not};
use arrow::datatypes::{DataType, Int64Type, Schema, SchemaRef, TimestampMicrosecondType};
use lake_engine_base::malformed::Reading;
use lake_engine_base::{EngineError, Result};
use lake_job::{KafkaFormat, KafkaSource, ParseMode, change};
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};

use super::order::Stamp;
use super::plain::Plain;
use super::record::Record;
use super::values::{Values, offset_of};

/// What has to happen to changes that do not say all of a row.
const REMEDY: &str = "let the database log whole rows (ALTER TABLE … REPLICA IDENTITY FULL), and pass over the changes \
                      that are there already with mode = \"drop\" in the source, which counts them; or keep all changes in a \
                      table with mode = \"append\"";

/// How records become rows. It travels to the tasks.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Rows {
    Plain(Plain),
    Values(Box<Values>),
}

impl Rows {
    /// `samples` say what columns there are where the source declares none.
    ///
    /// # Errors
    /// As [`Values::new`].
    pub(super) fn new(source: &KafkaSource, samples: &[Record]) -> Result<Self> {
        match source.format {
            KafkaFormat::Binary if source.has_timestamp_type => Ok(Self::Plain(Plain::SparkBytes)),
            KafkaFormat::Binary => Ok(Self::Plain(Plain::Bytes)),
            KafkaFormat::Text => Ok(Self::Plain(Plain::Text(source.mode))),
            KafkaFormat::Json | KafkaFormat::Avro | KafkaFormat::Debezium => {
                Ok(Self::Values(Box::new(Values::new(source, samples)?)))
            }
        }
    }

    /// Whether records are looked at to find out the columns.
    pub(super) fn need_samples(source: &KafkaSource) -> bool {
        source.schema.is_none() && !matches!(source.format, KafkaFormat::Binary | KafkaFormat::Text)
    }

    pub(super) fn schema(&self) -> SchemaRef {
        match self {
            Self::Plain(plain) => plain.schema(),
            Self::Values(values) => values.schema(),
        }
    }

    /// The same with the columns that `table` has and the samples happened to lack.
    pub(super) fn also(&self, table: &Schema) -> Self {
        match self {
            Self::Plain(plain) => Self::Plain(*plain),
            Self::Values(values) => Self::Values(Box::new(values.also(table))),
        }
    }

    /// The same without the columns that `known` does not have; `None` when none is left out.
    pub(super) fn within(&self, known: &Schema) -> Option<Self> {
        match self {
            Self::Plain(_) => None,
            Self::Values(values) => values.within(known).map(|values| Self::Values(Box::new(values))),
        }
    }

    /// Ids of schemas that these records are written with and that are not known.
    pub(super) fn unknown_schemas(&self, records: &[Record]) -> Vec<i32> {
        match self {
            Self::Plain(_) => Vec::new(),
            Self::Values(values) => values.unknown_schemas(records),
        }
    }

    /// Takes a schema of the registry.
    ///
    /// # Errors
    /// As [`Values::learn`].
    pub(super) fn learn(&mut self, id: i32, json: &str) -> Result<()> {
        match self {
            Self::Plain(_) => Ok(()),
            Self::Values(values) => values.learn(id, json),
        }
    }

    /// The registry has no schema with this id.
    pub(super) fn learn_none(&mut self, id: i32) {
        match self {
            Self::Plain(_) => {}
            Self::Values(values) => values.learn_none(id),
        }
    }

    /// # Errors
    /// As [`Values::snapshot_of`].
    pub(super) fn snapshot_of(&self, record: &Record) -> Result<Option<i64>> {
        match self {
            Self::Plain(_) => Ok(None),
            Self::Values(values) => values.snapshot_of(record),
        }
    }

    /// As [`Values::begin_with`].
    pub(super) fn begin_with(&mut self, snapshot: Option<i64>) {
        match self {
            Self::Plain(_) => {}
            Self::Values(values) => values.begin_with(snapshot),
        }
    }

    /// # Errors
    /// As [`Plain::read`] and [`Values::read`].
    pub(super) fn read(
        &self,
        records: &[Record],
        reading: &Arc<Reading>,
        stamps: &mut Vec<Stamp>,
    ) -> Result<RecordBatch> {
        match self {
            Self::Plain(plain) => plain.read(records, reading),
            Self::Values(values) => values.read(records, reading, stamps),
        }
    }

    /// # Errors
    /// As [`Values::stamps`].
    pub(super) fn stamps(&self, records: &[Record]) -> Result<Vec<Stamp>> {
        match self {
            Self::Plain(_) => Ok(Vec::new()),
            Self::Values(values) => values.stamps(records),
        }
    }
}

/// The changes with other times for the records at these offsets.
///
/// # Errors
/// `internal` when they are no changes.
pub(super) fn with_times(changes: RecordBatch, times: &BTreeMap<i64, i64>) -> Result<RecordBatch> {
    if times.is_empty() {
        return Ok(changes);
    }
    let schema = changes.schema();
    let sequences = changes.column(schema.index_of(change::SEQUENCE)?).as_primitive::<Int64Type>();
    let mut columns = changes.columns().to_vec();
    if let Some(column) = columns.get_mut(schema.index_of(change::CHANGED_AT)?) {
        let rows = sequences.iter().zip(column.as_primitive::<TimestampMicrosecondType>().iter());
        let raised: TimestampMicrosecondArray =
            rows.map(|(sequence, time)| times.get(&offset_of(sequence?)).copied().or(time)).collect();
        *column = Arc::new(raised.with_data_type(column.data_type().clone()));
    }
    Ok(RecordBatch::try_new(schema, columns)?)
}

/// The changes that can be applied to a table that has one row for each key: TRUNCATE does not say which rows there were, and
/// unless the values that are left out `are_filled` by the table, it needs all of a row. The others are left out where `mode`
/// says so.
///
/// # Errors
/// `data-quality` (code `source-incomplete`) for such a change.
pub(super) fn applicable(
    changes: RecordBatch,
    mode: ParseMode,
    are_filled: bool,
    reading: &Reading,
) -> Result<RecordBatch> {
    let changes = without_older_rows(changes)?;
    // A change whose values nothing has can only be passed over here.
    let can_have_holes = are_filled && mode != ParseMode::Drop;
    let (truncates, holes) = (truncates(&changes)?, if can_have_holes { none(&changes) } else { holes(&changes) });
    let refused = |row: usize| truncates.value(row) || holes.value(row);
    let refused: BooleanArray = (0..changes.num_rows()).map(|row| Some(refused(row))).collect();
    if refused.true_count() == 0 {
        return Ok(changes);
    }
    let what = match truncates.true_count() {
        0 => "a change leaves out a large value that it did not change, and the table needs whole rows",
        _ => "a change empties the table (TRUNCATE) and does not say what rows it had",
    };
    if mode != ParseMode::Drop {
        return Err(EngineError::new(ErrorClass::DataQuality, "source-incomplete", format!("{what}: {REMEDY}")));
    }
    reading.add(0, refused.true_count(), || what.to_owned());
    Ok(filter_record_batch(&changes, &not(&refused)?)?)
}

/// Takes out the delete that an update with left-out values begins with: the row that it would delete has those values.
fn without_older_rows(changes: RecordBatch) -> Result<RecordBatch> {
    let holes = holes(&changes);
    let (Some(sequences), Some(ops), 1..) =
        (changes.column_by_name(change::SEQUENCE), changes.column_by_name(change::OP), holes.true_count())
    else {
        return Ok(changes);
    };
    let (sequences, ops) = (sequences.as_primitive::<Int64Type>(), cast(ops, &DataType::Utf8)?);
    let ops = ops.as_string::<i32>();
    let is_older = |row: usize| {
        row + 1 < holes.len()
            && holes.value(row + 1)
            && (ops.value(row), ops.value(row + 1)) == ("delete", "update")
            && sequences.value(row).checked_add(1) == Some(sequences.value(row + 1))
    };
    let kept: BooleanArray = (0..changes.num_rows()).map(|row| Some(!is_older(row))).collect();
    Ok(filter_record_batch(&changes, &kept)?)
}

fn truncates(changes: &RecordBatch) -> Result<BooleanArray> {
    let Some(column) = changes.column_by_name(change::OP) else { return Ok(none(changes)) };
    let ops = cast(column, &DataType::Utf8)?;
    Ok(ops.as_string::<i32>().iter().map(|op| Some(op == Some("truncate"))).collect())
}

/// Whether values of each row are left out.
fn holes(changes: &RecordBatch) -> BooleanArray {
    match changes.column_by_name(change::UNCHANGED) {
        Some(column) => (0..changes.num_rows()).map(|row| Some(column.is_valid(row))).collect(),
        None => none(changes),
    }
}

fn none(changes: &RecordBatch) -> BooleanArray {
    vec![false; changes.num_rows()].into()
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, StringArray};

    use super::*;

    fn changes(ops: &[&str], unchanged: &[Option<&str>]) -> RecordBatch {
        let column = |values: StringArray| -> ArrayRef { Arc::new(values) };
        let ops = (change::OP, column(ops.to_vec().into()), true);
        RecordBatch::try_from_iter_with_nullable([ops, (change::UNCHANGED, column(unchanged.to_vec().into()), true)])
            .unwrap()
    }

    #[test]
    fn changes_that_do_not_say_all_are_refused_or_left_out() {
        let whole = changes(&["insert", "delete"], &[None, None]);
        assert_eq!(applicable(whole.clone(), ParseMode::Permissive, false, &Reading::default()).unwrap(), whole);
        for found in
            [changes(&["insert", "truncate"], &[None, None]), changes(&["insert", "update"], &[None, Some("note")])]
        {
            let error = applicable(found.clone(), ParseMode::Permissive, false, &Reading::default()).unwrap_err();
            assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "source-incomplete"));
            let reading = Reading::default();
            assert_eq!(applicable(found, ParseMode::Drop, true, &reading).unwrap().num_rows(), 1);
            assert_eq!(reading.malformed(), 1);
        }
        let filled = |found: RecordBatch| applicable(found, ParseMode::Permissive, true, &Reading::default());
        let with_hole = changes(&["insert", "update"], &[None, Some("note")]);
        assert_eq!(filled(with_hole.clone()).unwrap(), with_hole);
        assert_eq!(filled(changes(&["truncate"], &[None])).unwrap_err().code(), "source-incomplete");
    }
}
