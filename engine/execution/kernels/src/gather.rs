//! Picks rows from the arrays of a large sort or join. Pure.

use std::hint::black_box;

use arrow::array::{Array, ArrayRef, AsArray};
use arrow::error::Result;

/// Fewer views are in the cache anyway.
const MIN_PREFETCHED_ROWS: usize = 1 << 16;

/// As Arrow's. That branches on each view that it has loaded, and so waits for few at once. Here a loop without
/// branches loads them first.
///
/// # Errors
/// Those of Arrow's.
pub fn interleave(parts: &[&dyn Array], positions: &[(usize, usize)]) -> Result<ArrayRef> {
    let views: Option<Vec<&[u128]>> = parts.iter().map(|part| Some(&part.as_string_view_opt()?.views()[..])).collect();
    if let Some(views) = views.filter(|views| views.iter().map(|own| own.len()).sum::<usize>() >= MIN_PREFETCHED_ROWS) {
        black_box(
            positions.iter().filter_map(|(part, row)| views.get(*part)?.get(*row)).fold(0, |bits, view| bits | view),
        );
    }
    arrow::compute::interleave(parts, positions)
}

#[cfg(test)]
mod tests {
    use arrow::array::StringViewArray;

    use super::*;

    #[test]
    fn rows_are_picked_from_more_views_than_fit_the_cache() {
        let string = |row: usize| (!row.is_multiple_of(7)).then(|| format!("{row:0width$}", width = row % 20));
        let all: StringViewArray = (0..MIN_PREFETCHED_ROWS + 10).map(string).collect();
        let picked = interleave(&[&all.slice(0, 10), &all.slice(10, MIN_PREFETCHED_ROWS)], &[(1, 9), (0, 7), (0, 1)]);
        assert_eq!(*picked.unwrap().as_string_view(), [19, 7, 1].map(string).into_iter().collect::<StringViewArray>());
    }
}
