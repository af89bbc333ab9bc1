use arrow::array::{Decimal128Array, Float64Array, Int64Array, NullArray, StringViewArray, StructArray, UInt32Array};
use arrow::datatypes::TimeUnit;
use proptest::prelude::*;

use super::*;

fn batch(column: ArrayRef) -> RecordBatch {
    RecordBatch::try_from_iter([("c", column)]).unwrap()
}

/// The frame, which gives the column back.
fn frame(column: ArrayRef) -> Vec<u8> {
    let (batch, mut frame) = (batch(column), Vec::new());
    Encoder::new().unwrap().encode(&batch, &mut frame).unwrap();
    assert_eq!(Decoder::new().unwrap().decode(&frame, batch.schema_ref()).unwrap(), batch);
    frame
}

fn check_with_slice(column: ArrayRef) {
    frame(column.slice(column.len() / 3, column.len() / 2));
    frame(column);
}

proptest! {
    #[test]
    fn numbers_of_any_range_come_back(values in any::<Vec<Option<i64>>>(), shift in 0_u32..64) {
        let integers: Int64Array = values.iter().map(|value| value.map(|value| value >> shift)).collect();
        for kind in [
            DataType::Boolean, DataType::Int8, DataType::UInt16, DataType::Int32, DataType::Int64, DataType::UInt64,
            DataType::Float32, DataType::Decimal128(38, 2), DataType::Decimal256(60, 2),
            DataType::Timestamp(TimeUnit::Microsecond, None),
        ] {
            check_with_slice(cast(&integers, &kind).unwrap());
        }
    }

    #[test]
    fn strings_come_back(
        words in proptest::collection::vec(any::<Option<String>>(), 1..20),
        picks in proptest::collection::vec(any::<u32>(), 0..200),
    ) {
        let count = u32::try_from(words.len()).unwrap();
        let picks = UInt32Array::from_iter_values(picks.iter().map(|pick| pick % count));
        let views = take(&StringViewArray::from_iter(words), &picks, None).unwrap();
        for kind in [DataType::Utf8View, DataType::Utf8, DataType::LargeUtf8, DataType::Binary, DataType::BinaryView] {
            check_with_slice(cast(views.as_ref(), &kind).unwrap());
        }
        check_with_slice(Arc::new(StructArray::from(batch(views))));
    }
}

#[test]
fn a_symbol_table_gives_back_any_bytes_and_shortens_those_like_its_sample() {
    let sample = b"\0\0late \xff parcels are sent again, ".repeat(100);
    let table = symbols::SymbolTable::train(&sample);
    assert!(table.encode(&sample).len() - table.encode(&[]).len() < sample.len() / 2);
    let mixed: Vec<u8> = sample[..150].iter().copied().chain(0..=u8::MAX).collect();
    for length in 0..=mixed.len() {
        let encoded = table.encode(&mixed[..length]);
        assert_eq!(symbols::decode(&encoded, length).unwrap(), &mixed[..length]);
        assert!(symbols::decode(&encoded[..encoded.len() - 1], length).is_none());
    }
}

#[test]
fn a_column_has_symbols_until_its_strings_change() {
    let mut encoder = Encoder::new().unwrap();
    encoder.codecs.push(StringCodec::Probing { bytes: 1_000_000, zstd_bytes: 450_000 });
    for (words, has_symbols) in [("late parcels are sent again", true), ("NOTHING_OF_THIS_IS_KNOWN", false)] {
        let strings = StringViewArray::from_iter_values((0..2_000).map(|row| format!("{words} {row}")));
        let (batch, mut frame) = (batch(Arc::new(strings)), Vec::new());
        encoder.encode(&batch, &mut frame).unwrap();
        assert_eq!(matches!(encoder.codecs[0], StringCodec::Symbols { .. }), has_symbols);
        assert_eq!(Decoder::new().unwrap().decode(&frame, batch.schema_ref()).unwrap(), batch);
    }
}

#[test]
fn extreme_values_keep_their_bits() {
    frame(Arc::new(Int64Array::from(vec![i64::MIN, i64::MAX, 0, -1])));
    frame(Arc::new(Decimal128Array::from(vec![1 - 10_i128.pow(38), 10_i128.pow(38) - 1, 0])));
    frame(Arc::new(Float64Array::from(vec![-0.0, 0.0, f64::NAN, f64::NEG_INFINITY, f64::MIN_POSITIVE])));
    frame(Arc::new(NullArray::new(3)));
}

#[test]
fn unused_bytes_are_left_out() {
    assert!(frame(Arc::new(Decimal128Array::from_iter_values((0..1_000).map(|row| row % 200 - 100)))).len() < 1_100);
    assert!(
        frame(Arc::new(StringViewArray::from_iter_values((0..1_000).map(|row| (row % 7).to_string())))).len() < 1_100
    );
    let long = (0..10_000_u64).map(|row| format!("{:020}", row.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
    let few: ArrayRef = Arc::new(StringViewArray::from_iter_values(long).slice(5, 10));
    assert_eq!(used_bytes(&batch(few.clone())), 10 * (16 + 20));
    assert!(frame(few.clone()).len() < 300);
    assert!(frame(Arc::new(StructArray::from(batch(few)))).len() < 1_000);
}

#[test]
fn a_frame_that_is_cut_short_is_refused() {
    let column: ArrayRef = Arc::new(StringViewArray::from_iter((0..100).map(|row| (row % 3 > 0).then_some("word"))));
    let (whole, schema) = (frame(column.clone()), batch(column).schema());
    for length in 0..whole.len() {
        assert!(Decoder::new().unwrap().decode(&whole[..length], &schema).is_err(), "{length}");
    }
}
