//! The only builder of sessions: settings for plans that can be cut into tasks, memory, spill directory, stores. Edge.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ballista_core::config::BallistaConfig;
use ballista_core::extension::{SessionConfigExt, SessionConfigHelperExt};
use ballista_core::registry::BallistaFunctionRegistry;
use ballista_core::serde::protobuf::KeyValuePair;
use chrono::{DateTime, Utc};
use datafusion::execution::TaskContext;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::optimizer::Analyzer;
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_job::Language;
use lake_proto::{QueryId, v1};

use crate::column_cache::ColumnCache;
use crate::moment::Moment;
use crate::right_answers::float_extremes::FloatExtremes;
use crate::right_answers::null_xor::NullXor;
use crate::right_answers::padded_constants::PaddedConstants;
use crate::right_answers::peer_frames::PeerFrames;
use crate::right_answers::short_times::ShortTimes;
use crate::right_answers::struct_fields::StructFields;
use crate::right_answers::unique_keys::{self, KeylessTables};
use crate::right_answers::window_calls::WindowCalls;
use crate::right_answers::window_frames::WindowFrames;
use crate::right_answers::written_decimals::WrittenDecimals;
use crate::right_answers::{chance_rows, lossy_casts, null_safe_joins, summed_sums, zoned_times};
use crate::spark::{self, Correlated, CountedSets, MarkedRows};
use crate::speed::cheap_conditions::CheapConditions;
use crate::speed::early_keys::EarlyKeys;
use crate::speed::early_semi_joins::EarlySemiJoins;
use crate::speed::plain_comparisons::PlainComparisons;
use crate::speed::plain_not_in::PlainNotIn;
use crate::speed::plain_text::PlainText;
use crate::speed::short_decimals::ShortDecimals;
use crate::speed::text_decimal::TextDecimals;
use crate::speed::whole_batches::WholeBatches;
use crate::stores::Stores;
use crate::switches::Switches;
use crate::{Result, models};

/// Spill files that one merge reads at once; more of them are merged in several passes. Each has a reader with buffers
/// of its own.
const SPILL_MERGE_FAN_IN: usize = 16;
/// A join whose integer keys lie within so many values finds them in an array, however few they are. That is several times
/// as fast as a hash table. The array takes four bytes for each value, which cannot spill.
const ARRAY_KEYS: usize = 2 << 20;

/// Settings for plans that run on the cluster: everything Ballista's stages need, with hash joins (a build side that
/// fits a task's memory) and no compression of shuffle files.
pub fn cluster_config(cores: usize) -> SessionConfig {
    with_stages(with_defaults(SessionConfig::new_with_ballista(), cores))
}

/// The session, in which plans for `cores` of the cluster are made. What else it has stays.
pub(crate) fn for_cluster(session: &SessionContext, cores: usize) -> SessionContext {
    let mut state = session.state();
    let config = state.config().clone().upgrade_for_ballista().with_target_partitions(cores.max(1));
    *state.config_mut() = with_stages(config);
    SessionContext::new_with_state(state)
}

/// Whether plans that are made with these settings run on the cluster.
pub(crate) fn is_for_cluster(config: &SessionConfig) -> bool {
    config.options().extensions.get::<BallistaConfig>().is_some()
}

/// How Ballista's stages run here.
fn with_stages(config: SessionConfig) -> SessionConfig {
    config
        .set_str("ballista.planner.adaptive.enabled", "false")
        .set_str("ballista.shuffle.compression.codec", "none")
        .set_str("ballista.shuffle.sort_based.batch_size", "65536")
        // Retries inside the reader would hold a core for seconds before a lost worker is noticed.
        .set_str("ballista.client.io_retries_times", "1")
        .set_str("ballista.client.io_retry_wait_time_ms", "200")
        .set_bool("datafusion.optimizer.prefer_hash_join", true)
}

/// Settings for plans that run in this process.
pub fn local_config(cores: usize) -> SessionConfig {
    with_defaults(SessionConfig::new(), cores)
}

/// What holds wherever a plan runs.
fn with_defaults(config: SessionConfig, cores: usize) -> SessionConfig {
    config
        .with_option_extension(Switches::default())
        .with_target_partitions(cores.max(1))
        .with_information_schema(false)
        .set_usize("datafusion.execution.perfect_hash_join_small_build_threshold", ARRAY_KEYS)
        // Without one, `TIMESTAMP WITH TIME ZONE` would be a wall-clock time.
        .set_str("datafusion.execution.time_zone", "UTC")
        // So that an error in a query has its place.
        .set_bool("datafusion.sql_parser.collect_spans", true)
        // `x IS TRUE` and its like are never NULL, but the physical plan says that they may be if `x` may. The check takes that
        // for a bug below every aggregate. Aggregates are built from the physical columns, so the difference does no harm.
        .set_bool("datafusion.execution.skip_physical_aggregate_schema_check", true)
        // The rule that moves `s.field` towards the scan drops what a subquery computes under the name of its input, as in
        // `k + 1 AS k`, and mixes up the columns of a union.
        .set_bool("datafusion.optimizer.enable_leaf_expression_pushdown", false)
}

/// `config` with the settings of a query as they travelled.
pub fn with_settings(config: SessionConfig, settings: &[v1::Setting]) -> SessionConfig {
    let pair = |setting: &v1::Setting| KeyValuePair { key: setting.key.clone(), value: Some(setting.value.clone()) };
    config.update_from_key_value_pair(&settings.iter().map(pair).collect::<Vec<_>>())
}

/// What a plan of the cluster is decoded with and run in: `task` is the attempt that runs it, none where it is only
/// planned.
pub fn task_context(
    task: Option<String>,
    query: &QueryId,
    config: SessionConfig,
    functions: &BallistaFunctionRegistry,
    runtime: Arc<RuntimeEnv>,
) -> TaskContext {
    TaskContext::new(
        task,
        query.to_string(),
        config,
        functions.scalar_functions.clone(),
        functions.higher_order_functions.clone(),
        functions.aggregate_functions.clone(),
        functions.window_functions.clone(),
        runtime,
    )
}

/// What work in this process may use.
#[derive(Debug, Clone)]
pub struct Resources {
    /// Cores.
    pub cores: usize,
    /// Memory of queries, in bytes; beyond it they spill.
    pub memory_bytes: usize,
    /// Where they spill to.
    pub spill_directory: PathBuf,
}

/// Memory and spill space that all tasks of a process share. The directory is made when it is not there.
///
/// # Errors
/// `internal` when the environment cannot be built; that of the directory.
pub fn runtime(memory_bytes: usize, spill_directory: &Path) -> Result<Arc<RuntimeEnv>> {
    std::fs::create_dir_all(spill_directory)?;
    let disk = DiskManagerBuilder::default()
        .with_mode(DiskManagerMode::Directories(vec![spill_directory.to_owned()]))
        .with_max_spill_merge_fan_in(SPILL_MERGE_FAN_IN);
    let runtime = RuntimeEnvBuilder::new()
        .with_memory_pool(Arc::new(ColumnCache::new(memory_bytes)))
        .with_disk_manager_builder(disk)
        .build_arc()?;
    Ok(runtime)
}

/// A session to look at something: `now()` in it is this moment. Sessions of a run are of [`session_at`].
pub fn session(config: SessionConfig, runtime: Arc<RuntimeEnv>, stores: Arc<Stores>) -> SessionContext {
    session_at(config, runtime, stores, Utc::now())
}

/// Builds a session and drops it. The first one of a process makes the functions that all share and brings their code into
/// memory, which a process that is waiting for something else can have done by then. Blocks its thread.
pub fn warm_up() {
    drop(session(cluster_config(1), Arc::new(RuntimeEnv::default()), Arc::new(Stores::default())));
}

/// A session for planning and, in local mode, running, in which `now()` and its like give `moment` in every query.
pub fn session_at(
    config: SessionConfig,
    runtime: Arc<RuntimeEnv>,
    stores: Arc<Stores>,
    moment: DateTime<Utc>,
) -> SessionContext {
    SessionContext::new_with_state(builder(config, runtime, stores, moment).build())
}

/// A session whose SQL is in `language`, with times in `time_zone`, in which `now()` gives `moment`.
///
/// # Errors
/// `invalid-job` when there is no such time zone.
pub fn session_in(
    language: Language,
    time_zone: Option<&str>,
    config: SessionConfig,
    runtime: Arc<RuntimeEnv>,
    stores: Arc<Stores>,
    moment: DateTime<Utc>,
) -> crate::Result<SessionContext> {
    match language {
        Language::DataFusion => Ok(session_at(config, runtime, stores, moment)),
        Language::Spark => spark_at(config, runtime, stores, moment, time_zone),
    }
}

/// A session as [`session_at`] has it, but its SQL is Spark's, and times without a zone are in `time_zone`.
///
/// # Errors
/// `invalid-job` when there is no such zone.
pub(crate) fn spark_at(
    config: SessionConfig,
    runtime: Arc<RuntimeEnv>,
    stores: Arc<Stores>,
    moment: DateTime<Utc>,
    time_zone: Option<&str>,
) -> crate::Result<SessionContext> {
    spark::session_of(config, time_zone, |config| builder(config, runtime, stores, moment))
}

/// What a session of [`session_at`] is made of, for those that have more.
pub(crate) fn builder(
    config: SessionConfig,
    runtime: Arc<RuntimeEnv>,
    stores: Arc<Stores>,
    moment: DateTime<Utc>,
) -> SessionStateBuilder {
    let mut analyzer = Analyzer::new();
    analyzer.rules.insert(0, Arc::new(Correlated));
    // First, so that the rules after it coerce types as they are.
    analyzer.rules.insert(0, Arc::new(PlainText));
    analyzer.add_function_rewrite(Arc::new(Moment(moment)));
    analyzer.add_function_rewrite(Arc::new(WindowCalls));
    analyzer.add_function_rewrite(Arc::new(PeerFrames));
    analyzer.add_function_rewrite(Arc::new(StructFields));
    analyzer.rules.push(Arc::new(ApplyFunctionRewrites::new(vec![Arc::new(ShortTimes), Arc::new(WrittenDecimals)])));
    let mut physical_rules = crate::dynamic_filters::guarded(crate::join_order::rules());
    physical_rules.insert(0, Arc::new(PaddedConstants));
    let mut builder = SessionStateBuilder::new()
        .with_config(config.with_extension(stores))
        .with_runtime_env(runtime)
        .with_default_features()
        .with_optimizer_rule(Arc::new(TextDecimals))
        .with_optimizer_rule(Arc::new(EarlySemiJoins))
        .with_optimizer_rule(Arc::new(PlainNotIn))
        .with_optimizer_rule(Arc::new(CheapConditions))
        .with_optimizer_rule(Arc::new(ShortDecimals))
        .with_optimizer_rule(Arc::new(FloatExtremes))
        .with_optimizer_rule(Arc::new(WindowFrames))
        .with_physical_optimizer_rules(physical_rules)
        .with_physical_optimizer_rule(Arc::new(EarlyKeys::default()))
        .with_physical_optimizer_rule(Arc::new(PlainComparisons))
        .with_physical_optimizer_rule(Arc::new(WholeBatches));
    let functions = builder.scalar_functions().get_or_insert_default();
    functions.extend(zoned_times::functions().into_iter().chain([models::unanswered()]));
    builder.aggregate_functions().get_or_insert_default().extend(models::drifts());
    builder.relation_planners().get_or_insert_default().insert(0, Arc::new(KeylessTables));
    builder.relation_planners().get_or_insert_default().push(Arc::new(CountedSets(Language::DataFusion)));
    *builder.analyzer() = Some(analyzer);
    let mut optimizer = lossy_casts::optimizer();
    spark::keep_late_conditions(&mut optimizer);
    null_safe_joins::guard(&mut optimizer);
    summed_sums::guard(&mut optimizer);
    chance_rows::guard(&mut optimizer);
    unique_keys::guard(&mut optimizer);
    optimizer.rules.insert(0, Arc::new(NullXor));
    optimizer.rules.insert(0, Arc::new(MarkedRows(Language::DataFusion)));
    *builder.optimizer() = Some(optimizer);
    builder
}

/// The session's state for what is simplified without being analyzed, with the same `moment` as [`session_at`].
pub fn state_at(session: &SessionContext, moment: DateTime<Utc>) -> SessionState {
    let mut state = session.state();
    state.execution_props_mut().query_execution_start_time = Some(moment);
    state
}
