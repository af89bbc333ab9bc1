//! Comparisons, BETWEEN, IN and LIKE. Pure.
//!
//! Where the answer is the same, a constant gets the type of the other side, because scans leave out files by plain columns alone.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::functions_nested::array_any_match::array_any_match_higher_order_function;
use datafusion::logical_expr::expr::{HigherOrderFunction, Lambda, LambdaVariable};
use datafusion::logical_expr::{Expr, Like, Operator, binary_expr, lit};
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::interval_units::CALENDAR;
use lake_engine_functions::{timestamp, wall_clock, with_field_names};
use lake_syntax::{LikeKind, NodeId};

use super::coercion::wider_type;
use super::constants::is_constant;
use super::decimals::Decimal;
use super::operand::Operand;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// Both sides as `=` compares them.
    pub(in crate::resolver) fn comparable(&mut self, at: NodeId, left: Expr, right: Expr) -> Result<(Expr, Expr)> {
        if self.is_postgres() {
            return self.postgres_comparable(at, left, right);
        }
        self.comparison_sides(at, [self.operand(left)?, self.operand(right)?])
    }

    /// What to group, deduplicate, partition and sort by. In Spark's SQL it has the type of the value.
    pub(in crate::resolver) fn comparison_key(&mut self, value: Expr) -> Result<Expr> {
        if self.is_postgres() {
            return self.postgres_key(value);
        }
        let data_type = self.data_type(&value)?;
        let collation = self.comparing_collation([&value])?;
        self.normalized(self.collation_key(value, collation)?, &data_type)
    }

    /// The value as Spark puts it into a set: with one zero and one NaN, at any depth.
    pub(in crate::resolver) fn set_element(&mut self, value: Expr) -> Result<Expr> {
        let data_type = self.data_type(&value)?;
        // The key would sort the entries of a map, whose order Spark keeps.
        if !self.is_postgres() && has_several_forms(&data_type) && !contains_map(&data_type) {
            self.kernel("comparison_key", vec![value])
        } else {
            Ok(value)
        }
    }

    fn normalized(&self, value: Expr, data_type: &DataType) -> Result<Expr> {
        if data_type.is_nested() && has_several_forms(data_type) {
            self.kernel("comparison_key", vec![value])
        } else {
            Ok(value)
        }
    }

    pub(super) fn comparison(&self, at: NodeId, sides: [Operand; 2], op: Operator) -> Result<Operand> {
        let (left, right) = self.comparison_sides(at, sides)?;
        Ok(Operand::new(binary_expr(left, op, right), DataType::Boolean))
    }

    fn comparison_sides(&self, at: NodeId, [mut left, mut right]: [Operand; 2]) -> Result<(Expr, Expr)> {
        infer_parameter(&mut left, &right.data_type);
        infer_parameter(&mut right, &left.data_type);
        let by_position = with_field_names(&right.data_type, &left.data_type);
        let common = (left.data_type == right.data_type)
            .then(|| left.data_type.clone())
            .or_else(|| self.compared_type(&left, &right))
            .or_else(|| self.compared_type(&right, &left))
            .or_else(|| {
                let common = wider_type(&left.data_type, &by_position, self.dialect.mode)?;
                Some(self.with_fraction_digits(common, &[left.data_type.clone(), right.data_type.clone()]))
            });
        let Some(common) = common else {
            let (left, right) = (sql_type(&left.data_type), sql_type(&right.data_type));
            let hint = match (left.as_str(), right.as_str()) {
                ("date", _) | (_, "date") => "write a date as '2026-03-01'",
                ("interval", _) | (_, "interval") => "write INTERVAL 30 DAYS, or datediff(end, start) for a number",
                _ => "CAST one side to the type of the other",
            };
            let message = format!("cannot compare {left} with {right}: {hint}");
            return Err(self.error(at, "DATATYPE_MISMATCH.BINARY_OP_DIFF_TYPES", message));
        };
        let (left, right) = (self.compared_value(at, left, &common)?, self.compared_value(at, right, &common)?);
        let collation = self.comparing_collation([&left, &right])?;
        Ok((self.collation_key(left, collation)?, self.collation_key(right, collation)?))
    }

    /// The type in which `one` is compared with `other`, where that is not their common type.
    fn compared_type(&self, one: &Operand, other: &Operand) -> Option<DataType> {
        let is_legacy = self.dialect.mode == EvalMode::Legacy;
        match (&one.data_type, &other.data_type) {
            (own, _) if self.is_exact_constant(&other.value, own) => Some(own.clone()),
            (own, integer) if own.is_decimal() && integer.is_integer() => {
                Some(Decimal::from_type(own)?.wider(Decimal::from_operand(other)?))
            }
            (DataType::Date32 | DataType::Timestamp(_, None), instant)
                if *instant == timestamp() && &*self.dialect.time_zone == "UTC" && !other.value.any_column_refs() =>
            {
                Some(wall_clock())
            }
            (own, DataType::Boolean) if is_legacy && own.is_numeric() => Some(DataType::Float64),
            // So `'3.7' = 3` is true.
            (own, string) if is_legacy && string.is_string() => match own {
                _ if own.is_signed_integer() || own.is_floating() => Some(own.clone()),
                _ => wider_type(own, string, EvalMode::Ansi),
            },
            _ => None,
        }
    }

    /// Whether the value is a literal that a cast to the type leaves equal to itself, in any mode.
    fn is_exact_constant(&self, value: &Expr, to: &DataType) -> bool {
        let Expr::Literal(constant, _) = value else { return false };
        let from = constant.data_type();
        let is_exact = |data_type: &DataType| data_type.is_integer() || data_type.is_decimal();
        let is_alike = is_exact(&from) && is_exact(to)
            || from.is_integer() && *to == DataType::Float32
            || from.is_string() && (to.is_string() || *to == DataType::Date32 || to.is_integer());
        let round_trip = || self.fold_cast(constant, to)?.cast_to(&from).ok();
        from == *to || is_alike && round_trip().as_ref() == Some(constant)
    }

    fn compared_value(&self, at: NodeId, operand: Operand, common: &DataType) -> Result<Expr> {
        let value = self.coerce_operand(at, operand, common)?;
        if *common == CALENDAR { self.kernel("in_days", vec![value]) } else { self.normalized(value, common) }
    }

    pub(super) fn between(&mut self, at: NodeId, [value, low, high]: [Expr; 3]) -> Result<Expr> {
        // As the item of an array, a random value is drawn once for both bounds.
        if value.is_volatile() && is_constant(&low)? && is_constant(&high)? && !self.is_collated(&value)? {
            let item = Arc::new(Field::new("$between", self.data_type(&value)?, true));
            let name = item.name().clone();
            let variable = Expr::LambdaVariable(LambdaVariable::new(name.clone(), Some(item)));
            let is_within = Expr::Lambda(Lambda::new(vec![name], self.between(at, [variable, low, high])?));
            let arguments = vec![self.kernel("array", vec![value])?, is_within];
            return Ok(Expr::HigherOrderFunction(HigherOrderFunction::new(
                array_any_match_higher_order_function(),
                arguments,
            )));
        }
        let (above, low) = self.comparable(at, value.clone(), low)?;
        let (below, high) = self.comparable(at, value, high)?;
        Ok(if above == below { above.between(low, high) } else { above.gt_eq(low).and(below.lt_eq(high)) })
    }

    /// All values get one type. So without ANSI mode `'07' IN (7)` is false.
    pub(in crate::resolver) fn in_list(&mut self, at: NodeId, value: Expr, list: Vec<Expr>) -> Result<Expr> {
        let mut value = self.operand(value)?;
        let mut list = list.into_iter().map(|item| self.operand(item)).collect::<Result<Vec<_>>>()?;
        let Some(first) = list.first() else {
            // Without ANSI mode, it is not known whether NULL is in an empty list.
            let is_legacy = self.dialect.mode == EvalMode::Legacy;
            return Ok(if is_legacy { value.value.is_null().and(lit(ScalarValue::Boolean(None))) } else { lit(false) });
        };
        infer_parameter(&mut value, &first.data_type);
        list.iter_mut().for_each(|item| infer_parameter(item, &value.data_type));
        let mut types = vec![value.data_type.clone()];
        if !list.iter().all(|item| self.is_exact_constant(&item.value, &value.data_type)) {
            types.extend(list.iter().map(|item| with_field_names(&item.data_type, &value.data_type)));
        }
        let common = self.common_type(&types).ok_or_else(|| self.different_types(at, &types))?;
        let list = list.into_iter().map(|item| self.compared_value(at, item, &common)).collect::<Result<Vec<_>>>()?;
        let value = self.compared_value(at, value, &common)?;
        // DataFusion looks for the bits of a value, so -0.0 would not be 0.0.
        if common.is_floating() && !list.iter().all(is_other_than_zero) {
            let key = |value: Expr| self.kernel("comparison_key", vec![value]);
            return Ok(key(value)?.in_list(list.into_iter().map(key).collect::<Result<_>>()?, false));
        }
        let collation = self.comparing_collation(list.iter().chain([&value]))?;
        let list = list.into_iter().map(|item| self.collation_key(item, collation)).collect::<Result<_>>()?;
        Ok(self.collation_key(value, collation)?.in_list(list, false))
    }

    pub(in crate::resolver) fn like(
        &mut self,
        at: NodeId,
        kind: LikeKind,
        value: Expr,
        pattern: Expr,
        escape: Option<char>,
    ) -> Result<Expr> {
        let collation = self.comparing_collation([&value, &pattern])?;
        if collation.ignores_trailing_blanks || collation.is_unicode {
            return Err(self.ignores_collation(at, "LIKE"));
        }
        let ignores_case = kind == LikeKind::ILike || collation.ignores_case;
        let (value, pattern) = (self.operand(value)?, self.operand(pattern)?);
        if let Some(nested) = [&value, &pattern].into_iter().find(|side| side.data_type.is_nested()) {
            let message = format!("LIKE takes strings, found {}", sql_type(&nested.data_type));
            return Err(self.error(at, "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", message));
        }
        let string = if value.data_type.is_string() { value.data_type.clone() } else { DataType::Utf8 };
        let value = Box::new(self.coerce_operand(at, value, &string)?);
        let mut pattern = self.coerce_operand(at, pattern, &string)?;
        if kind == LikeKind::SimilarTo {
            return Ok(Expr::SimilarTo(Like::new(false, value, Box::new(pattern), escape, ignores_case)));
        }
        // DataFusion knows no other escape than the backslash.
        if let Some(escape) = escape.filter(|escape| *escape != '\\') {
            pattern = self.kernel("like_pattern", vec![pattern, lit(escape.to_string())])?;
        }
        Ok(Expr::Like(Like::new(false, value, Box::new(pattern), None, ignores_case)))
    }
}

/// A parameter gets no cast, so that a value of a wider type is not rounded.
fn infer_parameter(operand: &mut Operand, data_type: &DataType) {
    if let Expr::Placeholder(parameter) = &mut operand.value
        && parameter.field.is_none()
        && !data_type.is_null()
    {
        parameter.field = Some(Arc::new(Field::new("", data_type.clone(), true)));
        operand.data_type = data_type.clone();
    }
}

fn is_other_than_zero(value: &Expr) -> bool {
    match value.as_literal() {
        Some(ScalarValue::Float32(number)) => *number != Some(0.0),
        Some(ScalarValue::Float64(number)) => *number != Some(0.0),
        _ => false,
    }
}

/// Whether equal values of the type may have different bytes.
fn has_several_forms(data_type: &DataType) -> bool {
    match data_type {
        DataType::List(item) => has_several_forms(item.data_type()),
        DataType::Struct(fields) => fields.iter().any(|field| has_several_forms(field.data_type())),
        other => matches!(other, DataType::Map(..) | DataType::Float32 | DataType::Float64),
    }
}

fn contains_map(data_type: &DataType) -> bool {
    match data_type {
        DataType::List(item) => contains_map(item.data_type()),
        DataType::Struct(fields) => fields.iter().any(|field| contains_map(field.data_type())),
        other => matches!(other, DataType::Map(..)),
    }
}
