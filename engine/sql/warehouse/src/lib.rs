//! Statements over the tables of a warehouse, for the shell and for the gateways. Edge.
//!
//! Each layer imports only those above it in this list:
//!
//! 1. `statement` binds a parsed statement.
//! 2. `warehouse` is what a process opens once, and all its clients share.
//! 3. `planner` plans a query over tables and views.
//! 4. `session` is the state of one client, with its rights.
//! 5. `commands` has DDL, DML, maintenance and SHOW, as functions over a session.
//! 6. `execute` takes a statement through all of these. COPY, DESCRIBE and scripts call back into it.
//!
//! Never here: the grammar, protocols of clients, how an answer is printed.

mod commands;
mod execute;
mod planner;
mod session;
mod statement;
#[cfg(test)]
mod tests;
mod warehouse;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::{DataType, Schema, SchemaRef};
pub use lake_engine_activity::journal::{Journal, Recorded};
pub use lake_engine_activity::{Answer, Caller, audit};
pub use lake_engine_functions::{show_intervals, with_calendar_intervals, write_type};
pub use lake_engine_session::program_lineage::ProgramLineage;
pub use lake_engine_session::runner::offload::ClusterOptions;

pub use crate::session::exports::ExportRows;
pub use lake_engine_session::runner::{Masters, ProgramOptions};
pub use lake_engine_sql::conditions;
pub use lake_engine_sql::overflow::ADDEND;
use lake_engine_tables::catalog::View;
pub use lake_engine_tables::catalog::{
    Grants, Groups, Outside, Right, Scope, User, resolve_mount, set_mounts, table_url,
};
pub use lake_engine_tables::isolation::IsolationLevel;
use lake_job::{Language, StorageProfile, TableName};

pub use self::commands::char_types::string_type;
pub use self::commands::copy::CopyTarget;
pub use self::commands::routines::{Interpretation, ResultSet};
pub use self::commands::show::output::{SPARK_CATALOG, matches_pattern};
pub use self::commands::show::spark;
pub use self::planner::cache::ORDER_SENSITIVE;
pub use self::planner::origins::ColumnOrigin;
pub use self::planner::routines::LocalVariables;
pub use self::session::parts::Part;
pub use self::session::write_settings::parse_transaction;
pub use self::session::{PinnedQuery, Session};
pub use self::statement::bind::{parse, parse_error};
use self::statement::bound::BoundStatement;
pub use self::statement::diagnostics::place;
pub use self::statement::maintenance::{Upkeep, Work};
use self::statement::query::Query;
pub use self::statement::write::{Creation, Matching, SaveMode, TableWrite};
pub use self::warehouse::Warehouse;
pub use self::warehouse::policy::SessionPolicy;
pub use self::warehouse::result_cache::AnswerCounts;
pub use lake_engine_tables::catalog::{FileStorage, Metastore, ResolveOptions};

/// The key under which the columns of a view have the statement that made it.
const DEFINITION: &str = "lake.definition";

/// What a process opens once.
#[derive(Debug, Clone)]
pub struct WarehouseOptions {
    /// Folder or URL (`file://`, `s3://`), as people write it.
    pub root: String,
    /// Storage profiles by URL prefix, as in a pipeline.
    pub storage: BTreeMap<String, StorageProfile>,
    /// Cores that one query may use.
    pub cores: usize,
    /// Memory of all queries, in bytes; beyond it they spill.
    pub memory_bytes: usize,
    /// Where they spill to; made when it is not there.
    pub spill_directory: PathBuf,
}

/// What queries leave for each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueryLimits {
    /// Queries that run at once; others wait. At least 1.
    pub at_once: usize,
    /// The longest that one waits; zero is no limit.
    pub longest_wait: Duration,
    /// The longest that one waits for its client to read on; then it ends. Zero is no limit.
    pub longest_pause: Duration,
    /// Memory that one may have, in bytes, out of that of all; beyond it the query spills.
    pub memory_bytes: usize,
    /// Rows that the answer of one may have; zero is no limit.
    pub most_rows: u64,
}

/// A table or view of the warehouse.
#[derive(Debug, Clone)]
pub struct Entry {
    /// Its name; without a schema for a table that is right below the root.
    pub name: TableName,
    /// What it is.
    pub kind: EntryKind,
    /// Its columns; none for a table that cannot be read, whose comment says why.
    pub columns: SchemaRef,
    /// What people say of it.
    pub comment: Option<String>,
    /// The URL of a table's folder; empty for a view.
    pub location: String,
}

impl Entry {
    /// Of a table of plain files, which is listed as a view.
    pub fn file_storage(&self) -> Option<FileStorage> {
        FileStorage::parse(self.columns.metadata().get(DEFINITION)?)
    }

    /// Whether it is a table that REFRESH fills with the rows of [`Self::query`].
    pub fn is_materialized_view(&self) -> bool {
        self.kind == EntryKind::Table && self.columns.metadata().contains_key(DEFINITION)
    }

    /// `false` for a materialized view that waits for a REFRESH.
    pub fn is_populated(&self) -> bool {
        warehouse::materialized::is_populated(&self.columns)
    }

    /// The query of a view or a materialized view; `None` for a table.
    pub fn query(&self) -> Option<String> {
        let text = self.columns.metadata().get(DEFINITION)?;
        let query = |language: &Language| match planner::view::parse(*language, text).ok()? {
            (Query::Version1(query), _) => Some(query.to_string()),
            (Query::Tree(_), _) => text.get(planner::view::written_parts(*language, text)?.2).map(str::to_owned),
        };
        Some(self.languages().iter().find_map(query).unwrap_or_else(|| text.clone()))
    }

    /// The tables and views that the query of a view names; none for a table.
    pub fn reads(&self) -> Vec<TableName> {
        let Some(text) = self.columns.metadata().get(DEFINITION) else { return Vec::new() };
        let view = |language| View { definition: text.clone(), language, columns: self.columns.clone(), comment: None };
        self.languages()
            .iter()
            .find_map(|language| commands::ddl::dependents::read_names(&view(*language)))
            .unwrap_or_default()
    }

    /// Those that a view may be in. What only one of two can read has the same parts in the other.
    fn languages(&self) -> &'static [Language] {
        match self.columns.metadata().contains_key(planner::view::TABLE_SCHEMAS) {
            true => &[Language::Postgres],
            false => &[Language::DataFusion, Language::Spark],
        }
    }

    /// The TBLPROPERTIES of a view.
    pub fn view_properties(&self) -> BTreeMap<String, String> {
        let metadata = self.columns.metadata().iter();
        metadata
            .filter_map(|(key, value)| Some((key.strip_prefix(planner::view::PROPERTY)?.to_owned(), value.clone())))
            .collect()
    }
}

/// The columns of a view with its definition, for [`Entry::query`].
fn with_definition(columns: &Schema, definition: &str) -> SchemaRef {
    let mut metadata = columns.metadata().clone();
    metadata.insert(DEFINITION.to_owned(), definition.to_owned());
    Arc::new(Schema::new_with_metadata(columns.fields().clone(), metadata))
}

/// What an [`Entry`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryKind {
    /// It has rows.
    Table,
    /// It is a query.
    View,
}

/// A statement that can be run many times.
#[derive(Debug, Clone)]
pub struct Prepared {
    statement: Arc<BoundStatement>,
    /// As its client has written it.
    text: Arc<str>,
    columns: SchemaRef,
    /// The same with Spark's nullability, for a query of a Spark client.
    spark_columns: Option<SchemaRef>,
    origins: Arc<[Option<ColumnOrigin>]>,
    parameters: Vec<Option<DataType>>,
    /// A hash of the plan of a query. While that stays the same, so do its columns.
    fingerprint: Option<u64>,
    /// Which of its rows it gives; `None` for all.
    part: Option<Part>,
}

impl Prepared {
    /// Columns of the answer; without fields for commands.
    pub fn columns(&self) -> &SchemaRef {
        &self.columns
    }

    /// Where each of them is from, as far as is known for a query in PostgreSQL's language.
    pub fn origins(&self) -> &[Option<ColumnOrigin>] {
        &self.origins
    }

    /// The same as `df.schema` has them.
    pub fn spark_columns(&self) -> &SchemaRef {
        self.spark_columns.as_ref().unwrap_or(&self.columns)
    }

    /// Types of `$1`, `$2`, …; `None` where the statement does not say.
    pub fn parameters(&self) -> &[Option<DataType>] {
        &self.parameters
    }

    /// Whether it is a query, which gives rows even when it has no columns.
    pub fn is_query(&self) -> bool {
        matches!(*self.statement, BoundStatement::Query(_))
    }

    /// The same statement with the text that the journal shows, where it is a part of what its client has written.
    #[must_use]
    pub fn with_text(self, text: &str) -> Self {
        Self { text: text.into(), ..self }
    }

    /// The same statement for one part of its rows, which [`Session::parts`] has named.
    #[must_use]
    pub fn part(&self, part: Part) -> Self {
        Self { part: Some(part), ..self.clone() }
    }
}
