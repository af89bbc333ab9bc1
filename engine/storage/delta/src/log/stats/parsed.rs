//! The statistics of a file as the log has them, a JSON text. Pure.
//!
//! Of the columns, only those that are asked for become values: a table may have hundreds of columns and a million files.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};

/// What the text says of the file, and of these columns of it; `None` when it has no statistics.
pub(super) fn parsed(text: &str, columns: &[&str]) -> Option<Value> {
    Part::Whole(columns).deserialize(&mut serde_json::Deserializer::from_str(text)).ok()
}

/// An object of which some entries are read.
#[derive(Clone, Copy)]
enum Part<'a> {
    /// All statistics.
    Whole(&'a [&'a str]),
    /// One of them, with a value for each column.
    Columns(&'a [&'a str]),
}

impl<'de> DeserializeSeed<'de> for Part<'_> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Part<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with statistics")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut found = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            let value = match self {
                Self::Whole(columns) => match key.as_str() {
                    "minValues" | "maxValues" | "nullCount" => entries.next_value_seed(Self::Columns(columns))?,
                    "numRecords" | "tightBounds" => entries.next_value()?,
                    _ => {
                        entries.next_value::<IgnoredAny>()?;
                        continue;
                    }
                },
                Self::Columns(columns) if columns.iter().any(|column| *column == key) => entries.next_value()?,
                Self::Columns(_) => {
                    entries.next_value::<IgnoredAny>()?;
                    continue;
                }
            };
            found.insert(key, value);
        }
        Ok(Value::Object(found))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_wanted_columns_become_values() {
        let text = r#"{"numRecords":3,"minValues":{"a":1,"b":{"c":2}},"maxValues":null,"nullCount":{"b":0},"x":[1]}"#;
        let expected = json!({ "numRecords": 3, "minValues": { "a": 1 }, "maxValues": null, "nullCount": {} });
        assert_eq!(parsed(text, &["a"]), Some(expected));
        assert_eq!((parsed("{", &["a"]), parsed("7", &["a"])), (None, None));
    }
}
