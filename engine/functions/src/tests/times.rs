use super::{check, check_errors};

#[tokio::test]
async fn times_are_written_by_patterns() {
    check(
        "UTC",
        &[
            ("date_format", &["DATE '2026-01-05'", "'yyyy-MM'"], "2026-01"),
            ("date_format", &["'2015-04-08 13:08:15'", "'yy=MM=dd HH=mm=ss'"], "15=04=08 13=08=15"),
            ("date_format", &["'2026-01-05 00:08:05.25'", "'d.M.y h:m:s a SSS'"], "5.1.2026 12:8:5 AM 250"),
            ("date_format", &["'2026-01-05 13:08:05'", "'EEEE, d MMMM; EEE MMM'"], "Monday, 5 January; Mon Jan"),
            ("date_format", &["'2026-01-05 13:08:05'", "'k K D Q ''o''''clock'' [XXX]'"], "13 1 5 1 o'clock Z"),
            ("date_format", &["'2026-01-05 13:08:05'", "'Z O xxx VV'"], "+0000 GMT +00:00 UTC"),
            ("date_format", &["NULL", "'yyyy'"], "NULL"),
            ("from_unixtime", &["0"], "1970-01-01 00:00:00"),
            ("from_unixtime", &["86400", "'yyyyMMdd'"], "19700102"),
        ],
    )
    .await;
    check_errors(&[
        ("date_format(DATE '2026-01-05', 'YYYY')", "yyyy"),
        ("date_format(DATE '2026-01-05', 'yyyy-MM-ddTHH')", "'T'"),
        ("date_format(DATE '2026-01-05', 'yyyy [MM')", "']'"),
    ])
    .await;
}

#[tokio::test]
async fn texts_are_times_by_a_pattern_or_as_casts_read_them() {
    check(
        "UTC",
        &[
            ("to_timestamp", &["'2026-01-01 12:00:00'"], "2026-01-01 12:00:00"),
            ("to_timestamp", &["'2026-1-5T8:30'"], "2026-01-05 08:30:00"),
            ("to_timestamp", &["'2026-01-01 12:00:00.123456789+01:00'"], "2026-01-01 11:00:00.123456"),
            ("to_timestamp", &["'2026-01-01 12:00:00 Europe/Berlin'"], "2026-01-01 11:00:00"),
            ("to_timestamp", &["'31.12.2025 23:59'", "'dd.MM.yyyy HH:mm'"], "2025-12-31 23:59:00"),
            ("to_timestamp", &["'1/31/2026 1:05 pm'", "'M/d/yyyy h:mm a'"], "2026-01-31 13:05:00"),
            (
                "to_timestamp",
                &["'2026-01-31T13:05:07.25-05:30'", "'yyyy-MM-dd''T''HH:mm:ss[.SSS][XXX]'"],
                "2026-01-31 18:35:07.250",
            ),
            ("to_timestamp", &["'12:30'", "'HH:mm'"], "1970-01-01 12:30:00"),
            ("to_timestamp", &["DATE '2026-01-05'"], "2026-01-05 00:00:00"),
            ("to_timestamp_ntz", &["'2026-01-05 10:00:00'"], "2026-01-05T10:00:00"),
            ("try_to_timestamp", &["'soon'"], "NULL"),
            ("try_to_timestamp", &["'2026-01-05'", "'dd.MM.yyyy'"], "NULL"),
            ("unix_timestamp", &["'2026-01-01 00:00:00'"], "1767225600"),
            ("unix_timestamp", &["'2015-04-08'", "'yyyy-MM-dd'"], "1428451200"),
            ("unix_timestamp", &["TIMESTAMP '1970-01-01 00:00:01'"], "1"),
        ],
    )
    .await;
    check_errors(&[("to_timestamp('soon')", "try_to_timestamp"), ("unix_timestamp('2026-01-01')", "2026-01-01")]).await;
}

#[tokio::test]
async fn times_are_cut_and_counted() {
    check(
        "UTC",
        &[
            ("hour", &["'2015-04-08 13:08:15'"], "13"),
            ("minute", &["'2015-04-08 13:08:15'"], "8"),
            ("second", &["'2015-04-08 13:08:15'"], "15"),
            ("hour", &["DATE '2015-04-08'"], "0"),
            ("date_trunc", &["'month'", "DATE '2026-01-30'"], "2026-01-01 00:00:00"),
            ("date_trunc", &["'HOUR'", "'2026-01-30 10:59:59'"], "2026-01-30 10:00:00"),
            ("date_trunc", &["'week'", "'2026-01-30 10:59:59'"], "2026-01-26 00:00:00"),
            ("date_trunc", &["'fortnight'", "'2026-01-30 10:59:59'"], "NULL"),
            ("timestamp_seconds", &["1230219000"], "2008-12-25 15:30:00"),
            ("timestamp_seconds", &["1230219000.123"], "2008-12-25 15:30:00.123"),
            ("timestamp_millis", &["1230219000123"], "2008-12-25 15:30:00.123"),
            ("timestamp_micros", &["1230219000123123"], "2008-12-25 15:30:00.123123"),
            ("unix_seconds", &["'1970-01-01 00:00:01.5'"], "1"),
            ("unix_millis", &["'1970-01-01 00:00:01.5'"], "1500"),
            ("unix_micros", &["'1970-01-01 00:00:01.5'"], "1500000"),
            ("from_utc_timestamp", &["'1997-02-28 10:30:00'", "'PST'"], "1997-02-28 02:30:00"),
            ("from_utc_timestamp", &["'1997-02-28 10:30:00'", "'JST'"], "1997-02-28 19:30:00"),
            ("to_utc_timestamp", &["'1997-02-28 10:30:00'", "'Europe/Berlin'"], "1997-02-28 09:30:00"),
            ("make_timestamp", &["2014", "12", "28", "6", "30", "45.887"], "2014-12-28 06:30:45.887"),
            ("make_timestamp", &["2014", "12", "28", "6", "30", "45.887", "'CET'"], "2014-12-28 05:30:45.887"),
        ],
    )
    .await;
    check_errors(&[
        ("from_utc_timestamp('1997-02-28', 'Mars/Base')", "Mars/Base"),
        ("timestamp_millis(9223372036854775807)", "out of range"),
    ])
    .await;
}

#[tokio::test]
async fn clocks_are_those_of_the_session() {
    check(
        "Europe/Berlin",
        &[
            ("hour", &["to_timestamp('2026-07-01 12:00:00Z')"], "14"),
            ("date_format", &["to_timestamp('2026-07-01 12:00:00Z')", "'HH:mm XXX VV'"], "14:00 +02:00 Europe/Berlin"),
            ("to_date", &["to_timestamp('2026-07-01 23:00:00Z')"], "2026-07-02"),
            ("date_trunc", &["'day'", "to_timestamp('2026-07-01 23:00:00Z')"], "2026-07-01 22:00:00"),
            ("unix_timestamp", &["'1970-01-01 01:00:00'"], "0"),
            ("from_unixtime", &["0"], "1970-01-01 01:00:00"),
            // Clocks go from 2 to 3, and in autumn show the hour after 2 twice.
            ("to_timestamp", &["'2026-03-29 02:30:00'"], "2026-03-29 01:30:00"),
            ("to_timestamp", &["'2026-10-25 02:30:00'"], "2026-10-25 00:30:00"),
            ("timestampdiff", &["'HOUR'", "'2026-03-29 00:00:00'", "'2026-03-29 12:00:00'"], "12"),
            ("current_timezone", &[], "Europe/Berlin"),
        ],
    )
    .await;
}
