//! Statements whose names mean nothing yet. The parser makes them of SQL, and gateways of the messages of their clients. Pure.
#![expect(missing_docs, reason = "most nodes are named as in the grammar")]

mod access;
mod connection;
mod ddl;
mod dml;
mod renaming;
mod routines;
mod utility;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use self::access::*;
pub use self::connection::*;
pub use self::ddl::*;
pub use self::dml::*;
pub use self::renaming::TableBinding;
pub use self::routines::*;
pub use self::utility::*;
use crate::{PlanId, Query, Tree};

/// The parts of `catalog.schema.table`, as far as they are written. In Spark's SQL they keep their case; other dialects fold
/// what has no quotes. As in Spark, a path is a name of two parts: the format, and the path.
pub type Name = Vec<String>;
pub type Properties = BTreeMap<String, String>;

#[derive(Debug, Clone)]
pub struct Statement {
    pub kind: StatementKind,
    /// The plans and expressions that `kind` refers to.
    pub tree: Tree,
    /// The SQL, which the byte ranges of nodes refer to. A statement that came as messages has a description for people.
    pub text: Arc<str>,
    /// For each name in `text` that was bound to another: its first byte, its end, and the new name in SQL.
    renamings: BTreeMap<usize, (usize, String)>,
    /// For each table with a version, the byte after that.
    pub(crate) version_ends: BTreeMap<PlanId, usize>,
}

#[derive(Debug, Clone)]
pub enum StatementKind {
    Query(PlanId),
    Explain(PlanId, ExplainOptions),
    /// Several share a FROM.
    Insert(Vec<Insert>),
    /// DELETE, UPDATE or MERGE.
    Change(Box<ChangeStatement>),
    Truncate(Name),
    CreateTable(Box<CreateTable>),
    CloneTable(Box<CloneTable>),
    CreateView(Box<CreateView>),
    AlterTable(Box<AlterTable>),
    Drop(DropRelations),
    CreateSchema(CreateSchema),
    AlterSchema(Name, Properties),
    DropSchema(DropSchema),
    Comment(CommentTarget, Option<String>),
    Function(FunctionStatement),
    Maintenance(Name, Maintenance),
    /// PostgreSQL's ANALYZE. Without a name it is about all tables.
    Analyze(Vec<Name>),
    Access(AccessStatement),
    Show(Show),
    UseSchema(Name),
    UseCatalog(String),
    SetTimeZone(String),
    Setting(SettingCommand),
    Cache(CacheCommand),
    Call(ProcedureCall),
    Connection(ConnectionCommand),
    Copy(Box<CopyStatement>),
    Cursor(CursorStatement),
    /// A script or a statement about variables. [`crate::Parser::script`] reads it when it runs.
    Script,
    /// A query, a view or a change of rows in version 1, which only sqlparser reads.
    Version1,
}

impl Statement {
    pub fn new(kind: StatementKind, tree: Tree, text: &str) -> Self {
        Self { kind, tree, text: text.into(), renamings: BTreeMap::new(), version_ends: BTreeMap::new() }
    }

    pub fn from_query(Query { tree, root }: Query, description: &str) -> Self {
        Self::new(StatementKind::Query(root), tree, description)
    }

    /// Another statement over the same nodes, such as one inside this one.
    #[must_use]
    pub fn with_kind(self, kind: StatementKind) -> Self {
        Self { kind, ..self }
    }

    pub const fn is_query(&self) -> bool {
        matches!(self.kind, StatementKind::Query(_))
    }
}

impl StatementKind {
    /// The tables and views that it names outside of its queries.
    pub fn table_names_mut(&mut self) -> Vec<&mut Name> {
        match self {
            Self::Insert(inserts) => inserts.iter_mut().map(|insert| &mut insert.table).collect(),
            Self::Change(change) => vec![&mut change.table],
            Self::CreateTable(create) => match &mut create.source {
                TableSource::Like { table, included: _ } => vec![&mut create.name, table],
                TableSource::Columns | TableSource::Query(_) | TableSource::Version1Query(_) => vec![&mut create.name],
            },
            Self::CloneTable(clone) => vec![&mut clone.name, &mut clone.source],
            Self::CreateView(view) => vec![&mut view.name],
            Self::AlterTable(alter) => match &mut alter.action {
                AlterAction::Rename(to) => vec![&mut alter.name, to],
                _ => vec![&mut alter.name],
            },
            Self::Drop(drop) => drop.names.iter_mut().collect(),
            Self::Analyze(names) => names.iter_mut().collect(),
            Self::Truncate(name)
            | Self::Maintenance(name, _)
            | Self::Comment(
                CommentTarget::Table(name) | CommentTarget::View(name) | CommentTarget::Column(name, _),
                _,
            ) => {
                vec![name]
            }
            Self::Access(access) => access.table_names_mut(),
            Self::Show(show) => show.table_names_mut(),
            Self::Cache(CacheCommand::Cache { table, .. } | CacheCommand::Uncache { table, .. }) => vec![table],
            Self::Copy(copy) => match &mut copy.direction {
                CopyDirection::To(inner) => inner.table_names_mut(),
                CopyDirection::From { table, columns: _ } => vec![table],
            },
            Self::Cursor(CursorStatement::Declare { query, .. }) => query.table_names_mut(),
            Self::Query(_)
            | Self::Explain(..)
            | Self::CreateSchema(_)
            | Self::AlterSchema(..)
            | Self::DropSchema(_)
            | Self::Comment(CommentTarget::Schema(_), _)
            | Self::Function(_)
            | Self::UseSchema(_)
            | Self::UseCatalog(_)
            | Self::SetTimeZone(_)
            | Self::Setting(_)
            | Self::Cache(CacheCommand::Clear)
            | Self::Call(_)
            | Self::Connection(_)
            | Self::Cursor(CursorStatement::Fetch(_))
            | Self::Script
            | Self::Version1 => Vec::new(),
        }
    }
}

/// The name of the Delta table at a path.
pub fn path_name(path: &str) -> Name {
    let prefix = match path {
        // An empty path is to be refused, and not to mean the working directory.
        "" => "file://",
        _ if path.starts_with('/') || path.contains(":/") => "",
        _ => "./",
    };
    vec!["delta".to_owned(), format!("{prefix}{path}")]
}
