//! Aggregates that collect their rows in an order, and compute their result from that array. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use lake_pg_values::Type;
use lake_syntax::NodeId;

use super::comparisons::has_key;
use super::typed::{Typed, types};
use crate::resolver::calls::Clauses;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// `None` for any other aggregate.
    pub(super) fn collecting_aggregate(
        &mut self,
        at: NodeId,
        name: &str,
        arguments: &[Typed],
        clauses: &Clauses,
    ) -> Result<Option<Typed>> {
        let collected = match (name, arguments) {
            ("array_agg" | "json_agg" | "jsonb_agg", [value]) => value.clone(),
            ("json_object_agg" | "jsonb_object_agg", [key, value]) => self.pair(at, key.clone(), value.clone())?,
            ("string_agg", [value, delimiter]) => {
                if value.data_type() == Type::Bytea {
                    return Err(self.unsupported(at, "string_agg of bytea is not supported: encode the values first"));
                }
                let value = self.convert(at, value.clone(), &Type::Text)?;
                let delimiter = self.convert(at, delimiter.clone(), &Type::Text)?;
                if delimiter.scalar().is_some() && clauses.window.is_none() {
                    let clauses = self.with_distinct_order(&value, clauses)?;
                    return Ok(Some(
                        self.aggregate(at, name, vec![value, delimiter], &clauses)?.relayout(&DataType::Utf8),
                    ));
                }
                let pair = self.pair(at, value.clone(), delimiter)?;
                // An order of its own would be by the value, which is not what DISTINCT compares then.
                if clauses.is_distinct && !clauses.order_by.is_empty() {
                    return Err(
                        self.unsupported(at, "string_agg with DISTINCT and ORDER BY takes a constant delimiter")
                    );
                }
                pair
            }
            _ => return Ok(None),
        };
        let array = self.collect(at, collected, clauses)?;
        if name == "array_agg" { Ok(Some(array)) } else { self.builtin(at, &format!("_{name}"), vec![array]).map(Some) }
    }

    /// `name(arguments) WITHIN GROUP (ORDER BY value)`.
    pub(super) fn ordered_set(
        &mut self,
        at: NodeId,
        name: &str,
        (value, is_ascending): (Typed, bool),
        arguments: Vec<Typed>,
        mut clauses: Clauses,
    ) -> Result<Typed> {
        if arguments.len() != usize::from(name != "mode") || clauses.is_distinct || !clauses.order_by.is_empty() {
            return Err(self.no_function(at, name, &types(&arguments)));
        }
        let is_interpolated = name == "percentile_cont" && value.data_type() != Type::Interval;
        let value = if is_interpolated { self.convert(at, value, &Type::Float8)? } else { value };
        let is_known = self.copy(&value)?.expr.is_not_null();
        clauses.filter = Some(clauses.filter.into_iter().fold(is_known, Expr::and));
        clauses.order_by = vec![self.postgres_key(value.expr.clone())?.sort(is_ascending, false)];
        let layout = value.arrow.clone();
        let mut all = vec![self.collect(at, value, &clauses)?];
        let mut result = layout;
        for fraction in arguments {
            let is_array = fraction.data_type().element().is_some();
            result = if is_array { DataType::new_list(result, true) } else { result };
            all.push(self.convert(at, fraction, &if is_array { Type::Float8.array() } else { Type::Float8 })?);
        }
        self.builtin_as(at, &format!("_{name}"), all, Some(result))
    }

    fn collect(&mut self, at: NodeId, value: Typed, clauses: &Clauses) -> Result<Typed> {
        let value = if value.data_type() == Type::Unknown { self.convert(at, value, &Type::Text)? } else { value };
        let mut clauses = self.with_distinct_order(&value, clauses)?;
        if !clauses.is_distinct || !has_key(&value) {
            return self.aggregate(at, "array_agg", vec![value], &clauses);
        }
        let key = self.postgres_key(value.expr.clone())?;
        if clauses.order_by.iter().any(|order| order.expr != key) {
            return Err(self.error(
                at,
                "42P10",
                "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list",
            ));
        }
        clauses.is_distinct = false;
        let all = self.aggregate(at, "array_agg", vec![value], &clauses)?;
        let layout = all.arrow.clone();
        self.builtin_as(at, "_distinct", vec![all], Some(layout))
    }

    /// PostgreSQL sorts the values to find the distinct ones, and programs count on that order.
    fn with_distinct_order(&self, value: &Typed, clauses: &Clauses) -> Result<Clauses> {
        let mut clauses = clauses.clone();
        if clauses.is_distinct && clauses.order_by.is_empty() && clauses.window.is_none() {
            clauses.order_by.push(self.postgres_key(value.clone().into_argument())?.sort(true, false));
        }
        Ok(clauses)
    }

    fn pair(&self, at: NodeId, first: Typed, second: Typed) -> Result<Typed> {
        self.record(at, vec![("f1".to_owned(), first), ("f2".to_owned(), second)])
    }
}
