//! Pools: how teams share a cluster or a gateway ([design](../../docs/design/task-scheduling.md#pools)). Pure.
//!
//! Spark's fair scheduler pools, with the selection by user of Trino's resource groups.

use std::collections::BTreeSet;
use std::sync::Arc;

/// The pool of everybody whom no other pool lists.
pub const DEFAULT_POOL: &str = "default";

/// One pool. A limit of `None` is no limit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pool {
    /// Unique among the pools.
    pub name: String,
    /// Names of tokens and of a gateway's users.
    pub members: BTreeSet<String>,
    /// Its share, relative to the other pools that have work. At least 1.
    pub weight: u32,
    /// Cores that it uses at once.
    pub max_cores: Option<u32>,
    /// Memory of its drivers, or of its queries in a gateway.
    pub max_memory_bytes: Option<u64>,
    /// Runs or queries at once.
    pub max_running: Option<u64>,
    /// Runs or queries that wait.
    pub max_queued: Option<u64>,
}

impl Default for Pool {
    fn default() -> Self {
        Self::new(DEFAULT_POOL, &[])
    }
}

impl Pool {
    /// With weight 1 and no limits.
    pub fn new(name: &str, members: &[&str]) -> Self {
        Self {
            name: name.to_owned(),
            members: members.iter().map(|member| (*member).to_owned()).collect(),
            weight: 1,
            max_cores: None,
            max_memory_bytes: None,
            max_running: None,
            max_queued: None,
        }
    }

    /// What it uses for each unit of weight, in fixed point. The pool with the least is served next.
    pub fn load(&self, used: u64) -> u64 {
        used.saturating_mul(1 << 24) / u64::from(self.weight.max(1))
    }
}

/// All pools of a daemon.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pools {
    default: Arc<Pool>,
    others: Vec<Arc<Pool>>,
}

impl Pools {
    /// These pools, and the default pool if it is not among them.
    pub fn new(pools: impl IntoIterator<Item = Pool>) -> Self {
        let (mut default, others): (Vec<_>, Vec<_>) =
            pools.into_iter().map(Arc::new).partition(|pool| pool.name == DEFAULT_POOL);
        Self { default: default.pop().unwrap_or_default(), others }
    }

    /// Whether there is more than a default pool without limits.
    pub fn are_configured(&self) -> bool {
        !self.others.is_empty() || *self.default != Pool::default()
    }

    /// The default pool comes first.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Pool>> {
        std::iter::once(&self.default).chain(&self.others)
    }

    /// The pool of the token or user with this name.
    pub fn for_member(&self, name: &str) -> &Arc<Pool> {
        self.others.iter().find(|pool| pool.members.contains(name)).unwrap_or(&self.default)
    }

    /// The part of `total` that a pool has by its weight; at least 1.
    pub fn share(&self, pool: &Pool, total: u64) -> u64 {
        let weights: u64 = self.iter().map(|pool| u64::from(pool.weight)).sum();
        (total.saturating_mul(u64::from(pool.weight)) / weights.max(1)).max(1)
    }

    /// How many may wait in a pool, when `total` may in the daemon.
    pub fn max_queued(&self, pool: &Pool, total: u64) -> u64 {
        self.share(pool, total).min(pool.max_queued.unwrap_or(u64::MAX))
    }
}

/// What a pool uses at one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// Runs or queries that run.
    pub running: u64,
    /// Those that wait.
    pub queued: u64,
    /// What counts against [`Pool::max_memory_bytes`].
    pub memory_bytes: u64,
}
