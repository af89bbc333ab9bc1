use std::sync::Arc;

use arrow::array::{
    BinaryArray, Decimal128Array, Int32Builder, Int64Array, ListBuilder, MapBuilder, StringArray, StringBuilder,
    StructArray, TimestampNanosecondArray, UInt64Array,
};
use arrow::datatypes::Field;
use lake_engine_pg_functions::{arrow_type, build_array};
use lake_pg_values::{Settings, Type as ValueType};

use super::*;

fn zone() -> Zone {
    Zone::default()
}

fn text(column: ArrayRef, row: usize) -> String {
    let mut out = BytesMut::new();
    Cells::of(&column).unwrap().text(row, &zone(), &mut out).unwrap();
    String::from_utf8(out.to_vec()).unwrap()
}

fn binary(column: ArrayRef, row: usize) -> String {
    let mut out = BytesMut::new();
    Cells::of(&column).unwrap().binary(row, &zone(), &mut out).unwrap();
    out.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn texts(items: &[Option<&str>]) -> ArrayRef {
    let mut list = ListBuilder::new(StringBuilder::new());
    list.append_value(items.iter().copied());
    Arc::new(list.finish())
}

// The expected values are those of PostgreSQL 15: the output functions, and the `_send` functions in hexadecimal digits.

#[test]
fn scalars_are_sent_as_postgresql_sends_them() {
    let date: ArrayRef = Arc::new(Date32Array::from(vec![0, -719_163]));
    assert_eq!([binary(date.clone(), 0), binary(date.clone(), 1)], ["ffffd533", "fff4dbf8"]);
    assert_eq!(text(date, 1), "0001-12-31 BC");
    // 2024-02-29 12:34:56.789
    let nanos = TimestampNanosecondArray::from(vec![1_709_210_096_789_000_000]);
    assert_eq!(binary(Arc::new(nanos.clone()), 0), "0002b58341728608");
    assert_eq!(text(Arc::new(nanos.clone()), 0), "2024-02-29 12:34:56.789");
    assert_eq!(text(Arc::new(nanos.with_timezone("UTC")), 0), "2024-02-29 12:34:56.789+00");
    let decimal = Decimal128Array::from(vec![-150]).with_precision_and_scale(12, 2).unwrap();
    assert_eq!(
        (text(Arc::new(decimal.clone()), 0), binary(Arc::new(decimal), 0)),
        ("-1.50".into(), "000200004000000200011388".into())
    );
    let interval = IntervalMonthDayNanoArray::from(vec![IntervalMonthDayNano::new(14, 3, 14_706_500_000_000)]);
    assert_eq!(binary(Arc::new(interval), 0), "000000036c9361a0000000030000000e");
    assert_eq!(text(Arc::new(BinaryArray::from_vec(vec![&b"\x00\xff\x10"[..]])), 0), "\\x00ff10");
    assert_eq!(text(Arc::new(UInt64Array::from(vec![u64::MAX])), 0), "18446744073709551615");
    assert_eq!(text(Arc::new(BooleanArray::from(vec![true])), 0), "t");
}

#[test]
fn arrays_quote_what_would_be_read_otherwise() {
    let items = [
        Some("a"),
        Some("b c"),
        Some("d\"e"),
        Some("f\\g"),
        None,
        Some("NULL"),
        Some(""),
        Some("x,y"),
        Some("{z}"),
        Some("null"),
        Some(" "),
        Some("é"),
        Some("a'b"),
        Some("a\nb"),
    ];
    let expected = "{a,\"b c\",\"d\\\"e\",\"f\\\\g\",NULL,\"NULL\",\"\",\"x,y\",\"{z}\",\"null\",\" \",é,a'b,\"a\nb\"}";
    assert_eq!(text(texts(&items), 0), expected);
    assert_eq!((text(texts(&[]), 0), binary(texts(&[]), 0)), ("{}".into(), "000000000000000000000019".into()));
    let mut numbers = ListBuilder::new(Int32Builder::new());
    numbers.append_value([Some(1), None, Some(3)]);
    let expected = "00000001000000010000001700000003000000010000000400000001ffffffff0000000400000003";
    assert_eq!(binary(Arc::new(numbers.finish()), 0), expected);
}

#[test]
fn structs_maps_and_nested_lists_are_json() {
    let id: ArrayRef = Arc::new(Int64Array::from(vec![1]));
    let name: ArrayRef = Arc::new(StringArray::from(vec!["x\"y\n"]));
    let nothing: ArrayRef = Arc::new(Int64Array::from(vec![None]));
    let at: ArrayRef = Arc::new(TimestampMicrosecondArray::from(vec![1_704_070_923_500_000]).with_timezone("UTC"));
    let ratio: ArrayRef = Arc::new(Float64Array::from(vec![f64::NAN]));
    let field = |name: &str, column: &ArrayRef| Arc::new(Field::new(name, column.data_type().clone(), true));
    let fields = [("a", id), ("b", name), ("e", nothing), ("l", at), ("k", ratio), ("h", texts(&[Some("1"), None]))];
    let row: ArrayRef =
        Arc::new(StructArray::from(fields.map(|(name, column)| (field(name, &column), column)).to_vec()));
    let expected =
        r#"{"a": 1, "b": "x\"y\n", "e": null, "l": "2024-01-01T01:02:03.5+00:00", "k": "NaN", "h": ["1", null]}"#;
    assert_eq!(text(row.clone(), 0), expected);
    assert!(binary(row, 0).starts_with("017b22"));

    let mut map = MapBuilder::new(None, StringBuilder::new(), Int32Builder::new());
    map.keys().append_value("k");
    map.values().append_value(7);
    map.append(true).unwrap();
    assert_eq!(text(Arc::new(map.finish()), 0), r#"{"k": 7}"#);

    let mut nested = ListBuilder::new(ListBuilder::new(Int32Builder::new()));
    nested.values().append_value([Some(1), Some(2)]);
    nested.values().append_value([Some(3)]);
    nested.append(true);
    assert_eq!(text(Arc::new(nested.finish()), 0), "[[1, 2], [3]]");
}

#[test]
fn types_that_arrow_lacks_and_infinities_are_sent_as_postgresql_sends_them() {
    let id = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11";
    let pair = ValueType::Record(vec![("f1".into(), ValueType::Int4), ("f2".into(), ValueType::Text)]);
    for (of, written, sent) in [
        (ValueType::Uuid, id, id.replace('-', "").as_str()),
        (ValueType::Json, "[ ]", "5b205d"),
        (ValueType::Jsonb, "[]", "015b5d"),
        (ValueType::Jsonb.array(), "{1}", "000000010000000000000eda0000000100000001000000020131"),
        (ValueType::Numeric, "NaN", "00000000c0000000"),
        (ValueType::Date, "infinity", "7fffffff"),
        (ValueType::Timestamp, "-infinity", "8000000000000000"),
        (pair, "(1,)", "0000000200000017000000040000000100000019ffffffff"),
    ] {
        let value = Value::parse(written, &of, &Settings::default()).unwrap();
        let column = build_array(vec![value], &arrow_type(&of)).unwrap();
        assert_eq!((text(column.clone(), 0).as_str(), binary(column, 0).as_str()), (written, sent));
    }
}

#[test]
fn a_numeric_without_a_scale_has_no_zeros_at_its_end() {
    let column = Decimal128Array::from(vec![0, 15 * 10_i128.pow(17), 10_i128.pow(20)]);
    let column: ArrayRef = Arc::new(column.with_data_type(UNCONSTRAINED_NUMERIC));
    assert_eq!([0, 1, 2].map(|row| text(column.clone(), row)), ["0", "1.5", "100"]);
}

#[test]
fn a_date_that_the_format_cannot_say_is_refused() {
    let column: ArrayRef = Arc::new(Date32Array::from(vec![i32::MIN + 1]));
    let problem = Cells::of(&column).unwrap().binary(0, &zone(), &mut BytesMut::new()).unwrap_err();
    assert_eq!(problem.state, "22008");
}

#[test]
fn nested_lists_are_sent_with_their_dimensions() {
    let send = |rows: [&[i32]; 2]| {
        let mut lists = ListBuilder::new(ListBuilder::new(Int32Builder::new()));
        rows.iter().for_each(|row| lists.values().append_value(row.iter().copied().map(Some)));
        lists.append(true);
        let (column, mut out): (ArrayRef, _) = (Arc::new(lists.finish()), BytesMut::new());
        let sent = Cells::of(&column).unwrap().declared(Type::INT4_ARRAY).binary(0, &zone(), &mut out);
        sent.map(|()| out.iter().map(|byte| format!("{byte:02x}")).collect::<String>())
    };
    let expected = "0000000200000000000000170000000200000001000000010000000100000004000000010000000400000002";
    assert_eq!(send([&[1], &[2]]).unwrap(), expected);
    assert_eq!(send([&[1], &[2, 3]]).unwrap_err().state, "2202E");
}

#[test]
fn a_numeric_with_very_many_digits_is_sent_in_binary() {
    let mut out = BytesMut::new();
    numeric::write(&format!("1{}", "0".repeat(70_000)), &mut out).unwrap();
    assert_eq!(out[..], [0, 1, 0x44, 0x5c, 0, 0, 0, 0, 0, 1]);
}
