//! Resolves expressions other than names, calls and subqueries. Pure.
//!
//! Never here: what a cast or an operator computes (`lake-engine-functions`).

mod arithmetic;
mod casts;
mod coercion;
mod constants;
mod datetime;
mod decimals;
mod extraction;
mod intervals;
mod logic;
mod nested_intervals;
mod nullable;
mod operand;
mod operators;
mod predicates;
mod types;

use arrow::datatypes::{DataType, TimeUnit};
use datafusion::error::Result;
use datafusion::logical_expr::expr::Placeholder;
use datafusion::logical_expr::{Expr, cast};
use lake_syntax::{self as ast, BinaryOp, ExprId, NodeId};

pub(super) use self::operand::OnError;
pub(super) use self::operators::negate_condition;
use super::collations::Strength;
use super::scope::Scope;
use super::state::Resolver;

/// Expressions are resolved by recursion. A chain of binary operators is one level.
const MAX_DEPTH: usize = 1_000;

impl Resolver<'_> {
    /// An alias gives its value.
    pub(in crate::resolver) fn expression(&mut self, id: ExprId, scope: &Scope) -> Result<Expr> {
        if self.walk.expression_depth == MAX_DEPTH {
            let message =
                format!("an expression is nested more than {MAX_DEPTH} levels deep: compute a part as a column first");
            return Err(self.too_large(id, message));
        }
        self.count_expressions(1)?;
        self.walk.expression_depth += 1;
        let value = self.expression_node(id, scope);
        self.walk.expression_depth -= 1;
        value
    }

    fn expression_node(&mut self, id: ExprId, scope: &Scope) -> Result<Expr> {
        let (tree, at) = (self.tree, NodeId::from(id));
        if self.is_postgres()
            && let Some(value) = self.postgres_expression(id, scope)?
        {
            return Ok(value);
        }
        match &tree[id] {
            ast::Expr::Literal(literal) => self.literal_value(at, literal),
            ast::Expr::Column { parts, frame } => self.column(id, parts, *frame, scope).map(|named| named.expr),
            ast::Expr::Ordinal(position) => self.ordinal(id, *position, scope).map(|named| named.expr),
            ast::Expr::Parameter(name) => Ok(Expr::Placeholder(Placeholder::new_with_field(name.clone(), None))),
            ast::Expr::Alias { value, .. } => self.expression(*value, scope),
            ast::Expr::Unary { op, value } => {
                self.expression(*value, scope).and_then(|value| self.unary(at, *op, value))
            }
            ast::Expr::Binary { op: op @ (BinaryOp::And | BinaryOp::Or), .. } => self.logical_chain(id, *op, scope),
            ast::Expr::Binary { .. } => self.operator_chain(id, scope),
            ast::Expr::Between { value, low, high } => {
                self.resolve_each([*value, *low, *high], scope).and_then(|values| self.between(at, values))
            }
            ast::Expr::InList { value, list } => {
                let value = self.expression(*value, scope)?;
                let list = self.call_arguments(at, &ast::Call::new("array", list.clone()), scope)?;
                self.in_list(at, value, list)
            }
            ast::Expr::Like { kind, value, pattern, escape } => self
                .resolve_each([*value, *pattern], scope)
                .and_then(|[value, pattern]| self.like(at, *kind, value, pattern, *escape)),
            ast::Expr::Case { operand, branches, otherwise } => {
                self.case_expression(at, *operand, branches, *otherwise, scope)
            }
            ast::Expr::Cast { value, data_type, is_try } => {
                let on_error = if *is_try { OnError::Null } else { self.on_error() };
                self.expression(*value, scope).and_then(|value| self.cast_of_query(at, value, data_type, on_error))
            }
            ast::Expr::Collate { value, collation } => {
                self.expression(*value, scope).and_then(|value| self.collate(at, value, collation, Strength::Explicit))
            }
            ast::Expr::AtTimeZone { value, zone } => {
                self.resolve_each([*value, *zone], scope).and_then(|[value, zone]| self.at_time_zone(at, value, &zone))
            }
            ast::Expr::Extract { value, key } => {
                self.resolve_each([*value, *key], scope).and_then(|[value, key]| self.extract(at, value, key))
            }
            ast::Expr::Quantified { .. } => Err(self.error(at, "UNSUPPORTED_FEATURE", "ANY and ALL take a query")),
            ast::Expr::VariantPath { value, path } => self.variant_path(at, *value, path, scope),
            ast::Expr::UpdateField { value, path, replacement } => {
                self.update_field(at, *value, path, *replacement, scope)
            }
            ast::Expr::Row(fields) => self.row(id, fields, scope),
            ast::Expr::Call(call) => self.call(id, call, scope),
            ast::Expr::Subquery { kind, plan } => self.subquery(id, kind, *plan, scope),
            ast::Expr::Star(_) => {
                Err(self.error(at, "INVALID_USAGE_OF_STAR_OR_REGEX", "'*' is not allowed here: name a column"))
            }
            ast::Expr::Lambda { .. } => {
                let message = "a lambda function must be an argument of a function that takes one, such as transform";
                Err(self.error(at, "INVALID_LAMBDA_FUNCTION_CALL.NON_HIGHER_ORDER_FUNCTION", message))
            }
        }
    }

    fn resolve_each<const COUNT: usize>(&mut self, ids: [ExprId; COUNT], scope: &Scope) -> Result<[Expr; COUNT]> {
        let mut values = ids.map(|_| Expr::default());
        for (value, id) in values.iter_mut().zip(ids) {
            *value = self.expression(id, scope)?;
        }
        Ok(values)
    }

    fn at_time_zone(&self, at: NodeId, value: Expr, zone: &Expr) -> Result<Expr> {
        match self.evaluate(zone)?.as_ref().and_then(|zone| zone.try_as_str().flatten()) {
            Some(zone) => Ok(cast(value, DataType::Timestamp(TimeUnit::Nanosecond, Some(zone.into())))),
            None => Err(self.unsupported(at, "AT TIME ZONE takes a constant: write to_utc_timestamp(time, zone)")),
        }
    }
}
