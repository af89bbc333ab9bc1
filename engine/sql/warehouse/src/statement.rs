//! What a statement asks for, out of all that the parsers can read; what else there is gets a sentence that names what works.
//! Pure.

use datafusion::logical_expr::ExplainFormat;
use datafusion::sql::sqlparser::ast::{
    CommentObject, CreateView, Expr, Ident, ObjectName, ObjectType, Set, ShowCreateObject, ShowStatementIn,
    ShowStatementOptions, Statement, Truncate, Use, Value, ValueWithSpan,
};
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::{Edit, Grant, Otherwise};
use lake_job::{Language, TableName};
use lake_job_sql::older;

use super::Upkeep;
use super::changes::RowChange;
use super::delta_lake::DeltaCommand;
use super::grammar::{Alteration, NewSchema, RelationCommand, TableClauses, Verb, ViewClauses};
use super::inserts::Insert;
use super::query::{Query, exact_name, object_name};
use super::writes::TableWrite;

/// The schema of names without one, until a client chooses another: tables right below the root of the warehouse.
pub(super) const PUBLIC: &str = "public";

pub(super) const MATERIALIZED: &str = "a view with rows of its own is a table that a job fills: write it into job.toml";
const SUPPORTED: &str = "SELECT, EXPLAIN, SHOW TABLES, SHOW SCHEMAS, SHOW COLUMNS, SHOW VIEWS, SHOW CREATE TABLE, \
                         DESCRIBE, INSERT INTO, UPDATE, DELETE, MERGE INTO, TRUNCATE, COMMENT ON, USE, ALTER TABLE, GRANT, \
                         REVOKE, OPTIMIZE, VACUUM, RESTORE, and CREATE and DROP of a TABLE, VIEW or SCHEMA are";

/// What one statement asks for.
#[derive(Debug, Clone)]
pub(super) enum Asked {
    Rows(Query),
    /// With its text.
    Function(lake_syntax::FunctionStatement, String),
    Explanation {
        query: Query,
        verbose: bool,
        analyze: bool,
        format: ExplainFormat,
    },
    Tables {
        schema: Option<String>,
    },
    Views {
        schema: Option<String>,
    },
    Schemas,
    Columns(TableName),
    QueryColumns(Query),
    /// The statement that makes a table or view.
    Definition(TableName),
    /// The place and the size of a table.
    Detail(TableName),
    /// The last commits of a table.
    History {
        table: TableName,
        most: usize,
    },
    Upkeep(Upkeep),
    Delta(Box<DeltaCommand>),
    NewView {
        name: TableName,
        query: Query,
        clauses: Box<ViewClauses>,
        otherwise: Otherwise,
        is_temporary: bool,
    },
    NewTable {
        name: TableName,
        query: Query,
        clauses: Box<TableClauses>,
        otherwise: Otherwise,
        is_temporary: bool,
        /// What the answer calls it.
        command: &'static str,
    },
    DropTable {
        name: TableName,
        is_purge: bool,
        otherwise: Otherwise,
    },
    Rename {
        from: TableName,
        to: TableName,
        otherwise: Otherwise,
        /// Of a temporary view. The grammar says whether the name can mean one, and the session whether it does.
        is_temporary: bool,
    },
    /// CREATE TABLE without columns, for a table that exists.
    Register {
        name: TableName,
        clauses: Box<TableClauses>,
        otherwise: Otherwise,
    },
    /// The query gives new columns, without rows.
    Alter {
        name: TableName,
        alteration: Alteration,
        query: Option<Query>,
        otherwise: Otherwise,
    },
    /// Only its name is checked, because each statement reads a table as it is.
    Refresh(TableName),
    Relations(Box<RelationCommand>),
    NewSchema(NewSchema),
    MoreRows {
        insert: Box<Insert>,
        query: Query,
    },
    /// Several [`Self::MoreRows`], each with its own commit.
    MultiInsert(Vec<Asked>),
    /// The rows of a data frame.
    Write {
        name: TableName,
        query: Query,
        write: Box<TableWrite>,
    },
    /// Rows that are there change.
    Rework(Box<RowChange>),
    /// All rows go.
    Truncate(TableName),
    Change {
        edit: Edit,
        command: &'static str,
    },
    /// Also to each table that the schemas `within` have by now.
    Grant {
        grant: Grant,
        within: Vec<String>,
    },
    NoSchema {
        name: String,
        otherwise: Otherwise,
        is_cascade: bool,
    },
    Schema(String),
    TimeZone(String),
}

impl Asked {
    /// Whether it reads or writes rows before it answers.
    pub(super) fn is_work(&self) -> bool {
        match self {
            Self::NewView { clauses, .. } => return clauses.is_materialized,
            Self::Alter { alteration, .. } => return alteration.may_rewrite(),
            Self::Relations(command) => return matches!(command.verb, Verb::Refresh { .. }),
            _ => {}
        }
        matches!(
            self,
            Self::Explanation { analyze: true, .. }
                | Self::NewTable { .. }
                | Self::MoreRows { .. }
                | Self::MultiInsert(_)
                | Self::Write { .. }
                | Self::Rework(_)
                | Self::Upkeep(_)
                | Self::Delta(_)
        )
    }

    /// The query that is planned for it, if there is one.
    pub(super) fn query(&self) -> Option<&Query> {
        match self {
            Self::Rows(query)
            | Self::QueryColumns(query)
            | Self::Explanation { query, .. }
            | Self::NewView { query, .. }
            | Self::NewTable { query, .. }
            | Self::Alter { query: Some(query), .. }
            | Self::MoreRows { query, .. } => Some(query),
            _ => None,
        }
    }
}

/// How names of a statement are read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading<'a> {
    pub(super) language: Language,
    /// The schema of names without one.
    pub(super) schema: &'a str,
}

impl Reading<'_> {
    /// What `statement` asks for; `text` is how it was written.
    ///
    /// # Errors
    /// `invalid-job` (code `sql-unsupported`).
    pub(super) fn asked(self, statement: Statement, text: &str) -> Result<Asked> {
        Ok(match statement {
            Statement::Query(query) => Asked::Rows(Query::Version1(query)),
            Statement::Explain { statement, verbose, analyze, .. } => match *statement {
                Statement::Query(query) => Asked::Explanation {
                    query: Query::Version1(query),
                    verbose,
                    analyze,
                    format: ExplainFormat::Indent,
                },
                _ => return Err(refused("EXPLAIN takes a SELECT")),
            },
            Statement::ExplainTable { table_name, .. } => Asked::Columns(self.table(&table_name)?),
            Statement::ShowTables { show_options, .. } => Asked::Tables { schema: self.shown_in(&show_options)? },
            Statement::ShowViews { materialized: false, show_options, .. } => {
                Asked::Views { schema: self.shown_in(&show_options)? }
            }
            Statement::ShowCreate { obj_type: ShowCreateObject::Table | ShowCreateObject::View, obj_name } => {
                Asked::Definition(self.table(&obj_name)?)
            }
            Statement::ShowSchemas { show_options, .. } | Statement::ShowDatabases { show_options, .. } => {
                self.shown_in(&show_options)?;
                Asked::Schemas
            }
            Statement::ShowColumns { show_options, .. } => match &show_options.show_in {
                Some(ShowStatementIn { parent_name: Some(name), .. }) => Asked::Columns(self.table(name)?),
                _ => return Err(refused("SHOW COLUMNS takes FROM and a table")),
            },
            Statement::CreateView(view) => self.view(view, text)?,
            Statement::Insert(insert) => self.more_rows(insert)?,

            Statement::Drop { object_type, if_exists, names, cascade, purge, .. } => {
                let [name] = names.as_slice() else { return Err(refused("DROP takes one name at a time")) };
                let otherwise = unless(if_exists);
                match object_type {
                    ObjectType::View => Asked::Change {
                        edit: Edit::DropView { name: self.table(name)?, otherwise },
                        command: "DROP VIEW",
                    },
                    ObjectType::Schema | ObjectType::Database => {
                        Asked::NoSchema { name: self.one(name)?, otherwise, is_cascade: cascade }
                    }
                    ObjectType::Table => Asked::DropTable { name: self.table(name)?, otherwise, is_purge: purge },
                    _ => return Err(unsupported()),
                }
            }
            Statement::Comment { object_type, object_name, comment, .. } => {
                let edit = match object_type {
                    CommentObject::Table | CommentObject::MaterializedView => {
                        Edit::CommentOnTable { name: self.table(&object_name)?, comment }
                    }
                    CommentObject::View => Edit::CommentOnView { name: self.table(&object_name)?, comment },
                    CommentObject::Schema | CommentObject::Database => {
                        Edit::CommentOnSchema { name: self.one(&object_name)?, comment }
                    }
                    CommentObject::Column => {
                        let ObjectName(mut parts) = object_name;
                        let column = parts.pop().and_then(|part| part.as_ident().map(|name| self.named(name)));
                        let column = column.unwrap_or_default();
                        Edit::CommentOnColumn { name: self.table(&ObjectName(parts))?, column, comment }
                    }
                    _ => return Err(refused("COMMENT ON takes a TABLE, VIEW, COLUMN or SCHEMA")),
                };
                Asked::Change { edit, command: "COMMENT" }
            }
            Statement::Use(Use::Object(name) | Use::Schema(name) | Use::Database(name)) => {
                Asked::Schema(self.one(&name)?)
            }
            Statement::Set(Set::SetTimeZone { value, .. }) => Asked::TimeZone(text_of(&value)?),
            Statement::Delete(delete) => Asked::Rework(Box::new(self.delete(delete)?)),
            Statement::Update(update) => Asked::Rework(Box::new(self.update(update)?)),
            Statement::Merge(merge) => Asked::Rework(Box::new(self.merge(merge)?)),
            Statement::Truncate(truncate) => self.truncate(&truncate)?,
            Statement::Grant(grant) => self.grant(&grant)?,
            Statement::Revoke(revoke) => self.revoke(&revoke)?,
            Statement::CreateRole(_) => {
                return Err(refused(
                    "a role is there once it has rights: GRANT … ON … TO staff, and GRANT ROLE staff TO ann",
                ));
            }
            _ => return Err(unsupported()),
        })
    }

    /// A table by its name; a catalogue before it is the warehouse by another name.
    pub(super) fn table(self, name: &ObjectName) -> Result<TableName> {
        if older(name).is_some() {
            return Err(older_version(&name.to_string()));
        }
        let mut parts = self.parts(name)?;
        let table = parts.pop().unwrap_or_default();
        let schema = parts.pop().unwrap_or_else(|| self.schema.to_owned());
        let schema = if schema == PUBLIC { String::new() } else { schema };
        Ok(TableName { schema, table })
    }

    /// A name that our parser has read. In PostgreSQL's language that has folded it already.
    pub(super) fn object_name(self, parts: &[String]) -> ObjectName {
        if self.language == Language::Postgres { exact_name(parts) } else { object_name(parts) }
    }

    pub(super) fn one(self, name: &ObjectName) -> Result<String> {
        Ok(self.parts(name)?.pop().unwrap_or_default())
    }

    fn parts(self, name: &ObjectName) -> Result<Vec<String>> {
        let parts: Option<Vec<String>> =
            name.0.iter().map(|part| part.as_ident().map(|part| self.folded(part))).collect();
        match parts {
            Some(parts) if (1..=3).contains(&parts.len()) => Ok(parts),
            _ => Err(refused(&format!("'{name}' is no name of a table: expected schema.table"))),
        }
    }

    /// A name as it is found: what stands in quotes is as it is written, but for Spark.
    pub(super) fn folded(self, name: &Ident) -> String {
        if name.quote_style.is_some() && self.language != Language::Spark {
            name.value.clone()
        } else {
            name.value.to_lowercase()
        }
    }

    /// The schema after `IN`.
    fn shown_in(self, options: &ShowStatementOptions) -> Result<Option<String>> {
        let ShowStatementOptions { show_in, starts_with, limit, limit_from, filter_position } = options;
        if starts_with.is_some() || limit.is_some() || limit_from.is_some() || filter_position.is_some() {
            return Err(refused("SHOW takes IN and a schema, and no pattern"));
        }
        match show_in {
            Some(ShowStatementIn { parent_name: Some(name), .. }) => self.one(name).map(Some),
            _ => Ok(None),
        }
    }

    fn view(self, view: CreateView, text: &str) -> Result<Asked> {
        let CreateView {
            or_replace,
            materialized,
            name,
            columns,
            query,
            comment,
            if_not_exists,
            temporary,
            options,
            ..
        } = view;
        if materialized {
            return Err(refused(MATERIALIZED));
        }
        let otherwise = if or_replace { Otherwise::Replace } else { unless(if_not_exists) };
        let columns = columns.iter().map(|column| self.named(&column.name)).collect();
        let definition = text.trim().trim_end_matches(';').to_owned();
        let properties = lake_engine_tables::catalog::view_options::properties(&options);
        let clauses = Box::new(ViewClauses { definition, columns, comment, properties, ..ViewClauses::default() });
        let (name, query) = (self.table(&name)?, Query::Version1(query));
        Ok(Asked::NewView { name, query, clauses, otherwise, is_temporary: temporary })
    }

    fn truncate(self, truncate: &Truncate) -> Result<Asked> {
        match truncate.table_names.as_slice() {
            [target] if truncate.partitions.is_none() && !truncate.if_exists => {
                Ok(Asked::Truncate(self.table(&target.name)?))
            }
            _ => Err(refused("TRUNCATE takes one table, and no partition: DELETE FROM … WHERE removes some rows")),
        }
    }

    /// The name of a column that is made: Spark keeps its spelling.
    pub(super) fn named(self, name: &Ident) -> String {
        match self.language {
            Language::DataFusion | Language::Postgres => self.folded(name),
            Language::Spark => name.value.clone(),
        }
    }
}

pub(super) fn unless(is_left: bool) -> Otherwise {
    if is_left { Otherwise::Leave } else { Otherwise::Fail }
}

fn text_of(value: &Expr) -> Result<String> {
    match value {
        Expr::Identifier(name) => Ok(name.value.clone()),
        Expr::Value(ValueWithSpan {
            value: Value::SingleQuotedString(text) | Value::DoubleQuotedString(text), ..
        }) => Ok(text.clone()),
        _ => Err(refused("SET TIME ZONE takes a name such as 'Europe/Berlin'")),
    }
}

pub(super) fn older_version(name: &str) -> EngineError {
    refused(&format!("'{name}' is an older version, which only a query can read: name the table"))
}

pub(super) fn unsupported() -> EngineError {
    refused(&format!("this statement is not supported: {SUPPORTED}"))
}

pub(super) fn refused(what: &str) -> EngineError {
    EngineError::invalid("sql-unsupported", what)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(language: Language, text: &str) -> Result<Asked> {
        Reading { language, schema: PUBLIC }.parse(text)
    }

    #[test]
    fn all_languages_have_the_statements_about_tables_and_views() {
        for language in [Language::DataFusion, Language::Postgres, Language::Spark] {
            for (text, expected) in [
                ("SELECT 1", "Rows"),
                ("EXPLAIN SELECT 1", "Explanation"),
                ("SHOW TABLES IN gold", "Tables { schema: Some(\"gold\") }"),
                ("SHOW SCHEMAS", "Schemas"),
                ("SHOW COLUMNS FROM gold.Sales", "Columns(TableName { schema: \"gold\", table: \"sales\" })"),
                ("DESCRIBE sales", "Columns(TableName { schema: \"\", table: \"sales\" })"),
                ("CREATE OR REPLACE VIEW gold.v AS SELECT 1 AS a", "NewView"),
                ("CREATE TABLE gold.t AS SELECT 1 AS a", "NewTable"),
                ("CREATE TABLE gold.t (a INT, b DECIMAL(10, 2))", "NewTable"),
                ("DROP TABLE IF EXISTS gold.t", "DropTable"),
                (
                    "ALTER TABLE gold.t RENAME TO u",
                    "Rename { from: TableName { schema: \"gold\", table: \"t\" }, to: TableName { schema: \"gold\"",
                ),
                ("ALTER TABLE gold.t ADD COLUMN a INT", "Alter"),
                ("ALTER TABLE gold.t SET TBLPROPERTIES ('a.b' = 'c')", "Alter"),
                ("INSERT INTO gold.t (a) VALUES (1)", "MoreRows"),
                ("DELETE FROM gold.t WHERE a = 1", "Rework"),
                ("UPDATE gold.t SET a = 1", "Rework"),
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
                ("DROP VIEW IF EXISTS gold.v", "Change { edit: DropView"),
                ("DROP SCHEMA gold CASCADE", "NoSchema"),
                ("CREATE SCHEMA IF NOT EXISTS gold", "NewSchema"),
                ("COMMENT ON TABLE gold.t IS 'rows'", "Change { edit: CommentOnTable"),
            ] {
                let found = format!("{:?}", asked(language, text).unwrap_or_else(|error| panic!("{text}: {error}")));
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
            ("CREATE ROLE staff", "GRANT ROLE"),
            ("CREATE DATABASE shop", "CREATE SCHEMA"),
            ("CREATE MATERIALIZED VIEW v AS SELECT 1 AS a", "job.toml"),
        ] {
            let error = asked(Language::DataFusion, text).unwrap_err();
            assert_eq!(error.code(), "sql-unsupported");
            assert!(error.to_string().contains(words), "{text}: {error}");
        }
    }

    #[test]
    fn names_in_quotes_keep_their_case_where_the_language_says_so() {
        let reading = |language| Reading { language, schema: "gold" };
        let name = ObjectName::from(vec![Ident::with_quote('"', "Sales")]);
        let found = |language| reading(language).table(&name).unwrap().to_string();
        assert_eq!([found(Language::DataFusion), found(Language::Spark)], ["gold.Sales", "gold.sales"]);
    }
}
