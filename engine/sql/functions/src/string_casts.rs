//! Numbers, times and intervals as texts, as Spark writes them: `1.0E10`, `2026-01-05 08:30:00.5`. Pure.

use std::fmt::{self, Write as _};
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, ArrowPrimitiveType, AsArray, PrimitiveArray, StringArray, StringBuilder};
use arrow::compute::cast;
use arrow::datatypes::{
    DataType, Float32Type, Float64Type, IntervalMonthDayNano, IntervalMonthDayNanoType, IntervalUnit,
    Time64MicrosecondType, TimeUnit, TimestampMicrosecondType,
};
use chrono::NaiveDate;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue, exec_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{
    Cast, ColumnarValue, Expr, ExprSchemable, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, TryCast,
    TypeSignature, Volatility, cast as cast_expr, lit,
};
use lake_engine_base::zone::{MICROS_PER_SECOND, Zone, day_of, time_of};
use lake_engine_base::zoned_function::STRING_CAST;
use lake_kernels::java_numbers::write_number;

use super::interval_units::Units;
use super::intervals::to_counts;
use super::nested_texts::{self, is_nested};

const MICROS_PER_MINUTE: i64 = 60 * MICROS_PER_SECOND;
const MICROS_PER_HOUR: i64 = 60 * MICROS_PER_MINUTE;

/// Writes what is cast to a text, by the query itself or because a text is wanted there.
#[derive(Debug)]
pub struct Texts;

impl FunctionRewrite for Texts {
    fn name(&self) -> &str {
        "spark_texts"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        match expression {
            Expr::Cast(Cast { expr, field }) | Expr::TryCast(TryCast { expr, field })
                if field.data_type().is_string() && is_written(&expr, schema) =>
            {
                let units = Units::from_field(&expr.to_field(schema)?.1).map(|units| lit(units.to_string()));
                let arguments = std::iter::once(*expr).chain(units).collect();
                Ok(Transformed::yes(cast_expr(function().call(arguments), field.data_type().clone())))
            }
            other => Ok(Transformed::no(other)),
        }
    }
}

fn is_written(value: &Expr, schema: &DFSchema) -> bool {
    let is_written =
        |kind: DataType| kind.is_floating() || kind.is_temporal() && kind != DataType::Date32 || is_nested(&kind);
    value.get_type(schema).is_ok_and(is_written)
}

/// The function; every process that decodes plans must know it.
pub fn function() -> Arc<ScalarUDF> {
    // An interval may have its units beside it.
    let arguments = vec![TypeSignature::Any(1), TypeSignature::Any(2)];
    Arc::new(ScalarUDF::from(Text { signature: Signature::one_of(arguments, Volatility::Immutable) }))
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct Text {
    signature: Signature,
}

impl ScalarUDFImpl for Text {
    fn name(&self) -> &str {
        STRING_CAST
    }

    /// As that of a cast: columns keep their names.
    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        Ok(arguments.first().map(|value| value.schema_name().to_string()).unwrap_or_default())
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::Utf8)
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let zone = arguments.config_options.execution.time_zone.as_deref().unwrap_or("UTC");
        let (value, units) = match arguments.args.as_slice() {
            [value] => (value, None),
            [value, ColumnarValue::Scalar(units)] => (value, units.try_as_str().flatten().and_then(Units::read)),
            _ => return internal_err!("{} takes a value and its units", self.name()),
        };
        let written = |values: &ArrayRef| match units {
            Some(units) => with_units(values, units),
            None => written(values, zone),
        };
        match value {
            ColumnarValue::Array(values) => Ok(ColumnarValue::Array(written(values)?)),
            ColumnarValue::Scalar(value) => {
                let text = written(&value.to_array()?)?;
                Ok(ColumnarValue::Scalar(ScalarValue::try_from_array(&text, 0)?))
            }
        }
    }
}

/// Intervals as texts: `INTERVAL '1' YEAR`.
pub(super) fn with_units(values: &ArrayRef, units: Units) -> Result<ArrayRef> {
    let values = to_counts(values)?;
    let texts: StringArray = values.iter().map(|value| value.map(|value| units.write(value))).collect();
    Ok(Arc::new(texts))
}

/// Values as texts; moments are those of clocks in a zone.
pub(super) fn written(values: &ArrayRef, zone: &str) -> Result<ArrayRef> {
    let texts: StringArray = match values.data_type() {
        DataType::Float64 => each(values.as_primitive::<Float64Type>(), write_number)?,
        DataType::Float32 => each(values.as_primitive::<Float32Type>(), write_number)?,
        DataType::Timestamp(_, known) => {
            let zone = if known.is_some() { Zone::named(zone)? } else { Zone::UTC };
            let times = cast(values, &DataType::Timestamp(TimeUnit::Microsecond, known.clone()))?;
            each(times.as_primitive::<TimestampMicrosecondType>(), |time, text| write_time(zone.local(time), text))?
        }
        DataType::Time64(_) => {
            let times = cast(values, &DataType::Time64(TimeUnit::Microsecond))?;
            each(times.as_primitive::<Time64MicrosecondType>(), write_clock)?
        }
        DataType::Interval(IntervalUnit::MonthDayNano) => {
            values.as_primitive::<IntervalMonthDayNanoType>().iter().map(|value| value.map(interval)).collect()
        }
        DataType::Interval(IntervalUnit::YearMonth) => return with_units(values, Units::YEAR_TO_MONTH),
        DataType::Duration(_) => return with_units(values, Units::DAY_TO_SECOND),
        _ => match nested_texts::written(values, zone)? {
            Some(texts) => texts,
            // Others as Arrow writes them.
            None => return Ok(cast(values, &DataType::Utf8)?),
        },
    };
    Ok(Arc::new(texts))
}

/// A text for each value, written into an empty one.
fn each<T: ArrowPrimitiveType>(
    values: &PrimitiveArray<T>,
    write: impl Fn(T::Native, &mut String) -> fmt::Result,
) -> Result<StringArray> {
    let mut texts = StringBuilder::with_capacity(values.len(), values.len().saturating_mul(16));
    let mut text = String::new();
    for row in 0..values.len() {
        if values.is_null(row) {
            texts.append_null();
            continue;
        }
        text.clear();
        let value = values.value(row);
        if write(value, &mut text).is_err() {
            return exec_err!("a value is out of range: {value:?}");
        }
        texts.append_value(&text);
    }
    Ok(texts.finish())
}

/// Writes what a clock shows, as `2026-01-05 08:30:00.5`.
fn write_time(local: i64, text: &mut String) -> fmt::Result {
    let day = NaiveDate::from_epoch_days(day_of(local)).ok_or(fmt::Error)?;
    write!(text, "{day} ")?;
    write_clock(time_of(local), text)
}

/// Writes a time of day, without zeros at the end of its fraction.
fn write_clock(time: i64, text: &mut String) -> fmt::Result {
    let (seconds, micros) = (time / MICROS_PER_SECOND, time % MICROS_PER_SECOND);
    write!(text, "{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)?;
    if micros != 0 {
        write!(text, ".{micros:06}")?;
        let length = short(text).len();
        text.truncate(length);
    }
    Ok(())
}

/// Without zeros at the end of its fraction, which it must have.
fn short(time: &str) -> &str {
    time.trim_end_matches('0').trim_end_matches('.')
}

/// `1 years 2 months 3 days 4 hours 5 minutes 6.5 seconds`
fn interval(value: IntervalMonthDayNano) -> String {
    let micros = value.nanoseconds / 1000;
    let units = [
        (i64::from(value.months / 12), "years"),
        (i64::from(value.months % 12), "months"),
        (i64::from(value.days), "days"),
        (micros / MICROS_PER_HOUR, "hours"),
        (micros % MICROS_PER_HOUR / MICROS_PER_MINUTE, "minutes"),
    ];
    let mut parts: Vec<String> =
        units.iter().filter(|(count, _)| *count != 0).map(|(count, unit)| format!("{count} {unit}")).collect();
    let seconds = micros % MICROS_PER_MINUTE;
    if seconds != 0 || parts.is_empty() {
        let sign = if seconds < 0 { "-" } else { "" };
        let (whole, fraction) = (seconds.abs() / MICROS_PER_SECOND, seconds.abs() % MICROS_PER_SECOND);
        parts.push(format!("{sign}{} seconds", short(&format!("{whole}.{fraction:06}"))));
    }
    parts.join(" ")
}

#[cfg(test)]
mod tests {
    use arrow::array::{Float32Array, Float64Array, Time64NanosecondArray, TimestampMicrosecondArray};

    use super::*;

    #[test]
    fn floating_point_numbers_are_written_as_java_writes_them() {
        for (value, text) in [
            (1.0, "1.0"),
            (-0.5, "-0.5"),
            (0.0, "0.0"),
            (9_999_999.5, "9999999.5"),
            (1e7, "1.0E7"),
            (-1.25e10, "-1.25E10"),
            (0.001, "0.001"),
            (0.00012, "1.2E-4"),
            (f64::NAN, "NaN"),
            (f64::NEG_INFINITY, "-Infinity"),
        ] {
            let mut written = "-".to_owned();
            write_number(value, &mut written).unwrap();
            assert_eq!(written, format!("-{text}"));
        }
        let values: ArrayRef = Arc::new(Float32Array::from(vec![0.1]));
        assert_eq!(written(&values, "UTC").unwrap().as_string::<i32>(), &StringArray::from(vec!["0.1"]));
        let values: ArrayRef = Arc::new(Float64Array::from(vec![Some(2.0), None]));
        assert_eq!(written(&values, "UTC").unwrap().as_string::<i32>(), &StringArray::from(vec![Some("2.0"), None]));
    }

    #[test]
    fn intervals_have_their_units_and_times_of_day_their_fraction() {
        let month_day_nano = |months, days, micros: i64| IntervalMonthDayNano::new(months, days, micros * 1000);
        for (value, text) in [
            (
                month_day_nano(1211, 8, 45_001_001_001),
                "100 years 11 months 8 days 12 hours 30 minutes 1.001001 seconds",
            ),
            (month_day_nano(0, 0, -1_500_000), "-1.5 seconds"),
            (month_day_nano(0, 0, 0), "0 seconds"),
        ] {
            assert_eq!(interval(value), text);
        }
        let times: ArrayRef = Arc::new(Time64NanosecondArray::from(vec![52_200_500_000_000, 0]));
        let texts = written(&times, "UTC").unwrap();
        assert_eq!(texts.as_string::<i32>(), &StringArray::from(vec!["14:30:00.5", "00:00:00"]));
    }

    #[test]
    fn times_are_those_of_the_zone_without_zeros_at_their_end() {
        // The first second of July 2026 in UTC, and half a second later.
        let micros = vec![1_782_864_000_000_000, 1_782_864_000_500_000];
        let times: ArrayRef = Arc::new(TimestampMicrosecondArray::from(micros.clone()).with_timezone("UTC"));
        let shown = |times: &ArrayRef, zone: &str| {
            let texts = written(times, zone).unwrap();
            texts.as_string::<i32>().iter().flatten().map(str::to_owned).collect::<Vec<_>>()
        };
        assert_eq!(shown(&times, "UTC"), ["2026-07-01 00:00:00", "2026-07-01 00:00:00.5"]);
        assert_eq!(shown(&times, "Europe/Berlin"), ["2026-07-01 02:00:00", "2026-07-01 02:00:00.5"]);
        let wall: ArrayRef = Arc::new(TimestampMicrosecondArray::from(micros));
        assert_eq!(shown(&wall, "Europe/Berlin"), ["2026-07-01 00:00:00", "2026-07-01 00:00:00.5"]);
    }
}
