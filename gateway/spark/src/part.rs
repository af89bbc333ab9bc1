//! A query, with what it reads besides the tables of the warehouse. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use lake_engine_base::EngineError;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_streaming::{Marker, Options};
use lake_proto::Fault;
use lake_syntax as ast;
use lake_syntax::{CreateMode, CreateView, Name, PlanId, Statement, StatementKind, ViewBody};
use ring::digest::{SHA256, digest};

use super::client::CachedFrame;
use super::databases::Database;
use super::files::Reading;
use super::iceberg_reads::IcebergRead;
use super::python::{Function, Mapped};
use super::rows::Rows;
use super::stream_sources::StreamRead;

/// A data frame, or a statement in SQL.
#[derive(Debug, Default)]
pub(super) struct Query {
    /// The SQL, or the description of the tree.
    pub(super) text: String,
    pub(super) tree: Option<ast::Query>,
    /// What it reads besides the tables of the warehouse, by the names that it has for them.
    pub(super) lent: Vec<(String, Lendable)>,
    /// The names among them of registered functions. The client's plan does not have their code.
    pub(super) registered: BTreeSet<String>,
    pub(super) observed: Vec<Observed>,
    /// Which of its rows a program expects in one task.
    pub(super) partitioning: Option<RequestedPartitioning>,
}

impl Query {
    /// One that reads nothing else.
    pub(super) fn new(text: String) -> Self {
        Self { text, ..Self::default() }
    }

    /// The tree of a data frame.
    pub(super) fn to_tree(&self) -> Result<ast::Query, Fault> {
        self.tree.clone().ok_or_else(|| Fault::internal("a statement was taken for a DataFrame"))
    }

    /// Whether its plan may be written down: it has no code and no password.
    pub(crate) fn is_plain(&self) -> bool {
        self.lent.iter().all(|(name, lent)| {
            self.registered.contains(name)
                || matches!(lent, Lendable::Cached(frame) if frame.is_plain)
                || matches!(lent, Lendable::Rows(_) | Lendable::Files(_) | Lendable::Known(_))
        })
    }
}

/// A statement with the files and other tables that are lent to it.
#[derive(Debug)]
pub(super) struct SqlRequest {
    pub(super) statement: Statement,
    pub(super) lent: Vec<(String, Lendable)>,
}

impl From<Statement> for Box<SqlRequest> {
    fn from(statement: Statement) -> Self {
        Self::new(SqlRequest { statement, lent: Vec::new() })
    }
}

/// What a client wants to know about the rows besides.
#[derive(Debug, Clone)]
pub(super) struct Observed {
    pub(super) name: String,
    /// The query that gives one row with it.
    pub(super) query: ast::Query,
    pub(super) description: String,
}

/// What becomes a table of the session while a query reads it.
#[derive(Debug, Clone)]
pub(super) enum Lendable {
    /// The client has sent them.
    Rows(Rows),
    Files(Box<Reading>),
    Database(Box<Database>),
    /// What is known of a table.
    Known(Asked),
    /// A table by its Iceberg metadata, or a table of that metadata.
    Iceberg(Box<IcebergRead>),
    /// It becomes no table, but a function of SQL.
    Function(Box<Function>),
    /// What a function makes of the rows of a query.
    Mapped(Box<Mapped>),
    /// It is a table already, and must stay one.
    Cached(Arc<CachedFrame>),
    /// Records of Kafka, by the options of their reader.
    Topics(Options),
    /// A source of a stream. It has no rows, but where its query lends those of a batch.
    Stream(Box<StreamRead>),
    /// It becomes a function, too.
    Marker(Marker),
}

impl Lendable {
    /// A text that is the same for two with the same rows, as far as that is known without reading them.
    ///
    /// # Errors
    /// `internal` for rows that cannot be written.
    pub(super) fn written(&self) -> Result<String, EngineError> {
        Ok(match self {
            // What is printed of arrays leaves out most rows.
            Self::Rows(rows) => format!("{:?}", digest(&SHA256, &rows.encoded()?)),
            Self::Mapped(mapped) => format!("{:?}", (&mapped.function, mapped.query.canonical())),
            other => format!("{other:?}"),
        })
    }
}

/// A question about a table, by its name in SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Asked {
    /// Its commits, the newest first.
    History {
        table: String,
        most: Option<usize>,
    },
    Detail(String),
    /// Whether it is there.
    IsTable(String),
}

/// The statement of `df.createTempView(…)` and its like.
pub(super) fn frame_view(name: Name, root: PlanId, replaces: bool) -> StatementKind {
    let mode = if replaces { CreateMode::OrReplace } else { CreateMode::Create };
    StatementKind::CreateView(Box::new(CreateView::temporary(mode, name, ViewBody::Frame(root))))
}
