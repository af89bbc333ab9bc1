//! The scanner gives what readers by `serde_json` give, also for damaged texts.

use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, MapBuilder, StringArray, StringBuilder};
use arrow::datatypes::Field;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{ColumnarValue, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use crate::function::function;
use crate::json::{all, gives_schema, path, takes_schema};

mod plain_columns;
mod plain_paths;

/// With blanks between them.
const KEYS: &str = r#""a" "a" "a" "a" "b" "b" "b" "c" "\u0061" "" "ä" "a_long_key_of_a_member" "\ud800" 'b' a"#;
const SCALARS: &str = r#"null null true false 0 -0 1 -7 300 0.0 -0.0 0.50 12.5 100.00 0.001 0.0009 0.000 9999999.5 10000000.5 1e3
    1.5E-7 2E+2 1e999 1e-999 0.1234567890123456789 999999999999999999 9223372036854775808 123456789012345678901234567890 007 NaN
    -Infinity "" "x" "12.5" "NaN" "null" "2026-01-05" "2026-01-05T10:00:00Z" "Qf8=" "größer_als_ein_Wort" "a\"b\\" "\/\b\f\n\r\t"
    "\u00e4\u0000" "\ud83d\ude00" "\ud83d" "\ude00x" "\ud83d\u0041" "{[,:]}" 'x' '"'"#;
const PATHS: &str = "$ $.a $.b $.c $.ä $[''] $.a.a $.a.b $.b.a.b $[0] $[1] $[*] $.a[0] $.a[2] $.a[*] $.a[1].a $.a[*].b $[*].a \
    $[*][*] $[*][1] $[0][*] $[*].a[*] $.a_long_key_of_a_member a $.";
const SCHEMAS: [&str; 18] = [
    "a STRING, b BIGINT, c BOOLEAN",
    "c DOUBLE, b DECIMAL(10, 2), a TINYINT",
    "a DATE, b TIMESTAMP, c BINARY",
    "a TIMESTAMP_NTZ, b VARIANT, c FLOAT",
    "a DECIMAL(38, 10), _corrupt_record STRING",
    "a STRUCT<a: STRING, b: INT>, b ARRAY<STRING>, _corrupt_record STRING",
    "a ARRAY<STRUCT<a: ARRAY<DOUBLE>, b: STRING>>, b MAP<STRING, STRING>",
    "a MAP<STRING, STRUCT<a: STRING>>, b STRUCT<a: STRUCT<b: STRING>>",
    "a STRUCT<a: STRING>, a MAP<STRING, STRING>, a ARRAY<STRING>, a STRING",
    "a STRUCT<>",
    "ARRAY<STRING>",
    "ARRAY<DECIMAL(5, 1)>",
    "ARRAY<ARRAY<BIGINT>>",
    "ARRAY<STRUCT<a: STRING, b: ARRAY<STRING>>>",
    "ARRAY<VARIANT>",
    "MAP<STRING, DOUBLE>",
    "MAP<STRING, MAP<STRING, ARRAY<STRING>>>",
    "VARIANT",
];
const OPTIONS: [(&str, &str); 4] = [
    ("mode", "PERMISSIVE"),
    ("mode", "FAILFAST"),
    ("allowUnquotedFieldNames", "true"),
    ("allowNumericLeadingZeros", "true"),
];

fn word(words: &'static str) -> impl Strategy<Value = String> {
    select(words.split_whitespace().collect::<Vec<_>>()).prop_map(str::to_owned)
}

fn padded(token: impl Strategy<Value = String>) -> impl Strategy<Value = String> {
    (token, select(vec!["", "", "", " ", "\r\n\t"])).prop_map(|(token, blank)| format!("{blank}{token}{blank}"))
}

fn object(value: impl Strategy<Value = String>) -> impl Strategy<Value = String> {
    let member = (padded(word(KEYS)), padded(value)).prop_map(|(key, value)| format!("{key}:{value}"));
    vec(member, 0..4).prop_map(|members| format!("{{{}}}", members.join(",")))
}

fn value() -> BoxedStrategy<String> {
    let scalar = prop_oneof![3 => word(SCALARS), 1 => "-?(0|[1-9][0-9]{0,8})\\.0{0,4}[0-9]{1,9}0{0,2}"];
    let nested = scalar.prop_recursive(3, 16, 3, |inner| {
        prop_oneof![object(inner.clone()), vec(padded(inner), 0..4).prop_map(|items| format!("[{}]", items.join(",")))]
    });
    nested.boxed()
}

/// Texts of which some have a character more, less or changed, or end early.
fn texts() -> impl Strategy<Value = Vec<Option<String>>> {
    let characters: Vec<char> = "{}[],:\"\\' -+.0eEu\n\u{1f}\u{7f}\u{a0}".chars().collect();
    let text = padded(prop_oneof![object(value()), value()]);
    let damaged = (text, 0..16, any::<Index>(), select(characters)).prop_map(|(text, damage, at, character)| {
        let mut text: Vec<char> = text.chars().collect();
        let at = at.index(text.len());
        match damage {
            0 => text.insert(at, character),
            1 => text[at] = character,
            2 => _ = text.remove(at),
            3 => text.truncate(at),
            4 => text.push(character),
            5 => return None,
            _ => {}
        }
        Some(text.into_iter().collect::<String>())
    });
    vec(damaged, 1..12)
}

fn named(name: &str) -> Arc<ScalarUDF> {
    all().into_iter().find(|function| function.aliases()[0] == name).unwrap()
}

fn constant(text: &str) -> ColumnarValue {
    ColumnarValue::Scalar(ScalarValue::from(text))
}

fn column(texts: &[Option<String>]) -> ColumnarValue {
    ColumnarValue::Array(Arc::new(StringArray::from(texts.to_vec())))
}

/// The result for a column of texts and further arguments, or the message of the error.
fn invoke(function: &ScalarUDF, texts: &[Option<String>], others: &[ColumnarValue]) -> Result<ArrayRef, String> {
    let args: Vec<ColumnarValue> = std::iter::once(column(texts)).chain(others.iter().cloned()).collect();
    let arg_fields: Vec<_> = args.iter().map(|value| Arc::new(Field::new("a", value.data_type(), true))).collect();
    let constants: Vec<Option<&ScalarValue>> =
        args.iter().map(|value| if let ColumnarValue::Scalar(value) = value { Some(value) } else { None }).collect();
    let fields = ReturnFieldArgs { arg_fields: &arg_fields, scalar_arguments: &constants };
    let return_field = function.return_field_from_args(fields).unwrap();
    let call =
        ScalarFunctionArgs { args, arg_fields, number_rows: texts.len(), return_field, config_options: Arc::default() };
    function.invoke_with_args(call).and_then(|value| value.into_array(texts.len())).map_err(|error| error.to_string())
}

fn plainly_found(json: Option<&str>, path: &str) -> Option<String> {
    let mut text = String::new();
    plain_paths::write_found(json?, &path::steps(path)?, &mut text).map(|()| text)
}

fn check_paths(texts: &[Option<String>], paths: &[&str]) {
    let constants: Vec<ColumnarValue> = paths.iter().map(|path| constant(path)).collect();
    let (one, together) = (named("get_json_object"), invoke(&named("get_json_objects"), texts, &constants).unwrap());
    for (path, shared) in paths.iter().zip(together.as_struct().columns()) {
        let expected: StringArray = texts.iter().map(|json| plainly_found(json.as_deref(), path)).collect();
        assert_eq!(shared.as_string::<i32>(), &expected, "{path} among {paths:?}");
        assert_eq!(invoke(&one, texts, &[constant(path)]).unwrap().as_string::<i32>(), &expected, "{path}");
    }
    let of_row = |row: usize| paths[row / 2 % paths.len()];
    let changing: Vec<Option<String>> = (0..texts.len()).map(|row| Some(of_row(row).to_owned())).collect();
    let expected: StringArray =
        texts.iter().enumerate().map(|(row, json)| plainly_found(json.as_deref(), of_row(row))).collect();
    assert_eq!(invoke(&one, texts, &[column(&changing)]).unwrap().as_string::<i32>(), &expected, "{paths:?}");
}

fn check_schemas(texts: &[Option<String>], (option, setting): (&str, &str)) {
    let mut options = MapBuilder::new(None, StringBuilder::new(), StringBuilder::new());
    options.keys().append_value(option);
    options.values().append_value(setting);
    options.append(true).unwrap();
    let options = ColumnarValue::Scalar(ScalarValue::Map(Arc::new(options.finish())));
    let plain = function("from_json", takes_schema, gives_schema, plain_columns::from_json);
    let ours = named("from_json");
    for schema in SCHEMAS {
        let others = [constant(schema), options.clone()];
        assert_eq!(invoke(&ours, texts, &others), invoke(&plain, texts, &others), "{schema}");
    }
}

fn check_tuples(texts: &[Option<String>]) {
    let keys = ["b", "a", "ä", "", "a"];
    let found = invoke(&named("json_tuple"), texts, &keys.map(constant)).unwrap();
    for (key, column) in keys.iter().zip(found.as_struct().columns()) {
        let expected: StringArray = texts.iter().map(|json| plain_paths::member(json.as_deref()?, key)).collect();
        assert_eq!(column.as_string::<i32>(), &expected, "{key}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1500, rng_seed: RngSeed::Fixed(49), ..ProptestConfig::default() })]

    #[test]
    fn paths_find_the_same_alone_and_together(texts in texts(), paths in vec(word(PATHS), 1..8)) {
        check_paths(&texts, &paths.iter().map(String::as_str).collect::<Vec<_>>());
    }

    #[test]
    fn columns_are_those_of_the_plain_reader(texts in texts(), option in select(OPTIONS.to_vec())) {
        check_schemas(&texts, option);
    }

    #[test]
    fn tuples_are_those_of_a_tree(texts in texts()) {
        check_tuples(&texts);
    }
}

#[test]
fn each_scalar_is_read_alike_in_each_place_of_a_long_batch() {
    let places = ["#", "[#]", "[[#],[1,#]]", r#"{"a":#,"b":#,"c":#}"#, r#"{"a":[{"a":[#],"b":#}],"b":{"a":{"b":#}}}"#];
    let fill = |scalar| places.map(|place| Some(place.replace('#', scalar)));
    let texts: Vec<Option<String>> = SCALARS.split_whitespace().flat_map(fill).collect();
    let texts = [texts.as_slice(); 3].concat();
    check_paths(&texts, &PATHS.split_whitespace().collect::<Vec<_>>());
    check_schemas(&texts, OPTIONS[0]);
    check_tuples(&texts);
}

#[test]
fn deep_values_and_long_numbers_have_the_limits_of_the_plain_readers() {
    let deep = [99, 126, 127, 128, 50_000].map(|depth| format!("{}1{}", "[".repeat(depth), "]".repeat(depth)));
    let long = [300, 308, 309, 400].map(|digits| "9".repeat(digits));
    let texts: Vec<Option<String>> =
        deep.iter().chain(&long).map(|value| Some(format!(r#"{{"a":1,"b":{value},"d":{value}}}"#))).collect();
    check_paths(&texts, &["$.a", "$.b[0][*]", &format!("${}", ".a".repeat(50_000))]);
    check_paths(&[Some("[".repeat(1_000_000))], &[&format!("${}", "[0]".repeat(1_000_000))]);
    check_schemas(&texts, OPTIONS[0]);
    check_tuples(&texts);
}
