//! The only builder of sessions: their rules, functions and stores. Edge.

use std::path::PathBuf;
use std::sync::Arc;

use ballista_core::extension::SessionConfigHelperExt;
use ballista_core::registry::BallistaFunctionRegistry;
use ballista_core::serde::protobuf::KeyValuePair;
use chrono::{DateTime, Utc};
use datafusion::common::DFSchema;
use datafusion::execution::TaskContext;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::Expr;
use datafusion::optimizer::Analyzer;
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use datafusion::prelude::{SessionConfig, SessionContext};
pub use lake_engine_base::config::{cluster_config, for_cluster, is_for_cluster, local_config, runtime};
use lake_engine_base::dialect::{EvalMode, ExpressionPlanner, SparkExpressionPlanner};
use lake_engine_base::distinct_strings::per_distinct_string;
use lake_engine_base::large_values;
use lake_engine_base::moment::Moment;
use lake_engine_delta::UsedFields;
use lake_engine_delta::scan::char_comparisons::CharComparisons;
use lake_engine_kafka::spark::avro_functions;
use lake_engine_models as models;
use lake_engine_optimizer::clock_changes;
use lake_engine_optimizer::rules::early_keys::EarlyKeys;
use lake_engine_optimizer::rules::plain_text::PlainText;
use lake_engine_optimizer::rules::short_decimals::ShortDecimals;
use lake_engine_optimizer::rules::text_decimal::TextDecimals;
use lake_engine_optimizer::rules::whole_batches::WholeBatches;
use lake_engine_optimizer::workarounds::computed_keys::ComputedKeys;
use lake_engine_optimizer::workarounds::distinct_aggregates::DistinctAggregates;
use lake_engine_optimizer::workarounds::distinct_limits::DistinctLimits;
use lake_engine_optimizer::workarounds::empty_sorts::EmptySorts;
use lake_engine_optimizer::workarounds::filter_constants::FilterConstants;
use lake_engine_optimizer::workarounds::float_extremes::FloatExtremes;
use lake_engine_optimizer::workarounds::null_xor::NullXor;
use lake_engine_optimizer::workarounds::ordered_aggregates::OrderedAggregates;
use lake_engine_optimizer::workarounds::padded_constants::PaddedConstants;
use lake_engine_optimizer::workarounds::peer_frames::PeerFrames;
use lake_engine_optimizer::workarounds::short_times::ShortTimes;
use lake_engine_optimizer::workarounds::sorted_grouping_sets::SortedGroupingSets;
use lake_engine_optimizer::workarounds::struct_fields::StructFields;
use lake_engine_optimizer::workarounds::unique_keys::{self, KeylessTables};
use lake_engine_optimizer::workarounds::unique_orderings::UniqueOrderings;
use lake_engine_optimizer::workarounds::unordered_calls::UnorderedCalls;
use lake_engine_optimizer::workarounds::window_calls::WindowCalls;
use lake_engine_optimizer::workarounds::window_frames::WindowFrames;
use lake_engine_optimizer::workarounds::written_decimals::WrittenDecimals;
use lake_engine_optimizer::workarounds::{
    chance_rows, join_orderings, late_conditions, lossy_casts, merge_join_filters, null_safe_joins, shadowed_columns,
    sorted_offsets, sorted_unions, summed_sums, zoned_times,
};
use lake_engine_sql::long_chains::GroupConjuncts;
use lake_engine_sql::{overflow, postgres, replace_statistic, spark, spark_sql};
use lake_engine_stores::Stores;
use lake_engine_version1::{Correlated, CountedSets, LongUnions, MarkedRows, NestedCoalesce};
use lake_job::Language;
use lake_proto::{QueryId, v1};

pub use crate::worker_cores::{for_workers, has_same_cores};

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
) -> lake_engine_base::Result<SessionContext> {
    match language {
        Language::Postgres => {
            Ok(postgres::session(config, time_zone, |config| builder(config, runtime, stores, moment)))
        }
        Language::DataFusion => Ok(SessionContext::new_with_state(
            clock_changes::resolved(overflow::wrapping(builder(config, runtime, stores, moment))).build(),
        )),
        Language::Spark => spark_at(config, runtime, stores, moment, time_zone),
    }
}

/// A session as [`session_at`] has it, but its SQL is Spark's, and times without a zone are in `time_zone`.
///
/// # Errors
/// `invalid-job` when there is no such zone.
pub fn spark_at(
    config: SessionConfig,
    runtime: Arc<RuntimeEnv>,
    stores: Arc<Stores>,
    moment: DateTime<Utc>,
    time_zone: Option<&str>,
) -> lake_engine_base::Result<SessionContext> {
    spark::session_of(config, time_zone, |config| {
        let mut builder = builder(config, runtime, stores, moment);
        if let Some(analyzer) = builder.analyzer() {
            analyzer.rules.insert(0, Arc::new(CharComparisons { view_plan: |_| None }));
        }
        builder.scalar_functions().get_or_insert_default().extend(avro_functions().map(Arc::new));
        builder
    })
}

/// What a session of [`session_at`] is made of, for those that have more.
pub fn builder(
    config: SessionConfig,
    runtime: Arc<RuntimeEnv>,
    stores: Arc<Stores>,
    moment: DateTime<Utc>,
) -> SessionStateBuilder {
    let mut analyzer = Analyzer::new();
    let coercion = analyzer.rules.iter().position(|rule| rule.name() == "type_coercion").unwrap_or_default();
    analyzer.rules.insert(coercion, Arc::new(LongUnions));
    analyzer.rules.insert(0, Arc::new(Correlated));
    // First, so that the rules after it coerce types as they are.
    analyzer.rules.insert(0, Arc::new(PlainText));
    analyzer.add_function_rewrite(Arc::new(Moment(moment)));
    analyzer.add_function_rewrite(Arc::new(WindowCalls));
    analyzer.add_function_rewrite(Arc::new(PeerFrames));
    analyzer.add_function_rewrite(Arc::new(OrderedAggregates));
    analyzer.add_function_rewrite(Arc::new(StructFields));
    analyzer.rules.push(Arc::new(ApplyFunctionRewrites::new(vec![
        Arc::new(ShortTimes),
        Arc::new(WrittenDecimals),
        Arc::new(NestedCoalesce { may_fail: lake_engine_sql::spark::may_fail }),
        Arc::new(UnorderedCalls),
    ])));
    let mut physical_rules = lake_engine_optimizer::workarounds::dynamic_filters::guarded(crate::join_order::rules());
    physical_rules.insert(0, Arc::new(UniqueOrderings));
    physical_rules.insert(0, Arc::new(PaddedConstants));
    physical_rules.insert(0, Arc::new(SortedGroupingSets));
    physical_rules.insert(0, Arc::new(FilterConstants));
    physical_rules.push(Arc::new(DistinctLimits));
    physical_rules.push(Arc::new(crate::python_filters::PythonFilters));
    sorted_offsets::guard(&mut physical_rules);
    join_orderings::guard(&mut physical_rules);
    sorted_unions::guard(&mut physical_rules);
    merge_join_filters::guard(&mut physical_rules);
    let config = config.with_extension(Arc::new(SparkExpressionPlanner(spark_expression)));
    let mut builder = SessionStateBuilder::new()
        .with_config(config.with_extension(stores).with_extension(Arc::new(ExpressionPlanner(spark_sql::expression))))
        .with_runtime_env(runtime)
        .with_default_features()
        .with_optimizer_rule(Arc::new(DistinctAggregates))
        .with_optimizer_rule(Arc::new(TextDecimals))
        .with_optimizer_rule(Arc::new(ShortDecimals))
        .with_optimizer_rule(Arc::new(FloatExtremes))
        .with_optimizer_rule(Arc::new(WindowFrames))
        .with_optimizer_rule(Arc::new(ComputedKeys))
        .with_physical_optimizer_rules(physical_rules)
        .with_physical_optimizer_rule(Arc::new(EarlyKeys::default()))
        .with_physical_optimizer_rule(Arc::new(UsedFields))
        .with_physical_optimizer_rule(Arc::new(WholeBatches));
    let functions = builder.scalar_functions().get_or_insert_default();
    *functions = std::mem::take(functions).into_iter().map(large_values::reserving).map(per_distinct_string).collect();
    functions.extend(zoned_times::functions().into_iter().chain([models::unanswered()]));
    functions.extend(models::mllib::scalar_functions());
    let aggregates = builder.aggregate_functions().get_or_insert_default();
    *aggregates = std::mem::take(aggregates).into_iter().map(replace_statistic).collect();
    aggregates.extend(models::drifts());
    aggregates.push(models::mllib::aggregate_function());
    builder.relation_planners().get_or_insert_default().insert(0, Arc::new(KeylessTables));
    builder.relation_planners().get_or_insert_default().push(Arc::new(CountedSets));
    builder.relation_planners().get_or_insert_default().push(Arc::new(LongUnions));
    *builder.analyzer() = Some(analyzer);
    let mut optimizer = lossy_casts::optimizer();
    late_conditions::guard(&mut optimizer);
    null_safe_joins::guard(&mut optimizer);
    summed_sums::guard(&mut optimizer);
    chance_rows::guard(&mut optimizer);
    unique_keys::guard(&mut optimizer);
    shadowed_columns::guard(&mut optimizer);
    optimizer.rules.push(Arc::new(EmptySorts));
    optimizer.rules.insert(0, Arc::new(NullXor));
    optimizer.rules.insert(0, Arc::new(MarkedRows));
    optimizer.rules.insert(0, Arc::new(GroupConjuncts));
    *builder.optimizer() = Some(optimizer);
    crate::checkpoints::install(&mut builder);
    builder
}

/// The session's state for what is simplified without being analyzed, with the same `moment` as [`session_at`].
pub fn state_at(session: &SessionContext, moment: DateTime<Utc>) -> SessionState {
    let mut state = session.state();
    state.execution_props_mut().query_execution_start_time = Some(moment);
    state
}

/// Plans Spark's SQL for a session of version 1: in UTC and with ANSI mode off, so that an invalid value is NULL.
fn spark_expression(state: &SessionState, sql: &str, schema: &DFSchema) -> datafusion::error::Result<Expr> {
    let moment = state.config().get_extension::<Moment>().map(|moment| moment.0);
    let moment = moment.or(state.execution_props().query_execution_start_time).unwrap_or_else(Utc::now);
    let config = EvalMode::Legacy.configure(local_config(1));
    let spark = spark_at(config, Arc::clone(state.runtime_env()), Arc::default(), moment, None)?;
    spark_sql::expression(&state_at(&spark, moment), sql, schema)
}
