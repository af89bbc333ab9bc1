//! Spark's functions by the names that SQL has for them, for plans that call them without being asked. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ScalarUDF};

#[derive(Debug, Clone)]
pub(super) struct Known(Arc<BTreeMap<String, Arc<ScalarUDF>>>);

impl Known {
    pub(super) fn new(functions: &[Arc<ScalarUDF>]) -> Self {
        let mut known = BTreeMap::new();
        for function in functions {
            known.extend(function.aliases().iter().map(|name| (name.clone(), function.clone())));
        }
        Self(Arc::new(known))
    }

    /// The call of a function.
    ///
    /// # Errors
    /// `internal` when there is none of this name.
    pub(super) fn call(&self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        match self.0.get(name) {
            Some(function) => Ok(function.call(arguments)),
            None => internal_err!("there is no function {name}"),
        }
    }
}
