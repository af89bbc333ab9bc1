//! Numbers against the answers of PostgreSQL 15. Pure.

use crate::{Numeric, Settings, Type, Value, all_functions, cast};

/// Each line is `signature ; argument ; … => result`, with `NULL`, and `!` before a SQLSTATE. `a::b` is a cast.
pub(crate) fn check(table: &str) {
    for line in table.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (call, expected) = line.rsplit_once(" => ").unwrap();
        let mut cells =
            call.split(" ; ").map(|cell| cell.strip_prefix('\'').map_or(cell, |rest| &rest[..rest.len() - 1]));
        let id = cells.next().unwrap();
        let arguments: Vec<Option<&str>> = cells.map(|cell| (cell != "NULL").then_some(cell)).collect();
        let expected = expected.strip_prefix('\'').map_or(expected, |rest| &rest[..rest.len() - 1]);
        assert_eq!(answer(id, &arguments), expected, "{line}");
    }
}

pub(crate) fn answer(id: &str, arguments: &[Option<&str>]) -> String {
    let settings = Settings::default();
    let parse = |text: &Option<&str>, of: &Type| text.map_or(Ok(Value::Null), |text| Value::parse(text, of, &settings));
    let result = if let Some((from, to)) = id.split_once("::") {
        let value = parse(&arguments[0], &Type::from_name(from).unwrap());
        value.and_then(|value| cast(&value, &Type::from_name(to).unwrap(), None, &settings))
    } else {
        let function = all_functions().find(|function| function.signature.id == id).expect(id);
        let parameters = &function.signature.parameters;
        let types = parameters.iter().chain(parameters.last().into_iter().cycle());
        let values = arguments.iter().zip(types).map(|(text, parameter)| parse(text, &parameter.data_type));
        values.collect::<Result<Vec<_>, _>>().and_then(|values| function.call(&values, &settings))
    };
    match result {
        Ok(Value::Null) => "NULL".to_owned(),
        Ok(value) => value.to_text(&settings).unwrap(),
        Err(error) => format!("!{}", error.state),
    }
}

#[test]
fn keys_of_numerics_are_in_their_order_and_ignore_the_scale() {
    let key = |text: &str| Value::Numeric(Numeric::parse(text).unwrap()).sort_key().unwrap();
    let ascending =
        ["-inf", "-1e50", "-10", "-1.01", "-1", "-0.001", "0", "1e-50", "1", "1.01", "9", "10", "inf", "NaN"];
    assert!(ascending.map(key).is_sorted_by(|one, next| one < next));
    assert_eq!([key("1.500"), key("0.00")], [key("1.5"), key("-0")]);
}

#[test]
fn a_numeric_is_rounded_to_its_column_or_refused() {
    let fit =
        |text, precision, scale| Numeric::parse(text).unwrap().fit(precision, scale).map(|fit| fit.to_string()).ok();
    assert_eq!(fit("-1.005", 3, 2).as_deref(), Some("-1.01"));
    assert_eq!(fit("1250", 2, -2).as_deref(), Some("1300"));
    assert_eq!(fit("0.0012", 2, 4).as_deref(), Some("0.0012"));
    assert_eq!([fit("9.995", 3, 2), fit("0.01", 2, 4), fit("inf", 9, 0)], [None, None, None]);
    assert_eq!(Numeric::parse("-2.5").unwrap().to_scaled(0), Ok(-3));
    assert!(Numeric::parse("1e20").unwrap().to_scaled(18).is_err());
}

#[test]
fn text_forms_are_read_and_written() {
    check(
        r"text::bool ; ' YE ' => t
        text::bool ; of => f
        text::bool ; o => !22P02
        text::int2 ; ' +12 ' => 12
        text::int2 ; 32768 => !22003
        text::int2 ; 99999.5 => !22003
        text::int2 ; 1.0 => !22P02
        text::float8 ; 1e23 => 9.999999999999999e+22
        text::float8 ; 1e15 => 1e+15
        text::float8 ; 123456789012345 => 123456789012345
        text::float8 ; 0.00001 => 1e-05
        text::float8 ; -0 => -0
        text::float8 ; -inf => -Infinity
        text::float8 ; 1e-400 => !22003
        text::float4 ; 1234567 => 1.234567e+06
        text::float4 ; 2097152.25 => 2.0971522e+06
        text::float4 ; 33554448 => 3.3554448e+07
        text::float4 ; 1e39 => !22003
        text::numeric ; -.50 => -0.50
        text::numeric ; 1.5e3 => 1500
        text::numeric ; 15e-45 => 0.000000000000000000000000000000000000000000015
        text::numeric ; 1e131072 => !22003
        text::numeric ; 1e-16384 => !22003
        text::numeric ; 1e => !22P02",
    );
}

#[test]
fn casts_round_by_their_source() {
    check(
        r"float8::int4 ; 2.5 => 2
        float8::int4 ; 2147483647.5 => !22003
        float8::int4 ; NaN => !22003
        numeric::int4 ; 2.5 => 3
        numeric::int4 ; -2.5 => -3
        numeric::int4 ; NaN => !0A000
        float8::numeric ; 0.30000000000000004 => 0.3
        float8::numeric ; 1e20 => 100000000000000000000
        float4::numeric ; 1234567 => 1234570
        float8::float4 ; 1e-60 => !22003",
    );
}

#[test]
fn integers_and_floats_refuse_to_overflow() {
    check(
        r"/(int8, int8) ; -9223372036854775808 ; -1 => !22003
        /(int8, int8) ; -7 ; 2 => -3
        /(int8, int8) ; 1 ; 0 => !22012
        %(int8, int8) ; -9223372036854775808 ; -1 => 0
        <<(int4, int4) ; 1 ; 31 => -2147483648
        <<(int4, int4) ; 1 ; 33 => 2
        lcm(int8, int8) ; -4 ; 6 => 12
        lcm(int8, int8) ; 9223372036854775807 ; 2 => !22003
        *(float4, float4) ; 1e30 ; 1e30 => !22003
        /(float8, float8) ; 1e-300 ; 1e300 => !22003
        /(float8, float8) ; NaN ; 0 => NaN
        power(float8, float8) ; -8 ; 0.5 => !2201F
        power(float8, float8) ; NaN ; 0 => 1
        sind(float8) ; -210 => 0.5
        tand(float8) ; 90 => Infinity
        asinh(float8) ; 1e308 => 709.889355822726",
    );
}

#[test]
fn numerics_have_the_scale_of_their_operation() {
    check(
        r"*(numeric, numeric) ; 1.10 ; 2.0 => 2.200
        *(numeric, numeric) ; 1e30 ; -1e30 => -1000000000000000000000000000000000000000000000000000000000000
        *(numeric, numeric) ; inf ; 0 => NaN
        /(numeric, numeric) ; 1 ; 3 => 0.33333333333333333333
        /(numeric, numeric) ; 10 ; 4 => 2.5000000000000000
        /(numeric, numeric) ; 100000 ; 3 => 33333.333333333333
        /(numeric, numeric) ; 1 ; inf => 0
        /(numeric, numeric) ; inf ; 0 => !22012
        %(numeric, numeric) ; -7.5 ; 2 => -1.5
        round(numeric, int4) ; -1.25 ; 1 => -1.3
        round(numeric, int4) ; 1250 ; -2 => 1300
        round(numeric, int4) ; 1 ; 3 => 1.000
        floor(numeric) ; -0.1 => -1
        sqrt(numeric) ; 2 => 1.414213562373095
        sqrt(numeric) ; 1e10 => 100000.00000000000
        sqrt(numeric) ; -1 => !2201F
        exp(numeric) ; 1 => 2.7182818284590452
        exp(numeric) ; -20 => 0.000000002061153622438558
        exp(numeric) ; 6000 => !22003
        ln(numeric) ; 1.0001 => 0.00009999500033330834
        ln(numeric) ; 1e-30 => -69.077552789821370520539743640531
        ln(numeric) ; 0 => !2201E
        log(numeric, numeric) ; 2 ; 64 => 6.0000000000000000
        log(numeric, numeric) ; 1 ; 2 => !22012
        power(numeric, numeric) ; 2 ; -2 => 0.2500000000000000
        power(numeric, numeric) ; 1.01 ; 365 => 37.7834343328871589
        power(numeric, numeric) ; 2 ; 0.5 => 1.4142135623730950
        power(numeric, numeric) ; -inf ; 3 => -Infinity
        power(numeric, numeric) ; 10 ; 200000 => !22003
        width_bucket(numeric, numeric, numeric, int4) ; 5 ; 10 ; 0 ; 4 => 3
        width_bucket(numeric, numeric, numeric, int4) ; 10 ; 0 ; 10 ; 4 => 5
        width_bucket(numeric, numeric, numeric, int4) ; 1 ; 1 ; 1 ; 4 => !2201G
        pg_size_pretty(int8) ; 10239 => 10239 bytes
        pg_size_pretty(int8) ; 10485248 => 10 MB
        pg_size_bytes(text) ; 1.5 gb => 1610612736
        pg_size_bytes(text) ; 1 B => !22023",
    );
}

#[test]
fn templates_place_digits_and_signs() {
    check(
        r"to_char(numeric, text) ; -1234.567 ; 9G999D99 => -1,234.57
        to_char(numeric, text) ; 0.5 ; 99.99 => '   .50'
        to_char(numeric, text) ; 0.5 ; FM90.90 => 0.50
        to_char(numeric, text) ; 5 ; FM9.99 => 5.
        to_char(numeric, text) ; 100 ; 99.9 => ' ##.#'
        to_char(numeric, text) ; -12 ; 9999PR => '  <12>'
        to_char(numeric, text) ; 12 ; S0999 => +0012
        to_char(numeric, text) ; -12 ; 999MI => ' 12-'
        to_char(numeric, text) ; 22 ; 99th => ' 22nd'
        to_char(numeric, text) ; 1994 ; FMRN => MCMXCIV
        to_char(numeric, text) ; 1.234 ; 9V99 => ' 123'
        to_char(numeric, text) ; 0.000485 ; 9.9EEEE => ' 4.9e-04'
        to_char(numeric, text) ; 1 ; 9.9.9 => !42601
        to_char(float4, text) ; 1234.5678 ; 9999.9999 => ' 1234.57'
        to_number(text, text) ; 12,454.8- ; 99G999D9S => -12454.8
        to_number(text, text) ; <5> ; 9PR => -5
        to_number(text, text) ; $1.239 ; L9.99 => 1.23
        to_number(text, text) ; x ; 9 => !22P02",
    );
}
