//! A statement whose names have their schemas, as sessions authorize and run it. Pure.

mod clauses;

use datafusion::logical_expr::ExplainFormat;
use lake_engine_base::EngineError;
use lake_engine_tables::catalog::{Edit, Grant, Otherwise};
use lake_engine_tables::catalog::{Grantee, Scope};
use lake_job::TableName;
use lake_syntax::Alteration;

pub(crate) use self::clauses::*;
use super::Upkeep;
use super::changes::RowChange;
use super::delta_lake::DeltaCommand;
use super::inserts::Insert;
use super::query::Query;
use super::writes::TableWrite;

/// The schema of names without one, until a client chooses another: tables right below the root of the warehouse.
pub(super) const PUBLIC: &str = "public";

#[derive(Debug, Clone)]
pub(super) enum BoundStatement {
    Query(Query),
    /// With its text.
    Function(lake_syntax::FunctionStatement, String),
    Explain {
        query: Query,
        verbose: bool,
        analyze: bool,
        format: ExplainFormat,
    },
    ShowTables {
        schema: Option<String>,
    },
    ShowViews {
        schema: Option<String>,
    },
    ShowSchemas,
    /// With its pattern.
    ShowCatalogs(Option<String>),
    ShowGrants {
        grantee: Option<Grantee>,
        scopes: Vec<Scope>,
    },
    DescribeColumn(TableName, Vec<String>),
    DescribeTable(TableName),
    DescribeQuery(Query),
    /// The statement that makes a table or view.
    ShowCreate(TableName),
    /// The place and the size of a table.
    DescribeDetail(TableName),
    /// The last commits of a table.
    DescribeHistory {
        table: TableName,
        most: usize,
    },
    Maintenance(Upkeep),
    Delta(Box<DeltaCommand>),
    CreateView {
        name: TableName,
        query: Query,
        clauses: Box<ViewClauses>,
        otherwise: Otherwise,
        is_temporary: bool,
    },
    CreateTable {
        name: TableName,
        query: Query,
        clauses: Box<TableClauses>,
        otherwise: Otherwise,
        is_temporary: bool,
        /// What the answer calls it.
        command: &'static str,
    },
    DropTable {
        name: TableName,
        is_purge: bool,
        otherwise: Otherwise,
    },
    Rename {
        from: TableName,
        to: TableName,
        otherwise: Otherwise,
        /// Of a temporary view. The grammar says whether the name can mean one, and the session whether it does.
        is_temporary: bool,
    },
    /// CREATE TABLE without columns, for a table that exists.
    RegisterTable {
        name: TableName,
        clauses: Box<TableClauses>,
        otherwise: Otherwise,
    },
    /// The query gives new columns, without rows.
    AlterTable {
        name: TableName,
        alteration: Alteration,
        query: Option<Query>,
        otherwise: Otherwise,
    },
    /// Only its name is checked, because each statement reads a table as it is.
    Refresh(TableName),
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
        otherwise: Otherwise,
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
    pub(super) fn is_work(&self) -> bool {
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
    pub(super) fn query(&self) -> Option<&Query> {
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

pub(super) fn unless(is_left: bool) -> Otherwise {
    if is_left { Otherwise::Leave } else { Otherwise::Fail }
}

pub(super) fn refused(what: &str) -> EngineError {
    EngineError::invalid("sql-unsupported", what)
}
