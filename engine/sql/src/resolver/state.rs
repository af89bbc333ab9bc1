//! What the resolver has while it works on one query, and its errors. Pure.

use std::fmt::Display;
use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::{Diagnostic, Location, Span};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::{Expr, ExprSchemable};
use lake_engine_base::EngineError;
use lake_engine_base::dialect::EvalMode;
use lake_syntax::{NodeId, Origin, Position, Tree};

use super::columns::ColumnTable;

pub(super) struct Resolver<'a> {
    pub(super) session: &'a SessionState,
    pub(super) tree: &'a Tree,
    pub(super) dialect: Dialect,
    pub(super) columns: ColumnTable,
}

/// The settings that decide what a tree means.
#[derive(Debug, Clone)]
pub(super) struct Dialect {
    pub(super) mode: EvalMode,
    pub(super) time_zone: Arc<str>,
    /// Whether NULL comes first in ascending order.
    pub(super) nulls_are_least: bool,
}

/// Whether two names are the same, in any case.
pub(super) fn same_name(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other) || (!one.is_ascii() && one.to_lowercase() == other.to_lowercase())
}

impl Resolver<'_> {
    pub(super) fn field(&self, expr: &Expr) -> Result<FieldRef> {
        Ok(expr.to_field(&self.columns)?.1)
    }

    pub(super) fn data_type(&self, expr: &Expr) -> Result<DataType> {
        expr.get_type(&self.columns)
    }

    /// A mistake at a node. `condition` is Spark's name for it.
    pub(super) fn error(&self, at: impl Into<NodeId>, condition: &str, message: impl Display) -> DataFusionError {
        self.locate(at.into(), "sql-plan", format!("{message} [{condition}]"))
    }

    /// The refusal of a node. The message says what to write instead.
    pub(super) fn unsupported(&self, at: impl Into<NodeId>, message: impl Display) -> DataFusionError {
        self.locate(at.into(), "sql-unsupported", message.to_string())
    }

    pub(super) fn locate(&self, at: NodeId, code: &str, message: String) -> DataFusionError {
        let location = |position: Position| Location { line: position.line, column: position.column };
        match self.tree.origin(at) {
            Origin::Unknown => EngineError::invalid(code, message).into(),
            Origin::CallSite(line) => EngineError::invalid(code, message).within(line).into(),
            Origin::Sql(span) => {
                let span = Span::new(location(span.start), location(span.end));
                let diagnostic = Diagnostic::new_error(message.clone(), Some(span));
                DataFusionError::from(EngineError::invalid(code, message)).with_diagnostic(diagnostic)
            }
        }
    }
}
