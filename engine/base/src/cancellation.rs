//! Cooperative cancellation of planning, which does not yield and so cannot be dropped. Edge: a task-local value.

use std::cell::Cell;
use std::future::Future;
use std::sync::Arc;

use datafusion::error::Result;
use lake_proto::ErrorClass;

use crate::EngineError;
use crate::memory::ensure_room;

/// A statement with fewer checkpoints is small, and must not fail for the memory that others hold.
const SMALL_STATEMENT_CHECKPOINTS: usize = 50_000;
const CHECKPOINTS_PER_MEMORY_CHECK: usize = 1_024;
/// What planning may allocate until memory is checked again.
const BYTES_PER_MEMORY_CHECK: usize = 4 << 20;

tokio::task_local! {
    static SCOPE: Scope;
}

struct Scope {
    /// Those of the enclosing scopes, too.
    conditions: Vec<Arc<dyn Fn() -> bool + Send + Sync>>,
    checkpoints: Cell<usize>,
}

/// Runs `work` so that its checkpoints fail once `is_cancelled` holds, or the condition of the caller's scope.
/// The condition must be cheap, and stay true.
pub fn scope<F: Future>(
    is_cancelled: impl Fn() -> bool + Send + Sync + 'static,
    work: F,
) -> impl Future<Output = F::Output> {
    let mut conditions = SCOPE.try_with(|scope| scope.conditions.clone()).unwrap_or_default();
    conditions.push(Arc::new(is_cancelled));
    SCOPE.scope(Scope { conditions, checkpoints: Cell::new(0) }, Box::pin(work))
}

/// Gives the caller's scope to work that will run in another task.
pub fn inherit<F: Future>(work: F) -> impl Future<Output = F::Output> {
    scope(|| false, work)
}

/// A place where planning may end. Outside of a [`scope`] it never does.
///
/// # Errors
/// `cancelled`; `resource/memory` when a large statement finds the memory of the process used up.
pub fn checkpoint() -> Result<()> {
    SCOPE.try_with(Scope::check).unwrap_or(Ok(()))
}

impl Scope {
    fn check(&self) -> Result<()> {
        if self.conditions.iter().any(|is_cancelled| is_cancelled()) {
            return Err(EngineError::new(ErrorClass::Cancelled, "query-cancelled", "planning was cancelled").into());
        }
        let passed = self.checkpoints.replace(self.checkpoints.get() + 1);
        if passed > SMALL_STATEMENT_CHECKPOINTS && passed.is_multiple_of(CHECKPOINTS_PER_MEMORY_CHECK) {
            ensure_room(BYTES_PER_MEMORY_CHECK, "the plan of the query")?;
        }
        Ok(())
    }
}
