//! CREATE VIEW and ALTER VIEW in Spark's and PostgreSQL's SQL. Pure.

use std::collections::BTreeMap;
use std::ops::Range;

use lake_engine_base::Result;
use lake_engine_tables::catalog::Otherwise;
use lake_job::{Language, TableName};

use super::alter::Alteration;
use super::create::without_rows;
use super::cursor::Cursor;
use crate::statement::{Asked, MATERIALIZED, refused, unless};

/// The schemas of tables, by the names that a query has for them.
pub(crate) type TableSchemas = BTreeMap<String, String>;

/// The schema of global temporary views.
const GLOBAL: &str = "global_temp";
/// The property of a view whose `*` follows its tables, and its value.
pub(crate) const SCHEMA_EVOLUTION: (&str, &str) = ("view.schemaMode", "EVOLUTION");

/// What CREATE VIEW says besides the name and the query.
#[derive(Debug, Clone, Default)]
pub(crate) struct ViewClauses {
    /// The whole statement, or an encoded data frame.
    pub(crate) definition: String,
    /// Where the definition has the name, and where its query begins. Not in the SQL of version 1.
    pub(crate) name_span: Range<usize>,
    pub(crate) query_start: usize,
    pub(crate) columns: Vec<String>,
    pub(crate) column_comments: BTreeMap<String, String>,
    pub(crate) comment: Option<String>,
    pub(crate) properties: BTreeMap<String, String>,
    /// Where the search path has found tables of the query.
    pub(crate) table_schemas: TableSchemas,
    pub(crate) is_materialized: bool,
    /// WITH NO DATA
    pub(crate) has_no_data: bool,
    /// ALTER VIEW makes no new one.
    pub(crate) must_exist: bool,
}

impl Cursor<'_> {
    /// What follows CREATE; `None`, with nothing taken, when it makes no view.
    pub(super) fn create_view(&mut self) -> Result<Option<Asked>> {
        let start = self.parser()?.mark();
        let replaces = self.take_any(&["OR REPLACE", "OR ALTER"]);
        let is_global = !self.take_any(&["LOCAL", "TRANSIENT"]) && self.take("GLOBAL");
        let is_temporary = self.take_any(&["TEMPORARY", "TEMP"]);
        let is_materialized = self.is_next("MATERIALIZED VIEW") && self.take("MATERIALIZED");
        if is_materialized && self.reading.language != Language::Postgres {
            return Err(refused(MATERIALIZED));
        }
        if is_materialized && (replaces || is_temporary) {
            return Err(refused(
                "a materialized view takes neither OR REPLACE nor TEMPORARY: DROP the older one first",
            ));
        }
        if !self.take_any(&["VIEW", "SECURE VIEW"]) {
            self.parser()?.reset(start);
            return Ok(None);
        }
        let (stays, name_start) = (self.take("IF NOT EXISTS"), self.offset()?);
        let mut name = self.reading.table(&self.object_name()?)?;
        if is_global && is_temporary && self.reading.language == Language::Spark {
            GLOBAL.clone_into(&mut name.schema);
        }
        let definition = self.text.trim().trim_end_matches(';').to_owned();
        let mut clauses = ViewClauses {
            definition,
            name_span: name_start..self.offset()?,
            is_materialized,
            ..ViewClauses::default()
        };
        let otherwise = unless(stays || self.take("IF NOT EXISTS"));
        let otherwise = if replaces { Otherwise::Replace } else { otherwise };
        let columns_start = self.parser()?.mark();
        self.skip_until(&["AS", "USING"]);
        let is_over_files = is_temporary && self.reading.language == Language::Spark && self.is_next("USING");
        self.parser()?.reset(columns_start);
        let query = if is_over_files {
            // Without a path it has no rows. A gateway reads those with one.
            let columns = self.list(|cursor| cursor.identifier().and_then(|name| cursor.column(name)))?;
            self.expect("USING")?;
            self.identifier()?;
            self.expect_end()?;
            without_rows(&columns)?
        } else {
            self.view_clauses(&mut clauses)?;
            clauses.query_start = self.offset()?;
            if is_materialized { self.materialized_query(&mut clauses)? } else { self.query()? }
        };
        Ok(Some(Asked::NewView { name, query, clauses: Box::new(clauses), otherwise, is_temporary }))
    }

    /// From the columns to AS.
    fn view_clauses(&mut self, clauses: &mut ViewClauses) -> Result<()> {
        if self.is_next("(") {
            clauses.columns = self.list(|cursor| {
                let column = cursor.identifier()?;
                if cursor.take("COMMENT") {
                    clauses.column_comments.insert(column.clone(), cursor.string()?);
                }
                cursor.take_any(&["NOT NULL", "NULL"]);
                Ok(column)
            })?;
        }
        loop {
            if self.take("COMMENT") {
                clauses.comment = Some(self.string()?);
            } else if self.take("WITH SCHEMA") {
                if !self.take("EVOLUTION") {
                    return Err(self.unsupported(
                        "a view follows the types of its tables: leave out WITH SCHEMA, or write WITH SCHEMA EVOLUTION",
                    ));
                }
                clauses.properties.extend(schema_evolution());
            } else if self.take_any(&["TBLPROPERTIES", "WITH"]) {
                clauses.properties.extend(self.properties()?);
            } else if self.take("CLUSTER BY") {
                self.cluster_columns()?;
            } else {
                return self.expect("AS");
            }
        }
    }

    /// The name after ALTER, and whether it can be that of a temporary view.
    pub(super) fn altered_name(&mut self) -> Result<(TableName, bool)> {
        let written = self.object_name()?;
        let name = self.reading.table(&written)?;
        let may_be_temporary =
            self.reading.language == Language::Spark && (written.0.len() == 1 || name.schema == GLOBAL);
        Ok((name, may_be_temporary))
    }

    /// What follows ALTER VIEW.
    pub(super) fn alter_view(&mut self) -> Result<Asked> {
        if self.is_next("IF EXISTS") {
            return self.alter_table();
        }
        let (start, name_start) = (self.parser()?.mark(), self.offset()?);
        let (name, is_temporary) = self.altered_name()?;
        if ["RENAME TO", "OWNER TO", "SET TBLPROPERTIES", "UNSET TBLPROPERTIES"].iter().any(|words| self.is_next(words))
        {
            self.parser()?.reset(start);
            return self.alter_table();
        }
        if self.take("WITH SCHEMA EVOLUTION") {
            let alteration = Alteration::SetProperties(schema_evolution());
            return Ok(Asked::Alter { name, alteration, query: None, otherwise: Otherwise::Fail });
        }
        let written = self.text.get(name_start..self.offset()?).unwrap_or_default();
        if !self.take("AS") && !self.is_at_query() {
            return Err(self.unsupported("ALTER VIEW takes AS and a query, RENAME TO, and SET or UNSET TBLPROPERTIES"));
        }
        let rest = self.text.get(self.offset()?..).unwrap_or_default().trim_end().trim_end_matches(';');
        let definition = format!("CREATE VIEW {written}AS {rest}");
        let clauses = Box::new(ViewClauses { definition, must_exist: true, ..ViewClauses::default() });
        Ok(Asked::NewView { name, query: self.query()?, clauses, otherwise: Otherwise::Replace, is_temporary })
    }
}

fn schema_evolution() -> BTreeMap<String, String> {
    BTreeMap::from([(SCHEMA_EVOLUTION.0.to_owned(), SCHEMA_EVOLUTION.1.to_owned())])
}
