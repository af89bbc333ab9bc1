//! What the resolver has while it works on one query, and its errors. Pure.

use std::collections::HashMap;
use std::fmt::Display;
use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::{Diagnostic, Location, Span, TableReference};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::{Expr, ExprSchemable, Subquery, TableSource};
use lake_engine_base::cancellation::checkpoint;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::plan_limits::{MAX_EXPRESSIONS, PlanSize, check_count, oversized_type};
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_unnest::shared_rows::SharedId;
use lake_syntax::{NodeId, Origin, PlanId, Position, Tree};

use super::columns::ColumnTable;
use super::ctes::CteScope;
use super::postgres_notes::PostgresNotes;
use super::provenance::Provenance;
use crate::postgres::is_postgres;
use crate::spark::SparkFlags;

pub(super) use super::relation::same_name;

const EXPRESSIONS_PER_MEMORY_CHECK: usize = 20_000;

pub(super) struct Resolver<'a> {
    pub(super) session: &'a SessionState,
    pub(super) tree: &'a Tree,
    pub(super) dialect: Dialect,
    pub(super) columns: ColumnTable,
    pub(super) tables: HashMap<TableReference, Arc<dyn TableSource>>,
    pub(super) ctes: CteScope,
    pub(super) repeated_frames: HashMap<PlanId, SharedId>,
    pub(super) provenance: Provenance,
    pub(super) postgres: PostgresNotes,
    pub(super) walk: Walk,
    /// The different subqueries so far.
    pub(super) subqueries: Vec<Subquery>,
}

/// Where the resolver is among the plans of the tree.
#[derive(Debug, Default)]
pub(super) struct Walk {
    pub(super) nesting: usize,
    /// The data frames above the node.
    pub(super) frame_depth: usize,
    /// How many plans were resolved.
    pub(super) nodes: usize,
    /// How many expressions were resolved or copied.
    expressions: usize,
    /// The expressions around the node.
    pub(super) expression_depth: usize,
}

/// The settings that decide what a tree means.
#[derive(Debug, Clone)]
pub(super) struct Dialect {
    pub(super) mode: EvalMode,
    pub(super) flags: SparkFlags,
    pub(super) time_zone: Arc<str>,
    pub(super) naming: Naming,
    /// Jobs and the expressions of tables are stored, and may rely on values for which Spark fails, such as 'n/a' beside a number.
    pub(super) is_lenient: bool,
}

/// What columns are called where a query does not say.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Naming {
    Spark,
    /// The tables that jobs write have these names: `column1` for VALUES, `id:1` for the second `id` of a subquery, and a column
    /// in the spelling of its table. They also keep a few types that are not Spark's, such as `float` for `sin` of one.
    Job,
    /// With PostgreSQL's rules for all else, too.
    Postgres,
}

impl Naming {
    /// `number` is from 1.
    pub(super) fn values_column(self, number: usize) -> String {
        match self {
            Self::Spark => format!("col{number}"),
            Self::Job | Self::Postgres => format!("column{number}"),
        }
    }
}

impl<'a> Resolver<'a> {
    pub(super) fn new(session: &'a SessionState, tree: &'a Tree) -> Self {
        let options = session.config_options();
        let dialect = Dialect {
            mode: EvalMode::from_config(session.config()),
            flags: session.config().get_extension::<SparkFlags>().as_deref().copied().unwrap_or_default(),
            time_zone: options.execution.time_zone.as_deref().unwrap_or("UTC").into(),
            naming: if is_postgres(session) { Naming::Postgres } else { Naming::Spark },
            is_lenient: true,
        };
        Self {
            session,
            tree,
            dialect,
            columns: ColumnTable::default(),
            tables: HashMap::new(),
            ctes: None,
            repeated_frames: HashMap::new(),
            provenance: Provenance::default(),
            postgres: PostgresNotes::default(),
            walk: Walk::default(),
            subqueries: Vec::new(),
        }
    }

    pub(super) fn is_postgres(&self) -> bool {
        self.dialect.naming == Naming::Postgres
    }

    /// PostgreSQL's parser has folded the names that are not quoted.
    pub(super) fn is_same_name(&self, one: &str, other: &str) -> bool {
        if self.is_postgres() { one == other } else { same_name(one, other) }
    }

    pub(super) fn field(&self, expr: &Expr) -> Result<FieldRef> {
        self.with_collation(expr.to_field(&self.columns)?.1, expr)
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

    /// The refusal of a query that passes a limit at this node.
    pub(super) fn too_large(&self, at: impl Into<NodeId>, message: String) -> DataFusionError {
        self.locate(at.into(), ErrorCode::SqlTooLarge.name(), message)
    }

    /// Counts new expressions, and ends a query that is too large or was cancelled.
    pub(super) fn count_expressions(&mut self, count: usize) -> Result<()> {
        if self.walk.expressions % EXPRESSIONS_PER_MEMORY_CHECK + count >= EXPRESSIONS_PER_MEMORY_CHECK {
            PlanSize { operators: 0, expressions: EXPRESSIONS_PER_MEMORY_CHECK }.ensure_room()?;
        }
        self.walk.expressions += count;
        check_count(self.walk.expressions, MAX_EXPRESSIONS, "expressions")?;
        if self.columns.has_oversized_type { Err(oversized_type()) } else { checkpoint() }
    }

    pub(super) fn locate(&self, at: NodeId, code: &str, message: String) -> DataFusionError {
        let location = |position: Position| Location { line: position.line, column: position.column };
        match self.tree.origin(at) {
            Origin::Unknown => EngineError::invalid(code, message).into(),
            Origin::CallSite(line) => EngineError::invalid(code, message).within(line).into(),
            Origin::Sql(span) => {
                let message = match self.provenance.frame_step.map(|step| self.tree.origin(step)) {
                    Some(Origin::CallSite(line)) => format!("{line}: {message}"),
                    _ => message,
                };
                let span = Span::new(location(span.start), location(span.end));
                let diagnostic = Diagnostic::new_error(message.clone(), Some(span));
                DataFusionError::from(EngineError::invalid(code, message)).with_diagnostic(diagnostic)
            }
        }
    }
}
