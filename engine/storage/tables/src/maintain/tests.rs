//! Whatever is done to a table, and in whichever order, it has the rows that a plain list has after the same steps.

mod long_log;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::{DataType, Field, Schema};
use lake_engine_delta as delta;
use lake_engine_delta::operations::hide::hide;
use lake_engine_delta::{
    Change, CommitOutcome, DeltaTable, DeltaTableProvider, FILE, LiveFile, NewTable, ROW_NUMBER, Reads, Removes,
    checkpoint_if_due, commit,
};
use lake_engine_session::runner::local::LocalRunner;
use proptest::prelude::*;
use tokio::runtime::Builder;

use super::optimize::{Place, replace, write};
use super::restore::go_back;
use super::*;
use crate::tests::{Lake, lake, request};

#[derive(Debug, Clone)]
enum Step {
    /// New rows, one more than this.
    Append(i64),
    /// Rows whose remainder by 5 is this one get larger, and those with the next one go.
    Merge(i64),
    /// Rows whose remainder by 5 is this one go, and their files stay.
    Hide(i64),
    /// Files are merged, or clustered by the rows' number.
    Optimize { clusters: bool },
    /// Files are merged, and before that is committed, this step gets in.
    Overtaken(Box<Step>),
    /// The last write comes again, because its process was killed before it knew of its commit.
    Repeated,
    /// A process is killed after it has written its files.
    Killed,
    /// Of what no version needs, or of all but the newest version.
    Vacuum { is_safe: bool },
    /// To one of the versions that are left.
    Restore(usize),
}

fn step() -> impl Strategy<Value = Step> {
    let writes = prop_oneof![
        (1_i64..20).prop_map(Step::Append),
        (0_i64..5).prop_map(Step::Merge),
        (0_i64..5).prop_map(Step::Hide),
    ];
    prop_oneof![
        4 => writes.clone(),
        3 => any::<bool>().prop_map(|clusters| Step::Optimize { clusters }),
        2 => writes.prop_map(|step| Step::Overtaken(Box::new(step))),
        1 => Just(Step::Repeated),
        1 => Just(Step::Killed),
        1 => any::<bool>().prop_map(|is_safe| Step::Vacuum { is_safe }),
        2 => (0_usize..20).prop_map(Step::Restore),
    ]
}

/// A table, and what it has to be.
struct Trial {
    lake: Lake,
    warehouse: Warehouse,
    rows: Vec<i64>,
    /// Of each version that can still be read.
    versions: BTreeMap<i64, Vec<i64>>,
    run: i64,
}

impl Trial {
    async fn new() -> Self {
        let lake = lake(1);
        let new = NewTable {
            name: "t".to_owned(),
            schema: Arc::new(Schema::new(vec![Field::new("n", DataType::Int64, true)])),
            partition_by: Vec::new(),
            properties: [("delta.enableDeletionVectors".to_owned(), "true".to_owned())].into(),
        };
        DeltaTable::create(&lake.stores, &lake.location("t"), &new).await.unwrap();
        let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
        Self { lake, warehouse, rows: Vec::new(), versions: [(0, Vec::new())].into(), run: 0 }
    }

    async fn take(&mut self, step: &Step) {
        match step {
            Step::Append(_) | Step::Merge(_) | Step::Hide(_) => self.write(step).await,
            Step::Optimize { clusters } => {
                let resources =
                    Resources { cores: 1, memory_bytes: 64 << 20, spill_directory: self.lake.path("spill") };
                let cluster_by = if *clusters { vec!["n".to_owned()] } else { Vec::new() };
                let options = OptimizeOptions { cluster_by, ..OptimizeOptions::default() };
                optimize(&self.warehouse, "t", options, resources).await.unwrap();
            }
            Step::Overtaken(other) => self.overtaken(other).await,
            Step::Repeated => self.repeated().await,
            Step::Killed => {
                self.lake.write(&self.lake.open("t").await, "SELECT CAST(1 AS BIGINT) AS n").await;
            }
            Step::Vacuum { is_safe } => {
                let retain = (!is_safe).then_some(Duration::ZERO);
                let options = VacuumOptions { retain, allow_loss: !is_safe, ..VacuumOptions::default() };
                let done = vacuum(&self.warehouse, "t", options).await.unwrap();
                self.versions.retain(|version, _| *version >= done.readable_since);
            }
            Step::Restore(which) => {
                let (version, rows) = self.versions.iter().nth(which % self.versions.len()).unwrap();
                let (then, rows) = (delta::Wanted::Version(*version), rows.clone());
                Box::pin(go_back(&self.lake.open("t").await, then, false)).await.unwrap();
                self.rows = rows;
            }
        }
    }

    async fn write(&mut self, step: &Step) {
        self.run += 1;
        let table = self.lake.open("t").await;
        let change = match step {
            Step::Append(rows) => {
                let (first, last) = (self.run * 100, self.run * 100 + rows);
                self.rows.extend(first..=last);
                let sql = format!("SELECT value AS n FROM generate_series({first}, {last})");
                let adds = self.lake.write(&table, &sql).await.adds;
                request(Change::append(), adds, self.run)
            }
            Step::Merge(remainder) => {
                let next = (remainder + 1) % 5;
                self.rows.retain(|n| n % 5 != next);
                self.rows.iter_mut().filter(|n| **n % 5 == *remainder).for_each(|n| *n += 10_000);
                let rows: Vec<String> = self.rows.iter().map(|n| format!("({n})")).collect();
                let adds = match rows.is_empty() {
                    true => Vec::new(),
                    false => {
                        let sql = format!("SELECT CAST(n AS BIGINT) AS n FROM (VALUES {}) AS v(n)", rows.join(", "));
                        self.lake.write(&table, &sql).await.adds
                    }
                };
                let removes = Removes::Files(table.live_files().await.unwrap().to_vec());
                request(Change::merge(removes, Reads::Everything, &["n".to_owned()]), adds, self.run)
            }
            Step::Hide(remainder) => {
                self.rows.retain(|n| n % 5 != *remainder);
                request(self.hiding(&table, *remainder).await, Vec::new(), self.run)
            }
            other => panic!("{other:?} is no write"),
        };
        let outcome = commit(&self.lake.stores, &table, change).await.unwrap();
        checkpoint_if_due(&table, outcome.version()).await;
    }

    /// The change that hides rows by deletion vectors.
    async fn hiding(&self, table: &Snapshot, remainder: i64) -> Change {
        let live: BTreeMap<usize, LiveFile> = table.live_files().await.unwrap().iter().cloned().enumerate().collect();
        let numbered = live.iter().map(|(number, file)| (*number, file));
        let provider = DeltaTableProvider::numbered(table, numbered).unwrap();
        let sql = format!("SELECT {FILE}, {ROW_NUMBER} FROM t WHERE n % 5 = {remainder}");
        let plan = self.lake.plan(provider, &sql).await;
        let returns = hide(table, &live, &self.lake.run(plan).await.unwrap()).await.unwrap();
        let touched = live.into_values().filter(|file| returns.iter().any(|stays| stays.path == file.path)).collect();
        Change { returns, ..Change::merge(Removes::Files(touched), Reads::Nothing, &[]) }
    }

    /// No run is committed twice, also when the table has gone back to a version before it.
    async fn repeated(&self) {
        let table = self.lake.open("t").await;
        let adds = self.lake.write(&table, "SELECT CAST(1 AS BIGINT) AS n").await.adds;
        // Before the first write, these files are what a killed process leaves.
        if self.run > 0 {
            let again = request(Change::append(), adds, self.run);
            let outcome = commit(&self.lake.stores, &table, again).await.unwrap();
            assert!(matches!(outcome, CommitOutcome::AlreadyCommitted(_)), "{outcome:?}");
        }
    }

    /// Either both have their effect, or the merging of files has none.
    async fn overtaken(&mut self, other: &Step) {
        let table = self.lake.open("t").await;
        let files: Vec<LiveFile> = table.live_files().await.unwrap().to_vec();
        let runner = LocalRunner::new(1, self.lake.session.runtime_env());
        let group = if files.is_empty() { Vec::new() } else { vec![files] };
        let session = self.lake.session.clone();
        let place = Place { runner: &runner, session: &session, label: "t".to_owned(), may_write: &|| Ok(()) };
        let written = write(&table, &group, 1 << 20, None, &place).await.unwrap();
        let before = self.rows.len();
        self.write(other).await;
        let version = self.lake.open("t").await.version();
        self.versions.insert(version, sorted(&self.rows));
        let outcome = replace(&table, &group, &written, Vec::new(), &place).await;
        let is_in_the_way = match other {
            Step::Merge(_) => !group.is_empty(),
            _ => self.rows.len() < before,
        };
        assert_eq!(outcome.is_err(), is_in_the_way, "{outcome:?}");
    }

    /// Compares the newest version, and another one.
    async fn check(&mut self, step: &Step) {
        let table = self.lake.open("t").await;
        let expected = sorted(&self.rows);
        assert_eq!(self.read(&table).await, expected, "after {step:?}");
        self.versions.insert(table.version(), expected);
        let (version, rows) = self.versions.first_key_value().unwrap();
        let oldest = table.as_of(*version).await.unwrap();
        assert_eq!(self.read(&oldest).await, *rows, "version {version} after {step:?}");
    }

    async fn read(&self, table: &Snapshot) -> Vec<i64> {
        let lines = self.lake.query(table, "SELECT n FROM t ORDER BY n").await;
        lines.iter().map(|line| line.parse().unwrap()).collect()
    }
}

fn sorted(rows: &[i64]) -> Vec<i64> {
    let mut rows = rows.to_vec();
    rows.sort_unstable();
    rows
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn tables_have_the_rows_of_a_serial_model(steps in proptest::collection::vec(step(), 1..12)) {
        Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap().block_on(async {
            let mut trial = Trial::new().await;
            for step in &steps {
                trial.take(step).await;
                trial.check(step).await;
            }
        });
    }
}
