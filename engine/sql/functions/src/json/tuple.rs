//! `json_tuple`: a struct of the members of an object, which is NULL for a text that is no object. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, StructArray, new_null_array};
use arrow::compute::concat;
use arrow::datatypes::{DataType, Field, Fields};
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_kernels::json::{self, Duplicates, Part, Selection};

use super::path::field_name;
use crate::arguments::{Kind, takes_many};
use crate::function::function;
use crate::records::json::standard::{Repairs, write_compact};

pub(super) fn json_tuple() -> Arc<ScalarUDF> {
    function("json_tuple", takes_many(&[Kind::Text, Kind::Text], Kind::Text), gives_fields, |call| {
        let DataType::Struct(fields) = call.gives() else { return internal_err!("json_tuple gives a struct") };
        let (texts, keys) = (call.texts(0)?, (1..call.len()).map(|at| call.texts(at)).collect::<Result<Vec<_>>>()?);
        let (rows, mut runs): (Vec<usize>, _) = ((0..call.rows).collect(), Vec::new());
        for run in rows.chunk_by(|one, other| keys.iter().all(|key| key.get(*one) == key.get(*other))) {
            let keys: Vec<Option<&str>> = keys.iter().map(|key| key.get(*run.first()?)).collect();
            runs.push(members(&run.iter().map(|row| texts.get(*row)).collect::<Vec<_>>(), &keys, fields)?);
        }
        Ok(concat(&runs.iter().map(|run| run as &dyn Array).collect::<Vec<_>>())?)
    })
}

fn gives_fields(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    let keys = 0..arguments.arg_fields.len().saturating_sub(1);
    Ok(DataType::Struct(keys.map(|index| Field::new(field_name(index), DataType::Utf8, true)).collect()))
}

fn members(texts: &[Option<&str>], keys: &[Option<&str>], fields: &Fields) -> Result<StructArray> {
    let mut selection = Selection::new(Duplicates::Last);
    let parts = selection.members(Part::ROOT, &keys.iter().map(|key| key.unwrap_or_default()).collect::<Vec<_>>());
    let repairs = Repairs::new(texts);
    let found = json::scan(texts, &selection, &|row| repairs.get(row));
    let columns = keys.iter().zip(parts).map(|(key, part)| match key {
        Some(_) => Arc::new(json::texts(found.values(part), write_compact)) as ArrayRef,
        None => new_null_array(&DataType::Utf8, texts.len()),
    });
    Ok(StructArray::try_new(fields.clone(), columns.collect(), Some(found.objects(Part::ROOT)))?)
}
