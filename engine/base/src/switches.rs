//! What of the engine can be turned on or off for one job, to compare times. No answer depends on it. Pure.

use std::any::Any;
use std::collections::BTreeMap;

use datafusion::common::config::{ConfigEntry, ConfigExtension, ConfigOptions, ExtensionOptions};
use datafusion::common::config_err;
use datafusion::error::Result;
use datafusion::prelude::SessionConfig;

use crate::EngineError;

/// Switches of DataFusion and their keys there.
const OF_DATAFUSION: [(&str, &str); 4] = [
    ("hash_join_buffering_capacity", "datafusion.execution.hash_join_buffering_capacity"),
    ("pushdown_filters", "datafusion.execution.parquet.pushdown_filters"),
    ("reorder_filters", "datafusion.execution.parquet.reorder_filters"),
    ("spill_compression", "datafusion.execution.spill_compression"),
];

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
        ];
        entries.extend(self.shuffle_compression.map(|value| entry("shuffle_compression", value)));
        entries
    }
}

/// The settings of a session with `switches`, values by name.
///
/// # Errors
/// `invalid-job` when there is no such switch, or it does not take the value.
pub fn switched(mut config: SessionConfig, switches: &BTreeMap<String, String>) -> crate::Result<SessionConfig> {
    for (name, value) in switches {
        let known = OF_DATAFUSION.iter().find(|(known, _)| known == name);
        let key = known.map_or_else(|| format!("{}.{name}", Switches::PREFIX), |(_, key)| (*key).to_owned());
        let set = config.options_mut().set(&key, value);
        set.map_err(|error| {
            EngineError::invalid("setting", format!("[job.engine] {name} = {value}: {}", error.strip_backtrace()))
        })?;
    }
    Ok(config)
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
        };
        assert_eq!(Switches::of(there.options()), set);
        assert_eq!(Switches::of(local_config(1).options()), Switches::default());
    }

    #[test]
    fn what_is_no_switch_or_no_value_of_it_is_refused() {
        for pair in [("batch_size", "1"), ("shared_stages", "maybe"), ("spill_compression", "gzip")] {
            let error = switched(local_config(1), &switches(&[pair])).unwrap_err();
            assert_eq!(error.code(), "setting");
            assert!(error.to_string().contains(pair.0), "{error}");
        }
    }
}
