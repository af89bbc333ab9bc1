//! Cooperative cancellation of planning, which does not yield and so cannot be dropped. Edge: a task-local value.

use std::future::Future;
use std::sync::Arc;

use datafusion::error::Result;
use lake_proto::ErrorClass;

use crate::{EngineError, memory};

type Condition = Arc<dyn Fn() -> bool + Send + Sync>;

tokio::task_local! {
    /// Of the current scope and those around it.
    static CONDITIONS: Vec<Condition>;
}

/// Runs `work` so that its checkpoints fail once `is_cancelled` holds, or the condition of the caller's scope.
/// The condition must be cheap, and stay true.
pub fn scope<F: Future>(
    is_cancelled: impl Fn() -> bool + Send + Sync + 'static,
    work: F,
) -> impl Future<Output = F::Output> {
    let mut conditions = CONDITIONS.try_with(Vec::clone).unwrap_or_default();
    conditions.push(Arc::new(is_cancelled));
    CONDITIONS.scope(conditions, Box::pin(work))
}

/// Gives the caller's scope to work that will run in another task.
pub fn inherit<F: Future>(work: F) -> impl Future<Output = F::Output> {
    scope(|| false, work)
}

/// A place where planning may end.
///
/// # Errors
/// `cancelled` when its [`scope`] is; `resource/memory` when the query was ended for its memory.
pub fn checkpoint() -> Result<()> {
    if CONDITIONS.try_with(|conditions| conditions.iter().any(|is_cancelled| is_cancelled())).unwrap_or(false) {
        return Err(EngineError::new(ErrorClass::Cancelled, "query-cancelled", "planning was cancelled").into());
    }
    memory::check()
}
