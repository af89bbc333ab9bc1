//! What of the engine can be set for one job or session, to compare times or to check an answer. Pure.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::common::config::{ConfigEntry, ConfigExtension, ConfigField as _, ConfigOptions, ExtensionOptions};
use datafusion::common::config_err;
use datafusion::error::Result;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_proto::ErrorCode;

use crate::EngineError;

/// Switches of DataFusion and their keys there.
const OF_DATAFUSION: [(&str, &str); 5] = [
    ("batch_rows", "datafusion.execution.batch_size"),
    ("hash_join_buffering_capacity", "datafusion.execution.hash_join_buffering_capacity"),
    ("pushdown_filters", "datafusion.execution.parquet.pushdown_filters"),
    ("reorder_filters", "datafusion.execution.parquet.reorder_filters"),
    ("spill_compression", "datafusion.execution.spill_compression"),
];

/// The shortcuts within operators and stages, with the values that turn them off in the plain mode.
const PLAIN: [(&str, &str); 18] = [
    ("datafusion.execution.parquet.bloom_filter_on_read", "false"),
    ("datafusion.execution.parquet.enable_page_index", "false"),
    ("datafusion.execution.parquet.pruning", "false"),
    ("datafusion.execution.parquet.pushdown_filters", "false"),
    ("datafusion.execution.perfect_hash_join_min_key_density", "inf"),
    ("datafusion.execution.perfect_hash_join_small_build_threshold", "0"),
    ("datafusion.execution.skip_partial_aggregation_probe_ratio_threshold", "2"),
    ("datafusion.optimizer.enable_join_dynamic_filter_pushdown", "false"),
    ("datafusion.optimizer.enable_round_robin_repartition", "false"),
    ("datafusion.optimizer.enable_topk_dynamic_filter_pushdown", "false"),
    ("datafusion.optimizer.join_reordering", "false"),
    ("datafusion.optimizer.prefer_existing_union", "true"),
    ("datafusion.optimizer.repartition_sorts", "false"),
    ("lake.adapted_stages", "false"),
    ("lake.cached_columns", "false"),
    ("lake.fused_stages", "false"),
    ("lake.quick_aggregates", "false"),
    ("lake.shared_stages", "false"),
];
/// Settings of Spark that are switches.
const OF_SPARK: [(&str, &str); 2] = [
    ("spark.sql.cteRecursionLevelLimit", "max_recursion_levels"),
    ("spark.sql.cteRecursionRowLimit", "max_recursion_rows"),
];
/// The ranges of numbers. Operators allocate by the first, and estimates are multiplied by the second.
const RANGES: [(&str, u64); 2] = [("batch_rows", 65_536), ("size_factor", 1_000_000)];

/// Keys that jobs may set, and that switch nothing.
pub const RETIRED: [&str; 4] = ["cheap_conditions", "early_semi_joins", "enable_window_topn", "plain_comparisons"];

/// Our own switches. They are part of a session's settings and travel with its queries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Switches {
    /// On a cluster, the tasks of a stage follow its bytes, and the cores that are there when it starts.
    pub adapted_stages: bool,
    /// Columns of Delta tables that are read again and again stay in memory.
    pub cached_columns: bool,
    /// On a cluster, small stages run inside one task and hand their rows on in memory.
    pub fused_stages: bool,
    /// Inner joins run in the order that is expected to make the fewest rows.
    pub ordered_joins: bool,
    /// Common aggregates over numbers and short texts run in our own loops.
    pub quick_aggregates: bool,
    /// Rows that a join filter has left are a filter for other tables, too.
    pub chained_join_filters: bool,
    /// Joins that would keep a query in one task are shuffled even where their sizes advise against it.
    pub divided_joins: bool,
    /// Rows without a match are left out before they are grouped, or collected for a join.
    pub early_keys: bool,
    /// Even a small `NOT IN (SELECT …)` counts the NULLs of its subquery apart, so that it can be cut into tasks.
    pub plain_not_in: bool,
    /// Stages of a query that do the same are run once.
    pub shared_stages: bool,
    /// Sums and products of decimals are computed in 64 bits where these hold all numbers of a batch.
    pub short_decimals: bool,
    /// Shuffle files are compressed. Without a value, they are when the workers are on several hosts.
    pub shuffle_compression: Option<bool>,
    /// Queries run without optional rules, pruning, caches and fast paths.
    pub plain: bool,
    /// Delta tables are planned as if they were so many times as large.
    pub size_factor: usize,
    /// Of a recursive CTE. Without a value, the limit is that of the dialect.
    pub max_recursion_levels: Option<u64>,
    /// Of all its levels together.
    pub max_recursion_rows: Option<u64>,
    /// Scans of Delta tables take the oldest file first. Only the planner sets it.
    pub ordered_files: bool,
}

impl Default for Switches {
    fn default() -> Self {
        Self {
            adapted_stages: true,
            cached_columns: true,
            fused_stages: true,
            ordered_joins: true,
            quick_aggregates: true,
            chained_join_filters: false,
            divided_joins: false,
            early_keys: true,
            plain_not_in: false,
            shared_stages: true,
            short_decimals: true,
            shuffle_compression: None,
            plain: false,
            size_factor: 1,
            max_recursion_levels: None,
            max_recursion_rows: None,
            ordered_files: false,
        }
    }
}

impl Switches {
    /// Those of a session; the default ones where it has none.
    pub fn of(options: &ConfigOptions) -> Self {
        options.extensions.get::<Self>().copied().unwrap_or_default()
    }
}

impl ConfigExtension for Switches {
    const PREFIX: &'static str = "lake";
}

impl ExtensionOptions for Switches {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn as_any_mut(&mut self) -> &mut dyn Any {
        self
    }

    fn cloned(&self) -> Box<dyn ExtensionOptions> {
        Box::new(*self)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<()> {
        let switch = match key {
            "adapted_stages" => &mut self.adapted_stages,
            "cached_columns" => &mut self.cached_columns,
            "fused_stages" => &mut self.fused_stages,
            "ordered_joins" => &mut self.ordered_joins,
            "quick_aggregates" => &mut self.quick_aggregates,
            "chained_join_filters" => &mut self.chained_join_filters,
            "divided_joins" => &mut self.divided_joins,
            "early_keys" => &mut self.early_keys,
            "plain_not_in" => &mut self.plain_not_in,
            "shared_stages" => &mut self.shared_stages,
            "short_decimals" => &mut self.short_decimals,
            "shuffle_compression" => self.shuffle_compression.get_or_insert(true),
            "plain" => &mut self.plain,
            "size_factor" => return self.size_factor.set("", value),
            "max_recursion_levels" => return parse_limit(value).map(|limit| self.max_recursion_levels = Some(limit)),
            "max_recursion_rows" => return parse_limit(value).map(|limit| self.max_recursion_rows = Some(limit)),
            _ if RETIRED.contains(&key) => return Ok(()),
            _ => return config_err!("there is no setting lake.{key}"),
        };
        let Ok(value) = value.parse() else { return config_err!("lake.{key} is '{value}': expected true or false") };
        *switch = value;
        Ok(())
    }

    fn entries(&self) -> Vec<ConfigEntry> {
        let entry = |key: &str, value: bool| ConfigEntry {
            key: format!("{}.{key}", Self::PREFIX),
            value: Some(value.to_string()),
            description: "",
        };
        let mut entries = vec![
            entry("adapted_stages", self.adapted_stages),
            entry("cached_columns", self.cached_columns),
            entry("fused_stages", self.fused_stages),
            entry("ordered_joins", self.ordered_joins),
            entry("quick_aggregates", self.quick_aggregates),
            entry("chained_join_filters", self.chained_join_filters),
            entry("divided_joins", self.divided_joins),
            entry("early_keys", self.early_keys),
            entry("plain_not_in", self.plain_not_in),
            entry("shared_stages", self.shared_stages),
            entry("short_decimals", self.short_decimals),
            entry("plain", self.plain),
        ];
        entries.extend(self.shuffle_compression.map(|value| entry("shuffle_compression", value)));
        entries
    }
}

/// An extension of a session that has switches.
struct Applied {
    switches: BTreeMap<String, String>,
    /// The options of DataFusion that they have changed, as these were.
    replaced: Vec<ConfigEntry>,
}

/// The settings of a session with `switches`, values by name, in the place of those that it had.
///
/// # Errors
/// `invalid-job` when there is no such switch, or it does not take the value.
pub fn switched(mut config: SessionConfig, switches: &BTreeMap<String, String>) -> crate::Result<SessionConfig> {
    let applied = config.get_extension::<Applied>();
    if applied.as_ref().map_or(switches.is_empty(), |applied| applied.switches == *switches) {
        return Ok(config);
    }
    let options = config.options_mut();
    for entry in applied.iter().flat_map(|applied| &applied.replaced) {
        options.set(&entry.key, entry.value.as_deref().unwrap_or_default())?;
    }
    options.extensions.insert(Switches::default());
    let mut replaced = options.entries();
    replaced.retain(|entry| {
        OF_DATAFUSION.iter().any(|(_, key)| *key == entry.key) || PLAIN.iter().any(|(key, _)| *key == entry.key)
    });
    for (name, value) in switches {
        set(options, name, value).map_err(|error| {
            EngineError::invalid(ErrorCode::Setting, format!("engine setting {name} = {value}: {}", error.message()))
        })?;
    }
    if Switches::of(options).plain {
        PLAIN.iter().try_for_each(|(key, value)| options.set(key, value))?;
    }
    Ok(config.with_extension(Arc::new(Applied { switches: switches.clone(), replaced })))
}

/// The session with the switches of another.
///
/// # Errors
/// As [`switched`].
pub fn inherit(session: &SessionContext, from: &SessionConfig) -> crate::Result<SessionContext> {
    let (applied, switches) = (from.get_extension::<Applied>(), Switches::of(from.options()));
    if applied.is_none() && switches == Switches::default() {
        return Ok(session.clone());
    }
    let mut state = session.state();
    if let Some(applied) = applied {
        *state.config_mut() = switched(state.config().clone(), &applied.switches)?;
    }
    state.config_mut().options_mut().extensions.insert(switches);
    Ok(SessionContext::new_with_state(state))
}

/// The switches among the settings of a client of Spark.
pub fn from_spark_settings(settings: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let switch = |(key, value): (&String, &String)| {
        let known = OF_SPARK.iter().find(|(known, _)| known == key).map(|(_, name)| *name);
        Some((known.or(key.strip_prefix("spark.lake.engine."))?.to_owned(), value.trim().to_ascii_lowercase()))
    };
    settings.iter().filter_map(switch).collect()
}

fn set(options: &mut ConfigOptions, name: &str, value: &str) -> Result<()> {
    if let Some((_, max)) = RANGES.iter().find(|(known, _)| *known == name)
        && !value.parse().is_ok_and(|number| (1..=*max).contains(&number))
    {
        return config_err!("expected a number from 1 to {max}");
    }
    let known = OF_DATAFUSION.iter().find(|(known, _)| *known == name);
    options.set(&known.map_or_else(|| format!("{}.{name}", Switches::PREFIX), |(_, key)| (*key).to_owned()), value)
}

/// As in Spark, -1 is no limit.
fn parse_limit(value: &str) -> Result<u64> {
    if value == "-1" {
        Ok(u64::MAX)
    } else {
        value.parse().or_else(|_| config_err!("expected a number, or -1 for no limit"))
    }
}

#[cfg(test)]
mod tests {
    use ballista_core::extension::SessionConfigHelperExt;

    use super::*;
    use crate::config::{cluster_config, local_config};

    fn switches(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn every_switch_can_be_set_and_travels() {
        let all = switches(&[
            ("hash_join_buffering_capacity", "1048576"),
            ("pushdown_filters", "true"),
            ("reorder_filters", "true"),
            ("spill_compression", "zstd"),
            ("adapted_stages", "false"),
            ("cached_columns", "false"),
            ("fused_stages", "false"),
            ("ordered_joins", "false"),
            ("quick_aggregates", "false"),
            ("chained_join_filters", "true"),
            ("divided_joins", "true"),
            ("early_keys", "false"),
            ("plain_not_in", "true"),
            ("shared_stages", "false"),
            ("short_decimals", "false"),
            ("shuffle_compression", "false"),
        ]);
        let config = switched(cluster_config(2), &all).unwrap();
        let there = cluster_config(1).update_from_key_value_pair(&config.to_key_value_pairs());
        assert!(there.options().execution.parquet.pushdown_filters);
        assert_eq!(there.options().execution.hash_join_buffering_capacity, 1 << 20);
        let set = Switches {
            adapted_stages: false,
            cached_columns: false,
            fused_stages: false,
            ordered_joins: false,
            quick_aggregates: false,
            chained_join_filters: true,
            divided_joins: true,
            early_keys: false,
            plain_not_in: true,
            shared_stages: false,
            short_decimals: false,
            shuffle_compression: Some(false),
            ..Switches::default()
        };
        assert_eq!(Switches::of(there.options()), set);
        assert_eq!(Switches::of(local_config(1).options()), Switches::default());
    }

    #[test]
    fn switches_that_are_taken_away_leave_no_trace() {
        let plain = switched(local_config(1), &switches(&[("plain", "true"), ("batch_rows", "7")])).unwrap();
        assert!(!plain.options().execution.parquet.pruning && !Switches::of(plain.options()).cached_columns);
        assert_eq!(switched(plain, &switches(&[])).unwrap().to_key_value_pairs(), local_config(1).to_key_value_pairs());
    }

    #[test]
    fn what_is_no_switch_or_no_value_of_it_is_refused() {
        for pair in [
            ("batch_size", "1"),
            ("batch_rows", "0"),
            ("size_factor", "0"),
            ("max_recursion_rows", "-2"),
            ("shared_stages", "maybe"),
            ("spill_compression", "gzip"),
        ] {
            let error = switched(local_config(1), &switches(&[pair])).unwrap_err();
            assert_eq!(error.code(), "setting");
            assert!(error.to_string().contains(pair.0), "{error}");
        }
    }
}
