//! `[job.engine]` as it is written. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

/// Switches of the engine, to compare times or to check an answer. The answer is the same.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Engine {
    /// Queries run without optional rules, pruning, caches and fast paths.
    #[schemars(extend("default" = false))]
    pub plain: Option<bool>,
    /// Delta tables are planned as if they were so many times as large.
    #[schemars(extend("default" = 1))]
    pub size_factor: Option<u64>,
    /// Rows that operators pass on at once.
    #[schemars(extend("default" = 8192))]
    pub batch_rows: Option<u64>,
    /// Rows that a recursive CTE may have.
    #[schemars(extend("default" = 100_000_000))]
    pub max_recursion_rows: Option<u64>,
    /// On a cluster, the tasks of a stage follow its bytes, and the cores that are there when it starts.
    #[schemars(extend("default" = true))]
    pub adapted_stages: Option<bool>,
    /// Columns of Delta tables that are read again and again stay in memory.
    #[schemars(extend("default" = true))]
    pub cached_columns: Option<bool>,
    /// On a cluster, small stages run inside one task and hand their rows on in memory.
    #[schemars(extend("default" = true))]
    pub fused_stages: Option<bool>,
    /// Inner joins run in the order that is expected to make the fewest rows.
    #[schemars(extend("default" = true))]
    pub ordered_joins: Option<bool>,
    /// Common aggregates over numbers and short texts run in our own loops.
    #[schemars(extend("default" = true))]
    pub quick_aggregates: Option<bool>,
    /// On a cluster, rows that a join filter has left are a filter for other tables, too.
    #[schemars(extend("default" = false))]
    pub chained_join_filters: Option<bool>,
    /// Has no effect.
    pub cheap_conditions: Option<bool>,
    /// On a cluster, joins that would keep a query in one task are shuffled even where their sizes advise against it.
    #[schemars(extend("default" = false))]
    pub divided_joins: Option<bool>,
    /// Rows without a match are left out before they are grouped, or collected for a join.
    #[schemars(extend("default" = true))]
    pub early_keys: Option<bool>,
    /// Has no effect.
    pub early_semi_joins: Option<bool>,
    /// Has no effect.
    pub plain_comparisons: Option<bool>,
    /// Even a small `NOT IN (SELECT …)` counts the NULLs of its subquery apart, so that all tasks can work on it.
    #[schemars(extend("default" = false))]
    pub plain_not_in: Option<bool>,
    /// On a cluster, stages of a query that do the same are run once.
    #[schemars(extend("default" = true))]
    pub shared_stages: Option<bool>,
    /// Sums and products of decimals are computed in 64 bits where these hold all numbers of a batch.
    #[schemars(extend("default" = true))]
    pub short_decimals: Option<bool>,
    /// Shuffle files are compressed. Without a value, they are when the workers are on several hosts.
    pub shuffle_compression: Option<bool>,
    /// Has no effect.
    pub enable_window_topn: Option<bool>,
    /// Bytes of the larger side of a join that are read while the smaller side is.
    #[schemars(extend("default" = 0))]
    pub hash_join_buffering_capacity: Option<u64>,
    /// Conditions are looked at while Parquet files are decoded.
    #[schemars(extend("default" = false))]
    pub pushdown_filters: Option<bool>,
    /// With `pushdown_filters`, in an order that is expected to cost least.
    #[schemars(extend("default" = false))]
    pub reorder_filters: Option<bool>,
    /// How rows are compressed that do not fit into memory.
    pub spill_compression: Option<SpillCompression>,
}

impl Engine {
    /// What is set, by name.
    pub(crate) fn set(&self) -> BTreeMap<String, String> {
        let text = |value: Option<bool>| value.map(|value| value.to_string());
        let number = |value: Option<u64>| value.map(|value| value.to_string());
        let switches = [
            ("plain", text(self.plain)),
            ("size_factor", number(self.size_factor)),
            ("batch_rows", number(self.batch_rows)),
            ("max_recursion_rows", number(self.max_recursion_rows)),
            ("adapted_stages", text(self.adapted_stages)),
            ("cached_columns", text(self.cached_columns)),
            ("fused_stages", text(self.fused_stages)),
            ("ordered_joins", text(self.ordered_joins)),
            ("quick_aggregates", text(self.quick_aggregates)),
            ("chained_join_filters", text(self.chained_join_filters)),
            ("cheap_conditions", text(self.cheap_conditions)),
            ("divided_joins", text(self.divided_joins)),
            ("early_keys", text(self.early_keys)),
            ("early_semi_joins", text(self.early_semi_joins)),
            ("plain_comparisons", text(self.plain_comparisons)),
            ("plain_not_in", text(self.plain_not_in)),
            ("shared_stages", text(self.shared_stages)),
            ("short_decimals", text(self.short_decimals)),
            ("shuffle_compression", text(self.shuffle_compression)),
            ("enable_window_topn", text(self.enable_window_topn)),
            ("hash_join_buffering_capacity", number(self.hash_join_buffering_capacity)),
            ("pushdown_filters", text(self.pushdown_filters)),
            ("reorder_filters", text(self.reorder_filters)),
            ("spill_compression", self.spill_compression.map(|codec| codec.name().to_owned())),
        ];
        switches.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }
}

/// How rows are compressed that do not fit into memory.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SpillCompression {
    /// Not at all, the default.
    Uncompressed,
    /// Quickly.
    Lz4Frame,
    /// Well.
    Zstd,
}

impl SpillCompression {
    const fn name(self) -> &'static str {
        match self {
            Self::Uncompressed => "uncompressed",
            Self::Lz4Frame => "lz4_frame",
            Self::Zstd => "zstd",
        }
    }
}
