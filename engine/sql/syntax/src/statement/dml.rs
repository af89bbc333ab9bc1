//! INSERT, DELETE, UPDATE and MERGE. Pure.

use super::Name;
use crate::error::{ParseError, Result};
use crate::{Cte, ExprId, FrameId, PlanId, Position};

pub const INSERT_USAGE: &str = "INSERT INTO only adds rows: MERGE INTO changes those with a key that is there";
pub const PARTITION_USAGE: &str = "PARTITION is Spark's SQL: give its columns their values in the query";
pub const DELETE_USAGE: &str = "DELETE FROM takes a table, USING and WHERE";
pub const UPDATE_USAGE: &str = "UPDATE takes a table, SET, FROM and WHERE";
pub const SET_USAGE: &str = "SET takes one column at a time: write a = 1, b = 2";

/// The WITH before a statement, and whether it is recursive.
pub type Ctes = (Vec<Cte>, bool);

#[derive(Debug, Clone)]
pub struct Insert {
    pub table: Name,
    /// What ON CONFLICT calls the table, unless by its name.
    pub alias: Option<String>,
    /// None for all.
    pub columns: Vec<String>,
    pub is_overwrite: bool,
    pub is_by_name: bool,
    /// `WITH SCHEMA EVOLUTION`
    pub evolves_schema: bool,
    /// `(day = '2026-03-01', country)`
    pub partition: Option<Vec<(String, Option<Predicate>)>>,
    pub replace_where: Option<String>,
    pub ctes: Ctes,
    /// DEFAULT VALUES is a row without columns.
    pub rows: PlanId,
    /// The node within `rows` that has the FROM before the statement.
    pub source: Option<PlanId>,
    pub on_conflict: Option<OnConflict>,
}

#[derive(Debug, Clone)]
pub struct OnConflict {
    pub keys: Vec<String>,
    /// `None` is DO NOTHING.
    pub update: Option<ChangeClause>,
}

/// A MERGE. Without a source it is a DELETE or UPDATE, and has one clause. No expression is in two clauses.
#[derive(Debug, Clone, Default)]
pub struct ChangeStatement {
    pub ctes: Ctes,
    pub table: Name,
    /// What expressions call the target, unless by its name.
    pub alias: Option<String>,
    /// The data frames that the target is.
    pub frames: Vec<FrameId>,
    /// What follows USING.
    pub source: Option<PlanId>,
    /// The tables after USING of a DELETE, or FROM of an UPDATE.
    pub others: Vec<PlanId>,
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
    pub fn insert(mut columns: Vec<Vec<String>>, values: Vec<ExprId>, position: Position) -> Result<Self> {
        if columns.is_empty() {
            columns.resize(values.len(), Vec::new());
        }
        if columns.len() != values.len() {
            let count = |count: usize, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
            let message = format!("INSERT has {} for {}", count(values.len(), "value"), count(columns.len(), "column"));
            return Err(ParseError::new(position, ParseError::ARITY, message));
        }
        Ok(Self::Insert(columns.into_iter().zip(values).collect()))
    }

    pub fn assignments(&self) -> &[(Vec<String>, ExprId)] {
        match self {
            Self::Update(assignments) | Self::Insert(assignments) => assignments,
            Self::Delete | Self::UpdateAll | Self::InsertAll => &[],
        }
    }
}

impl ChangeClause {
    pub fn expressions(&self) -> impl Iterator<Item = ExprId> {
        let values = self.action.assignments().iter().map(|(_, value)| *value);
        values.chain(self.condition.as_ref().map(|condition| condition.expr))
    }
}
