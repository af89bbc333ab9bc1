use super::{check, check_errors, check_expressions};

#[tokio::test]
async fn days_are_taken_apart_and_moved() {
    check(
        "UTC",
        &[
            ("year", &["DATE '2026-01-30'"], "2026"),
            ("year", &["'2026-1-5'"], "2026"),
            ("year", &["NULL"], "NULL"),
            ("quarter", &["DATE '2026-04-01'"], "2"),
            ("month", &["TIMESTAMP '2026-01-30 10:00:00'"], "1"),
            ("day", &["DATE '2026-01-30'"], "30"),
            ("dayofyear", &["DATE '2024-12-31'"], "366"),
            ("dayofweek", &["DATE '2026-01-30'"], "6"),
            ("weekday", &["DATE '2026-01-30'"], "4"),
            ("weekofyear", &["DATE '2024-02-29'"], "9"),
            ("monthname", &["DATE '2026-01-30'"], "Jan"),
            ("dayname", &["DATE '2026-01-30'"], "Fri"),
            ("date_add", &["DATE '2026-01-30'", "2"], "2026-02-01"),
            ("dateadd", &["'2026-01-30'", "-30"], "2025-12-31"),
            ("date_add", &["DATE '2026-01-30'", "NULL"], "NULL"),
            ("date_sub", &["DATE '2026-03-01'", "1"], "2026-02-28"),
            ("datediff", &["DATE '2026-02-02'", "DATE '2026-01-30'"], "3"),
            ("datediff", &["'2009-07-30'", "'2009-07-31 23:00:00'"], "-1"),
            ("timestampdiff", &["'MONTH'", "DATE '2026-01-31'", "DATE '2026-02-28'"], "0"),
            ("timestampdiff", &["'DAY'", "'2026-01-02 12:00:00'", "'2026-01-01'"], "-1"),
            ("timestampadd", &["'QUARTER'", "1", "DATE '2026-11-30'"], "2027-02-28 00:00:00"),
            ("timestampadd", &["'MINUTE'", "-1", "DATE '2026-01-01'"], "2025-12-31 23:59:00"),
            ("add_months", &["DATE '2026-01-31'", "1"], "2026-02-28"),
            ("add_months", &["DATE '2026-02-28'", "1"], "2026-03-28"),
            ("add_months", &["DATE '2024-02-29'", "-12"], "2023-02-28"),
            ("last_day", &["DATE '2024-02-01'"], "2024-02-29"),
            ("last_day", &["DATE '2025-12-31'"], "2025-12-31"),
            ("next_day", &["DATE '2015-07-27'", "'Sun'"], "2015-08-02"),
            ("next_day", &["DATE '2015-07-27'", "'MO'"], "2015-08-03"),
            ("trunc", &["DATE '2026-05-20'", "'MM'"], "2026-05-01"),
            ("trunc", &["DATE '2026-05-20'", "'quarter'"], "2026-04-01"),
            ("trunc", &["DATE '2026-05-20'", "'week'"], "2026-05-18"),
            ("trunc", &["DATE '2026-05-20'", "'year'"], "2026-01-01"),
            ("trunc", &["DATE '2026-05-20'", "'hour'"], "NULL"),
            ("make_date", &["2024", "2", "29"], "2024-02-29"),
            ("unix_date", &["DATE '1970-01-02'"], "1"),
            ("date_from_unix_date", &["-1"], "1969-12-31"),
        ],
    )
    .await;
    check_expressions(&[
        ("date_part('second', TIMESTAMP '2019-10-01 00:00:01.000001')", "1.000001"),
        ("date_format(DATE '2026-01-01' + make_interval(0, 1, 0, 1), 'yyyy-MM-dd')", "2026-02-02"),
        ("typeof(make_dt_interval(1, 12))", "interval"),
    ])
    .await;
}

#[tokio::test]
async fn months_between_counts_31sts_of_a_month() {
    check(
        "UTC",
        &[
            ("months_between", &["DATE '2026-03-31'", "DATE '2026-02-28'"], "1.0"),
            ("months_between", &["'1997-02-28 10:30:00'", "'1996-10-30'"], "3.94959677"),
            ("months_between", &["'1996-10-30'", "'1997-02-28 10:30:00'"], "-3.94959677"),
            ("months_between", &["'1997-02-28 10:30:00'", "'1996-10-30'", "false"], "3.9495967741935485"),
        ],
    )
    .await;
}

#[tokio::test]
async fn texts_are_dates_by_a_pattern_or_as_casts_read_them() {
    check(
        "UTC",
        &[
            ("to_date", &["'2026-1-5'"], "2026-01-05"),
            ("to_date", &["'1997-02-28 10:30:00'"], "1997-02-28"),
            ("to_date", &["'31/12/2025'", "'dd/MM/yyyy'"], "2025-12-31"),
            ("to_date", &["'5 Jan 26'", "'d MMM yy'"], "2026-01-05"),
            ("to_date", &["'20260105'", "'yyyyMMdd'"], "2026-01-05"),
            ("to_date", &["TIMESTAMP '2026-01-05 23:00:00'"], "2026-01-05"),
            ("to_date", &["NULL"], "NULL"),
            ("try_to_date", &["'2026-02-30'"], "NULL"),
            ("try_to_date", &["'1/2/2026'", "'dd/MM/yyyy'"], "NULL"),
        ],
    )
    .await;
    check_errors(&[
        ("to_date('2026-02-30')", "2026-02-30"),
        ("to_date('1/2/2026', 'dd/MM/yyyy')", "try_to_date"),
        ("to_date('2026-01-05', 'YYYY-MM-dd')", "yyyy"),
        ("next_day(DATE '2026-01-05', 'soon')", "soon"),
        ("make_date(2026, 2, 30)", "2026-2-30"),
        ("year(true)", "a date"),
        ("year(DATE '2026-01-05', 1)", "expected 1, found 2"),
    ])
    .await;
}
