//! Bitmaps of numbers below 32,768, which can be put together and counted later. Pure.

use std::iter::repeat;
use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::cast::{as_binary_view_array, as_int64_array};
use datafusion::common::{ScalarValue, exec_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};

use super::aggregate::{Aggregate, gives};
use crate::arguments::{Kind, takes};

/// How long a bitmap is.
const BYTES: usize = 4096;

/// What a bitmap is made of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Input {
    Positions,
    Bitmaps,
}

pub(super) fn all() -> [Arc<AggregateUDF>; 3] {
    let (positions, bitmaps) = (&[Kind::Long], &[Kind::Binary]);
    [
        bitmap("bitmap_construct_agg", positions, Input::Positions, 0, |one, other| one | other),
        bitmap("bitmap_or_agg", bitmaps, Input::Bitmaps, 0, |one, other| one | other),
        bitmap("bitmap_and_agg", bitmaps, Input::Bitmaps, u8::MAX, |one, other| one & other),
    ]
}

/// `empty` is a byte without any row, and `join` makes one of two.
fn bitmap(names: &str, kinds: &'static [Kind], input: Input, empty: u8, join: fn(u8, u8) -> u8) -> Arc<AggregateUDF> {
    let start = move |_: AccumulatorArgs<'_>| -> Result<Box<dyn Accumulator>> {
        Ok(Box::new(Bitmap { bytes: vec![empty; BYTES], input, join }))
    };
    Aggregate::new(names, takes(1, kinds), gives(DataType::Binary), |_| vec![DataType::Binary], start)
        .with_empty(move |_| Ok(ScalarValue::Binary(Some(vec![empty; BYTES]))))
        .build()
}

#[derive(Debug)]
struct Bitmap {
    bytes: Vec<u8>,
    input: Input,
    join: fn(u8, u8) -> u8,
}

impl Accumulator for Bitmap {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        if self.input == Input::Bitmaps {
            return self.merge_batch(values);
        }
        let [positions] = values else { return internal_err!("a bitmap is made of one column") };
        for position in as_int64_array(positions)?.iter().flatten() {
            let place = usize::try_from(position).unwrap_or(usize::MAX);
            let Some(byte) = self.bytes.get_mut(place / 8) else {
                return exec_err!("a bitmap has no position {position}: write bitmap_bit_position(number)");
            };
            *byte |= 1 << (place % 8);
        }
        Ok(())
    }

    /// What a shorter one lacks is 0.
    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let [bitmaps] = states else { return internal_err!("a bitmap is one column") };
        for bitmap in as_binary_view_array(&cast(bitmaps, &DataType::BinaryView)?)?.iter().flatten() {
            for (byte, other) in self.bytes.iter_mut().zip(bitmap.iter().copied().chain(repeat(0))) {
                *byte = (self.join)(*byte, other);
            }
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.evaluate()?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        Ok(ScalarValue::Binary(Some(self.bytes.clone())))
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.bytes.capacity()
    }
}
