//! PostgreSQL's statements about a connection: variables, transactions, cursors and COPY. Pure.

use super::{Name, StatementKind};

/// A variable with its new values.
pub type Assignment = (String, Vec<String>);

/// `None` is ALL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConnectionCommand {
    /// Until the end of the transaction where it is local.
    Set {
        variables: Vec<Assignment>,
        is_local: bool,
    },
    Reset(Option<String>),
    Show(Option<String>),
    Begin(Vec<Assignment>),
    Commit,
    Rollback,
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    Deallocate(Option<String>),
    /// `ALL`, `PLANS`, `TEMP` or `SEQUENCES`.
    Discard(&'static str),
    Close(Option<String>),
    Unlisten,
    /// An index changes no answer, and tables have none. pandas asks for one with each new table.
    CreateIndex,
}

#[derive(Debug, Clone)]
pub enum CursorStatement {
    /// One that is held outlives its transaction.
    Declare {
        name: String,
        is_held: bool,
        query: Box<StatementKind>,
    },
    Fetch(Fetch),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetch {
    pub cursor: String,
    /// `None` is ALL.
    pub rows: Option<usize>,
}

#[derive(Debug, Clone)]
pub struct CopyStatement {
    pub direction: CopyDirection,
    pub options: CopyOptions,
}

#[derive(Debug, Clone)]
pub enum CopyDirection {
    To(StatementKind),
    /// Without columns it fills all.
    From {
        table: Name,
        columns: Vec<String>,
    },
}

#[derive(Debug, Clone, Default)]
pub struct CopyOptions {
    pub format: Option<String>,
    pub delimiter: Option<String>,
    pub null: Option<String>,
    pub quote: Option<String>,
    pub escape: Option<String>,
    pub encoding: Option<String>,
    pub has_header: bool,
    pub matches_header: bool,
    pub quotes_all: bool,
    pub force_null: Vec<String>,
    pub force_not_null: Vec<String>,
}
