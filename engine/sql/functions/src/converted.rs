//! Casts that Arrow makes in another way than Spark, also of the values inside arrays, maps and structs. Pure.

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, Date32Array, Decimal128Array, ListArray, MapArray, StructArray,
    TimestampMicrosecondArray,
};
use arrow::compute::{CastOptions, cast, cast_with_options};
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Field, FieldRef, Float64Type, Time64MicrosecondType, TimeUnit,
    TimestampMicrosecondType,
};
use arrow::util::display::FormatOptions;
use datafusion::common::{ScalarValue, exec_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::plain_decimals;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone, day_of};

use super::arguments::{Kind, takes};
use super::call::{Call, OnError};
use super::function::{argument_type, function, gives_type_of};
use super::rounding::unscaled;
use super::times::{from_seconds, timestamp, wall_clock};
use super::written;
use crate::decimal_floats::{needs_exact_cast, to_floats};
use crate::interval_units::{CALENDAR, DAY, Units, is_interval, qualified_type, replace_intervals};
use crate::legacy_casts::numerals;
use crate::{intervals, legacy_casts, string_casts, variant_type};

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    // The second argument is a NULL of the type that is wanted.
    let converted = |names, on_error| {
        function(names, takes(2, &[Kind::Any, Kind::Any]), gives_type_of(1), move |call| {
            Conversion { zone: call.zone()?, on_error, mode: EvalMode::Ansi }.of(&call.array(0)?, call.gives())
        })
    };
    let renamed = |arguments: &ReturnFieldArgs<'_>| -> Result<DataType> {
        Ok(with_field_names(argument_type(arguments, 0)?, argument_type(arguments, 1)?))
    };
    vec![
        function("fields_by_position", takes(2, &[Kind::Any, Kind::Any]), renamed, |call| {
            convert(call, &call.array(0)?, call.gives())
        }),
        // It marks the argument of a cast whose fields keep their names.
        function("fields_by_name", takes(1, &[Kind::Any]), gives_type_of(0), |call| call.array(0)),
        converted("converted", OnError::Fail),
        converted("try_converted", OnError::Null),
    ]
}

/// The type with the names that the structs of `named` have at the same positions. A struct with another number of fields keeps its own.
pub fn with_field_names(kind: &DataType, named: &DataType) -> DataType {
    let child = |own: &FieldRef, other: &FieldRef| {
        own.as_ref().clone().with_data_type(with_field_names(own.data_type(), other.data_type()))
    };
    match (kind, named) {
        (DataType::Struct(own), DataType::Struct(others)) if own.len() == others.len() && *kind != variant_type() => {
            DataType::Struct(
                own.iter().zip(others).map(|(own, other)| child(own, other).with_name(other.name())).collect(),
            )
        }
        (DataType::List(own), DataType::List(other)) => DataType::List(Arc::new(child(own, other))),
        (DataType::Map(own, is_sorted), DataType::Map(other, _)) => {
            DataType::Map(Arc::new(child(own, other)), *is_sorted)
        }
        _ => kind.clone(),
    }
}

/// The values as `CAST` gives them.
pub(super) fn convert(call: &Call<'_>, values: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
    Conversion { zone: call.zone()?, on_error: OnError::Fail, mode: EvalMode::Ansi }.of(values, to)
}

/// A constant as `CAST` gives it in ANSI mode.
///
/// # Errors
/// For one that the type does not have.
pub fn convert_constant(value: &ScalarValue, to: &DataType, zone: Zone) -> Result<ScalarValue> {
    let conversion = Conversion { zone, on_error: OnError::Fail, mode: EvalMode::Ansi };
    ScalarValue::try_from_array(&conversion.of(&value.to_array()?, to)?, 0)
}

/// Arrow's cast, but with Spark's digits between decimals and floats. It is for aggregates that compute in doubles.
pub(crate) fn cast_number(values: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
    let item = if let DataType::List(item) = to { item.data_type() } else { to };
    if values.data_type().is_decimal() || item.is_decimal() {
        return Conversion { zone: Zone::UTC, on_error: OnError::Fail, mode: EvalMode::Ansi }.of(values, to);
    }
    Ok(cast_with_options(values, to, &CastOptions { safe: false, ..CastOptions::default() })?)
}

/// The values of a column, with the intervals at any depth cast to `other`.
pub(super) fn convert_intervals(values: &ArrayRef, column: &Field, other: &DataType) -> Result<ArrayRef> {
    let conversion = Conversion { zone: Zone::UTC, on_error: OnError::Fail, mode: EvalMode::Ansi };
    let from = column.clone().with_data_type(values.data_type().clone());
    let to = Field::new("", replace_intervals(values.data_type(), other), true);
    conversion.with_units(&conversion.of(values, &qualified_type(&from))?, &from, &to)
}

/// The first argument as `CAST` gives it when ANSI mode is off.
pub(super) fn convert_without_ansi(call: &Call<'_>) -> Result<ArrayRef> {
    Conversion { zone: call.zone()?, on_error: OnError::Null, mode: EvalMode::Legacy }.of(&call.array(0)?, call.gives())
}

/// Whether the cast is one of these.
pub fn is_converted(from: &DataType, to: &DataType) -> bool {
    let is_inside = |from: &DataType, to: &DataType| {
        is_converted(from, to)
            || from.is_decimal() && *to == DataType::Boolean
            || to.is_string() && (from.is_floating() || from.is_temporal() || from.is_nested())
    };
    match (from, to) {
        (DataType::List(from), DataType::List(to)) | (DataType::Map(from, _), DataType::Map(to, _)) => {
            is_inside(from.data_type(), to.data_type()) || from.data_type().is_string() && to.data_type().is_decimal()
        }
        (DataType::Struct(from), DataType::Struct(to)) => {
            from.len() == to.len() && from.iter().zip(to).any(|(from, to)| is_inside(from.data_type(), to.data_type()))
        }
        (DataType::Float32 | DataType::Float64, DataType::Decimal128(..))
        | (DataType::Timestamp(_, Some(_)), DataType::Date32 | DataType::Timestamp(_, None))
        | (DataType::Date32 | DataType::Timestamp(_, None), DataType::Timestamp(_, Some(_))) => true,
        (DataType::Time64(_) | DataType::Timestamp(_, Some(_)), to) => to.is_numeric(),
        (from, DataType::Timestamp(_, Some(_))) if from.is_numeric() => true,
        (DataType::Duration(_), DataType::Interval(_)) => true,
        (from, DataType::Boolean | DataType::Date32 | DataType::Timestamp(..)) => from.is_string(),
        _ => needs_exact_cast(from, to),
    }
}

struct Conversion {
    /// That of the session.
    zone: Zone,
    on_error: OnError,
    mode: EvalMode,
}

impl Conversion {
    fn of(&self, values: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
        if self.mode == EvalMode::Legacy
            && let Some(converted) = legacy_casts::convert(values, to, self.zone)?
        {
            return Ok(converted);
        }
        let converted: ArrayRef = match (values.data_type(), to) {
            (from, to) if from == to => return Ok(values.clone()),
            (DataType::List(_), DataType::List(item)) => {
                let (own, offsets, items, nulls) = values.as_list::<i32>().clone().into_parts();
                Arc::new(ListArray::try_new(item.clone(), offsets, self.with_units(&items, &own, item)?, nulls)?)
            }
            (DataType::Map(..), DataType::Map(entry, is_sorted)) => {
                let (_, offsets, entries, nulls, _) = values.as_map().clone().into_parts();
                let entries = self.of(&(Arc::new(entries) as ArrayRef), entry.data_type())?;
                Arc::new(MapArray::try_new(entry.clone(), offsets, entries.as_struct().clone(), nulls, *is_sorted)?)
            }
            // Fields go by their place.
            (DataType::Struct(own), DataType::Struct(fields)) => {
                let columns = values.as_struct().columns().iter().zip(own).zip(fields);
                let columns = columns.map(|((column, own), field)| self.with_units(column, own, field));
                Arc::new(StructArray::try_new(
                    fields.clone(),
                    columns.collect::<Result<_>>()?,
                    values.nulls().cloned(),
                )?)
            }
            (_, to) if to.is_string() => string_casts::written(values, &self.zone.to_string())?,
            (from, to) if is_interval(from) || is_interval(to) && !from.is_null() => {
                intervals::convert(values, to, None, self.on_error)?
            }
            (from, DataType::Boolean) if from.is_string() => Arc::new(self.read::<_, BooleanArray>(values, to, flag)?),
            (from, DataType::Boolean) if from.is_decimal() => cast(values, &DataType::Float64)?,
            (from, DataType::Date32) if from.is_string() => {
                Arc::new(self.read::<_, Date32Array>(values, to, written::date)?)
            }
            (DataType::Float32 | DataType::Float64, DataType::Decimal128(precision, scale)) => {
                Arc::new(self.decimals(values, *precision, *scale)?)
            }
            (from, to) if needs_exact_cast(from, to) => to_floats(values.as_primitive(), to),
            (from, DataType::Decimal128(precision, scale)) if from.is_string() => {
                Arc::new(self.parse_decimals(values, *precision, *scale)?)
            }
            (DataType::Time64(_), to) if to.is_numeric() => {
                let micros = cast(values, &DataType::Time64(TimeUnit::Microsecond))?;
                let seconds = micros.as_primitive::<Time64MicrosecondType>().unary::<_, Decimal128Type>(i128::from);
                Arc::new(seconds.with_precision_and_scale(11, 6)?)
            }
            (DataType::Timestamp(_, Some(_)), to) if to.is_numeric() => {
                let micros = cast(values, &timestamp())?;
                let unit = if to.is_integer() { MICROS_PER_SECOND } else { 1 };
                let floor = |micros: i64| i128::from(micros) - i128::from(micros.rem_euclid(unit));
                let seconds = micros.as_primitive::<TimestampMicrosecondType>().unary::<_, Decimal128Type>(floor);
                Arc::new(seconds.with_precision_and_scale(19, 6)?)
            }
            (from, DataType::Timestamp(_, Some(_))) if from.is_numeric() => {
                let times = from_seconds(values)?;
                if self.on_error == OnError::Fail && times.null_count() > values.null_count() {
                    return exec_err!(
                        "cannot read 'NaN' or 'Infinity' as a timestamp, nor seconds beyond its range; try_cast gives NULL for them"
                    );
                }
                times
            }
            (from, DataType::Date32 | DataType::Timestamp(..)) if is_converted(from, to) => self.times(values, to)?,
            _ => values.clone(),
        };
        let options = CastOptions { safe: self.on_error == OnError::Null, format_options: FormatOptions::default() };
        Ok(cast_with_options(&converted, to, &options)?)
    }

    /// The same from one field to another, either of which may have the units of an interval.
    fn with_units(&self, values: &ArrayRef, from: &Field, to: &Field) -> Result<ArrayRef> {
        let wanted = to.data_type();
        let converted = match (Units::from_field(from), Units::from_field(to)) {
            (Some(own), None) if wanted.is_string() => string_casts::with_units(values, own)?,
            (Some(own), None) if wanted.is_numeric() => intervals::convert(values, wanted, Some(own), self.on_error)?,
            // 36 hours stay hours.
            (Some(own), None) if own.first > DAY && *wanted == CALENDAR => {
                let strict = CastOptions { safe: false, ..CastOptions::default() };
                cast_with_options(values, wanted, &strict).unwrap_or_else(|_| values.clone())
            }
            (own, Some(units)) if own != Some(units) && !from.data_type().is_null() => {
                intervals::convert(values, wanted, Some(units), self.on_error)?
            }
            _ => values.clone(),
        };
        self.of(&converted, wanted)
    }

    /// What texts say.
    fn read<T, A>(&self, texts: &ArrayRef, to: &DataType, find: impl Fn(&str) -> Option<T>) -> Result<A>
    where
        A: FromIterator<Option<T>>,
    {
        let read = |text: &str| match find(text) {
            None if self.on_error == OnError::Fail => {
                exec_err!("cannot read '{text}' as {}; try_cast gives NULL for it", sql_type(to))
            }
            found => Ok(found),
        };
        let texts = cast(texts, &DataType::Utf8View)?;
        texts.as_string_view().iter().map(|text| text.map_or(Ok(None), read)).collect()
    }

    /// Arrow reads no exponents.
    fn parse_decimals(&self, strings: &ArrayRef, precision: u8, scale: i8) -> Result<Decimal128Array> {
        if let Some(decimals) = plain_decimals(strings.as_ref(), precision, scale) {
            return Ok(decimals);
        }
        let parse = |string: &str| match numerals::decimal(string, precision, scale) {
            None if self.on_error == OnError::Null => Ok(None),
            None if string.trim().parse::<f64>().is_ok_and(f64::is_finite) => {
                exec_err!(
                    "{string} is too large to store in a decimal({precision},{scale}); try_cast gives NULL for it"
                )
            }
            None => {
                exec_err!("cannot cast string '{string}' to decimal({precision},{scale}); try_cast gives NULL for it")
            }
            found => Ok(found),
        };
        let strings = cast(strings, &DataType::Utf8View)?;
        let decimals = strings.as_string_view().iter().map(|string| string.map_or(Ok(None), parse));
        Ok(decimals.collect::<Result<Decimal128Array>>()?.with_precision_and_scale(precision, scale)?)
    }

    /// 1.005 is 1.01 with two places, though its binary value is a little less. What is no number is NULL.
    fn decimals(&self, numbers: &ArrayRef, precision: u8, scale: i8) -> Result<Decimal128Array> {
        let (numbers, limit) = (cast(numbers, &DataType::Float64)?, 10_u128.pow(u32::from(precision)));
        let decimal =
            |number: f64| match unscaled(number, i32::from(scale)).filter(|found| found.unsigned_abs() < limit) {
                None if self.on_error == OnError::Fail && number.is_finite() => {
                    exec_err!("{number} is too large for decimal({precision},{scale}); try_cast gives NULL for it")
                }
                found => Ok(found),
            };
        let decimals = numbers.as_primitive::<Float64Type>().iter().map(|number| number.map_or(Ok(None), decimal));
        Ok(decimals.collect::<Result<Decimal128Array>>()?.with_precision_and_scale(precision, scale)?)
    }

    /// Days, moments and wall-clock times of each other and of texts, by the clocks of the session.
    fn times(&self, values: &ArrayRef, to: &DataType) -> Result<ArrayRef> {
        let wanted_zone = if let DataType::Timestamp(_, zone) = to { zone.clone() } else { None };
        let times: TimestampMicrosecondArray = match values.data_type() {
            DataType::Timestamp(_, zone @ Some(_)) => {
                let moments = cast(values, &DataType::Timestamp(TimeUnit::Microsecond, zone.clone()))?;
                moments.as_primitive::<TimestampMicrosecondType>().unary(|moment| self.zone.local(moment))
            }
            DataType::Timestamp(_, None) => cast(values, &wall_clock())?
                .as_primitive::<TimestampMicrosecondType>()
                .unary(|time| self.zone.instant(time)),
            DataType::Date32 => {
                let midnight = |day: i32| self.zone.instant(i64::from(day).saturating_mul(MICROS_PER_DAY));
                values.as_primitive::<Date32Type>().unary(midnight)
            }
            _ => self.read(values, to, |text| match wanted_zone {
                _ if self.mode == EvalMode::Legacy && written::has_zone_without_seconds(text) => None,
                Some(_) => written::instant(text, &self.zone),
                // A zone in the text is left out.
                None => written::wall_clock(text),
            })?,
        };
        if *to == DataType::Date32 {
            return Ok(Arc::new(times.unary::<_, Date32Type>(day_of)));
        }
        Ok(Arc::new(times.with_timezone_opt(wanted_zone)))
    }
}

/// Arrow also takes `on`, `off` and the beginnings of words.
fn flag(text: &str) -> Option<bool> {
    let text = text.trim_matches(|character| character <= ' ');
    let is_among = |words: [&str; 5]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
    if is_among(["true", "t", "yes", "y", "1"]) {
        return Some(true);
    }
    is_among(["false", "f", "no", "n", "0"]).then_some(false)
}
