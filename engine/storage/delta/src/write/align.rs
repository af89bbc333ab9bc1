//! A query's columns as the table's: by name, cast where nothing can be lost unseen. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions, StringArray, new_null_array};
use arrow::compute::kernels::cmp::eq;
use arrow::compute::nullif;
use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::variant::variant_type;
use lake_engine_base::{EngineError, ErrorCode, Result};

use super::Target;
use crate::schema::fit::{fit, place_of};
use crate::schema::types::table_schema;
use crate::schema::widening::remedy;

/// Which input column fills which table column.
#[derive(Debug, Clone)]
pub(super) struct Alignment {
    /// For each table column the input column; `None` = NULL.
    sources: Vec<Option<usize>>,
    /// The table's columns, nullable: NOT NULL is checked after rows were dropped.
    output: SchemaRef,
    /// Partition columns that hold text.
    texts_of_partitions: Vec<usize>,
}

impl Alignment {
    /// Of rows with the columns `input` and what is written there.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub(super) fn of(input: &Schema, target: &Target) -> Result<Self> {
        // For Iceberg an empty string is no NULL, so the writer must see it to refuse it.
        let partition_by = if target.stores_partition_columns { &[] } else { target.partition_by.as_slice() };
        Self::new(input, &target.schema, partition_by, &target.optional)
    }

    /// Columns of the table in `optional` may be missing in `input`.
    ///
    /// # Errors
    /// `invalid-job`: an input column that the table does not have, a column of the table that is missing, or a type
    /// that would lose values silently.
    pub(super) fn new(input: &Schema, table: &Schema, partition_by: &[String], optional: &[String]) -> Result<Self> {
        let alignment = Self::with_gaps(input, table, partition_by)?;
        let is_wanted = |field: &Field| !optional.contains(field.name());
        let missing = table.fields().iter().zip(&alignment.sources);
        let missing = missing.filter(|(field, source)| source.is_none() && is_wanted(field));
        may_be_missing(missing.map(|(field, _)| field.as_ref()))?;
        Ok(alignment)
    }

    /// As [`Self::new`], but any column of the table may be missing.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub(super) fn with_gaps(input: &Schema, table: &Schema, partition_by: &[String]) -> Result<Self> {
        let mut sources = vec![None; table.fields().len()];
        for (index, field) in input.fields().iter().enumerate() {
            let target = place_of(table.fields(), field.name()).ok_or_else(|| extra_column(field.name(), table))?;
            let wanted = table.field(target);
            can_store(field.data_type(), wanted.data_type(), wanted.name())?;
            match sources.get_mut(target) {
                Some(slot @ None) => *slot = Some(index),
                _ => {
                    return Err(EngineError::invalid(
                        "write-columns",
                        format!("two columns of the query go to column '{}' of the table", wanted.name()),
                    ));
                }
            }
        }
        let output = table.fields().iter().map(|field| field.as_ref().clone().with_nullable(true)).collect::<Vec<_>>();
        let is_text = |index: &usize| *table.field(*index).data_type() == DataType::Utf8;
        let partitions = partition_by.iter().filter_map(|name| table.index_of(name).ok());
        let texts_of_partitions = partitions.filter(is_text).collect();
        Ok(Self { sources, output: Arc::new(Schema::new(output)), texts_of_partitions })
    }

    /// The alignment, but texts that are views in `input` stay views, which spares a copy of each. Conditions that were planned
    /// for the table's types cannot read such rows. Values of partitions are not taken from views.
    pub(super) fn keeping_views(self, input: &Schema, partition_by: &[String]) -> Self {
        let given = self.sources.iter().zip(self.output.fields()).map(|(source, field)| {
            source.filter(|_| !partition_by.contains(field.name())).map(|index| input.field(index).data_type())
        });
        let output = with_views(&self.output, given);
        Self { output, ..self }
    }

    /// The input column that fills the table column `name`.
    pub(super) fn source_of(&self, name: &str) -> Option<usize> {
        self.sources.get(self.output.index_of(name).ok()?).copied().flatten()
    }

    /// The batch as the table's columns.
    ///
    /// # Errors
    /// `invalid-job` (code `write-cast`) naming the column whose value does not fit its type.
    pub(super) fn align(&self, batch: &RecordBatch) -> Result<RecordBatch> {
        let columns = self.sources.iter().zip(self.output.fields()).map(|(source, field)| match source {
            Some(index) => fit(batch.column(*index), field.data_type(), field.name()),
            None => Ok(new_null_array(field.data_type(), batch.num_rows())),
        });
        let mut columns = columns.collect::<Result<Vec<_>>>()?;
        for index in &self.texts_of_partitions {
            if let Some(column) = columns.get_mut(*index) {
                *column = without_empty(column)?;
            }
        }
        let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        Ok(RecordBatch::try_new_with_options(self.output.clone(), columns, &options)?)
    }
}

/// `schema` with views for those of its texts that are `given` as views, which has a type or none for each column.
pub(super) fn with_views<'a>(schema: &SchemaRef, given: impl Iterator<Item = Option<&'a DataType>>) -> SchemaRef {
    let mut fields: Vec<FieldRef> = schema.fields().iter().cloned().collect();
    for (field, given) in fields.iter_mut().zip(given) {
        if *field.data_type() == DataType::Utf8 && given == Some(&DataType::Utf8View) {
            Arc::make_mut(field).set_data_type(DataType::Utf8View);
        }
    }
    Arc::new(Schema::new_with_metadata(fields, schema.metadata().clone()))
}

/// The log cannot tell an empty text from NULL, so it is NULL before anything is checked: what is checked is what will
/// be read.
fn without_empty(column: &ArrayRef) -> Result<ArrayRef> {
    let is_empty = eq(column, &StringArray::new_scalar(""))?;
    if is_empty.true_count() == 0 { Ok(column.clone()) } else { Ok(nullif(column, &is_empty)?) }
}

/// The columns of a query under the names and in the types of the table that gets them. Those in `omitted` it does not get;
/// they keep their names.
///
/// # Errors
/// As for rows that are written: a column that the table does not have, one that the query does not give, a type that would
/// lose values.
pub fn as_in_table(query: &Schema, table: &Schema, omitted: &[String]) -> Result<SchemaRef> {
    let mut given: Vec<FieldRef> = Vec::with_capacity(query.fields().len());
    for field in query.fields() {
        let is_omitted = omitted.iter().any(|name| name.eq_ignore_ascii_case(field.name()));
        let column = if is_omitted {
            field.clone()
        } else {
            let position = place_of(table.fields(), field.name()).ok_or_else(|| extra_column(field.name(), table))?;
            let wanted = table.field(position);
            can_store(field.data_type(), wanted.data_type(), wanted.name())?;
            Arc::new(wanted.clone().with_nullable(true))
        };
        given.push(column);
    }
    let is_given = |field: &&FieldRef| given.iter().any(|given| given.name() == field.name());
    may_be_missing(table.fields().iter().filter(|field| !is_given(field)).map(AsRef::as_ref))?;
    table_schema(&Schema::new(given))
}

/// Refuses a query that lacks columns which it has to give.
fn may_be_missing<'a>(mut missing: impl Iterator<Item = &'a Field>) -> Result<()> {
    // What we add ourselves (`_rescued`, the audit columns) comes and goes with the job's settings.
    // A column of type void holds nothing else.
    let may_be_null =
        |field: &&Field| field.is_nullable() && (field.name().starts_with('_') || *field.data_type() == DataType::Null);
    match missing.find(|field| !may_be_null(field)) {
        Some(field) => {
            let name = field.name();
            let message = format!(
                "the query gives no column '{name}', which the table has; select it, or NULL AS {name} on purpose"
            );
            Err(EngineError::invalid("write-columns", message))
        }
        None => Ok(()),
    }
}

fn extra_column(name: &str, table: &Schema) -> EngineError {
    let known: Vec<&str> = table.fields().iter().map(|field| field.name().as_str()).collect();
    EngineError::invalid(
        "write-columns",
        format!(
            "the query gives column '{name}', which the table does not have; its columns are {}; evolve = \"add_columns\" \
             adds it",
            known.join(", ")
        ),
    )
}

/// Whether values of `from` may be stored as `to`: nothing is rounded, cut or parsed; a value out of range is found
/// when it is cast.
fn can_store(from: &DataType, to: &DataType, path: &str) -> Result<()> {
    use DataType as T;
    let fits = match (from, to) {
        (from, to) if from == to => true,
        (T::Null, _) => true,
        (T::Dictionary(_, value), to) => return can_store(value, to, path),
        (T::Utf8 | T::LargeUtf8 | T::Utf8View, T::Utf8) => true,
        (T::Binary | T::LargeBinary | T::BinaryView | T::FixedSizeBinary(_), T::Binary) => true,
        (from, T::Int8 | T::Int16 | T::Int32 | T::Int64) if from.is_integer() => true,
        (from, T::Decimal128(_, _)) if from.is_integer() => true,
        (T::Int8 | T::Int16 | T::UInt8 | T::UInt16, T::Float32 | T::Float64) => true,
        (T::Int32 | T::UInt32 | T::Float16 | T::Float32, T::Float64) | (T::Float16, T::Float32) => true,
        (
            T::Decimal32(_, scale) | T::Decimal64(_, scale) | T::Decimal128(_, scale) | T::Decimal256(_, scale),
            T::Decimal128(_, wanted),
        ) => scale <= wanted,
        (T::Date64, T::Date32) => true,
        (T::Date32, T::Timestamp(_, _)) => true,
        // SQL's times have nanoseconds, Delta's have microseconds: the difference is dropped, as everywhere.
        (T::Timestamp(_, zone), T::Timestamp(_, wanted)) => {
            return if zone.is_some() == wanted.is_some() { Ok(()) } else { Err(no_zone(zone.is_some(), path)) };
        }
        (T::Struct(_), T::Struct(_)) if [from, to].contains(&&variant_type()) => from == to,
        (T::Struct(from), T::Struct(to)) => return can_store_struct(from, to, path),
        (
            T::List(from) | T::LargeList(from) | T::FixedSizeList(from, _) | T::ListView(from) | T::LargeListView(from),
            T::List(to),
        ) => {
            return can_store(from.data_type(), to.data_type(), &format!("{path}.element"));
        }
        (T::Map(from, _), T::Map(to, _)) => return can_store_entries(from, to, path),
        _ => false,
    };
    if fits {
        return Ok(());
    }
    Err(EngineError::invalid(
        ErrorCode::WriteTypes,
        format!(
            "column '{path}' of the query is {}, the table's is {}: values could be lost; CAST it in the query, or declare \
             its type in the `schema` of the source{}",
            sql_type(from),
            sql_type(to),
            remedy(from, to)
        ),
    ))
}

/// An instant and a wall-clock time are the same only in a zone that nobody has named.
fn no_zone(is_instant: bool, path: &str) -> EngineError {
    let message = if is_instant {
        format!(
            "column '{path}' of the query is timestamp, an instant, the table's is timestamp_ntz, a wall-clock time: \
             say what zone's time it is to be; CAST({path} AS TIMESTAMP) is that of UTC"
        )
    } else {
        format!(
            "column '{path}' of the query is timestamp_ntz, a wall-clock time, the table's is timestamp, an instant: \
             say in which zone it is, such as {path} AT TIME ZONE 'UTC'"
        )
    };
    EngineError::invalid(ErrorCode::WriteTypes, message)
}

fn can_store_struct(from: &Fields, to: &Fields, path: &str) -> Result<()> {
    for (index, field) in from.iter().enumerate() {
        let found = place_of(to, field.name()).and_then(|place| to.get(place));
        // Of two fields whose names differ in case alone, one would be lost.
        let wanted = found.filter(|wanted| place_of(from, wanted.name()) == Some(index)).ok_or_else(|| {
            let inner = format!("{path}.{}", field.name());
            EngineError::invalid(
                "write-columns",
                format!(
                    "the query gives field '{inner}', which the table does not have; evolve = \"add_columns\" adds fields, but \
                     not to the keys of maps"
                ),
            )
        })?;
        can_store(field.data_type(), wanted.data_type(), &format!("{path}.{}", field.name()))?;
    }
    Ok(())
}

fn can_store_entries(from: &Field, to: &Field, path: &str) -> Result<()> {
    let (DataType::Struct(from), DataType::Struct(to)) = (from.data_type(), to.data_type()) else { return Ok(()) };
    for (side, (from, to)) in ["key", "value"].iter().zip(from.iter().zip(to)) {
        can_store(from.data_type(), to.data_type(), &format!("{path}.{side}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
