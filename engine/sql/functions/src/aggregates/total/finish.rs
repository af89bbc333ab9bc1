//! The last step of a sum or an average: its type, and whether that has room for it. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Decimal128Array, Decimal256Array, UInt64Array};
use arrow::compute::{cast, sum};
use arrow::datatypes::{DECIMAL256_MAX_PRECISION, DataType, Decimal128Type, DecimalType, i256};
use datafusion::common::cast::{as_decimal256_array, as_int64_array, as_list_array, as_uint64_array};
use datafusion::common::{ScalarValue, exec_err, internal_err};
use datafusion::error::Result;
use lake_engine_base::sql_type::sql_type;

use crate::call::OnError;
use crate::rounding::{Middle, divide};

/// The type in which integers are counted. Its sums have ten digits more.
pub(super) const COUNTED: DataType = DataType::Decimal128(20, 0);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Measure {
    Sum,
    Average,
    /// About how many different values there are.
    Distinct,
}

/// The last step.
#[derive(Debug)]
pub(super) struct Finish {
    pub(super) measure: Measure,
    pub(super) on_error: OnError,
    /// The type that was promised.
    pub(super) gives: DataType,
}

impl Finish {
    /// Values as the function of DataFusion takes them.
    pub(super) fn taken(&self, values: &[ArrayRef]) -> Result<Vec<ArrayRef>> {
        if self.measure != Measure::Sum || self.gives != DataType::Int64 {
            return Ok(values.to_vec());
        }
        let widened = |values: &ArrayRef| -> Result<ArrayRef> {
            let wide = as_int64_array(values)?.unary::<_, Decimal128Type>(i128::from);
            Ok(Arc::new(wide.with_data_type(COUNTED)))
        };
        values.iter().map(widened).collect()
    }

    /// The result of one group, where it is there and has room in its type: over a window, each row has one.
    pub(super) fn result(&self, parts: &[ScalarValue]) -> Option<ScalarValue> {
        match (parts, &self.gives) {
            ([ScalarValue::Decimal128(Some(sum), ..)], DataType::Int64) => {
                i64::try_from(*sum).ok().map(|sum| ScalarValue::Int64(Some(sum)))
            }
            ([ScalarValue::Decimal128(Some(sum), ..)], DataType::Decimal128(precision, scale)) => {
                let is_valid = Decimal128Type::is_valid_decimal_precision(*sum, *precision);
                is_valid.then(|| ScalarValue::Decimal128(Some(*sum), *precision, *scale))
            }
            (
                [ScalarValue::UInt64(Some(count)), ScalarValue::Decimal128(Some(sum), _, known)],
                DataType::Decimal128(precision, scale),
            ) if *count > 0 => {
                let average = average(i256::from_i128(*sum), i128::from(*count), unit(*known, *scale))?;
                let is_valid = Decimal128Type::is_valid_decimal_precision(average, *precision);
                is_valid.then(|| ScalarValue::Decimal128(Some(average), *precision, *scale))
            }
            _ => None,
        }
    }

    /// The results by sums, or by counts and sums.
    ///
    /// # Errors
    /// When one is too large for its type, and that is an error.
    pub(super) fn results(&self, parts: &[ArrayRef]) -> Result<ArrayRef> {
        let (found, is_complete) = match (parts, &self.gives) {
            ([lists], _) if self.measure == Measure::Sum && lists.data_type().is_nested() => {
                return self.results(&[counted(lists)?.1]);
            }
            ([sums], DataType::Decimal128(precision, _)) if matches!(sums.data_type(), DataType::Decimal128(..)) => {
                let found = sums.as_primitive::<Decimal128Type>().null_if_overflow_precision(*precision);
                let is_complete = found.null_count() == sums.null_count();
                // It has lost its digits after the point.
                (Arc::new(found.with_data_type(self.gives.clone())) as ArrayRef, is_complete)
            }
            ([sums], gives) if self.measure != Measure::Average => {
                // What does not fit becomes NULL by the cast.
                let found = cast(sums, gives)?;
                let is_complete = found.null_count() == sums.null_count();
                (found, is_complete)
            }
            ([counts, sums], gives) => averages(as_uint64_array(counts)?, sums, gives)?,
            // What is distinct is kept as it is until the end.
            ([lists], gives) => {
                let (counts, sums) = counted(lists)?;
                averages(&counts, &sums, gives)?
            }
            _ => return internal_err!("a sum has no parts"),
        };
        if !is_complete && self.on_error == OnError::Fail {
            let kind = sql_type(&self.gives);
            // PostgreSQL's language has this sum of integers too, and no `try_sum`.
            let hint = match self.gives {
                DataType::Int64 => "cast the values to decimal(38,0) first",
                _ => "try_sum and try_avg give NULL",
            };
            return exec_err!("arithmetic overflow: a result is too large for {kind}; {hint}");
        }
        Ok(found)
    }
}

/// The averages, and whether all of them have room in their type.
fn averages(counts: &UInt64Array, sums: &ArrayRef, gives: &DataType) -> Result<(ArrayRef, bool)> {
    let DataType::Decimal128(precision, scale) = *gives else { return internal_err!("an average is a decimal") };
    let unit = unit(scale_of(sums.data_type()), scale);
    let sums = cast(sums, &wide(sums.data_type()))?;
    let mut is_complete = true;
    let averages = as_decimal256_array(&sums)?.iter().zip(counts).map(|(sum, count)| {
        let (sum, count) = (sum?, count.filter(|count| *count > 0)?);
        let average = average(sum, i128::from(count), unit);
        let average = average.filter(|average| Decimal128Type::is_valid_decimal_precision(*average, precision));
        is_complete &= average.is_some();
        average
    });
    let averages: Decimal128Array = averages.collect();
    Ok((Arc::new(averages.with_precision_and_scale(precision, scale)?), is_complete))
}

/// What a sum is multiplied by that gets more digits after the point.
fn unit(known: i8, wanted: i8) -> i128 {
    u32::try_from(wanted - known).ok().and_then(|added| 10_i128.checked_pow(added)).unwrap_or(1)
}

/// The sum in smaller units, divided and rounded half up.
fn average(sum: i256, count: i128, unit: i128) -> Option<i128> {
    // Nearly all sums have room in 128 bits, which are quicker to divide.
    if let Some(scaled) = sum.to_i128().and_then(|sum| sum.checked_mul(unit)) {
        return Some(divide(scaled, Some(count), Middle::AwayFromZero));
    }
    let (scaled, by) = (sum.checked_mul(i256::from_i128(unit))?, i256::from_i128(count));
    let (whole, rest) = (scaled.checked_div(by)?.to_i128()?, scaled.checked_rem(by)?.to_i128()?);
    whole.checked_add(divide(rest, Some(count), Middle::AwayFromZero))
}

/// How many values there are in each list, and their sums.
fn counted(lists: &ArrayRef) -> Result<(UInt64Array, ArrayRef)> {
    let (mut counts, mut sums) = (Vec::new(), Vec::new());
    let lists = as_list_array(lists)?;
    let kind = wide(&lists.value_type());
    for values in lists.iter() {
        let values = values.map(|values| cast(&values, &kind)).transpose()?;
        counts.push(values.as_ref().map(|values| (values.len() - values.null_count()) as u64));
        let sum_of = |values: &ArrayRef| -> Result<Option<i256>> { Ok(sum(as_decimal256_array(values)?)) };
        sums.push(values.as_ref().map(sum_of).transpose()?.flatten());
    }
    let sums: Decimal256Array = sums.into_iter().collect();
    Ok((UInt64Array::from(counts), Arc::new(sums.with_data_type(kind))))
}

fn scale_of(decimal: &DataType) -> i8 {
    match decimal {
        DataType::Decimal32(_, scale)
        | DataType::Decimal64(_, scale)
        | DataType::Decimal128(_, scale)
        | DataType::Decimal256(_, scale) => *scale,
        _ => 0,
    }
}

fn wide(decimal: &DataType) -> DataType {
    DataType::Decimal256(DECIMAL256_MAX_PRECISION, scale_of(decimal))
}
