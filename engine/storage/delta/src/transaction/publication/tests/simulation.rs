//! Random histories of stage, publish, crash, commits of others and clean-up, against a model of the files of each table.
//!
//! `LAKE_SEED` is the first seed, and `LAKE_PUBLICATION_SEEDS` their number.

use std::collections::BTreeMap;

use lake_engine_testing::seeds::{asked, seed};
use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};

use super::*;

const TABLES: [&str; 3] = ["a", "b", "c"];
const PUBLICATIONS: usize = 8;

type Model = BTreeMap<&'static str, BTreeSet<String>>;

struct Simulation {
    lake: Lake,
    random: TestRng,
    model: Model,
    /// The files that others have committed, by table. Faults add to it while a publication runs.
    others: Arc<parking_lot::Mutex<Vec<(&'static str, String)>>>,
    outcomes: BTreeSet<&'static str>,
}

#[tokio::test]
async fn every_publication_is_in_all_of_its_tables_or_in_none() {
    let mut outcomes = BTreeSet::new();
    for seed in seed()..seed() + u64::from(asked("LAKE_PUBLICATION_SEEDS").unwrap_or(12)) {
        println!("seed {seed}");
        let random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        let mut simulation =
            Simulation { lake: lake(1), random, model: Model::new(), others: Arc::default(), outcomes };
        for number in 0..PUBLICATIONS {
            Box::pin(simulation.step(number)).await;
        }
        outcomes = simulation.outcomes;
    }
    assert_eq!(outcomes, ["crashed and published", "crashed without effect", "published", "refused"].into());
}

impl Simulation {
    fn below(&mut self, limit: usize) -> usize {
        self.random.next_u32() as usize % limit
    }

    async fn step(&mut self, number: usize) {
        let staging = Arc::new(Stores::default()).staging();
        let staged = Box::pin(self.stage(&staging, number)).await;
        let older = Box::pin(DeltaTable::open(&self.lake.stores, &self.lake.location("a"))).await.unwrap();
        if self.below(4) == 0 {
            self.other_writer(format!("early-{number}")).await;
        }
        let faults = self.faults(number);
        let outcome = interrupted(&staging, &self.lake.location("a"), faults, publish(&staging)).await;
        let in_logs = self.read(async |table| files_in_log(&self.lake, table).await).await;
        // A reader or a writer must notice by itself what a lost publisher has left.
        match self.below(4) {
            0 => self.other_writer(format!("late-{number}")).await,
            1 => Box::pin(self.clean_up()).await,
            _ => {}
        }
        let first = TABLES[self.below(TABLES.len())];
        let seen_first = files(&self.lake, &self.lake.stores, first).await;
        let seen = self.read(async |table| files(&self.lake, &self.lake.stores, table).await).await;
        assert!(seen_first.iter().eq(&seen[first]), "{first} had {seen_first:?} when it was read first");

        let is_ours = |file: &String| file.starts_with(&format!("staged-{number}-"));
        let is_published = seen.values().flatten().any(is_ours);
        assert!(is_published || !in_logs.values().flatten().any(is_ours), "other programs have seen staged files");
        self.outcomes.insert(match outcome {
            Some(Ok(_)) if is_published => "published",
            Some(Err(error)) if error.code() == "delta-conflict" && !is_published => "refused",
            None if is_published => "crashed and published",
            None => "crashed without effect",
            Some(outcome) => panic!("publication {number} has given {outcome:?}, and the tables have {seen:?}"),
        });
        if is_published {
            self.model.extend(staged.clone());
        }
        for (table, file) in self.others.lock().drain(..) {
            self.model.entry(table).or_default().insert(file);
        }
        for table in TABLES {
            assert_eq!(
                seen[table],
                self.model.get(table).cloned().unwrap_or_default(),
                "{table} after publication {number}"
            );
        }
        // A reader that has opened one table before the publication gets none of it from the others.
        let Some(older) = older.filter(|_| staged.contains_key("a")) else { return };
        let set = SnapshotSet::default();
        set.admit(older).await.unwrap();
        for table in staged.keys().filter(|table| is_published && **table != "a") {
            let files = names(Some(set.admit(self.lake.open(table).await).await.unwrap())).await;
            assert!(!files.iter().any(is_ours), "{table} has {files:?} beside the older a");
        }
    }

    /// Stages commits to some tables, and returns their files after that.
    async fn stage(&mut self, staging: &Arc<Stores>, number: usize) -> Model {
        let mut staged = Model::new();
        for commit in 0..=self.below(4) {
            let (table, file) = (TABLES[self.below(TABLES.len())], format!("staged-{number}-{commit}"));
            let is_overwrite = self.below(3) == 0;
            let expected = staged.entry(table).or_insert_with(|| self.model.get(table).cloned().unwrap_or_default());
            expected.retain(|_| !is_overwrite);
            expected.insert(file.clone());
            let change = if is_overwrite { Change::overwrite() } else { Change::append() };
            write(&self.lake, staging, table, change, &file).await.unwrap();
            assert!(files(&self.lake, staging, table).await.iter().eq(expected.iter()));
        }
        staged
    }

    fn faults(&mut self, number: usize) -> Vec<(usize, Fault)> {
        let mut faults = Vec::new();
        if self.below(2) == 0 {
            faults.push((self.below(6), Fault::Meanwhile(self.other_writer(format!("meanwhile-{number}")))));
        }
        let fault = [Fault::CrashBefore, Fault::CrashAfter, Fault::LostAnswer].into_iter().nth(self.below(4));
        faults.extend(fault.map(|fault| (self.below(7), fault)));
        faults
    }

    /// Lake or another program appends a file to a table, if that is there by then.
    fn other_writer(&mut self, file: String) -> futures::future::BoxFuture<'static, ()> {
        let (table, is_foreign) = (TABLES[self.below(TABLES.len())], self.below(2) == 0);
        let (stores, location, path) = (self.lake.stores.clone(), self.lake.location(table), self.lake.path(table));
        let others = self.others.clone();
        Box::pin(async move {
            let Some(base) = DeltaTable::open_log(&stores, &location).await.unwrap() else { return };
            if is_foreign {
                write_foreign(&path, &[add(&file)]);
            } else {
                let adds = vec![Add { path: file.clone(), data_change: true, ..Add::default() }];
                let request =
                    CommitRequest { txn: (file.clone(), 1), ..crate::tests::request(Change::append(), adds, 1) };
                Box::pin(commit(&stores, &base, request)).await.unwrap();
            }
            others.lock().push((table, file));
        })
    }

    /// What a clean-up does a week later.
    async fn clean_up(&mut self) {
        let table = TABLES[self.below(TABLES.len())];
        let Some(found) = DeltaTable::open_log(&self.lake.stores, &self.lake.location(table)).await.unwrap() else {
            return;
        };
        Box::pin(finish_all(&found)).await.unwrap();
        drop(fs::remove_dir_all(self.lake.path(table).join(RECORDS)));
    }

    async fn read(&self, files: impl AsyncFn(&str) -> Vec<String>) -> Model {
        let mut found = Model::new();
        for table in TABLES {
            found.insert(table, files(table).await.into_iter().collect());
        }
        found
    }
}
