//! Intervals as values: their fields, their casts, and the functions that take them. Pure.
//!
//! The fields of an interval and the precision of a time are in the metadata of an expression, and so of its column.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field};
use datafusion::common::ScalarValue;
use datafusion::common::metadata::FieldMetadata;
use datafusion::error::Result;
use datafusion::logical_expr::{Cast, Expr, lit};
use lake_engine_base::zone::Zone;
use lake_engine_functions::interval_units::{
    CALENDAR, DAY, NAMES, SECOND, Units, common_metadata, is_interval, qualified_type_name, replace_intervals,
    time_precision,
};
use lake_engine_functions::{convert_constant, string_casts};
use lake_syntax::{BinaryOp, NodeId};

use super::nested_intervals::has_nested_intervals;
use super::operand::{OnError, Operand, typed_null};
use super::types::TIME;
use crate::resolver::state::Resolver;
use crate::spark::Operation;

/// What `extract` calls the fields, from years to seconds.
const FIELDS: [&[&str]; 6] = [
    &["year", "y", "years", "yr", "yrs"],
    &["month", "mon", "mons", "months"],
    &["day", "d", "days"],
    &["hour", "h", "hours", "hr", "hrs"],
    &["minute", "m", "min", "mins", "minutes"],
    &["second", "s", "sec", "seconds", "secs"],
];
const SECONDS: DataType = DataType::Decimal128(8, 6);
/// It has room for the months or the seconds of any interval.
const COUNT: DataType = DataType::Decimal128(19, 6);

impl Resolver<'_> {
    /// The call, if it is one of the functions that have their own meaning for an interval or a time of day.
    pub(in crate::resolver) fn interval_function(
        &mut self,
        at: NodeId,
        name: &str,
        arguments: &[Expr],
    ) -> Result<Option<Expr>> {
        let value = match (name, arguments) {
            ("typeof", [value]) if has_nested_intervals(&self.data_type(value)?) => {
                return self.nested_type_name(at, value.clone()).map(Some);
            }
            ("to_csv" | "to_json" | "to_xml", [value, options @ ..])
                if has_nested_intervals(&self.data_type(value)?) =>
            {
                let strings = replace_intervals(&self.data_type(value)?, &DataType::Utf8);
                let value = self.cast(at, value.clone(), &strings)?;
                return self
                    .function(at, name, std::iter::once(value).chain(options.iter().cloned()).collect())
                    .map(Some);
            }
            ("abs" | "negative" | "sign" | "signum" | "typeof", [value])
            | ("extract" | "date_part" | "datepart", [_, value]) => value,
            ("current_time", [digits]) => return self.current_time_with_precision(at, digits).map(Some),
            _ => return Ok(None),
        };
        let field = self.field(value)?;
        let (data_type, units) = (field.data_type(), Units::from_field(&field));
        if !is_interval(data_type) && *data_type != TIME {
            return Ok(None);
        }
        let value = value.clone();
        match (name, arguments) {
            (_, [part, _]) => self.interval_field(at, part, value, &field).map(Some),
            ("typeof", _) => Ok(qualified_type_name(&field).map(lit)),
            ("negative", _) if *data_type != TIME => self.negate_interval(value).map(Some),
            _ if units.is_none() => Ok(None),
            ("abs", _) => {
                let is_negative = value.clone().lt(lit(ScalarValue::new_zero(data_type)?));
                let negated = self.negate_interval(value.clone())?;
                self.case(at, vec![(is_negative, negated)], Some(value)).map(Some)
            }
            _ => {
                let count = self.interval_count(value)?;
                let count = self.cast(at, count, &DataType::Float64)?;
                self.function(at, name, vec![count]).map(Some)
            }
        }
    }

    fn current_time_with_precision(&mut self, at: NodeId, digits: &Expr) -> Result<Expr> {
        let digits = self.evaluate(digits)?.and_then(|digits| digits.cast_to(&DataType::UInt8).ok());
        let Some(ScalarValue::UInt8(Some(precision @ 0..=6))) = digits else {
            return Err(self.error(
                at,
                "DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE",
                "the precision must be a constant from 0 to 6",
            ));
        };
        let time = self.function(at, "current_time", Vec::new())?;
        self.written_cast(at, time, &lake_syntax::DataType::Time { precision }, OnError::Fail)
    }

    fn interval_field(&mut self, at: NodeId, part: &Expr, value: Expr, field: &Field) -> Result<Expr> {
        let Some(part) = self.evaluate(part)? else {
            return Err(self.error(at, "NON_FOLDABLE_ARGUMENT", "the field must be a constant, such as 'hour'"));
        };
        if part.is_null() {
            return typed_null(&DataType::Float64);
        }
        let (name, is_time) = (part.to_string().to_lowercase(), *field.data_type() == TIME);
        let units = Units::from_field(field);
        let units = units.unwrap_or(Units { first: if is_time { DAY + 1 } else { 0 }, last: SECOND });
        let Some(unit) = (units.first..=units.last).find(|unit| FIELDS[*unit].contains(&name.as_str())) else {
            let message = format!("there is no field '{part}' to extract: write one from {units}");
            return Err(self.error(at, "INVALID_EXTRACT_FIELD", message));
        };
        let result = match unit {
            SECOND if is_time => {
                let seconds = self.kernel("time_to_seconds", vec![value])?;
                let (seconds, digits) =
                    (self.binary(at, seconds, BinaryOp::Modulo, lit(60_i32))?, time_precision(field));
                return self.cast(at, seconds, &DataType::Decimal128(2 + digits, digits.cast_signed()));
            }
            _ if is_time => return self.kernel(FIELDS[unit][0], vec![value]),
            SECOND => SECONDS,
            0 | DAY => DataType::Int32,
            _ => DataType::Int8,
        };
        self.kernel("interval_part", vec![value, lit(NAMES[unit]), typed_null(&result)?])
    }

    /// A cast from or to an interval. `units` are those of the result.
    pub(super) fn interval_cast(
        &self,
        at: NodeId,
        operand: Operand,
        to: &DataType,
        units: Option<Units>,
        on_error: OnError,
    ) -> Result<Expr> {
        let Operand { value, data_type: from } = operand;
        let own = Units::from_field(self.field(&value)?.as_ref());
        if to.is_string() {
            let arguments = std::iter::once(value).chain(own.map(|units| lit(units.to_string()))).collect();
            return self.coerce_operand(at, Operand::new(string_casts::function().call(arguments), DataType::Utf8), to);
        }
        if let Expr::Literal(constant, _) = &value
            && *to == CALENDAR
            && own.is_some()
        {
            return convert_constant(constant, to, Zone::UTC).map(lit);
        }
        let wanted = units.or_else(|| Units::from_type(to));
        let is_valid = match (own, wanted) {
            (Some(own), Some(wanted)) => own.with(wanted).is_some(),
            (Some(_), None) => to.is_numeric() || is_interval(to),
            (None, Some(_)) if from.is_numeric() || from.is_null() => true,
            (None, _) => is_interval(to) && (from.is_string() || is_interval(&from)),
        };
        if !is_valid {
            return Err(self.invalid_cast(at, &from, to));
        }
        let fields = if is_interval(to) { wanted } else { own }.map(|units| units.to_string()).unwrap_or_default();
        let result = self.fallible_kernel("cast_interval", vec![value, typed_null(to)?, lit(fields)], on_error)?;
        self.with_type_metadata(result, wanted.map(Units::metadata))
    }

    /// The months of a year-month interval or the seconds of a day-time one, as a decimal.
    pub(super) fn interval_count(&self, interval: Expr) -> Result<Expr> {
        self.kernel("cast_interval", vec![interval, typed_null(&COUNT)?, lit("")])
    }

    pub(super) fn negate_interval(&self, interval: Expr) -> Result<Expr> {
        let metadata = self.type_metadata(&interval)?;
        self.with_type_metadata(self.fold_interval(Operation::Negate.as_operator().call(vec![interval])), metadata)
    }

    /// An operation on literals as a literal, because the hours of a calendar interval decide the type of its sum with a date.
    pub(super) fn fold_interval(&self, value: Expr) -> Expr {
        let is_literal = |argument: &Expr| matches!(argument, Expr::Literal(..));
        if matches!(&value, Expr::ScalarFunction(call) if call.args.iter().all(is_literal))
            && let Ok(Some(constant)) = self.evaluate(&value)
        {
            return lit(constant);
        }
        value
    }

    /// The fields of an interval, or the precision of a time.
    pub(in crate::resolver) fn type_metadata(&self, value: &Expr) -> Result<Option<FieldMetadata>> {
        let data_type = self.data_type(value)?;
        Ok(if data_type.is_temporal() || has_nested_intervals(&data_type) {
            common_metadata(&data_type, &[self.field(value)?])
        } else {
            None
        })
    }

    pub(in crate::resolver) fn with_type_metadata(&self, value: Expr, metadata: Option<FieldMetadata>) -> Result<Expr> {
        let Some(metadata) = metadata else { return Ok(value) };
        if let Expr::Literal(constant, _) = value {
            return Ok(Expr::Literal(constant, Some(metadata)));
        }
        if self.type_metadata(&value)?.is_none_or(|own| own == metadata) {
            return Ok(value);
        }
        let field = metadata.add_to_field(Field::new("", self.data_type(&value)?, true));
        Ok(Expr::Cast(Cast::new_from_field(Box::new(value), Arc::new(field))))
    }
}
