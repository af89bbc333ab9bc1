//! The type that Spark infers for records of JSON: the fields of all, in alphabetical order. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, Field, Fields};
use lake_engine_base::Result;

use super::tape::{JsonSyntax, Kind, Value};
use crate::records::{Options, TimeParser, types};

/// What the values at one place of the records have been so far.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub enum InferredType {
    #[default]
    Null,
    Scalar(DataType),
    Array(Box<InferredType>),
    Object(BTreeMap<String, InferredType>),
}

impl InferredType {
    /// Widens it for further values.
    pub fn merge(&mut self, other: Self) {
        match (&mut *self, other) {
            (_, Self::Null) => {}
            (Self::Null, other) => *self = other,
            (Self::Scalar(own), Self::Scalar(other)) => *own = types::widen(own, &other),
            (Self::Array(own), Self::Array(other)) => own.merge(*other),
            (Self::Object(own), Self::Object(other)) => {
                for (name, shape) in other {
                    own.entry(name).or_default().merge(shape);
                }
            }
            _ => *self = Self::Scalar(DataType::Utf8View),
        }
    }

    /// `None` for what is left out, such as an object without fields.
    fn into_type(self, for_nulls: Option<&DataType>) -> Option<DataType> {
        match self {
            Self::Null => for_nulls.cloned(),
            Self::Scalar(kind) => Some(kind),
            Self::Array(item) => Some(DataType::new_list(item.into_type(for_nulls)?, true)),
            Self::Object(members) => {
                let field = |(name, shape): (String, Self)| Some(Field::new(name, shape.into_type(for_nulls)?, true));
                let fields: Fields =
                    members.into_iter().filter(|(name, _)| !name.is_empty()).filter_map(field).collect();
                (!fields.is_empty()).then_some(DataType::Struct(fields))
            }
        }
    }
}

/// Infers by the options of a reader.
pub struct JsonInference {
    syntax: JsonSyntax,
    /// The type of a field without values; `None` leaves it out.
    for_nulls: Option<DataType>,
    has_only_strings: bool,
    prefers_decimal: bool,
    /// `None` when strings are never taken for timestamps.
    times: Option<TimeParser>,
}

impl JsonInference {
    /// # Errors
    /// `invalid-job` for an option with an invalid value.
    pub fn new(options: &Options) -> Result<Self> {
        Ok(Self {
            syntax: JsonSyntax::new(options)?,
            for_nulls: (!options.flag("dropFieldIfAllNull", false)?).then_some(DataType::Utf8),
            has_only_strings: options.flag("primitivesAsString", false)?,
            prefers_decimal: options.flag("prefersDecimal", false)?,
            times: options.flag("inferTimestamp", false)?.then_some(TimeParser::new(options)?),
        })
    }

    /// Widens `rows` for the objects in records of a file. Returns the first record that has something else.
    pub fn add_records<'a>(&self, rows: &mut InferredType, records: impl Iterator<Item = &'a str>) -> Option<&'a str> {
        let mut tape = Vec::new();
        let mut malformed = None;
        // Spark reads `null` as a malformed record, but adds no column for it.
        for record in records.filter(|record| !self.syntax.is_blank(record) && record.trim_ascii() != "null") {
            match self.syntax.parse(record, &mut tape).and_then(Value::rows) {
                Some(objects) => objects.for_each(|object| self.add(rows, object)),
                None => malformed = malformed.or(Some(record)),
            }
        }
        malformed
    }

    /// The columns of such rows.
    pub fn fields(&self, rows: InferredType) -> Fields {
        if let Some(DataType::Struct(fields)) = rows.into_type(self.for_nulls.as_ref()) {
            fields
        } else {
            Fields::empty()
        }
    }

    /// The type of one example; `None` when it is no JSON.
    pub(crate) fn example_type(&self, json: &str) -> Option<DataType> {
        let mut inferred = InferredType::Null;
        self.add(&mut inferred, self.syntax.parse(json, &mut Vec::new())?);
        Some(match inferred {
            InferredType::Object(_) => DataType::Struct(self.fields(inferred)),
            InferredType::Array(item) if matches!(*item, InferredType::Object(_)) => {
                DataType::new_list(DataType::Struct(self.fields(*item)), true)
            }
            other => other.into_type(self.for_nulls.as_ref()).unwrap_or(DataType::Utf8),
        })
    }

    fn add(&self, shape: &mut InferredType, value: Value<'_>) {
        match (&mut *shape, value.token.kind) {
            (_, Kind::Null) | (InferredType::Scalar(DataType::Utf8View), _) => {}
            (InferredType::Array(item), Kind::Array) => value.children().for_each(|child| self.add(item, child)),
            (InferredType::Object(members), Kind::Object) => {
                for child in value.children() {
                    match members.get_mut(child.name()) {
                        Some(member) => self.add(member, child),
                        None => self.add(members.entry(child.name().to_owned()).or_default(), child),
                    }
                }
            }
            (InferredType::Null, kind @ (Kind::Array | Kind::Object)) => {
                *shape = if kind == Kind::Array {
                    InferredType::Array(Box::default())
                } else {
                    InferredType::Object(BTreeMap::new())
                };
                self.add(shape, value);
            }
            // Some writers have an empty string for NULL.
            (_, Kind::String) if value.text().is_empty() => {}
            _ => shape.merge(InferredType::Scalar(self.scalar_type(value))),
        }
    }

    fn scalar_type(&self, value: Value<'_>) -> DataType {
        let text = value.text();
        let preferred = || self.prefers_decimal.then(|| types::decimal(text)).flatten();
        let timestamp = || self.times.as_ref()?.timestamp(text).map(|_| crate::times::timestamp());
        match value.token.kind {
            Kind::String => preferred().or_else(timestamp).unwrap_or(DataType::Utf8View),
            _ if self.has_only_strings => DataType::Utf8View,
            Kind::Boolean => DataType::Boolean,
            Kind::Integer if text.parse::<i64>().is_ok() => DataType::Int64,
            Kind::Integer => types::decimal(text).unwrap_or(DataType::Float64),
            Kind::Float => preferred().unwrap_or(DataType::Float64),
            Kind::Null | Kind::Array | Kind::Object => DataType::Utf8View,
        }
    }
}
