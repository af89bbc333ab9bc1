//! SHOW, DESCRIBE and EXPLAIN, the maintenance of tables, and Spark's statements about settings, caches and pipelines. Pure.

use super::{ColumnDefinition, GrantObjects, Name, Principal, Properties, ViewBody};
use crate::{ExprId, PlanId};

pub const VACUUM_USAGE: &str = "VACUUM takes a table, RETAIN 168 HOURS, and DRY RUN";
pub const RESTORE_USAGE: &str =
    "RESTORE takes a table, and TO VERSION AS OF 12 or TO TIMESTAMP AS OF '2026-12-01 08:00'";

#[derive(Debug, Clone)]
pub enum Show {
    Catalogs(Option<String>),
    Schemas(Listing),
    Tables(Listing),
    TablesExtended(Listing),
    Views(Listing),
    Columns(Name),
    /// With the columns of a PARTITION clause, and their values in SQL.
    Partitions(Name, Vec<(String, String)>),
    Properties(Name, Option<String>),
    CreateTable(Name),
    CreateView(Name),
    Grants {
        grantee: Option<Principal>,
        objects: Option<GrantObjects>,
    },
    DescribeTable {
        table: Name,
        is_extended: bool,
    },
    DescribeColumn {
        table: Name,
        column: Vec<String>,
        is_extended: bool,
    },
    DescribeQuery(PlanId),
    DescribeSchema(Name),
    /// With its LIMIT.
    History(Name, Option<usize>),
    Detail(Name),
}

/// `IN namespace LIKE 'pattern'`
#[derive(Debug, Clone, Default)]
pub struct Listing {
    pub namespace: Option<Name>,
    pub pattern: Option<String>,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct ExplainOptions {
    pub analyze: bool,
    pub verbose: bool,
    pub format: ExplainFormat,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ExplainFormat {
    #[default]
    Text,
    Json,
    Graphviz,
}

#[derive(Debug, Clone)]
pub enum Maintenance {
    /// Its condition is Spark's SQL in every dialect.
    Optimize {
        condition: Option<String>,
        z_order: Vec<String>,
    },
    Vacuum {
        retain_hours: Option<f64>,
        is_dry_run: bool,
    },
    Restore(VersionSpec),
    /// CONVERT TO DELTA, with the partition columns.
    Convert(Vec<ColumnDefinition>),
    /// With its mode.
    Generate(String),
    /// REFRESH, REPAIR and ANALYZE TABLE.
    Refresh,
    /// `MSCK REPAIR TABLE`, `ALTER TABLE … RECOVER PARTITIONS`
    RepairPartitions(PartitionRepair),
    RefreshMaterializedView {
        has_data: bool,
    },
}

/// What follows AS OF, without its quotes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionSpec {
    Version(String),
    Timestamp(String),
}

/// Spark's SET and RESET.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SettingCommand {
    ShowAll,
    Show(String),
    Set(String, String),
    /// One key, or all.
    Reset(Option<String>),
}

#[derive(Debug, Clone)]
pub enum CacheCommand {
    /// With a query it makes a temporary view first.
    Cache {
        table: Name,
        is_lazy: bool,
        query: Option<ViewBody>,
    },
    Uncache {
        table: Name,
        if_exists: bool,
    },
    Clear,
}

/// `CALL catalog.system.procedure(value, name => value)`
#[derive(Debug, Clone)]
pub struct ProcedureCall {
    pub catalog: Option<String>,
    pub procedure: String,
    /// Names are in lower case.
    pub arguments: Vec<(Option<String>, ExprId)>,
}

/// A statement in a file of a declarative pipeline. Its query is read when the pipeline runs.
#[derive(Debug, Clone)]
pub enum PipelineStatement {
    Dataset { kind: DatasetKind, name: Name, clauses: DatasetClauses, query: Option<String> },
    Flow { target: Name, query: String },
}

#[derive(Debug, Clone, Copy)]
pub enum DatasetKind {
    MaterializedView,
    StreamingTable,
    TemporaryView,
}

#[derive(Debug, Clone, Default)]
pub struct DatasetClauses {
    pub format: Option<String>,
    pub comment: Option<String>,
    pub partition_by: Vec<String>,
    pub cluster_by: Vec<String>,
    pub properties: Properties,
}

impl Show {
    pub(super) fn table_names_mut(&mut self) -> Vec<&mut Name> {
        match self {
            Self::Columns(table)
            | Self::Partitions(table, _)
            | Self::Properties(table, _)
            | Self::CreateTable(table)
            | Self::CreateView(table)
            | Self::DescribeTable { table, .. }
            | Self::DescribeColumn { table, .. }
            | Self::History(table, _)
            | Self::Detail(table) => vec![table],
            Self::Grants { objects, .. } => objects.iter_mut().flat_map(GrantObjects::table_names_mut).collect(),
            Self::Catalogs(_)
            | Self::Schemas(_)
            | Self::Tables(_)
            | Self::TablesExtended(_)
            | Self::Views(_)
            | Self::DescribeQuery(_)
            | Self::DescribeSchema(_) => Vec::new(),
        }
    }
}

/// How the partitions that a metastore lists are made to agree with the folders of their table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartitionRepair {
    /// Folders with files become partitions.
    Add,
    /// Partitions without files are dropped.
    Drop,
    /// Both.
    Sync,
}
