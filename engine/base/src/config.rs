//! The configuration and the runtime of sessions: settings for plans that can be cut into tasks, memory, spill directory. Edge.

use std::path::Path;
use std::sync::Arc;

use ballista_core::config::BallistaConfig;
use ballista_core::extension::SessionConfigExt;
use datafusion::execution::cache::cache_manager::DEFAULT_METADATA_CACHE_LIMIT;
use datafusion::execution::disk_manager::{DiskManagerBuilder, DiskManagerMode};
use datafusion::execution::runtime_env::{RuntimeEnv, RuntimeEnvBuilder};
use datafusion::prelude::{SessionConfig, SessionContext};

use crate::Result;
use crate::column_cache::ColumnCache;
use crate::memory;
use crate::switches::Switches;

/// Spill files that one merge reads at once; more of them are merged in several passes. Each has a reader with buffers
/// of its own.
const SPILL_MERGE_FAN_IN: usize = 16;
/// A join whose integer keys lie within so many values finds them in an array, however few they are. That is several times
/// as fast as a hash table. The array takes four bytes for each value, which cannot spill.
const ARRAY_KEYS: usize = 2 << 20;

/// Settings for plans that run on the cluster: everything Ballista's stages need, with hash joins (a build side that
/// fits a task's memory) and without Ballista's compression, because workers have their own.
pub fn cluster_config(cores: usize) -> SessionConfig {
    with_stages(with_defaults(SessionConfig::new_with_ballista(), cores))
}

/// The session, in which plans for `cores` of the cluster are made. What else it has stays.
pub fn for_cluster(session: &SessionContext, cores: usize) -> SessionContext {
    let mut state = session.state();
    let config = state.config().clone().upgrade_for_ballista().with_target_partitions(cores.max(1));
    *state.config_mut() = with_stages(config);
    SessionContext::new_with_state(state)
}

/// Whether plans that are made with these settings run on the cluster.
pub fn is_for_cluster(config: &SessionConfig) -> bool {
    config.options().extensions.get::<BallistaConfig>().is_some()
}

/// How Ballista's stages run here.
fn with_stages(config: SessionConfig) -> SessionConfig {
    config
        .set_str("ballista.planner.adaptive.enabled", "false")
        .set_str("ballista.shuffle.compression.codec", "none")
        .set_bool("datafusion.optimizer.prefer_hash_join", true)
}

/// Settings for plans that run in this process.
pub fn local_config(cores: usize) -> SessionConfig {
    with_defaults(SessionConfig::new(), memory::partitions(cores))
}

/// What holds wherever a plan runs.
fn with_defaults(config: SessionConfig, cores: usize) -> SessionConfig {
    config
        .with_option_extension(Switches::default())
        .with_target_partitions(cores.max(1))
        .with_information_schema(false)
        // Planning a scan waits for the log of its table, not for a core.
        .set_usize("datafusion.execution.planning_concurrency", 16)
        .set_usize("datafusion.execution.perfect_hash_join_small_build_threshold", ARRAY_KEYS)
        // Inputs of a repartition that spill at once write several files. Its reader waits for the end of the first, while they
        // wait for the reader. So each file ends with its first batch.
        .set_usize("datafusion.execution.max_spill_file_size_bytes", 1)
        // Without one, `TIMESTAMP WITH TIME ZONE` would be a wall-clock time.
        .set_str("datafusion.execution.time_zone", "UTC")
        // Only Spark's functions use this option, and without ANSI mode plans call other functions. It holds in every language,
        // because any query may read a view in Spark's SQL.
        .set_bool("datafusion.execution.enable_ansi_mode", true)
        // So that an error in a query has its place.
        .set_bool("datafusion.sql_parser.collect_spans", true)
        // `x IS TRUE` and its like are never NULL, but the physical plan says that they may be if `x` may. The check takes that
        // for a bug below every aggregate. Aggregates are built from the physical columns, so the difference does no harm.
        .set_bool("datafusion.execution.skip_physical_aggregate_schema_check", true)
        // The rule that moves `s.field` towards the scan drops what a subquery computes under the name of its input, as in
        // `k + 1 AS k`, and mixes up the columns of a union.
        .set_bool("datafusion.optimizer.enable_leaf_expression_pushdown", false)
        // The filter that `min` and `max` give their scan leaves out calls over expressions, and columns that have had only NULL so
        // far. It drops the rows that these still need.
        .set_bool("datafusion.optimizer.enable_aggregate_dynamic_filter_pushdown", false)
        // The limit of a sort reaches the aggregate through windows and computed columns. A key that is NaN is never found again.
        .set_bool("datafusion.optimizer.enable_topk_aggregation", false)
        // A limit that moves below windows cuts off rows that they look ahead to.
        .set_bool("datafusion.optimizer.enable_window_limits", false)
}

/// Memory and spill space that all tasks of a process share. The directory is made when it is not there.
///
/// # Errors
/// `internal` when the environment cannot be built; that of the directory.
pub fn runtime(memory_bytes: usize, spill_directory: &Path) -> Result<Arc<RuntimeEnv>> {
    std::fs::create_dir_all(spill_directory)?;
    let disk = DiskManagerBuilder::default()
        .with_mode(DiskManagerMode::Directories(vec![spill_directory.to_owned()]))
        // Only the disk limits what a process spills.
        .with_max_temp_directory_size(u64::MAX)
        .with_max_spill_merge_fan_in(SPILL_MERGE_FAN_IN);
    let runtime = RuntimeEnvBuilder::new()
        .with_memory_pool(Arc::new(ColumnCache::new(memory_bytes)))
        .with_metadata_cache_limit(memory::cache_bytes(DEFAULT_METADATA_CACHE_LIMIT))
        .with_disk_manager_builder(disk)
        .build_arc()?;
    Ok(runtime)
}
