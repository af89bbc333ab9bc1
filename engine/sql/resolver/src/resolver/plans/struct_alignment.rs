//! Pairs the fields of structs by name, for `unionByName` and `to`. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Fields};
use datafusion::error::Result;
use datafusion::logical_expr::registry::FunctionRegistry;
use datafusion::logical_expr::{Expr, cast};

use crate::resolver::state::{Resolver, same_name};

impl Resolver<'_> {
    /// The value with the fields that `like` has, in their order. They keep their types, and those that it lacks are NULL.
    pub(in crate::resolver) fn arrange_fields(&self, value: Expr, like: &DataType) -> Result<Expr> {
        let own = self.data_type(&value)?;
        let wanted = arranged(&own, like);
        // DataFusion's cast goes by name. The call marks that as intended.
        Ok(if wanted == own { value } else { cast(self.session.udf("fields_by_name")?.call(vec![value]), wanted) })
    }
}

/// `left`, and after the fields of each of its structs those that only `right` has.
pub(super) fn merged(left: &DataType, right: &DataType) -> DataType {
    map_structs(left, right, &|lefts, rights| {
        let kept = lefts.iter().map(|field| match namesake(rights, field) {
            Some(other) => retyped(field, merged(field.data_type(), other.data_type())),
            None => field.clone(),
        });
        kept.chain(rights.iter().filter(|field| namesake(lefts, field).is_none()).cloned()).collect()
    })
}

/// Whether the types differ only in names.
pub(super) fn have_same_shape(one: &DataType, other: &DataType) -> bool {
    let agree = |one: &FieldRef, other: &FieldRef| have_same_shape(one.data_type(), other.data_type());
    match (one, other) {
        (DataType::Struct(ones), DataType::Struct(others)) => {
            ones.len() == others.len() && ones.iter().zip(others.iter()).all(|(one, other)| agree(one, other))
        }
        (DataType::List(one), DataType::List(other)) | (DataType::Map(one, _), DataType::Map(other, _)) => {
            agree(one, other)
        }
        (DataType::Timestamp(_, one), DataType::Timestamp(_, other)) => one.is_some() == other.is_some(),
        (one, other) => one == other || one.is_string() && other.is_string(),
    }
}

fn arranged(own: &DataType, like: &DataType) -> DataType {
    map_structs(own, like, &|owns, likes| {
        let fields = likes.iter().map(|wanted| match namesake(owns, wanted) {
            Some(field) => retyped(field, arranged(field.data_type(), wanted.data_type())),
            None => Arc::new(wanted.as_ref().clone().with_nullable(true)),
        });
        fields.collect()
    })
}

/// `one`, with new fields for the outermost structs that both types have.
fn map_structs(one: &DataType, other: &DataType, fields: &dyn Fn(&Fields, &Fields) -> Fields) -> DataType {
    let inner =
        |one: &FieldRef, other: &FieldRef| retyped(one, map_structs(one.data_type(), other.data_type(), fields));
    match (one, other) {
        (DataType::Struct(ones), DataType::Struct(others)) => DataType::Struct(fields(ones, others)),
        (DataType::List(item), DataType::List(other)) => DataType::List(inner(item, other)),
        (DataType::Map(entries, is_sorted), DataType::Map(others, _)) => {
            let pair = |ones: &Fields, others: &Fields| -> Fields {
                ones.iter().zip(others.iter()).map(|(one, other)| inner(one, other)).collect()
            };
            DataType::Map(retyped(entries, map_structs(entries.data_type(), others.data_type(), &pair)), *is_sorted)
        }
        _ => one.clone(),
    }
}

fn namesake<'f>(fields: &'f Fields, wanted: &FieldRef) -> Option<&'f FieldRef> {
    let exact = fields.find(wanted.name()).map(|(_, field)| field);
    exact.or_else(|| fields.iter().find(|field| same_name(field.name(), wanted.name())))
}

fn retyped(field: &FieldRef, data_type: DataType) -> FieldRef {
    Arc::new(field.as_ref().clone().with_data_type(data_type))
}
