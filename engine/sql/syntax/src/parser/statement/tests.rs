//! Statements by pairs that mean the same, their refusals, the binding of their tables, and mutations of `samples.sql`.

use crate::*;

fn samples() -> Vec<(Dialect, &'static str)> {
    let mut dialect = Dialect::Spark;
    let mut samples = Vec::new();
    for line in include_str!("samples.sql").lines() {
        match line {
            "-- spark" => dialect = Dialect::Spark,
            "-- postgres" => dialect = Dialect::Postgres,
            "-- version1" => dialect = Dialect::Version1,
            _ => samples.push((dialect, line)),
        }
    }
    samples
}

fn kind(text: &str) -> String {
    format!("{:?}", parse_statement(Dialect::Spark, text).unwrap_or_else(|error| panic!("{text}: {error}")).kind)
}

/// Binds each table of the catalogue `c` to one in the schema `lent`.
fn bind(statement: &mut Statement, version: &Option<Option<TableVersion>>) -> String {
    let binding = |id: PlanId| match &statement.tree[id] {
        Plan::Table { name, .. } if name.len() > 1 && name[0] == "c" => Some((
            id,
            TableBinding { name: vec!["lent".to_owned(), name.concat()], version: version.clone(), keeps_alias: true },
        )),
        _ => None,
    };
    statement.bind_tables(statement.tree.plan_ids().filter_map(binding).collect());
    statement.bound_sql(0..statement.text.len())
}

#[test]
fn what_dbt_sends_is_read() {
    for (text, expected) in [
        ("/* {\"app\": \"dbt\"} */\n show databases", "Show(Schemas(Listing { namespace: None, pattern: None }))"),
        (
            "show table extended in Gold like '*'",
            r#"Show(TablesExtended(Listing { namespace: Some(["Gold"]), pattern: Some("*") }))"#,
        ),
        ("SHOW TABLES IN gold LIKE '*';", r#"Show(Tables(Listing { namespace: Some(["gold"]), pattern: Some("*") }))"#),
        ("show views", "Show(Views(Listing { namespace: None, pattern: None }))"),
        ("show create table gold.t", r#"Show(CreateTable(["gold", "t"]))"#),
        ("describe extended `gold`.`t`", r#"Show(DescribeTable { table: ["gold", "t"], is_extended: true })"#),
        ("show tblproperties gold.t", r#"Show(Properties(["gold", "t"], None))"#),
        ("show columns in t in gold", r#"Show(Columns(["gold", "t"]))"#),
        ("describe database gold", r#"Show(DescribeSchema(["gold"]))"#),
        ("describe history gold.t limit 3", r#"Show(History(["gold", "t"], Some(3)))"#),
        ("describe history", r#"Show(DescribeTable { table: ["history"], is_extended: false })"#),
        ("desc detail.t", r#"Show(DescribeTable { table: ["detail", "t"], is_extended: false })"#),
        (
            "set spark.sql.sources.partitionOverwriteMode = DYNAMIC\n",
            r#"Setting(Set("spark.sql.sources.partitionOverwriteMode", "DYNAMIC"))"#,
        ),
        ("set time zone 'UTC'", r#"SetTimeZone("UTC")"#),
        ("use Gold", r#"UseSchema(["Gold"])"#),
    ] {
        assert_eq!(kind(text), expected);
    }
}

#[test]
fn a_statement_that_is_not_run_is_refused_by_its_name() {
    for (text, name) in [
        ("load data local inpath '/x' into table t", "LOAD DATA"),
        ("ADD JAR /tmp/a.jar", "ADD JAR"),
        ("LIST FILES", "LIST FILES"),
        ("REORG TABLE t APPLY (PURGE)", "REORG TABLE"),
        ("FSCK REPAIR TABLE t", "FSCK REPAIR TABLE"),
        ("COPY INTO t FROM '/x'", "COPY INTO"),
        ("CREATE BLOOMFILTER INDEX ON TABLE t", "CREATE BLOOMFILTER INDEX"),
        ("CREATE STREAMING TABLE t", "CREATE STREAMING TABLE"),
        ("REFRESH FUNCTION f", "REFRESH FUNCTION"),
        ("ANALYZE TABLES COMPUTE STATISTICS", "ANALYZE TABLES"),
        ("SHOW CURRENT NAMESPACE", "SHOW CURRENT NAMESPACE"),
        ("INSERT OVERWRITE DIRECTORY '/x' USING csv SELECT 1", "INSERT OVERWRITE DIRECTORY"),
    ] {
        let error = parse_statement(Dialect::Spark, text).unwrap_err();
        assert!(
            error.condition == ParseError::REFUSED && error.message.starts_with(&format!("{name} is not supported")),
            "{error}"
        );
    }
    for text in ["SELEC 1", "CREATE TABEL t (a INT)", "CREATE OR REPLACE VEIW v AS SELECT 1"] {
        assert_eq!(parse_statement(Dialect::Spark, text).unwrap_err().condition, ParseError::SYNTAX, "{text}");
    }
}

#[test]
fn a_definition_is_printed_with_the_names_of_its_bound_tables() {
    for (text, version, expected) in [
        (
            "SELECT c.db.t.x, c.y FROM c.db.t, c.db.u v WHERE 'c.db.t' > ''",
            None,
            "SELECT `t`.x, c.y FROM `lent`.`cdbt` AS `t`, `lent`.`cdbu` v WHERE 'c.db.t' > ''",
        ),
        (
            "SELECT c . db.t.* FROM c.db.t VERSION AS OF 3",
            None,
            "SELECT `t`.* FROM `lent`.`cdbt` VERSION AS OF 3 AS `t`",
        ),
        ("SELECT * FROM c.db.t VERSION AS OF -3 WHERE a", Some(None), "SELECT * FROM `lent`.`cdbt` WHERE a"),
        ("TABLE c.t", Some(Some(TableVersion::Version(1))), "TABLE `lent`.`ct` VERSION AS OF 1"),
        ("SELECT c.x, extract(year FROM c.x) FROM db.t c", None, "SELECT c.x, extract(year FROM c.x) FROM db.t c"),
    ] {
        assert_eq!(bind(&mut Parser::new(text).statement().unwrap(), &version), expected);
    }
}

#[test]
fn a_stream_needs_no_brackets_in_a_pipeline() {
    for (text, same) in [
        ("select 1 from t, stream u join Stream(v)", "select 1 from t, stream (u) join Stream(v)"),
        ("SELECT * FROM STREAM `a b`.c AS s", "SELECT * FROM STREAM (`a b`.c) AS s"),
        ("SELECT a, stream FROM stream WHERE 1", "SELECT a, stream FROM `stream` WHERE 1"),
        ("SELECT * FROM stream AS s", "SELECT * FROM `stream` s"),
    ] {
        let mut parser = Parser::pipeline(text);
        let root = parser.query().unwrap();
        assert_eq!(Query { tree: parser.finish(), root }.canonical(), parse_query(same).unwrap().canonical(), "{text}");
    }
}

/// `FUZZ_SEED` and `FUZZ_TEXTS` make it a long search.
#[test]
fn mutated_statements_are_read_or_refused_at_a_position() {
    let variable = |name: &str, default: u64| std::env::var(name).map_or(default, |value| value.parse().unwrap());
    let samples = samples();
    for (dialect, text) in &samples {
        parse_statement(*dialect, text).unwrap_or_else(|error| panic!("{text}: {error}"));
    }
    let split = |text: &'static str| text.split_inclusive([' ', '\'', '`', '"', '*', '.', '$', '(', ')']);
    let pieces: Vec<&str> =
        samples.iter().flat_map(|(_, text)| split(text)).chain(["/*", "--", "\n", ";", "\0", "😀", "\\"]).collect();
    let mut state = variable("FUZZ_SEED", 1);
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 33).unwrap() % bound
    };
    let mut accepted = 0;
    for _ in 0..variable("FUZZ_TEXTS", 5_000) {
        let (dialect, text) = samples[below(samples.len())];
        let dialect = if below(5) == 0 { samples[below(samples.len())].0 } else { dialect };
        let mut parts: Vec<&str> = split(text).collect();
        for _ in 0..=below(3) {
            let start = below(parts.len() + 1);
            let range = start..parts.len().min(start + below(4));
            let from = below(pieces.len());
            let new = match below(200) {
                // Deep nesting and long chains.
                0 => parts[range.clone()].repeat(below(1_000)),
                1..60 => Vec::new(),
                _ => pieces[from..pieces.len().min(from + 1 + below(3))].to_vec(),
            };
            parts.splice(range, new);
        }
        let text = parts.concat();
        accepted += u64::from(
            std::panic::catch_unwind(|| read_in_every_way(dialect, &text))
                .unwrap_or_else(|_| panic!("{dialect:?}: {text:?}")),
        );
    }
    assert!(accepted > variable("FUZZ_TEXTS", 5_000) / 20, "{accepted}");
}

/// Whether it is a statement.
fn read_in_every_way(dialect: Dialect, text: &str) -> bool {
    assert_eq!(drop_doubled_quotes(text).len(), text.len());
    drop((
        split_statements(text),
        parse_pipeline(&text.replace("TABLE", "STREAMING TABLE")),
        split_name(text),
        Vocabulary::from_sql(text),
    ));
    match parse_statement(dialect, text) {
        Ok(Statement { kind: StatementKind::Script, .. }) => {
            drop((Parser::new(text).script(), Parser::new(text).variable_statement()))
        }
        Ok(mut statement) => drop(bind(&mut statement, &Some(None))),
        Err(error) => {
            assert!(text.is_char_boundary(error.position.offset));
            return false;
        }
    }
    true
}
