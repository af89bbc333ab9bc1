//! What a table does with rows that are not good enough, and what it promises to its readers.

use super::mistakes::{assert_one, table};
use super::*;

/// A job whose table has these keys from line 13 on.
fn with(keys: &str) -> String {
    table(&format!("name = \"a.b\"\nfrom = \"rows\"\nmode = \"append\"\n{keys}\n"))
}

/// Such a job with an expectation that begins after the keys.
fn expecting(keys: &str, expectation: &str) -> String {
    with(&format!("{keys}\n[[table.expect]]\nname = \"e\"\ncheck = \"a > 1\"\n{expectation}"))
}

fn quarantine(text: &str) -> (String, String) {
    let found = read(text).unwrap().tables[0].quarantine.clone().unwrap();
    (found.name.to_string(), found.location)
}

const QUARANTINED: &str = "action = \"quarantine\"";

#[test]
fn quarantined_rows_go_to_a_table_beside_their_own() {
    let place = |name: &str, location: &str| (name.to_owned(), location.to_owned());
    for (keys, expected) in [
        ("", place("a.b_quarantine", "file:///lake/a/b_quarantine")),
        ("path = \"/secret/b/\"", place("a.b_quarantine", "file:///secret/b_quarantine")),
        ("quarantine = \"Bad.Rows\"", place("bad.rows", "file:///lake/bad/rows")),
        ("path = \"s3://bucket\"\nquarantine = \"bad\"", place("bad", "file:///lake/bad")),
    ] {
        assert_eq!(quarantine(&expecting(keys, QUARANTINED)), expected, "{keys}");
    }
    assert_eq!(read(&expecting("", "action = \"drop\"")).unwrap().tables[0].quarantine, None);
}

#[test]
fn a_query_finds_a_quarantine_by_its_name_wherever_it_is() {
    let reader = "\n[[table]]\nname = \"bad\"\nfrom = \"a.b_quarantine\"\nmode = \"overwrite\"\n";
    for (keys, expected) in [("", "file:///lake/a/b_quarantine"), ("path = \"/x/b\"", "file:///x/b_quarantine")] {
        let pipeline = read(&(expecting(keys, QUARANTINED) + reader)).unwrap();
        let name = TableName { schema: "a".into(), table: "b_quarantine".into() };
        assert_eq!(pipeline.tables[1].reads, [Read::External(name.clone())]);
        assert_eq!(pipeline.table_location(&name), expected);
    }
}

#[test]
fn mistakes_about_a_quarantine_have_their_place_and_remedy() {
    let other = |name: &str| format!("\n[[table]]\nname = \"{name}\"\nfrom = \"rows\"\nmode = \"append\"\n");
    let long =
        with("").replace("a.b", &"b".repeat(120)) + "[[table.expect]]\nname = \"e\"\ncheck = \"a\"\n" + QUARANTINED;
    for (text, beginning, words) in [
        (
            expecting("quarantine = \"bad\"", "action = \"drop\""),
            "13:1: error[key-combination]: table.quarantine",
            "action = \"quarantine\", or with a watermark that has late = \"quarantine\"",
        ),
        (
            expecting("quarantine = \"a b\"", QUARANTINED),
            "13:14: error[invalid-name]: table.quarantine",
            "'a b' cannot name the table",
        ),
        (long, "9:1: error[invalid-name]: table.quarantine", "quarantine = \"schema.table\""),
        (
            expecting("path = \"s3://bucket/\"", QUARANTINED),
            "13:8: error[invalid-url]: table.path",
            "name their table with 'quarantine'",
        ),
        (
            expecting("", QUARANTINED) + &other("a.b_quarantine"),
            "10:8: error[duplicate-name]: table.quarantine: 'a.b_quarantine' is already the name of the table in line 20",
            "name another table for quarantined rows",
        ),
        (
            expecting("quarantine = \"Rows\"", QUARANTINED),
            "13:14: error[duplicate-name]: table.quarantine",
            "name of the source in line 6",
        ),
        (
            expecting("quarantine = \"c\"", QUARANTINED) + &other("c.d"),
            "20:8: error[location-overlap]: table.path",
            "inside table c, file:///lake/c",
        ),
    ] {
        assert_one(&text, &format!("job.toml:{beginning}"), words);
    }
}

#[test]
fn violations_are_limited_by_number_or_share() {
    let limit = |written: &str| {
        let pipeline = read(&expecting("", &format!("action = \"warn\"\nat_most = {written}"))).unwrap();
        pipeline.tables[0].expectations[0].at_most
    };
    for (written, expected) in [
        ("0", MaxViolations::Rows(0)),
        ("\"100\"", MaxViolations::Rows(100)),
        ("\"1%\"", MaxViolations::BasisPoints(100)),
        ("\"0.25 %\"", MaxViolations::BasisPoints(25)),
    ] {
        assert_eq!(limit(written), Some(expected), "{written}");
    }
    for written in ["-1", "0.01", "true", "\"101%\"", "\"few\""] {
        let text = expecting("", &format!("action = \"drop\"\nat_most = {written}"));
        assert_one(&text, "job.toml:18:11: error[invalid-value]: table.expect.at_most", "a share such as \"1%\"");
    }
    let text = expecting("", "action = \"fail\"\nat_most = 5");
    assert_one(&text, "job.toml:18:1: error[key-combination]: table.expect.at_most", "warn, drop or quarantine");
}

#[test]
fn a_contract_has_columns_in_the_order_of_the_file() {
    let pipeline = read(&with("columns = { z = \"bigint NOT NULL\", a = \"decimal(12, 2)\" }")).unwrap();
    let column = |name: &str, kind, nullable| {
        let origin = Origin { file: "job.toml".into(), line: 13 };
        ContractColumn { name: name.into(), kind: ContractType::Plain(kind), nullable, origin }
    };
    let decimal = ColumnType::Decimal { precision: 12, scale: 2 };
    let expected = [column("z", ColumnType::BigInt, false), column("a", decimal, true)];
    assert_eq!(pipeline.tables[0].contract, expected);
    assert_eq!(serde_json::from_str::<Pipeline>(&serde_json::to_string(&pipeline).unwrap()).unwrap(), pipeline);
    for (columns, beginning, words) in [
        ("{}", "13:11: error[invalid-value]: table.columns", "at least one column"),
        (
            "{ a = \"bigin not null\" }",
            "13:17: error[invalid-value]: table.columns.a",
            "'bigin not null' is not a type",
        ),
        ("{ a = \"int\", A = \"int\" }", "13:24: error[duplicate-name]: table.columns.A", "listed twice"),
        ("{ a = \"array<text>\" }", "13:17: error[invalid-value]: table.columns.a", "such as array<string>"),
        ("{ a = 5 }", "13:17: error[wrong-type]: table.columns.a", "expected a text"),
        ("{ \"\" = \"int\" }", "13:13: error[invalid-name]: table.columns", "expected a column name"),
    ] {
        assert_one(&with(&format!("columns = {columns}")), &format!("job.toml:{beginning}"), words);
    }
}

#[test]
fn data_that_is_too_old_warns_unless_it_is_to_fail() {
    let fresh =
        |written: &str| read(&with(&format!("fresh_within = {written}"))).unwrap().tables.remove(0).fresh_within;
    for (written, fails) in [
        ("\"2h\"", false),
        ("{ within = \"2h\" }", false),
        ("{ within = \"2h\", action = \"warn\" }", false),
        ("{ within = \"2h\", action = \"fail\" }", true),
    ] {
        assert_eq!(fresh(written), Some(Freshness { within_ms: 7_200_000, fails, column: None }), "{written}");
    }
    assert_eq!(fresh("{ within = \"2h\", column = \"at\" }").unwrap().column.as_deref(), Some("at"));
    for (written, beginning, words) in [
        ("\"0h\"", "13:16: error[invalid-value]: table.fresh_within", "above zero"),
        ("{ within = \"today\" }", "13:27: error[invalid-value]: table.fresh_within", "30m"),
        ("{ action = \"fail\" }", "13:16: error[missing-key]: table.fresh_within.within", "'within' is missing"),
        (
            "{ within = \"2h\", column = \"\" }",
            "13:42: error[invalid-name]: table.fresh_within.column",
            "a column name",
        ),
        ("2", "13:16: error[wrong-type]: table.fresh_within", "expected a text or { within = ... }"),
    ] {
        assert_one(&with(&format!("fresh_within = {written}")), &format!("job.toml:{beginning}"), words);
    }
}

#[test]
fn late_rows_violate_an_expectation_of_their_own() {
    let table = |keys: &str| read(&with(&format!("watermark = {{ column = \"at\", delay = \"10m\"{keys} }}"))).unwrap();
    for (keys, action, has_quarantine) in [
        ("", ExpectationAction::Warn, false),
        (", late = \"drop\"", ExpectationAction::Drop, false),
        (", late = \"quarantine\"", ExpectationAction::Quarantine, true),
    ] {
        let pipeline = table(keys);
        let [found] = pipeline.tables[0].expectations.as_slice() else { panic!("{keys}") };
        assert_eq!((found.name.as_str(), found.action), (Watermark::LATE, action), "{keys}");
        assert_eq!(pipeline.tables[0].quarantine.is_some(), has_quarantine, "{keys}");
        assert_eq!(pipeline.tables[0].watermark.as_ref().unwrap().delay_ms, 600_000);
    }
    let watermark = |keys: &str| with(&format!("watermark = {{ column = \"at\", {keys} }}"));
    let own = "\n[[table.expect]]\nname = \"Late\"\ncheck = \"a > 1\"\naction = \"warn\"";
    for (text, beginning, words) in [
        (watermark("delay = \"0m\""), "13:38: error[invalid-value]: table.watermark.delay", "above zero"),
        (watermark("late = \"drop\""), "13:13: error[missing-key]: table.watermark.delay", "'delay' is missing"),
        (watermark("delay = \"1m\"") + own, "13:13: error[duplicate-name]: table.watermark", "another one"),
        (
            watermark("delay = \"1m\", distinct_by = [\"id\"]").replace("\"append\"", "\"merge\"\nkeys = [\"id\"]"),
            "14:58: error[key-combination]: table.watermark.distinct_by",
            "mode = \"append\"",
        ),
        (
            watermark("delay = \"1m\"").replace("\"append\"", "\"overwrite\""),
            "13:1: error[key-combination]: table.watermark",
            "\"append\" or \"merge\" or \"scd2\"",
        ),
    ] {
        assert_one(&text, &format!("job.toml:{beginning}"), words);
    }
}
