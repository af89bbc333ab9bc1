//! One schema for files that have their own: Parquet, Avro, workbooks. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType, Field, FieldRef, Fields, Schema};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};

use super::schema::column_of;
use crate::nested_fields::{sides_of, spelled_as};

/// The union of files' schemas: columns in the order in which they first appear, nullable. Names that differ only in case
/// are one column, as in Spark and Delta; the first spelling counts. A column whose types differ has the narrowest type
/// that holds both. A column that is NULL throughout is text.
///
/// # Errors
/// `invalid-job` (code `schema-conflict`) naming both files and the column; (code `source-schema`) for a file that has
/// one name twice.
pub fn union<'a>(schemas: impl Iterator<Item = (&'a str, &'a Schema)>) -> Result<Schema> {
    union_with_nulls(schemas).map(|schema| without_nulls(&schema))
}

/// The same, but a column that is NULL throughout has the type of NULL, so that earlier files can give it theirs.
///
/// # Errors
/// As [`union`].
pub(super) fn union_with_nulls<'a>(schemas: impl Iterator<Item = (&'a str, &'a Schema)>) -> Result<Schema> {
    united(schemas, |known, other| widened(known, &spelled_as(other, known)))
}

/// The same of files that do not store types: they come from the values, and those that have nothing in common are text. A
/// column that is NULL throughout has the type of NULL.
///
/// # Errors
/// `invalid-job` (code `source-schema`) for a file that has one name twice.
pub(super) fn union_of_guesses<'a>(schemas: impl Iterator<Item = (&'a str, &'a Schema)>) -> Result<Schema> {
    united(schemas, |a, b| widened(a, b).or(Some(DataType::Utf8View)))
}

fn united<'a>(
    schemas: impl Iterator<Item = (&'a str, &'a Schema)>,
    common: impl Fn(&DataType, &DataType) -> Option<DataType>,
) -> Result<Schema> {
    let mut columns: Vec<(&str, Field)> = Vec::new();
    let mut places: BTreeMap<String, usize> = BTreeMap::new();
    for (file, schema) in schemas {
        let names = schema.fields().iter().map(|field| field.name().as_str());
        super::schema::check_names(names, &format!("'{file}'"))?;
        for field in schema.fields() {
            let at = *places.entry(field.name().to_lowercase()).or_insert(columns.len());
            match columns.get_mut(at) {
                None => {
                    columns.push((file, Field::new(field.name(), field.data_type().clone(), true)));
                }
                Some((_, known)) if known.data_type() == field.data_type() => {}
                Some((first, known)) => match common(known.data_type(), field.data_type()) {
                    Some(data_type) => known.set_data_type(data_type),
                    None => {
                        let remedy = if known.data_type().is_nested() || field.data_type().is_nested() {
                            "maps, arrays and structs cannot be declared: read the two with a source each"
                        } else {
                            "declare the schema to cast both"
                        };
                        return Err(EngineError::invalid(
                            "schema-conflict",
                            format!(
                                "column '{}' is {} in '{first}' and {} in '{file}'; {remedy}",
                                field.name(),
                                sql_type(known.data_type()),
                                sql_type(field.data_type())
                            ),
                        ));
                    }
                },
            }
        }
    }
    Ok(Schema::new(columns.into_iter().map(|(_, field)| field).collect::<Vec<_>>()))
}

/// The columns as they can be read: what is NULL throughout is text.
pub fn without_nulls(schema: &Schema) -> Schema {
    let read = |field: &FieldRef| without_null(field, DataType::Utf8View);
    Schema::new(schema.fields().iter().map(read).collect::<Vec<_>>())
}

fn without_null(field: &FieldRef, text: DataType) -> FieldRef {
    let data_type = match field.data_type() {
        DataType::Null => text,
        DataType::List(item) => DataType::List(without_null(item, DataType::Utf8)),
        DataType::Struct(members) => {
            DataType::Struct(members.iter().map(|member| without_null(member, DataType::Utf8)).collect())
        }
        _ => return field.clone(),
    };
    Arc::new(field.as_ref().clone().with_data_type(data_type))
}

/// The types of columns as if the files with the columns `earlier` had been looked into as well. Where types have nothing in
/// common, guesses become text, and types that files store stay.
pub(super) fn with_types_of(columns: &Schema, earlier: &Schema, are_guesses: bool) -> Schema {
    let typed = |field: &FieldRef| {
        let before = column_of(earlier, field.name()).map(|at| earlier.field(at).data_type());
        let both = before.and_then(|before| {
            if are_guesses {
                Some(common_guess(before, field.data_type(), DataType::Utf8View))
            } else {
                widened(before, field.data_type())
            }
        });
        match both {
            Some(data_type) => Arc::new(field.as_ref().clone().with_data_type(data_type)),
            None => field.clone(),
        }
    };
    Schema::new(columns.fields().iter().map(typed).collect::<Vec<_>>())
}

/// As [`widened`]; only the innermost parts that have nothing in common are `text`.
fn common_guess(a: &DataType, b: &DataType, text: DataType) -> DataType {
    let inner = |a: &DataType, b: &DataType| common_guess(a, b, DataType::Utf8);
    match (a, b) {
        (DataType::List(a), DataType::List(b)) => {
            DataType::List(Arc::new(Field::new(a.name(), inner(a.data_type(), b.data_type()), true)))
        }
        (DataType::Struct(a), DataType::Struct(b)) => {
            members(a, b, &|a, b| Some(inner(a, b))).map_or(text, DataType::Struct)
        }
        _ => widened(a, b).unwrap_or(text),
    }
}

/// Whether numbers that a file stores as `stored` may be rounded when they are read as `read`.
pub(super) fn may_round(stored: &DataType, read: &DataType) -> bool {
    match (stored, read) {
        (DataType::Int64 | DataType::Decimal128(16.., _), DataType::Float32 | DataType::Float64) => true,
        (DataType::List(stored), DataType::List(read)) => may_round(stored.data_type(), read.data_type()),
        (DataType::Struct(stored), DataType::Struct(read)) => stored.iter().any(|field| {
            read.find(field.name()).is_some_and(|(_, other)| may_round(field.data_type(), other.data_type()))
        }),
        _ => false,
    }
}

/// The narrowest type that holds the values of both, of those that [`super::schema::readable`] gives; `None` where that
/// would be a guess. A whole number that meets a `double` becomes one, as in Spark and pandas: above 2^53 it is rounded.
pub(super) fn widened(a: &DataType, b: &DataType) -> Option<DataType> {
    use DataType::{Date32, Decimal128, Float32, Float64, List, Map, Null, Struct, Timestamp};
    match (a, b) {
        (List(a), List(b)) => {
            let item = widened(a.data_type(), b.data_type())?;
            Some(List(Arc::new(Field::new(a.name(), item, true))))
        }
        (Struct(a), Struct(b)) => members(a, b, &widened).map(Struct),
        (a, b) if a.equals_datatype(b) && have_same_names(a, b) => Some(a.clone()),
        (Map(entries, _), Map(others, _)) => {
            let side = |(a, b): (&FieldRef, &FieldRef)| {
                let common = a.as_ref().clone().with_data_type(widened(a.data_type(), b.data_type())?);
                Some(common.with_nullable(a.is_nullable() || b.is_nullable()))
            };
            let sides: Fields = sides_of(entries).iter().zip(&sides_of(others)).map(side).collect::<Option<_>>()?;
            Some(Map(Arc::new(entries.as_ref().clone().with_data_type(Struct(sides))), false))
        }
        (Null, other) | (other, Null) => Some(other.clone()),
        (a, b) if a.is_signed_integer() && b.is_signed_integer() => {
            Some(if a.primitive_width() >= b.primitive_width() { a.clone() } else { b.clone() })
        }
        (Float32 | Float64, Float32 | Float64) => Some(Float64),
        (Float32 | Float64, other) | (other, Float32 | Float64)
            if other.is_signed_integer() || matches!(other, Decimal128(..)) =>
        {
            Some(Float64)
        }
        (Date32, Timestamp(unit, zone)) | (Timestamp(unit, zone), Date32) => Some(Timestamp(*unit, zone.clone())),
        (a, b) => {
            let ((whole_a, scale_a), (whole_b, scale_b)) = (digits(a)?, digits(b)?);
            let (whole, scale) = (whole_a.max(whole_b), scale_a.max(scale_b));
            let precision = whole + scale;
            let fits = precision <= i16::from(DECIMAL128_MAX_PRECISION);
            fits.then_some(Decimal128(u8::try_from(precision).ok()?, i8::try_from(scale).ok()?))
        }
    }
}

/// Whether the structs in two types of one layout have the same names, in any order. Writers name the parts of lists and maps freely.
fn have_same_names(a: &DataType, b: &DataType) -> bool {
    use DataType::{FixedSizeList, LargeList, List, Map, Struct};
    match (a, b) {
        (List(a), List(b)) | (LargeList(a), LargeList(b)) | (FixedSizeList(a, _), FixedSizeList(b, _)) => {
            have_same_names(a.data_type(), b.data_type())
        }
        (Map(a, _), Map(b, _)) => {
            let (Struct(a), Struct(b)) = (a.data_type(), b.data_type()) else { return true };
            a.iter().zip(b.iter()).all(|(a, b)| have_same_names(a.data_type(), b.data_type()))
        }
        (Struct(a), Struct(b)) => {
            let in_order = a.iter().zip(b.iter()).all(|(a, b)| a.name().eq_ignore_ascii_case(b.name()));
            a.iter().enumerate().all(|(at, field)| {
                let other = if in_order { b.get(at) } else { b.iter().find(|other| other.name() == field.name()) };
                other.is_some_and(|other| have_same_names(field.data_type(), other.data_type()))
            })
        }
        _ => true,
    }
}

fn members(a: &Fields, b: &Fields, common: &dyn Fn(&DataType, &DataType) -> Option<DataType>) -> Option<Fields> {
    let mut all: Vec<Field> = a.iter().map(|field| field.as_ref().clone().with_nullable(true)).collect();
    for field in b {
        match all.iter_mut().find(|known| known.name() == field.name()) {
            Some(known) => known.set_data_type(common(known.data_type(), field.data_type())?),
            None => all.push(field.as_ref().clone().with_nullable(true)),
        }
    }
    Some(all.into())
}

/// Digits before and after the point that an exact number can have.
fn digits(data_type: &DataType) -> Option<(i16, i16)> {
    match data_type {
        DataType::Int8 => Some((3, 0)),
        DataType::Int16 => Some((5, 0)),
        DataType::Int32 => Some((10, 0)),
        DataType::Int64 => Some((19, 0)),
        DataType::Decimal128(precision, scale) => Some((i16::from(*precision) - i16::from(*scale), i16::from(*scale))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::TimeUnit;

    use super::*;

    fn schema(fields: &[(&str, DataType)]) -> Schema {
        Schema::new(fields.iter().map(|(name, kind)| Field::new(*name, kind.clone(), false)).collect::<Vec<_>>())
    }

    #[test]
    fn types_of_both_files_fit_in_the_wider_one() {
        let utc = DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
        let wall = DataType::Timestamp(TimeUnit::Microsecond, None);
        for (a, b, wide) in [
            (DataType::Int32, DataType::Int64, Some(DataType::Int64)),
            (DataType::Int64, DataType::Float64, Some(DataType::Float64)),
            (DataType::Int8, DataType::Float32, Some(DataType::Float64)),
            (DataType::Date32, utc.clone(), Some(utc.clone())),
            (DataType::Date32, wall.clone(), Some(wall.clone())),
            (DataType::Null, DataType::Boolean, Some(DataType::Boolean)),
            (DataType::Decimal128(10, 2), DataType::Decimal128(9, 4), Some(DataType::Decimal128(12, 4))),
            (DataType::Decimal128(10, 2), DataType::Int32, Some(DataType::Decimal128(12, 2))),
            (DataType::Decimal128(38, 0), DataType::Decimal128(38, 10), None),
            // Neither is right without knowing the zone, and text may hold anything.
            (utc, wall, None),
            (DataType::Int64, DataType::Utf8View, None),
            (DataType::Boolean, DataType::Int64, None),
        ] {
            assert_eq!(widened(&a, &b), wide, "{a} {b}");
            assert_eq!(widened(&b, &a), wide, "{b} {a}");
        }
    }

    #[test]
    fn structs_and_lists_are_united_member_by_member() {
        let of = |fields: Vec<Field>| DataType::Struct(fields.into());
        let a = of(vec![Field::new("x", DataType::Int32, false)]);
        let b = of(vec![Field::new("y", DataType::Utf8, false), Field::new("x", DataType::Int64, false)]);
        let both = of(vec![Field::new("x", DataType::Int64, true), Field::new("y", DataType::Utf8, true)]);
        assert_eq!(widened(&a, &b), Some(both.clone()));
        let c = of(vec![Field::new("z", DataType::Int32, false)]);
        let other = of(vec![Field::new("x", DataType::Int32, true), Field::new("z", DataType::Int32, true)]);
        assert_eq!(widened(&a, &c), Some(other));
        let list = |item| DataType::List(Arc::new(Field::new_list_field(item, true)));
        assert_eq!(widened(&list(a), &list(b)), Some(list(both)));
    }

    #[test]
    fn a_column_with_two_types_that_have_nothing_in_common_names_both_files() {
        let a = schema(&[("x", DataType::Int64)]);
        let b = schema(&[("y", DataType::Int64), ("x", DataType::Utf8View)]);
        let error = union([("one", &a), ("two", &b)].into_iter()).unwrap_err();
        assert_eq!(error.code(), "schema-conflict");
        assert!(error.to_string().starts_with("column 'x' is bigint in 'one' and string in 'two'"), "{error}");
        let guessed = union_of_guesses([("one", &a), ("two", &b)].into_iter()).unwrap();
        assert_eq!(guessed.field(0).data_type(), &DataType::Utf8View);
    }

    #[test]
    fn columns_without_values_have_the_types_of_earlier_files_or_are_text() {
        let of = |kind| DataType::Struct(vec![Field::new("m", kind, true)].into());
        let found = schema(&[
            ("Price", DataType::Null),
            ("count", DataType::Int64),
            ("code", DataType::Int64),
            ("who", of(DataType::Null)),
            ("new", DataType::Null),
        ]);
        let earlier = schema(&[
            ("code", DataType::Utf8View),
            ("count", DataType::Float64),
            ("price", DataType::Date32),
            ("who", of(DataType::Boolean)),
        ]);
        let types = |schema: &Schema| -> Vec<DataType> {
            schema.fields().iter().map(|field| field.data_type().clone()).collect()
        };
        let expected =
            |code| vec![DataType::Date32, DataType::Float64, code, of(DataType::Boolean), DataType::Utf8View];
        let guessed = without_nulls(&with_types_of(&found, &earlier, true));
        assert_eq!(types(&guessed), expected(DataType::Utf8View));
        let stored = without_nulls(&with_types_of(&found, &earlier, false));
        assert_eq!(types(&stored), expected(DataType::Int64));
        assert_eq!(types(&without_nulls(&found))[3], of(DataType::Utf8));
    }

    #[test]
    fn names_that_differ_in_case_between_files_are_one_column() {
        let a = schema(&[("Id", DataType::Int32), ("n", DataType::Null)]);
        let b = schema(&[("id", DataType::Int64)]);
        let merged = union([("one", &a), ("two", &b)].into_iter()).unwrap();
        let columns: Vec<_> = merged.fields().iter().map(|field| (field.name().as_str(), field.data_type())).collect();
        assert_eq!(columns, [("Id", &DataType::Int64), ("n", &DataType::Utf8View)]);
        assert!(merged.field(0).is_nullable());
        let twice = schema(&[("id", DataType::Int32), ("ID", DataType::Int32)]);
        assert_eq!(union([("one", &twice)].into_iter()).unwrap_err().code(), "source-schema");
    }
}
