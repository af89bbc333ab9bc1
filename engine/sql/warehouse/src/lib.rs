//! Statements over the tables of a warehouse, for the shell and for the gateways. Edge.
//!
//! A process opens one [`Warehouse`], and each client has a [`Session`] in it. A parsed statement is bound (`bind`, `bound`), its
//! query is planned (`view`, `names`), it is authorized (`grants`), and `session` calls its command.
//!
//! Never here: the grammar, protocols of clients, how an answer is printed.

mod altering;
mod assignment;
mod beside;
mod bind;
mod block;
mod bound;
mod branches;
mod cache;
mod changes;
mod changing;
mod char_types;
mod column_metadata;
mod column_types;
mod commands;
mod copying;
mod creating;
mod delta_lake;
mod dependents;
mod describing;
mod dropping;
mod eval_mode;
mod file_tables;
mod grants;
mod input_files;
mod inserts;
mod locations;
mod materialized;
mod mistakes;
mod names;
mod older;
mod own_reads;
mod parameters;
mod partition_columns;
mod parts;
mod placement;
mod postgres;
mod program;
mod query;
mod remembered;
mod roles;
mod routines;
mod rows;
mod rules;
mod session;
mod shown;
mod temporary;
#[cfg(test)]
mod tests;
mod transaction;
mod upkeep;
mod view;
mod view_commands;
mod warehouse;
mod writes;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::{DataType, Schema, SchemaRef};
pub use lake_engine_activity::journal::{Journal, Recorded};
pub use lake_engine_activity::{Answer, Caller, audit};
pub use lake_engine_functions::{show_intervals, with_calendar_intervals};
pub use lake_engine_session::program_lineage::ProgramLineage;
pub use lake_engine_session::runner::offload::ClusterOptions;
pub use lake_engine_session::runner::{Masters, ProgramOptions};
pub use lake_engine_sql::conditions;
pub use lake_engine_sql::overflow::ADDEND;
use lake_engine_tables::catalog::View;
pub use lake_engine_tables::catalog::{Grants, Groups, Outside, Right, Scope, User, table_url};
pub use lake_engine_tables::isolation::IsolationLevel;
use lake_job::{Language, StorageProfile, TableName};

pub use self::bind::{parse, parse_error};
use self::bound::BoundStatement;
pub use self::cache::ORDER_SENSITIVE;
pub use self::char_types::string_type;
pub use self::copying::CopyTarget;
pub use self::file_tables::{FileStorage, ResolveOptions};
pub use self::mistakes::place;
pub use self::parts::Part;
use self::query::Query;
pub use self::remembered::AnswerCounts;
pub use self::routines::{Interpretation, LocalVariables, ResultSet};
pub use self::session::{PinnedQuery, Session};
pub use self::shown::{SPARK_CATALOG, find_column, matches_pattern};
pub use self::upkeep::{Upkeep, Work};
pub use self::warehouse::Warehouse;
pub use self::writes::{Creation, Matching, SaveMode, TableWrite, parse_transaction};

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
        materialized::is_populated(&self.columns)
    }

    /// The query of a view or a materialized view; `None` for a table.
    pub fn query(&self) -> Option<String> {
        let text = self.columns.metadata().get(DEFINITION)?;
        let query = |language: &Language| match view::parse(*language, text).ok()? {
            (Query::Version1(query), _) => Some(query.to_string()),
            (Query::Tree(_), _) => text.get(view::written_parts(*language, text)?.2).map(str::to_owned),
        };
        Some(self.languages().iter().find_map(query).unwrap_or_else(|| text.clone()))
    }

    /// The tables and views that the query of a view names; none for a table.
    pub fn reads(&self) -> Vec<TableName> {
        let Some(text) = self.columns.metadata().get(DEFINITION) else { return Vec::new() };
        let view = |language| View { definition: text.clone(), language, columns: self.columns.clone(), comment: None };
        self.languages().iter().find_map(|language| dependents::read_names(&view(*language))).unwrap_or_default()
    }

    /// Those that a view may be in. What only one of two can read has the same parts in the other.
    fn languages(&self) -> &'static [Language] {
        match self.columns.metadata().contains_key(view::TABLE_SCHEMAS) {
            true => &[Language::Postgres],
            false => &[Language::DataFusion, Language::Spark],
        }
    }

    /// The TBLPROPERTIES of a view.
    pub fn view_properties(&self) -> BTreeMap<String, String> {
        let metadata = self.columns.metadata().iter();
        metadata
            .filter_map(|(key, value)| Some((key.strip_prefix(view::PROPERTY)?.to_owned(), value.clone())))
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
