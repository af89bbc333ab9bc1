//! SHOW and DESCRIBE with their names bound. Pure.

use lake_engine_tables::catalog::{Grantee, Scope};
use lake_job::TableName;
use lake_syntax::{Name, Statement};

#[derive(Debug, Clone)]
pub(crate) enum Show {
    /// With its pattern.
    Catalogs(Option<String>),
    /// With its pattern.
    Schemas(Option<String>),
    Tables {
        kind: TableList,
        schema: Option<String>,
        pattern: Option<String>,
    },
    Grants {
        grantee: Option<Grantee>,
        scopes: Vec<Scope>,
    },
    Schema(String),
    Table(TableName, TableAspect),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TableList {
    All,
    Views,
    Extended,
}

/// What is shown of one table or view.
#[derive(Debug, Clone)]
pub(crate) enum TableAspect {
    ColumnNames,
    Columns {
        is_extended: bool,
    },
    Column {
        path: Vec<String>,
        is_extended: bool,
    },
    CreateTable,
    CreateView,
    /// With the only key that is wanted.
    Properties(Option<String>),
    /// With its LIMIT.
    History(Option<usize>),
    Detail,
}

/// The names that only a client of Spark knows, and that its answers have.
#[derive(Debug, Clone, Default)]
pub struct SparkNames {
    /// The table as the client has written it.
    pub written: Name,
    /// A query of all its columns, with the name and the version that the engine has for it.
    pub query: Option<Statement>,
    /// Whether it is written as a path.
    pub is_path: bool,
    /// Its temporary views, in lower case.
    pub views: Vec<String>,
}
