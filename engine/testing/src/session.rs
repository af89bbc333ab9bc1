//! Sessions of plain DataFusion with Lake's configuration and memory pool. Of our rules they have only that for casts, without
//! which scans get wrong conditions.

use std::sync::Arc;

use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::prelude::{SessionConfig, SessionContext};
pub use lake_engine_base::config::{local_config, runtime};
use lake_engine_base::dialect::ExpressionPlanner;
use lake_engine_optimizer::workarounds::lossy_casts;
pub use lake_engine_optimizer::workarounds::window_calls::WindowCalls;
use lake_engine_stores::Stores;

/// Builds a session whose scans and writes use `stores`.
pub fn session(config: SessionConfig, runtime: Arc<RuntimeEnv>, stores: Arc<Stores>) -> SessionContext {
    let planner = Arc::new(ExpressionPlanner(SessionState::create_logical_expr));
    let mut builder = SessionStateBuilder::new()
        .with_config(config.with_extension(stores).with_extension(planner))
        .with_runtime_env(runtime)
        .with_default_features();
    *builder.optimizer() = Some(lossy_casts::optimizer());
    SessionContext::new_with_state(builder.build())
}
