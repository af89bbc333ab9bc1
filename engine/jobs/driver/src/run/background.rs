//! Work for tables that no round waits for. Edge.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::task::JoinSet;

/// Work for tables beside the rounds of a job, one at a time for each table. What is under way when this is dropped is given up.
#[derive(Default)]
pub(crate) struct Beside(Mutex<BTreeMap<String, JoinSet<()>>>);

impl Beside {
    pub(crate) fn begin(&self, table: &str, work: impl Future<Output = ()> + Send + 'static) {
        let mut tables = self.0.lock();
        let under_way = tables.entry(table.to_owned()).or_default();
        while under_way.try_join_next().is_some() {}
        if under_way.is_empty() {
            under_way.spawn(work);
        }
    }
}
