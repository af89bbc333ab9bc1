//! `df.na`: `fill`, `drop` and `replace`. NaN is missing, as NULL is. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Filter, LogicalPlan, cast, lit, try_cast};
use lake_syntax::{BinaryOp, ExprId, PlanId};

use crate::resolver::relation::{Attribute, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    pub(super) fn fill_na(
        &mut self,
        at: PlanId,
        input: Relation,
        names: Option<&[String]>,
        values: &[ExprId],
    ) -> Result<Relation> {
        self.map_listed(at, input, names, &mut |resolver, column, data_type, position| {
            let Some(id) = values.get(position).or(values.first()) else { return Ok(column) };
            let value = resolver.expression(*id, &Scope::empty())?;
            // Each of several values is meant for its column, whatever type that has.
            let value = if is_same_kind(&resolver.data_type(&value)?, data_type) {
                let value = resolver.explicit_cast(at.into(), value, data_type)?;
                // Classic PySpark sends a single number as a double, whose cast to an exact type may give NULL.
                let is_exact = values.len() == 1 && data_type.is_numeric() && !data_type.is_floating();
                if is_exact && !resolver.dialect.is_lenient { try_cast(value, data_type.clone()) } else { value }
            } else if values.len() > 1 && !data_type.is_nested() && !data_type.is_null() {
                // A value that does not fit fills nothing.
                let Ok(value) = resolver.explicit_cast(at.into(), value, data_type) else { return Ok(column) };
                if resolver.evaluate(&value).ok().flatten().is_none() {
                    return Ok(column);
                }
                value
            } else {
                return Ok(column);
            };
            let present = resolver.nan_as_null(at, column)?;
            resolver.function(at.into(), "coalesce", vec![present, value])
        })
    }

    pub(super) fn replace_values(
        &mut self,
        at: PlanId,
        input: Relation,
        names: Option<&[String]>,
        replacements: &[(ExprId, ExprId)],
    ) -> Result<Relation> {
        for name in names.unwrap_or_default() {
            if self.listed_columns(at, &input, name)?.iter().any(|value| value.try_as_col().is_none()) {
                let message = format!("replace() cannot change the field '{name}': use withField()");
                return Err(self.error(at, "UNSUPPORTED_FEATURE.REPLACE_NESTED_COLUMN", message));
            }
        }
        let (mut pairs, scope) = (Vec::new(), Scope::empty());
        for (old, new) in replacements {
            pairs.push((self.expression(*old, &scope)?, self.expression(*new, &scope)?));
        }
        self.map_listed(at, input, names, &mut |resolver, column, data_type, _| {
            let mut branches = Vec::new();
            for (old, new) in pairs.iter().cloned() {
                if is_same_kind(&resolver.data_type(&old)?, data_type) {
                    let is_old = resolver.binary(at.into(), column.clone(), BinaryOp::Eq, old)?;
                    branches.push((is_old, resolver.explicit_cast(at.into(), new, data_type)?));
                }
            }
            if branches.is_empty() { Ok(column) } else { resolver.case(at.into(), branches, Some(column)) }
        })
    }

    pub(super) fn drop_na(
        &mut self,
        at: PlanId,
        input: Relation,
        names: Option<&[String]>,
        min_non_nulls: Option<usize>,
    ) -> Result<Relation> {
        let mut counts = Vec::new();
        for value in self.subset(at, &input, names)? {
            counts.push(cast(self.nan_as_null(at, value)?.is_not_null(), DataType::Int32));
        }
        let least = i32::try_from(min_non_nulls.unwrap_or(counts.len())).unwrap_or(i32::MAX);
        let filter = Filter::try_new(balanced_sum(&counts).gt_eq(lit(least)), Arc::new(input.plan))?;
        Ok(Relation::new(LogicalPlan::Filter(filter), input.attributes))
    }

    /// Gives the listed columns, or else all, a new value by their old one, their type and their position in the list.
    fn map_listed(
        &mut self,
        at: PlanId,
        input: Relation,
        names: Option<&[String]>,
        change: &mut impl FnMut(&mut Self, Expr, &DataType, usize) -> Result<Expr>,
    ) -> Result<Relation> {
        let listed: Vec<Vec<Expr>> = match names {
            Some(names) => names.iter().map(|name| self.listed_columns(at, &input, name)).collect::<Result<_>>()?,
            None => vec![input.visible().map(Attribute::expr).collect()],
        };
        let mut items = input.items();
        for item in &mut items {
            if let Some(position) = listed.iter().position(|columns| columns.contains(&item.expr)) {
                let data_type = match self.data_type(&item.expr)? {
                    DataType::Dictionary(_, values) => *values,
                    plain => plain,
                };
                item.expr = change(self, std::mem::take(&mut item.expr), &data_type, position)?;
            }
        }
        self.replace_columns(input, items)
    }

    fn nan_as_null(&mut self, at: PlanId, value: Expr) -> Result<Expr> {
        if !self.data_type(&value)?.is_floating() {
            return Ok(value);
        }
        let is_nan = self.function(at.into(), "isnan", vec![value.clone()])?;
        self.case(at.into(), vec![(is_nan, lit(ScalarValue::Null))], Some(value))
    }
}

fn is_same_kind(value: &DataType, column: &DataType) -> bool {
    (value.is_string() && column.is_string()) || (value.is_numeric() && column.is_numeric()) || value == column
}

/// A chain would be as deep as the table is wide.
fn balanced_sum(terms: &[Expr]) -> Expr {
    match terms {
        [] => lit(0),
        [only] => only.clone(),
        _ => {
            let (left, right) = terms.split_at(terms.len() / 2);
            balanced_sum(left) + balanced_sum(right)
        }
    }
}
