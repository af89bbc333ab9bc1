//! Comparisons, IN, and the keys that values are sorted and grouped by. Pure.
//!
//! Where the answer is the same, a constant gets the type of the other side, because scans leave out files by plain columns alone.

use std::cmp::Ordering;

use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::binary::comparison_coercion;
use datafusion::logical_expr::{Expr, Operator, binary_expr, lit};
use lake_engine_pg_functions::{read_scalar, to_scalar};
use lake_pg_values::{Type, Value, common_type};
use lake_syntax::NodeId;

use super::typed::{Typed, types};
use super::unify::Scales;
use crate::balance::balanced;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// Both sides as `=` compares them.
    pub(in crate::resolver) fn postgres_comparable(&self, at: NodeId, left: Expr, right: Expr) -> Result<(Expr, Expr)> {
        self.compared_sides(at, self.typed(left)?, Operator::Eq, self.typed(right)?)
    }

    pub(in crate::resolver) fn postgres_key(&self, value: Expr) -> Result<Expr> {
        let value = self.typed(value)?;
        Ok(if has_key(&value) { self.sort_key(value)?.expr } else { value.expr })
    }

    pub(super) fn compare(&self, at: NodeId, left: Typed, op: Operator, right: Typed) -> Result<Typed> {
        let (left, op, right) = match op.swap() {
            Some(swapped) if !left.expr.any_column_refs() && right.expr.any_column_refs() => (right, swapped, left),
            _ => (left, op, right),
        };
        if let Some(common) = compared_type(&[left.data_type(), right.data_type()])
            && let Some((constant, order)) = self.narrow(at, &right, &common, &left)?
            && let Some(op) = beside_neighbor(op, order)
        {
            return Ok(Typed::boolean(binary_expr(left.expr, op, lit(constant))));
        }
        let (left, right) = self.compared_sides(at, left, op, right)?;
        Ok(Typed::boolean(binary_expr(left, op, right)))
    }

    pub(super) fn is_in(&self, at: NodeId, value: Typed, list: Vec<Typed>) -> Result<Typed> {
        let all: Vec<Type> = [value.data_type()].into_iter().chain(types(&list)).collect();
        // A list of one is `=`, which compares a `real` as `double precision`.
        let common = common_type(&all).filter(|common| list.len() > 1 || *common != Type::Float4);
        let Some(common) = common.and_then(|common| compared_type(&[value.data_type(), common])) else {
            value.check_copies(list.len())?;
            let each = list.into_iter().map(|item| Ok(self.compare(at, value.clone(), Operator::Eq, item)?.expr));
            return Ok(Typed::boolean(balanced(each.collect::<Result<_>>()?, Operator::Or)));
        };
        let mut constants = Vec::with_capacity(list.len());
        for item in list.iter().take_while(|_| !value.arrow.is_floating()) {
            let Some((constant, Ordering::Equal)) = self.narrow(at, item, &common, &value)? else { break };
            constants.push(lit(constant));
        }
        if constants.len() == list.len() {
            return Ok(Typed::boolean(value.expr.in_list(constants, false)));
        }
        let mut values = self.with_compared_type(at, [value].into_iter().chain(list).collect(), &common)?;
        // DataFusion looks for the bits of a value, so -0.0 would not be 0.0.
        if values.first().is_some_and(|value| has_key(value) || value.arrow.is_floating()) {
            values = values.into_iter().map(|value| self.sort_key(value)).collect::<Result<_>>()?;
        }
        let mut values = values.into_iter().map(Typed::into_argument);
        Ok(Typed::boolean(values.next().unwrap_or_default().in_list(values.collect(), false)))
    }

    fn compared_sides(&self, at: NodeId, left: Typed, op: Operator, right: Typed) -> Result<(Expr, Expr)> {
        let types = [left.data_type(), right.data_type()];
        let lenient = || match &types {
            [text, other] | [other, text] if text.is_string() && !matches!(other, Type::Any | Type::Record(_)) => {
                Some(other.clone())
            }
            _ => None,
        };
        let Some(common) = compared_type(&types).or_else(lenient) else {
            let are_nested =
                types.iter().all(|own| matches!(own.innermost(), Type::Any | Type::Record(_) | Type::Unknown));
            return match comparison_coercion(&left.arrow, &right.arrow).filter(|_| are_nested) {
                Some(common) => Ok((left.relayout(&common).expr, right.relayout(&common).expr)),
                None => Err(self.no_operator(at, &op.to_string(), &types)),
            };
        };
        let mut sides = Vec::new();
        for side in self.with_compared_type(at, vec![left, right], &common)? {
            sides.push(if has_key(&side) { self.sort_key(side)? } else { side }.into_argument());
        }
        let right = sides.pop().unwrap_or_default();
        Ok((sides.pop().unwrap_or_default(), right))
    }

    /// Afterwards all have a key, or all have one type of Arrow. That may be the type of keys.
    fn with_compared_type(&self, at: NodeId, values: Vec<Typed>, common: &Type) -> Result<Vec<Typed>> {
        let mut values = values.into_iter().map(|value| self.convert(at, value, common)).collect::<Result<Vec<_>>>()?;
        if let Type::Object(_) = common {
            values = values.into_iter().map(|value| self.convert(at, value, &Type::Int4)).collect::<Result<_>>()?;
        }
        // Equal numerics have one key in any layout, and a wrapped one would be written and parsed on the way.
        if *common == Type::Numeric && values.iter().any(has_key) {
            return values.into_iter().map(|value| self.sort_key(value)).collect();
        }
        if values.iter().all(has_key) { Ok(values) } else { self.with_common_layout(values, common, Scales::Widened) }
    }

    fn sort_key(&self, value: Typed) -> Result<Typed> {
        match lake_pg_values::choose("_sort_key", &[Type::Any], &[]).first() {
            Some(choice) => self.apply(choice, vec![value], None),
            None => Ok(value),
        }
    }

    /// The value of `column`'s type that is nearest to a constant, and how it compares with the constant.
    fn narrow(
        &self,
        at: NodeId,
        item: &Typed,
        common: &Type,
        column: &Typed,
    ) -> Result<Option<(ScalarValue, Ordering)>> {
        let own = column.data_type();
        let is_monotonic = match (&own, common) {
            (Type::Unknown, _) => false,
            (Type::Timestamp, Type::TimestampTz) => &*self.dialect.time_zone == "UTC",
            (Type::Date, Type::Timestamp | Type::TimestampTz) => true,
            _ => own == *common || (own.is_integer() && (common.is_integer() || *common == Type::Numeric)),
        };
        if !is_monotonic || has_key(column) || !column.expr.any_column_refs() || item.expr.any_column_refs() {
            return Ok(None);
        }
        if let Some(scalar) = item.scalar().filter(|scalar| scalar.data_type() == column.arrow) {
            return Ok(Some((scalar.clone(), Ordering::Equal)));
        }
        let item = self.convert(at, item.clone(), common)?;
        let computed = || self.evaluate(&item.expr).ok().flatten().and_then(|scalar| read_scalar(&scalar).ok());
        let Some(wanted) = item.value().or_else(|| (item.arrow != column.arrow).then(computed)?) else {
            return Ok(None);
        };
        let settings = self.settings()?;
        let nearest = || {
            let scalar = to_scalar(lake_pg_values::cast(&wanted, &own, None, &settings).ok()?, &column.arrow).ok()?;
            let again: Value = lake_pg_values::cast(&read_scalar(&scalar).ok()?, common, None, &settings).ok()?;
            Some((scalar, again.sort_key().ok()?.cmp(&wanted.sort_key().ok()?)))
        };
        Ok(nearest())
    }
}

/// Whether Arrow would order or equate the values otherwise than PostgreSQL.
pub(super) fn has_key(value: &Typed) -> bool {
    let own = value.data_type();
    own == Type::Interval || (value.arrow.is_nested() && own != Type::Any)
}

fn compared_type(types: &[Type; 2]) -> Option<Type> {
    Some(match (common_type(types)?, types) {
        (Type::Any, _) => return None,
        (Type::Unknown, _) | (Type::Char, [_, Type::Text]) => Type::Text,
        (Type::Float4, [left, right]) if left != right && !types.contains(&Type::Unknown) => Type::Float8,
        (common, _) => common,
    })
}

/// The operator that gives the same answers beside a neighbor of the constant, which is less or greater than that.
fn beside_neighbor(op: Operator, neighbor: Ordering) -> Option<Operator> {
    match (op, neighbor) {
        (_, Ordering::Equal) => Some(op),
        (Operator::Lt | Operator::LtEq, Ordering::Less) => Some(Operator::LtEq),
        (Operator::Gt | Operator::GtEq, Ordering::Less) => Some(Operator::Gt),
        (Operator::Lt | Operator::LtEq, Ordering::Greater) => Some(Operator::Lt),
        (Operator::Gt | Operator::GtEq, Ordering::Greater) => Some(Operator::GtEq),
        _ => None,
    }
}
