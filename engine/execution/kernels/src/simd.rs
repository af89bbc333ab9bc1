//! Vector instructions that are chosen at run time. Pure.

/// `$body`, compiled once for each level of instructions, and run at the highest one that this processor has.
///
/// Only what is inlined gets these instructions, so write the loop within `$body`. That is a closure: `return` and `?` end it alone.
macro_rules! vectorize {
    ($body:expr) => {
        fearless_simd::dispatch!(fearless_simd::Level::new(), _ => $body)
    };
}

pub(crate) use vectorize;

/// The least and the greatest value. Processors without SSE 4.2 cannot compare vectors of 64-bit integers.
pub(crate) fn bounds<T: Copy + Ord>(values: &[T]) -> Option<(T, T)> {
    let first = *values.first()?;
    Some(vectorize!(values.iter().fold((first, first), |(least, most), value| (least.min(*value), most.max(*value)))))
}
