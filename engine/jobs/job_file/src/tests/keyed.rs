//! Modes merge and scd2, columns that change, and `--full-refresh`.

use super::mistakes::{assert_one, lines, table};
use super::*;

/// A job whose table has this mode in line 12 and these keys from line 13 on.
fn with(mode: &str, keys: &str) -> String {
    table(&format!("name = \"a.b\"\nfrom = \"rows\"\nmode = \"{mode}\"\n{keys}\n"))
}

fn origin(line: u32) -> Origin {
    Origin { file: "job.toml".into(), line }
}

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

fn refreshing() -> LoadOptions {
    LoadOptions { full_refresh: true, ..options() }
}

/// What the table of a job means, also where its mode is refused.
fn draft(text: &str, options: &LoadOptions) -> lower::tables::Draft {
    let mut report = Report::default();
    let mut root = document::parse(&SourceFile::new("job.toml", text), &mut report).unwrap();
    assert!(check::check(&mut root, schema::of_file(), &mut report));
    let file: spec::File = decode::decode(&root).unwrap();
    let mut lowering = Lowering {
        options,
        file: "job.toml",
        folder: "/jobs".into(),
        language: Language::DataFusion,
        params: params::Params::default(),
        sql_files: &sql_file,
        declared: Declared::of(&root),
        endpoints: Vec::new(),
        report,
    };
    let node = &root.get("table").unwrap().items()[0];
    lower::tables::draft(&file.table[0], node, Some("file:///lake"), &mut lowering).unwrap()
}

const MERGE: &str = "keys = [\"id\", \"Region\"]\nsequence_by = [\"at\", \"n\"]\ndelete_when = \"op = 'd'\"\n\
                     late_within = \"7d\"\nomit = [\"op\"]\nevolve = \"add_columns\"";

#[test]
fn a_merge_means_what_is_written_and_has_defaults_for_the_rest() {
    let pipeline = read(&with("merge", MERGE)).unwrap();
    let keyed = Keyed {
        null_keys: NullKeys::Fail,
        keys: names(&["id", "Region"]),
        sequence_by: names(&["at", "n"]),
        delete_when: Some(Condition { text: "op = 'd'".into(), origin: origin(15) }),
        late_within_ms: 604_800_000,
        origin: origin(13),
    };
    let merged = &pipeline.tables[0];
    assert_eq!(merged.mode, WriteMode::Merge(Merge { keyed, missing: Missing::Keep }));
    assert_eq!((&merged.omit, merged.evolve), (&names(&["op"]), Evolution::AddColumns));
    assert_eq!((merged.mode.to_string().as_str(), merged.full_refresh), ("merge by id, Region", false));
    assert_eq!(serde_json::from_str::<Pipeline>(&serde_json::to_string(&pipeline).unwrap()).unwrap(), pipeline);

    let one = read(&with("merge", "keys = [\"id\"]\nsequence_by = \"at\"")).unwrap();
    let several = read(&with("merge", "keys = [\"id\"]\nsequence_by = [\"at\"]")).unwrap();
    assert_eq!(one, several);
    let snapshot = read(&with("merge", "keys = [\"id\"]\nmissing = \"delete\"")).unwrap();
    let expected = r#"{"mode":"merge","keys":["id"],"late_within_ms":2592000000,"origin":{"file":"job.toml","line":13},"missing":"delete"}"#;
    assert_eq!(serde_json::to_string(&snapshot.tables[0].mode).unwrap(), expected);
}

#[test]
fn mistakes_of_a_merge_have_their_place_and_remedy() {
    let id = "keys = [\"id\"]\n";
    for (keys, beginning, words) in [
        (
            String::new(),
            "12:8: error[missing-key]: table.keys",
            "needs the columns that identify a row: keys = [\"id\"]",
        ),
        ("keys = []".to_owned(), "13:8: error[invalid-value]: table.keys", "at least one column"),
        ("keys = [\"\"]".to_owned(), "13:9: error[invalid-name]: table.keys", "expected a column name"),
        ("keys = [\"id\", \"ID\"]".to_owned(), "13:15: error[duplicate-name]: table.keys", "'ID' is listed twice"),
        ("keys = \"id\"".to_owned(), "13:8: error[wrong-type]: table.keys", "expected a list"),
        (format!("{id}sequence_by = 5"), "14:15: error[wrong-type]: table.sequence_by", "expected a text or a list"),
        (
            format!("{id}replace_where = \"x = 1\""),
            "14:1: error[key-combination]",
            "goes with mode = \"replace_where\"",
        ),
        (format!("{id}track = [\"a\"]"), "14:1: error[key-combination]: table.track", "goes with mode = \"scd2\""),
        (format!("{id}late = \"fail\""), "14:1: error[key-combination]: table.late", "goes with mode = \"scd2\""),
        (format!("{id}missing = \"close\""), "14:11: error[key-combination]: table.missing", "expected keep or delete"),
        (format!("{id}missing = \"drop\""), "14:11: error[invalid-value]: table.missing", "one of keep, delete, close"),
        (
            format!("{id}missing = \"delete\"\ndelete_when = \"gone\""),
            "15:1: error[key-combination]: table.delete_when",
            "does not go with missing = \"delete\"",
        ),
        (format!("{id}delete_when = \"op = \""), "14:", "error[sql-syntax]: table.delete_when"),
        (format!("{id}late_within = \"7d\""), "14:1: error[key-combination]: table.late_within", "'sequence_by'"),
        (format!("{id}sequence_by = \"t\"\nlate_within = \"0s\""), "15:15: error[invalid-value]", "above zero"),
        (format!("{id}sequence_by = \"t\"\nlate_within = \"soon\""), "15:15: error[invalid-value]", "30m"),
        (format!("{id}omit = [\"ID\"]"), "14:9: error[key-combination]: table.omit", "is in 'keys' too"),
        (format!("{id}sequence_by = \"t\"\nomit = [\"T\"]"), "15:9: error[key-combination]", "is in 'sequence_by' too"),
        (
            format!("{id}partition_by = [\"p\"]\nomit = [\"p\"]"),
            "15:9: error[key-combination]",
            "in 'partition_by' too",
        ),
        (format!("{id}evolve = \"overwrite\""), "14:10: error[key-combination]: table.evolve", "--full-refresh"),
    ] {
        assert_one(&with("merge", &keys), &format!("job.toml:{beginning}"), words);
    }
}

#[test]
fn keys_of_the_modes_merge_and_scd2_are_refused_in_others() {
    for (key, value) in [
        ("keys", "[\"id\"]"),
        ("sequence_by", "\"at\""),
        ("delete_when", "\"gone\""),
        ("late_within", "\"7d\""),
        ("missing", "\"keep\""),
        ("omit", "[\"op\"]"),
    ] {
        let beginning = format!("job.toml:13:1: error[key-combination]: table.{key}: '{key}' goes with");
        assert_one(&with("append", &format!("{key} = {value}")), &beginning, "mode = \"merge\" or \"scd2\"");
    }
}

#[test]
fn mistakes_of_a_history_have_their_place() {
    let id = "keys = [\"id\"]\n";
    for (keys, beginning, words) in [
        (String::new(), "12:8: error[missing-key]: table.keys: mode = \"scd2\" needs", "keys = [\"id\"]"),
        ("keys = [\"Valid_From\"]".to_owned(), "13:9: error[invalid-name]: table.keys: 'Valid_From'", "is a column"),
        (format!("{id}sequence_by = \"valid_to\""), "14:15: error[invalid-name]: table.sequence_by", "'valid_to'"),
        (format!("{id}track = []"), "14:9: error[invalid-value]: table.track", "expected at least one"),
        (format!("{id}track = [\"ID\"]"), "14:10: error[key-combination]: table.track", "column 'ID' is in 'keys'"),
        (format!("{id}late = \"fail\""), "14:1: error[key-combination]: table.late", "'late' goes with"),
        (format!("{id}missing = \"delete\""), "14:11: error[key-combination]: table.missing", "expected keep or close"),
    ] {
        assert_one(&with("scd2", &keys), &format!("job.toml:{beginning}"), words);
    }
}

/// A job whose table `b` has this mode and reads a database, and whose table `c` is a history of `b`.
fn over_database(mode: &str, keys: &str) -> String {
    let connection = "[connection.crm]\nkind = \"postgres\"\nurl = { env = \"CRM_URL\" }\n";
    let source = "[[source]]\nname = \"people\"\nconnection = \"crm\"\ntable = \"people\"\n";
    let history = format!("[[table]]\nname = \"c\"\nfrom = \"b\"\nmode = \"scd2\"\nkeys = [\"id\"]\n{keys}\n");
    format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n{connection}{source}[[table]]\nname = \"b\"\n\
         from = \"people\"\nmode = {mode}\n{history}"
    )
}

#[test]
fn a_history_is_made_anew_only_from_inputs_that_keep_all_rows() {
    let (ordered, merge) = ("sequence_by = \"at\"", "\"merge\"\nkeys = [\"id\"]");
    for (mode, place, words) in [
        ("\"overwrite\"", "19:8", "source people is a database"),
        (merge, "20:8", "table b has only the newest row of each key"),
    ] {
        let beginning = format!("job.toml:{place}: error[key-combination]: table.late: late = \"rebuild\"");
        assert_one(&over_database(mode, ordered), &beginning, words);
        for keys in ["", "sequence_by = \"at\"\nlate = \"ignore\""] {
            assert!(read(&over_database(mode, keys)).is_ok(), "{mode} {keys}");
        }
        let ignoring = over_database(mode, "sequence_by = \"at\"\nlate = \"ignore\"");
        let lost = lines(&read_with(&ignoring, &refreshing()).unwrap_err());
        let beginning = format!("job.toml:{place}: error[history-lost]: table.mode: --full-refresh would lose");
        assert!(lost.len() == 1 && lost[0].starts_with(&beginning) && lost[0].contains(words), "{lost:#?}");
        let other = LoadOptions { only: names(&["b"]), ..refreshing() };
        assert!(read_with(&ignoring, &other).is_ok());
    }
    assert!(read(&over_database("\"append\"", ordered)).is_ok());
}

#[test]
fn a_history_of_new_rows_cannot_be_rebuilt_and_can_be_filled_anew() {
    let history = |from: &str, keys: &str| {
        table(&format!("name = \"a\"\nfrom = \"{from}\"\nmode = \"scd2\"\nkeys = [\"id\"]\n{keys}\n"))
            .replace("path = \"rows/\"", "path = \"rows/\"\nincremental = true")
    };
    let ordered = "sequence_by = \"at\"";
    for (from, input) in [("stream(s.t)", "s.t"), ("rows", "rows")] {
        let beginning = "job.toml:13:8: error[key-combination]: table.late: late = \"rebuild\"";
        assert_one(&history(from, ordered), beginning, &format!("only the new rows of '{input}' are read"));
        assert!(read_with(&history(from, ordered), &refreshing()).is_ok(), "{from}");
        for keys in ["", "sequence_by = \"at\"\nlate = \"ignore\"", "sequence_by = \"at\"\nlate = \"fail\""] {
            assert!(read(&history(from, keys)).is_ok(), "{from} {keys}");
        }
    }
}

#[test]
fn scd2_means_what_is_written_and_survives_its_json() {
    let keys = "keys = [\"id\"]\nsequence_by = \"at\"\ntrack = [\"city\"]\nlate = \"ignore\"\nmissing = \"close\"";
    let mode = draft(&with("scd2", keys), &options()).table.mode;
    let keyed = Keyed {
        null_keys: NullKeys::Fail,
        keys: names(&["id"]),
        sequence_by: names(&["at"]),
        delete_when: None,
        late_within_ms: 2_592_000_000,
        origin: origin(13),
    };
    let expected = Scd2 { keyed, track: Some(names(&["city"])), late: Late::Ignore, missing: Missing::Close };
    assert_eq!(mode, WriteMode::Scd2(expected));
    assert_eq!(serde_json::from_str::<WriteMode>(&serde_json::to_string(&mode).unwrap()).unwrap(), mode);
    let WriteMode::Scd2(default) = draft(&with("scd2", "keys = [\"id\"]"), &options()).table.mode else {
        panic!("not scd2")
    };
    assert_eq!((default.track, default.late, default.missing), (None, Late::Rebuild, Missing::Keep));
}

#[test]
fn a_full_refresh_keeps_the_modes_that_have_keys() {
    let refreshed = |mode: &str, keys: &str| {
        let table = draft(&with(mode, keys), &refreshing()).table;
        (table.mode.to_string(), table.full_refresh)
    };
    assert_eq!(refreshed("append", ""), ("overwrite".to_owned(), false));
    assert_eq!(refreshed("replace_where", "replace_where = \"a = 1\""), ("overwrite".to_owned(), false));
    assert_eq!(refreshed("merge", "keys = [\"id\"]"), ("merge by id".to_owned(), true));
    assert_eq!(refreshed("scd2", "keys = [\"id\"]\nsequence_by = \"at\""), ("scd2 by id".to_owned(), true));
    let evolved = with("merge", "keys = [\"id\"]\nevolve = \"overwrite\"");
    assert_eq!(read_with(&evolved, &refreshing()).unwrap().tables[0].evolve, Evolution::Overwrite);
    assert_eq!(read(&with("overwrite", "evolve = \"overwrite\"")).unwrap().tables[0].evolve, Evolution::Overwrite);
    assert_eq!(read(&with("append", "evolve = \"none\"")).unwrap().tables[0].evolve, Evolution::None);
}

#[test]
fn a_full_refresh_of_a_protected_table_is_refused_when_the_run_has_it() {
    let text = with("append", "protected = true") + "[[table]]\nname = \"c\"\nfrom = \"rows\"\nmode = \"append\"\n";
    assert_eq!(read(&text).unwrap().tables.len(), 2);
    let errors = lines(&read_with(&text, &refreshing()).unwrap_err());
    assert_eq!(errors.len(), 1, "{errors:#?}");
    let beginning = "job.toml:13:1: error[protected]: table.protected: table a.b is protected from --full-refresh";
    assert!(errors[0].starts_with(beginning) && errors[0].contains("--only"), "{errors:#?}");
    let other = LoadOptions { only: names(&["c"]), ..refreshing() };
    assert_eq!(read_with(&text, &other).unwrap().tables.len(), 1);
}

#[test]
fn a_full_refresh_never_loses_a_history_of_snapshots() {
    let refusal =
        |mode: &str, keys: &str| draft(&with(mode, keys), &refreshing()).refusal.map(|error| error.to_string());
    let lost = refusal("scd2", "keys = [\"id\"]").unwrap();
    assert!(lost.starts_with("job.toml:12:8: error[history-lost]: table.mode: --full-refresh would lose"), "{lost}");
    assert_eq!(refusal("scd2", "keys = [\"id\"]\nsequence_by = \"at\""), None);
    assert_eq!(refusal("merge", "keys = [\"id\"]"), None);
}
