//! What is read only once: `stream(name)` and sources with `incremental = true`.

use super::*;

/// A job with three sources and a table that has these keys; its first key is in line 18.
fn job(keys: &str) -> String {
    format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n\
         [connection.db]\nkind = \"postgres\"\nurl = \"postgres://u@h/db\"\n\
         [[source]]\nname = \"landing\"\nformat = \"csv\"\npath = \"in/\"\nincremental = true\n\
         [[source]]\nname = \"codes\"\nformat = \"csv\"\npath = \"codes.csv\"\n[[table]]\n{keys}\n\
         [[source]]\nname = \"crm\"\nconnection = \"db\"\ntable = \"t\"\n\
         [[source]]\nname = \"old\"\nformat = \"delta\"\npath = \"/old\"\n"
    )
}

fn table(keys: &str) -> Table {
    read(&job(keys)).unwrap().tables.remove(0)
}

fn names(table: &Table) -> Vec<(String, bool)> {
    table.streams.reads.iter().map(|stream| (stream.name.to_string(), stream.also_whole)).collect()
}

#[test]
fn a_query_says_what_it_reads_once_and_files_say_it_themselves() {
    let sql =
        "SELECT n.* FROM stream(Bronze.Orders) n JOIN bronze.orders o ON o.id = n.id, landing, codes, stream(old)";
    let found = table(&format!("name = \"a\"\nmode = \"append\"\nsql = \"{sql}\"\non_change = \"skip\""));
    assert_eq!(names(&found), [("bronze.orders".into(), true), ("landing".into(), false), ("old".into(), false)]);
    assert_eq!((found.reads.len(), found.streams.on_change, found.streams.start), (4, OnChange::Skip, Start::Last));
    assert_eq!(found.streams.reads[0].origin.to_string(), "job.toml:20");
    let json = serde_json::to_string(&found).unwrap();
    assert_eq!(serde_json::from_str::<Table>(&json).unwrap(), found);
}

#[test]
fn a_table_is_filled_from_new_rows_and_submissions_without_streams_stay_as_they_were() {
    let found = table("name = \"a\"\nmode = \"append\"\nfrom = \"Stream(Bronze.Orders)\"");
    assert_eq!(found.input, TableInput::From("stream(bronze.orders)".into()));
    let bronze = TableName { schema: "bronze".into(), table: "orders".into() };
    assert_eq!((found.reads.as_slice(), names(&found).len()), (&[Read::External(bronze)][..], 1));
    let whole = table("name = \"a\"\nmode = \"overwrite\"\nfrom = \"codes\"");
    assert!(whole.streams.reads.is_empty() && !serde_json::to_string(&whole).unwrap().contains("streams"));
}

#[test]
fn the_command_line_says_where_to_begin() {
    let keys = "name = \"a\"\nmode = \"append\"\nfrom = \"landing\"";
    let start = |change: &dyn Fn(&mut LoadOptions)| {
        let mut options = options();
        change(&mut options);
        let table = read_with(&job(keys), &options).unwrap().tables.remove(0);
        (table.mode, table.streams.start)
    };
    assert_eq!(start(&|options| options.start_at = Start::Now), (WriteMode::Append, Start::Now));
    assert_eq!(start(&|options| options.full_refresh = true), (WriteMode::Overwrite, Start::Anew));
    assert_eq!((Start::named("beginning"), Start::named("anew")), (Some(Start::Beginning), None));
    assert!(Start::NAMES.iter().all(|name| Start::named(name).is_some()));
}

#[test]
fn what_cannot_be_read_once_is_refused_at_its_place() {
    for (keys, beginning, words) in [
        (
            "mode = \"append\"\nfrom = \"stream(codes)\"",
            "job.toml:20:8: error[key-combination]: table.from",
            "incremental",
        ),
        ("mode = \"append\"\nfrom = \"stream(crm)\"", "job.toml:20:8: error[not-supported]: table.from", "a database"),
        (
            "mode = \"overwrite\"\nfrom = \"landing\"",
            "job.toml:20:8: error[key-combination]: table.from",
            "earlier rows",
        ),
        (
            "mode = \"replace_where\"\nreplace_where = \"x = 1\"\nsql = \"SELECT * FROM stream(s.t)\"",
            "job.toml:21:29: error[key-combination]: table.sql",
            "only the new rows of 's.t' are read",
        ),
        (
            "mode = \"append\"\nfrom = \"codes\"\non_change = \"skip\"",
            "job.toml:21:1: error[key-combination]: table.on_change",
            "stream(…)",
        ),
        ("mode = \"append\"\nfrom = \"stream(nope)\"", "job.toml:20:8: error[unknown-table]: table.from", "'nope'"),
    ] {
        let errors = read(&job(&format!("name = \"a\"\n{keys}"))).unwrap_err();
        let [error] = errors.list() else { panic!("{errors}") };
        let text = error.to_string();
        assert!(text.starts_with(beginning) && text.contains(words), "{text}");
    }
}

/// What a table in a keyed mode that applies changes goes by: its order, its deletes, and the columns that it does not get.
fn applied(keys: &str) -> (Vec<String>, String, Vec<String>) {
    let keys = format!("name = \"a\"\nfrom = \"stream(s.t)\"\non_change = \"apply\"\nkeys = [\"id\"]\n{keys}");
    let found = table(&keys);
    let keyed = match found.mode {
        WriteMode::Merge(merge) => merge.keyed,
        WriteMode::Scd2(scd2) => scd2.keyed,
        other => panic!("{other:?}"),
    };
    (keyed.sequence_by, keyed.delete_when.unwrap().text, found.omit)
}

#[test]
fn changes_are_applied_without_further_keys() {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let deleted = "_op = 'delete'";
    for (keys, sequence_by, delete_when, omit) in [
        ("mode = \"merge\"", &["_sequence"][..], deleted.to_owned(), &["_op", "_changed_at", "_unchanged"][..]),
        (
            "mode = \"scd2\"\nlate = \"ignore\"",
            &["_changed_at", "_sequence"],
            deleted.to_owned(),
            &["_op", "_unchanged"],
        ),
        (
            "mode = \"merge\"\nsequence_by = \"at\"\ndelete_when = \"gone -- for ever\"\nomit = [\"gone\"]",
            &["at", "_sequence"],
            format!("{deleted} OR (gone -- for ever\n)"),
            &["gone", "_op", "_changed_at", "_unchanged"],
        ),
        (
            "mode = \"merge\"\ndelete_when = \"_OP = 'delete' AND id > 0\"",
            &["_sequence"],
            "_OP = 'delete' AND id > 0".to_owned(),
            &["_op", "_changed_at", "_unchanged"],
        ),
    ] {
        assert_eq!(applied(keys), (names(sequence_by), delete_when, names(omit)), "{keys}");
    }
}

#[test]
fn changes_that_cannot_be_applied_are_refused_at_their_place() {
    let keyed = "keys = [\"id\"]\non_change = \"apply\"";
    for (keys, beginning, words) in [
        (
            format!("mode = \"merge\"\nfrom = \"stream(landing)\"\n{keyed}"),
            "job.toml:20:8: error[key-combination]: table.from",
            "has files",
        ),
        (
            format!("mode = \"scd2\"\nfrom = \"stream(s.t)\"\nsequence_by = \"at\"\n{keyed}"),
            "job.toml:21:15: error[key-combination]: table.sequence_by",
            "_changed_at",
        ),
    ] {
        let errors = read(&job(&format!("name = \"a\"\n{keys}"))).unwrap_err();
        let [error] = errors.list() else { panic!("{errors}") };
        let text = error.to_string();
        assert!(text.starts_with(beginning) && text.contains(words), "{text}");
    }
    let history = format!("name = \"a\"\nmode = \"scd2\"\nfrom = \"stream(s.t)\"\n{keyed}");
    let mut anew = options();
    anew.full_refresh = true;
    assert_eq!(read_with(&job(&history), &anew).unwrap_err().code(), "history-lost");
}

#[test]
fn an_incremental_refresh_applies_the_changes_of_the_one_table_of_a_plain_query() {
    let view = |mode: &str, from: &str, more: &str| {
        format!(
            "name = \"a\"\nrefresh = \"incremental\"\nsql = \"SELECT k, count(*) AS n FROM {from} GROUP BY k\"\n\
             mode = \"{mode}\"\n{more}"
        )
    };
    let keys = "keys = [\"k\"]";
    for from in ["s.t", "stream(s.t)"] {
        let found = table(&view("merge", from, keys));
        assert_eq!((names(&found), found.streams.on_change), (vec![("s.t".into(), false)], OnChange::Apply));
    }
    let skipping = format!("{keys}\non_change = \"skip\"");
    for (keys, beginning, words) in [
        (view("overwrite", "s.t", ""), "job.toml:19:1: error[key-combination]: table.refresh", "mode = \"merge\""),
        (view("merge", "s.t, s.u", keys), "job.toml:19:11: error[key-combination]: table.refresh", "query reads 2"),
        (view("merge", "s.t", &skipping), "job.toml:23:1: error[key-combination]: table.on_change", "leave"),
    ] {
        let errors = read(&job(&keys)).unwrap_err();
        let [error] = errors.list() else { panic!("{errors}") };
        let text = error.to_string();
        assert!(text.starts_with(beginning) && text.contains(words), "{text}");
    }
}

/// A job whose sources `orders` and `items` have changes, and a table with these keys.
pub(super) fn following(keys: &str) -> String {
    let source = |name: &str| {
        format!("[[source]]\nname = \"{name}\"\nconnection = \"db\"\ntable = \"public.{name}\"\nchanges = true\n")
    };
    format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n[connection.db]\nkind = \"postgres\"\n\
         url = \"postgres://u@h/db\"\n{}{}[[table]]\nname = \"a\"\n{keys}\n\
         [[table]]\nname = \"b\"\nfrom = \"items\"\nmode = \"append\"\n",
        source("orders"),
        source("items")
    )
}

#[test]
fn changes_of_a_database_are_applied_by_keys_and_otherwise_kept() {
    let pipeline = read(&following("from = \"orders\"\nmode = \"merge\"\nkeys = [\"id\"]")).unwrap();
    let [merged, kept] = pipeline.tables.as_slice() else { panic!("{:?}", pipeline.tables) };
    assert_eq!((names(merged), merged.streams.on_change), (vec![("orders".into(), false)], OnChange::Apply));
    assert_eq!((names(kept), kept.streams.on_change), (vec![("items".into(), false)], OnChange::Fail));
    assert_eq!(
        (merged.omit.as_slice(), kept.omit.len()),
        (&["_op", "_changed_at", "_unchanged"].map(str::to_owned)[..], 0)
    );
    let WriteMode::Merge(merge) = &merged.mode else { panic!("{:?}", merged.mode) };
    assert_eq!(merge.keyed.sequence_by, ["_sequence"]);
}

#[test]
fn a_source_knows_all_tables_that_follow_its_connection_also_those_that_are_left_out() {
    let mut only = options();
    only.only = vec!["b".to_owned()];
    let text = following("sql = \"SELECT * FROM stream(orders)\"\nmode = \"append\"");
    let pipeline = read_with(&text, &only).unwrap();
    assert_eq!((pipeline.tables.len(), pipeline.sources.len()), (1, 1));
    let SourceInput::Postgres(items) = &pipeline.sources[0].input else { panic!("not postgres") };
    let followers = items.changes.iter().flatten();
    let found: Vec<_> = followers.map(|found| (found.table.to_string(), found.source.as_str())).collect();
    assert_eq!(found, [("a".to_owned(), "orders"), ("b".to_owned(), "items")]);
}

#[test]
fn changes_that_nothing_could_be_made_of_are_refused_at_their_place() {
    let merge = "from = \"orders\"\nmode = \"merge\"\nkeys = [\"id\"]\non_change = \"skip\"";
    for (keys, key, words) in [
        (merge, "table.on_change", "leave 'on_change' out"),
        ("from = \"orders\"\nmode = \"overwrite\"", "table.from", "earlier rows"),
    ] {
        let errors = read(&following(keys)).unwrap_err();
        let [error] = errors.list() else { panic!("{errors}") };
        let text = error.to_string();
        assert!(text.contains(&format!("error[key-combination]: {key}")) && text.contains(words), "{text}");
    }
    let query = following("from = \"items\"\nmode = \"append\"")
        .replace("table = \"public.orders\"", "query = \"SELECT 1 AS id\"");
    let errors = read(&query).unwrap_err();
    assert!(errors.to_string().contains("source.changes"), "{errors}");
}
