//! What a PySpark program has read and written, and which output is made of which inputs. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::store_url;
use lake_proto::{StepState, v1};

/// Locations that are recorded of a program's inputs, and of its outputs.
const MAX_LOCATIONS: usize = 1_000;
/// Inputs that are recorded of one output.
const MAX_READS: usize = 100;
/// Targets of writes, temporary ones included, whose inputs are remembered.
const MAX_TARGETS: usize = 10_000;

/// URLs, each with whether it is a Delta table.
pub type Reads = BTreeMap<String, bool>;

/// The URLs of the tables and files that a program has used.
#[derive(Debug, Clone, Default)]
pub struct ProgramLineage {
    /// Those that it has read.
    pub inputs: BTreeSet<String>,
    outputs: BTreeMap<String, Output>,
    /// By target. One may be temporary, or never get its commit.
    reads: BTreeMap<String, Reads>,
}

/// All writes to one location together.
#[derive(Debug, Clone, Default)]
struct Output {
    first_at_ms: u64,
    last_at_ms: u64,
    record: v1::StepRecord,
}

impl ProgramLineage {
    /// Those that it has written.
    pub fn outputs(&self) -> impl Iterator<Item = &String> {
        self.outputs.keys()
    }

    /// Notes a scan, and adds it to the `reads` of its statement. Temporary rows stand for what they were made of.
    pub fn add_input(&mut self, url: &str, is_table: bool, reads: &mut Reads) {
        let url = normalize(url);
        if is_internal(&url) {
            reads.extend(self.reads.get(&url).cloned().unwrap_or_default());
            return;
        }
        if self.inputs.len() < MAX_LOCATIONS {
            self.inputs.insert(url.clone());
        }
        reads.insert(url, is_table);
    }

    /// Notes what the rows at `target` are made of.
    pub fn add_edges(&mut self, target: &str, reads: &Reads) {
        let target = normalize(target);
        if self.reads.len() >= MAX_TARGETS && !self.reads.contains_key(&target) {
            return;
        }
        let known = self.reads.entry(target.clone()).or_default();
        for (url, is_table) in reads {
            if *url != target && known.len() < MAX_READS {
                known.insert(url.clone(), *is_table);
            }
        }
    }

    /// Notes a finished write, and gives the figures of its location unless that is not recorded.
    pub fn add_output(&mut self, url: &str, now_ms: u64) -> Option<&mut v1::StepRecord> {
        let url = normalize(url);
        if is_internal(&url) || (self.outputs.len() >= MAX_LOCATIONS && !self.outputs.contains_key(&url)) {
            return None;
        }
        let output = self.outputs.entry(url).or_insert_with(|| Output { first_at_ms: now_ms, ..Output::default() });
        output.last_at_ms = now_ms;
        Some(&mut output.record)
    }

    /// Each output as a step, for the pages of the masters. `root` is the URL of the warehouse.
    pub fn steps(&self, root: &str) -> Vec<v1::StepProgress> {
        let root = format!("{}/", normalize(root));
        // Names of steps must differ, and the last parts of paths may not.
        let name = |url: &str, is_table: bool| {
            let Some(path) = url.strip_prefix(root.as_str()) else { return url.to_owned() };
            let has_twin = || self.outputs.contains_key(&format!("{root}{}", path.replace(".db/", "/")));
            table_name(path)
                .filter(|_| is_table && !(path.contains(".db/") && has_twin()))
                .unwrap_or_else(|| path.to_owned())
        };
        let mut outputs: Vec<(&String, &Output)> = self.outputs.iter().collect();
        outputs.sort_by_key(|(_, output)| output.first_at_ms);
        let mut steps = Vec::new();
        for (url, output) in outputs {
            let reads = self.reads.get(url).into_iter().flatten().map(|(url, is_table)| v1::StepRead {
                name: name(url, *is_table),
                is_table: *is_table,
                location: url.clone(),
                ..v1::StepRead::default()
            });
            let details = v1::StepDetails {
                ended_at_ms: output.last_at_ms,
                location: url.clone(),
                reads: reads.collect(),
                ..v1::StepDetails::default()
            };
            let (table, state) = (name(url, output.record.version >= 0), StepState::Committed.to_string());
            let record = v1::StepRecord { table: table.clone(), outcome: state.clone(), ..output.record.clone() };
            steps.push(v1::StepProgress {
                table,
                state,
                record: Some(record),
                details: Some(details),
                ..v1::StepProgress::default()
            });
        }
        steps
    }
}

/// `gold.days` for `gold/days` and `gold.db/days`, as jobs and SQL name it.
fn table_name(path: &str) -> Option<String> {
    let (schema, table) = path.split_once('/')?;
    let schema = schema.strip_suffix(".db").unwrap_or(schema);
    let is_name = |part: &str| part.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
    (is_name(schema) && is_name(table)).then(|| format!("{schema}.{table}"))
}

fn normalize(url: &str) -> String {
    store_url::canonical(url.trim_end_matches('/'))
}

fn is_internal(url: &str) -> bool {
    url.split('/').any(|part| matches!(part, ".lake" | "_lake"))
}
