//! Arithmetic on dates, timestamps, times of day and intervals. Pure.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Operator, binary_expr, cast, lit, when};
use lake_engine_functions::interval_units::{CALENDAR, DAY, DAY_TIME, SECOND, Units, common_metadata, is_interval};
use lake_engine_functions::{timestamp, wall_clock};
use lake_syntax::NodeId;

use super::operand::{OnError, Operand};
use super::types::TIME;
use crate::resolver::state::Resolver;
use crate::spark::Operation;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Category {
    // The operands of `+` are put in this order.
    Timestamp,
    Date,
    Time,
    String,
    Interval,
    Integer,
    Fractional,
    Null,
    Other,
}

fn category(data_type: &DataType) -> Category {
    match data_type {
        DataType::Timestamp(..) => Category::Timestamp,
        DataType::Date32 | DataType::Date64 => Category::Date,
        DataType::Time32(_) | DataType::Time64(_) => Category::Time,
        DataType::Null => Category::Null,
        _ if is_interval(data_type) => Category::Interval,
        _ if data_type.is_string() => Category::String,
        _ if data_type.is_integer() => Category::Integer,
        _ if data_type.is_numeric() => Category::Fractional,
        _ => Category::Other,
    }
}

impl Resolver<'_> {
    /// `None` where Spark has no such operation.
    pub(super) fn datetime_operation(
        &self,
        at: NodeId,
        mut sides: [Operand; 2],
        op: Operator,
        on_error: OnError,
    ) -> Result<Option<Expr>> {
        use Category::{Date, Fractional, Integer, Interval, Null, String, Time, Timestamp};
        use Operator::{Divide, IntegerDivide, Minus, Multiply, Plus};
        match op {
            Plus => sides.sort_by_key(|side| category(&side.data_type)),
            Multiply => sides.sort_by_key(|side| !is_interval(&side.data_type)),
            _ => {}
        }
        let [left, right] = sides;
        let value = match (category(&left.data_type), op, category(&right.data_type)) {
            (Interval, Multiply | Divide, Integer | Fractional | String | Null) => {
                self.scale_interval(at, left, op, right, on_error)?
            }
            (Interval, Plus | Minus, Interval | Null) | (Null, Minus, Interval) => {
                self.add_intervals(at, [left, right], op, on_error)?
            }
            (Interval, IntegerDivide, Interval) if left.data_type == right.data_type && left.data_type != CALENDAR => {
                let [left, right] = [left, right].map(|side| self.operand(self.interval_count(side.value)?));
                let (left, right) = (left?, right?);
                let common = left.data_type.clone();
                self.numeric_operation(at, [left, right], op, &common, on_error)?.value
            }
            (Date, Plus | Minus, Integer) => {
                let days = self.convert_operand(at, right, &DataType::Int32, on_error)?;
                self.kernel(if op == Plus { "date_add" } else { "date_sub" }, vec![left.value, days])?
            }
            (Timestamp | Date | Time, Plus | Minus, Interval) | (Timestamp | Date | Time, Plus, Null) => {
                self.add_to_datetime(at, left, op, right, on_error)?
            }
            (String, Plus | Minus, Interval) => {
                let string = left.data_type.clone();
                let start = Operand::new(self.convert_operand(at, left, &timestamp(), on_error)?, timestamp());
                cast(self.add_to_datetime(at, start, op, right, on_error)?, string)
            }
            (Timestamp, Minus, Timestamp | Date | String | Null) | (Date | String | Null, Minus, Timestamp) => {
                self.subtract_timestamps(at, [left, right], on_error)?
            }
            (Date, Minus, Date | String | Null) | (String | Null, Minus, Date) => {
                let [end, start] =
                    [left, right].map(|side| self.convert_operand(at, side, &DataType::Date32, on_error));
                let days = self.operand(self.kernel("datediff", vec![end?, start?])?)?;
                self.interval_cast(at, days, &DAY_TIME, Some(Units { first: DAY, last: DAY }), on_error)?
            }
            (Time, Minus, Time | String | Null) | (String | Null, Minus, Time) => {
                let [end, start] = [left, right].map(|side| self.convert_operand(at, side, &TIME, on_error));
                let micros = self.kernel("time_diff", vec![lit("MICROSECOND"), start?, end?])?;
                self.with_type_metadata(
                    cast(micros, DAY_TIME),
                    Some(Units { first: DAY + 1, last: SECOND }.metadata()),
                )?
            }
            _ => return Ok(None),
        };
        Ok(Some(value))
    }

    pub(super) fn scale_interval(
        &self,
        at: NodeId,
        interval: Operand,
        op: Operator,
        factor: Operand,
        on_error: OnError,
    ) -> Result<Expr> {
        let units = Units::from_type(&interval.data_type);
        let interval = self.coerce_operand(at, interval, &units.map_or(CALENDAR, Units::data_type))?;
        let factor = if factor.data_type.is_numeric() {
            factor.value
        } else {
            self.convert_operand(at, factor, &DataType::Float64, on_error)?
        };
        let on_error = if units.is_none() && on_error == OnError::Legacy { OnError::Null } else { on_error };
        let name = if op == Operator::Divide { "divide_interval" } else { "multiply_interval" };
        self.with_type_metadata(
            self.fallible_kernel(name, vec![interval, factor], on_error)?,
            units.map(Units::metadata),
        )
    }

    fn add_intervals(&self, at: NodeId, sides: [Operand; 2], op: Operator, on_error: OnError) -> Result<Expr> {
        let common = self.common_type(&sides.each_ref().map(|side| side.data_type.clone())).unwrap_or(CALENDAR);
        let metadata = common_metadata(&common, &[self.field(&sides[0].value)?, self.field(&sides[1].value)?]);
        let [left, right] = sides.map(|side| self.coerce_operand(at, side, &common));
        let (operation, name) =
            if op == Operator::Plus { (Operation::Add, "try_add") } else { (Operation::Subtract, "try_subtract") };
        let sum = match on_error {
            OnError::Null => self.kernel(name, vec![left?, right?])?,
            OnError::Fail | OnError::Legacy => operation.call(left?, right?),
        };
        self.with_type_metadata(self.fold_interval(sum), metadata)
    }

    /// A date stays one unless the interval has hours, minutes or seconds.
    fn add_to_datetime(
        &self,
        at: NodeId,
        start: Operand,
        op: Operator,
        interval: Operand,
        on_error: OnError,
    ) -> Result<Expr> {
        let units = Units::from_field(self.field(&interval.value)?.as_ref());
        let has_hours = match &interval.value {
            Expr::Literal(ScalarValue::IntervalMonthDayNano(Some(constant)), _) => constant.nanoseconds != 0,
            _ => interval.data_type.is_null() || units.is_some_and(|units| units.last > DAY),
        };
        let result = match &start.data_type {
            DataType::Time32(_) | DataType::Time64(_) => TIME,
            DataType::Timestamp(_, None) => wall_clock(),
            DataType::Date32 | DataType::Date64 if !has_hours => DataType::Date32,
            _ => timestamp(),
        };
        if result == TIME && units.is_some_and(|units| units.last < DAY) {
            let message = "a time of day has no years or months: add them to a date or a timestamp";
            return Err(self.error(at, "DATATYPE_MISMATCH.BINARY_OP_DIFF_TYPES", message));
        }
        let start = self.coerce_operand(at, start, &result)?;
        let mut interval = self.coerce_operand(at, interval, &CALENDAR)?;
        // Only its value says whether a computed calendar interval has hours.
        if result == DataType::Date32 && units.is_none() && interval.as_literal().is_none() && on_error != OnError::Null
        {
            let sum = binary_expr(cast(start, wall_clock()), op, interval);
            let date = cast(sum.clone(), DataType::Date32);
            if on_error == OnError::Legacy {
                return Ok(date);
            }
            let message = "cannot add hours, minutes or seconds to a date: CAST it AS TIMESTAMP first";
            let failure = cast(self.kernel("raise_error", vec![lit(message)])?, DataType::Date32);
            return when(cast(date.clone(), wall_clock()).not_eq(sum), failure).otherwise(date);
        }
        let has_clock_changes = result == timestamp() && &*self.dialect.time_zone != "UTC";
        // Joins of streams find their bounds in the operator.
        if result != TIME && !has_clock_changes && on_error != OnError::Null {
            return Ok(binary_expr(start, op, interval));
        }
        if op == Operator::Minus {
            interval = self.negate_interval(interval)?;
        }
        if result == DataType::Date32 {
            return Ok(cast(self.kernel("try_add_interval", vec![cast(start, wall_clock()), interval])?, result));
        }
        let sum = self.fallible_kernel("add_interval", vec![start, interval], on_error)?;
        // Seconds may have a fraction. The cast takes the precision of the time away.
        Ok(if result == TIME && units.is_none_or(|units| units.last == SECOND) { cast(sum, TIME) } else { sum })
    }

    /// The difference is counted on the clocks of the session.
    fn subtract_timestamps(&self, at: NodeId, sides: [Operand; 2], on_error: OnError) -> Result<Expr> {
        let has_instant = sides.iter().any(|side| matches!(side.data_type, DataType::Timestamp(_, Some(_))));
        let common = if has_instant && &*self.dialect.time_zone == "UTC" { timestamp() } else { wall_clock() };
        let [end, start] = sides.map(|mut side| {
            // A string may name a zone, and a day may begin after midnight.
            if has_instant && (side.data_type.is_string() || side.data_type == DataType::Date32) {
                side = Operand::new(self.convert_operand(at, side, &timestamp(), on_error)?, timestamp());
            }
            self.convert_operand(at, side, &common, on_error)
        });
        Ok(binary_expr(end?, Operator::Minus, start?))
    }
}
