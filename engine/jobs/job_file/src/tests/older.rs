//! Older versions of tables, in queries, in `from` and as sources.

use super::*;

/// A job with two sources and the tables `a.old` and `a.b`. The first key of `a.b`, behind its name, is in line 21.
fn job(keys: &str) -> String {
    format!(
        "[job]\nname = \"j\"\nversion = 2\ntime_zone = \"Europe/Berlin\"\n[warehouse]\nroot = \"/lake\"\n\
         [[source]]\nname = \"codes\"\nformat = \"csv\"\npath = \"codes.csv\"\n\
         [[source]]\nname = \"clients\"\nformat = \"delta\"\npath = \"/clients\"\n\
         [[table]]\nname = \"a.old\"\nfrom = \"codes\"\nmode = \"append\"\n[[table]]\nname = \"a.b\"\n{keys}\n"
    )
}

fn table(keys: &str) -> Table {
    let pipeline = read(&job(keys)).unwrap_or_else(|errors| panic!("{errors}"));
    pipeline.tables.into_iter().find(|table| table.name.table == "b").unwrap()
}

#[test]
fn a_query_reads_versions_of_tables_besides_the_newest_one() {
    let sql =
        "SELECT * FROM clients VERSION AS OF 3, a.old VERSION AS OF 1, a.old, a.b VERSION AS OF 2, x.y@v4, x.y@v5";
    let found = table(&format!("mode = \"overwrite\"\nsql = \"{sql}\""));
    let older: Vec<(String, bool)> =
        found.older.iter().map(|older| (format!("{} {}", older.name, older.as_of), older.also_newest)).collect();
    let alone = |text: &str| (text.to_owned(), false);
    assert_eq!(
        older,
        [alone("clients v3"), ("a.old v1".to_owned(), true), alone("a.b v2"), alone("x.y v4"), alone("x.y v5")]
    );
    let name = |schema: &str, table: &str| TableName { schema: schema.to_owned(), table: table.to_owned() };
    let expected = [
        Read::Table(name("a", "old")),
        Read::Source("clients".to_owned()),
        // What the table itself had before is no circle.
        Read::External(name("a", "b")),
        Read::External(name("x", "y")),
    ];
    assert_eq!(found.reads, expected);
    let json = serde_json::to_string(&found).unwrap();
    assert_eq!(serde_json::from_str::<Table>(&json).unwrap(), found);
}

#[test]
fn a_table_is_filled_from_an_older_version() {
    for (from, input) in [
        ("A.Old VERSION AS OF 7", "a.old@v7"),
        ("a.old@v7", "a.old@v7"),
        ("a.old TIMESTAMP AS OF '2026-12-01 08:00'", "a.old@2026-12-01T08:00:00"),
    ] {
        let found = table(&format!("mode = \"overwrite\"\nfrom = \"{from}\""));
        assert_eq!((found.input, found.older.len()), (TableInput::From(input.to_owned()), 1), "{from}");
    }
    let newest = table("mode = \"overwrite\"\nfrom = \"a.old\"");
    assert!(newest.older.is_empty() && !serde_json::to_string(&newest).unwrap().contains("older"));
}

#[test]
fn a_source_is_a_table_as_of_a_version_or_a_time_which_parameters_may_give() {
    let as_of = |keys: &str| {
        let text = format!(
            "[job]\nname = \"j\"\n[params]\nn = {{ type = \"string\", default = \"5\" }}\n[warehouse]\nroot = \"/lake\"\n\
             [[source]]\nname = \"old\"\nformat = \"delta\"\npath = \"/old\"\n{keys}\n\
             [[table]]\nname = \"a\"\nfrom = \"old\"\nmode = \"append\"\n"
        );
        let pipeline = read(&text).unwrap_or_else(|errors| panic!("{errors}"));
        match &pipeline.sources[0].input {
            SourceInput::Delta(delta) => delta.as_of.map(|as_of| as_of.to_string()),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(as_of(""), None);
    assert_eq!(as_of("version = 12").as_deref(), Some("v12"));
    assert_eq!(as_of("version = \"${n}\"").as_deref(), Some("v5"));
    assert_eq!(as_of("timestamp = \"2026-12-0${n} 08:00\"").as_deref(), Some("2026-12-05T08:00:00"));
    assert_eq!(as_of("timestamp = 2026-12-01T08:00:00Z").as_deref(), Some("2026-12-01T08:00:00Z"));
}

#[test]
fn a_source_names_a_table_of_the_warehouse_with_a_version_or_a_time() {
    let with = |keys: &str| {
        read(&format!(
            "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n[[source]]\nname = \"old\"\n{keys}\n\
             [[table]]\nname = \"a.b\"\npath = \"/elsewhere\"\nfrom = \"old\"\nmode = \"overwrite\"\n"
        ))
    };
    for (keys, path, as_of) in [
        ("table = \"Silver.Orders\"\nversion = 12", "file:///lake/silver/orders", "v12"),
        (
            "table = \"a.b\"\nformat = \"delta\"\ntimestamp = \"2026-12-01 08:00\"",
            "file:///elsewhere",
            "2026-12-01T08:00:00",
        ),
    ] {
        let pipeline = with(keys).unwrap_or_else(|errors| panic!("{errors}"));
        let SourceInput::Delta(delta) = &pipeline.sources[0].input else { panic!("no Delta table") };
        assert_eq!(delta.path, path);
        assert_eq!(delta.as_of.unwrap().to_string(), as_of);
    }
    for (keys, words) in [
        ("table = \"x.y\"", "'table' needs 'version' or 'timestamp'"),
        ("table = \"x.y\"\nversion = 1\npath = \"/y\"", "expected one of 'table' and 'path'"),
        ("table = \"x/../y\"\nversion = 1", "'x/../y' is not a table name"),
        ("table = \"x.y\"\nversion = 1\nchanges = true", "'changes' does not go with"),
    ] {
        let errors = with(keys).unwrap_err().to_string();
        assert!(errors.contains(words), "{errors}");
    }
}

#[test]
fn what_has_no_versions_is_refused_at_its_place() {
    for (keys, beginning, words) in [
        (
            "mode = \"overwrite\"\nfrom = \"codes@v1\"",
            "job.toml:22:8: error[key-combination]: table.from",
            "source 'codes' has no versions",
        ),
        (
            "mode = \"append\"\nsql = \"SELECT * FROM stream(a.old@v1)\"",
            "job.toml:22:",
            "an older version of 'a.old' has none",
        ),
        (
            "mode = \"overwrite\"\nfrom = \"a.old VERSION AS OF newest\"",
            "job.toml:22:8: error[sql-syntax]: table.from",
            "expected the number of a version after AS OF, found newest",
        ),
        (
            "mode = \"overwrite\"\nfrom = \"nope@v1\"",
            "job.toml:22:8: error[unknown-table]: table.from",
            "'nope' is neither a source nor a table",
        ),
    ] {
        let errors = read(&job(keys)).unwrap_err();
        let [error] = errors.list() else { panic!("{errors}") };
        let text = error.to_string();
        assert!(text.starts_with(beginning) && text.contains(words), "{text}");
    }
    for (keys, words) in [
        ("format = \"csv\"\nversion = 1", "source.version: 'version' goes with format = \"delta\""),
        ("format = \"delta\"\nversion = 1\ntimestamp = \"2026-12-01\"", "expected one of 'version' and 'timestamp'"),
        ("format = \"delta\"\nversion = -1", "source.version"),
        ("format = \"delta\"\ntimestamp = \"noon\"", "expected a time such as '2026-12-01 08:00', found 'noon'"),
    ] {
        let text = format!(
            "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n[[source]]\nname = \"s\"\npath = \"/s\"\n{keys}\n\
             [[table]]\nname = \"a\"\nfrom = \"s\"\nmode = \"append\"\n"
        );
        let errors = read(&text).unwrap_err().to_string();
        assert!(errors.contains(words), "{errors}");
    }
}
