//! Rows of sorted batches that are compared with each other, kept as long as one of them is needed. Pure.

use std::cell::OnceCell;
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, ArrowPrimitiveType, AsArray, RecordBatch, StringArray, new_empty_array, new_null_array,
};
use arrow::compute::{cast, interleave};
use arrow::datatypes::{DataType, Int8Type, Int32Type, Int64Type, Schema};
use arrow::row::{Row, RowConverter, Rows, SortField};
use arrow::util::display::{ArrayFormatter, FormatOptions, array_value_to_string};
use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;

use super::decision::{self, Origin, Plan, width};

/// The keys, as a position in [`Batches::value`].
const KEYS: usize = 0;
const SEQUENCE: usize = 1;
const CONTENT: usize = 2;
/// The first of the lists of columns that a mode has besides these.
pub(crate) const FURTHER: usize = 3;

/// A row of one of the batches at hand.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct At {
    part: usize,
    row: usize,
}

/// The batches at hand, with the columns of [`super::decision`].
pub(crate) struct Batches {
    plan: Plan,
    names: Vec<String>,
    /// How many of the columns are the table's.
    width: usize,
    /// Columns that are compared as one value.
    compared: Vec<(Vec<usize>, RowConverter)>,
    parts: Vec<Part>,
}

struct Part {
    columns: Vec<ArrayRef>,
    rows: usize,
    /// Each made when two rows are compared by it for the first time.
    compared: Vec<OnceCell<Rows>>,
}

impl Batches {
    /// For batches with these columns. `further` are lists of columns that rows are compared by, besides those of the plan.
    ///
    /// # Errors
    /// `internal` when columns of the plan are not there.
    pub(crate) fn new(plan: &Plan, rows: &Schema, further: &[&[usize]]) -> Result<Self> {
        let converter = |columns: &[usize]| -> Result<(Vec<usize>, RowConverter)> {
            let field =
                |column: &usize| rows.fields().get(*column).map(|field| SortField::new(field.data_type().clone()));
            let fields = columns.iter().map(field).collect::<Option<Vec<_>>>().ok_or_else(missing)?;
            Ok((columns.to_vec(), RowConverter::new(fields)?))
        };
        let of_plan: [&[usize]; FURTHER] = [&plan.keys, &plan.sequence, &plan.compared];
        let compared = of_plan.iter().chain(further).map(|columns| converter(columns)).collect::<Result<_>>()?;
        let names = rows.fields().iter().map(|field| field.name().clone()).collect();
        Ok(Self { plan: plan.clone(), names, width: width(rows), compared, parts: Vec::new() })
    }

    /// Takes the next rows.
    pub(crate) fn add(&mut self, rows: &RecordBatch) -> impl Iterator<Item = At> + use<> {
        self.add_columns(rows.columns().to_vec(), rows.num_rows())
    }

    /// As [`Self::add`], for rows that come with no batch.
    pub(crate) fn add_columns(&mut self, columns: Vec<ArrayRef>, rows: usize) -> impl Iterator<Item = At> + use<> {
        let part = self.parts.len();
        let compared = self.compared.iter().map(|_| OnceCell::new()).collect();
        self.parts.push(Part { columns, rows, compared });
        (0..rows).map(move |row| At { part, row })
    }

    /// Adds a row like the one at `at`, which has in some columns the values of other rows.
    ///
    /// # Errors
    /// Never for rows at hand.
    pub(crate) fn with_values(&mut self, at: At, others: &[(usize, At)]) -> Result<At> {
        let count = self.parts.get(at.part).map_or(0, |part| part.columns.len());
        let value = |column: usize| -> Result<ArrayRef> {
            let from = others.iter().find(|(other, _)| *other == column).map_or(at, |(_, from)| *from);
            Ok(self.column(column, from)?.slice(from.row, 1))
        };
        let columns: Vec<ArrayRef> = (0..count).map(value).collect::<Result<_>>()?;
        self.add_columns(columns, 1).next().ok_or_else(missing)
    }

    /// Drops rows that are not among `needed`. The others get new places.
    ///
    /// # Errors
    /// Never for rows at hand.
    pub(crate) fn keep(&mut self, needed: Vec<&mut At>) -> Result<()> {
        if needed.is_empty() {
            self.parts.clear();
            return Ok(());
        }
        let at_hand: usize = self.parts.iter().map(|part| part.rows).sum();
        // So each row is copied a few times at most, however many a key has.
        if at_hand < 2 * needed.len() {
            return Ok(());
        }
        let rows: Vec<Option<At>> = needed.iter().map(|at| Some(**at)).collect();
        let count = self.parts.first().map_or(0, |part| part.columns.len());
        let columns: Vec<ArrayRef> = (0..count).map(|column| self.copied(column, &rows)).collect::<Result<_>>()?;
        self.parts.clear();
        for (at, place) in needed.into_iter().zip(self.add_columns(columns, rows.len())) {
            *at = place;
        }
        Ok(())
    }

    /// The values of a column in these rows, in arrays of their own.
    fn copied(&self, column: usize, rows: &[Option<At>]) -> Result<ArrayRef> {
        let kind = self.parts.iter().find_map(|part| part.columns.get(column)).ok_or_else(missing)?.data_type();
        let values = self.gathered(column, rows, kind)?;
        // Views would keep the texts of all rows.
        Ok(match kind {
            DataType::Utf8View => Arc::new(values.as_string_view().gc()),
            DataType::BinaryView => Arc::new(values.as_binary_view().gc()),
            _ => values,
        })
    }

    /// The values of a column in these rows as `kind`; `None` is NULL.
    ///
    /// # Errors
    /// `internal` when there is no such column.
    pub(crate) fn gathered(&self, column: usize, rows: &[Option<At>], kind: &DataType) -> Result<ArrayRef> {
        if rows.is_empty() {
            return Ok(new_empty_array(kind));
        }
        let arrays = self.parts.iter().map(|part| part.columns.get(column).map(AsRef::as_ref));
        let mut arrays: Vec<&dyn Array> = arrays.collect::<Option<_>>().ok_or_else(missing)?;
        let Some(first) = arrays.first() else { return Ok(new_null_array(kind, rows.len())) };
        let (null, nulls) = (new_null_array(first.data_type(), 1), arrays.len());
        if rows.iter().any(Option::is_none) {
            arrays.push(null.as_ref());
        }
        let places: Vec<(usize, usize)> = rows.iter().map(|at| at.map_or((nulls, 0), |at| (at.part, at.row))).collect();
        let values = interleave(&arrays, &places)?;
        Ok(if values.data_type() == kind { values } else { cast(&values, kind)? })
    }

    /// Whether both rows have the same keys.
    ///
    /// # Errors
    /// Never for rows at hand, as for the other questions about rows.
    pub(crate) fn is_same_key(&self, one: At, other: At) -> Result<bool> {
        Ok(self.value(KEYS, one)? == self.value(KEYS, other)?)
    }

    /// `None` when nothing says which change is newer: then all are of one age.
    pub(crate) fn sequence(&self, at: At) -> Result<Option<Row<'_>>> {
        self.value(SEQUENCE, at)
    }

    /// What makes two rows different.
    pub(crate) fn content(&self, at: At) -> Result<Option<Row<'_>>> {
        self.value(CONTENT, at)
    }

    /// The columns of a list as one value; `None` for an empty list. Values of lists with the same types can be compared,
    /// and NULL is the least.
    pub(crate) fn value(&self, list: usize, at: At) -> Result<Option<Row<'_>>> {
        let part = self.parts.get(at.part).ok_or_else(missing)?;
        let (Some((columns, converter)), Some(made)) = (self.compared.get(list), part.compared.get(list)) else {
            return Err(missing());
        };
        if columns.is_empty() {
            return Ok(None);
        }
        if made.get().is_none() {
            let comparable = |column: &usize| {
                let values = part.columns.get(*column).ok_or_else(missing)?;
                if self.plan.char_keys.contains(column) { without_padding(values) } else { Ok(values.clone()) }
            };
            let columns = columns.iter().map(comparable).collect::<Result<Vec<_>>>()?;
            // Nothing else can have set it.
            let _ = made.set(converter.convert_columns(&columns)?);
        }
        made.get().map(|rows| Some(rows.row(at.row))).ok_or_else(missing)
    }

    pub(crate) fn is_null(&self, column: usize, at: At) -> Result<bool> {
        Ok(self.column(column, at)?.is_null(at.row))
    }

    pub(crate) fn origin(&self, at: At) -> Result<Origin> {
        self.number::<Int8Type>(self.width, at)?.and_then(Origin::of_code).ok_or_else(missing)
    }

    pub(crate) fn is_delete(&self, at: At) -> Result<bool> {
        let deletes = self.column(self.width + 1, at)?.as_boolean_opt().ok_or_else(missing)?;
        Ok(deletes.is_valid(at.row) && deletes.value(at.row))
    }

    /// The number of the file that a row of the table is in.
    pub(crate) fn file(&self, at: At) -> Result<Option<i32>> {
        self.number::<Int32Type>(self.width + 2, at)
    }

    /// The number of a row of the table in its file, where the table was read with it.
    pub(crate) fn row_number(&self, at: At) -> Result<Option<i64>> {
        self.number::<Int64Type>(self.width + 3, at)
    }

    /// The columns whose values a change leaves out because they stay as they were.
    pub(crate) fn left_out(&self, at: At) -> Result<Vec<usize>> {
        let part = self.parts.get(at.part).ok_or_else(missing)?;
        let Some(column) = part.columns.get(self.width + decision::FURTHER) else { return Ok(Vec::new()) };
        let lists = column.as_list_opt::<i32>().ok_or_else(missing)?;
        if lists.is_null(at.row) {
            return Ok(Vec::new());
        }
        let names = cast(&lists.value(at.row), &DataType::Utf8)?;
        let names = names.as_string_opt::<i32>().ok_or_else(missing)?;
        let place = |name: &str| self.names.iter().take(self.width).position(|known| known.eq_ignore_ascii_case(name));
        // A query may give a default for a column that a file lacks.
        let is_unknown = |column: &usize| !self.has_absent_columns() || self.is_null(*column, at).unwrap_or(false);
        Ok(names.iter().flatten().filter_map(place).filter(is_unknown).collect())
    }

    /// Whether what changes leave out is [`decision::ABSENT`].
    pub(crate) fn has_absent_columns(&self) -> bool {
        self.names.last().is_some_and(|name| name == decision::ABSENT)
    }

    fn number<T: ArrowPrimitiveType>(&self, column: usize, at: At) -> Result<Option<T::Native>> {
        let numbers = self.column(column, at)?.as_primitive_opt::<T>().ok_or_else(missing)?;
        Ok(numbers.is_valid(at.row).then(|| numbers.value(at.row)))
    }

    fn column(&self, column: usize, at: At) -> Result<&ArrayRef> {
        self.parts.get(at.part).and_then(|part| part.columns.get(column)).ok_or_else(missing)
    }

    /// Refuses a further change of a key that is no older than the newest one, and another.
    ///
    /// # Errors
    /// `data-quality` (code `merge-ambiguous`).
    pub(crate) fn agree(&self, newest: At, at: At) -> Result<()> {
        let is_older = self.sequence(newest)? != self.sequence(at)?;
        if is_older || self.is_delete(newest)? || self.content(newest)? == self.content(at)? {
            return Ok(());
        }
        // An empty text and NULL differ, also inside of other values.
        let text = |column: usize, at: At| {
            let values = self.column(column, at).ok()?;
            let shown = ArrayFormatter::try_new(values, &FormatOptions::new().with_null("\0")).ok()?;
            shown.value(at.row).try_to_string().ok()
        };
        let differ = self.plan.compared.iter().filter(|column| text(**column, newest) != text(**column, at));
        let differ: Vec<&str> = differ.map(|column| self.name(*column)).collect();
        let sequence: Vec<&str> = self.plan.sequence.iter().map(|column| self.name(*column)).collect();
        let (which, remedy) = match sequence.as_slice() {
            [] => ("nothing says which is newer".to_owned(), "name the column that does in sequence_by"),
            columns => {
                (format!("both have the same {}", columns.join(", ")), "add a column to sequence_by that orders them")
            }
        };
        let message = format!(
            "the input has two rows for {} that differ in {}, and {which}; {remedy}",
            self.shown_key(at),
            differ.join(", ")
        );
        Err(EngineError::new(ErrorClass::DataQuality, "merge-ambiguous", message))
    }

    /// `id = 1, region = EU`
    pub(crate) fn shown_key(&self, at: At) -> String {
        let shown = |column: &usize| format!("{} = {}", self.name(*column), self.shown(*column, at));
        self.plan.keys.iter().map(shown).collect::<Vec<_>>().join(", ")
    }

    /// A value for messages.
    pub(crate) fn shown(&self, column: usize, at: At) -> String {
        let values = self.column(column, at).ok();
        values.and_then(|values| array_value_to_string(values, at.row).ok()).unwrap_or_default()
    }

    /// The table's name, for messages.
    pub(crate) fn table(&self) -> &str {
        &self.plan.table
    }

    pub(crate) fn name(&self, column: usize) -> &str {
        self.names.get(column).map_or("", String::as_str)
    }
}

pub(crate) fn missing() -> EngineError {
    EngineError::internal("rows that are to be decided lack a column")
}

fn without_padding(values: &ArrayRef) -> Result<ArrayRef> {
    let strings = cast(values, &DataType::Utf8)?;
    let trimmed: StringArray =
        strings.as_string::<i32>().iter().map(|string| Some(string?.trim_end_matches(' '))).collect();
    Ok(cast(&trimmed, values.data_type())?)
}
