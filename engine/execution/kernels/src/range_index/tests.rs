use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, Decimal128Array, Float32Array, Float64Array, Int8Array, Int64Array, StringArray, StringViewArray,
    UInt64Array,
};
use arrow::buffer::BooleanBuffer;
use arrow::datatypes::DataType;
use proptest::prelude::*;

use super::ranks::{common_prefix, has_ranks, ranks};
use super::*;
use crate::join_pairs::RightMarks;

type Point = (u64, i64, i64);

fn points(rows: &[Point]) -> Points {
    Points {
        hashes: rows.iter().map(|row| row.0).collect(),
        firsts: rows.iter().map(|row| row.1).collect(),
        seconds: rows.iter().map(|row| row.2).collect(),
    }
}

/// Most second ranks are high, so that whole blocks fail.
fn point() -> impl Strategy<Value = Point> {
    let second = prop_oneof![1 => Just(i64::MIN), 2 => 0_i64..50, 200 => 50_i64..60, 1 => Just(i64::MAX)];
    (0_u64..2, 0_i64..100, second)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_search_gives_what_a_loop_over_all_pairs_gives(
        left in prop::collection::vec(point(), 0..1500),
        right in prop::sample::select(vec![0..12_usize, 0..12, 0..12, 250..520]).prop_flat_map(|rows| {
            // Many rows find few each, or the test would be slow.
            let seconds = if rows.start > 0 { -1_i64..50 } else { -1..61 };
            prop::collection::vec((0_u64..3, -1_i64..101, seconds), rows)
        }),
        max_pairs in 1_usize..200,
    ) {
        let nulls = NullBuffer::new(BooleanBuffer::collect_bool(left.len(), |row| row % 7 != 3));
        let passes_filter = |row: u32| row.is_multiple_of(3);
        let mut expected = Vec::new();
        for (right_row, other) in (0_u32..).zip(&right) {
            let is_match = |(row, one): &(u32, &Point)| {
                row % 7 != 3 && passes_filter(*row) && one.0 == other.0 && one.1 <= other.1 && one.2 <= other.2
            };
            let before = expected.len();
            expected.extend((0_u32..).zip(&left).filter(is_match).map(|(row, _)| (Some(row), right_row)));
            if expected.len() == before {
                expected.push((None, right_row));
            }
        }
        let index = RangeIndex::new(&points(&left), Some(&nulls));
        let (mut search, mut found) = (Search::new(points(&right)), Vec::new());
        let mut marks = RightMarks::new(right.len());
        while let Some(pairs) = search.advance(&index, max_pairs) {
            let is_kept: BooleanBuffer = pairs.left.values().iter().copied().map(passes_filter).collect();
            let matches = pairs.filter(&is_kept);
            marks.mark(&matches);
            let rows = marks.with_unmatched(matches);
            prop_assert!(rows.left.len() <= max_pairs);
            found.extend(rows.left.iter().zip(rows.right.values().iter().copied()));
        }
        prop_assert_eq!(found, expected);
    }

    #[test]
    fn ranks_of_strings_keep_their_order_with_any_prefix(
        mut strings in prop::collection::vec("[\\x00aé]{0,12}", 0..40),
        prefix in "[\\x00aé]{0,3}",
    ) {
        strings.sort();
        let strings: ArrayRef = Arc::new(StringViewArray::from_iter_values(strings));
        prop_assert!(ranks(&strings, prefix.as_bytes()).unwrap().is_sorted());
    }
}

#[test]
fn short_ranges_behind_a_long_one_are_skipped_in_blocks() {
    let ranges: Vec<Point> = (0..10_000).map(|low| (0, low, if low == 0 { i64::MIN } else { -low })).collect();
    let index = RangeIndex::new(&points(&ranges), None);
    assert_eq!([17, 32, 256, 4096].map(|position| index.failing_run(position, -9_999)), [1, 16, 256, 4096]);
}

#[test]
fn ascending_values_have_ascending_ranks() {
    let arrays: [ArrayRef; 7] = [
        Arc::new(Int8Array::from(vec![i8::MIN, -1, 0, i8::MAX])),
        Arc::new(Int64Array::from(vec![9, i64::MIN, -1, 0, i64::MAX, 9]).slice(1, 4)),
        Arc::new(UInt64Array::from(vec![0, 1, 1 << 63, u64::MAX])),
        Arc::new(Float32Array::from(vec![-f32::NAN, f32::NEG_INFINITY, -1.5, 0.0, 1e-40, f32::INFINITY, f32::NAN])),
        Arc::new(Float64Array::from(vec![-f64::NAN, f64::NEG_INFINITY, -1.5, 0.0, 1e-320, f64::INFINITY, f64::NAN])),
        Arc::new(Decimal128Array::from(vec![i128::MIN, -1 << 70, -1, 0, 1, 1 << 70, i128::MAX])),
        Arc::new(StringArray::from(vec!["customer number 1", "customer number 10", "customer number 2"])),
    ];
    for values in arrays {
        let found = ranks(&values, &common_prefix(&values)).unwrap();
        assert!(has_ranks(values.data_type()) && found.len() == values.len(), "{values:?}");
        assert!(found.is_sorted_by(|one, next| one < next), "{values:?}");
    }
    let zeros: ArrayRef = Arc::new(Float64Array::from(vec![-0.0, 0.0]));
    assert_eq!(ranks(&zeros, &[]), Some(vec![0, 0]));
    assert!(!has_ranks(&DataType::Boolean));
}

#[test]
fn rows_per_key_are_estimated_from_a_sample() {
    for (keys, expected) in [(100_000, 0..=1), (3_000, 25..=45), (3, 1_000..=100_000)] {
        let hashes: Vec<u64> = (0..100_000_u64).map(|row| (row % keys).wrapping_mul(0x9e37_79b9_7f4a_7c15)).collect();
        let mut count = KeyCount::new(hashes.len());
        count.add(&hashes, None);
        assert!(expected.contains(&count.rows_per_key()), "{keys}: {}", count.rows_per_key());
    }
}
