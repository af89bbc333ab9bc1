use std::collections::BTreeMap;

use arrow::array::{AsArray, BooleanArray, Date32Array, Float64Array, Int64Array, StringViewArray};
use arrow::datatypes::UInt64Type;
use proptest::prelude::*;

use super::*;

#[test]
fn neighbours_on_the_curve_differ_by_one_in_one_column() {
    // All points of two columns, and of four columns the corner that the curve goes through first.
    for (columns, side) in [(1, 256_u32), (2, 256), (4, 8)] {
        let count = side.pow(columns);
        let point = |number: u32| (0..columns).map(|column| number / side.pow(column) % side).collect::<Vec<_>>();
        let placed = (0..count).map(|number| (place(&mut point(number)), point(number)));
        let placed: BTreeMap<u64, Vec<u32>> = placed.collect();
        assert!(placed.keys().copied().eq(0..u64::from(count)), "{columns} columns");
        let points: Vec<&Vec<u32>> = placed.values().collect();
        for pair in points.windows(2) {
            let steps: u32 = pair[0].iter().zip(pair[1]).map(|(one, other)| one.abs_diff(*other)).sum();
            assert_eq!(steps, 1, "{pair:?}");
        }
    }
}

fn sampled(columns: &[ArrayRef]) -> (RecordBatch, Sample) {
    let named = columns.iter().enumerate().map(|(number, column)| (format!("c{number}"), column.clone(), true));
    let rows = RecordBatch::try_from_iter_with_nullable(named).unwrap();
    let mut sample = Sample::new(columns.len(), 1);
    sample.look(&rows).unwrap();
    (rows, sample)
}

/// The places of rows with these columns, of which all are in the sample.
fn placed(columns: &[ArrayRef]) -> Option<Vec<u64>> {
    let (rows, sample) = sampled(columns);
    let positions: Vec<usize> = (0..columns.len()).collect();
    let places = places(sample, &positions, &rows.schema(), Arc::default()).unwrap()?;
    let found = places.evaluate(&rows).unwrap().into_array(rows.num_rows()).unwrap();
    Some(found.as_primitive::<UInt64Type>().values().to_vec())
}

#[test]
fn one_column_of_any_type_is_in_its_own_order_with_null_first() {
    let columns: [ArrayRef; 5] = [
        Arc::new(Int64Array::from(vec![None, Some(i64::MIN), Some(-1), Some(0), Some(i64::MAX)])),
        Arc::new(Float64Array::from(vec![None, Some(-1.5), Some(0.0), Some(1e300), Some(f64::NAN)])),
        Arc::new(StringViewArray::from(vec![None, Some(""), Some("a"), Some("ab"), Some("ß")])),
        Arc::new(Date32Array::from(vec![None, Some(-5), Some(0), Some(3), Some(20_000)])),
        Arc::new(BooleanArray::from(vec![None, None, Some(false), Some(false), Some(true)])),
    ];
    for column in columns {
        let places = placed(std::slice::from_ref(&column)).unwrap();
        assert!(places.is_sorted() && places.first() < places.last(), "{column:?}: {places:?}");
    }
}

#[test]
fn a_column_with_one_value_changes_nothing() {
    let numbers: ArrayRef = Arc::new(Int64Array::from_iter_values(0..1000));
    let same: ArrayRef = Arc::new(Int64Array::from(vec![7; 1000]));
    let nulls: ArrayRef = Arc::new(Int64Array::from(vec![None; 1000]));
    assert_eq!(placed(&[same.clone(), numbers.clone(), nulls.clone()]), placed(&[numbers]));
    assert_eq!(placed(&[same, nulls]), None);
}

#[test]
fn most_rows_in_one_value_leave_the_others_apart() {
    let skewed: ArrayRef = Arc::new(Int64Array::from_iter_values((0..1000).map(|row| if row < 900 { 0 } else { row })));
    let places = placed(&[skewed]).unwrap();
    let different: std::collections::BTreeSet<&u64> = places.iter().collect();
    // A tenth of the rows has a tenth of the ranks.
    assert!((20..=30).contains(&different.len()), "{different:?}");
}

#[test]
fn a_sample_has_its_share_of_rows_whatever_their_batches_are() {
    let rows = |first: i64, last: i64| {
        let numbers: ArrayRef = Arc::new(Int64Array::from_iter_values(first..last));
        RecordBatch::try_from_iter([("n", numbers)]).unwrap()
    };
    let (mut one, mut many) = (Sample::new(1, 10), Sample::new(1, 10));
    one.look(&rows(0, 1000)).unwrap();
    for first in (0..1000).step_by(8) {
        many.look(&rows(first, first + 8)).unwrap();
    }
    assert_eq!((one.columns[0].len(), &one.columns), (100, &many.columns));
}

fn values() -> impl Strategy<Value = Vec<Vec<u8>>> {
    proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..=PREFIX), 0..400)
}

proptest! {
    #[test]
    fn bounds_survive_their_way_through_a_plan(values in values()) {
        let bounds = bounds(values);
        let bytes = to_bytes(&bounds);
        let back = from_bytes(&bytes);
        prop_assert!(back.iter().copied().eq(bounds.iter().map(Vec::as_slice)), "{back:?}");
    }
}
