use super::{check, check_errors, check_expressions};

#[tokio::test]
async fn numbers_are_rounded_by_their_digits() {
    check(
        "UTC",
        &[
            ("round", &["2.5"], "3.0"),
            ("round", &["-2.5"], "-3.0"),
            ("round", &["2.675", "2"], "2.68"),
            ("round", &["12345.678", "-2"], "12300.0"),
            ("round", &["25", "-1"], "30"),
            ("round", &["1.5", "NULL::INT"], "NULL"),
            ("bround", &["2.5"], "2.0"),
            ("bround", &["3.5"], "4.0"),
            ("bround", &["25", "-1"], "20"),
            ("ceil", &["-0.1"], "0"),
            ("ceil", &["5"], "5"),
            ("floor", &["-0.1"], "-1"),
            ("rint", &["12.3456"], "12.0"),
        ],
    )
    .await;
    check_expressions(&[
        ("round(CAST(2.345 AS DECIMAL(5, 3)), 2)", "2.35"),
        ("bround(CAST(2.345 AS DECIMAL(5, 3)), 2)", "2.34"),
        ("round(CAST(995.5 AS DECIMAL(4, 1)), -1)", "1000"),
        ("typeof(round(CAST(995.5 AS DECIMAL(4, 1)), -1))", "decimal(4,0)"),
    ])
    .await;
    check_errors(&[("round(9223372036854775807, -1)", "out of range")]).await;
}

#[tokio::test]
async fn numbers_are_computed() {
    check(
        "UTC",
        &[
            ("abs", &["-1"], "1"),
            ("negative", &["1"], "-1"),
            ("pmod", &["-10", "3"], "2"),
            ("factorial", &["5"], "120"),
            ("pow", &["2", "3"], "8.0"),
            ("hypot", &["3", "4"], "5.0"),
            ("expm1", &["0"], "0.0"),
            ("csc", &["1.5707963267948966"], "1.0"),
            ("sec", &["0"], "1.0"),
            ("signum", &["-40"], "-1.0"),
            ("sign", &["0"], "0.0"),
            ("ln", &["1"], "0.0"),
            ("ln", &["0"], "NULL"),
            ("log", &["1"], "0.0"),
            ("log", &["10", "100"], "2.0"),
            ("log", &["-1"], "NULL"),
            ("log", &["CAST('NaN' AS DOUBLE)"], "NaN"),
            ("log10", &["10"], "1.0"),
            ("log2", &["2"], "1.0"),
            ("log1p", &["0"], "0.0"),
            ("e", &[], "2.718281828459045"),
            ("width_bucket", &["5.3", "0.2", "10.6", "5"], "3"),
            ("bit_count", &["7"], "3"),
            ("bit_get", &["11", "0"], "1"),
            ("shiftleft", &["2", "1"], "4"),
            ("shiftright", &["-4", "1"], "-2"),
            ("shiftrightunsigned", &["4", "1"], "2"),
            ("try_add", &["1", "2"], "3"),
            ("try_add", &["9223372036854775807", "1"], "NULL"),
            ("try_add", &["DATE '2015-09-30'", "1"], "2015-10-01"),
            ("try_add", &["DATE '2015-09-30'", "9223372036854775807"], "NULL"),
            ("try_subtract", &["2", "1"], "1"),
            ("try_subtract", &["DATE '2015-10-01'", "1"], "2015-09-30"),
            ("try_multiply", &["2", "3"], "6"),
            ("try_divide", &["3", "2"], "1.5"),
            ("try_divide", &["3", "0"], "NULL"),
            ("try_mod", &["3", "0"], "NULL"),
            ("try_divide", &["INTERVAL '1 year'", "3"], "4 mons"),
            ("try_divide", &["INTERVAL '1 year'", "0"], "NULL"),
            ("try_divide", &["INTERVAL '5 months'", "2"], "3 mons"),
            ("try_multiply", &["INTERVAL '1 month 12 hours'", "2"], "2 mons 24 hours"),
        ],
    )
    .await;
}

#[tokio::test]
async fn numbers_are_written() {
    check(
        "UTC",
        &[
            ("hex", &["17"], "11"),
            ("hex", &["'Spark SQL'"], "537061726B2053514C"),
            ("unhex", &["'537061726B2053514C'"], "537061726b2053514c"),
            ("bin", &["13"], "1101"),
            ("conv", &["'100'", "2", "10"], "4"),
            ("conv", &["-10", "16", "-10"], "-16"),
            ("conv", &["'-1'", "10", "16"], "FFFFFFFFFFFFFFFF"),
            ("conv", &["'1'", "10", "37"], "NULL"),
            ("format_number", &["12332.123456", "4"], "12,332.1235"),
            ("format_number", &["-1234567", "0"], "-1,234,567"),
            ("format_number", &["999", "2"], "999.00"),
            ("format_number", &["CAST(1234.565 AS DECIMAL(7, 3))", "2"], "1,234.56"),
            ("format_number", &["5", "-1"], "NULL"),
        ],
    )
    .await;
}

#[tokio::test]
async fn hashes_are_those_of_spark() {
    check(
        "UTC",
        &[
            ("crc32", &["'Spark'"], "1557323817"),
            ("md5", &["'Spark'"], "8cde774d6f7333752ed72cacddb05126"),
            ("sha1", &["'Spark'"], "85f5955f4b27a9a4c2aab6ffe5d7189fc298b92c"),
            ("sha2", &["'Spark'", "256"], "529bc3b07127ecb7e53a4dcf1991d9152c24537d919178022b2c42657f79a26b"),
            ("hash", &["'ABC'"], "-757602832"),
            ("hash", &["'ABC'", "NULL", "'DEF'"], "599895104"),
            ("hash", &["'Spark'", "[CAST(123 AS INT)]", "CAST(2 AS INT)"], "-1321691492"),
            ("xxhash64", &["'ABC'"], "4105715581806190027"),
            // The bits of the first one have a sign.
            ("hash", &["-CAST('NaN' AS DOUBLE)"], "-1281358385"),
            ("xxhash64", &["'Spark'", "[CAST(123 AS INT)]", "CAST(2 AS INT)"], "5602566077635097486"),
        ],
    )
    .await;
}

#[tokio::test]
async fn texts_are_numbers_by_a_format() {
    check_expressions(&[
        ("to_number('454', '999')", "454"),
        ("to_number('454.00', '000.00')", "454.00"),
        ("to_number('12,454', '99,999')", "12454"),
        ("to_number('$78.12', '$99.99')", "78.12"),
        ("to_number('<7.5>', '9.99PR')", "-7.50"),
        ("to_number('54', '999')", "54"),
        ("try_to_number('54', '000')", "NULL"),
        ("to_number('+5', 'S9')", "5"),
    ])
    .await;
    check_errors(&[("to_number('5', 'x')", "is no format of numbers"), ("to_number('5', '9,')", "is no format")]).await;
}
