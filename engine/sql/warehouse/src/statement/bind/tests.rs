use super::*;

fn statement(language: Language, text: &str) -> Result<BoundStatement> {
    Binder { language, schema: PUBLIC }.bind_sql(text)
}

#[test]
fn all_languages_have_the_statements_about_tables_and_views() {
    for language in [Language::DataFusion, Language::Postgres, Language::Spark] {
        for (text, expected) in [
            ("SELECT 1", "Query"),
            ("EXPLAIN SELECT 1", "Explain"),
            ("SHOW TABLES IN gold", "Show(Tables { kind: All, schema: Some(\"gold\"), pattern: None }, None)"),
            ("SHOW SCHEMAS", "Show(Schemas(None), None)"),
            (
                "SHOW COLUMNS FROM gold.Sales",
                "Show(Table(TableName { schema: \"gold\", table: \"sales\" }, ColumnNames), None)",
            ),
            (
                "DESCRIBE sales",
                "Show(Table(TableName { schema: \"\", table: \"sales\" }, Columns { is_extended: false }), None)",
            ),
            ("CREATE OR REPLACE VIEW gold.v AS SELECT 1 AS a", "CreateView"),
            ("CREATE TABLE gold.t AS SELECT 1 AS a", "CreateTable"),
            ("CREATE TABLE gold.t (a INT, b DECIMAL(10, 2))", "CreateTable"),
            ("DROP TABLE IF EXISTS gold.t", "DropTable"),
            (
                "ALTER TABLE gold.t RENAME TO u",
                "Rename { from: TableName { schema: \"gold\", table: \"t\" }, to: TableName { schema: \"gold\"",
            ),
            ("ALTER TABLE gold.t ADD COLUMN a INT", "AlterTable"),
            ("ALTER TABLE gold.t SET TBLPROPERTIES ('a.b' = 'c')", "AlterTable"),
            ("INSERT INTO gold.t (a) VALUES (1)", "Insert"),
            ("DELETE FROM gold.t WHERE a = 1", "ChangeRows"),
            ("UPDATE gold.t SET a = 1", "ChangeRows"),
            ("TRUNCATE TABLE gold.t", "Truncate"),
            (
                "GRANT SELECT, INSERT ON gold.t TO Ann, PUBLIC",
                "Grant { grant: Grant { rights: {Insert, Select}, columns: {}, scopes: [Table(",
            ),
            (
                "GRANT USAGE, CREATE ON SCHEMA gold TO ann",
                "Grant { grant: Grant { rights: {Create}, columns: {}, scopes: [Schema(",
            ),
            ("GRANT ROLE staff TO ann", "Grant { grant: Grant { rights: {Member}, columns: {}, scopes: [Role("),
            (
                "REVOKE ALL ON ALL TABLES IN SCHEMA gold FROM ann",
                "Grant { grant: Grant { rights: {Insert, Select, Update, Delete}",
            ),
            ("DROP VIEW IF EXISTS gold.v", "EditCatalog { edit: DropView"),
            ("DROP SCHEMA gold CASCADE", "DropSchema"),
            ("CREATE SCHEMA IF NOT EXISTS gold", "CreateSchema"),
            ("COMMENT ON TABLE gold.t IS 'rows'", "EditCatalog { edit: CommentOnTable"),
        ] {
            let found = format!("{:?}", statement(language, text).unwrap_or_else(|error| panic!("{text}: {error}")));
            let expected = match (language, text.split(' ').take(2).collect::<Vec<_>>().as_slice()) {
                (Language::Postgres, ["DROP", "TABLE"]) => "Relations(RelationCommand { verb: Drop { kind: Table",
                (Language::Postgres, ["DROP", "VIEW"]) => "Relations(RelationCommand { verb: Drop { kind: View",
                _ => expected,
            };
            assert!(found.starts_with(expected), "{language:?} {text}: {found}");
        }
    }
}

#[test]
fn what_is_not_supported_is_refused_with_what_is() {
    for (text, words) in [
        ("DELETE FROM t WHERE a = 1 RETURNING a", "USING and WHERE"),
        ("UPDATE t SET (a, b) = (1, 2)", "one column at a time"),
        ("TRUNCATE TABLE t, u", "one table"),
        ("INSERT INTO t PARTITION (a = 1) VALUES (2)", "Spark's SQL"),
        ("CREATE TABLE t (a INT PRIMARY KEY)", "a name, a type and NOT NULL"),
        ("CREATE TABLE t (a INT) INHERITS (u)", "found INHERITS"),
        ("ALTER TABLE t ADD COLUMN a INT NOT NULL", "rows that are there"),
        ("CREATE TABLE t (a INT) AS SELECT 1 AS a", "either columns"),
        ("ALTER TABLE t ENABLE TRIGGER a", "RENAME TO"),
        ("DROP INDEX t", "INSERT INTO"),
        ("SHOW MATERIALIZED VIEWS", "SHOW TABLES, SHOW SCHEMAS, SHOW COLUMNS"),
        ("SHOW CREATE FUNCTION f", "SHOW TABLES, SHOW SCHEMAS, SHOW COLUMNS"),
        ("GRANT UPDATE (a) ON t TO ann", "only SELECT"),
        ("GRANT SELECT (a) ON SCHEMA gold TO ann", "single tables"),
        ("GRANT CREATE ON t TO ann", "ON SCHEMA"),
        ("GRANT SELECT ON t TO ann WITH GRANT OPTION", "owners"),
        ("REVOKE USAGE ON SCHEMA gold FROM ann", "REVOKE ALL"),
        ("CREATE ROLE staff LOGIN", "makes logins"),
        ("CREATE DATABASE shop", "CREATE SCHEMA"),
        ("CREATE MATERIALIZED VIEW v AS SELECT 1 AS a", "job.toml"),
    ] {
        let error = statement(Language::DataFusion, text).unwrap_err();
        assert_eq!(error.code(), "sql-unsupported");
        assert!(error.to_string().contains(words), "{text}: {error}");
    }
}

#[test]
fn names_in_quotes_keep_their_case_where_the_language_says_so() {
    let binder = |language| Binder { language, schema: "gold" };
    let found = |language| binder(language).table(&["Sales".to_owned()]).unwrap().to_string();
    assert_eq!([found(Language::DataFusion), found(Language::Spark)], ["gold.Sales", "gold.sales"]);
}
