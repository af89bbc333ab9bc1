//! What the steps of all applications tell of each table: who wrote it and who read it, when, and what it became. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::{ApplicationSummary, ReadKind, ReadRecord, StepRecord, TableRecord};

/// Steps of applications, the newest application first.
pub type Runs = [(Arc<ApplicationSummary>, Arc<[StepRecord]>)];

/// One table.
#[derive(Debug, Default)]
pub struct TableHistory<'a> {
    /// What its steps call it.
    pub name: &'a str,
    /// Where it is.
    pub location: &'a str,
    /// The newest application first.
    pub writes: Vec<Write<'a>>,
    /// The newest application first.
    pub reads: Vec<Reading<'a>>,
}

/// A step that writes it.
#[derive(Debug, Clone, Copy)]
pub struct Write<'a> {
    /// The application of the step.
    pub run: &'a ApplicationSummary,
    /// The step.
    pub step: &'a StepRecord,
}

/// A step that reads it.
#[derive(Debug, Clone, Copy)]
pub struct Reading<'a> {
    /// The application of the step.
    pub run: &'a ApplicationSummary,
    /// The step.
    pub step: &'a StepRecord,
    /// What it read.
    pub read: &'a ReadRecord,
}

/// The names of tables by their locations. Programs may know a table only by its path: it is the same one that others have a name for.
#[derive(Debug)]
pub struct TableNames<'a>(BTreeMap<&'a str, &'a str>);

/// Every table, ordered by name and location: another name or another place is another table. Locations are without a
/// slash at their end, and may be empty.
pub fn table_histories(runs: &Runs) -> Vec<TableHistory<'_>> {
    let (mut all, mut positions) = (Vec::<TableHistory<'_>>::new(), BTreeMap::new());
    // Runs of a job mostly name the same tables in the same order. That spares most searches among locations that differ only at their ends.
    let mut last_positions: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (run, steps) in runs {
        let mut guesses = last_positions.remove(run.job_name.as_str()).unwrap_or_default().into_iter();
        let mut found = Vec::with_capacity(guesses.len());
        for step in steps.iter() {
            let reads = step.reads.iter().filter(|read| read.kind == ReadKind::Table);
            for read in std::iter::once(None).chain(reads.map(Some)) {
                let (name, location) = read.map_or((&step.table, &step.location), |read| (&read.name, &read.location));
                let key = (name.as_str(), without_slash(location));
                let guess =
                    guesses.next().filter(|at| all.get(*at).is_some_and(|table| (table.name, table.location) == key));
                let position = guess.unwrap_or_else(|| *positions.entry(key).or_insert(all.len()));
                if position == all.len() {
                    all.push(TableHistory::of(key.0, key.1));
                }
                found.push(position);
                let Some(table) = all.get_mut(position) else { continue };
                match read {
                    Some(read) => table.reads.push(Reading { run, step, read }),
                    None => table.writes.push(Write { run, step }),
                }
            }
        }
        last_positions.insert(&run.job_name, found);
    }
    let mut by_key = all.into_iter().map(|table| ((table.name, table.location), table)).collect();
    merge_paths(&mut by_key);
    by_key.into_values().collect()
}

fn merge_paths<'a>(all: &mut BTreeMap<(&'a str, &'a str), TableHistory<'a>>) {
    let keys: Vec<(&'a str, &'a str)> = all.keys().copied().collect();
    let names = TableNames::new(keys.iter().copied());
    for (path, location) in keys {
        let Some(name) = names.for_path(path, location) else { continue };
        let TableHistory { writes, reads, .. } = all.remove(&(path, location)).unwrap_or_default();
        let table = all.entry((name, location)).or_default();
        table.writes.extend(writes);
        table.writes.sort_by_key(|write| Reverse(write.run.submitted_at_ms));
        table.reads.extend(reads);
        table.reads.sort_by_key(|reading| Reverse(reading.run.submitted_at_ms));
    }
}

/// Every table that has a location, by that: it is one table, whatever it is called. Locations are without a slash at their
/// end.
pub fn table_histories_by_location(runs: &Runs) -> BTreeMap<&str, TableHistory<'_>> {
    let mut table_histories: BTreeMap<&str, TableHistory<'_>> = BTreeMap::new();
    for (run, steps) in runs {
        for step in steps.iter() {
            if !step.location.is_empty() {
                let location = without_slash(&step.location);
                let table_history =
                    table_histories.entry(location).or_insert_with(|| TableHistory::of(&step.table, location));
                // Who writes a table knows its name better than who reads it.
                if table_history.writes.is_empty() {
                    table_history.name = &step.table;
                }
                table_history.writes.push(Write { run, step });
            }
            for read in step.reads.iter().filter(|read| read.kind == ReadKind::Table && !read.location.is_empty()) {
                let location = without_slash(&read.location);
                let table_history =
                    table_histories.entry(location).or_insert_with(|| TableHistory::of(&read.name, location));
                table_history.reads.push(Reading { run, step, read });
            }
        }
    }
    table_histories
}

/// A location without a slash at its end, as [`table_histories`] has it.
pub fn without_slash(location: &str) -> &str {
    location.strip_suffix('/').unwrap_or(location)
}

impl<'a> TableNames<'a> {
    /// From the names or paths of tables, each with its location.
    pub fn new(tables: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let named = tables.filter(|(name, location)| !name.contains('/') && location.contains("://"));
        Self(named.map(|(name, location)| (location, name)).collect())
    }

    /// The name of the table at `location`; `None` when it has none, or `path` is a name itself.
    pub fn for_path(&self, path: &str, location: &str) -> Option<&'a str> {
        if path.contains('/') { self.0.get(location).copied() } else { None }
    }
}

impl Write<'_> {
    /// When it was committed, or ended otherwise.
    pub fn at_ms(&self) -> u64 {
        match self.step.table_after.as_ref().map_or(0, |table| table.committed_at_ms) {
            0 => self.step.ended_at_ms,
            at_ms => at_ms,
        }
    }
}

impl<'a> TableHistory<'a> {
    fn of(name: &'a str, location: &'a str) -> Self {
        Self { name, location, ..Self::default() }
    }

    /// Whether its name or its location contains these words, which are in lower case.
    pub fn contains(&self, words: &str) -> bool {
        self.name.to_lowercase().contains(words) || self.location.to_lowercase().contains(words)
    }

    /// The steps that wrote it, or tried to: without those that wait or never began.
    pub fn begun(&self) -> impl Iterator<Item = &Write<'a>> {
        self.writes.iter().filter(|write| write.step.has_begun())
    }

    /// The table as it was at the highest version that a step has left.
    pub fn last(&self) -> Option<&TableRecord> {
        self.writes.iter().filter_map(|write| write.step.table_after.as_ref()).max_by_key(|table| table.version)
    }

    /// The highest version that a step has named.
    pub fn version(&self) -> Option<i64> {
        let written = self.writes.iter().filter_map(|write| write.step.version);
        written.chain(self.reads.iter().filter_map(|reading| reading.read.version)).max()
    }

    /// The last reading of each step that reads it, by job and table.
    pub fn readers(&self) -> BTreeMap<(&str, &str), &Reading<'_>> {
        let mut readers = BTreeMap::new();
        for reading in &self.reads {
            readers.entry((reading.run.job_name.as_str(), reading.step.table.as_str())).or_insert(reading);
        }
        readers
    }

    /// The last write of each job, and how many there were.
    pub fn writers(&self) -> BTreeMap<&str, (&Write<'_>, usize)> {
        let mut writers = BTreeMap::new();
        for write in self.begun() {
            writers.entry(write.run.job_name.as_str()).or_insert((write, 0)).1 += 1;
        }
        writers
    }
}

#[cfg(test)]
mod tests {
    use lake_proto::StepState;

    use super::*;

    /// A job writes a table, and another one reads it under another name and with a slash behind its location.
    fn runs() -> Vec<(Arc<ApplicationSummary>, Arc<[StepRecord]>)> {
        let run = |job: &str| Arc::new(ApplicationSummary { job_name: job.to_owned(), ..Default::default() });
        let made = |table: &str, location: &str, version| StepRecord {
            table: table.to_owned(),
            location: location.to_owned(),
            version: Some(version),
            ..Default::default()
        };
        let read = ReadRecord {
            name: "orders".to_owned(),
            kind: ReadKind::Table,
            location: "s3://lake/orders/".to_owned(),
            version: Some(7),
            ..Default::default()
        };
        let reader = StepRecord { reads: vec![read], ..made("gold.days", "", 1) };
        vec![
            (run("report"), Arc::from([reader])),
            (run("shop"), Arc::from([made("bronze.orders", "s3://lake/orders", 6)])),
            (run("shop"), Arc::from([made("bronze.orders", "s3://lake/orders", 5)])),
        ]
    }

    #[test]
    fn tables_of_another_name_or_place_are_others() {
        let runs = runs();
        let all = table_histories(&runs);
        let tables: Vec<_> = all
            .iter()
            .map(|table_history| (table_history.name, table_history.location, table_history.version()))
            .collect();
        assert_eq!(
            tables,
            [
                ("bronze.orders", "s3://lake/orders", Some(6)),
                ("gold.days", "", Some(1)),
                ("orders", "s3://lake/orders", Some(7)),
            ]
        );
        assert_eq!(all[0].writers().get("shop").map(|(write, times)| (write.step.version, *times)), Some((Some(6), 2)));
        assert!(all[2].readers().contains_key(&("report", "gold.days")));
    }

    #[test]
    fn a_path_stands_for_the_name_at_its_location_and_a_name_for_itself() {
        let tables = [("gold.days", "s3://lake/days"), ("gold/days", "s3://lake/days"), ("gold.weeks", "")];
        let names = TableNames::new(tables.into_iter());
        assert_eq!(names.for_path("gold/days", "s3://lake/days"), Some("gold.days"));
        for (path, location) in [("days", "s3://lake/days"), ("gold/days", "s3://other/days"), ("gold/weeks", "")] {
            assert_eq!(names.for_path(path, location), None, "{path}");
        }
    }

    #[test]
    fn what_never_began_has_not_written() {
        let mut runs = runs();
        let in_state = |state: &str| StepRecord { state: StepState::named(state), ..runs[1].1[0].clone() };
        let steps: Arc<[StepRecord]> = Arc::from(["NOT_RUN", "FAILED", "PENDING", "COMMITTED"].map(in_state));
        runs[1].1 = steps;
        let all = table_histories(&runs[1..2]);
        let states: Vec<&str> = all[0].begun().map(|write| write.step.state.name()).collect();
        assert_eq!((all[0].writes.len(), states), (4, vec!["FAILED", "COMMITTED"]));
    }

    #[test]
    fn by_location_it_is_one_table_whatever_it_is_called_and_without_one_none() {
        let runs = runs();
        let all = table_histories_by_location(&runs);
        let tables: Vec<_> = all
            .values()
            .map(|table_history| (table_history.name, table_history.location, table_history.version()))
            .collect();
        assert_eq!(tables, [("bronze.orders", "s3://lake/orders", Some(7))]);
    }
}
