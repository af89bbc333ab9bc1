//! Blocks against Arrow's own kernels.

use arrow::array::{Decimal128Array, Int64Array};
use arrow::compute::kernels::cmp;
use arrow::compute::{CastOptions, cast_with_options, concat};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use super::*;

fn config() -> Config {
    Config { cases: 128, rng_seed: RngSeed::Fixed(56), failure_persistence: None, ..Config::default() }
}

/// Numbers that need each width of codes, near each end of their type, with and without NULLs.
fn values() -> impl Strategy<Value = Vec<Option<i64>>> {
    let least = prop::sample::select(vec![i64::MIN, -70_000, -100, 0, i64::MAX - 300]);
    let span = prop::sample::select(vec![0_u64, 5, 255, 256, 65_535, 65_536, 1 << 32, u64::MAX]);
    let steps = prop::collection::vec((any::<u64>(), 0..5_u8), 0..300);
    (least, span, any::<bool>(), steps).prop_map(|(least, span, has_nulls, steps)| {
        let value = |(step, kind): (u64, u8)| match kind {
            0 if has_nulls => None,
            1 => Some(least),
            2 => Some(least.saturating_add_unsigned(span)),
            _ => Some(least.saturating_add_unsigned(step % span.max(1))),
        };
        steps.into_iter().map(value).collect()
    })
}

/// The numbers under every type that has a form of its own, and some that have none. What does not fit is NULL.
fn arrays(values: &[Option<i64>]) -> Vec<ArrayRef> {
    let numbers: ArrayRef = Arc::new(Int64Array::from(values.to_vec()));
    let to = |array: &ArrayRef, kind: DataType| cast_with_options(array, &kind, &CastOptions::default()).unwrap();
    let times = numbers.as_primitive::<Int64Type>().reinterpret_cast::<TimestampMicrosecondType>();
    let far: Decimal128Array = values.iter().map(|value| value.map(|value| i128::from(value) << 40)).collect();
    let texts: StringViewArray = values.iter().map(|value| value.map(|value| format!("{value}"))).collect();
    let texts: ArrayRef = Arc::new(texts);
    vec![
        to(&numbers, DataType::Int8),
        to(&numbers, DataType::Int16),
        to(&numbers, DataType::Int32),
        to(&to(&numbers, DataType::Int32), DataType::Date32),
        to(&numbers, DataType::Decimal128(25, 2)),
        to(&numbers, DataType::Float64),
        to(&texts, DataType::BinaryView),
        Arc::new(times.with_timezone("UTC")),
        Arc::new(far),
        texts,
        numbers,
    ]
}

fn chosen(wanted: &BooleanArray) -> Rows {
    let mut marks = Marks::all(wanted.len());
    marks.keep(wanted.values());
    marks.to_rows()
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn gathered_rows_are_those_that_arrow_filters(values in values(), cut in 0..300_usize, step in 1..9_usize) {
        let wanted = BooleanArray::from((0..values.len()).map(|row| row.is_multiple_of(step)).collect::<Vec<_>>());
        let cut = cut.min(values.len());
        let rest = values.len() - cut;
        for array in arrays(&values) {
            let whole = Block::new(&array).unwrap().gather(&Rows::All(array.len())).unwrap();
            prop_assert_eq!(&whole, &array);
            let first = (Block::new(&array.slice(0, cut)).unwrap(), chosen(&wanted.slice(0, cut)));
            let second = (Block::new(&array.slice(cut, rest)).unwrap(), chosen(&wanted.slice(cut, rest)));
            let found = concat(&[&first.0.gather(&first.1).unwrap(), &second.0.gather(&second.1).unwrap()]).unwrap();
            let expected = filter(&array, &wanted).unwrap();
            prop_assert_eq!(&found, &expected);
        }
    }

    #[test]
    fn long_runs_are_those_that_arrow_filters(values in values(), rows in 250..300_usize, gaps in any::<[usize; 2]>()) {
        let values: Vec<Option<i64>> = values.into_iter().chain([Some(1)]).cycle().take(rows).collect();
        let wanted = BooleanArray::from((0..rows).map(|row| gaps.iter().all(|gap| gap % rows != row)).collect::<Vec<_>>());
        let kept = chosen(&wanted);
        prop_assert!(matches!(kept, Rows::Runs(_)));
        for array in arrays(&values) {
            let found = Block::new(&array).unwrap().gather(&kept).unwrap();
            prop_assert_eq!(&found, &filter(&array, &wanted).unwrap());
        }
    }

    #[test]
    fn a_range_keeps_exactly_its_values(values in values(), ends in any::<[usize; 2]>(), shift in -1..2_i128) {
        prop_assume!(!values.is_empty());
        let [least, most] = ends.map(|end| i128::from(values[end % values.len()].unwrap_or(0)) + shift);
        let block = Block::new(&(Arc::new(Int64Array::from(values.clone())) as ArrayRef)).unwrap();
        let is_within = |value: &Option<i64>| value.is_some_and(|value| (least..=most).contains(&i128::from(value)));
        let expected = chosen(&BooleanArray::from(values.iter().map(is_within).collect::<Vec<_>>()));
        let mut marks = Marks::all(values.len());
        marks.keep_between(&block, least, most);
        prop_assert!(block.may_hold(least, most) || expected.count() == 0);
        prop_assert_eq!(marks.to_rows(), expected);
    }

    #[test]
    fn answers_for_a_dictionary_are_those_for_its_rows(values in values(), row in any::<usize>()) {
        prop_assume!(!values.is_empty());
        for array in arrays(&values) {
            let block = Block::new(&array).unwrap();
            let Some(dictionary) = block.dictionary() else { continue };
            let one = arrow::array::Scalar::new(array.slice(row % array.len(), 1));
            for compare in [cmp::distinct, cmp::not_distinct] {
                let mut marks = Marks::all(array.len());
                marks.keep_entries(&block, &WantedEntries::new(compare(&dictionary, &one).unwrap().values()));
                prop_assert_eq!(marks.to_rows(), chosen(&compare(&array, &one).unwrap()));
            }
        }
    }
}

#[test]
fn close_numbers_and_few_texts_take_a_byte_or_two_for_a_row() {
    let prices: Decimal128Array = (0..8192_i128).map(|row| Some(1_000_000 + row % 200)).collect();
    let texts = |count: usize| -> ArrayRef {
        Arc::new(StringViewArray::from_iter_values((0..8192).map(|row| format!("a longer text {}", row % count))))
    };
    for (array, most) in [(Arc::new(prices) as ArrayRef, 9_000), (texts(7), 10_000), (texts(300), 32_000)] {
        let block = Block::new(&array).unwrap();
        assert!(block.bytes() < most, "{} bytes of {}", block.bytes(), array.data_type());
        assert_eq!(&block.gather(&Rows::All(8192)).unwrap(), &array);
    }
    let one = Block::new(&texts(8192)).unwrap().gather(&Rows::These(vec![5_u32].into())).unwrap();
    assert!(one.get_array_memory_size() < 1_000, "one row holds the texts of all");
}
