//! An aggregate of doubles over a frame that moves, in amortised constant time for each row. Pure.
//!
//! Nothing is subtracted when a row leaves. A NaN or an infinity would then stay in all later rows, and so would rounding errors.

use arrow::array::ArrayRef;
use datafusion::common::cast::as_float64_array;
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::Accumulator;

use super::fixed_states::FixedState;

/// The rows of the frame that have no NULL, as a queue of two stacks.
#[derive(Debug)]
pub(super) struct SlidingStates<S, const N: usize> {
    /// For each older row, the state of it and the older rows that came after it. The last one leaves first.
    older: Vec<S>,
    newer: Vec<(f64, f64)>,
    newer_state: S,
    result: fn(&S) -> Option<f64>,
}

impl<S: FixedState<N>, const N: usize> SlidingStates<S, N> {
    pub(super) fn accumulator(result: fn(&S) -> Option<f64>) -> Box<dyn Accumulator> {
        Box::new(Self { older: Vec::new(), newer: Vec::new(), newer_state: S::default(), result })
    }

    fn remove_oldest(&mut self) {
        if self.older.is_empty() {
            self.older.reserve_exact(self.newer.len());
            let mut state = S::default();
            for (first, last) in self.newer.drain(..).rev() {
                state.add(first, last);
                self.older.push(state);
            }
            self.newer_state = S::default();
        }
        self.older.pop();
    }
}

/// The first and the last argument of each row in which none is NULL.
fn valid_rows(columns: &[ArrayRef]) -> Result<impl Iterator<Item = (f64, f64)>> {
    let (Some(first), Some(last)) = (columns.first(), columns.last()) else { return internal_err!("it takes doubles") };
    Ok(as_float64_array(first)?.iter().zip(as_float64_array(last)?.iter()).filter_map(|(first, last)| first.zip(last)))
}

impl<S: FixedState<N>, const N: usize> Accumulator for SlidingStates<S, N> {
    fn update_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        for (first, last) in valid_rows(columns)? {
            self.newer.push((first, last));
            self.newer_state.add(first, last);
        }
        Ok(())
    }

    fn retract_batch(&mut self, columns: &[ArrayRef]) -> Result<()> {
        valid_rows(columns)?.for_each(|_| self.remove_oldest());
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let mut state = self.older.last().copied().unwrap_or_default();
        state.merge(&self.newer_state);
        Ok(ScalarValue::Float64((self.result)(&state)))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        internal_err!("a frame is computed in one place")
    }

    fn merge_batch(&mut self, _: &[ArrayRef]) -> Result<()> {
        internal_err!("a frame is computed in one place")
    }

    fn size(&self) -> usize {
        // Callers reserve memory when rows enter, and the first row that leaves makes a state for each.
        let states = self.older.capacity().max(self.newer.len());
        size_of_val(self) + states * size_of::<S>() + self.newer.capacity() * size_of::<(f64, f64)>()
    }
}
