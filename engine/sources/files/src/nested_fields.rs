//! Pairs the fields of structs in a file with those of a table, by their names in any case. Pure.
//!
//! DataFusion pairs them by their exact names, by position within a map, and not at all if none is common. Such a column is read
//! in the shape that it has in the file, and then gets that of the table.

use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, AsArray as _, ListArray, MapArray, StructArray, new_null_array};
use arrow::datatypes::{DataType, Field, FieldRef, Fields};
use arrow::error::ArrowError;
use lake_engine_base::variant::variant_type;

/// The type to ask DataFusion for, so that [`conformed`] can make `wanted` of it. That is `wanted` itself wherever possible.
pub(crate) fn read_type(wanted: &DataType, stored: &DataType) -> DataType {
    if is_paired(wanted, stored, false) { wanted.clone() } else { in_stored_shape(wanted, stored) }
}

/// Values of a [`read_type`] as `wanted`. Fields that they lack are NULL.
pub(crate) fn conformed(values: &ArrayRef, wanted: &DataType) -> Result<ArrayRef, ArrowError> {
    let nulls = values.nulls().cloned();
    Ok(match (values.data_type(), wanted) {
        (given, _) if given == wanted => values.clone(),
        (DataType::Struct(given), DataType::Struct(fields)) => {
            let column = |field: &FieldRef| match partner(field, fields, given) {
                Some((index, _)) => conformed(values.as_struct().column(index), field.data_type()),
                None => Ok(new_null_array(field.data_type(), values.len())),
            };
            let columns = fields.iter().map(column).collect::<Result<_, _>>()?;
            Arc::new(StructArray::try_new_with_length(fields.clone(), columns, nulls, values.len())?)
        }
        (DataType::List(_), DataType::List(item)) => {
            let lists = values.as_list::<i32>();
            let items = conformed(lists.values(), item.data_type())?;
            Arc::new(ListArray::try_new(item.clone(), lists.offsets().clone(), items, nulls)?)
        }
        (DataType::Map(..), DataType::Map(entries, is_sorted)) => {
            let (maps, sides) = (values.as_map(), sides_of(entries));
            let columns = maps.entries().columns().iter().zip(&sides);
            let columns =
                columns.map(|(column, side)| conformed(column, side.data_type())).collect::<Result<_, _>>()?;
            let pairs = StructArray::try_new(sides, columns, None)?;
            Arc::new(MapArray::try_new(entries.clone(), maps.offsets().clone(), pairs, nulls, *is_sorted)?)
        }
        _ => values.clone(),
    })
}

/// `own` with the spelling that its fields have in `other`.
pub(crate) fn spelled_as(own: &DataType, other: &DataType) -> DataType {
    let (DataType::Struct(fields), DataType::Struct(others)) = (own, other) else {
        return map_items(own, other, spelled_as);
    };
    let spelled = |field: &FieldRef| match partner(field, fields, others) {
        Some((_, other)) => retyped(field, other, spelled_as).with_name(other.name()).into(),
        None => field.clone(),
    };
    DataType::Struct(fields.iter().map(spelled).collect())
}

/// The key and the value of a map's entries.
pub(crate) fn sides_of(entries: &Field) -> Fields {
    if let DataType::Struct(sides) = entries.data_type() { sides.clone() } else { Fields::empty() }
}

/// Whether DataFusion's cast pairs all fields rightly.
fn is_paired(wanted: &DataType, stored: &DataType, is_in_map: bool) -> bool {
    match (wanted, stored) {
        (DataType::Struct(fields), DataType::Struct(stored)) if *wanted != variant_type() => {
            let pairs: Vec<_> =
                fields.iter().filter_map(|field| Some((field, partner(field, fields, stored)?.1))).collect();
            let has_order = fields.iter().map(|field| field.name()).eq(stored.iter().map(|field| field.name()));
            let is_exact = |(field, stored): &(&FieldRef, &FieldRef)| {
                field.name() == stored.name() && is_paired(field.data_type(), stored.data_type(), is_in_map)
            };
            (has_order || (!is_in_map && !pairs.is_empty())) && pairs.iter().all(is_exact)
        }
        (DataType::List(item), DataType::List(stored) | DataType::LargeList(stored)) => {
            is_paired(item.data_type(), stored.data_type(), is_in_map)
        }
        (DataType::Map(entries, _), DataType::Map(stored, _)) => {
            let (sides, stored) = (sides_of(entries), sides_of(stored));
            sides.iter().zip(&stored).all(|(side, stored)| is_paired(side.data_type(), stored.data_type(), true))
        }
        _ => true,
    }
}

/// The fields of `stored`, with the simple types of `wanted` where it has them.
fn in_stored_shape(wanted: &DataType, stored: &DataType) -> DataType {
    match (wanted, stored) {
        (DataType::Struct(fields), DataType::Struct(stored)) if *wanted != variant_type() => {
            let field = |own: &FieldRef| match partner(own, stored, fields) {
                Some((_, wanted)) => retyped(wanted, own, in_stored_shape).with_name(own.name()).into(),
                None => own.clone(),
            };
            DataType::Struct(stored.iter().map(field).collect())
        }
        _ => map_items(wanted, stored, in_stored_shape),
    }
}

type Retype = fn(&DataType, &DataType) -> DataType;

/// A list or a map whose items have the types that `retype` gives for them and those of `other`.
fn map_items(own: &DataType, other: &DataType, retype: Retype) -> DataType {
    match (own, other) {
        (DataType::List(item), DataType::List(other) | DataType::LargeList(other)) => {
            DataType::List(Arc::new(retyped(item, other, retype)))
        }
        (DataType::Map(entries, is_sorted), DataType::Map(other, _)) => {
            let (sides, others) = (sides_of(entries), sides_of(other));
            let sides: Fields = sides.iter().zip(&others).map(|(side, other)| retyped(side, other, retype)).collect();
            DataType::Map(Arc::new(entries.as_ref().clone().with_data_type(DataType::Struct(sides))), *is_sorted)
        }
        _ => own.clone(),
    }
}

fn retyped(field: &Field, other: &Field, retype: Retype) -> Field {
    field.clone().with_data_type(retype(field.data_type(), other.data_type()))
}

/// The one of `others` that has the name of a field. Fields that differ only in case are each found by their exact name.
fn partner<'a>(field: &Field, siblings: &Fields, others: &'a Fields) -> Option<(usize, &'a FieldRef)> {
    others.find(field.name()).or_else(|| only_named(siblings, field.name()).and(only_named(others, field.name())))
}

fn only_named<'a>(fields: &'a Fields, name: &str) -> Option<(usize, &'a FieldRef)> {
    let name = name.to_lowercase();
    let mut found = fields.iter().enumerate().filter(|(_, field)| field.name().to_lowercase() == name);
    found.next().filter(|_| found.next().is_none())
}
