//! Variants: JSON values that were read once, as `parse_json` gives them. Pure.

use std::borrow::Cow;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, StringArray, StructArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field};
use datafusion::common::{exec_datafusion_err, exec_err, plan_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_engine_base::nested::{contains_type, replace_types, replace_values};
use lake_engine_base::sql_type::sql_type;
pub use lake_engine_base::variant::variant_type;
use lake_engine_base::variant::{from_json, printed};
use lake_engine_base::zone::Zone;
use serde::de::IgnoredAny;

use super::arguments::{Kind, cast_type, takes};
use super::call::{Call, OnError};
use super::ddl;
use super::formats::call_options;
use super::function::{function, gives};
use super::items::list_of;
use super::json::{path, read, write};
use super::last::Last;
use super::records::JsonSyntax;
use super::records::json::tape::{self, Token, Value};
use super::records::json::variant as text;

mod convert;
mod scalars;
pub(super) mod schema;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let parsed = |names: &str, on_error: OnError| {
        function(names, takes(1, &[Kind::Text]), gives(variant_type()), move |call| {
            let texts = call.texts(0)?;
            let parse = |row: usize| match texts.get(row).map(parse_json).transpose() {
                Err(_) if on_error == OnError::Null => Ok(None),
                // Spark's parse_json fails for a repeated key. Ours takes the last value, for compatibility.
                Ok(_) if on_error == OnError::Null && texts.get(row).is_some_and(text::has_duplicate_keys) => Ok(None),
                parsed => parsed,
            };
            variants((0..call.rows).map(parse).collect::<Result<StringArray>>()?)
        })
    };
    let got = |names, on_error| function(names, takes_path, gives_wanted, move |call| get(call, on_error));
    vec![
        parsed("parse_json", OnError::Fail),
        parsed("try_parse_json", OnError::Null),
        got("variant_get", OnError::Fail),
        got("try_variant_get", OnError::Null),
        function("variant_values", takes_variant, gives(DataType::new_list(variant_type(), true)), values),
        function("is_variant_null", takes_variant, gives(DataType::Boolean), |call| {
            let variants = Variants::of(call, 0)?;
            Ok(call.check(|row| Some(variants.stored(row) == Some("null"))))
        }),
        function("is_valid_variant", takes_variant, gives(DataType::Boolean), |call| {
            let variants = Variants::of(call, 0)?;
            Ok(call.check(|row| variants.stored(row).map(|json| parse_json(json).is_ok())))
        }),
        function("schema_of_variant", takes_variant, gives(DataType::Utf8), |call| {
            let variants = Variants::of(call, 0)?;
            call.write_texts(|row, text| {
                Ok(variants.value(row, &mut Vec::new())?.map(|value| text.push_str(&schema::of(value).to_string())))
            })
        }),
        function("to_variant_object", takes_nested, gives(variant_type()), |call| {
            let texts = write::all_of(&replace_values(&call.array(0)?, &scalars::to_variants)?, call)?;
            let too_deep = || exec_datafusion_err!("the value is nested too deeply for a variant");
            let sorted = |json: &str| text::canonical_with_types(json).ok_or_else(too_deep);
            variants(texts.iter().map(|json| json.map(sorted).transpose()).collect::<Result<StringArray>>()?)
        }),
    ]
}

/// The elements of an array or the values of an object, for `variant_explode`.
fn values(call: &Call<'_>) -> Result<ArrayRef> {
    let (given, mut lengths, mut texts) = (Variants::of(call, 0)?, Vec::new(), Vec::new());
    for row in 0..call.rows {
        let start = texts.len();
        texts.extend(given.value(row, &mut Vec::new())?.into_iter().flat_map(Value::children).map(text::json));
        lengths.push(texts.len() - start);
    }
    list_of(call.gives(), lengths, variants(StringArray::from(texts))?, None)
}

fn parse_json(json: &str) -> Result<String> {
    let refusal =
        |reason: String| exec_datafusion_err!("'{json}' is no JSON; try_parse_json gives NULL for it: {reason}");
    serde_json::from_str::<IgnoredAny>(json).map_err(|error| refusal(error.to_string()))?;
    text::canonical(json).ok_or_else(|| refusal("it is nested too deeply, or a number is out of range".to_owned()))
}

fn variants(texts: StringArray) -> Result<ArrayRef> {
    Ok(from_json(texts)?)
}

/// An argument that has variants.
pub(super) struct Variants {
    structs: StructArray,
    texts: StringArray,
}

impl Variants {
    pub(super) fn of(call: &Call<'_>, at: usize) -> Result<Self> {
        Self::new(&call.array(at)?)
    }

    pub(super) fn new(values: &dyn Array) -> Result<Self> {
        let Some(structs) = values.as_struct_opt().filter(|structs| structs.num_columns() == 2) else {
            return exec_err!("{} is no variant", sql_type(values.data_type()));
        };
        let texts = cast(structs.column(0), &DataType::Utf8)?.as_string::<i32>().clone();
        Ok(Self { structs: structs.clone(), texts })
    }

    /// As Spark prints it.
    pub(super) fn json(&self, row: usize, zone: &Zone) -> Option<Cow<'_, str>> {
        self.stored(row).map(|json| printed(json, zone))
    }

    /// With the marks of its types.
    pub(super) fn stored(&self, row: usize) -> Option<&str> {
        self.is_valid(row).then(|| self.texts.value(row))
    }

    fn is_valid(&self, row: usize) -> bool {
        self.structs.is_valid(row) && self.texts.is_valid(row)
    }

    pub(super) fn value<'t, 'a>(&'a self, row: usize, tape: &'t mut Vec<Token<'a>>) -> Result<Option<Value<'t>>> {
        let Some(json) = self.stored(row) else { return Ok(None) };
        let value = JsonSyntax::WITHOUT_OPTIONS.parse(json, tape);
        value.map(Some).ok_or_else(|| exec_datafusion_err!("a variant is damaged"))
    }
}

pub(super) fn takes_variant(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [kind] if *kind == variant_type() || kind.is_null() => Ok(vec![variant_type()]),
        [kind] => plan_err!("it takes a variant, as parse_json gives it, not {}", sql_type(kind)),
        _ => plan_err!("number of arguments: expected 1, found {}", types.len()),
    }
}

/// A variant, a path, and a type, which stays as it is written: that of the answer hangs on it.
fn takes_path(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [variant, path] => {
            Ok([takes_variant(std::slice::from_ref(variant))?, vec![cast_type(path, Kind::Text)?]].concat())
        }
        [variant, path, kind] if kind.is_string() => {
            let variant = takes_variant(std::slice::from_ref(variant))?;
            Ok([variant, vec![cast_type(path, Kind::Text)?, kind.clone()]].concat())
        }
        _ => plan_err!("it takes a variant, a path and a type, as in variant_get(v, '$.user.id', 'int')"),
    }
}

fn gives_wanted(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    match arguments.scalar_arguments {
        [_, _] => Ok(variant_type()),
        [_, _, Some(kind)] => ddl::read(kind.try_as_str().flatten().unwrap_or_default()),
        _ => plan_err!("the type that variant_get gives must be a constant, such as 'int'"),
    }
}

fn takes_nested(types: &[DataType]) -> Result<Vec<DataType>> {
    fn is_json(kind: &DataType) -> bool {
        kind.is_numeric() || kind.is_string() || matches!(kind, DataType::Boolean | DataType::Null)
    }
    fn is_value(kind: &DataType) -> bool {
        match kind {
            DataType::Struct(fields) => fields.iter().all(|field| is_value(field.data_type())),
            DataType::Map(entries, _) if let DataType::Struct(sides) = entries.data_type() => {
                let is_no_name = |part: &DataType| !part.is_nested() && !is_json(part);
                sides.first().is_some_and(|key| !contains_type(key.data_type(), &is_no_name))
                    && is_value(entries.data_type())
            }
            DataType::List(item) => is_value(item.data_type()),
            plain => is_json(plain) || plain.is_binary() || matches!(plain, DataType::Date32 | DataType::Timestamp(..)),
        }
    }
    match types {
        [kind] if kind.is_nested() && is_value(kind) => Ok(types.to_vec()),
        _ => plan_err!(
            "it takes an array, a map or a struct without intervals, times of day, or dates and bytes as keys; CAST these AS STRING"
        ),
    }
}

/// What is at the end of a path, as the wanted type. NULL where there is nothing.
fn get(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    let (variants, paths) = (Variants::of(call, 0)?, call.texts(1)?);
    let (kind, zone, mut last) = (call.gives(), call.zone()?, Last::new());
    let is_variant = *kind == variant_type();
    let (mut found, mut tape) = (Vec::with_capacity(call.rows), Vec::new());
    for row in 0..call.rows {
        let (Some(value), Some(path)) = (variants.value(row, &mut tape)?, paths.get(row)) else {
            found.push(None);
            continue;
        };
        let steps = last.get(path, |path| match path::steps(path) {
            Some(steps) => Ok(steps),
            None => exec_err!(
                "'{path}' is no path into a variant; write one as '$.user.id' or '$.items[0]', of at most 1,000 steps"
            ),
        })?;
        found.push(match path::part(value, steps) {
            Some(part) if is_variant => Some(text::json(part)),
            Some(part) if part.token.kind != tape::Kind::Null => match convert::to(part, kind, &zone) {
                Some(converted) => Some(converted),
                None if on_error == OnError::Null => None,
                None => return Err(cast_error(&text::json(part), kind)),
            },
            _ => None,
        });
    }
    if is_variant {
        return self::variants(found.into_iter().collect());
    }
    let values = read_converted(call, &found, kind)?;
    if on_error == OnError::Fail
        && let Some(part) =
            found.iter().enumerate().find_map(|(row, part)| part.as_ref().filter(|_| values.is_null(row)))
    {
        return Err(cast_error(part, kind));
    }
    Ok(values)
}

/// The column for results of [`convert::to`].
fn read_converted(call: &Call<'_>, records: &[Option<String>], kind: &DataType) -> Result<ArrayRef> {
    let wrapper = DataType::Struct(vec![Field::new(convert::VARIANT_FIELD, DataType::Utf8, true)].into());
    let readable = replace_types(kind, &|part| (*part == variant_type()).then(|| wrapper.clone()));
    let values = read::from_records(records, &readable, &call_options(call, call.len(), "")?)?;
    replace_values(&values, &|part| {
        let json = part.as_struct_opt().filter(|_| *part.data_type() == wrapper).map(|own| own.column(0));
        json.map(|json| variants(json.as_string::<i32>().clone())).transpose()
    })
}

fn cast_error(json: &str, kind: &DataType) -> DataFusionError {
    exec_datafusion_err!("{} is no {}; try_variant_get gives NULL for it", printed(json, &Zone::UTC), sql_type(kind))
}
