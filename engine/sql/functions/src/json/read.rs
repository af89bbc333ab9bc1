//! JSON in texts as columns of a schema, all rows of a field at once. What a type does not hold is NULL. Pure.
//!
//! Values stay as they are written until their type is known: a tree of them would have its members in another order, and
//! would lose digits of decimals.

use std::cell::OnceCell;
use std::fmt::{self, Formatter};
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, Date32Array, ListArray, MapArray, NullArray, StringArray, StructArray,
    TimestampMicrosecondArray,
};
use arrow::buffer::NullBuffer;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Fields, TimeUnit};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::MICROS_PER_SECOND;
use lake_kernels::json::{self, Duplicates, Part, SelectedValues, Selection};
use lake_kernels::numerals::plain_decimals;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

use super::lenient::{self, BARE_NAMES, LEADING_ZEROS, Syntax};
use super::path::write_compact;
use crate::call::{Call, range};
use crate::formats::{CORRUPT_RECORD, Options, TimeReader};
use crate::variant_type;

/// A text that is no JSON is a row of NULLs.
pub(super) fn from_json(call: &Call<'_>) -> Result<ArrayRef> {
    let options = Options::of(
        call,
        2,
        &[BARE_NAMES, LEADING_ZEROS, CORRUPT_RECORD, "dateFormat", "mode", "multiLine", "timestampFormat"],
    )?;
    let (texts, times) = (call.texts(0)?, TimeReader::new(call, &options)?);
    let syntax = Syntax::new(&options);
    let mut selection = Selection::new(Duplicates::Last);
    let shape = Shape::new(call.gives(), Part::ROOT, &mut selection);
    // One object is an array of one.
    let is_of_structs = matches!(call.gives(), DataType::List(item) if matches!(item.data_type(), DataType::Struct(_)));
    if is_of_structs {
        selection.wrap_objects();
    }
    let rows: Vec<Option<&str>> = (0..call.rows).map(|row| texts.get(row)).collect();
    let repaired: Vec<OnceCell<String>> = vec![OnceCell::new(); call.rows];
    let found = json::scan(&rows, &selection, &|row| {
        let text = texts.get(row)?;
        Some(repaired.get(row)?.get_or_init(|| lenient::standard(text, syntax)).as_str())
    });
    let reader = Reader { found: &found, times: &times, is_strict: true };
    let is_there = |row| texts.get(row).is_some_and(|json| !json.trim().is_empty());
    let values = match call.gives() {
        kind @ DataType::Struct(fields) if *kind != variant_type() => {
            reader.structs(&shape, fields, (0..call.rows).map(is_there).collect())?
        }
        kind => reader.column(&shape, kind)?,
    };
    let is_whole = |row: usize| {
        let text = found.values(Part::ROOT).get(row).copied().flatten();
        let Some(value) = text.and_then(|text| serde_json::from_str::<&RawValue>(text).ok()) else { return false };
        if is_of_structs && value.get().starts_with('{') {
            return to_raw_value(&[value]).is_ok_and(|array| is_read_whole(&array, &values, row));
        }
        is_read_whole(value, &values, row)
    };
    options.report_malformed(call, &values, |row| is_there(row) && !is_whole(row))
}

/// Values that were made of something else as a column.
pub(crate) fn made(values: &[Option<Value>], kind: &DataType, times: &TimeReader) -> Result<ArrayRef> {
    let written: Vec<Option<String>> = values.iter().map(|value| value.as_ref().map(Value::to_string)).collect();
    let rows: Vec<Option<&str>> = written.iter().map(Option::as_deref).collect();
    let mut selection = Selection::new(Duplicates::Last);
    let shape = Shape::new(kind, Part::ROOT, &mut selection);
    let found = json::scan(&rows, &selection, &|_| None);
    Reader { found: &found, times, is_strict: false }.column(&shape, kind)
}

/// Where the values of a type are found.
struct Shape {
    part: Part,
    /// One for each field of a struct, and one for the items of an array or the values of a map.
    inner: Vec<Shape>,
}

impl Shape {
    fn new(kind: &DataType, part: Part, selection: &mut Selection) -> Self {
        let inner = match kind {
            DataType::Struct(fields) if *kind != variant_type() => {
                let names: Vec<&str> = fields.iter().map(|field| field.name().as_str()).collect();
                let members = fields.iter().zip(selection.members(part, &names));
                members.map(|(field, member)| Self::new(field.data_type(), member, selection)).collect()
            }
            DataType::List(item) => vec![Self::new(item.data_type(), selection.items(part, usize::MAX), selection)],
            DataType::Map(entries, _) => match entries.data_type() {
                DataType::Struct(sides) => {
                    let values = sides.iter().skip(1);
                    values.map(|value| Self::new(value.data_type(), selection.entries(part), selection)).collect()
                }
                _ => Vec::new(),
            },
            _ => Vec::new(),
        };
        Self { part, inner }
    }
}

struct Reader<'a> {
    found: &'a SelectedValues<'a>,
    times: &'a TimeReader,
    /// Whether an array or map is NULL as a whole when one of its values does not fit.
    is_strict: bool,
}

impl Reader<'_> {
    fn column(&self, shape: &Shape, kind: &DataType) -> Result<ArrayRef> {
        Ok(match (kind, shape.inner.as_slice()) {
            (DataType::Struct(fields), _) if *kind != variant_type() => {
                self.structs(shape, fields, self.found.objects(shape.part))?
            }
            (DataType::List(item), [items]) => {
                let (offsets, read) =
                    (self.found.offsets(shape.part, items.part), self.column(items, item.data_type())?);
                let nulls = self.nulls(self.found.arrays(shape.part), &offsets, items.part, &read);
                Arc::new(ListArray::try_new(item.clone(), offsets, read, Some(nulls))?)
            }
            (DataType::Map(entries, is_sorted), [values]) => {
                let DataType::Struct(sides) = entries.data_type() else { return not_impl_err!("{}", sql_type(kind)) };
                let [key, value] = &**sides else { return not_impl_err!("{}", sql_type(kind)) };
                let offsets = self.found.offsets(shape.part, values.part);
                let read = self.column(values, value.data_type())?;
                let nulls = self.nulls(self.found.objects(shape.part), &offsets, values.part, &read);
                let keys = cast(&self.found.keys(values.part), key.data_type())?;
                let structs = StructArray::try_new(sides.clone(), vec![keys, read], None)?;
                Arc::new(MapArray::try_new(entries.clone(), offsets, structs, Some(nulls), *is_sorted)?)
            }
            _ => self.scalars(self.found.values(shape.part), kind)?,
        })
    }

    fn structs(&self, shape: &Shape, fields: &Fields, nulls: NullBuffer) -> Result<ArrayRef> {
        let columns = fields.iter().zip(&shape.inner).map(|(field, member)| self.column(member, field.data_type()));
        let (columns, rows) = (columns.collect::<Result<Vec<_>>>()?, nulls.len());
        Ok(Arc::new(StructArray::try_new_with_length(fields.clone(), columns, Some(nulls), rows)?))
    }

    /// A column of a type that takes a value as a whole.
    fn scalars(&self, values: &[Option<&str>], kind: &DataType) -> Result<ArrayRef> {
        Ok(match kind {
            DataType::Utf8 => Arc::new(json::texts(values, write_compact)),
            DataType::Boolean => Arc::new(json::booleans(values)),
            // A number that does not fit becomes NULL by the cast.
            DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => {
                cast(&json::integers(values), kind)?
            }
            DataType::Float32 | DataType::Float64 => cast(&json::doubles(values), kind)?,
            DataType::Decimal128(precision, scale) => {
                let digits = json::digits(values);
                match plain_decimals(&digits, *precision, *scale) {
                    Some(decimals) => Arc::new(decimals),
                    None => cast(&digits, kind)?,
                }
            }
            DataType::Date32 => {
                Arc::new(json::strings(values).iter().map(|text| self.times.date(text?)).collect::<Date32Array>())
            }
            DataType::Time64(_) | DataType::Timestamp(_, None) => self.times.local_times(&json::strings(values), kind),
            DataType::Timestamp(TimeUnit::Microsecond, zone) => {
                let strings = json::strings(values);
                // A number is seconds since 1970.
                let moments = strings.iter().zip(values).map(|(text, value)| match text {
                    Some(text) => self.times.time(text),
                    None => (*value)?.parse::<i64>().ok()?.checked_mul(MICROS_PER_SECOND),
                });
                Arc::new(moments.collect::<TimestampMicrosecondArray>().with_timezone_opt(zone.clone()))
            }
            DataType::Binary => {
                Arc::new(json::strings(values).iter().map(|text| STANDARD.decode(text?).ok()).collect::<BinaryArray>())
            }
            DataType::Struct(fields) if *kind == variant_type() => {
                let sorted = |value: &str| Some(serde_json::from_str::<Value>(value).ok()?.to_string());
                let texts: StringArray = values.iter().map(|value| sorted((*value)?)).collect();
                let columns: Vec<ArrayRef> = vec![Arc::new(texts.clone()), Arc::new(NullArray::new(texts.len()))];
                Arc::new(StructArray::try_new(fields.clone(), columns, texts.nulls().cloned())?)
            }
            other => return not_impl_err!("{} from JSON", sql_type(other)),
        })
    }

    /// The NULLs of arrays or maps whose `inner` values have been read as `read`.
    fn nulls(&self, given: NullBuffer, offsets: &[i32], inner: Part, read: &ArrayRef) -> NullBuffer {
        if !self.is_strict || read.null_count() == 0 {
            return given;
        }
        let written = self.found.values(inner);
        let fits =
            |at: usize| read.is_valid(at) || written.get(at).copied().flatten().is_none_or(|text| text == "null");
        let all_fit = |row: usize| range(offsets, row).unwrap_or_default().all(fits);
        given.iter().enumerate().map(|(row, is_there)| is_there && all_fit(row)).collect()
    }
}

/// Whether no part of the JSON has become NULL for not fitting its type.
pub(super) fn is_read_whole(json: &RawValue, values: &ArrayRef, row: usize) -> bool {
    let members = || serde_json::from_str::<Members<'_>>(json.get()).map(|members| members.0);
    let are_whole = |items: Vec<&RawValue>, read: &ArrayRef| {
        items.into_iter().zip(0..read.len()).all(|(item, index)| is_read_whole(item, read, index))
    };
    match values.data_type() {
        _ if values.is_null(row) => json.get() == "null",
        kind if *kind == variant_type() => true,
        DataType::Struct(_) => members().is_ok_and(|members| {
            members.iter().all(|(name, member)| {
                values.as_struct().column_by_name(name).is_none_or(|field| is_read_whole(member, field, row))
            })
        }),
        DataType::List(_) => {
            serde_json::from_str(json.get()).is_ok_and(|items| are_whole(items, &values.as_list::<i32>().value(row)))
        }
        DataType::Map(..) => members().is_ok_and(|members| {
            are_whole(members.iter().map(|member| member.1).collect(), values.as_map().value(row).column(1))
        }),
        _ => true,
    }
}

/// The members of an object in their order.
pub(super) struct Members<'a>(pub(super) Vec<(String, &'a RawValue)>);

impl<'p> Deserialize<'p> for Members<'p> {
    fn deserialize<D: Deserializer<'p>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(InOrder)
    }
}

struct InOrder;

impl<'p> Visitor<'p> for InOrder {
    type Value = Members<'p>;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<M: MapAccess<'p>>(self, mut members: M) -> Result<Members<'p>, M::Error> {
        let mut found = Vec::new();
        while let Some(member) = members.next_entry()? {
            found.push(member);
        }
        Ok(Members(found))
    }
}
