//! From a driver's request to stages: decode, choose, cut. Pure but for the time it takes; runs on planning threads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ballista_core::JobId;
use ballista_core::execution_plans::UnresolvedShuffleExec;
use ballista_core::extension::SessionConfigExt;
use ballista_core::registry::BallistaFunctionRegistry;
use ballista_scheduler::planner::{DefaultDistributedPlanner, DistributedPlanner, find_unresolved_shuffles};
use datafusion::execution::TaskContext;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::SessionConfig;
use datafusion_proto::physical_plan::PhysicalExtensionCodec;
use lake_engine_base::EngineError;
use lake_engine_base::switches::Switches;
use lake_engine_session::codec;
use lake_engine_session::effects::{calls_python, has_visible_partitions};
use lake_engine_session::functions::functions;
use lake_engine_session::partition_settings::PartitionSettings;
use lake_engine_session::planning::has_costly_rows;
use lake_engine_session::session::{task_context, with_settings};
use lake_proto::{AppId, ErrorClass, Fault, QueryId, v1};
use lake_scheduler_core::{QueryDefinition, Sizing, StageDefinition, StageId};

use crate::choice::{Choice, Cluster, cap, choose, costly_bytes, divides_joins, join_bytes, python_bytes, work_bytes};
use crate::join_filters::{self, Filters};
use crate::layout::{AdaptiveStage, adaptive_stages};
use crate::operators::operators;
use crate::settings::SchedulerSettings;
use crate::single_values::{cut_subplans, exchange_join_sides, has_shared_subplan};
use crate::stage_plan::{Read, Shape, StagePlan};
use crate::uncuttable::{divided, gathered, is_uncuttable};
use crate::{fused_stages, group_limits, kept_joins, kept_stages, range_sorts, sealed, shared_stages, stated_orders};

/// What planning needs and can be shared by all queries.
pub(crate) struct Planner {
    pub(crate) codec: Arc<dyn PhysicalExtensionCodec>,
    functions: BallistaFunctionRegistry,
    runtime: Arc<RuntimeEnv>,
}

/// A query, ready to be scheduled.
pub(crate) struct QueryPlan {
    /// As the job has set it.
    pub(crate) shuffle_compression: Option<bool>,
    pub(crate) definition: QueryDefinition,
    pub(crate) stages: BTreeMap<StageId, Arc<StagePlan>>,
    pub(crate) adaptive: BTreeMap<StageId, AdaptiveStage>,
}

impl Planner {
    pub(crate) fn new() -> Self {
        Self { codec: codec::codec(), functions: functions(), runtime: Arc::new(RuntimeEnv::default()) }
    }

    /// # Errors
    /// `internal` when the plan does not decode or cannot be cut; the class of the planner's complaint otherwise.
    pub(crate) fn plan(
        &self,
        id: &QueryId,
        app: &AppId,
        cores_cap: Option<u32>,
        request: &v1::RunQueryRequest,
        cluster: Cluster,
        settings: &SchedulerSettings,
    ) -> Result<QueryPlan, Fault> {
        let within = |error: EngineError| Fault::from(error.within(format!("planning query {id} ({})", request.label)));
        let context = self.context(id, &request.settings);
        let mut plan = codec::decode_plan(&request.plan, &context, self.codec.as_ref()).map_err(within)?;
        let (scan_bytes, join_bytes) = (request.estimated_scan_bytes, join_bytes(request.estimated_join_pairs));
        let extra_bytes = join_bytes.max(if calls_python(&plan) { python_bytes(scan_bytes) } else { 0 });
        let extra_bytes = extra_bytes.max(if has_costly_rows(&plan) { costly_bytes(scan_bytes) } else { 0 });
        let mut choice = choose(work_bytes(scan_bytes, extra_bytes, cluster, settings), cores_cap, cluster, settings);
        if has_visible_partitions(&plan) {
            choice = Choice::Cut;
        }
        let most_cores = cluster.largest.min(cap(cores_cap)).max(1);
        let mut switches = Switches::of(context.session_config().options());
        if join_bytes > scan_bytes && scan_bytes < settings.small_query_bytes {
            // Fusing and coalescing take few bytes for little work.
            switches = Switches { adapted_stages: false, fused_stages: false, divided_joins: true, ..switches };
        }
        let config = context.session_config().clone().with_option_extension(switches);
        // A sealed join would hide a reader of shared rows from the others.
        let can_seal = !has_shared_subplan(&plan);
        if choice == Choice::Cut && (switches.divided_joins || divides_joins(scan_bytes, cores_cap, cluster, settings))
        {
            plan = divided(plan, config.target_partitions()).map_err(|error| within(error.into()))?;
        }
        if choice == Choice::Cut && switches.fused_stages && can_seal && is_uncuttable(&plan) {
            let sealed = sealed::seal(&plan, request.estimated_scan_bytes, settings.small_query_bytes);
            plan = sealed.map_err(|error| within(error.into()))?.unwrap_or(plan);
        }
        if choice == Choice::Cut && is_uncuttable(&plan) {
            choice = Choice::Whole { cores: most_cores };
        }
        let (mut stages, cores) = match choice {
            Choice::Whole { cores } => (vec![whole(plan)], cores),
            Choice::Cut => (cut(id, plan, &config, request, settings, self.codec.as_ref()).map_err(within)?, 1),
        };
        let explicit = PartitionSettings::new(request.settings.iter().map(|setting| (&setting.key, &setting.value)));
        let adaptive = match switches.adapted_stages && choice == Choice::Cut {
            true => adaptive_stages(&mut stages, settings.sizes, &explicit).map_err(|error| within(error.into()))?,
            false => BTreeMap::new(),
        };
        let definitions = stages.iter().map(|stage| StageDefinition {
            needs_python: calls_python(&stage.plan),
            id: stage.id,
            inputs: stage.inputs.keys().copied().collect::<BTreeSet<StageId>>(),
            tasks: stage.tasks(),
            sizing: if adaptive.contains_key(&stage.id) { Sizing::Undecided } else { Sizing::PLANNED },
            cores: if stage.has_sealed_join() { most_cores } else { cores },
            is_repeatable: stage.is_repeatable(),
            operators: operators(&stage.plan),
        });
        let definition = QueryDefinition { id: id.clone(), app: app.clone(), cores_cap, stages: definitions.collect() };
        let stages = stages.into_iter().map(|stage| (stage.id, Arc::new(stage))).collect();
        Ok(QueryPlan { definition, stages, adaptive, shuffle_compression: switches.shuffle_compression })
    }

    fn context(&self, id: &QueryId, settings: &[v1::Setting]) -> TaskContext {
        let config = SessionConfig::new_with_ballista().with_option_extension(Switches::default());
        let config = with_settings(config, settings);
        task_context(None, id, config, &self.functions, self.runtime.clone())
    }
}

fn whole(plan: Arc<dyn ExecutionPlan>) -> StagePlan {
    StagePlan { id: StageId(1), plan, shape: Shape::Whole, inputs: BTreeMap::new(), filters: Filters::new() }
}

fn cut(
    id: &QueryId,
    plan: Arc<dyn ExecutionPlan>,
    config: &SessionConfig,
    request: &v1::RunQueryRequest,
    settings: &SchedulerSettings,
    codec: &dyn PhysicalExtensionCodec,
) -> lake_engine_base::Result<Vec<StagePlan>> {
    let job = JobId::new(id.as_str());
    let has_large_sort = request.estimated_sort_bytes > settings.bytes_per_core;
    let (mut planner, mut writers, mut shared) = (DefaultDistributedPlanner::new(), Vec::new(), BTreeMap::new());
    let mut cut_part = |plan: Arc<dyn ExecutionPlan>| {
        let (plan, config) = kept_joins::keep(stated_orders::state(exchange_join_sides(gathered(plan)?)?)?, config)?;
        writers.extend(
            planner.plan_query_stages(&job, kept_stages::keep(plan)?, config.options()).map_err(EngineError::from)?,
        );
        Ok(writers.last().cloned().ok_or_else(|| EngineError::internal("a plan has no stage"))?)
    };
    let plan = cut_subplans(plan, &mut shared, &mut cut_part)?;
    cut_part(if has_large_sort { range_sorts::sort_in_writers(plan)? } else { plan })?;
    let shared: BTreeSet<usize> = shared.values().map(|read| read.stage_id).collect();
    let mut plans: join_filters::Stages = BTreeMap::new();
    for writer in &writers {
        // In this order: the sides of joins are within hidden plans.
        plans.insert(writer.stage_id(), kept_joins::open(sealed::open(writer.clone())?)?);
    }
    let switches = Switches::of(config.options());
    let mut filters = match has_join_filters(request) {
        true => join_filters::put(&mut plans, &shared, switches.chained_join_filters)?,
        false => BTreeMap::new(),
    };
    if switches.shared_stages {
        shared_stages::share(&writers, &mut plans, &mut filters, codec)?;
    }
    if switches.fused_stages {
        plans = fused_stages::fuse(&plans, settings.bytes_per_core)?;
    }
    if has_large_sort {
        range_sorts::put(&mut plans, &job, config, request.estimated_sort_bytes, settings.bytes_per_core)?;
    }
    group_limits::put(&mut plans)?;
    let last = plans.len().saturating_sub(1);
    let mut tasks: BTreeMap<StageId, u32> = BTreeMap::new();
    let mut stages = Vec::with_capacity(writers.len());
    for (position, (number, plan)) in plans.into_iter().enumerate() {
        let id = stage_id(number)?;
        let mut inputs: BTreeMap<StageId, Read> = BTreeMap::new();
        for read in find_unresolved_shuffles(&plan).map_err(EngineError::from)? {
            let producer = stage_id(read.stage_id)?;
            let produced = tasks.get(&producer).copied().ok_or_else(|| {
                EngineError::internal(format!("stage {id} reads stage {producer}, which does not come before it"))
            })?;
            let entry = inputs.entry(producer).or_insert(Read { tasks: produced, partitions: 0 });
            entry.partitions = entry.partitions.max(read_partitions(&read));
        }
        let shape = if position == last { Shape::Result } else { Shape::Shuffle };
        let stage = StagePlan { id, plan, shape, inputs, filters: filters.remove(&number).unwrap_or_default() };
        tasks.insert(id, stage.tasks());
        stages.push(stage);
    }
    Ok(stages)
}

fn read_partitions(read: &UnresolvedShuffleExec) -> usize {
    if read.broadcast { read.upstream_partition_count } else { read.output_partition_count }
}

fn stage_id(number: usize) -> lake_engine_base::Result<StageId> {
    let number = u32::try_from(number).map_err(|_| EngineError::internal(format!("stage number {number}")))?;
    Ok(StageId(number))
}

/// Whether the application wants them: by default.
pub(crate) fn has_join_filters(request: &v1::RunQueryRequest) -> bool {
    let is_plain = request.settings.iter().any(|setting| setting.key == "lake.plain" && setting.value == "true");
    !is_plain && !request.task_policy.is_some_and(|policy| policy.without_join_filters)
}

/// # Errors
/// `invalid-job` when the driver was built with another codec, or the id cannot name files.
pub(crate) fn check(request: &v1::RunQueryRequest) -> Result<QueryId, Fault> {
    if request.codec_version != codec::VERSION {
        let message = format!(
            "driver encodes plans with version {}, this master expects {}: run the same release everywhere",
            request.codec_version,
            codec::VERSION
        );
        return Err(Fault::new(ErrorClass::InvalidJob, "codec-version", message));
    }
    request
        .query_id
        .parse()
        .map_err(|error: lake_proto::ids::InvalidId| Fault::new(ErrorClass::InvalidJob, "query-id", error.to_string()))
}
