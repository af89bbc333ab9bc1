//! Casts, written and implicit. Pure.
//!
//! Most are casts of DataFusion, which the optimizer knows. Where Spark computes them in another way, `spark/casts.rs` replaces them.

use arrow::compute::can_cast_types;
use arrow::datatypes::{DataType, Field};
use datafusion::common::ScalarValue;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::FunctionRegistry as _;
use datafusion::logical_expr::{Expr, cast, lit, try_cast, when};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::Zone;
use lake_engine_functions::interval_units::{MAX_TIME_PRECISION, Units, is_interval, time_metadata, units_metadata};
use lake_engine_functions::legacy::{self, cast_depends_on_mode};
use lake_engine_functions::{
    convert_constant, has_zone_without_seconds, is_converted, timestamp, variant_type, with_field_names,
};
use lake_syntax::{self as ast, NodeId};

use super::nested_intervals::has_nested_intervals;
use super::nullable::nullable_constant;
use super::operand::{OnError, Operand, typed_null};
use super::types::TIME;
use crate::resolver::collations::Strength;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// An implicit cast. Fields of structs go by position.
    pub(in crate::resolver) fn cast(&mut self, at: NodeId, value: Expr, to: &DataType) -> Result<Expr> {
        self.coerce_operand(at, self.operand(value)?, to)
    }

    /// As `CAST(value AS to)`.
    pub(in crate::resolver) fn explicit_cast(&mut self, at: NodeId, value: Expr, to: &DataType) -> Result<Expr> {
        if self.is_postgres() {
            return self.postgres_cast(at, value, to);
        }
        self.cast_to_arrow_type(at, value, to, self.on_error())
    }

    /// The same to a type as it is written, with its collation or the fields of its interval.
    pub(in crate::resolver) fn cast_to_declared(
        &mut self,
        at: NodeId,
        value: Expr,
        to: &ast::DataType,
    ) -> Result<Expr> {
        self.written_cast(at, value, to, self.on_error())
    }

    /// The `CAST` of a query.
    pub(super) fn cast_of_query(
        &mut self,
        at: NodeId,
        value: Expr,
        to: &ast::DataType,
        on_error: OnError,
    ) -> Result<Expr> {
        let from = self.data_type(&value)?;
        let result = self.written_cast(at, value, to, on_error)?;
        self.with_written_parts(self.with_cast_nullability(result, &from, on_error)?, to)
    }

    /// A function with the name of a type, such as `double(value)`.
    pub(in crate::resolver) fn cast_function(&mut self, at: NodeId, value: Expr, to: &DataType) -> Result<Expr> {
        let from = self.data_type(&value)?;
        let result = self.explicit_cast(at, value, to)?;
        self.with_cast_nullability(result, &from, self.on_error())
    }

    pub(super) fn written_cast(
        &mut self,
        at: NodeId,
        value: Expr,
        to: &ast::DataType,
        on_error: OnError,
    ) -> Result<Expr> {
        if let ast::DataType::String { collation: Some(collation) } = to {
            let string = self.written_cast(at, value, &ast::DataType::String { collation: None }, on_error)?;
            return self.collate(at, string, collation, Strength::Implicit);
        }
        let data_type = self.arrow_type(at, to)?;
        match to {
            ast::DataType::Interval(Some(fields)) => {
                self.interval_cast(at, self.operand(value)?, &data_type, Some(Units::from(*fields)), on_error)
            }
            ast::DataType::Time { precision } => {
                let mut time = self.cast_to_arrow_type(at, value, &data_type, on_error)?;
                if *precision < MAX_TIME_PRECISION {
                    time = self.kernel("time_floor", vec![time, lit(10_i64.pow(9 - u32::from(*precision)))])?;
                }
                self.with_type_metadata(time, Some(time_metadata(MAX_TIME_PRECISION.min(*precision))))
            }
            _ if has_nested_intervals(&data_type) && is_cast_by_position(&self.data_type(&value)?, &data_type) => {
                self.nested_interval_cast(value, &self.arrow_field(at, to)?, on_error)
            }
            _ => self.cast_to_arrow_type(at, value, &data_type, on_error),
        }
    }

    fn cast_to_arrow_type(&mut self, at: NodeId, value: Expr, to: &DataType, on_error: OnError) -> Result<Expr> {
        let value =
            if self.is_collated(&value)? { self.collate(at, value, "UTF8_BINARY", Strength::Implicit)? } else { value };
        if matches!(&value, Expr::ScalarFunction(call) if call.name() == "spark_fields_by_name") {
            return Ok(if on_error == OnError::Null { try_cast(value, to.clone()) } else { cast(value, to.clone()) });
        }
        let operand = self.operand(value)?;
        if !self.dialect.is_lenient && counts_wall_clock(&operand.data_type, to) {
            let message = "a timestamp_ntz is no number: CAST it AS TIMESTAMP first, which counts seconds since 1970";
            return Err(self.error(at, "DATATYPE_MISMATCH.CAST_WITHOUT_SUGGESTION", message));
        }
        Ok(match self.convert_operand(at, operand, to, on_error)? {
            // Beside a decimal, a literal has fewer digits than its type.
            literal @ Expr::Literal(..) if to.is_integer() => cast(literal, to.clone()),
            other => other,
        })
    }

    /// `'today'` and its like.
    fn special_datetime(&self, value: &Expr, to: &DataType) -> Result<Option<Expr>> {
        let (Expr::Literal(constant, _), DataType::Date32 | DataType::Timestamp(..)) = (value, to) else {
            return Ok(None);
        };
        let days: i32 = match constant.try_as_str().flatten().unwrap_or_default().trim().to_lowercase().as_str() {
            "epoch" if *to == timestamp() => return Ok(Some(lit("1970-01-01 00:00:00Z"))),
            "epoch" => return Ok(Some(lit("1970-01-01"))),
            "now" => return Ok(Some(cast(self.session.udf("now")?.call(Vec::new()), timestamp()))),
            "yesterday" => -1,
            "today" => 0,
            "tomorrow" => 1,
            _ => return Ok(None),
        };
        let today = self.session.udf("current_date")?.call(Vec::new());
        self.kernel("date_add", vec![today, lit(days)]).map(Some)
    }

    pub(super) fn coerce_operand(&self, at: NodeId, operand: Operand, to: &DataType) -> Result<Expr> {
        if self.is_postgres() {
            return if operand.data_type == *to {
                Ok(operand.value)
            } else {
                self.postgres_cast(at, operand.value, to)
            };
        }
        self.convert_operand(at, operand, to, self.on_error())
    }

    pub(super) fn convert_operand(
        &self,
        at: NodeId,
        operand: Operand,
        to: &DataType,
        on_error: OnError,
    ) -> Result<Expr> {
        if operand.data_type == *to {
            return Ok(operand.value);
        }
        if !operand.data_type.is_null() && (is_interval(&operand.data_type) || is_interval(to)) {
            return self.interval_cast(at, operand, to, None, on_error);
        }
        if !has_nested_intervals(&operand.data_type) {
            return self.cast_without_units(at, operand, to, on_error);
        }
        if Units::within_type(&operand.data_type) != Units::within_type(to)
            && is_cast_by_position(&operand.data_type, to)
        {
            return self.nested_interval_cast(operand.value, &Field::new("", to.clone(), true), on_error);
        }
        let units = Units::common(to, &[Units::within_field(self.field(&operand.value)?.as_ref())]);
        self.with_type_metadata(self.cast_without_units(at, operand, to, on_error)?, units_metadata(&units))
    }

    fn cast_without_units(&self, at: NodeId, operand: Operand, to: &DataType, on_error: OnError) -> Result<Expr> {
        let Operand { mut value, data_type: from } = operand;
        if from.is_string() && matches!(to, DataType::Timestamp(..)) && on_error != OnError::Fail {
            value = self.strict_timestamp_string(value, on_error)?;
        }
        if let Expr::Literal(constant, _) = &value
            && let Some(folded) = self.fold_cast(constant, to)
        {
            return Ok(lit(folded));
        }
        if let Some(folded) = nullable_constant(&value).and_then(|constant| self.fold_cast(constant, to)) {
            return Ok(try_cast(lit(folded), to.clone()));
        }
        if let Some(special) = self.special_datetime(&value, to)? {
            return self.convert_operand(at, self.operand(special)?, to, on_error);
        }
        let is_variant = from == variant_type();
        let may_fail = if on_error == OnError::Fail { on_error } else { OnError::Null };
        if from.is_string() && *to == TIME {
            return self.fallible_kernel("to_time", vec![value], may_fail);
        }
        if *to == variant_type() && !from.is_null() {
            let array = self.kernel("to_variant_object", vec![self.kernel("array", vec![value.clone()])?])?;
            self.data_type(&array).map_err(|_| self.invalid_cast(at, &from, to))?;
            let variant = self.kernel("variant_get", vec![array, lit("$[0]")])?;
            return when(value.is_not_null(), variant).end();
        }
        // Spark's `try_cast` reads `1f` as a float, as its casts without ANSI mode do.
        let is_legacy = on_error == OnError::Legacy
            || (on_error == OnError::Null && from.is_string() && to.is_floating() && !self.dialect.is_lenient);
        if is_legacy && !is_variant && cast_depends_on_mode(&from, to) {
            return legacy::cast(value, to);
        }
        if !is_variant && !is_castable(&from, to) {
            return Err(self.invalid_cast(at, &from, to));
        }
        // DataFusion would pair the fields by name. Spark makes any time of seconds that are out of range, so NULL would differ.
        if with_field_names(&from, to) != from || from.is_decimal() && *to == timestamp() && !self.dialect.is_lenient {
            return self.fallible_kernel("converted", vec![value, typed_null(to)?], on_error);
        }
        let is_try = on_error == OnError::Null || is_variant && on_error == OnError::Legacy;
        Ok(if is_try { try_cast(value, to.clone()) } else { cast(value, to.clone()) })
    }

    /// The string, or NULL where it has a zone and no seconds. `try_cast` in a job reads these, and its tables rely on that.
    pub(in crate::resolver) fn strict_timestamp_string(&self, value: Expr, on_error: OnError) -> Result<Expr> {
        let constant = value.as_literal().or_else(|| nullable_constant(&value));
        let is_needed = match constant {
            Some(constant) => constant.try_as_str().flatten().is_some_and(has_zone_without_seconds),
            // The legacy cast has the rule itself, but a constant would be folded before it.
            None => on_error == OnError::Null,
        };
        let is_exempt = on_error == OnError::Null && self.dialect.is_lenient;
        if is_needed && !is_exempt { self.kernel("strict_timestamp_string", vec![value]) } else { Ok(value) }
    }

    /// `None` where the cast fails, which it must do only if a row gets to it.
    pub(super) fn fold_cast(&self, constant: &ScalarValue, to: &DataType) -> Option<ScalarValue> {
        let from = constant.data_type();
        if from.is_null() {
            return ScalarValue::try_from(to).ok();
        }
        let is_datetime = |data_type: &DataType| matches!(data_type, DataType::Date32 | DataType::Timestamp(..));
        let is_plain = (from.is_numeric() || from.is_string()) && (to.is_numeric() || to.is_string())
            || (from.is_string() || is_datetime(&from)) && is_datetime(to);
        // Without ANSI mode a small decimal is written with an exponent.
        if !is_plain || (to.is_string() && cast_depends_on_mode(&from, to)) {
            return None;
        }
        // Arrow divides two doubles, which rounds twice.
        if from.is_decimal() && to.is_floating() {
            return constant.cast_to(&DataType::Utf8).and_then(|digits| digits.cast_to(to)).ok();
        }
        convert_constant(constant, to, Zone::find(&self.dialect.time_zone)?).ok()
    }

    pub(super) fn invalid_cast(&self, at: NodeId, from: &DataType, to: &DataType) -> DataFusionError {
        let message = match (from, to) {
            (DataType::Date32, _) if to.is_numeric() => {
                "a date is no number: write unix_date(value) for its days since 1970"
            }
            (_, DataType::Date32) if from.is_numeric() => {
                "a number is no date: write date_from_unix_date(value) for days since 1970"
            }
            _ => {
                let message = format!("cannot cast {} to {}", sql_type(from), sql_type(to));
                return self.error(at, "DATATYPE_MISMATCH.CAST_WITHOUT_SUGGESTION", message);
            }
        };
        self.error(at, "DATATYPE_MISMATCH.CAST_WITH_FUNC_SUGGESTION", message)
    }
}

/// Whether the cast is between a `timestamp_ntz` and a number at any depth. Arrow would count microseconds.
fn counts_wall_clock(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        (DataType::List(from), DataType::List(to)) | (DataType::Map(from, _), DataType::Map(to, _)) => {
            counts_wall_clock(from.data_type(), to.data_type())
        }
        (DataType::Struct(from), DataType::Struct(to)) if from.len() == to.len() => {
            from.iter().zip(to).any(|(from, to)| counts_wall_clock(from.data_type(), to.data_type()))
        }
        (DataType::Timestamp(_, None), other) | (other, DataType::Timestamp(_, None)) => other.is_numeric(),
        _ => false,
    }
}

/// Whether both types have one shape, and each part can be cast.
fn is_cast_by_position(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        (DataType::List(from), DataType::List(to)) | (DataType::Map(from, _), DataType::Map(to, _)) => {
            is_cast_by_position(from.data_type(), to.data_type())
        }
        (DataType::Struct(from), DataType::Struct(to)) => {
            from.len() == to.len()
                && from.iter().zip(to).all(|(from, to)| is_cast_by_position(from.data_type(), to.data_type()))
        }
        (interval, other) | (other, interval)
            if Units::from_type(interval).is_some() && (other.is_numeric() || other.is_string()) =>
        {
            true
        }
        _ => is_castable(from, to),
    }
}

fn is_castable(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        (DataType::List(from), DataType::List(to)) | (DataType::Map(from, _), DataType::Map(to, _)) => {
            is_castable(from.data_type(), to.data_type())
        }
        // To another number of fields, DataFusion casts by name.
        (DataType::Struct(from), DataType::Struct(to)) => {
            from.len() != to.len()
                || from.iter().zip(to).all(|(from, to)| is_castable(from.data_type(), to.data_type()))
        }
        (DataType::Date32, other) | (other, DataType::Date32) if other.is_numeric() => false,
        (DataType::Boolean, other) | (other, DataType::Boolean) if other.is_numeric() => true,
        _ => to.is_string() || is_converted(from, to) || can_cast_types(from, to),
    }
}
