//! Finds the fields of structs in a file that spells their names in another case. Pure.
//!
//! DataFusion pairs fields by their exact names. So a column is read with the file's spelling, and then gets the table's.

use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, AsArray as _, ListArray, MapArray, StructArray};
use arrow::datatypes::{DataType, FieldRef, Fields};
use arrow::error::ArrowError;

/// `wanted` with the names that `stored` has. Fields that differ only in case are each found by their exact name.
pub(crate) fn spelled_as(wanted: &DataType, stored: &DataType) -> DataType {
    let child = |wanted: &FieldRef, stored: &FieldRef| {
        wanted.as_ref().clone().with_data_type(spelled_as(wanted.data_type(), stored.data_type()))
    };
    match (wanted, stored) {
        (DataType::Struct(all), DataType::Struct(stored)) => {
            let field = |wanted: &FieldRef| {
                let exact = stored.find(wanted.name()).map(|(_, field)| field);
                let found = exact.or_else(|| only_named(all, wanted.name()).and(only_named(stored, wanted.name())));
                found.map_or_else(|| wanted.clone(), |found| Arc::new(child(wanted, found).with_name(found.name())))
            };
            DataType::Struct(all.iter().map(field).collect())
        }
        (DataType::List(wanted), DataType::List(stored) | DataType::LargeList(stored)) => {
            DataType::List(Arc::new(child(wanted, stored)))
        }
        (DataType::Map(entries, is_sorted), DataType::Map(stored, _)) => {
            let (DataType::Struct(sides), DataType::Struct(stored)) = (entries.data_type(), stored.data_type()) else {
                return wanted.clone();
            };
            let sides: Fields = sides.iter().zip(stored).map(|(wanted, stored)| child(wanted, stored)).collect();
            DataType::Map(Arc::new(entries.as_ref().clone().with_data_type(DataType::Struct(sides))), *is_sorted)
        }
        _ => wanted.clone(),
    }
}

/// Values of a type from [`spelled_as`] with the names of `wanted` again.
pub(crate) fn respelled(values: &ArrayRef, wanted: &DataType) -> Result<ArrayRef, ArrowError> {
    let nulls = values.nulls().cloned();
    Ok(match (values.data_type(), wanted) {
        (given, _) if given == wanted => values.clone(),
        (DataType::Struct(_), DataType::Struct(fields)) => Arc::new(respelled_struct(values.as_struct(), fields)?),
        (DataType::List(_), DataType::List(item)) => {
            let lists = values.as_list::<i32>();
            let items = respelled(lists.values(), item.data_type())?;
            Arc::new(ListArray::try_new(item.clone(), lists.offsets().clone(), items, nulls)?)
        }
        (DataType::Map(..), DataType::Map(entries, is_sorted)) => {
            let DataType::Struct(sides) = entries.data_type() else { return Ok(values.clone()) };
            let (offsets, pairs) =
                (values.as_map().offsets().clone(), respelled_struct(values.as_map().entries(), sides)?);
            Arc::new(MapArray::try_new(entries.clone(), offsets, pairs, nulls, *is_sorted)?)
        }
        _ => values.clone(),
    })
}

fn respelled_struct(values: &StructArray, fields: &Fields) -> Result<StructArray, ArrowError> {
    let columns = values.columns().iter().zip(fields).map(|(column, field)| respelled(column, field.data_type()));
    let columns = columns.collect::<Result<_, _>>()?;
    StructArray::try_new_with_length(fields.clone(), columns, values.nulls().cloned(), values.len())
}

fn only_named<'a>(fields: &'a Fields, name: &str) -> Option<&'a FieldRef> {
    let name = name.to_lowercase();
    let mut found = fields.iter().filter(|field| field.name().to_lowercase() == name);
    found.next().filter(|_| found.next().is_none())
}
