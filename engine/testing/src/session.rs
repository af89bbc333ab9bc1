//! Sessions of plain DataFusion with Lake's configuration and memory pool, and none of its rules or functions.

use std::sync::Arc;

use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::session_state::SessionState;
use datafusion::prelude::{SessionConfig, SessionContext};
pub use lake_engine_base::config::{local_config, runtime};
use lake_engine_base::dialect::ExpressionPlanner;
use lake_engine_stores::Stores;

/// Builds a session whose scans and writes use `stores`.
pub fn session(config: SessionConfig, runtime: Arc<RuntimeEnv>, stores: Arc<Stores>) -> SessionContext {
    let planner = Arc::new(ExpressionPlanner(SessionState::create_logical_expr));
    SessionContext::new_with_config_rt(config.with_extension(stores).with_extension(planner), runtime)
}
