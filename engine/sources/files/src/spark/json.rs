//! Records of JSON to columns, as Spark converts them: a value of another type is NULL, and makes its record corrupt. Pure.

pub(super) mod infer;
pub(super) mod records;
mod tape;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{
    ArrayRef, BinaryBuilder, BooleanArray, ListArray, MapArray, RecordBatch, StringArray, StringViewArray, StructArray,
};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::compute::{cast, filter};
use arrow::datatypes::{DataType, Date32Type, FieldRef, Fields, TimeUnit, TimestampMicrosecondType};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lake_engine_base::zone::MICROS_PER_SECOND;
use lake_engine_base::{EngineError, Result};

use self::tape::{Kind, Syntax, Value};
use super::Options;
use super::rows::RowPlan;
use super::scalars::{ScalarParser, parse_each, primitives};

/// The value of one row in one column; `None` is NULL.
type Cell<'a> = Option<Value<'a>>;

/// Turns records into rows.
pub(super) struct JsonDecoder {
    syntax: Syntax,
    plan: RowPlan,
    scalars: ScalarParser,
}

/// The rows of a column that did not convert.
#[derive(Default)]
struct Faults {
    /// They are NULL, and so is an array or map that has one of them.
    failed: Vec<usize>,
    /// A field of a struct within them is NULL.
    partial: Vec<usize>,
}

impl JsonDecoder {
    pub(super) fn new(plan: RowPlan, options: &Options) -> Result<Self> {
        Ok(Self { syntax: Syntax::new(options)?, plan, scalars: ScalarParser::new(options)? })
    }

    pub(super) fn decode(&self, records: &StringViewArray, file: &str) -> Result<RecordBatch> {
        let records: Vec<&str> = records.iter().flatten().filter(|record| !self.syntax.is_blank(record)).collect();
        let mut tape = Vec::new();
        let starts: Vec<Option<usize>> = records.iter().map(|record| self.syntax.parse(record, &mut tape)).collect();
        let (mut objects, mut record_of_row, mut faults) = (Vec::new(), Vec::new(), Faults::default());
        for (record, start) in starts.into_iter().enumerate() {
            match start.and_then(|start| Value::first(tape.get(start..)?)).and_then(Value::rows) {
                Some(rows) => objects.extend(rows.map(Some)),
                None => {
                    faults.failed.push(objects.len());
                    objects.push(None);
                }
            }
            record_of_row.resize(objects.len(), record);
        }
        let mut columns = Vec::with_capacity(self.plan.fields.len());
        let fields = self.plan.fields.iter().zip(&self.plan.is_parsed);
        for ((field, is_parsed), cells) in fields.zip(members(&objects, &self.plan.fields)) {
            columns.push(is_parsed.then(|| self.column(field.data_type(), &cells, &mut faults)).transpose()?);
        }
        // All rows of an array share its fate.
        let corrupt = owners(&[faults.failed, faults.partial].concat(), &record_of_row);
        let malformed = record_of_row.iter().enumerate().filter(|(_, record)| corrupt.binary_search(record).is_ok());
        self.plan.assemble(objects.len(), &columns, malformed.map(|(row, _)| row).collect(), file, |row| {
            Cow::Borrowed(record_of_row.get(row).and_then(|record| records.get(*record)).copied().unwrap_or_default())
        })
    }

    fn column(&self, kind: &DataType, cells: &[Cell<'_>], faults: &mut Faults) -> Result<ArrayRef> {
        let mut fitting = Vec::with_capacity(cells.len());
        let present = cells.iter().map(|cell| cell.filter(|value| value.token.kind != Kind::Null));
        parse_each(
            present,
            &mut faults.failed,
            |value| self.fits(kind, value).then_some(value),
            |cell| fitting.push(cell),
        );
        match kind {
            DataType::Struct(fields) => self.structs(fields, &fitting, faults),
            DataType::List(item) => {
                let items = self.children(item.data_type(), &mut fitting, faults)?;
                Ok(Arc::new(ListArray::try_new(item.clone(), offsets(&fitting), items, nulls(&fitting))?))
            }
            DataType::Map(entries, is_sorted) => {
                let pairs = self.entries(entries, &mut fitting, faults)?;
                Ok(Arc::new(MapArray::try_new(entries.clone(), offsets(&fitting), pairs, nulls(&fitting), *is_sorted)?))
            }
            _ => self.scalar_column(kind, &fitting, &mut faults.failed),
        }
    }

    /// Whether Spark tries to convert such a value to the type.
    fn fits(&self, kind: &DataType, value: Value<'_>) -> bool {
        match (kind, value.token.kind) {
            (DataType::Utf8View | DataType::Utf8 | DataType::Null, _)
            | (DataType::Struct(_) | DataType::Map(..), Kind::Object)
            | (DataType::List(_), Kind::Array)
            | (DataType::Boolean, Kind::Boolean)
            | (DataType::Timestamp(_, Some(_)), Kind::Integer)
            | (DataType::Decimal128(..) | DataType::Binary | DataType::BinaryView, Kind::String) => true,
            (DataType::Float32 | DataType::Float64, Kind::String) => self.syntax.is_non_number(value.text()),
            (_, Kind::String) => kind.is_temporal(),
            (_, Kind::Integer | Kind::Float) => kind.is_numeric(),
            _ => false,
        }
    }

    fn scalar_column(&self, kind: &DataType, cells: &[Cell<'_>], failed: &mut Vec<usize>) -> Result<ArrayRef> {
        let (cells, times) = (cells.iter().copied(), &self.scalars.times);
        match kind {
            DataType::Timestamp(TimeUnit::Microsecond, Some(_)) => {
                let parse = |value: Value<'_>| match value.token.kind {
                    Kind::Integer => value.text().parse::<i64>().ok()?.checked_mul(MICROS_PER_SECOND),
                    _ => times.timestamp(value.text()),
                };
                Ok(primitives::<TimestampMicrosecondType, _>(kind, cells, failed, parse))
            }
            // Early versions of Spark wrote the number of days as a string.
            DataType::Date32 if !times.has_date_pattern() => {
                let parse = |value: Value<'_>| times.date(value.text()).or_else(|| value.text().parse().ok());
                Ok(primitives::<Date32Type, _>(kind, cells, failed, parse))
            }
            DataType::Binary | DataType::BinaryView => {
                let mut builder = BinaryBuilder::new();
                let parse = |value: Value<'_>| STANDARD.decode(value.text()).ok();
                parse_each(cells, failed, parse, |bytes| builder.append_option(bytes));
                Ok(cast(&builder.finish(), kind)?)
            }
            _ => {
                let texts = cells.map(|cell| {
                    Some(Cow::Borrowed(match cell?.text() {
                        "+INF" if kind.is_floating() => "Infinity",
                        "-INF" if kind.is_floating() => "-Infinity",
                        text => text,
                    }))
                });
                self.scalars.column(kind, texts, failed)
            }
        }
    }

    fn structs(&self, fields: &Fields, objects: &[Cell<'_>], faults: &mut Faults) -> Result<ArrayRef> {
        let (mut columns, mut inner) = (Vec::with_capacity(fields.len()), Faults::default());
        for (field, cells) in fields.iter().zip(members(objects, fields)) {
            columns.push(self.column(field.data_type(), &cells, &mut inner)?);
        }
        faults.partial.extend(inner.failed.into_iter().chain(inner.partial));
        Ok(Arc::new(StructArray::try_new_with_length(fields.clone(), columns, nulls(objects), objects.len())?))
    }

    fn entries(&self, entries: &FieldRef, objects: &mut [Cell<'_>], faults: &mut Faults) -> Result<StructArray> {
        let wrong = || EngineError::internal("a map has no keys and values");
        let DataType::Struct(sides) = entries.data_type() else { return Err(wrong()) };
        let [key, value] = &**sides else { return Err(wrong()) };
        let values = self.children(value.data_type(), objects, faults)?;
        let names = objects.iter().flatten().flat_map(|object| object.children());
        let keys: StringArray = names.map(|member| Some(member.name())).collect();
        Ok(StructArray::try_new(sides.clone(), vec![cast(&keys, key.data_type())?, values], None)?)
    }

    /// The values within arrays or maps as one column. A parent with a value that fails becomes NULL.
    fn children(&self, kind: &DataType, parents: &mut [Cell<'_>], faults: &mut Faults) -> Result<ArrayRef> {
        let (mut cells, mut parent_of, mut inner) = (Vec::new(), Vec::new(), Faults::default());
        for (row, parent) in parents.iter().enumerate() {
            cells.extend(parent.iter().flat_map(|parent| parent.children()).map(Some));
            parent_of.resize(cells.len(), row);
        }
        let column = self.column(kind, &cells, &mut inner)?;
        faults.partial.extend(owners(&inner.partial, &parent_of));
        let failed = owners(&inner.failed, &parent_of);
        if failed.is_empty() {
            return Ok(column);
        }
        for row in &failed {
            if let Some(parent) = parents.get_mut(*row) {
                *parent = None;
            }
        }
        let kept: BooleanArray = parent_of.iter().map(|row| Some(failed.binary_search(row).is_err())).collect();
        faults.failed.extend(failed);
        Ok(filter(column.as_ref(), &kept)?)
    }
}

/// For each field its cells. Names match in their exact case, and the last of a repeated one counts.
fn members<'a>(objects: &[Cell<'a>], fields: &[FieldRef]) -> Vec<Vec<Cell<'a>>> {
    let places: BTreeMap<&str, usize> =
        fields.iter().enumerate().map(|(at, field)| (field.name().as_str(), at)).collect();
    let mut columns: Vec<Vec<Cell<'a>>> = vec![vec![None; objects.len()]; fields.len()];
    // Most objects have the names of the one before, in the same order.
    let mut previous: Vec<(&str, Option<usize>)> = Vec::new();
    for (row, object) in objects.iter().enumerate() {
        for (at, member) in object.iter().flat_map(|object| object.children()).enumerate() {
            if previous.get(at).is_none_or(|(name, _)| *name != member.name()) {
                previous.truncate(at);
                previous.push((member.name(), places.get(member.name()).copied()));
            }
            if let Some((_, Some(place))) = previous.get(at)
                && let Some(cell) = columns.get_mut(*place).and_then(|column| column.get_mut(row))
            {
                *cell = Some(member);
            }
        }
    }
    columns
}

/// The owners of some rows, in ascending order.
fn owners(rows: &[usize], owner_of: &[usize]) -> Vec<usize> {
    let mut found: Vec<usize> = rows.iter().filter_map(|row| owner_of.get(*row).copied()).collect();
    found.sort_unstable();
    found.dedup();
    found
}

fn offsets(cells: &[Cell<'_>]) -> OffsetBuffer<i32> {
    OffsetBuffer::from_lengths(cells.iter().map(|cell| cell.map_or(0, |value| value.children().count())))
}

fn nulls(cells: &[Cell<'_>]) -> Option<NullBuffer> {
    cells.iter().any(Option::is_none).then(|| cells.iter().map(Option::is_some).collect())
}
