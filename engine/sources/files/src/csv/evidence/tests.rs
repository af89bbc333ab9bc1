//! What single values and columns of them could be.

use super::*;

fn seen(values: &[&str]) -> Evidence {
    let mut evidence = Evidence::default();
    values.iter().for_each(|value| evidence.add(value));
    evidence
}

fn patterns(values: &[&str]) -> Vec<&'static str> {
    seen(values).patterns(true).into_iter().map(|(pattern, _)| pattern).collect()
}

#[test]
fn all_values_together_decide_the_order_of_a_date() {
    assert_eq!(patterns(&["01/02/2026", "31/12/2025"]), ["d/M/yyyy"]);
    assert_eq!(patterns(&["1/31/2026 8:05"]), ["M/d/yyyy H:mm"]);
    assert_eq!(patterns(&["01/02/2026", "03/04/2026"]), ["d/M/yyyy", "M/d/yyyy"]);
    assert_eq!(patterns(&["01.02.2026"]), ["d.M.yyyy"]);
    assert_eq!(patterns(&["31 Jan 2026"]), ["d MMM yyyy"]);
    assert_eq!(patterns(&["31/12/25"]).len(), 2, "a year of two digits may stand first");
    assert!(seen(&["31/12/2025", "12/31/2025"]).outlier().is_none());
    assert!(!seen(&["31/12/2025", "12/31/2025"]).is_foreign_time());
}

#[test]
fn all_values_together_decide_the_decimal_sign() {
    let decimal = |values: &[&str]| Some(seen(values)).filter(Evidence::is_numeric)?.readings.decimal();
    assert_eq!(decimal(&["1.234", "1", "99,90"]), Some(','));
    assert_eq!(decimal(&["1,234", "1.5"]), Some('.'));
    assert_eq!(decimal(&["1.234"]), None);
    assert_eq!(decimal(&["1,234"]), None);
    assert_eq!(decimal(&["7.05-", "3.5"]), Some('.'));
    assert_eq!(decimal(&["1.5", "2,5"]), None);
    assert_eq!(decimal(&["0.123", "1.234"]), Some('.'), "no thousands begin with a zero");
    assert!(!seen(&["1,234,567", "1.5"]).readings.whole_with('.'));
    assert!(seen(&["1.234", "5"]).readings.whole_with(','));
    assert!(!seen(&["1.234", "5,5"]).readings.whole_with(','));
}

#[test]
fn what_keeps_a_column_from_its_type_is_known() {
    assert_eq!(seen(&["1", "2.5", "n/a", "4"]).outlier(), Some((1, 4, "n/a")));
    assert_eq!(seen(&["x", "2", "y"]).outlier(), None);
    assert_eq!(seen(&["50667", "01067", "10115"]).outlier(), None, "a code");
    assert_eq!(seen(&["$1,234.50", "$5"]).amount(), Some("$1,234.50"));
    assert_eq!(seen(&["12,5%", "7%"]).amount(), Some("12,5%"));
    assert_eq!(seen(&["=\"00123\"", "=\"7\""]).formula(), Some("=\"00123\""));
    assert_eq!(seen(&["31.12.2025", "2026-01-05"]).mixed_time(), Some("31.12.2025"));
    assert_eq!(seen(&["31.12.2025", "30.12.2025"]).mixed_time().or(seen(&["2026-01-05"]).mixed_time()), None);
    assert_eq!(seen(&["46027", "46054"]).serial_day(), Some(46027));
    assert_eq!(seen(&["46027", "5"]).serial_day(), None);
    assert_eq!(seen(&["46027.35", "46054"]).serial_day(), Some(46027));
    assert_eq!(seen(&["5.5", "46054.5"]).serial_day(), None);
    assert_eq!(seen(&["20260115", "20260116"]).compact_day(), Some("20260115"));
    assert_eq!(seen(&["20260115", "7"]).compact_day().or(seen(&["7", "20260115"]).compact_day()), None);
    assert_eq!(seen(&["96385074", "4.00612E+12"]).shortened(), Some("4.00612E+12"));
    assert_eq!(seen(&["1.5E+03"]).shortened().or(seen(&["6.02214076e+23"]).shortened()), None);
}

#[test]
fn texts_that_look_like_numbers_are_none() {
    for values in [
        &["600 123 456", "600 123 457"][..],
        &["+49 151 234", "+49 151 235"],
        &["192.168.178.101", "192.168.178.102"],
        &["250EUR", "120EUR"],
        &["030 123 456"],
    ] {
        assert!(!seen(values).is_numeric(), "{values:?}");
    }
    assert!(seen(&["2 100 000", "140 000"]).is_numeric());
    assert!(seen(&["123 456 789", "1 000,50"]).is_numeric());
}

#[test]
fn the_sign_of_a_few_numbers_among_texts_says_nothing() {
    assert_eq!(seen(&["12,5", "n/a", "7,25"]).decimal(), Some(','));
    assert_eq!(seen(&["version 2", "2.5", "x"]).decimal(), None);
    assert_eq!(seen(&["5", "7"]).decimal(), None);
}

#[test]
fn codes_keep_the_zeros_at_their_start_and_telephone_numbers_their_plus() {
    assert_eq!(seen(&["+4915112345678"]).kind, Kind::Text);
    assert_eq!(seen(&["+5", "-3"]).kind, Kind::Integer);
    assert_eq!(seen(&["007", "8"]).kind, Kind::Text);
    assert_eq!(seen(&["0", "-8", "0.5"]).kind, Kind::Double);
}
