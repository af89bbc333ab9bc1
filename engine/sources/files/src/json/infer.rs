//! The schema of JSON from its records. Pure.

use std::fmt;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields, Schema};
use indexmap::IndexMap;
use lake_engine_base::{EngineError, ErrorCode, Result};
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::lenient;
use crate::csv::lossy::is_long_integer;
use crate::infer::nothing_to_infer;
use crate::schema;

/// What all values of a place so far are.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Shape {
    Null,
    Boolean,
    Integer,
    /// Whole numbers of which a double would round some.
    LongInteger,
    Double,
    /// Doubles, and such whole numbers.
    Rounded,
    Text,
    List(Box<Shape>),
    Struct(Members),
}

/// The members of objects, in the order in which they first came.
type Members = IndexMap<String, Shape>;

impl Shape {
    fn is_nested(&self) -> bool {
        matches!(self, Self::List(_) | Self::Struct(_))
    }

    fn is_number(&self) -> bool {
        matches!(self, Self::Integer | Self::LongInteger | Self::Double | Self::Rounded)
    }

    fn from_integer(number: i64) -> Self {
        if is_long_integer(number) { Self::LongInteger } else { Self::Integer }
    }

    /// Whether whole numbers in it lose digits. `earlier` is the type that earlier files gave this place.
    fn is_rounded(&self, earlier: Option<&DataType>) -> bool {
        match (self, earlier) {
            (_, Some(DataType::Utf8 | DataType::Utf8View)) => false,
            (Self::Rounded, _) | (Self::LongInteger, Some(DataType::Float64)) => true,
            (Self::List(item), Some(DataType::List(known))) => item.is_rounded(Some(known.data_type())),
            (Self::List(item), _) => item.is_rounded(None),
            (Self::Struct(members), Some(DataType::Struct(known))) => !rounded_members(members, known).is_empty(),
            (Self::Struct(members), _) => members.values().any(|shape| shape.is_rounded(None)),
            _ => false,
        }
    }

    /// Makes an object without members say nothing where `earlier` files had a struct. It would be text otherwise.
    fn forget_empty_objects(&mut self, earlier: &DataType) {
        if matches!((&*self, earlier), (Self::Struct(members), DataType::Struct(_)) if members.is_empty()) {
            *self = Self::Null;
        }
        match (self, earlier) {
            (Self::Struct(members), DataType::Struct(known)) => forget_empty_members(members, known),
            (Self::List(item), DataType::List(known)) => item.forget_empty_objects(known.data_type()),
            _ => {}
        }
    }

    /// What both are; values that have nothing in common are text.
    fn merge(self, other: Self) -> Self {
        match (self, other) {
            (Self::Null, shape) | (shape, Self::Null) => shape,
            (Self::Integer, other) | (other, Self::Integer) if other.is_number() => other,
            (Self::List(a), Self::List(b)) => Self::List(Box::new(a.merge(*b))),
            (Self::Struct(mut a), Self::Struct(b)) => {
                merge_all(&mut a, b);
                Self::Struct(a)
            }
            (a, b) if a == b => a,
            (a, b) if a.is_number() && b.is_number() => Self::Rounded,
            _ => Self::Text,
        }
    }

    /// The column type; `text` is the type of texts in this place.
    fn data_type(&self, text: DataType) -> DataType {
        match self {
            Self::Null => DataType::Null,
            Self::Boolean => DataType::Boolean,
            Self::Integer | Self::LongInteger => DataType::Int64,
            Self::Double | Self::Rounded => DataType::Float64,
            Self::List(item) => DataType::List(Arc::new(Field::new_list_field(item.data_type(DataType::Utf8), true))),
            Self::Struct(members) if !members.is_empty() => DataType::Struct(fields(members, &DataType::Utf8)),
            // A struct without members has no columnar form: it is kept as its JSON text.
            Self::Struct(_) | Self::Text => text,
        }
    }
}

impl<'de> Deserialize<'de> for Shape {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ShapeOfValue)
    }
}

/// Not by way of a JSON value, which forgets the order of members.
struct ShapeOfValue;

impl<'de> Visitor<'de> for ShapeOfValue {
    type Value = Shape;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Shape, E> {
        Ok(Shape::Null)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Shape, E> {
        Ok(Shape::Boolean)
    }

    fn visit_i64<E>(self, number: i64) -> Result<Shape, E> {
        Ok(Shape::from_integer(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Shape, E> {
        // Beyond bigint: as a double it would lose digits.
        Ok(i64::try_from(number).map_or(Shape::Text, Shape::from_integer))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Shape, E> {
        if lenient::is_huge(number) {
            return Err(E::custom("perhaps a whole number whose digits are lost"));
        }
        Ok(Shape::Double)
    }

    fn visit_str<E>(self, _: &str) -> Result<Shape, E> {
        Ok(Shape::Text)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Shape, A::Error> {
        let mut merged = Shape::Null;
        while let Some(item) = items.next_element::<Shape>()? {
            merged = merged.merge(item);
        }
        Ok(Shape::List(Box::new(merged)))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Shape, A::Error> {
        let mut members = Members::default();
        while let Some((name, shape)) = entries.next_entry::<String, Shape>()? {
            // Of members with one name the last one counts, as where rows are decoded.
            members.insert(name, shape);
        }
        Ok(Shape::Struct(members))
    }
}

fn merge_all(known: &mut Members, new: Members) {
    for (name, shape) in new {
        let merged = match known.get_mut(&name) {
            Some(before) => std::mem::replace(before, Shape::Null).merge(shape),
            None => shape,
        };
        known.insert(name, merged);
    }
}

fn forget_empty_members(members: &mut Members, earlier: &Fields) {
    for field in earlier {
        if let Some(shape) = members.get_mut(field.name().as_str()) {
            shape.forget_empty_objects(field.data_type());
        }
    }
}

fn rounded_members<'a>(members: &'a Members, earlier: &Fields) -> Vec<&'a String> {
    let rounded =
        members.iter().filter(|(name, shape)| shape.is_rounded(earlier.find(name).map(|(_, field)| field.data_type())));
    rounded.map(|(name, _)| name).collect()
}

fn fields(members: &Members, text: &DataType) -> Fields {
    members.iter().map(|(name, shape)| Field::new(name, shape.data_type(text.clone()), true)).collect()
}

/// The members of a record; `None` when it is no object.
fn members_of(record: &[u8]) -> Option<Members> {
    let shape: Option<Shape> = serde_json::from_slice(record).ok().or_else(|| {
        let plain = lenient::parsable(std::str::from_utf8(record).ok()?)?;
        serde_json::from_str(&plain).ok()
    });
    match shape {
        Some(Shape::Struct(members)) => Some(members),
        _ => None,
    }
}

/// What the records that were looked at have in common.
#[derive(Debug, Clone, Default)]
pub struct Inference {
    members: Members,
    records: usize,
    has_objects: bool,
    /// Why a record was too deep to be read.
    too_deep: Option<String>,
    /// The first number with a fraction and more digits than a double keeps.
    long_fraction: Option<String>,
}

impl Inference {
    /// Takes in a record; one that is no object says nothing.
    pub fn add(&mut self, record: &[u8]) {
        self.records += 1;
        if let Some(members) = members_of(record) {
            self.has_objects = true;
            merge_all(&mut self.members, members);
        } else if self.too_deep.is_none() {
            self.too_deep = std::str::from_utf8(record).ok().and_then(lenient::too_deep);
        }
    }

    /// Looks at the digits of a record's numbers, which the parser does not show.
    pub(super) fn add_fractions(&mut self, record: &[u8]) {
        if self.long_fraction.is_none() {
            self.long_fraction = lenient::long_fraction(record).map(str::to_owned);
        }
    }

    /// What the author should know of numbers that lose digits, after files with the columns `earlier`.
    pub(super) fn rounding_notes(&self, earlier: &Fields) -> Vec<String> {
        let whole = rounded_members(&self.members, earlier).into_iter().map(|name| {
            format!("column '{name}' has doubles, which rounds its whole numbers of 16 digits or more: declare it as decimal or string")
        });
        let fractions = self.long_fraction.iter().map(|number| {
            format!("a double rounds numbers such as {number}: declare their column as decimal or string")
        });
        whole.chain(fractions).collect()
    }

    /// Leaves the type of `{}` to the structs among the columns of `earlier` files.
    pub(super) fn forget_empty_objects(&mut self, earlier: &Fields) {
        forget_empty_members(&mut self.members, earlier);
    }

    pub(super) fn has_member(&self, name: &str) -> bool {
        self.members.contains_key(name)
    }

    /// Takes in a record that comes after many others. It adds members and widens numbers, but one odd value does not make
    /// text of objects and lists, which queries look into: it is a fault of its record.
    pub(super) fn add_late(&mut self, record: &[u8]) {
        self.records += 1;
        if let Some(mut members) = members_of(record) {
            let is_odd = |name: &String, shape: &Shape| {
                self.members.get(name).is_some_and(Shape::is_nested) && !shape.is_nested()
            };
            members.retain(|name, shape| !is_odd(name, shape));
            merge_all(&mut self.members, members);
        }
    }

    /// Whether there was anything.
    pub(super) fn has_records(&self) -> bool {
        self.records > 0
    }

    /// The member of the only record that has a list of objects: web services put their rows into one.
    pub(super) fn wrapped_rows(&self) -> Option<&str> {
        let is_rows = |shape: &Shape| matches!(shape, Shape::List(item) if matches!(**item, Shape::Struct(_)));
        let mut lists = self.members.iter().filter(|(_, shape)| is_rows(shape));
        let (name, _) = lists.next().filter(|_| self.records == 1)?;
        lists.next().is_none().then_some(name.as_str())
    }

    /// Of two files, the first one's members come first.
    #[must_use]
    pub(super) fn merge(mut self, other: Self) -> Self {
        self.records += other.records;
        self.has_objects |= other.has_objects;
        self.too_deep = self.too_deep.or(other.too_deep);
        self.long_fraction = self.long_fraction.or(other.long_fraction);
        merge_all(&mut self.members, other.members);
        self
    }

    /// Names of members count with their case: a declared column that has another one would be NULL throughout.
    ///
    /// # Errors
    /// `invalid-job` (code `source-schema`) naming the column and how the files spell it.
    pub(super) fn check_case(&self, declared: &Schema) -> Result<()> {
        for column in declared.fields().iter().map(|field| field.name()) {
            let other = self.members.keys().find(|name| name.to_lowercase() == column.to_lowercase());
            if let Some(other) = other.filter(|_| !self.members.contains_key(column)) {
                let message = format!("declared column '{column}' is '{other}' in the files; declare it as '{other}'");
                return Err(EngineError::invalid(ErrorCode::SourceSchema, message));
            }
        }
        Ok(())
    }

    /// The columns, in the order in which they first appeared. What is NULL throughout has the type of NULL.
    ///
    /// # Errors
    /// `invalid-job` when there is no object at all, or two members differ only in case.
    pub fn schema(self) -> Result<Schema> {
        if !self.has_objects {
            let none = "no JSON object (one object per line is expected, or an array of objects)";
            return Err(nothing_to_infer(self.too_deep.as_deref().unwrap_or(none)));
        }
        if self.members.is_empty() {
            return Err(nothing_to_infer("only empty JSON objects"));
        }
        schema::check_names(self.members.keys().map(String::as_str), "the sampled JSON")?;
        Ok(Schema::new(fields(&self.members, &DataType::Utf8View)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inferred(text: &str) -> Result<Schema> {
        let mut inference = Inference::default();
        text.lines().for_each(|line| inference.add(line.as_bytes()));
        inference.schema()
    }

    #[test]
    fn objects_are_merged_over_all_lines() {
        let schema = inferred(
            "{\"a\":1,\"b\":{\"x\":true},\"l\":[1]}\n{\"a\":1.5,\"b\":{\"y\":\"t\"},\"l\":[null,2.5]}\nnot json\n\
             {\"c\":1}\n{\"c\":\"x\",\"n\":null,\"big\":18446744073709551615,\"e\":{}}\n",
        )
        .unwrap();
        let types: Vec<String> =
            schema.fields().iter().map(|field| format!("{} {}", field.name(), field.data_type())).collect();
        assert_eq!(types[0], "a Float64");
        assert!(types[1].contains("\"x\": Boolean") && types[1].contains("\"y\": Utf8"), "{}", types[1]);
        assert!(types[2].starts_with("l List(Float64"), "{}", types[2]);
        assert_eq!(types[3..7], ["c Utf8View", "n Null", "big Utf8View", "e Utf8View"]);
    }

    #[test]
    fn columns_come_in_the_order_in_which_they_first_appear() {
        let schema =
            inferred("{\"z\":{\"q\":1,\"b\":2},\"m\":1}\n{\"a\":[],\"m\":2,\"z\":{\"a\":1,\"b\":2}}\n").unwrap();
        let names = |fields: &Fields| fields.iter().map(|field| field.name().clone()).collect::<Vec<_>>();
        assert_eq!(names(schema.fields()), ["z", "m", "a"]);
        let DataType::Struct(inner) = schema.field(0).data_type() else { panic!("not a struct") };
        assert_eq!(names(inner), ["q", "b", "a"]);
        assert_eq!(inferred("{\"a\":\"x\",\"b\":1,\"a\":1}\n").unwrap().field(0).data_type(), &DataType::Int64);
    }

    #[test]
    fn late_records_add_members_and_widen_numbers_and_leave_objects_what_they_are() {
        let mut inference = Inference::default();
        inference.add(b"{\"a\":1,\"o\":{\"x\":1}}");
        inference.add_late(b"{\"a\":1.5,\"o\":7,\"new\":true}");
        inference.add_late(b"{\"o\":{\"y\":1}}");
        let schema = inference.schema().unwrap();
        let types: Vec<_> =
            schema.fields().iter().map(|field| lake_engine_base::sql_type::sql_type(field.data_type())).collect();
        assert_eq!(types, ["double", "struct<x bigint, y bigint>", "boolean"]);
    }

    #[test]
    fn whole_numbers_beyond_bigint_are_text_and_bare_words_of_numbers_are_doubles() {
        let schema = inferred("{\"id\":1,\"x\":NaN}\n{\"id\":89490200001234567890,\"x\":1e300}\n").unwrap();
        let types: Vec<_> = schema.fields().iter().map(|field| field.data_type().clone()).collect();
        assert_eq!(types, [DataType::Utf8View, DataType::Float64]);
    }

    #[test]
    fn rows_inside_the_only_record_are_seen() {
        let found = |records: &[&str]| {
            let mut inference = Inference::default();
            records.iter().for_each(|record| inference.add(record.as_bytes()));
            inference.wrapped_rows().map(str::to_owned)
        };
        let answer = r#"{"count":2,"data":[{"a":1},{"a":2}],"tags":["x"]}"#;
        assert_eq!(found(&[answer]).as_deref(), Some("data"));
        assert_eq!(found(&[answer, answer]).or(found(&[r#"{"tags":["x"]}"#])), None);
        assert_eq!(found(&[r#"{"a":[{"x":1}],"b":[{"x":1}]}"#]), None);
    }

    #[test]
    fn text_without_objects_has_no_schema() {
        assert_eq!(inferred("[1]\n").unwrap_err().code(), "source-schema");
        assert!(inferred("{\"a\":1,\"A\":2}\n").is_err());
    }
}
