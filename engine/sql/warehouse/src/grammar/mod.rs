//! The grammar of CREATE and ALTER for tables and schemas in each language, and of all statements with a query in Spark's and
//! PostgreSQL's. Pure.
//!
//! The general parser lacks many of Spark's clauses, and reads many others that nothing here would follow. So each clause is read by
//! name, and what has no branch is refused. `cursor` reads tokens, `create` and `alter` have the statements about tables, `views`
//! those about views, `dml` those about rows, and `explain` EXPLAIN. `commands` passes PostgreSQL's other statements to sqlparser.
//! `relations`, `columns`, `constraints` and `conflicts` have forms that only PostgreSQL's SQL has.
//!
//! Never here: what the statements do.

mod alter;
mod columns;
mod commands;
mod conflicts;
mod constraints;
mod create;
mod cursor;
mod dml;
mod explain;
mod relations;
mod rules;
mod views;

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_engine_tables::catalog::{Edit, Otherwise, SchemaOptions};
use lake_job::Language;

pub(super) use self::alter::Alteration;
pub(super) use self::create::{ColumnClauses, TableClauses};
pub(super) use self::cursor::ColumnType;
use self::cursor::{Cursor, syntax};
pub(super) use self::relations::{RelationCommand, RelationKind, Target, Verb};
pub(super) use self::views::{SCHEMA_EVOLUTION, TableSchemas, ViewClauses};
use super::statement::{Asked, Reading, refused, unless};

const VERBS: [&str; 8] = ["CREATE", "REPLACE", "ALTER", "DROP", "REFRESH", "ANALYZE", "MSCK", "REPAIR"];
const SCHEMA_WORDS: [&str; 3] = ["SCHEMA", "DATABASE", "NAMESPACE"];

/// What CREATE SCHEMA says.
#[derive(Debug, Clone)]
pub(super) struct NewSchema {
    pub(super) name: String,
    pub(super) otherwise: Otherwise,
    pub(super) comment: Option<String>,
    /// As it was written.
    pub(super) location: Option<String>,
    pub(super) properties: BTreeMap<String, String>,
}

impl Reading<'_> {
    /// What the one statement in `text` asks for.
    ///
    /// # Errors
    /// As [`Self::parse_ddl`].
    pub(super) fn parse(self, text: &str) -> Result<Asked> {
        lake_engine_base::plan_limits::ensure_room_to_parse(text)?;
        if self.language != Language::DataFusion
            && let Some(asked) = Cursor::new(self, text)?.dml()?
        {
            return Ok(asked);
        }
        if let Some(asked) = self.parse_ddl(text)? {
            return Ok(asked);
        }
        let statement = match self.language {
            Language::Postgres => commands::parse_command(text),
            Language::DataFusion | Language::Spark => lake_job_sql::parse_statement(self.language, text),
        };
        self.asked(statement.map_err(syntax)?, text)
    }

    /// What a definition asks for; `None` for any other.
    ///
    /// # Errors
    /// `invalid-job`: code `sql-syntax` with the place, code `sql-unsupported` for a clause that would not be followed.
    pub(super) fn parse_ddl(self, text: &str) -> Result<Option<Asked>> {
        let (is_spark, has_tree) = (self.language == Language::Spark, self.language != Language::DataFusion);
        if !has_tree && !VERBS.contains(&first_word(text).to_ascii_uppercase().as_str()) {
            return Ok(None);
        }
        let mut cursor = Cursor::new(self, text)?;
        if let Some(asked) = cursor.policy_statement()? {
            return Ok(Some(asked));
        }
        let is_postgres = self.language == Language::Postgres;
        if is_postgres && let Some(command) = cursor.relation_command()? {
            return Ok(Some(command));
        }
        let verb = VERBS.into_iter().find(|verb| cursor.take(verb)).unwrap_or_default();
        if has_tree
            && verb == "CREATE"
            && let Some(view) = cursor.create_view()?
        {
            return Ok(Some(view));
        }
        let asked = match verb {
            "ALTER" if has_tree && cursor.take("VIEW") => cursor.alter_view()?,
            "CREATE" if !is_spark && cursor.is_next("DATABASE") => {
                return Err(refused("the warehouse is the only database: write CREATE SCHEMA"));
            }
            "CREATE" if cursor.take_any(&SCHEMA_WORDS) => cursor.create_schema()?,
            "CREATE" | "REPLACE" => return cursor.create_table(verb),
            "ALTER" if is_postgres && cursor.take("MATERIALIZED VIEW") => cursor.alter_table()?,
            "ALTER" if cursor.take("TABLE") => cursor.alter_table()?,
            "ALTER" if cursor.take_any(&SCHEMA_WORDS) => cursor.alter_schema()?,
            "DROP" if cursor.take("NAMESPACE") => {
                let otherwise = unless(cursor.take("IF EXISTS"));
                let name = self.one(&cursor.object_name()?)?;
                Asked::NoSchema { name, otherwise, is_cascade: !cursor.take("RESTRICT") && cursor.take("CASCADE") }
            }
            "REFRESH" if cursor.take("TABLE") => Asked::Refresh(self.table(&cursor.object_name()?)?),
            // Each statement lists the partitions of plain files anyway.
            "MSCK" | "REPAIR" if cursor.take_any(&["REPAIR TABLE", "TABLE"]) => {
                let name = self.table(&cursor.object_name()?)?;
                cursor.take_any(&["ADD PARTITIONS", "SYNC PARTITIONS"]);
                Asked::Refresh(name)
            }
            // Each commit has the statistics of its files.
            "ANALYZE" if cursor.take("TABLE") => {
                let name = self.table(&cursor.object_name()?)?;
                if !cursor.take("COMPUTE STATISTICS") {
                    return Ok(None);
                }
                if !cursor.take_any(&["NOSCAN", "FOR ALL COLUMNS"]) && cursor.take("FOR COLUMNS") {
                    cursor.list(Cursor::column_path)?;
                }
                Asked::Refresh(name)
            }
            _ => return Ok(None),
        };
        cursor.expect_end()?;
        Ok(Some(asked))
    }
}

impl Cursor<'_> {
    fn create_schema(&mut self) -> Result<Asked> {
        let otherwise = unless(self.take("IF NOT EXISTS"));
        let name = self.reading.one(&self.object_name()?)?;
        let (mut comment, mut location, mut properties) = (None, None, BTreeMap::new());
        while !self.is_at_end() {
            if comment.is_none() && self.take("COMMENT") {
                comment = Some(self.string()?);
            } else if location.is_none() && self.take_any(&["LOCATION", "MANAGED LOCATION"]) {
                location = Some(self.string()?);
            } else if self.take_any(&["WITH DBPROPERTIES", "WITH PROPERTIES", "WITH", "OPTIONS"]) {
                properties.extend(self.schema_properties()?);
            } else {
                return Err(self.unsupported("CREATE SCHEMA takes a name, COMMENT, LOCATION and WITH DBPROPERTIES"));
            }
        }
        let comment = comment.or(properties.remove("comment"));
        Ok(Asked::NewSchema(NewSchema { name, otherwise, comment, location, properties }))
    }

    fn alter_schema(&mut self) -> Result<Asked> {
        let name = self.reading.one(&self.object_name()?)?;
        if !self.take_any(&["SET DBPROPERTIES", "SET PROPERTIES"]) {
            return Err(self.unsupported("ALTER SCHEMA takes SET DBPROPERTIES"));
        }
        let options = SchemaOptions { location: None, properties: self.schema_properties()? };
        Ok(Asked::Change { edit: Edit::SetSchemaOptions { name, options }, command: "ALTER SCHEMA" })
    }

    fn schema_properties(&mut self) -> Result<BTreeMap<String, String>> {
        let properties = self.properties()?;
        if properties.keys().any(|key| key.eq_ignore_ascii_case("location")) {
            return Err(refused("'location' is no property of a schema: write CREATE SCHEMA … LOCATION '…'"));
        }
        Ok(properties)
    }
}

/// The first word behind comments. It spares long queries a second pass over their tokens.
fn first_word(text: &str) -> &str {
    without_leading_comments(text).split(|letter: char| !letter.is_ascii_alphabetic()).next().unwrap_or_default()
}

pub(super) fn without_leading_comments(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let end = if text.starts_with("--") {
            "\n"
        } else if text.starts_with("/*") {
            "*/"
        } else {
            return text;
        };
        text = text.split_once(end).map_or("", |(_, rest)| rest);
    }
}
