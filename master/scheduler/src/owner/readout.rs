//! What can be seen of the scheduler: cores by its handles, everything by the pages. Edge.

use tokio::time::Instant;

use super::Owner;
use crate::choice::Cluster;
use crate::overview::{Overview, QueryOverview};

impl Owner {
    /// Lets handles see the cores, and takes note of the hosts, and since when there are none.
    pub(super) fn publish(&mut self) {
        let mut cluster = Cluster::default();
        for worker in self.machine.workers().filter(|worker| !worker.is_draining && worker.exclusion.is_none()) {
            // Plans for more cores than they get would have tasks that wait for the others.
            let cores = self.machine.shared_cores(worker.cores);
            cluster.total = cluster.total.saturating_add(cores);
            cluster.largest = cluster.largest.max(cores);
        }
        let mut hosts = self.links.values().map(|link| &link.worker.host);
        self.has_several_hosts = hosts.next().is_some_and(|first| hosts.any(|host| host != first));
        let is_unmanned = cluster.total == 0;
        self.unmanned_since = is_unmanned.then(|| self.unmanned_since.unwrap_or_else(Instant::now));
        self.cluster.send_if_modified(|published| {
            let is_news = *published != cluster;
            *published = cluster;
            is_news
        });
    }

    pub(super) fn overview(&self) -> Overview {
        let queries = self.machine.queries().filter_map(|view| {
            let entry = self.entries.get(&view.query)?;
            let stages = entry.progress.stages(&view.stages);
            Some(QueryOverview { query: view.query, app: view.app, label: entry.label.clone(), stages })
        });
        Overview {
            workers: self.machine.workers().collect(),
            queries: queries.collect(),
            wanted_cores: self.machine.wanted_cores(),
            cores_by_pool: self.machine.cores_by_pool(),
            bypassed_workers: self.machine.bypassed_workers().clone(),
        }
    }
}
