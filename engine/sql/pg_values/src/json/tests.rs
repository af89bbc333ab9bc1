use crate::cases::{call, check, record};
use crate::{Settings, Type, Value};

fn jsonb(text: &str) -> crate::Result<Value> {
    Value::parse(text, &Type::Jsonb, &Settings::default())
}

#[test]
fn calls_have_the_answers_of_postgres() {
    check(include_str!("cases.txt"));
}

#[test]
fn keys_have_the_order_of_postgres() {
    let ascending = r#"[] null "" "a" "aa" "b" -1 2 10 false true [null] ["a"] [1] [[]] [{}] [0,0] {} {"aa":1} {"b":0} {"b":1}
        {"b":1,"aa":1} {"c":1,"aa":1}"#;
    let key = |text| jsonb(text).unwrap().sort_key().unwrap();
    let keys: Vec<Vec<u8>> = ascending.split_whitespace().map(key).collect();
    assert!(keys.is_sorted_by(|one, other| one < other));
    assert_eq!(key(r#"{"a": [1.0]}"#), key(r#"{"a": [1]}"#));
}

#[test]
fn the_deepest_document_is_usable_and_a_deeper_one_is_refused() {
    let nested = |depth| format!("{}1{}", "[".repeat(depth), "]".repeat(depth));
    let deepest = [jsonb(&nested(256)).unwrap()];
    assert!(deepest[0].sort_key().is_ok());
    assert!(call("jsonb_pretty", &deepest).is_ok() && call("jsonb_strip_nulls", &deepest).is_ok());
    assert_eq!(call("jsonb_contains", &[deepest[0].clone(), deepest[0].clone()]), Ok(true.into()));
    assert_eq!(call("json_build_array", &deepest).unwrap_err().state, "54001");
    assert_eq!(jsonb(&nested(257)).unwrap_err().state, "54001");
    assert_eq!(jsonb(&"{\"a\":".repeat(100_000)).unwrap_err().state, "54001");
}

#[test]
fn rows_are_written_with_the_white_space_of_postgres() {
    let row = |key: &str, value: i32| record([key.into(), value.into()]);
    let rows = [Value::Array(vec![row("b", 1), row("a", 2), row("b", 3)])];
    let text = |name, arguments: &[Value]| call(name, arguments).unwrap().to_text(&Settings::default()).unwrap();
    assert_eq!(text("row_to_json", &[row("a", 1), true.into()]), "{\"f1\":\"a\",\n \"f2\":1}");
    assert_eq!(text("_json_object_agg", &rows), r#"{ "b" : 1, "a" : 2, "b" : 3 }"#);
    assert_eq!(text("_jsonb_object_agg", &rows), r#"{"a": 2, "b": 3}"#);
    let rows = [Value::Array(vec![row("a", 1), Value::Null, row("b", 2)])];
    assert_eq!(text("_json_agg", &rows), "[{\"f1\":\"a\",\"f2\":1}, null, \n {\"f1\":\"b\",\"f2\":2}]");
}
