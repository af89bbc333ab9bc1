//! Sessions whose SQL is PostgreSQL's, and the way of its values into tables. Pure.
//!
//! The rules of the dialect are in `resolver/postgres`. A resolved plan has all its casts, so the session needs few rules.

mod storage;

use std::sync::{Arc, LazyLock};

use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_base::dialect::EvalMode;
use lake_engine_functions::{BY_SEED, Functions};

pub use lake_engine_pg_functions::functions;

pub use self::storage::{assign, declared_type, rounding_type_name, stored_columns, type_name, type_syntax};
use crate::spark::{OrderedRows, Sums, guard};

/// Among them are those that the shared parts of the resolver call: for a subquery with several rows, and a sample with a seed.
static SPARK_FUNCTIONS: LazyLock<Functions> = LazyLock::new(lake_engine_functions::all);

/// Marks the sessions whose SQL is PostgreSQL's.
#[derive(Debug)]
struct PostgresDialect;

/// The zone of the string constants in a view, which PostgreSQL reads when the view is created.
#[derive(Debug)]
pub struct LiteralZone(pub String);

pub fn is_postgres(state: &SessionState) -> bool {
    state.config().get_extension::<PostgresDialect>().is_some()
}

/// The session that `builder` begins with this configuration, but its SQL is PostgreSQL's.
pub fn session(
    config: SessionConfig,
    time_zone: Option<&str>,
    builder: impl FnOnce(SessionConfig) -> SessionStateBuilder,
) -> SessionContext {
    let config = config.set_str("datafusion.execution.time_zone", time_zone.unwrap_or("UTC"));
    let mut builder =
        builder(config.with_extension(Arc::new(PostgresDialect))).with_optimizer_rule(Arc::new(Sums(EvalMode::Ansi)));
    let failure = SPARK_FUNCTIONS.scalar.iter().filter(|function| function.name() == "spark_raise_error");
    builder.scalar_functions().get_or_insert_default().extend(failure.cloned());
    let seeded = SPARK_FUNCTIONS.window.iter().filter(|function| function.name().ends_with(BY_SEED));
    builder.window_functions().get_or_insert_default().extend(seeded.cloned());
    if let Some(analyzer) = builder.analyzer() {
        analyzer.add_function_rewrite(Arc::new(guard::Choices));
        analyzer.rules.insert(0, Arc::new(OrderedRows));
    }
    if let Some(optimizer) = builder.optimizer() {
        guard::add_after_filters(optimizer);
    }
    SessionContext::new_with_state(builder.build())
}
