//! The cores that each pool, owner, application and query holds, and who gets the next one. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_proto::pools::Pool;
use lake_proto::{AppId, QueryId};

#[derive(Debug, Default)]
pub(crate) struct Shares {
    members: BTreeMap<AppId, Member>,
    /// Stands for each application that was not assigned.
    unassigned: Member,
    pools: BTreeMap<String, Usage>,
    owners: BTreeMap<String, Usage>,
    queries: BTreeMap<QueryId, Usage>,
    launches: u64,
}

#[derive(Debug, Default)]
struct Member {
    pool: Arc<Pool>,
    owner: String,
}

/// The least is served next, so equal ones take turns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Usage {
    cores: u32,
    last_launch: u64,
}

/// The query with the least gets the next core. Fields are compared in this order.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    pool_load: u64,
    pool_launch: u64,
    is_batch: bool,
    owner: Usage,
    application_cores: u32,
    /// The queries of a session are those of different people. Those of a job keep their order.
    query: Usage,
}

impl Shares {
    /// Only for an application that holds no core.
    pub(crate) fn assign(&mut self, app: AppId, pool: Arc<Pool>, owner: String) {
        self.members.insert(app, Member { pool, owner });
    }

    /// Only for an application that holds no core.
    pub(crate) fn forget_application(&mut self, app: &AppId) {
        self.members.remove(app);
    }

    pub(crate) fn forget_query(&mut self, query: &QueryId) {
        self.queries.remove(query);
    }

    pub(crate) fn book(&mut self, app: &AppId, query: &QueryId, cores: u32) {
        self.launches += 1;
        let last_launch = self.launches;
        for usage in self.usages(app, query) {
            *usage = Usage { cores: usage.cores.saturating_add(cores), last_launch };
        }
    }

    pub(crate) fn release(&mut self, app: &AppId, query: &QueryId, cores: u32) {
        for usage in self.usages(app, query) {
            usage.cores = usage.cores.saturating_sub(cores);
        }
    }

    pub(crate) fn pool(&self, app: &AppId) -> &Arc<Pool> {
        &self.members.get(app).unwrap_or(&self.unassigned).pool
    }

    /// Whether a pool may take so many more cores.
    pub(crate) fn has_room(&self, pool: &Pool, cores: u32) -> bool {
        pool.max_cores
            .is_none_or(|max| self.pools.get(&pool.name).map_or(0, |usage| usage.cores).saturating_add(cores) <= max)
    }

    pub(crate) fn cores_by_pool(&self) -> BTreeMap<String, u32> {
        self.pools
            .iter()
            .filter(|(_, usage)| usage.cores > 0)
            .map(|(name, usage)| (name.clone(), usage.cores))
            .collect()
    }

    pub(crate) fn rank(&self, app: &AppId, application_cores: u32, query: &QueryId, is_batch: bool) -> Rank {
        let member = self.members.get(app).unwrap_or(&self.unassigned);
        let pool = self.pools.get(&member.pool.name).copied().unwrap_or_default();
        Rank {
            pool_load: member.pool.load(u64::from(pool.cores)),
            pool_launch: pool.last_launch,
            is_batch,
            owner: self.owners.get(&member.owner).copied().unwrap_or_default(),
            application_cores,
            query: self.queries.get(query).copied().filter(|_| !is_batch).unwrap_or_default(),
        }
    }

    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty() && self.queries.is_empty()
    }

    fn usages(&mut self, app: &AppId, query: &QueryId) -> [&mut Usage; 3] {
        let member = self.members.get(app).unwrap_or(&self.unassigned);
        [
            self.pools.entry(member.pool.name.clone()).or_default(),
            self.owners.entry(member.owner.clone()).or_default(),
            self.queries.entry(query.clone()).or_default(),
        ]
    }
}
