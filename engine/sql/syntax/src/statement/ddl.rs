//! CREATE, ALTER and DROP of tables, views and schemas. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{Name, Properties, RuleAction, VersionSpec};
use crate::{DataType, Expression, PlanId};

/// The schema of Spark's global temporary views.
pub const GLOBAL_TEMP: &str = "global_temp";
/// The property of a view whose `*` follows its tables, and its value.
pub const SCHEMA_EVOLUTION: (&str, &str) = ("view.schemaMode", "EVOLUTION");

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum CreateMode {
    #[default]
    Create,
    IfNotExists,
    OrReplace,
    /// `REPLACE TABLE` and `ALTER VIEW … AS` make no new one.
    Replace,
}

#[derive(Debug, Clone, Default)]
pub struct CreateTable {
    pub mode: CreateMode,
    pub name: Name,
    pub is_temporary: bool,
    pub is_external: bool,
    /// ON COMMIT DROP
    pub is_dropped_at_commit: bool,
    pub columns: Vec<ColumnDefinition>,
    pub constraints: Vec<Constraint>,
    /// In lower case.
    pub format: Option<String>,
    pub options: Properties,
    pub partition_by: Vec<String>,
    pub partition_transforms: Vec<PartitionTransform>,
    pub cluster_by: Vec<String>,
    pub location: Option<String>,
    pub comment: Option<String>,
    pub properties: Properties,
    /// How Hive and other databases lay out files. No query of the table gives other rows without these clauses.
    pub layout_clauses: Vec<&'static str>,
    /// The columns of `CLUSTERED BY`, which is one of them.
    pub bucket_by: Vec<String>,
    pub source: TableSource,
}

#[derive(Debug, Clone, Default)]
pub enum TableSource {
    #[default]
    Columns,
    Query(PlanId),
    /// The byte at which it begins.
    Version1Query(usize),
    /// `included` is what PostgreSQL's LIKE copies besides names, types and NOT NULL. Spark's copies everything.
    Like {
        table: Name,
        included: Option<BTreeSet<&'static str>>,
    },
}

/// `GENERATED ALWAYS AS IDENTITY (START WITH 1 INCREMENT BY 1)`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    pub start: i64,
    pub step: i64,
    /// `BY DEFAULT` stands in the place of `ALWAYS`.
    pub allows_explicit: bool,
}

/// A Delta table keeps `default` and `generated` as Spark's SQL.
#[derive(Debug, Clone)]
pub struct ColumnDefinition {
    /// The structs around it.
    pub parent: Vec<String>,
    pub name: String,
    pub data_type: ColumnType,
    pub is_required: bool,
    pub comment: Option<String>,
    pub default: Option<String>,
    pub generated: Option<String>,
    pub identity: Option<Identity>,
    /// What a program attaches to it, as a JSON object.
    pub annotations: Option<String>,
    pub position: Option<ColumnPosition>,
    /// USING after a new type.
    pub conversion: Option<Expression>,
}

/// Each with its SQL.
#[derive(Debug, Clone)]
pub enum ColumnType {
    Tree(DataType, String),
    Version1(String),
}

#[derive(Debug, Clone)]
pub enum ColumnPosition {
    First,
    After(String),
}

#[derive(Debug, Clone)]
pub struct Constraint {
    pub name: Option<String>,
    pub kind: ConstraintKind,
}

#[derive(Debug, Clone)]
pub enum ConstraintKind {
    /// With its condition in Spark's SQL, and the column that it follows.
    Check {
        condition: String,
        column: Option<String>,
    },
    Key {
        columns: Vec<String>,
        is_primary: bool,
    },
}

/// `bucket(4, id)`
#[derive(Debug, Clone)]
pub struct PartitionTransform {
    pub function: String,
    pub arguments: Vec<String>,
}

#[derive(Debug, Clone)]
pub struct CloneTable {
    pub mode: CreateMode,
    pub name: Name,
    pub is_shallow: bool,
    pub source: Name,
    pub version: Option<VersionSpec>,
    pub properties: Properties,
    pub location: Option<String>,
}

#[derive(Debug, Clone)]
pub struct CreateView {
    pub mode: CreateMode,
    pub name: Name,
    pub is_temporary: bool,
    pub options: ViewOptions,
    pub body: ViewBody,
}

#[derive(Debug, Clone, Default)]
pub struct ViewOptions {
    pub columns: Vec<String>,
    pub column_comments: BTreeMap<String, String>,
    pub comment: Option<String>,
    pub properties: Properties,
    pub is_materialized: bool,
    /// WITH NO DATA
    pub has_no_data: bool,
}

#[derive(Debug, Clone)]
pub enum ViewBody {
    /// With the bytes of the view's name and of its query in CREATE VIEW.
    Sql { root: PlanId, name: Range<usize>, query: Range<usize> },
    /// The same in another statement, such as ALTER VIEW.
    Embedded { root: PlanId, name: Range<usize>, query: Range<usize> },
    /// A data frame, which has no SQL.
    Frame(PlanId),
    /// `(columns) USING format OPTIONS (…)`
    Source { columns: Vec<ColumnDefinition>, format: String, options: Option<Properties> },
}

/// Also ALTER VIEW, unless that has a query.
#[derive(Debug, Clone)]
pub struct AlterTable {
    pub is_view: bool,
    pub name: Name,
    pub if_exists: bool,
    pub action: AlterAction,
}

#[derive(Debug, Clone)]
pub enum AlterAction {
    Rename(Name),
    Owner(String),
    Rule(RuleAction),
    DropFeature(String),
    Metadata(Alteration),
}

/// A change of a table's metadata. A column is a path, which may lead into structs.
#[derive(Debug, Clone)]
pub enum Alteration {
    AddColumns(Vec<ColumnDefinition>),
    /// ADD COLUMN IF NOT EXISTS
    AddMissingColumn(Box<ColumnDefinition>),
    DropColumns {
        columns: Vec<Vec<String>>,
        if_exists: bool,
    },
    RenameColumn {
        column: Vec<String>,
        to: String,
    },
    MoveColumn {
        column: Vec<String>,
        position: ColumnPosition,
    },
    CommentOnColumn {
        column: Vec<String>,
        comment: Option<String>,
    },
    /// Its type, and as Hive writes it also its comment and position.
    ChangeColumn(Box<ColumnDefinition>),
    SetDefault {
        column: Vec<String>,
        value: Option<String>,
    },
    /// Alterations of several columns.
    Columns(Vec<Alteration>),
    SetNotNull(Vec<String>),
    DropNotNull(Vec<String>),
    /// Each has columns with the SQL of their values.
    DropPartitions {
        partitions: Vec<Vec<(String, String)>>,
        if_exists: bool,
    },
    /// The transform that is dropped, and the one that is added.
    Partitioning(Option<PartitionTransform>, Option<PartitionTransform>),
    Comment(Option<String>),
    SetProperties(Properties),
    UnsetProperties(Vec<String>),
    AddConstraint {
        name: String,
        condition: String,
    },
    DropConstraint {
        name: String,
        if_exists: bool,
    },
    ClusterBy(Vec<String>),
}

#[derive(Debug, Clone)]
pub struct DropRelations {
    pub kind: RelationKind,
    pub names: Vec<Name>,
    pub if_exists: bool,
    pub behavior: Option<DropBehavior>,
    pub is_purge: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DropBehavior {
    Restrict,
    Cascade,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RelationKind {
    Table,
    View,
    MaterializedView,
}

#[derive(Debug, Clone, Default)]
pub struct CreateSchema {
    pub name: Name,
    pub if_not_exists: bool,
    pub comment: Option<String>,
    pub location: Option<String>,
    pub properties: Properties,
}

#[derive(Debug, Clone)]
pub struct DropSchema {
    pub name: Name,
    pub if_exists: bool,
    pub is_cascade: bool,
}

#[derive(Debug, Clone)]
pub enum CommentTarget {
    Table(Name),
    View(Name),
    Schema(Name),
    Column(Name, String),
}

impl ColumnDefinition {
    /// One without further clauses.
    pub const fn new(name: String, data_type: ColumnType) -> Self {
        Self {
            parent: Vec::new(),
            name,
            data_type,
            is_required: false,
            comment: None,
            default: None,
            generated: None,
            identity: None,
            annotations: None,
            position: None,
            conversion: None,
        }
    }

    pub fn path(&self) -> Vec<String> {
        [self.parent.as_slice(), std::slice::from_ref(&self.name)].concat()
    }
}

impl CreateView {
    pub fn temporary(mode: CreateMode, name: Name, body: ViewBody) -> Self {
        Self { mode, name, is_temporary: true, options: ViewOptions::default(), body }
    }
}

impl Alteration {
    /// Those that it consists of.
    pub fn parts(&self) -> &[Self] {
        if let Self::Columns(parts) = self { parts } else { std::slice::from_ref(self) }
    }

    /// The columns that it gives a type.
    pub fn typed_columns(&self) -> Vec<ColumnDefinition> {
        match self {
            Self::AddColumns(columns) => columns.clone(),
            Self::ChangeColumn(column) | Self::AddMissingColumn(column) => vec![ColumnDefinition::clone(column)],
            Self::Columns(parts) => parts.iter().flat_map(Self::typed_columns).collect(),
            _ => Vec::new(),
        }
    }
}

impl RelationKind {
    pub const fn keyword(self) -> &'static str {
        match self {
            Self::Table => "TABLE",
            Self::View => "VIEW",
            Self::MaterializedView => "MATERIALIZED VIEW",
        }
    }
}
