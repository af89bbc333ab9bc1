//! Statements about variables and functions, and scripts. Pure.
//!
//! Expressions and statements within them stay text, because `IDENTIFIER(…)` has its value only when they run.

use crate::tree::{Function, Position};

/// A statement that reads or changes variables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VariableStatement<'t> {
    Declare {
        names: Vec<Vec<String>>,
        data_type: Option<&'t str>,
        default: Option<&'t str>,
        replaces: bool,
    },
    /// `SET VAR a = 1, b = DEFAULT`.
    Set(Vec<(Vec<String>, &'t str)>),
    /// `SET VAR (a, b) = (SELECT …)`.
    SetFromQuery {
        targets: Vec<Vec<String>>,
        query: &'t str,
    },
    Drop {
        name: Vec<String>,
        if_exists: bool,
    },
    /// An argument has its alias as its name, or that of the variable which it is.
    ExecuteImmediate {
        sql: &'t str,
        targets: Vec<Vec<String>>,
        arguments: Vec<(Option<String>, &'t str)>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FunctionStatement {
    Create(Box<CreateFunction>),
    Drop { name: Vec<String>, is_temporary: bool, if_exists: bool },
    Describe(Vec<String>),
    Show { has_builtin: bool, has_user: bool, schema: Option<String>, pattern: Option<String> },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CreateFunction {
    pub name: Vec<String>,
    pub is_temporary: bool,
    pub replaces: bool,
    pub if_not_exists: bool,

    pub function: Function,
}

/// A part of a script, with its place in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fragment<'t> {
    pub text: &'t str,
    pub start: Position,
}

/// Labels are in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScriptStatement<'t> {
    Single(Fragment<'t>),
    Block {
        label: Option<String>,
        handlers: Vec<Handler<'t>>,
        body: Vec<ScriptStatement<'t>>,
    },
    /// IF is a CASE without an operand.
    Case {
        operand: Option<Fragment<'t>>,
        branches: Vec<(Fragment<'t>, Vec<ScriptStatement<'t>>)>,
        otherwise: Vec<ScriptStatement<'t>>,
    },
    Loop {
        label: Option<String>,
        kind: LoopKind<'t>,
        body: Vec<ScriptStatement<'t>>,
    },
    Leave(String),
    Iterate(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoopKind<'t> {
    Endless,
    While(Fragment<'t>),
    RepeatUntil(Fragment<'t>),
    For { row: Option<String>, query: Fragment<'t> },
}

/// `DECLARE EXIT HANDLER FOR conditions action`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handler<'t> {
    pub conditions: Vec<HandlerCondition>,
    pub action: ScriptStatement<'t>,
}

/// Names and states are in upper case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HandlerCondition {
    Name(String),
    SqlState(String),
    NotFound,
    SqlException,
}
