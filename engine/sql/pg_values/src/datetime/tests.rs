//! Each line of a table is a function, its arguments, and the result or the SQLSTATE that PostgreSQL 15 gives.

use super::write_iso;
use crate::zone::Zone;
use crate::{Function, Modifier, Result, Settings, Type, Value, cast, functions_named};

#[test]
fn dates_and_times_are_read_in_their_usual_forms() {
    check(
        "America/New_York",
        "
        read(date) | 2024-02-29 +01 => 2024-02-29
        read(date) | 2023-02-29 => 22008
        read(date) | January 8, 99 BC => 0099-01-08 BC
        read(date) | 1/18/99 => 1999-01-18
        read(date) | 18/1/1999 => 22008
        read(date) | 08-Jan-1999 => 1999-01-08
        read(date) | 1999.008 => 1999-01-08
        read(date) | J2451187 => 1999-01-08
        read(date) | 5874898-01-01 => 22008
        read(date) | 2024-02 => 22007
        read(time) | 12:30 am => 00:30:00
        read(time) | T040506.5-08 => 04:05:06.5
        read(time) | 24:00:00 => 24:00:00
        read(time) | 04:05 Europe/Berlin => 22007
        read(timestamp) | 20240229T235960 => 2024-03-01 00:00:00
        read(timestamp) | -infinity => -infinity
        read(timestamp) | 4714-11-23 BC => 22008
        read(timestamptz) | 2024-02-29T10:00:00.1234567Z => 2024-02-29 05:00:00.123457-05
        read(timestamptz) | Mon Feb 10 17:32:01 1997 PST => 1997-02-10 20:32:01-05
        read(timestamptz) | 2024-07-01 12:00 europe/berlin => 2024-07-01 06:00:00-04
        read(timestamptz) | 2024-07-01 12:00 GMT+8 => 2024-07-01 16:00:00-04
        read(timestamptz) | 2024-07-01 12:00+16 => 22009
        read(timestamptz) | 2024-07-01 12:00 Mars/Olympus => 22023
        read(timestamptz) | epoch => 1969-12-31 19:00:00-05
        json(timestamptz) | 2024-07-01 12:00:00.5 => 2024-07-01T12:00:00.5-04:00
        json(timestamp) | 0044-03-15 12:00 BC => 0044-03-15T12:00:00 BC
        ",
    );
}

#[test]
fn zones_decide_skipped_repeated_and_distant_times() {
    check(
        "America/New_York",
        "
        read(timestamptz) | 2024-03-10 02:30 => 2024-03-10 03:30:00-04
        read(timestamptz) | 2024-11-03 01:30 => 2024-11-03 01:30:00-05
        read(timestamptz) | 1800-01-01 00:00 => 1800-01-01 00:00:00-04:56:02
        read(timestamptz) | 2400-03-12 12:00 => 2400-03-12 12:00:00-04
        read(timestamptz) | 2400-03-11 12:00 => 2400-03-11 12:00:00-05
        +(timestamptz, interval) | 2024-03-09 12:00 | 1 day => 2024-03-10 12:00:00-04
        +(timestamptz, interval) | 2024-03-09 12:00 | 24 hours => 2024-03-10 13:00:00-04
        date_trunc(text, timestamptz) | hour | 2024-11-03 01:30-04 => 2024-11-03 01:00:00-04
        date_trunc(text, timestamptz) | day | 2024-11-03 12:00 => 2024-11-03 00:00:00-04
        date_trunc(text, timestamptz, text) | day | 2024-11-03 12:00 | Asia/Tokyo => 2024-11-03 10:00:00-05
        timezone(text, timestamptz) | +03:00 | 2024-01-01 12:00Z => 2024-01-01 09:00:00
        timezone(text, timestamp) | AAA5BBB | 2024-07-01 12:00 => 2024-07-01 12:00:00-04
        timezone(text, timestamp) | MSK | 2012-07-01 12:00 => 2012-07-01 04:00:00-04
        timezone(interval, timestamptz) | 03:00 | 2024-01-01 12:00Z => 2024-01-01 15:00:00
        make_timestamptz(int4, int4, int4, int4, int4, float8, text) | 2024 | 1 | 1 | 12 | 0 | 0 | +3 => 2024-01-01 04:00:00-05
        cast(timestamptz, date) | 2024-01-01 03:00Z => 2023-12-31
        ",
    );
}

#[test]
fn intervals_are_read_in_words_and_in_both_standards() {
    check(
        "UTC",
        "
        read(interval) | 1 month - 1 day => 1 mon -1 days
        read(interval) | @ 1.5 years 2.5 weeks ago => -1 years -6 mons -17 days -12:00:00
        read(interval) | -1-2 +3 -4:05:06.7 => -1 years -2 mons +3 days -04:05:06.7
        read(interval) | -1 day 2 hours => -1 days +02:00:00
        read(interval) | 1d2h3m => 1 day 02:03:00
        read(interval) | 0 => 00:00:00
        read(interval) | P1Y2M3DT4H5M6.5S => 1 year 2 mons 3 days 04:05:06.5
        read(interval) | P0001-02-03T04:05:06 => 1 year 2 mons 3 days 04:05:06
        read(interval) | 1 day 1 day => 22007
        read(interval) | 2147483648 days => 22015
        read(interval) | 178956971 years => 22008
        read(interval) | -9223372036854775808 us => -2562047788:00:54.775808
        cast(text, interval) | 1 | 2 | 2 => 1 day
        cast(text, interval) | 1 2 | 2 | 3 => 1 day 02:00:00
        cast(text, interval) | 1:30 | 4 | 5 => 00:01:30
        cast(text, interval) | 1 day 2:03:04 | 3 | 4 => 1 day 02:03:00
        ",
    );
}

#[test]
fn arithmetic_carries_and_rounds() {
    check(
        "UTC",
        "
        +(date, interval) | 2024-01-31 | 1 month => 2024-02-29 00:00:00
        +(date, int4) | 5874897-12-31 | 1 => 22008
        -(date, date) | infinity | 2024-01-01 => 22008
        -(time, interval) | 01:00 | 1 day 2 hours => 23:00:00
        -(timestamp, timestamp) | 2024-01-01 | 2024-03-01 12:00 => -60 days -12:00:00
        *(interval, float8) | 1 month 1 day 1 hour | 0.3 => 9 days 07:30:00
        *(interval, float8) | 1 day | NaN => 22008
        /(interval, float8) | 1 month | 7 => 4 days 06:51:25.6896
        /(interval, float8) | 1 month | 0 => 22012
        age(timestamp, timestamp) | 2024-03-01 | 2023-01-31 12:00 => 1 year 1 mon 12:00:00
        age(timestamp, timestamp) | 2023-01-31 12:00 | 2024-03-01 => -1 years -1 mons -12:00:00
        justify_interval(interval) | 1 month -1 hour => 29 days 23:00:00
        justify_days(interval) | -65 days => -2 mons -5 days
        cast(timestamp, timestamp) | 1999-01-01 00:00:00.5 | 0 => 1999-01-01 00:00:00
        cast(timestamp, timestamp) | 2001-01-01 00:00:00.5 | 0 => 2001-01-01 00:00:01
        overlaps(time, time, time, interval) | 03:00 | 01:00 | 02:00 | NULL => t
        overlaps(time, time, time, time) | 01:00 | 02:00 | 02:00 | 03:00 => f
        overlaps(time, time, time, time) | 01:00 | NULL | 02:00 | 03:00 => NULL
        make_date(int4, int4, int4) | -44 | 3 | 15 => 0044-03-15 BC
        make_time(int4, int4, float8) | 24 | 0 | 0.1 => 22008
        make_interval(int4, int4, int4, int4, int4, int4, float8) | 1 | 2 | 3 | 4 | 5 | 6 | 7.5 => 1 year 2 mons 25 days 05:06:07.5
        to_timestamp(float8) | 1700000000.25 => 2023-11-14 22:13:20.25+00
        ",
    );
}

#[test]
fn fields_are_extracted_and_cut() {
    check(
        "Asia/Kolkata",
        "
        extract(text, timestamp) | second | 2024-01-01 10:20:30.5 => 30.500000
        extract(text, timestamp) | milliseconds | 2024-01-01 10:20:30.5 => 30500.000
        extract(text, timestamp) | julian | 2024-01-01 10:20:30.5 => 2460311.43090856481481481481
        extract(text, timestamp) | timezone | 2024-01-01 => 0A000
        extract(text, timestamp) | year | -infinity => -Infinity
        extract(text, timestamp) | month | infinity => NULL
        extract(text, timestamptz) | timezone_minute | 2024-01-01 => 30
        extract(text, date) | epoch | 2024-01-01 => 1704067200
        extract(text, date) | week | 2021-01-03 => 53
        extract(text, date) | century | 0001-12-31 BC => -1
        extract(text, date) | hour | 2024-01-01 => 0A000
        extract(text, time) | fortnight | 10:00 => 22023
        extract(text, interval) | epoch | 1 year 1 month 1 day 1.5 s => 34236001.500000
        date_part(text, date) | hour | 2024-01-01 => 0
        date_trunc(text, timestamp) | week | 2021-01-03 10:00 => 2020-12-28 00:00:00
        date_trunc(text, timestamp) | century | 2000-12-31 => 1901-01-01 00:00:00
        date_trunc(text, interval) | quarter | 17 months 3 days => 1 year 3 mons
        date_bin(interval, timestamp, timestamp) | 15 min | 1999-12-31 23:50 | 2000-01-01 => 1999-12-31 23:45:00
        date_bin(interval, timestamp, timestamp) | 1 month | 1999-12-31 | 2000-01-01 => 0A000
        ",
    );
}

#[test]
fn patterns_write_and_read() {
    check(
        "Europe/Berlin",
        r#"
        to_char(timestamptz, text) | 2024-07-01 15:04:05.678 | YYYY-MM-DD"T"HH24:MI:SS.MS TZ OF => 2024-07-01T15:04:05.678 CEST +02
        to_char(timestamp, text) | 2024-07-01 15:04 | Day, FMMonth FMDDth HH:MI p.m. => Monday   , July 1st 03:04 p.m.
        to_char(timestamp, text) | 2021-01-03 | IYYY-IW-ID DDD Q RM J CC Y,YYY TMDay => 2020-53-7 003 1 I    2459218 21 2,021 Sunday
        to_char(timestamp, text) | infinity | YYYY => NULL
        to_char(interval, text) | 14 months -100:02:03 | YY MM HH24:MI:SS => 01 02 -100:-02:-03
        to_char(interval, text) | 1 day | Day => 22007
        to_date(text, text) | 20240229 | YYYYMMDD => 2024-02-29
        to_date(text, text) | 5  dec/69 | DD Mon YY => 2069-12-05
        to_date(text, text) | 2020-53-7 | IYYY-IW-ID => 2021-01-03
        to_date(text, text) | 2023 366 | YYYY DDD => 22008
        to_date(text, text) | 2024 10 | IYYY MM => 22007
        to_date(text, text) | 2000   JUN | FXYYYY MON => 22007
        to_timestamp(text, text) | 2024-07-01 12:04 am -03:30 | YYYY-MM-DD HH:MI am TZH:TZM => 2024-07-01 05:34:00+02
        to_timestamp(text, text) | 2024 12.3 | YYYY SS.MS => 2024-01-01 00:00:12.3+01
        to_timestamp(text, text) | 2024 12.36 | YYYY SS.FF1 => 2024-01-01 00:00:12.4+01
        to_timestamp(text, text) | 13:00 | HH:MI => 22007
        to_timestamp(text, text) | 2024 CET | YYYY TZ => 0A000
        "#,
    );
}

#[test]
fn today_needs_the_start_of_the_transaction() {
    let settings = Settings { zone: Zone::from_setting("-05:00").unwrap(), now: Some(3_600_000_000) };
    assert_eq!(Value::parse("today", &Type::Date, &settings), Ok(Value::Date(-1)));
    assert_eq!(Value::parse("tomorrow 01:00", &Type::Timestamp, &settings), Ok(Value::Timestamp(3_600_000_000)));
    assert_eq!(Value::parse("now", &Type::TimestampTz, &settings), Ok(Value::TimestampTz(3_600_000_000)));
    assert_eq!(Value::parse("today", &Type::Date, &Settings::default()).unwrap_err().state, "0A000");
}

#[test]
fn extreme_arguments_give_a_result_or_an_error() {
    let settings = Settings { zone: Zone::from_setting("Pacific/Apia").unwrap(), now: None };
    let interval = |months, micros| Value::Interval(crate::Interval { months, days: months, micros });
    let extremes = |of: &Type| match of {
        Type::Date => [i32::MIN + 1, i32::MAX - 1].map(Value::Date).to_vec(),
        Type::Time => [0, 86_400_000_000].map(Value::Time).to_vec(),
        Type::Timestamp => [i64::MIN + 1, i64::MAX - 1].map(Value::Timestamp).to_vec(),
        Type::TimestampTz => [i64::MIN + 1, i64::MAX - 1].map(Value::TimestampTz).to_vec(),
        Type::Interval => vec![interval(i32::MIN, i64::MIN), interval(i32::MAX, i64::MAX), interval(0, i64::MAX)],
        Type::Float8 => [f64::MIN, 1e-300, 1.0].map(Value::Float8).to_vec(),
        Type::Text => {
            ["julian", "epoch", "week", "IYYY IW J DDD", "CC", "2147483647 2147483647"].map(Value::from).to_vec()
        }
        _ => [i32::MIN, 1, i32::MAX].map(Value::from).to_vec(),
    };
    for function in super::functions() {
        let mut calls = vec![Vec::new()];
        for parameter in &function.signature.parameters {
            let with = |value: Value| calls.iter().map(move |call| [call.clone(), vec![value.clone()]].concat());
            calls = extremes(&parameter.data_type).into_iter().flat_map(with).collect();
        }
        for arguments in calls {
            let text = function.call(&arguments, &settings).and_then(|value| value.to_text(&settings));
            assert!(!text.is_err_and(|error| error.state == "XX000"), "{} {arguments:?}", function.signature.id);
        }
    }
}

fn check(zone: &str, table: &str) {
    for (call, expected) in table.trim().lines().map(|line| line.trim().split_once(" => ").unwrap()) {
        let found = evaluate(zone, call).unwrap_or_else(|error| error.state.to_owned());
        assert_eq!(found, expected, "{call}");
    }
}

/// Besides functions there are `read`, `json`, and `cast`, whose further arguments are a precision or two fields.
fn evaluate(zone: &str, call: &str) -> Result<String> {
    let settings = Settings { zone: Zone::from_setting(zone)?, now: None };
    let (id, texts) = call.split_once(" | ").unwrap();
    let texts: Vec<&str> = texts.split(" | ").collect();
    let (name, types) = id.trim_end_matches(')').split_once('(').unwrap();
    let types: Vec<Type> = types.split(", ").map(|name| Type::from_name(name).unwrap()).collect();
    let read =
        |at: usize| if texts[at] == "NULL" { Ok(Value::Null) } else { Value::parse(texts[at], &types[at], &settings) };
    let value = match name {
        "read" => read(0)?,
        "json" => {
            let mut text = String::new();
            write_iso(&read(0)?, settings.zone, &mut text);
            text.into()
        }
        "cast" => {
            let modifier = match texts[1..].iter().map(|text| text.parse().unwrap()).collect::<Vec<u8>>()[..] {
                [digits] => Some(Modifier::Precision(digits)),
                [first, last] => Some(Modifier::Fields { first, last, precision: None }),
                _ => None,
            };
            cast(&read(0)?, &types[1], modifier, &settings)?
        }
        _ => {
            let fits = |function: &&Function| function.signature.parameters.iter().map(|own| &own.data_type).eq(&types);
            let arguments = (0..texts.len()).map(read).collect::<Result<Vec<_>>>()?;
            functions_named(name).iter().find(fits).unwrap().call(&arguments, &settings)?
        }
    };
    if value.is_null() { Ok("NULL".to_owned()) } else { value.to_text(&settings) }
}
