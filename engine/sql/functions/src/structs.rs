//! A struct with a field more, less or replaced: `withField` and `dropFields` of Spark's data frames. Pure.
//!
//! `with_field(struct, value, 'a', 'b')` and `drop_field(struct, 'a', 'b')` mean the field `b` of the field `a`.

use std::sync::Arc;

use arrow::array::{Array as _, ArrayRef, AsArray as _, StructArray, new_empty_array};
use arrow::compute::{is_null, nullif};
use arrow::datatypes::{DataType, Field, FieldRef, Fields};
use datafusion::common::plan_err;
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};

use super::call::Call;
use super::function::{argument_type, function};

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![changing("with_field", 2), changing("drop_field", 1)]
}

/// A function that takes so many `values`, and then the names that lead to a field.
fn changing(name: &str, values: usize) -> Arc<ScalarUDF> {
    let takes = move |types: &[DataType]| -> Result<Vec<DataType>> {
        if types.len() > values { Ok(types.to_vec()) } else { plan_err!("the name of a field is missing") }
    };
    function(name, takes, move |arguments| gives(arguments, values), move |call| compute(call, values))
}

/// The type is that of the same change of no rows.
fn gives(arguments: &ReturnFieldArgs<'_>, values: usize) -> Result<DataType> {
    let mut path = Vec::new();
    for name in arguments.scalar_arguments.iter().skip(values) {
        let Some(name) = name.and_then(|name| name.try_as_str().flatten()) else {
            return plan_err!("the name of a field must be a constant, such as 'city'");
        };
        path.push(name.to_owned());
    }
    let value = if values > 1 { Some(new_empty_array(argument_type(arguments, 1)?)) } else { None };
    let none = new_empty_array(argument_type(arguments, 0)?);
    Ok(changed(&none, &path, value)?.data_type().clone())
}

fn compute(call: &Call<'_>, values: usize) -> Result<ArrayRef> {
    let mut path = Vec::new();
    for at in values..call.len() {
        let names = call.texts(at)?;
        path.push(names.get(0).unwrap_or_default().to_owned());
    }
    let value = if values > 1 { Some(call.array(1)?) } else { None };
    changed(&call.array(0)?, &path, value)
}

/// The structs with `value` in the field at `path`, or without that field. A struct that is NULL stays so.
fn changed(structs: &ArrayRef, path: &[String], value: Option<ArrayRef>) -> Result<ArrayRef> {
    let (Some(old), Some((name, below))) = (structs.as_struct_opt(), path.split_first()) else {
        return plan_err!("only a struct has fields, found {}", structs.data_type());
    };
    // A field is read without a look at its struct, so it has to be NULL where that is.
    let value = match value {
        Some(value) if old.null_count() > 0 && !value.data_type().is_null() => {
            Some(nullif(value.as_ref(), &is_null(old)?)?)
        }
        other => other,
    };
    let place = old.fields().iter().position(|field| field.name().eq_ignore_ascii_case(name));
    let new = match place {
        _ if below.is_empty() => value,
        Some(place) => Some(changed(old.column(place), below, value)?),
        None => return plan_err!("the struct has no field '{name}'"),
    };
    let new = new.map(|column| (Arc::new(Field::new(name, column.data_type().clone(), true)), column));
    let mut parts: Vec<(FieldRef, ArrayRef)> =
        old.fields().iter().cloned().zip(old.columns().iter().cloned()).collect();
    if let Some(place) = place {
        parts.remove(place);
    }
    if let Some(new) = new {
        parts.insert(place.unwrap_or(parts.len()), new);
    }
    if parts.is_empty() {
        return plan_err!("'{name}' is the last field of its struct: drop the struct instead");
    }
    let (fields, columns): (Vec<FieldRef>, Vec<ArrayRef>) = parts.into_iter().unzip();
    Ok(Arc::new(StructArray::try_new(Fields::from(fields), columns, old.nulls().cloned())?))
}
