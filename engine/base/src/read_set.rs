//! The tables and columns that a statement reads, noted while it is planned. Edge: a task-local value.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;

tokio::task_local! {
    static CURRENT: ReadSet;
}

/// Clones share it.
#[derive(Debug, Clone, Default)]
pub struct ReadSet(Arc<Mutex<Reads>>);

#[derive(Debug, Default)]
struct Reads {
    /// Of tables and views, with the URLs of the tables.
    names: BTreeMap<String, Option<String>>,
    /// By URL, since a scan does not know the name of its table. Those of a stream are by name.
    columns: BTreeMap<String, BTreeSet<String>>,
}

impl ReadSet {
    /// That of the current task.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(Self::clone).ok()
    }

    /// Notes here what `work` reads.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    /// A name was looked up, which means the table at `url`, or a view.
    pub fn add_name(&self, name: String, url: Option<&str>) {
        self.0.lock().names.insert(name, url.map(folder));
    }

    /// A scan of the table at `url` decodes these columns.
    pub fn add_columns<'a>(&self, url: &str, columns: impl Iterator<Item = &'a String>) {
        self.0.lock().columns.entry(folder(url)).or_default().extend(columns.cloned());
    }

    /// The statement gets the answer of an earlier one, and so the same columns.
    pub fn add_columns_of(&self, earlier: &Self) {
        let columns = earlier.0.lock().columns.clone();
        self.0.lock().columns.extend(columns);
    }

    /// Tables and views, in order.
    pub fn names(&self) -> Vec<String> {
        self.0.lock().names.keys().cloned().collect()
    }

    /// Each as `schema.table.column`.
    pub fn columns(&self) -> Vec<String> {
        let reads = self.0.lock();
        let columns = |name: &String, url: Option<&String>| reads.columns.get(name).or_else(|| reads.columns.get(url?));
        let tables = reads.names.iter().filter_map(|(name, url)| Some((name, columns(name, url.as_ref())?)));
        tables.flat_map(|(name, columns)| columns.iter().map(move |column| format!("{name}.{column}"))).collect()
    }
}

fn folder(url: &str) -> String {
    url.trim_end_matches('/').to_owned()
}
