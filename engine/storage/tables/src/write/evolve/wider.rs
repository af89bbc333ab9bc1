//! Columns of a table that get a wider type, where the rows of a query need it. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Fields};
use lake_engine_base::{Result, sql_type};
use lake_engine_delta::schema::widening::is_widening;

use super::{Difference, as_column, find};

/// The fields of `table`, which lie below `above`, with the types that `given` has where these are wider. Each change goes to
/// `found`. Types inside lists and maps stay.
///
/// # Errors
/// `invalid-job` for a type that no table can have.
pub(in crate::write) fn wider(
    table: &Fields,
    given: &Fields,
    above: &str,
    found: &mut Vec<Difference>,
) -> Result<Fields> {
    let mut fields: Vec<FieldRef> = Vec::with_capacity(table.len());
    for known in table {
        let other = find(given, known.name());
        let path = format!("{above}{}", known.name());
        let kind = match (known.data_type(), other.map(|other| (other, other.data_type()))) {
            (DataType::Struct(inside), Some((_, DataType::Struct(given)))) => {
                Some(DataType::Struct(wider(inside, given, &format!("{path}."), found)?))
            }
            (kind, Some((other, given))) if !given.is_null() && !given.is_nested() => {
                let column = as_column(other, &path)?;
                is_widening(kind, column.data_type()).then(|| {
                    let was = sql_type::sql_type(kind);
                    let within = above.split_once('.').map_or(known.name().as_str(), |(within, _)| within).to_owned();
                    found.push(Difference::Retyped { column: sql_type::column(&column), was, within });
                    column.data_type().clone()
                })
            }
            _ => None,
        };
        fields.push(match kind {
            Some(kind) => Arc::new(known.as_ref().clone().with_data_type(kind)),
            None => known.clone(),
        });
    }
    Ok(fields.into())
}
