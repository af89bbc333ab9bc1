//! A statement whose names have their schemas, as sessions authorize and run it. Pure.

mod clauses;
mod show;

use std::sync::Arc;

use datafusion::logical_expr::ExplainFormat;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_tables::catalog::{CreateMode, Edit, Grant};
use lake_job::TableName;
use lake_syntax as ast;
use lake_syntax::Alteration;

pub(crate) use self::clauses::*;
pub use self::show::SparkNames;
pub(crate) use self::show::{Show, TableAspect, TableList};
use super::changes::RowChange;
use super::delta::DeltaCommand;
use super::inserts::Insert;
use super::query::Query;
use super::write::TableWrite;
use crate::Upkeep;

/// The schema of names without one, until a client chooses another: tables right below the root of the warehouse.
pub(crate) const PUBLIC: &str = "public";

#[derive(Debug, Clone)]
pub(crate) enum BoundStatement {
    Query(Query),
    /// With its text.
    Function(lake_syntax::FunctionStatement, String),
    Explain {
        query: Query,
        verbose: bool,
        analyze: bool,
        format: ExplainFormat,
    },
    /// With names, it has the columns of Spark.
    Show(Show, Option<Box<SparkNames>>),
    DescribeQuery(Query),
    Maintenance(Upkeep),
    Delta(Box<DeltaCommand>),
    CreateView {
        name: TableName,
        query: Query,
        clauses: Box<ViewClauses>,
        mode: CreateMode,
        is_temporary: bool,
    },
    CreateTable {
        name: TableName,
        query: Query,
        clauses: Box<TableClauses>,
        mode: CreateMode,
        is_temporary: bool,
        /// What the answer calls it.
        command: &'static str,
    },
    DropTable {
        name: TableName,
        is_purge: bool,
        if_exists: bool,
    },
    Rename {
        from: TableName,
        to: TableName,
        if_exists: bool,
        /// Of a temporary view. The grammar says whether the name can mean one, and the session whether it does.
        is_temporary: bool,
    },
    /// CREATE TABLE without columns, for a table that exists.
    RegisterTable {
        name: TableName,
        clauses: Box<TableClauses>,
        mode: CreateMode,
    },
    /// The query gives new columns, without rows.
    AlterTable {
        name: TableName,
        alteration: Alteration,
        query: Option<Query>,
        if_exists: bool,
    },
    /// Only its name is checked, because each statement reads a table as it is.
    Refresh(TableName, Option<lake_syntax::PartitionRepair>),
    Relations(Box<RelationCommand>),
    CreateSchema(CreateSchema),
    Insert {
        insert: Box<Insert>,
        query: Query,
    },
    /// Several [`Self::Insert`], each with its own commit.
    MultiInsert(Vec<BoundStatement>),
    /// The rows of a data frame.
    Write {
        name: TableName,
        query: Query,
        write: Box<TableWrite>,
    },
    /// Rows that are there change.
    ChangeRows(Box<RowChange>),
    /// All rows go.
    Truncate(TableName),
    EditCatalog {
        edit: Edit,
        command: &'static str,
    },
    /// Also to each table that the schemas `within` have by now.
    Grant {
        grant: Grant,
        within: Vec<String>,
    },
    DropSchema {
        name: String,
        if_exists: bool,
        is_cascade: bool,
    },
    CreateRole {
        name: String,
        if_not_exists: bool,
    },
    SetRole(Option<String>),
    UseCatalog(String),
    UseSchema(String),
    SetTimeZone(String),
}

impl BoundStatement {
    /// Whether it reads or writes rows before it answers.
    pub(crate) fn is_work(&self) -> bool {
        match self {
            Self::CreateView { clauses, .. } => return clauses.is_materialized,
            Self::AlterTable { alteration, .. } => {
                // PostgreSQL's language may write all rows anew for these.
                return alteration.parts().iter().any(|part| {
                    matches!(
                        part,
                        Alteration::DropColumns { .. } | Alteration::RenameColumn { .. } | Alteration::ChangeColumn(_)
                    )
                });
            }
            Self::Relations(command) => return matches!(command.verb, Verb::Refresh { .. }),
            _ => {}
        }
        matches!(
            self,
            Self::Explain { analyze: true, .. }
                | Self::CreateTable { .. }
                | Self::Insert { .. }
                | Self::MultiInsert(_)
                | Self::Write { .. }
                | Self::ChangeRows(_)
                | Self::Maintenance(_)
                | Self::Delta(_)
        )
    }

    /// The query that is planned for it, if there is one.
    pub(crate) fn query(&self) -> Option<&Query> {
        match self {
            Self::Query(query)
            | Self::DescribeQuery(query)
            | Self::Explain { query, .. }
            | Self::CreateView { query, .. }
            | Self::CreateTable { query, .. }
            | Self::AlterTable { query: Some(query), .. }
            | Self::Insert { query, .. } => Some(query),
            _ => None,
        }
    }
}

pub(crate) fn refused(what: &str) -> EngineError {
    EngineError::invalid(ErrorCode::SqlUnsupported, what)
}

/// A schema as names of tables have it.
pub(crate) fn in_names(schema: &str) -> &str {
    if schema == PUBLIC { "" } else { schema }
}

impl BoundStatement {
    /// A query that reaches all of its expressions and tables. Its nodes have the ids that they have in [`Self::tree_mut`].
    pub(crate) fn outline(&self) -> Option<Arc<ast::Query>> {
        match (self, self.query()) {
            (Self::ChangeRows(change), _) => Some(Arc::new(change.outline())),
            (_, Some(Query::Tree(query))) => Some(Arc::clone(query)),
            _ => None,
        }
    }

    pub(crate) fn tree_mut(&mut self) -> Option<&mut ast::Tree> {
        match self {
            Self::ChangeRows(change) => Some(change.tree_mut()),
            Self::Query(Query::Tree(query))
            | Self::DescribeQuery(Query::Tree(query))
            | Self::Explain { query: Query::Tree(query), .. }
            | Self::CreateView { query: Query::Tree(query), .. }
            | Self::CreateTable { query: Query::Tree(query), .. }
            | Self::AlterTable { query: Some(Query::Tree(query)), .. }
            | Self::Insert { query: Query::Tree(query), .. } => Some(&mut Arc::make_mut(query).tree),
            _ => None,
        }
    }
}
