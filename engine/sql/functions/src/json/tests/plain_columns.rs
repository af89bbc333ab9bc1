//! `from_json` by `serde_json`, which reads each level of a text again.

use std::collections::BTreeMap;
use std::fmt;
use std::fmt::Formatter;
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, BooleanArray, Date32Array, Decimal128Array, Float32Array, Float64Array,
    Int64Array, ListArray, MapArray, NullArray, StringArray, StructArray, TimestampMicrosecondArray,
};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Fields, TimeUnit};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::MICROS_PER_SECOND;
use lake_kernels::numerals::rounded_decimal;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::{RawValue, to_raw_value};

use super::plain_paths::write_compact;
use crate::call::{Call, range};
use crate::formats::{call_options, report_malformed};
use crate::json::read::OPTIONS;
use crate::records::json::standard::{Spelling, has_lone_surrogate, to_standard};
use crate::records::{JsonSyntax, TimeParser};
use crate::variant_type;

#[derive(Clone, Copy)]
struct Rules<'a> {
    times: &'a TimeParser,
    /// Whether an array or map is NULL as a whole when one of its values does not fit.
    is_strict: bool,
}

impl Rules<'_> {
    /// The NULLs of arrays or maps whose `written` values have been read as `read`.
    fn nulls(
        self,
        are_there: impl Iterator<Item = bool>,
        offsets: &[i32],
        written: &[Option<&RawValue>],
        read: &ArrayRef,
    ) -> NullBuffer {
        let fits = |at: usize| {
            read.is_valid(at) || written.get(at).copied().flatten().is_none_or(|value| value.get() == "null")
        };
        let all_fit = |row: usize| !self.is_strict || range(offsets, row).unwrap_or_default().all(fits);
        are_there.enumerate().map(|(row, is_there)| is_there && all_fit(row)).collect()
    }
}

/// A text that is no JSON is a row of NULLs.
pub(super) fn from_json(call: &Call<'_>) -> Result<ArrayRef> {
    let options = call_options(call, 2, OPTIONS)?;
    let (texts, times) = (call.texts(0)?, TimeParser::new(&options)?);
    let syntax = JsonSyntax::new(&options)?;
    let is_of_structs = matches!(call.gives(), DataType::List(item) if matches!(item.data_type(), DataType::Struct(_)));
    let declared = Some((call.gives(), Spelling::Rewritten));
    let parse = |row| {
        let json = texts.get(row)?;
        let value = serde_json::from_str::<Box<RawValue>>(json).ok().filter(|_| !has_lone_surrogate(json));
        let value = value.or_else(|| Some(RawValue::from_string(to_standard(json, syntax, declared)?).unwrap()))?;
        // One object is an array of one.
        if is_of_structs && value.get().starts_with('{') { to_raw_value(&[value]).ok() } else { Some(value) }
    };
    let parsed: Vec<Option<Box<RawValue>>> = (0..call.rows).map(parse).collect();
    let rows: Vec<Option<&RawValue>> = parsed.iter().map(Option::as_deref).collect();
    let rules = Rules { times: &times, is_strict: true };
    let is_there = |row| texts.get(row).is_some_and(|json| !syntax.is_blank(json));
    let values = match call.gives() {
        kind @ DataType::Struct(fields) if *kind != variant_type() => {
            structs(&rows, fields, Some((0..call.rows).map(is_there).collect()), rules)?
        }
        kind => column(&rows, kind, rules)?,
    };
    let is_whole = |row: usize| rows.get(row).copied().flatten().is_some_and(|json| is_read_whole(json, &values, row));
    report_malformed(call, &options, &values, (0..call.rows).filter(|row| is_there(*row) && !is_whole(*row)).collect())
}

/// The values of all rows as a column.
fn column(values: &[Option<&RawValue>], kind: &DataType, rules: Rules<'_>) -> Result<ArrayRef> {
    let there = || values.iter().copied().map(|value| value.filter(|value| value.get() != "null"));
    Ok(match kind {
        DataType::Utf8 => Arc::new(there().map(|value| value.map(text)).collect::<StringArray>()),
        DataType::Boolean => Arc::new(there().map(|value| value?.get().parse::<bool>().ok()).collect::<BooleanArray>()),
        DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => {
            // A number that does not fit becomes NULL by the cast.
            cast(&there().map(|value| value?.get().parse::<i64>().ok()).collect::<Int64Array>(), kind)?
        }
        DataType::Float32 => Arc::new(there().map(|value| double::<f32>(value?)).collect::<Float32Array>()),
        DataType::Float64 => Arc::new(there().map(|value| double::<f64>(value?)).collect::<Float64Array>()),
        DataType::Decimal128(precision, scale) => {
            let digits =
                |value: &RawValue| string(value).map_or_else(|| value.get().to_owned(), |text| text.replace(',', ""));
            let decimals: Decimal128Array =
                there().map(|value| rounded_decimal(&digits(value?), *precision, *scale)).collect();
            Arc::new(decimals.with_data_type(kind.clone()))
        }
        DataType::Date32 => {
            let days = |text: String| rules.times.date(&text).or_else(|| text.parse().ok());
            Arc::new(there().map(|value| days(string(value?)?)).collect::<Date32Array>())
        }
        DataType::Timestamp(_, None) => Arc::new(
            there().map(|value| rules.times.timestamp_ntz(&string(value?)?)).collect::<TimestampMicrosecondArray>(),
        ),
        DataType::Struct(fields) if *kind == variant_type() => {
            let sorted = |value: &RawValue| crate::records::json::variant::canonical(value.get());
            let json: StringArray = values.iter().map(|value| sorted((*value)?)).collect();
            let columns: Vec<ArrayRef> = vec![Arc::new(json.clone()), Arc::new(NullArray::new(json.len()))];
            Arc::new(StructArray::try_new(fields.clone(), columns, json.nulls().cloned())?)
        }
        DataType::Timestamp(TimeUnit::Microsecond, name) => {
            // A number is seconds since 1970.
            let moment = |value: &RawValue| match string(value) {
                Some(text) => rules.times.timestamp(&text),
                None => value.get().parse::<i64>().ok()?.checked_mul(MICROS_PER_SECOND),
            };
            let moments = there().map(|value| moment(value?));
            Arc::new(moments.collect::<TimestampMicrosecondArray>().with_timezone_opt(name.clone()))
        }
        DataType::Binary => {
            Arc::new(there().map(|value| STANDARD.decode(string(value?)?).ok()).collect::<BinaryArray>())
        }
        DataType::Struct(fields) => structs(&there().collect::<Vec<_>>(), fields, None, rules)?,
        DataType::List(item) => {
            let lists: Vec<Option<Vec<&RawValue>>> =
                there().map(|value| serde_json::from_str(value?.get()).ok()).collect();
            let items: Vec<Option<&RawValue>> = lists.iter().flatten().flatten().copied().map(Some).collect();
            let offsets = OffsetBuffer::from_lengths(lists.iter().map(|list| list.as_ref().map_or(0, Vec::len)));
            let read = column(&items, item.data_type(), rules)?;
            let nulls = rules.nulls(lists.iter().map(Option::is_some), &offsets, &items, &read);
            Arc::new(ListArray::try_new(item.clone(), offsets, read, Some(nulls))?)
        }
        DataType::Map(entries, is_sorted) => {
            let DataType::Struct(sides) = entries.data_type() else { return not_impl_err!("{}", sql_type(kind)) };
            let [key, value] = &**sides else { return not_impl_err!("{}", sql_type(kind)) };
            let maps: Vec<Option<Members<'_>>> = there().map(|value| serde_json::from_str(value?.get()).ok()).collect();
            let members = || maps.iter().flatten().flat_map(|map| &map.0);
            let keys: StringArray = members().map(|(key, _)| Some(key.as_str())).collect();
            let inner: Vec<Option<&RawValue>> = members().map(|(_, value)| Some(*value)).collect();
            let read = column(&inner, value.data_type(), rules)?;
            let offsets = OffsetBuffer::from_lengths(maps.iter().map(|map| map.as_ref().map_or(0, |map| map.0.len())));
            let nulls = rules.nulls(maps.iter().map(Option::is_some), &offsets, &inner, &read);
            let structs = StructArray::try_new(sides.clone(), vec![cast(&keys, key.data_type())?, read], None)?;
            Arc::new(MapArray::try_new(entries.clone(), offsets, structs, Some(nulls), *is_sorted)?)
        }
        other => return not_impl_err!("{} from JSON", sql_type(other)),
    })
}

/// Objects as structs. Where `nulls` does not say which rows are NULL, those without an object are.
fn structs(
    values: &[Option<&RawValue>],
    fields: &Fields,
    nulls: Option<NullBuffer>,
    rules: Rules<'_>,
) -> Result<ArrayRef> {
    let objects: Vec<Option<BTreeMap<String, &RawValue>>> =
        values.iter().copied().map(|value| serde_json::from_str(value?.get()).ok()).collect();
    let member = |field: &Arc<Field>| {
        let inner: Vec<Option<&RawValue>> =
            objects.iter().map(|object| object.as_ref()?.get(field.name()).copied()).collect();
        column(&inner, field.data_type(), rules)
    };
    let columns = fields.iter().map(member).collect::<Result<Vec<_>>>()?;
    let nulls = nulls.unwrap_or_else(|| objects.iter().map(Option::is_some).collect());
    Ok(Arc::new(StructArray::try_new_with_length(fields.clone(), columns, Some(nulls), values.len())?))
}

/// What a value that is a string says.
fn string(value: &RawValue) -> Option<String> {
    if value.get().starts_with('"') { serde_json::from_str(value.get()).ok() } else { None }
}

/// A string as it is, anything else as JSON.
fn text(value: &RawValue) -> String {
    string(value).unwrap_or_else(|| {
        let mut text = String::new();
        write_compact(value.get(), &mut text);
        text
    })
}

fn double<F: std::str::FromStr>(value: &RawValue) -> Option<F> {
    match string(value).as_deref() {
        Some(name @ ("NaN" | "Infinity" | "+Infinity" | "-Infinity")) => name.parse().ok(),
        Some(_) => None,
        None => value.get().parse().ok(),
    }
}

/// Whether no part of the JSON has become NULL for not fitting its type.
fn is_read_whole(json: &RawValue, values: &ArrayRef, row: usize) -> bool {
    let members = || serde_json::from_str::<Members<'_>>(json.get()).map(|members| members.0);
    let are_whole = |items: Vec<&RawValue>, read: &ArrayRef| {
        items.into_iter().zip(0..read.len()).all(|(item, index)| is_read_whole(item, read, index))
    };
    match values.data_type() {
        _ if values.is_null(row) => json.get() == "null",
        kind if *kind == variant_type() => true,
        DataType::Struct(_) => members().is_ok_and(|members| {
            let last: BTreeMap<_, _> = members.into_iter().collect();
            let mut fields = values.as_struct().fields().iter().zip(values.as_struct().columns());
            fields.all(|(field, column)| last.get(field.name()).is_none_or(|member| is_read_whole(member, column, row)))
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
struct Members<'a>(Vec<(String, &'a RawValue)>);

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
