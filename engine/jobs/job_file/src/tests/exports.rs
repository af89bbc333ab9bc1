//! `[[export]]`: what it means, and what is refused.

use super::mistakes::assert_one;
use super::*;

/// A job with a connection, a source and a table, and with an export that has these keys; its first key is in line 19.
fn export(keys: &str) -> String {
    format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n\
         [connection.crm]\nkind = \"postgres\"\nurl = \"postgres://ann@db/crm\"\n\
         [[source]]\nname = \"rows\"\nformat = \"csv\"\npath = \"rows/\"\nincremental = true\n\
         [[table]]\nname = \"gold.sales\"\nfrom = \"rows\"\nmode = \"append\"\n\
         [[export]]\nname = \"out\"\n{keys}\n"
    )
}

fn target(keys: &str) -> ExportTarget {
    read(&export(keys)).unwrap_or_else(|errors| panic!("{errors}")).exports.remove(0).target
}

#[test]
fn an_export_is_a_step_behind_the_tables_that_it_reads() {
    let text = export("from = \"gold.sales\"\npath = \"sales.csv\"");
    let pipeline = read(&text).unwrap();
    assert_eq!(pipeline.tables.len(), 1);
    let step = pipeline.step(1).unwrap();
    assert_eq!((step.name.to_string().as_str(), step.location.as_str()), ("export.out", "file:///jobs/sales.csv"));
    assert_eq!(step.reads, [Read::Table(TableName { schema: "gold".to_owned(), table: "sales".to_owned() })]);
    assert_eq!(pipeline.dependencies(), [vec![], vec![0]]);
    assert_eq!((pipeline.export(0), pipeline.export(1)), (None, pipeline.exports.first()));
    let json = serde_json::to_string(&pipeline).unwrap();
    assert_eq!(serde_json::from_str::<Pipeline>(&json).unwrap(), pipeline);
    // As older versions have written it.
    let before = Pipeline { exports: Vec::new(), ..pipeline };
    let json = serde_json::to_string(&before).unwrap();
    assert!(!json.contains("exports"), "{json}");
    assert_eq!(serde_json::from_str::<Pipeline>(&json).unwrap(), before);
}

#[test]
fn a_run_of_some_tables_exports_only_what_is_asked_for() {
    let text = export("from = \"gold.sales\"\npath = \"sales.csv\"");
    let steps = |change: fn(&mut LoadOptions)| {
        let mut options = options();
        change(&mut options);
        let pipeline = read_with(&text, &options).unwrap();
        pipeline.steps().map(|step| step.name.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(steps(|options| options.only = vec!["gold.sales".to_owned()]), ["gold.sales"]);
    assert_eq!(steps(|options| options.only = vec!["export.out".to_owned()]), ["export.out"]);
    assert_eq!(steps(|options| options.from = Some("gold.sales".to_owned())), ["gold.sales", "export.out"]);
}

#[test]
fn the_format_follows_from_the_name_of_the_file() {
    let csv = |delimiter, quote| ExportFormat::Csv { header: true, delimiter, quote, escape_formulas: None };
    for (path, more, expected) in [
        ("a.csv", "", csv(',', '"')),
        ("a.TSV", "csv = { quote = \"'\" }", csv('\t', '\'')),
        ("a.jsonl", "", ExportFormat::Json),
        ("a.dat", "format = \"parquet\"", ExportFormat::Parquet),
        ("a.xlsx", "", ExportFormat::Xlsx),
    ] {
        let found = target(&format!("from = \"gold.sales\"\npath = \"{path}\"\n{more}"));
        assert!(matches!(&found, ExportTarget::Files(files) if files.format == expected), "{found:?}");
    }
    let found = target("from = \"gold.sales\"\npath = \"s3://out/a/\"\npartition_by = [\"ds\"]\nformat = \"json\"");
    assert!(matches!(&found, ExportTarget::Files(files) if files.url == "s3://out/a"), "{found:?}");
}

#[test]
fn postgresql_gets_the_new_rows_or_the_changes_of_a_table() {
    let streams = |from: &str, keys: &str, full_refresh: bool| {
        let text = export(&format!("from = \"{from}\"\nconnection = \"crm\"\ntable = \"sales\"\n{keys}"));
        let mut options = options();
        options.full_refresh = full_refresh;
        read_with(&text, &options).unwrap_or_else(|errors| panic!("{errors}")).exports.remove(0).step.streams
    };
    let added = streams("stream(gold.sales)", "mode = \"append\"", false);
    assert_eq!((added.reads.len(), added.on_change, added.start), (1, OnChange::Fail, Start::Last));
    let changed = streams("stream(gold.sales)", "mode = \"upsert\"\nkeys = [\"id\"]\non_change = \"apply\"", true);
    assert_eq!((changed.reads.len(), changed.on_change, changed.start), (1, OnChange::Apply, Start::Anew));
    assert_eq!(streams("gold.sales", "mode = \"replace\"", true), Streams::default());
}

#[test]
fn a_job_that_keeps_running_exports_nothing() {
    let text =
        export("from = \"gold.sales\"\npath = \"sales.csv\"").replacen("\"j\"\n", "\"j\"\ntrigger = \"5s\"\n", 1);
    assert_one(&text, "job.toml:3:11: error[not-supported]: job.trigger", "export.out would send all its rows again");
}

#[test]
fn what_cannot_be_exported_is_refused_at_its_place() {
    let from = "from = \"gold.sales\"\n";
    let crm = "from = \"gold.sales\"\nconnection = \"crm\"\ntable = \"public.sales\"\n";
    let new = crm.replace("gold.sales", "stream(gold.sales)");
    for (keys, beginning, words) in [
        (from.to_owned(), "job.toml:17:1: error[key-combination]: export", "found none"),
        (
            format!("{crm}path = \"a.csv\"\nmode = \"append\""),
            "job.toml:17:1: error[key-combination]",
            "found 'connection' and 'path'",
        ),
        (
            format!("{from}path = \"a/\"\nformat = \"csv\""),
            "job.toml:20:8: error[invalid-url]: export.path",
            "found a folder",
        ),
        (format!("{from}path = \"a.dat\""), "job.toml:17:1: error[missing-key]: export.format", "does not follow"),
        (format!("{from}path = \"a.csv\"\nmode = \"append\""), "job.toml:21:1: error[key-combination]", "'connection'"),
        (crm.to_owned(), "job.toml:17:1: error[missing-key]: export.mode", "needs it"),
        (
            format!("{crm}mode = \"append\"").replace("public.sales", &"t".repeat(64)),
            "job.toml:21:9: error[invalid-name]: export.table",
            "at most 63 bytes",
        ),
        (format!("{crm}mode = \"upsert\""), "job.toml:22:8: error[missing-key]: export.keys", "keys = [\"id\"]"),
        (format!("{crm}mode = \"append\"\nkeys = [\"id\"]"), "job.toml:23:1: error[key-combination]", "upsert"),
        (
            crm.replace("\"crm\"", "\"crn\"") + "mode = \"append\"",
            "job.toml:20:14: error[unknown-connection]",
            "did you mean 'crm'",
        ),
        (
            "from = \"stream(gold.sales)\"\npath = \"a.csv\"".to_owned(),
            "job.toml:19:8: error[not-supported]: export.from",
            "each run writes the files anew",
        ),
        (
            "from = \"rows\"\npath = \"a.csv\"".to_owned(),
            "job.toml:19:8: error[not-supported]",
            "does not read a source that gives each row once",
        ),
        (
            format!("{new}mode = \"replace\""),
            "job.toml:19:8: error[not-supported]: export.from",
            "in the place of earlier rows",
        ),
        (
            "from = \"stream(gold.sales)\"\nurl = \"https://crm.example/api\"".to_owned(),
            "job.toml:19:8: error[not-supported]: export.from",
            "a web server does not remember",
        ),
        (
            format!("{new}mode = \"append\"").replace("stream(gold.sales)", "rows"),
            "job.toml:19:8: error[not-supported]: export.from",
            "does not read a source that gives each row once",
        ),
        (
            format!("{new}mode = \"append\"\non_change = \"apply\""),
            "job.toml:23:13: error[key-combination]: export.on_change",
            "expected mode = \"upsert\"",
        ),
        (
            format!("{crm}mode = \"append\"\non_change = \"skip\""),
            "job.toml:23:1: error[key-combination]: export.on_change",
            "goes with stream(…)",
        ),
        (
            format!("{crm}mode = \"append\"\n[[export]]\nname = \"more\"\n{crm}mode = \"append\""),
            "job.toml:27:9: error[location-overlap]: export",
            "crm/public.sales is the location of step export.out",
        ),
        (
            format!("{from}path = \"/lake/gold/sales/a.csv\""),
            "job.toml:20:8: error[location-overlap]: export",
            "is inside table gold.sales",
        ),
        (
            format!(
                "{from}path = \"a.csv\"\n[[table]]\nname = \"export.out\"\nfrom = \"gold.sales\"\nmode = \"append\""
            ),
            "job.toml:18:8: error[duplicate-name]: export.name",
            "already the name of the table in line 22",
        ),
    ] {
        assert_one(&export(&keys), beginning, words);
    }
}

#[test]
fn clickhouse_and_web_servers_get_rows_in_their_own_way() {
    let clickhouse = "[connection.events]\nkind = \"clickhouse\"\nurl = \"https://ch.internal:8443\"\nuser = \"lake\"";
    let keys = |mode: &str| {
        format!(
            "from = \"gold.sales\"\nconnection = \"events\"\ntable = \"shop.sales\"\nmode = \"{mode}\"\n{clickhouse}"
        )
    };
    let expected = ClickhouseTarget {
        connection: "events".to_owned(),
        database: Some("shop".to_owned()),
        table: "sales".to_owned(),
    };
    assert_eq!(target(&keys("replace")), ExportTarget::Clickhouse(expected));
    let beginning = "job.toml:22:8: error[not-supported]: export.mode";
    assert_one(&export(&keys("append")), beginning, "expected mode = \"replace\"");
    let long = format!("{}\\\"", "t".repeat(100));
    let ExportTarget::Clickhouse(found) = target(&keys("replace").replace("shop.sales", &long)) else {
        panic!("another target")
    };
    assert_eq!(found.table.len(), 101);
    let keys = "from = \"gold.sales\"\nurl = \"https://crm.example/api/sales?v=2\"\nheaders = { Authorization = { env = \"T\" } }";
    let ExportTarget::Http(found) = target(keys) else { panic!("another target") };
    assert_eq!((found.batch_rows, found.headers.len()), (500, 1));
    let secret = "from = \"gold.sales\"\nurl = \"https://ann:pw@crm.example\"";
    assert_one(&export(secret), "job.toml:20:7: error[literal-secret]: export.url", "send it in a header");
}

#[test]
fn web_addresses_and_tables_whose_names_differ_do_not_overlap() {
    let rows = "from = \"gold.sales\"\n";
    let clickhouse = "[connection.events]\nkind = \"clickhouse\"\nurl = \"https://ch.internal:8443\"\n";
    let into = |table: &str| format!("{rows}connection = \"events\"\ntable = \"{table}\"\nmode = \"replace\"\n");
    let to = |url: &str| format!("{rows}url = \"https://crm.example/{url}\"\n");
    let both = |one: &str, other: &str| {
        read(&format!("{}[[export]]\nname = \"more\"\n{other}{clickhouse}", export(one))).map(|job| job.exports.len())
    };
    for (one, other) in [
        (to("api"), to("api/sales")),
        (to("api?list=a"), to("api?list=b")),
        (into("shop.sales"), into("shop.Sales")),
        (into("sales"), into("sales/new")),
    ] {
        assert_eq!(both(&one, &other), Ok(2), "{one}{other}");
    }
    let error = both(&into("shop.sales"), &into("shop.sales")).unwrap_err().to_string();
    assert!(error.contains("events/shop.sales is the location of step export.out"), "{error}");
}
