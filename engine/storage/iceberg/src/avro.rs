//! What manifests and manifest lists share: Avro files whose fields have ids. Pure.

use std::sync::Once;

use apache_avro::types::Value;
use apache_avro::validator::{RecordFieldNameValidator, set_record_field_name_validator};
use apache_avro::{Codec, DeflateSettings, Reader, Schema, Writer};
use lake_engine_base::{EngineError, Result};
use serde_json::{Value as Json, json};

use crate::damaged;

pub(crate) fn required(id: i32, name: &str, data_type: impl Into<Json>) -> Json {
    json!({"name": name, "type": data_type.into(), "field-id": id})
}

pub(crate) fn optional(id: i32, name: &str, data_type: impl Into<Json>) -> Json {
    json!({"name": name, "type": ["null", data_type.into()], "default": null, "field-id": id})
}

pub(crate) fn record_type(name: &str, fields: &[Json]) -> Json {
    json!({"type": "record", "name": name, "fields": fields})
}

pub(crate) fn record<const N: usize>(fields: [(&str, Value); N]) -> Value {
    Value::Record(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}

/// The value of an [`optional`] field.
pub(crate) fn nullable(value: Option<Value>) -> Value {
    Value::Union(u32::from(value.is_some()), Box::new(value.unwrap_or(Value::Null)))
}

/// A whole file.
pub(crate) fn encode(schema: &Json, header: &[(&str, String)], records: &[Value]) -> Result<Vec<u8>> {
    allow_all_names();
    let write = || {
        let schema = Schema::parse(schema.clone())?;
        // Without a codec the header names none, which PyIceberg takes for gzip.
        let codec = Codec::Deflate(DeflateSettings::default());
        let mut writer = Writer::with_codec(&schema, Vec::new(), codec)?;
        for (key, value) in header {
            writer.add_user_metadata((*key).to_owned(), value)?;
        }
        for record in records {
            writer.unvalidated_append_value_ref(record)?;
        }
        writer.into_inner()
    };
    write().map_err(|error| EngineError::internal(format!("Iceberg's metadata cannot be encoded: {error}")))
}

/// Iceberg's libraries keep letters beyond ASCII in the names of partition fields. The first use of Avro in a process settles this.
fn allow_all_names() {
    struct AnyName;
    impl RecordFieldNameValidator for AnyName {
        fn validate(&self, _: &str) -> apache_avro::AvroResult<()> {
            Ok(())
        }
    }
    static SET: Once = Once::new();
    SET.call_once(|| drop(set_record_field_name_validator(Box::new(AnyName))));
}

/// A file that is read record by record.
pub(crate) struct AvroFile<'a> {
    reader: Reader<'a, &'a [u8]>,
    what: &'static str,
}

impl<'a> AvroFile<'a> {
    pub(crate) fn open(bytes: &'a [u8], what: &'static str) -> Result<Self> {
        allow_all_names();
        Ok(Self { reader: Reader::new(bytes).map_err(|error| damaged(what, error))?, what })
    }

    pub(crate) fn header(&self, key: &str) -> Option<&str> {
        std::str::from_utf8(self.reader.user_metadata().get(key)?).ok()
    }

    /// `convert` gives `None` for a record that lacks a field.
    pub(crate) fn records<T>(self, convert: impl Fn(Record<'_>) -> Option<T>) -> Result<Vec<T>> {
        let what = self.what;
        let one = |value: apache_avro::AvroResult<Value>| {
            let value = value.map_err(|error| damaged(what, error))?;
            Record::new(&value).and_then(&convert).ok_or_else(|| damaged(what, "a required field is missing"))
        };
        self.reader.map(one).collect()
    }
}

/// Getters give `None` for a field that is absent, null or of another type.
#[derive(Clone, Copy)]
pub(crate) struct Record<'a>(&'a [(String, Value)]);

impl<'a> Record<'a> {
    pub(crate) fn new(value: &'a Value) -> Option<Self> {
        if let Value::Record(fields) = value { Some(Self(fields)) } else { None }
    }

    pub(crate) fn values(self) -> impl Iterator<Item = Option<&'a Value>> {
        self.0.iter().map(|(_, value)| present(value))
    }

    pub(crate) fn get(self, name: &str) -> Option<&'a Value> {
        self.0.iter().find(|(known, _)| known == name).and_then(|(_, value)| present(value))
    }

    pub(crate) fn long(self, name: &str) -> Option<i64> {
        long(self.get(name)?)
    }

    pub(crate) fn int(self, name: &str) -> Option<i32> {
        self.long(name)?.try_into().ok()
    }

    pub(crate) fn string(self, name: &str) -> Option<&'a str> {
        if let Value::String(value) = self.get(name)? { Some(value) } else { None }
    }

    pub(crate) fn bytes(self, name: &str) -> Option<Vec<u8>> {
        if let Value::Bytes(value) = self.get(name)? { Some(value.clone()) } else { None }
    }

    pub(crate) fn boolean(self, name: &str) -> Option<bool> {
        if let Value::Boolean(value) = self.get(name)? { Some(*value) } else { None }
    }

    pub(crate) fn array(self, name: &str) -> &'a [Value] {
        if let Some(Value::Array(items)) = self.get(name) { items } else { &[] }
    }
}

pub(crate) fn long(value: &Value) -> Option<i64> {
    match value {
        Value::Int(value) => Some((*value).into()),
        Value::Long(value) => Some(*value),
        _ => None,
    }
}

fn present(value: &Value) -> Option<&Value> {
    match value {
        Value::Union(_, value) => present(value),
        Value::Null => None,
        value => Some(value),
    }
}
