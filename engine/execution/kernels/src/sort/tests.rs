use std::sync::Arc;

use arrow::array::{
    BooleanArray, Decimal128Array, Float32Array, Float64Array, Int8Array, Int64Array, StringArray, StringViewArray,
    UInt64Array,
};
use arrow::compute::{LexicographicalComparator, SortColumn, nullif};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

const ROWS: usize = 300;

fn column() -> impl Strategy<Value = ArrayRef> {
    fn of<T: std::fmt::Debug, A: arrow::array::Array + From<Vec<T>> + 'static>(
        values: impl Strategy<Value = T> + 'static,
    ) -> BoxedStrategy<ArrayRef> {
        prop::collection::vec(values, ROWS).prop_map(|values| Arc::new(A::from(values)) as ArrayRef).boxed()
    }
    let extremes = prop::sample::select(vec![i64::MIN, -1, 0, 1, i64::MAX]);
    let floats = prop::sample::select(vec![-f64::NAN, f64::NEG_INFINITY, -1.5, -0.0, 0.0, 1e-320, 1.5, f64::NAN]);
    let values = prop_oneof![
        of::<_, Int64Array>(extremes),
        of::<_, Int64Array>((-2..3_i64).prop_map(|value| value * 4096 + 7)),
        of::<_, Int64Array>(Just(5)),
        of::<_, Int8Array>(any::<i8>()),
        of::<_, UInt64Array>(prop_oneof![0..2_u64, any::<u64>()]),
        of::<_, Float64Array>(floats),
        of::<_, Float32Array>(prop_oneof![Just(-0.0), Just(f32::NAN), any::<f32>()]),
        of::<_, BooleanArray>(any::<bool>()),
        of::<_, Decimal128Array>(prop_oneof![300 => -2..2_i128, 1 => any::<i128>()]),
        of::<_, StringViewArray>("(a{40}|a{75})?[ab\\x00]{0,2}"),
        of::<_, StringArray>("(a{40}|a{75})?[ab\\x00]{0,2}"),
    ];
    // The values stay in place below NULL.
    let nulls = prop::sample::select(vec![0.0, 0.01, 0.5]);
    let nulls = nulls.prop_flat_map(|share| prop::collection::vec(prop::bool::weighted(share), ROWS));
    (values, nulls).prop_map(|(values, nulls)| nullif(&values, &BooleanArray::from(nulls)).unwrap())
}

fn sorted(keys: &[(ArrayRef, SortOptions)], rows: usize, batch_rows: usize) -> Vec<usize> {
    let mut sort = SortKeys::new(keys.iter().map(|key| key.1).collect());
    for start in (0..rows).step_by(batch_rows) {
        let batch: Vec<ArrayRef> = keys.iter().map(|key| key.0.slice(start, batch_rows.min(rows - start))).collect();
        sort.add(&batch, &[]).unwrap();
    }
    sort.sort().unwrap().positions(0..rows).into_iter().map(|(batch, row)| batch * batch_rows + row).collect()
}

fn sorted_by_arrow(keys: &[(ArrayRef, SortOptions)], rows: usize) -> Vec<usize> {
    let keys: Vec<_> = keys.iter().map(|key| SortColumn { values: key.0.clone(), options: Some(key.1) }).collect();
    let (comparator, mut order) = (LexicographicalComparator::try_new(&keys).unwrap(), Vec::from_iter(0..rows));
    order.sort_by(|one, other| comparator.compare(*one, *other));
    order
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(49), ..ProptestConfig::default() })]

    #[test]
    fn rows_are_in_the_order_of_a_stable_sort(
        keys in prop::collection::vec((column(), any::<bool>(), any::<bool>()), 1..5),
        rows in 0..=ROWS,
        batch_rows in 1..90_usize,
    ) {
        let keys = keys.into_iter().map(|(values, descending, nulls_first)| (values, SortOptions { descending, nulls_first }));
        let keys: Vec<_> = keys.collect();
        prop_assert_eq!(sorted(&keys, rows, batch_rows), sorted_by_arrow(&keys, rows));
    }
}

#[test]
fn strings_are_sorted_when_they_become_too_many_to_rank() {
    let rows = 70_000;
    for padding in ["", " of more than twelve bytes"] {
        let strings = StringViewArray::from_iter_values((0..rows).map(|row| format!("{}{padding}", row * 7919 % rows)));
        let keys = [(Arc::new(strings) as ArrayRef, SortOptions::default())];
        assert_eq!(sorted(&keys, rows, 8192), sorted_by_arrow(&keys, rows));
    }
}

#[test]
fn many_rows_with_a_short_key_are_in_the_order_of_a_stable_sort() {
    let rows = radix::MIN_ENTRIES + 5;
    let numbers: Int64Array =
        (0_i64..).take(rows).map(|row| (row % 13 > 0).then_some(row * 7919 % 50_021 - 9)).collect();
    let keys = [(Arc::new(numbers) as ArrayRef, SortOptions { descending: true, nulls_first: false })];
    assert!(sorted(&keys, rows, 8192) == sorted_by_arrow(&keys, rows));
}

#[test]
fn numbers_are_packed_and_only_computed_ones_are_counted() {
    let rows = 50_000;
    let columns: [ArrayRef; 2] =
        [Arc::new(Int64Array::from(vec![7; rows])), Arc::new(Float64Array::from(vec![1.5; rows]))];
    let bytes = |held: &[ArrayRef]| {
        let mut keys = SortKeys::new(vec![SortOptions::default(); 2]);
        keys.add(&columns, held).unwrap();
        assert!(matches!(keys.form, Form::Packed { .. }));
        keys.bytes()
    };
    assert!(bytes(&columns[..1]) >= bytes(&columns) + 8 * rows);
}

#[test]
fn repeated_strings_are_packed_and_the_room_to_encode_them_is_counted() {
    let columns = |rows: usize, amount: i128| -> [ArrayRef; 2] {
        let strings = StringViewArray::from_iter_values((0..rows).map(|row| format!("{:0100}", row % 9)));
        [Arc::new(strings), Arc::new(Decimal128Array::from(vec![amount; rows]))]
    };
    let (many, last) = (columns(10_000, 1), columns(1, 1 << 70));
    let mut keys = SortKeys::new(vec![SortOptions::default(); 2]);
    keys.add(&many, &many).unwrap();
    assert!(matches!(keys.form, Form::Packed { .. }));
    let before = keys.bytes();
    keys.add(&last, &last).unwrap();
    assert!(matches!(keys.form, Form::Encoded(_)));
    assert!(keys.bytes() < before + before / 4, "from {before} to {} bytes", keys.bytes());
}
