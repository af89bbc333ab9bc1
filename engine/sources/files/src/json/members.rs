//! Members of JSON records that the columns do not have: of a large source only a part is looked at before it is read,
//! and what comes later must not disappear. Pure.

use std::collections::BTreeMap;
use std::fmt;

use arrow::datatypes::{DataType, FieldRef};
use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::lenient;

/// What a value may hold without a loss: of a record, the members that columns take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Known {
    /// Whatever it is, it is kept or a fault.
    Anything,
    Object(BTreeMap<String, Known>),
    List(Box<Known>),
}

impl Known {
    /// An object with these members, such as a record with its columns.
    pub(super) fn object<'a>(fields: impl IntoIterator<Item = &'a FieldRef>) -> Self {
        Self::Object(fields.into_iter().map(|field| (field.name().clone(), Self::new(field.data_type()))).collect())
    }

    fn new(data_type: &DataType) -> Self {
        match data_type {
            DataType::Struct(fields) => Self::object(fields),
            DataType::List(item) => Self::List(Box::new(Self::new(item.data_type()))),
            _ => Self::Anything,
        }
    }

    /// Path of the first member of the record that no column takes. A record that does not parse has none: it is a fault
    /// by itself.
    pub(super) fn missing(&self, record: &str) -> Option<String> {
        let mut missing = None;
        let mut parser = serde_json::Deserializer::from_str(record);
        // Looking ends with the first one, as an error.
        let looked = Looking { place: self, missing: &mut missing }.deserialize(&mut parser);
        if looked.is_err() && missing.is_none() {
            return self.missing(&lenient::parsable(record)?);
        }
        missing
    }
}

/// Walks through the value of a place, and ends with an error at the first member that is not known.
struct Looking<'a> {
    place: &'a Known,
    missing: &'a mut Option<String>,
}

impl<'de> DeserializeSeed<'de> for Looking<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        match self.place {
            Known::Anything => IgnoredAny::deserialize(deserializer).map(|_| ()),
            Known::Object(_) | Known::List(_) => deserializer.deserialize_any(self),
        }
    }
}

impl<'de> Visitor<'de> for Looking<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let place = match self.place {
            Known::List(item) => item.as_ref(),
            Known::Anything | Known::Object(_) => &Known::Anything,
        };
        while items.next_element_seed(Looking { place, missing: self.missing })?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        let Known::Object(known) = self.place else {
            while entries.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
            return Ok(());
        };
        while let Some(found) = entries.next_key_seed(Name(known))? {
            let (name, place) = match found {
                Ok(known) => known,
                Err(name) => {
                    *self.missing = Some(name);
                    return Err(A::Error::custom("a member that is not known"));
                }
            };
            if let Err(error) = entries.next_value_seed(Looking { place, missing: self.missing }) {
                *self.missing = self.missing.take().map(|inner| format!("{name}.{inner}"));
                return Err(error);
            }
        }
        Ok(())
    }
}

/// Looks a name up without keeping it.
struct Name<'a>(&'a BTreeMap<String, Known>);

impl<'de, 'a> DeserializeSeed<'de> for Name<'a> {
    type Value = Result<(&'a str, &'a Known), String>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'a> Visitor<'_> for Name<'a> {
    type Value = Result<(&'a str, &'a Known), String>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_str<E>(self, name: &str) -> Result<Self::Value, E> {
        let known = self.0.get_key_value(name);
        Ok(known.map(|(name, place)| (name.as_str(), place)).ok_or_else(|| name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::Field;

    use super::*;

    #[test]
    fn the_first_member_without_a_column_is_found_in_structs_and_lists_too() {
        let inner = DataType::Struct(vec![Field::new("x", DataType::Int64, true)].into());
        let list = DataType::List(Arc::new(Field::new_list_field(inner.clone(), true)));
        let fields = [("a", DataType::Utf8View), ("s", inner), ("l", list)];
        let fields = fields.map(|(name, data_type)| Arc::new(Field::new(name, data_type, true)));
        let known = Known::object(&fields);
        for (record, missing) in [
            ("{\"a\":{\"any\":1},\"s\":{\"x\":1},\"l\":[{\"x\":1},null,{}]}", None),
            ("{\"l\":7,\"s\":[{\"y\":1}]}", None),
            ("{\"a\":1,\"b\":2,\"c\":3}", Some("b")),
            ("{\"A\":1}", Some("A")),
            ("{\"s\":{\"x\":1,\"y\":2}}", Some("s.y")),
            ("{\"l\":[{\"x\":1},{\"y\":2}]}", Some("l.y")),
            ("{\"a\":NaN,\"b\":2}", Some("b")),
            ("{\"a\":", None),
            ("7", None),
        ] {
            assert_eq!(known.missing(record).as_deref(), missing, "{record}");
        }
    }
}
