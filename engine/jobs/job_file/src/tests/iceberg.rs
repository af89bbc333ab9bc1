//! Iceberg tables as sources.

use super::mistakes::assert_one;
use super::*;

/// A job with a catalogue whose further key is in line 9, a source whose two keys begin in line 12, and a table from line 16.
fn job(connection: &str, source: &str, table: &str) -> String {
    format!(
        "[job]\nname = \"j\"\nversion = 2\n[warehouse]\nroot = \"/lake\"\n[connection.remote]\nkind = \"iceberg\"\n\
         url = \"https://catalog:8181\"\n{connection}\n[[source]]\nname = \"t\"\n{source}\n[[table]]\nname = \"a\"\n{table}\n"
    )
}

const TABLE: &str = "connection = \"remote\"\ntable = \"shop.eu.orders\"";
const NEW_ROWS: &str = "from = \"stream(t)\"\nmode = \"append\"";

#[test]
fn the_connection_or_the_format_makes_a_source_an_iceberg_table() {
    let options = "options = { warehouse = \"main\", token = { env = \"TOKEN\" } }";
    let pipeline = read(&job(options, TABLE, NEW_ROWS)).unwrap();
    assert_eq!(serde_json::from_str::<Pipeline>(&serde_json::to_string(&pipeline).unwrap()).unwrap(), pipeline);
    assert_eq!(pipeline.sources[0].input.location(), "remote/shop.eu.orders");
    assert_eq!(pipeline.tables[0].streams.reads.len(), 1);
    let ConnectionProfile::Iceberg { options, .. } = &pipeline.connections["remote"] else { panic!("no catalog") };
    assert_eq!(options["token"], Setting::Env("TOKEN".to_owned()));

    let pipeline = read(&job("", "format = \"iceberg\"\npath = \"s3://lake/t/\"", NEW_ROWS)).unwrap();
    assert_eq!(pipeline.places()[0], ("s3://lake/t".to_owned(), lake_proto::places::Right::Read));
}

#[test]
fn what_would_be_ignored_is_refused() {
    let pinned = format!("{TABLE}\nversion = 7");
    let applied = "from = \"stream(t)\"\nmode = \"merge\"\nkeys = [\"id\"]\non_change = \"apply\"";
    for (connection, source, table, line, words) in [
        ("options = { token = \"abc\" }", TABLE, NEW_ROWS, 9, "a secret must not be written"),
        ("options = { \"header.X-Api-Key\" = \"abc\" }", TABLE, NEW_ROWS, 9, "a secret must not be written"),
        ("options = { \"s3.endpoint\" = \"x\" }", TABLE, NEW_ROWS, 9, "stand in [storage]"),
        ("user = \"ann\"", TABLE, NEW_ROWS, 9, "'options' has 'token'"),
        ("", "connection = \"remote\"\ntable = \"orders\"", NEW_ROWS, 13, "expected namespace.table"),
        ("", &format!("{TABLE}\npath = \"t\""), NEW_ROWS, 10, "found both"),
        ("", &format!("{TABLE}\nincremental = true"), NEW_ROWS, 14, "write stream(name)"),
        ("", &format!("{TABLE}\nformat = \"csv\""), NEW_ROWS, 14, "leave 'format' out"),
        ("", &format!("{TABLE}\nchanges = true"), NEW_ROWS, 14, "does not go with kind = \"iceberg\""),
        ("", &pinned, NEW_ROWS, 17, "is read at one version"),
        ("", TABLE, applied, 16, "cannot be applied"),
        ("", TABLE, "sql = \"SELECT * FROM t VERSION AS OF 7\"\nmode = \"append\"", 16, "give the source a 'version'"),
    ] {
        assert_one(&job(connection, source, table), &format!("job.toml:{line}:"), words);
    }
}
