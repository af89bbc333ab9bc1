//! What a PySpark program has read and written, and which output is made of which inputs. Pure.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::{LogicalPlan, TableScan};
use lake_proto::{Fault, StepState, store_url, v1};
use lake_telemetry::lineage::{ColumnEdge, Transformation};

use crate::column_lineage::{Origins, Source, add, origins_with, own_columns};
use crate::leakproof::ViewPlan;
use crate::scan_location::table_location;
use crate::sensitive::without_clause_conditions;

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
    /// By target and column. Sources are named by their URLs.
    columns: BTreeMap<String, BTreeMap<String, Origins>>,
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

    /// Notes what the columns at `target` are made of. Columns of temporary rows stand for what they were made of.
    pub fn add_columns(&mut self, target: &str, columns: Vec<(String, Origins)>) {
        let target = normalize(target);
        if self.columns.len() >= MAX_TARGETS && !self.columns.contains_key(&target) {
            return;
        }
        for (name, origins) in columns {
            let mut found = Origins::new();
            for (source, kind) in origins {
                // A MERGE or UPDATE copies the rows that it leaves.
                let is_copied = source.table == target && source.column == name && kind == Transformation::Identity;
                if is_internal(&source.table) {
                    let known = self.columns.get(&source.table).and_then(|columns| columns.get(&source.column));
                    add(&mut found, known.cloned().unwrap_or_default(), kind);
                } else if !is_copied {
                    add(&mut found, Origins::from([(source, kind)]), kind);
                }
            }
            add(
                self.columns.entry(target.clone()).or_default().entry(name).or_default(),
                found,
                Transformation::Identity,
            );
        }
    }

    /// The lineage of the columns of its outputs.
    pub fn column_edges(&self) -> Vec<ColumnEdge> {
        let mut edges = Vec::new();
        for (output, columns) in self.columns.iter().filter(|(url, _)| self.outputs.contains_key(*url)) {
            for (column, origins) in columns {
                edges.extend(origins.iter().map(|(Source { table, column: input_column }, transformation)| {
                    ColumnEdge {
                        output: output.clone(),
                        column: column.clone(),
                        input: table.clone(),
                        input_column: input_column.clone(),
                        transformation: *transformation,
                    }
                }));
            }
        }
        edges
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

    /// Each output as a step, and each URL of `failures` as a failed one. `root` is the URL of the warehouse. A table that was
    /// written is in the state `written`.
    pub fn steps(&self, root: &str, written: &StepState, failures: BTreeMap<String, Fault>) -> Vec<v1::StepProgress> {
        let root = format!("{}/", normalize(root));
        let failures = failures.into_iter().map(|(url, fault)| (normalize(&url), fault));
        let mut failures: BTreeMap<String, Fault> = failures.filter(|(url, _)| !is_internal(url)).collect();
        let mut outputs: Vec<(&String, &Output)> = self.outputs.iter().collect();
        outputs.sort_by_key(|(_, output)| output.first_at_ms);
        let mut steps = Vec::new();
        for (url, output) in outputs {
            let is_table = output.record.version >= 0;
            let mut step = self.step(&root, url, is_table, output.last_at_ms);
            step.state = if is_table { written.to_string() } else { StepState::Committed.to_string() };
            // Versions of a branch are not those of the table.
            let version = if *written == StepState::Staged { -1 } else { output.record.version };
            let (table, outcome) = (step.table.clone(), step.state.clone());
            step.record = Some(v1::StepRecord { table, outcome, version, ..output.record.clone() });
            steps.push(failures.remove(url).map_or_else(|| step.clone(), |fault| failed(step.clone(), fault)));
        }
        steps.extend(failures.into_iter().map(|(url, fault)| failed(self.step(&root, &url, true, 0), fault)));
        steps
    }

    fn step(&self, root: &str, url: &str, is_table: bool, ended_at_ms: u64) -> v1::StepProgress {
        let reads = self.reads.get(url).into_iter().flatten().map(|(url, is_table)| v1::StepRead {
            name: self.name(root, url, *is_table),
            is_table: *is_table,
            location: url.clone(),
            ..v1::StepRead::default()
        });
        let details =
            v1::StepDetails { ended_at_ms, location: url.to_owned(), reads: reads.collect(), ..Default::default() };
        v1::StepProgress { table: self.name(root, url, is_table), details: Some(details), ..Default::default() }
    }

    /// Names of steps must differ, and the last parts of paths may not.
    fn name(&self, root: &str, url: &str, is_table: bool) -> String {
        let Some(path) = url.strip_prefix(root) else { return url.to_owned() };
        let has_twin = || self.outputs.contains_key(&format!("{root}{}", path.replace(".db/", "/")));
        table_name(path)
            .filter(|_| is_table && !(path.contains(".db/") && has_twin()))
            .unwrap_or_else(|| path.to_owned())
    }
}

/// The columns of the rows of a write, each with the columns of tables and files that it is made of, also through views.
pub fn stored_origins(rows: &LogicalPlan, view_plan: ViewPlan) -> Vec<(String, Origins)> {
    let Ok(rows) = without_clause_conditions(rows.clone()) else { return Vec::new() };
    let names = rows.schema().fields().iter().map(|field| field.name().clone());
    let columns = names.zip(origins_with(&rows, &|scan| scan_origins(scan, view_plan)));
    columns.filter(|(name, _)| !name.starts_with("_lake_")).collect()
}

fn scan_origins(scan: &TableScan, view_plan: ViewPlan) -> Vec<Origins> {
    let Ok(table) = source_as_provider(&scan.source) else { return Vec::new() };
    if let Some(plan) = view_plan(table.as_ref()) {
        let (all, schema) = (origins_with(plan, &|scan| scan_origins(scan, view_plan)), table.schema());
        let origins = |name: &str| all.get(schema.index_of(name).ok()?).cloned();
        return scan.projected_schema.fields().iter().map(|field| origins(field.name()).unwrap_or_default()).collect();
    }
    table_location(table.as_ref()).map(|url| own_columns(scan, &normalize(url.as_str()))).unwrap_or_default()
}

/// The records of the tables that steps have committed to, also of those whose last write has failed.
pub fn committed_tables(steps: &[v1::StepProgress]) -> impl Iterator<Item = &v1::StepRecord> {
    steps.iter().filter_map(|step| step.record.as_ref()).filter(|record| record.version >= 0)
}

fn failed(step: v1::StepProgress, fault: Fault) -> v1::StepProgress {
    v1::StepProgress { state: StepState::Failed.to_string(), failure: Some(fault.into()), ..step }
}

/// `gold.days` for `gold/days` and `gold.db/days`, as jobs and SQL name it.
fn table_name(path: &str) -> Option<String> {
    let (schema, table) = path.split_once('/')?;
    let schema = schema.strip_suffix(".db").unwrap_or(schema);
    let is_name = |part: &str| part.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
    (is_name(schema) && is_name(table)).then(|| format!("{schema}.{table}"))
}

/// The one spelling of a location.
pub fn normalize(url: &str) -> String {
    store_url::canonical(url.trim_end_matches('/'))
}

fn is_internal(url: &str) -> bool {
    url.split('/').any(|part| matches!(part, ".lake" | "_lake"))
}
