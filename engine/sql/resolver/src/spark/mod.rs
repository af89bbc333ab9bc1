//! Sessions whose SQL is Spark's, and the rules that they apply to resolved plans. Pure.
//!
//! `casts` makes of a cast what it is in Spark, and `totals` of a sum or an average. `sessions` finds the groups of
//! `session_window`, and `sliding` those of windows that overlap. `ordered_rows` gives `first` and `last` the order of a subquery.
//! `guard` keeps what may fail behind its condition, and `lambda_places` mends what the optimizer does to lambda functions.
//! `arithmetic` has the functions that no one calls by name, and `known` finds the others. `nans` gives every NaN the same bits.
//! `time_zones` gives a part of a plan a zone of its own.
//!
//! Never here: names of columns, job.toml, stores, where a plan runs.

mod arithmetic;
mod casts;
pub(crate) mod guard;
mod known;
mod lambda_places;
mod nans;
mod ordered_rows;
mod reordered_structs;
mod sessions;
mod sliding;
mod time_zones;
mod totals;

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::timezone::Tz;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_base::dialect::{EvalMode, Spoken};
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_functions::{self as functions, string_casts};

pub(crate) use self::arithmetic::{Operation, flatten_sums};
pub use self::guard::may_fail;
pub(crate) use self::nans::{NAME as NORMALIZE_NAN, normalize_aggregate};
pub(crate) use self::ordered_rows::OrderedRows;
pub use self::ordered_rows::with_sort_keys;
pub use self::reordered_structs::has_reordered_structs;
pub(crate) use self::reordered_structs::is_reordered;
pub use self::sessions::FUNCTION as SESSION_WINDOW;
pub use self::sliding::FUNCTION as WINDOW;
pub(crate) use self::sliding::is_sliding;
pub(crate) use self::time_zones::bind_time_zone;
pub(crate) use self::totals::{Sums, with_checked_sums};

/// The zone of jobs that name none.
const DEFAULT_ZONE: &str = "UTC";

/// The settings of Spark that change what a tree means, as an extension of a session's configuration.
#[derive(Debug, Clone, Copy, Default)]
pub struct SparkFlags {
    pub(crate) retains_fraction_digits: bool,
    pub(crate) keeps_json_nulls: bool,
    pub(crate) replaces_malformed: bool,
    pub(crate) has_spark_3_names: bool,
}

impl SparkFlags {
    pub const RETAIN_FRACTION_DIGITS: &str = "spark.sql.legacy.decimal.retainFractionDigitsOnTruncate";
    /// Whether `encode` and `decode` replace what a charset lacks.
    pub const REPLACE_MALFORMED: &str = "spark.sql.legacy.codingErrorAction";
    /// Spark has no such setting. A gateway adds it for the clients of Spark 3, whose results have other names.
    pub const SPARK_3_CLIENT: &str = "spark.lake.spark3Client";
    const IGNORE_JSON_NULLS: &str = "spark.sql.jsonGenerator.ignoreNullFields";

    /// A setting that is missing has the default of Spark 4.
    pub fn from_settings(settings: &BTreeMap<String, String>) -> Self {
        let is = |key: &str, word: &str| settings.get(key).is_some_and(|value| value.trim().eq_ignore_ascii_case(word));
        Self {
            retains_fraction_digits: is(Self::RETAIN_FRACTION_DIGITS, "true"),
            keeps_json_nulls: is(Self::IGNORE_JSON_NULLS, "false"),
            replaces_malformed: is(Self::REPLACE_MALFORMED, "true"),
            has_spark_3_names: is(Self::SPARK_3_CLIENT, "true"),
        }
    }
}

/// The session that `builder` begins with this configuration, but its SQL is Spark's, and times without a zone are in `time_zone`.
/// It has the [`EvalMode`] of the configuration.
///
/// # Errors
/// `invalid-job` when there is no such zone.
pub fn session_of(
    config: SessionConfig,
    time_zone: Option<&str>,
    builder: impl FnOnce(SessionConfig) -> SessionStateBuilder,
) -> lake_engine_base::Result<SessionContext> {
    let time_zone = time_zone.unwrap_or(DEFAULT_ZONE);
    if time_zone.parse::<Tz>().is_err() {
        let message = format!("there is no time zone '{time_zone}': write one such as Europe/Berlin");
        return Err(EngineError::invalid(ErrorCode::TimeZone, message).within("job.time_zone"));
    }
    let mode = EvalMode::from_config(&config);
    let config = config.set_str("datafusion.execution.time_zone", time_zone).with_extension(Arc::new(Spoken));
    let mut builder = builder(config)
        .with_optimizer_rule(Arc::new(Sums(mode)))
        .with_optimizer_rule(Arc::new(functions::SharedCalls))
        .with_physical_optimizer_rule(Arc::new(lambda_places::LambdaPlaces));
    let functions = functions::all();
    let known = known::Known::new(&functions.scalar);
    if let Some(analyzer) = builder.analyzer() {
        let is_utc = time_zone == DEFAULT_ZONE;
        analyzer.add_function_rewrite(Arc::new(casts::Casts { functions: known.clone() }));
        analyzer.add_function_rewrite(Arc::new(guard::Choices));
        analyzer.add_function_rewrite(Arc::new(string_casts::Texts));
        analyzer.add_function_rewrite(Arc::new(totals::Averages));
        analyzer.add_function_rewrite(Arc::new(nans::Nans));
        analyzer.rules.insert(0, Arc::new(ordered_rows::OrderedRows));
        analyzer.rules.insert(0, Arc::new(sessions::Sessions));
        analyzer.rules.insert(0, Arc::new(sliding::SlidingWindows));
        // For what was cast where types were coerced.
        let conversions = Arc::new(casts::Conversions { functions: known, is_utc });
        analyzer.rules.push(Arc::new(ApplyFunctionRewrites::new(vec![Arc::new(string_casts::Texts), conversions])));
    }
    if let Some(optimizer) = builder.optimizer() {
        guard::add_after_filters(optimizer);
    }
    functions.add_to(&mut builder);
    Ok(SessionContext::new_with_state(builder.build()))
}

/// The functions that plans of these sessions call; every process that decodes plans must know them.
pub fn planned_functions() -> functions::Functions {
    let mut functions = functions::all();
    functions.scalar.extend(arithmetic::all());
    functions.scalar.extend(functions::legacy::all());
    functions.scalar.push(nans::function());
    functions.scalar.push(string_casts::function());
    functions.scalar.push(functions::sliding_windows());
    functions.aggregate.extend(totals::all());
    functions
}
