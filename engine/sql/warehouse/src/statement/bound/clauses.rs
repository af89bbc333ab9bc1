//! The clauses of bound statements. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_engine_tables::catalog::{CreateMode, Edit};
use lake_job::TableName;
use lake_job_sql::Unnamed;
use lake_syntax::{ColumnDefinition, DropBehavior, RelationKind};

/// What CREATE TABLE says besides the name and the types of columns.
#[derive(Debug, Clone, Default)]
pub(crate) struct TableClauses {
    /// Empty for `AS SELECT`, and for a table that gives its own.
    pub(crate) columns: Vec<ColumnDefinition>,
    pub(crate) keys: Vec<UniqueKey>,
    pub(crate) partition_by: Vec<String>,
    pub(crate) cluster_by: Vec<String>,
    /// `CLUSTERED BY`
    pub(crate) bucket_by: Vec<String>,
    /// As it was written.
    pub(crate) location: Option<String>,
    pub(crate) comment: Option<String>,
    pub(crate) properties: BTreeMap<String, String>,
    /// REPLACE TABLE makes no new one.
    pub(crate) must_exist: bool,
    /// Clauses that have no effect, for a warning.
    pub(crate) ignored: Vec<&'static str>,
    /// Whether it says `USING delta` or `USING iceberg`.
    pub(crate) is_delta: bool,
    /// That of plain files.
    pub(crate) file_format: Option<String>,
    /// The table or view after LIKE.
    pub(crate) like: Option<TableName>,
    /// What PostgreSQL's LIKE copies besides names, types and NOT NULL. Spark's copies everything.
    pub(crate) included: Option<BTreeSet<&'static str>>,
    /// ON COMMIT DROP
    pub(crate) is_dropped_at_commit: bool,
    /// Changes of the catalogue that go with a new table.
    pub(crate) edits: Vec<Edit>,
    /// The columns without a name of a query in Spark's SQL.
    pub(crate) unnamed: Vec<Unnamed>,
    /// Those of its files.
    pub(crate) options: BTreeMap<String, String>,
}

#[derive(Debug, Clone)]
pub(crate) struct UniqueKey {
    pub(crate) name: String,
    pub(crate) columns: Vec<String>,
    pub(crate) is_primary: bool,
}

/// The schemas of tables, by the names that a query has for them.
pub(crate) type TableSchemas = BTreeMap<String, String>;

/// What CREATE VIEW says besides the name and the query.
#[derive(Debug, Clone, Default)]
pub(crate) struct ViewClauses {
    /// The whole statement, or an encoded data frame.
    pub(crate) definition: String,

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

/// What CREATE SCHEMA says.
#[derive(Debug, Clone)]
pub(crate) struct CreateSchema {
    pub(crate) name: String,
    pub(crate) mode: CreateMode,
    pub(crate) comment: Option<String>,
    /// As it was written.
    pub(crate) location: Option<String>,
    pub(crate) properties: BTreeMap<String, String>,
}

/// A statement that names tables or views, and has no query.
#[derive(Debug, Clone)]
pub(crate) struct RelationCommand {
    pub(crate) verb: Verb,
    pub(crate) targets: Vec<TableName>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Verb {
    Analyze,
    Drop { kind: RelationKind, if_exists: bool, behavior: Option<DropBehavior> },
    Refresh { has_data: bool },
}

impl RelationCommand {
    /// What it drops. Where sessions have caches, a statement drops only one name.
    pub(crate) fn dropped(&self) -> Option<&TableName> {
        self.targets.first().filter(|_| matches!(self.verb, Verb::Drop { .. }))
    }

    /// The materialized view whose rows it replaces.
    pub(crate) fn refreshed(&self) -> Option<&TableName> {
        self.targets.first().filter(|_| matches!(self.verb, Verb::Refresh { .. }))
    }
}

impl TableClauses {
    /// Whether it is a table of plain files.
    pub(crate) fn is_over_files(&self) -> bool {
        self.file_format.is_some() && self.location.is_some()
    }
}
