//! The variables and temporary functions of a session, and the variables of a running script. Pure.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::future::Future;
use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_sql::resolver::{Variable, Variables};
use lake_engine_tables::catalog::SqlFunction;
use lake_syntax::ParseError;

use crate::statement::diagnostics;

tokio::task_local! {
    static LOCALS: LocalVariables;
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Routines {
    pub(crate) variables: Vec<Declaration>,
    /// By their names in lower case.
    pub(crate) functions: BTreeMap<String, SqlFunction>,
}

/// A variable with its type and default, as they were written.
#[derive(Debug, Clone)]
pub(crate) struct Declaration {
    pub(crate) variable: Variable,
    pub(crate) data_type: Option<String>,
    pub(crate) default: Option<String>,
}

/// The variables of the script whose statement the current task runs. They are not in the session, because its other statements
/// may run at the same time.
#[derive(Debug, Clone, Default)]
pub struct LocalVariables(pub(crate) Vec<Variable>);

impl LocalVariables {
    /// Those of the current task; none outside a script.
    pub fn current() -> Self {
        LOCALS.try_with(Self::clone).unwrap_or_default()
    }

    /// Runs `work` with these. What moves a statement to another task must take them along.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        LOCALS.scope(self, work)
    }
}

impl Routines {
    /// What a query sees.
    pub(crate) fn visible(&self, locals: &LocalVariables) -> Arc<Variables> {
        let session = self.variables.iter().map(|declaration| &declaration.variable);
        Arc::new(Variables(session.chain(&locals.0).cloned().collect()))
    }
}

impl From<Variable> for Declaration {
    fn from(variable: Variable) -> Self {
        Self { variable, data_type: None, default: None }
    }
}

/// Whether these parts before a name mean the session.
pub(crate) fn is_session_qualifier(qualifier: &[String]) -> bool {
    matches!(qualifier.join(".").to_lowercase().as_str(), "" | "session" | "system.session")
}

/// A mistake with Spark's name for it.
pub(crate) fn invalid(condition: &str, message: impl Display) -> EngineError {
    EngineError::invalid(ErrorCode::SqlPlan, format!("{message} [{condition}]"))
}

pub(crate) fn syntax(error: ParseError) -> EngineError {
    diagnostics::located(lake_job_sql::parser_error(error).into())
}
