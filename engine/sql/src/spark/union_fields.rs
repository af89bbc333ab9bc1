//! Has a UNION pair the fields of structs by position, as Spark does. DataFusion pairs them by name. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, lit};
use datafusion::sql::sqlparser::ast::{Expr as Sql, SelectItem, SetExpr, SetOperator, SetQuantifier, TableFactor};
use lake_engine_functions::with_field_names;

use super::casts::BY_POSITION;
use super::known::Known;

/// The UNIONs of a query's body. A plan does not say which of them go by name.
pub(super) struct UnionTree {
    is_positional: bool,
    /// Empty for a query that is no UNION.
    sides: Vec<UnionTree>,
}

impl UnionTree {
    pub(super) fn new(body: &SetExpr) -> Self {
        match body {
            SetExpr::Query(query) => Self::new(&query.body),
            SetExpr::SetOperation { op: SetOperator::Union, set_quantifier, left, right } => {
                let is_plain =
                    matches!(set_quantifier, SetQuantifier::All | SetQuantifier::Distinct | SetQuantifier::None);
                Self {
                    is_positional: is_plain && !lists_subquery_columns(right),
                    sides: vec![Self::new(left), Self::new(right)],
                }
            }
            _ => Self { is_positional: false, sides: Vec::new() },
        }
    }

    /// Gives the structs of each right side the field names of the left one. `plan` is that of the query, before coercion.
    ///
    /// # Errors
    /// None that a query can cause.
    pub(super) fn rename_fields(&self, plan: LogicalPlan) -> Result<LogicalPlan> {
        if self.sides.is_empty() || !plan.schema().fields().iter().any(|field| field.data_type().is_nested()) {
            return Ok(plan);
        }
        let mut union = match plan {
            LogicalPlan::Union(union) if union.inputs.len() == self.sides.len() => union,
            other if other.inputs().len() == 1 => {
                return Ok(other.map_children(|input| self.rename_fields(input).map(Transformed::yes))?.data);
            }
            other => return Ok(other),
        };
        for (side, input) in self.sides.iter().zip(std::mem::take(&mut union.inputs)) {
            let mut input = side.rename_fields(Arc::unwrap_or_clone(input))?;
            if let Some(left) = union.inputs.first().filter(|_| self.is_positional) {
                input = with_names_of(input, left, have_same_shape)?;
            }
            union.inputs.push(Arc::new(input));
        }
        Ok(LogicalPlan::Union(union))
    }
}

/// ``SELECT `a`, `b` FROM (…) AS t`` is how gateways write `unionByName` and the flows of a pipeline, also in SQL that is stored.
fn lists_subquery_columns(side: &SetExpr) -> bool {
    let SetExpr::Select(select) = side else { return false };
    let is_quoted = |item: &SelectItem| match item {
        SelectItem::UnnamedExpr(Sql::Identifier(name)) | SelectItem::ExprWithAlias { alias: name, .. } => {
            name.quote_style.is_some()
        }
        _ => false,
    };
    let is_named =
        |from: &TableFactor| matches!(from, TableFactor::Derived { alias: Some(alias), .. } if alias.explicit);
    select.projection.iter().all(is_quoted)
        && select.selection.is_none()
        && matches!(select.from.as_slice(), [from] if from.joins.is_empty() && is_named(&from.relation))
}

/// The right side of a set operation with the field names of the left, in the columns that go by position.
pub(super) fn with_names_of(
    right: LogicalPlan,
    left: &LogicalPlan,
    is_positional: fn(&FieldRef, &FieldRef) -> bool,
) -> Result<LogicalPlan> {
    let needs_names = |own: &FieldRef, named: &FieldRef| {
        is_positional(own, named) && with_field_names(own.data_type(), named.data_type()) != *own.data_type()
    };
    let wanted = left.schema().fields();
    if right.schema().fields().len() != wanted.len()
        || !right.schema().fields().iter().zip(wanted.iter()).any(|(own, named)| needs_names(own, named))
    {
        return Ok(right);
    }
    let functions = Known::new(&lake_engine_functions::all().scalar);
    let mut columns = Vec::with_capacity(wanted.len());
    for ((table, own), named) in right.schema().iter().zip(wanted.iter()) {
        let mut column = Expr::from((table, own));
        if needs_names(own, named) {
            let arguments = vec![column, lit(ScalarValue::try_from(named.data_type())?)];
            column = functions.call(BY_POSITION, arguments)?.alias_qualified(table.cloned(), own.name());
        }
        columns.push(column);
    }
    Ok(LogicalPlan::Projection(Projection::try_new(columns, Arc::new(right))?))
}

/// Whether the types differ only in names. Spark refuses other structs whose names differ, so these go by name.
fn have_same_shape(one: &FieldRef, other: &FieldRef) -> bool {
    match (one.data_type(), other.data_type()) {
        (DataType::Struct(ones), DataType::Struct(others)) => {
            ones.len() == others.len() && ones.iter().zip(others.iter()).all(|(one, other)| have_same_shape(one, other))
        }
        (DataType::List(one), DataType::List(other)) | (DataType::Map(one, _), DataType::Map(other, _)) => {
            have_same_shape(one, other)
        }
        (DataType::Timestamp(_, one), DataType::Timestamp(_, other)) => one.is_some() == other.is_some(),
        (one, other) => one == other || one.is_string() && other.is_string(),
    }
}
