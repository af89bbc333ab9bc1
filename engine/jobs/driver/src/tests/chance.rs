//! Whole jobs over random rows, in random runs, with drivers that are lost and others that write meanwhile.
//!
//! `LAKE_CASES` says how many cases each test has, and `LAKE_SEED` with which seed the first one begins. A failure names its seed.

use std::collections::BTreeMap;
use std::ops::Range;

use lake_engine_testing::seeds::{asked, seed};

use super::quarantine::Losing;
use super::races::Meanwhile;
use super::streams::Job;
use super::*;

/// Files with changes, all of which are read at each run unless a test adds `incremental`.
const CHANGES: &str = "[[source]]\nname = \"changes\"\nformat = \"csv\"\npath = \"in/\"\n\
                       schema = { id = \"bigint\", at = \"bigint\", city = \"string\", op = \"string\" }\n";
const KEYED: &str = "keys = [\"id\"]\nsequence_by = \"at\"\ndelete_when = \"op = 'd'\"\nomit = [\"op\"]\n";
const COLUMNS: &str = "id, at, city, op";

fn seeds() -> Range<u64> {
    seed()..seed() + u64::from(asked("LAKE_CASES").unwrap_or(3))
}

/// Numbers that a seed decides.
struct Chance(u64);

/// A change of a key at a time; without a city it deletes the key.
type Change = (usize, usize, Option<&'static str>);

impl Chance {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % end
    }

    /// Changes of four keys for each of so many runs, in no order and some of them twice. The first one deletes nothing.
    fn changes(&mut self, runs: usize) -> Vec<Vec<Change>> {
        let mut known = BTreeMap::from([((0, 0), Some("Rom"))]);
        let mut all = vec![Vec::new(); runs];
        all[0].push((0, 0, Some("Rom")));
        for run in &mut all {
            for _ in 0..=self.below(6) {
                let (id, at) = (self.below(4), self.below(9));
                let city = [Some("Rom"), Some("Ulm"), Some("Bonn"), None][self.below(4)];
                run.push((id, at, *known.entry((id, at)).or_insert(city)));
            }
        }
        all
    }

    /// Nothing, or what makes rows move between partitions, or be hidden and followed.
    fn layout(&mut self) -> &'static str {
        let followed =
            "properties = { \"delta.enableDeletionVectors\" = true, \"delta.enableChangeDataFeed\" = true }\n";
        ["", "partition_by = [\"city\"]\n", followed][self.below(3)]
    }

    /// Runs the step of a job, whose first driver may be lost. Then the same run goes on, or the next one.
    async fn run(&mut self, job: &Job<'_>, run: usize, change: impl Fn(&mut LoadOptions)) {
        let number = 2 * i64::try_from(run).unwrap() + 1;
        let (first, _) = run_job(job.folder, job.pipeline(&change), number, Losing::after(self.below(5))).await;
        if let Err(error) = first {
            assert_eq!(error.code(), "lease-expired", "{error}");
            job.run_with(number + i64::try_from(self.below(2)).unwrap(), change).await.unwrap();
        }
    }
}

fn arrive(folder: &TempDir, run: usize, changes: &[Change]) {
    let line = |(id, at, city): &Change| format!("{id},{at},{},{}", city.unwrap_or(""), city.map_or("d", |_| "u"));
    let lines: Vec<String> = changes.iter().map(line).collect();
    std::fs::create_dir_all(folder.path().join("in")).unwrap();
    std::fs::write(folder.path().join(format!("in/{run}.csv")), format!("id,at,city,op\n{}\n", lines.join("\n")))
        .unwrap();
}

/// The rows of a merge, by its rule: the newest change of each key.
fn newest(changes: &[Change]) -> Vec<String> {
    let mut ordered = changes.to_vec();
    ordered.sort_unstable();
    let last: BTreeMap<usize, Change> = ordered.into_iter().map(|change| (change.0, change)).collect();
    last.values().filter_map(|(id, at, city)| Some(format!("{id}|{at}|{}", (*city)?))).collect()
}

/// The rows of a history, by its rule: a version for each span in which a key has one city.
fn versions(changes: &[Change]) -> Vec<String> {
    let mut ordered = changes.to_vec();
    ordered.sort_unstable();
    let spans: Vec<&[Change]> = ordered.chunk_by(|one, other| (one.0, one.2) == (other.0, other.2)).collect();
    let mut rows = Vec::new();
    for (place, span) in spans.iter().enumerate() {
        let ((id, from, city), (_, last, _)) = (span[0], span[span.len() - 1]);
        let next = spans.get(place + 1).map(|next| next[0]).filter(|next| next.0 == id);
        let to = next.map(|(_, at, _)| at.to_string()).unwrap_or_default();
        rows.extend(city.map(|city| format!("{id}|{last}|{city}|{from}|{to}")));
    }
    rows.sort();
    rows
}

#[tokio::test]
async fn any_order_any_cut_and_any_lost_driver_give_the_table_of_the_rules() {
    for seed in seeds() {
        for (mode, source) in [("merge", "incremental = true\n"), ("scd2", "")] {
            let (folder, mut chance) = (tempfile::tempdir().unwrap(), Chance(seed));
            let sql = format!("sql = \"SELECT {COLUMNS} FROM changes\"");
            let step = format!("name = \"t\"\n{sql}\nmode = \"{mode}\"\n{KEYED}{}", chance.layout());
            let job = Job { folder: &folder, version: 2, body: &format!("{CHANGES}{source}[[table]]\n{step}") };
            let runs = chance.changes(4);
            for (run, changes) in runs.iter().enumerate() {
                arrive(&folder, run, changes);
                chance.run(&job, run, |_| {}).await;
            }
            let expected = if mode == "merge" { newest(&runs.concat()) } else { versions(&runs.concat()) };
            assert_eq!(job.rows("t").await, expected, "{mode}, seed {seed}");
        }
    }
}

#[tokio::test]
async fn new_rows_make_run_by_run_the_tables_that_all_rows_make_at_once() {
    let body = format!(
        "{CHANGES}incremental = true\n\
         [[table]]\nname = \"events\"\nmode = \"append\"\nsql = \"SELECT {COLUMNS} FROM changes\"\n\
         [[table]]\nname = \"few\"\nmode = \"append\"\nsql = \"SELECT id, at FROM stream(events) WHERE id < 3\"\n\
         [[table]]\nname = \"people\"\nmode = \"merge\"\nfrom = \"stream(events)\"\n{KEYED}\
         properties = {{ \"delta.enableChangeDataFeed\" = true }}\n\
         [[table]]\nname = \"cities\"\nmode = \"merge\"\nkeys = [\"city\"]\non_change = \"apply\"\n\
         sql = \"SELECT city, count(*) AS people FROM stream(people) GROUP BY city\"\n\
         [[table]]\nname = \"total\"\nmode = \"overwrite\"\nsql = \"SELECT count(*) AS n, sum(at) AS times FROM people\"\n"
    );
    for seed in seeds() {
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [parts, whole] = folders.each_ref().map(|folder| Job { folder, version: 2, body: &body });
        for (run, changes) in Chance(seed).changes(4).iter().enumerate() {
            for folder in &folders {
                arrive(folder, run, changes);
            }
            parts.run(i64::try_from(run).unwrap() + 1).await.unwrap();
        }
        whole.run(1).await.unwrap();
        for table in ["events", "few", "people", "cities", "total"] {
            // A table that follows changes also says when each row came.
            let values = |rows: Vec<String>| -> Vec<String> {
                let columns = if table == "cities" { 2 } else { 4 };
                rows.iter().map(|row| row.split('|').take(columns).collect::<Vec<_>>().join("|")).collect()
            };
            assert_eq!(values(parts.rows(table).await), values(whole.rows(table).await), "{table}, seed {seed}");
        }
    }
}

#[tokio::test]
async fn each_row_is_in_the_table_or_its_quarantine_once_wherever_drivers_of_runs_and_replays_are_lost() {
    let body = |check: &str| {
        format!(
            "{CHANGES}incremental = true\n[[table]]\nname = \"t\"\nmode = \"append\"\n\
             sql = \"SELECT id, at FROM changes\"\n\
             [[table.expect]]\nname = \"late\"\ncheck = \"{check}\"\naction = \"quarantine\"\n"
        )
    };
    for seed in seeds() {
        let (folder, mut chance) = (tempfile::tempdir().unwrap(), Chance(seed));
        let runs = chance.changes(3);
        let job = Job { folder: &folder, version: 2, body: &body("at > 5") };
        for (run, changes) in runs.iter().enumerate() {
            arrive(&folder, run, changes);
            chance.run(&job, run, |_| {}).await;
        }
        let job = Job { body: &body("at > 2"), ..job };
        chance.run(&job, runs.len(), |options| options.replay = Some("t".to_owned())).await;
        for (table, is_good) in [("t", true), ("t_quarantine", false)] {
            let expected = runs.iter().flatten().filter(|(_, at, _)| (*at > 2) == is_good);
            let mut expected: Vec<String> = expected.map(|(id, at, _)| format!("{id}|{at}")).collect();
            expected.sort();
            let found: Vec<String> =
                job.rows(table).await.iter().map(|row| row.split('|').take(2).collect::<Vec<_>>().join("|")).collect();
            assert_eq!(found, expected, "{table}, seed {seed}");
        }
    }
}

#[tokio::test]
async fn merges_that_overtake_each_other_leave_the_newest_row_of_each_key() {
    for seed in seeds() {
        let (folder, mut chance) = (tempfile::tempdir().unwrap(), Chance(seed));
        let step = format!(
            "name = \"t\"\nmode = \"merge\"\nsql = \"SELECT {COLUMNS} FROM changes\"\n{KEYED}{}",
            chance.layout()
        );
        let body = format!("{CHANGES}[[table]]\n{step}");
        let runs = chance.changes(4);
        let pipeline = |run: usize| {
            arrive(&folder, run, &runs[run]);
            let body = body.replace("in/", &format!("in/{run}.csv"));
            Pipeline { name: format!("job{run}"), ..Job { folder: &folder, version: 2, body: &body }.pipeline(|_| {}) }
        };
        // The first two find no table.
        for run in [0, 2] {
            run_job(&folder, pipeline(run + 1), 1, Meanwhile::run(pipeline(run), 1)).await.0.unwrap();
        }
        let job = Job { folder: &folder, version: 2, body: &body };
        assert_eq!(job.rows("t").await, newest(&runs.concat()), "seed {seed}");
    }
}
