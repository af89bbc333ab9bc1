use crate::cases::{call, check, record};
use crate::{Settings, Type, Value};

#[test]
fn calls_have_the_answers_of_postgres() {
    check(include_str!("cases.txt"));
}

#[test]
fn what_postgres_has_beyond_our_arrays_is_refused() {
    check(
        "::int4[] | text [0:1]={1,2} => error 0A000\n\
         ::int4[] | text {{1},{2}} => error 0A000\n\
         array_fill | int4 1 | int4[] {2,2} => error 0A000\n\
         array_fill | int4 1 | int4[] {2} | int4[] {0} => error 0A000\n\
         array_fill | int4 1 | int4[] {100000000} => error 54000\n\
         generate_series | timestamp 2020-01-01 | timestamp infinity | interval 1 month => error 54000\n\
         generate_series | int8 -9223372036854775808 | int8 9223372036854775807 => error 54000",
    );
}

#[test]
fn a_text_of_many_brackets_is_an_error() {
    assert!(Value::parse(&"{".repeat(100_000), &Type::Int4.array(), &Settings::default()).is_err());
}

#[test]
fn a_record_is_read_as_it_is_written() {
    let settings = Settings::default();
    let of = Type::Record((1..=4).map(|number| (format!("f{number}"), Type::Text)).collect());
    let value = record(["a".into(), Value::Null, "".into(), r#"b "\,"#.into()]);
    let text = r#"(a,,"","b ""\\,")"#;
    assert_eq!(value.to_text(&settings).unwrap(), text);
    assert_eq!(Value::parse(text, &of, &settings).unwrap(), value);
    for malformed in ["a,b,c,d", "(a,b,c)", "(a,b,c,d,e)", "(a,b,c,d) e", "(a,b,c,\"d)"] {
        assert_eq!(Value::parse(malformed, &of, &settings).unwrap_err().state, "22P02", "{malformed}");
    }
}

#[test]
fn string_agg_puts_each_delimiter_before_its_value() {
    let rows = [(None, Some("1")), (Some("a"), Some("2")), (Some("b"), Some("3")), (Some("c"), None)];
    let rows = rows.map(|(value, delimiter)| record([value.into(), delimiter.into()]));
    assert_eq!(call("_string_agg", &[rows.to_vec().into()]), Ok("a3bc".into()));
    assert_eq!(call("_string_agg", &[rows[..1].to_vec().into()]), Ok(Value::Null));
}

#[test]
fn inner_arrays_must_have_one_size() {
    let (one, none) = (Value::Array(vec![1.into()]), Value::Array(Vec::new()));
    let checked = |items: [&Value; 2]| call("_check_rectangular", &[Value::Array(items.map(Value::clone).to_vec())]);
    assert!(checked([&one, &one]).is_ok());
    assert_eq!(checked([&none, &Value::Null]), Ok(none.clone()));
    for ragged in [[&one, &none], [&none, &one], [&one, &Value::Null], [&Value::Null, &one]] {
        assert_eq!(checked(ragged).unwrap_err().state, "2202E");
    }
}
