//! Rows and functions of a client, which SQL of its session sees for a while. Edge.

use std::sync::Arc;

use datafusion::catalog::{MemorySchemaProvider, TableProvider};
use datafusion::common::TableReference;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::EngineError;
use lake_engine_sql::resolver::shadowing_name;
use lake_engine_warehouse::Session;
use lake_gateway_base::held::Held;
use lake_gateway_base::schemas::PUBLIC;
use lake_job::TableName;
use lake_syntax::Call;
use tokio_util::sync::DropGuard;

use super::{CachedFrame, Client};
use crate::python_function::{Function, Kind};

/// Rows of a client as a table of its session, or its function as one of SQL, while this lives.
pub(crate) struct Lent {
    session: Held<Session>,
    what: What,
}

/// What `spark.udf.register` has named.
pub(crate) struct NamedFunction {
    pub(crate) function: Function,
    /// The engine knows no aggregate in Python.
    pub(crate) _lent: Option<Lent>,
}

enum What {
    Table(TableReference),
    Function { name: String, _calls: DropGuard },
    Cached { _frame: Arc<CachedFrame> },
}

impl Client {
    /// Makes a table one that queries of this session see, until what is returned is dropped.
    ///
    /// # Errors
    /// `internal` when the session does not take it.
    pub(crate) fn lend(&self, name: &str, table: Arc<dyn TableProvider>) -> Result<Lent, EngineError> {
        let name = TableReference::full("datafusion", PUBLIC, name);
        self.session.context().register_table(name.clone(), table)?;
        Ok(Lent { session: self.session.clone(), what: What::Table(name) })
    }

    /// The same in the place of a table of the warehouse.
    ///
    /// # Errors
    /// As [`Self::lend`].
    pub(crate) fn lend_as(&self, name: &TableName, table: Arc<dyn TableProvider>) -> Result<Lent, EngineError> {
        let context = self.session.context();
        if let Some(catalog) = context.catalog("datafusion")
            && !name.schema.is_empty()
            && catalog.schema(&name.schema).is_none()
        {
            catalog.register_schema(&name.schema, Arc::new(MemorySchemaProvider::new()))?;
        }
        let schema = if name.schema.is_empty() { PUBLIC } else { name.schema.as_str() };
        let name = TableReference::full("datafusion", schema, name.table.as_str());
        context.register_table(name.clone(), table)?;
        Ok(Lent { session: self.session.clone(), what: What::Table(name) })
    }

    /// The registered function of a call that the engine cannot make by its name: an aggregate, one with named arguments, one that
    /// was replaced after the step `plan_id`, or one that hides a built-in, as it does before Spark 4.2.
    pub(crate) fn function_to_link(&self, call: &Call, plan_id: Option<i64>) -> Option<Function> {
        let function = self.registered_function(call, plan_id)?;
        let is_special = shadowing_name(&call.name).is_some()
            || plan_id.is_some_and(|id| self.replaced_functions.find(&call.name, id).is_some())
            || !call.named_arguments.is_empty()
            || function.kind == Kind::Total;
        is_special.then_some(function)
    }

    /// The registered function that a call in the step `plan_id` means.
    pub(crate) fn registered_function(&self, call: &Call, plan_id: Option<i64>) -> Option<Function> {
        if !call.qualifier.is_empty() || shadowing_name(&call.name).is_some() && !self.settings().is_before_4_2 {
            return None;
        }
        let current = self.named_functions().get(&call.name)?.function.clone();
        Some(plan_id.and_then(|id| self.replaced_functions.find(&call.name, id)).unwrap_or(current))
    }

    /// Keeps the query of a cached data frame, even after `unpersist()`, until what is returned is dropped.
    pub(crate) fn lend_cached(&self, frame: Arc<CachedFrame>) -> Lent {
        Lent { session: self.session.clone(), what: What::Cached { _frame: frame } }
    }

    /// Makes a function one that SQL of this session calls, until what is returned is dropped. `calls` ends those that run then.
    pub(crate) fn lend_function(&self, function: ScalarUDF, calls: DropGuard) -> Lent {
        let name = function.name().to_owned();
        self.session.add_function(function);
        Lent { session: self.session.clone(), what: What::Function { name, _calls: calls } }
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        match &self.what {
            What::Table(name) => {
                if let Err(error) = self.session.context().deregister_table(name.clone()) {
                    tracing::warn!("rows of a client stay in memory until its session ends: {error}");
                }
            }
            What::Function { name, .. } => self.session.remove_function(name),
            What::Cached { .. } => {}
        }
    }
}
