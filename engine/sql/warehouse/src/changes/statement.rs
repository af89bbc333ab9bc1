//! DELETE, UPDATE and MERGE as they are written. Pure.

use lake_engine_base::{EngineError, Result};
use lake_proto::quantity::counted;
use lake_syntax::{ExprId, FrameId, PlanId, Tree};

/// A MERGE. Without a source it is a DELETE or UPDATE, and has one clause.
#[derive(Debug, Clone, Default)]
pub struct ChangeStatement {
    /// The nodes of all parts. No expression is in two clauses.
    pub tree: Tree,
    /// The parts of the target's name.
    pub table: Vec<String>,
    /// What expressions call the target, unless by its name.
    pub alias: Option<String>,
    /// The data frames that the target is.
    pub frames: Vec<FrameId>,
    /// What follows USING.
    pub source: Option<PlanId>,
    /// ON or WHERE.
    pub condition: Option<Predicate>,
    /// A row is changed by the first one that applies to it.
    pub clauses: Vec<ChangeClause>,
    /// `WITH SCHEMA EVOLUTION`
    pub evolves_schema: bool,
}

/// A condition of a statement.
#[derive(Debug, Clone)]
pub struct Predicate {
    /// What is evaluated.
    pub expr: ExprId,
    /// What the history of the table shows.
    pub text: String,
}

/// `WHEN … AND … THEN …`
#[derive(Debug, Clone)]
pub struct ChangeClause {
    /// The rows that it is about.
    pub when: When,
    /// Chooses among them.
    pub condition: Option<Predicate>,
    /// What becomes of them.
    pub action: RowAction,
}

/// The rows that a clause is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    /// Those of the target that the statement finds.
    Matched,
    /// Those of the source that match none of the target.
    NotMatched,
    /// Those of the target that match none of the source.
    NotMatchedBySource,
}

/// What a clause does. A column is a path, which may begin with the name of the target, and lead into structs.
#[derive(Debug, Clone)]
pub enum RowAction {
    /// The row goes.
    Delete,
    /// These columns get values; others keep theirs.
    Update(Vec<(Vec<String>, ExprId)>),
    /// With empty paths the values are in the order of the table.
    Insert(Vec<(Vec<String>, ExprId)>),
    /// Every column gets the value that the source has under its name.
    UpdateAll,
    /// The same for a new row.
    InsertAll,
}

impl RowAction {
    /// `INSERT (columns) VALUES (values)`; there may be no columns.
    pub(crate) fn insert(mut columns: Vec<Vec<String>>, values: Vec<ExprId>) -> Result<Self> {
        if columns.is_empty() {
            columns.resize(values.len(), Vec::new());
        }
        if columns.len() != values.len() {
            let (values, columns) = (counted(values.len(), "value"), counted(columns.len(), "column"));
            return Err(EngineError::invalid("write-columns", format!("INSERT has {values} for {columns}")));
        }
        Ok(Self::Insert(columns.into_iter().zip(values).collect()))
    }

    pub(super) fn assignments(&self) -> &[(Vec<String>, ExprId)] {
        match self {
            Self::Update(assignments) | Self::Insert(assignments) => assignments,
            Self::Delete | Self::UpdateAll | Self::InsertAll => &[],
        }
    }
}

impl ChangeClause {
    pub(super) fn expressions(&self) -> impl Iterator<Item = ExprId> {
        let values = self.action.assignments().iter().map(|(_, value)| *value);
        values.chain(self.condition.as_ref().map(|condition| condition.expr))
    }
}
