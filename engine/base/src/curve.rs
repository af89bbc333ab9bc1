//! The place of a row on a curve through several columns: rows that are near each other on it have similar values in all of
//! them. Pure.
//!
//! The curve is Hilbert's, by the transformation of J. Skilling (Programming the Hilbert curve, 2004). It goes through ranks of
//! values, not through the values: so all types have one, and columns with most rows in few values count as much as others. The
//! ranks come from a sample. Whatever the sample is, each row has a place; it only decides how near similar rows are.

use std::sync::{Arc, LazyLock};

use arrow::array::{Array, ArrayRef, RecordBatch, UInt64Array};
use arrow::compute::take;
use arrow::datatypes::{DataType, Schema};
use arrow::row::{RowConverter, Rows, SortField};
use datafusion::common::config::ConfigOptions;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility};
use datafusion::physical_expr::expressions::{Column, Literal};
use datafusion::physical_expr::{PhysicalExpr, ScalarFunctionExpr};

/// Columns that a curve goes through at most: with more of them, files hardly get narrower in any.
pub const MOST_COLUMNS: usize = 4;
/// Bits of a rank.
const BITS: usize = 8;
const RANKS: usize = 1 << BITS;
/// Bytes of a value that count. Bounds of texts in the statistics of files are shorter.
const PREFIX: usize = 40;
/// Spreads what is taken from a sample, so that it does not follow a period of the rows.
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

static FUNCTION: LazyLock<Arc<ScalarUDF>> =
    LazyLock::new(|| Arc::new(ScalarUDF::from(Place { signature: Signature::variadic_any(Volatility::Immutable) })));

/// The function that gives the places; every process that decodes plans must know it.
pub fn function() -> Arc<ScalarUDF> {
    FUNCTION.clone()
}

/// Values of some rows, column by column, as bytes that compare like the values; NULL is the least.
#[derive(Debug)]
pub struct Sample {
    /// One row of so many is taken.
    step: u64,
    seen: u64,
    taken: u64,
    columns: Vec<Vec<Vec<u8>>>,
}

impl Sample {
    /// Of so many columns.
    pub fn new(columns: usize, step: u64) -> Self {
        Self { step: step.max(1), seen: 0, taken: 0, columns: vec![Vec::new(); columns] }
    }

    /// Takes its part of the next rows.
    ///
    /// # Errors
    /// For a type without an order.
    pub fn look(&mut self, rows: &RecordBatch) -> Result<()> {
        let end = self.seen + rows.num_rows() as u64;
        let mut picked = Vec::new();
        let mut next = self.next_row();
        while next < end {
            picked.push(next.saturating_sub(self.seen));
            self.taken += 1;
            next = self.next_row();
        }
        self.seen = end;
        let picked = UInt64Array::from(picked);
        for (values, column) in self.columns.iter_mut().zip(rows.columns()) {
            let taken = take(column.as_ref(), &picked, None)?;
            values.extend(comparable(&taken)?.iter().map(|row| prefix(row.data()).to_vec()));
        }
        Ok(())
    }

    /// The number of the next row that is taken, of all that are seen.
    fn next_row(&self) -> u64 {
        let within = (self.taken.wrapping_mul(SPREAD) >> 32) % self.step;
        self.taken.saturating_mul(self.step).saturating_add(within)
    }
}

/// The place of each row, as an expression over `schema`, of which `columns` are the positions that the sample is of. `None`
/// when each of them has one value only.
///
/// # Errors
/// Never in practice: the function takes any columns.
pub fn places(
    sample: Sample,
    columns: &[usize],
    schema: &Schema,
    options: Arc<ConfigOptions>,
) -> Result<Option<Arc<dyn PhysicalExpr>>> {
    let mut arguments: Vec<Arc<dyn PhysicalExpr>> = Vec::new();
    for (position, values) in columns.iter().zip(sample.columns) {
        let bounds = bounds(values);
        // The curve would only bend for a column with one value.
        if bounds.first() == bounds.last() {
            continue;
        }
        arguments.push(Arc::new(Column::new(schema.field(*position).name(), *position)));
        arguments.push(Arc::new(Literal::new(ScalarValue::Binary(Some(to_bytes(&bounds))))));
    }
    if arguments.is_empty() {
        return Ok(None);
    }
    Ok(Some(Arc::new(ScalarFunctionExpr::try_new(function(), arguments, schema, options)?)))
}

/// Rows of one column, whose bytes compare like its values.
fn comparable(column: &ArrayRef) -> Result<Rows> {
    let converter = RowConverter::new(vec![SortField::new(column.data_type().clone())])?;
    Ok(converter.convert_columns(std::slice::from_ref(column))?)
}

fn prefix(value: &[u8]) -> &[u8] {
    value.get(..PREFIX).unwrap_or(value)
}

/// Values that divide a column into parts with about as many rows each. A value with many rows is there several times, so that
/// the ranks of others are as far from it as its rows are many.
fn bounds(mut values: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    values.sort_unstable();
    (1..RANKS).filter_map(|part| values.get(part * values.len() / RANKS).cloned()).collect()
}

fn to_bytes(bounds: &[Vec<u8>]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for bound in bounds {
        // None is longer than a prefix.
        bytes.push(u8::try_from(bound.len()).unwrap_or(u8::MAX));
        bytes.extend_from_slice(bound);
    }
    bytes
}

fn from_bytes(mut bytes: &[u8]) -> Vec<&[u8]> {
    let mut bounds = Vec::with_capacity(RANKS);
    while let Some((length, rest)) = bytes.split_first()
        && let Some((bound, rest)) = rest.split_at_checked(usize::from(*length))
    {
        bounds.push(bound);
        bytes = rest;
    }
    bounds
}

/// The rank of each value: how many bounds are less.
fn ranks(column: &ArrayRef, bounds: &[&[u8]]) -> Result<Vec<u32>> {
    let rank = |value: &[u8]| bounds.partition_point(|bound| *bound < prefix(value));
    let rows = comparable(column)?;
    Ok(rows.iter().map(|row| u32::try_from(rank(row.data())).unwrap_or(u32::MAX)).collect())
}

/// The place of a point on the curve. Points of neighbouring places differ by one in one coordinate.
fn place(point: &mut [u32]) -> u64 {
    let Some((first, others)) = point.split_first_mut() else { return 0 };
    for bit in (1..BITS).rev().map(|bit| 1_u32 << bit) {
        let lower = bit - 1;
        if *first & bit != 0 {
            *first ^= lower;
        }
        for other in others.iter_mut() {
            if *other & bit != 0 {
                *first ^= lower;
            } else {
                let different = (*first ^ *other) & lower;
                *first ^= different;
                *other ^= different;
            }
        }
    }
    let mut last = *first;
    for other in others.iter_mut() {
        *other ^= last;
        last = *other;
    }
    let set = (1..BITS).map(|bit| 1_u32 << bit).filter(|bit| last & bit != 0);
    let flipped = set.fold(0_u32, |flipped, bit| flipped ^ (bit - 1));
    let mut place = 0_u64;
    for bit in (0..BITS).rev() {
        for coordinate in point.iter() {
            place = (place << 1) | u64::from(((coordinate ^ flipped) >> bit) & 1);
        }
    }
    place
}

/// `(column, its bounds, column, its bounds, …)`.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Place {
    signature: Signature,
}

impl ScalarUDFImpl for Place {
    fn name(&self) -> &str {
        "lake_place_on_curve"
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        Ok(DataType::UInt64)
    }

    fn invoke_with_args(&self, args: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let mut columns = Vec::new();
        for pair in args.args.chunks(2) {
            let [column, ColumnarValue::Scalar(ScalarValue::Binary(Some(bounds)))] = pair else {
                return internal_err!("{} takes columns, each with its bounds", self.name());
            };
            columns.push(ranks(&column.to_array(args.number_rows)?, &from_bytes(bounds))?);
        }
        let mut point = Vec::with_capacity(columns.len());
        let places = (0..args.number_rows).map(|row| {
            point.clear();
            point.extend(columns.iter().filter_map(|ranks| ranks.get(row).copied()));
            place(&mut point)
        });
        Ok(ColumnarValue::Array(Arc::new(UInt64Array::from_iter_values(places))))
    }
}

#[cfg(test)]
mod tests;
