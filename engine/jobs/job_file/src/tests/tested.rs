//! `[[test]]`: rows for a step, and what it must make of them.

use super::mistakes::lines;
use super::*;

/// A job of two steps with a parameter; what follows begins in line 24.
fn with(tests: &str) -> String {
    format!(
        "[job]\nname = \"j\"\nversion = 2\n[params]\nds = {{ type = \"date\" }}\n[warehouse]\nroot = \"/lake\"\n\
         [[source]]\nname = \"rows\"\nformat = \"csv\"\npath = \"rows/${{ds}}/\"\n\
         [[table]]\nname = \"a.b\"\nfrom = \"rows\"\nmode = \"append\"\n\
         [[table]]\nname = \"a.c\"\nmode = \"overwrite\"\nsql = \"SELECT id, '${{ds}}' AS ds FROM a.b\"\n\
         [[table.expect]]\nname = \"positive\"\ncheck = \"id > 0\"\naction = \"drop\"\n{tests}"
    )
}

/// A test of `a.c` with these keys from line 27 on.
fn of_c(keys: &str) -> String {
    with(&format!("[[test]]\nname = \"t\"\ntable = \"a.c\"\n{keys}\n"))
}

fn tests_with(text: &str, options: &LoadOptions) -> Result<Vec<Test>, Errors> {
    parse_tests("job.toml", text, options, &sql_file)
}

fn tests(text: &str) -> Result<Vec<Test>, Errors> {
    tests_with(text, &options())
}

fn inline(rows: Option<&TestRows>) -> &InlineRows {
    let Some(TestRows::Inline(rows)) = rows else { panic!("not inline: {rows:?}") };
    rows
}

#[test]
fn a_test_has_the_parameters_that_it_names_and_its_day_is_today() {
    let keys = "given.\"a.b\" = []\nexpect = []";
    let second =
        "[[test]]\nname = \"second\"\ntable = \"A.C\"\nparams = { ds = \"today\" }\nnow = 2026-02-03T04:05:06Z\n";
    let text = of_c(&format!("params = {{ ds = 2026-01-31 }}\n{keys}")) + second + keys;
    let found = tests(&text).unwrap();
    let days: Vec<&str> = found.iter().map(|test| test.pipeline.params["ds"].as_str()).collect();
    assert_eq!(days, ["2026-01-31", "2026-02-03"]);
    assert_eq!((found[0].now, found[0].step, found[0].origin.line), (None, 1, 24));
    assert_eq!(found[1].now.unwrap().to_rfc3339(), "2026-02-03T04:05:06+00:00");
    // The parameter has no default: a run needs a value, and the tests have theirs.
    assert_eq!(read(&text).unwrap_err().code(), "missing-param");
    let run = LoadOptions { params: vec![("ds".into(), "2026-01-01".into())], ..options() };
    let submitted = serde_json::to_string(&read_with(&text, &run).unwrap()).unwrap();
    assert!(!submitted.contains("second"), "{submitted}");
}

#[test]
fn rows_keep_their_values_and_name_the_columns_that_are_dates() {
    let rows = "[{ id = 1, day = 2026-01-31, at = \"2026-01-31\" }, { ID = 2.5, at = 2026-01-31, tags = [\"x\"] }]";
    let text = of_c(&format!("params.ds = \"today\"\ngiven.\"a.b\" = {rows}\nviolations = {{ positive = 1 }}"));
    let found = tests(&text).unwrap();
    let given = inline(found[0].given.first().map(|(_, rows)| rows));
    assert_eq!(given.columns, ["id", "day", "at", "tags"]);
    assert_eq!((given.times.get("day"), given.times.len()), (Some(&ColumnType::Date), 1));
    let expected = serde_json::json!([
        { "id": 1, "day": "2026-01-31", "at": "2026-01-31" },
        { "id": 2.5, "at": "2026-01-31", "tags": ["x"] },
    ]);
    assert_eq!(serde_json::to_value(&given.rows).unwrap(), expected);
    assert_eq!((found[0].violations["positive"], &found[0].expect), (1, &None));
}

#[test]
fn rows_may_be_in_a_file_beside_the_job() {
    let file = |name: &str| {
        let text = of_c(&format!("params.ds = \"today\"\ngiven.\"a.b\" = \"{name}\"\nexpect = []"));
        tests(&text).map(|found| found[0].given[0].1.clone())
    };
    for (name, url, format) in [
        ("cases/b.csv.gz", "file:///jobs/cases/b.csv.gz", Some(FileFormat::Csv)),
        ("/x/b.PARQUET", "file:///x/b.PARQUET", Some(FileFormat::Parquet)),
        ("b.txt", "file:///jobs/b.txt", None),
    ] {
        assert_eq!(file(name).unwrap(), TestRows::File { url: url.to_owned(), format }, "{name}");
    }
    let refused = lines(&file("s3://lake/b.csv").unwrap_err());
    assert!(refused[0].starts_with("job.toml:28:15: error[invalid-url]: test.given: expected the path"), "{refused:?}");
}

#[test]
fn tests_of_tables_that_a_run_leaves_out_are_left_out() {
    let keys = "params.ds = \"today\"\nexpect = []";
    let text = of_c(&format!("given.\"a.b\" = []\n{keys}"))
        + &format!("[[test]]\nname = \"other\"\ntable = \"a.b\"\ngiven.rows = []\n{keys}\n");
    let only = |table: &str| LoadOptions { only: vec![table.into()], ..options() };
    for (options, expected) in [(options(), &["t", "other"][..]), (only("a.b"), &["other"]), (only("a.c"), &["t"])] {
        let found = tests_with(&text, &options).unwrap();
        assert_eq!(found.iter().map(|test| test.name.as_str()).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn mistakes_in_tests_have_their_place_and_what_to_write() {
    let good = "params.ds = \"today\"\ngiven.\"a.b\" = []\n";
    for (keys, beginning, words) in [
        ("params.ds = \"today\"\nexpect = []".to_owned(), "24:1: error[missing-key]: test.given", "given.\"a.b\" = []"),
        (good.to_owned(), "24:1: error[missing-key]: test.expect", "violations = { rule = 1 }"),
        (
            format!("{good}given.rows = []\nexpect = []"),
            "29:7: error[unknown-table]: test.given: the step of a.c does not read 'rows'",
            "only a.b",
        ),
        (
            format!("{good}violations = {{ positve = 1 }}"),
            "29:16: error[invalid-value]: test.violations",
            "did you mean 'positive'?",
        ),
        (format!("{good}expect = [{{ id = nan }}]"), "29:18: error[invalid-value]: test.expect", "finite"),
        (format!("{good}expect = [{{ id = 1, ID = 2 }}]"), "29:21: error[duplicate-name]: test.expect", "twice"),
        (format!("{good}now = \"noon\"\nexpect = []"), "29:7: error[invalid-value]: test.now", "found 'noon'"),
        (format!("{good}expct = []"), "29:1: error[unknown-key]: test.expct", "did you mean 'expect'?"),
        (
            "params.day = 1\nparams.ds = \"today\"\ngiven.\"a.b\" = []\nexpect = []".to_owned(),
            "27:8: error[unknown-param]: test.params",
            "'day' is not declared",
        ),
    ] {
        let found = lines(&tests(&of_c(&keys)).unwrap_err());
        assert_eq!(found.len(), 1, "{found:#?}");
        assert!(found[0].starts_with(&format!("job.toml:{beginning}")) && found[0].contains(words), "{found:#?}");
    }
    let other = of_c(&format!("{good}expect = []")).replace("table = \"a.c\"", "table = \"a.d\"");
    assert!(lines(&tests(&other).unwrap_err())[0].starts_with("job.toml:26:9: error[unknown-table]: test.table"));
    let none = LoadOptions { params: vec![("ds".into(), "today".into())], ..options() };
    let none = lines(&tests_with(&with(""), &none).unwrap_err());
    assert!(none[0].contains("expected at least one [[test]]"), "{none:#?}");
}
