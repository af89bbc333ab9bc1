use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, Decimal128Array, Int32Array, Int64Array, StringArray, StringViewArray, UInt8Array, UInt64Array,
};
use arrow::buffer::NullBuffer;
use arrow::datatypes::DataType;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::{Strategy, any};
use proptest::sample::select;
use proptest::test_runner::TestRunner;

use super::*;

type Key = (Option<i64>, Option<i128>, Option<&'static str>, Option<u8>);

const TEXTS: [&str; 8] = ["", "\0", "A", "R", "seven b", "eight by", "twelve bytes", "zwölf Bytes"];

fn columns(keys: &[Key]) -> Vec<ArrayRef> {
    vec![
        Arc::new(keys.iter().map(|key| key.0).collect::<Int64Array>()),
        Arc::new(keys.iter().map(|key| key.1).collect::<Decimal128Array>()),
        Arc::new(keys.iter().map(|key| key.2).collect::<StringViewArray>()),
        Arc::new(keys.iter().map(|key| key.3).collect::<UInt8Array>()),
    ]
}

fn groups_of(columns: &[ArrayRef]) -> Groups {
    Groups::new(columns.iter().map(|column| column.data_type().clone()).collect())
}

/// The number of each key, by a search among those before it.
fn searched<T: Copy + PartialEq>(known: &mut Vec<T>, keys: &[T]) -> Vec<usize> {
    let mut numbers = Vec::new();
    for key in keys {
        let number = known.iter().position(|other| other == key).unwrap_or(known.len());
        if number == known.len() {
            known.push(*key);
        }
        numbers.push(number);
    }
    numbers
}

#[test]
fn keys_are_numbered_as_they_come_and_given_back() {
    let key = (
        option::of(select(vec![0_i64, 1, -1, 1000, 1 << 40, i64::MIN, i64::MAX])),
        option::of(select(vec![0_i128, -1, 1 << 63, 1 << 64, -(1 << 64), i128::MIN, i128::MAX])),
        option::of(select(TEXTS.to_vec())),
        option::of(select(vec![0_u8, 255])),
    );
    let checked = TestRunner::deterministic().run(&vec(vec(key, 1..12), 0..8), |batches| {
        let (mut groups, mut known) = (groups_of(&columns(&[])), Vec::<Key>::new());
        // Each batch comes twice, and without its first row.
        for keys in batches.iter().chain(&batches) {
            let sliced: Vec<ArrayRef> = columns(keys).iter().map(|column| column.slice(1, keys.len() - 1)).collect();
            assert_eq!(groups.number(&sliced), Some(searched(&mut known, &keys[1..])));
        }
        assert_eq!(groups.into_columns().unwrap(), columns(&known));
        Ok(())
    });
    checked.unwrap();
}

#[test]
fn a_range_of_keys_grows_in_both_directions() {
    let batches = vec((0_u32..24, vec(any::<i32>(), 0..40)), 1..10);
    let checked = TestRunner::deterministic().run(&batches, |batches| {
        let (mut groups, mut known) = (Groups::new(vec![DataType::Int32]), Vec::<i32>::new());
        for (bits, keys) in batches {
            let keys: Vec<i32> = keys.into_iter().map(|key| key >> (31 - bits)).collect();
            let column: ArrayRef = Arc::new(Int32Array::from(keys.clone()));
            assert_eq!(groups.number(&[column]), Some(searched(&mut known, &keys)));
        }
        let expected: ArrayRef = Arc::new(Int32Array::from(known));
        assert_eq!(groups.into_columns().unwrap(), vec![expected]);
        Ok(())
    });
    checked.unwrap();
}

#[test]
fn long_texts_are_numbered_with_the_short_ones_that_came_before() {
    // The long ones have the same first bytes. Two of them have the same length, and one is the beginning of another.
    let long = ["thirteen byte", "thirteen bytE", "thirteen bytes and some more"];
    let key = (option::of(select(vec![0_i64, 1])), option::of(select([&TEXTS[..], &long[..]].concat())));
    let checked = TestRunner::deterministic().run(&vec(vec(key, 1..8), 0..8), |batches| {
        let (mut groups, mut known) = (groups_of(&columns(&[])), Vec::<Key>::new());
        for pairs in batches.iter().chain(&batches) {
            let keys: Vec<Key> = pairs.iter().map(|pair| (pair.0, None, pair.1, None)).collect();
            let sliced: Vec<ArrayRef> = columns(&keys).iter().map(|column| column.slice(1, keys.len() - 1)).collect();
            assert_eq!(groups.number(&sliced), Some(searched(&mut known, &keys[1..])));
        }
        assert_eq!(groups.into_columns().unwrap(), columns(&known));
        Ok(())
    });
    checked.unwrap();
}

#[test]
fn strings_with_offsets_are_numbered_and_given_back_in_their_type() {
    let column = |strings: &[Option<&str>]| -> ArrayRef { Arc::new(StringArray::from(strings.to_vec())) };
    let (short, long) = (Some("A"), Some("thirteen byte"));
    let mut groups = Groups::new(vec![DataType::Utf8]);
    assert_eq!(groups.number(&[column(&[long, short, None, Some(""), short]).slice(1, 4)]), Some(vec![0, 1, 2, 0]));
    assert_eq!(groups.number(&[column(&[])]), Some(Vec::new()));
    assert_eq!(groups.number(&[column(&[long, None, Some(""), long])]), Some(vec![3, 1, 2, 3]));
    assert_eq!(groups.into_columns().unwrap(), vec![column(&[short, None, Some(""), long])]);
}

#[test]
fn a_string_with_offsets_is_counted_once_for_each_group_that_has_it() {
    let strings = StringArray::from(vec!["x".repeat(1000); 2000]);
    let columns: [ArrayRef; 2] =
        [Arc::new(strings), Arc::new(Int32Array::from_iter_values((0..2000).map(|row| row / 2)))];
    let mut groups = groups_of(&columns);
    for _ in 0..2 {
        groups.number(&columns).unwrap();
        assert!((1_000_000..1_200_000).contains(&groups.bytes()), "{}", groups.bytes());
    }
}

#[test]
fn a_long_text_under_a_null_is_no_key() {
    let texts = StringViewArray::from(vec!["short", "thirteen byte", "a text of sixteen bytes and more"]);
    let hidden = |valid: [bool; 3]| -> ArrayRef {
        let nulls = Some(NullBuffer::from(valid.to_vec()));
        Arc::new(StringViewArray::new(texts.views().clone(), texts.data_buffers().to_vec(), nulls))
    };
    let mut groups = Groups::new(vec![DataType::Utf8View]);
    assert_eq!(groups.number(&[hidden([true, false, false])]), Some(vec![0, 1, 1]));
    assert_eq!(groups.number(&[hidden([true, true, false])]), Some(vec![0, 2, 1]));
}

#[test]
fn too_many_long_texts_are_refused_and_the_groups_stay() {
    let column = |count: usize| -> ArrayRef {
        Arc::new(StringViewArray::from_iter_values((0..count).map(|number| format!("a long text, number {number}"))))
    };
    for (width, count) in [(1, super::texts::MOST_TEXTS + 1), (2, 5000)] {
        let few = vec![column(3); width];
        let mut groups = groups_of(&few);
        assert_eq!(groups.number(&few), Some(vec![0, 1, 2]));
        assert_eq!(groups.number(&vec![column(count); width]), None);
        assert_eq!(groups.into_columns().unwrap(), few);
    }
}

#[test]
fn totals_are_those_of_one_row_after_the_other() {
    let value = any::<i64>().prop_map(|value| if value % 2 == 0 { value % 100 } else { value });
    let checked = TestRunner::deterministic().run(&vec((0_usize..5, value, any::<bool>()), 0..30), |rows| {
        let numbers: Vec<usize> = rows.iter().map(|row| row.0).collect();
        let nulls = NullBuffer::from(rows.iter().map(|row| row.2).collect::<Vec<bool>>());
        let values: ArrayRef = Arc::new(Int64Array::new(rows.iter().map(|row| row.1).collect(), Some(nulls)));
        let own =
            |group: usize| -> Vec<i64> { rows.iter().filter(|row| row.0 == group && row.2).map(|row| row.1).collect() };
        let groups: Vec<Vec<i64>> = (0..6).map(own).collect();
        let counts: Int64Array = groups.iter().map(|own| i64::try_from(own.len()).ok()).collect();
        let some: UInt64Array = groups.iter().map(|own| u64::try_from(own.len()).ok().filter(|n| *n > 0)).collect();
        let sums: Int64Array = groups.iter().map(|own| own.iter().copied().reduce(i64::wrapping_add)).collect();
        let wide: Decimal128Array =
            groups.iter().map(|own| own.iter().copied().map(i128::from).reduce(i128::wrapping_add)).collect();
        let average = Total::Average(wide.data_type().clone());
        let expected: [ArrayRef; 4] = [Arc::new(counts), Arc::new(sums), Arc::new(some), Arc::new(wide)];
        let mut totals = Totals::new(&numbers, 6);
        let found = [Total::Count, Total::Sum(DataType::Int64), average].map(|total| totals.state(&total, &values));
        assert_eq!(found.map(Option::unwrap).concat(), expected.to_vec());
        Ok(())
    });
    checked.unwrap();
}
