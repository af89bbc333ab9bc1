//! Jobs with `publish = "together"`.

use lake_engine_delta::DeltaTable;
use lake_job::Publish;

use super::races::Meanwhile;
use super::rounds::while_it_runs_as;
use super::streams::Job;
use super::*;

/// `gold.total` has at most `most` in it.
fn shop(most: i64) -> String {
    format!(
        r#"
[[source]]
name = "landing"
format = "csv"
path = "in/"
incremental = true
schema = {{ id = "bigint", price = "bigint" }}
[[table]]
name = "bronze.orders"
from = "landing"
mode = "append"
expect = [{{ name = "positive", check = "price > 0", action = "quarantine" }}]
[[table]]
name = "silver.orders"
from = "stream(bronze.orders)"
mode = "append"
[[table]]
name = "gold.total"
mode = "overwrite"
sql = "SELECT sum(price) AS total FROM silver.orders"
expect = [{{ name = "small", check = "total <= {most}", action = "fail" }}]
"#
    )
}

const EXPORT: &str =
    "[[export]]\nname = \"orders\"\nfrom = \"silver.orders\"\nformat = \"csv\"\npath = \"orders.csv\"\n";
const TABLES: [&str; 4] = ["bronze.orders", "bronze.orders_quarantine", "silver.orders", "gold.total"];

pub(super) fn together(options: &mut LoadOptions) {
    options.overrides.push(("job.publish".to_owned(), "together".to_owned()));
}

fn continued(options: &mut LoadOptions) {
    together(options);
    options.continues = true;
}

fn arrives(folder: &TempDir, name: &str, rows: &str) {
    std::fs::create_dir_all(folder.path().join("in")).unwrap();
    std::fs::write(folder.path().join("in/.new"), format!("id,price\n{rows}")).unwrap();
    std::fs::rename(folder.path().join("in/.new"), folder.path().join("in").join(name)).unwrap();
}

async fn versions(folder: &TempDir) -> Vec<Option<i64>> {
    let mut versions = Vec::new();
    for table in TABLES {
        let location = url::Url::from_file_path(folder.path().join("lake").join(table.replace('.', "/"))).unwrap();
        versions.push(DeltaTable::open(&Arc::default(), &location).await.unwrap().map(|table| table.version()));
    }
    versions
}

#[tokio::test]
async fn a_run_that_fails_at_its_last_table_changes_no_table_and_sends_no_export() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &(shop(100) + EXPORT) };
    arrives(&folder, "a.csv", "1,500\n2,-1\n");
    assert_eq!(job.run_with(1, together).await.unwrap_err().class(), ErrorClass::DataQuality);
    assert_eq!(versions(&folder).await, [None; 4]);
    assert!(!folder.path().join("orders.csv").exists());

    arrives(&folder, "a.csv", "1,50\n2,-1\n");
    let steps = job.run_with(2, together).await.unwrap();
    assert_eq!(steps.iter().map(|step| step.version).collect::<Vec<_>>(), [2, 2, 2, -1]);
    assert_eq!(versions(&folder).await, [Some(2); 4]);
    let exported = std::fs::read_to_string(folder.path().join("orders.csv")).unwrap();
    assert!(exported.contains("1,50"), "{exported}");

    arrives(&folder, "b.csv", "3,60\n4,-2\n");
    job.run_with(3, together).await.unwrap_err();
    assert_eq!(versions(&folder).await, [Some(2); 4]);
    assert_eq!(std::fs::read_to_string(folder.path().join("orders.csv")).unwrap(), exported);
}

#[tokio::test]
async fn a_run_without_news_changes_nothing_and_a_later_one_reads_each_row_once() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &shop(100) };
    arrives(&folder, "a.csv", "1,5\n");
    job.run_with(1, together).await.unwrap();
    let steps = job.run_with(2, together).await.unwrap();
    assert!(steps.iter().all(|step| step.outcome == "UNCHANGED"), "{steps:?}");
    // A job may change its mind at any time.
    for (number, name) in [(3, "b.csv"), (4, "c.csv"), (5, "d.csv")] {
        arrives(&folder, name, &format!("{number},5\n"));
        job.run_with(number, if number == 4 { |_: &mut LoadOptions| {} } else { together }).await.unwrap();
    }
    assert_eq!(job.rows("silver.orders").await, ["1|5|", "3|5|", "4|5|", "5|5|"]);
    assert_eq!(job.rows("gold.total").await, ["20"]);
}

#[tokio::test]
async fn a_continued_run_takes_over_the_steps_that_are_as_they_were() {
    let changed = shop(1000).replace(
        "from = \"stream(bronze.orders)\"",
        "sql = \"SELECT id, price + 1 AS price FROM stream(bronze.orders)\"",
    );
    for (body, options, expected) in [
        (shop(1000), continued as fn(&mut LoadOptions), "500"),
        (changed, continued, "501"),
        (shop(1000), together, "507"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        arrives(&folder, "a.csv", "1,500\n2,-1\n");
        Job { folder: &folder, version: 2, body: &shop(100) }.run_with(1, together).await.unwrap_err();
        // Only a step that runs again reads it.
        arrives(&folder, "b.csv", "3,7\n");
        let job = Job { folder: &folder, version: 2, body: &body };
        job.run_with(2, options).await.unwrap();
        assert_eq!(job.rows("gold.total").await, [expected]);
        assert_eq!(job.rows("bronze.orders_quarantine").await.len(), 1);
        job.run_with(3, together).await.unwrap();
        assert_eq!(job.rows("silver.orders").await.len(), 2);
    }
}

#[tokio::test]
async fn rows_that_others_append_during_a_run_reach_the_steps_behind_their_table() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &shop(100) };
    arrives(&folder, "a.csv", "1,5\n");
    job.run_with(1, together).await.unwrap();
    arrives(&folder, "b.csv", "2,5\n");
    let body = "[[table]]\nname = \"bronze.orders\"\nmode = \"append\"\nsql = \"SELECT 9L AS id, 30L AS price\"\n";
    let other = Pipeline { name: "other".to_owned(), ..Job { folder: &folder, version: 2, body }.pipeline(|_| {}) };
    let commits = Arc::new(AtFirstPermit { other: Meanwhile::run(other, 1) });
    run_job(&folder, job.pipeline(together), 2, commits).await.0.unwrap();
    assert_eq!(job.rows("silver.orders").await, ["1|5|", "2|5|", "9|30|"]);
    assert_eq!(job.rows("gold.total").await, ["40"]);
}

#[tokio::test]
async fn a_slice_that_others_replace_meanwhile_is_no_conflict_for_another_slice() {
    let folder = tempfile::tempdir().unwrap();
    let slice = |id: i64| {
        let body = format!(
            "[[table]]\nname = \"t.slices\"\nsql = \"SELECT {id} AS id\"\nmode = \"replace_where\"\nreplace_where = \"id = {id}\"\n"
        );
        Pipeline { name: format!("slice-{id}"), ..Job { folder: &folder, version: 2, body: &body }.pipeline(together) }
    };
    run_job(&folder, slice(1), 1, Arc::new(Alone)).await.0.unwrap();
    let commits = Arc::new(AtFirstPermit { other: Meanwhile::run(slice(2), 1) });
    assert_eq!(run_job(&folder, slice(3), 1, commits).await.0.unwrap().version, 3);
    // A step that had run again would have left the file of its first attempt.
    let files = std::fs::read_dir(folder.path().join("lake/t/slices")).unwrap().map(|file| file.unwrap().path());
    assert_eq!(files.filter(|path| path.extension().is_some_and(|ending| ending == "parquet")).count(), 3);
}

/// Masters during whose first permission another run takes place: by then all steps are staged.
struct AtFirstPermit {
    other: Arc<dyn Commits>,
}

#[lake_macros::async_impl]
impl Commits for AtFirstPermit {
    async fn permit(&self, _table: &str, _inputs: &str) -> lake_engine_base::Result<u64> {
        self.other.check().map(|()| 0)
    }

    fn check(&self) -> lake_engine_base::Result<()> {
        Ok(())
    }

    async fn record(&self, _step: StepRecord) -> lake_engine_base::Result<()> {
        Ok(())
    }

    fn keeps_records(&self) -> bool {
        false
    }
}

#[tokio::test]
async fn rounds_are_published_together_through_checkpoints_and_compactions() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &shop(1000) };
    arrives(&folder, "0.csv", "0,1\n");
    let pipeline = Pipeline { publish: Publish::Together, ..job.pipeline(|_| {}) };
    while_it_runs_as(pipeline, &folder, async |mut shown| {
        for number in 1..25 {
            shown.has_written("silver.orders", number).await;
            arrives(&folder, &format!("{number}.csv"), &format!("{number},1\n"));
        }
        shown.has_written("silver.orders", 25).await;
    })
    .await;
    assert_eq!((job.rows("silver.orders").await.len(), job.rows("gold.total").await), (25, vec!["25".to_owned()]));
    let log = std::fs::read_dir(folder.path().join("lake/bronze/orders/_delta_log")).unwrap();
    let names: Vec<String> = log.map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
    assert!(names.iter().any(|name| name.ends_with("checkpoint.parquet")), "{names:?}");
}

#[tokio::test]
async fn a_run_is_continued_only_with_its_options_and_at_its_time() {
    let folder = tempfile::tempdir().unwrap();
    let body = |divisor: i64| {
        format!(
            "[[table]]\nname = \"t.a\"\nmode = \"append\"\nsql = \"SELECT 1 AS n, now() AS at\"\n\
             [[table]]\nname = \"t.b\"\nmode = \"overwrite\"\nsql = \"SELECT count_if(at = now()) DIV {divisor} AS n FROM t.a\"\n"
        )
    };
    let (failing, job) =
        (Job { folder: &folder, version: 2, body: &body(0) }, Job { folder: &folder, version: 2, body: &body(1) });
    let run = async |job: &Job<'_>, number, options: fn(&mut LoadOptions)| {
        run_job(&folder, job.pipeline(options), number, Arc::new(Alone)).await.0
    };
    assert_eq!(run(&job, 1, continued).await.unwrap_err().code(), "continue");
    assert!(run(&failing, 2, together).await.unwrap_err().to_string().contains("no table was published"));
    let refreshed = |options: &mut LoadOptions| {
        continued(options);
        options.full_refresh = true;
    };
    assert!(run(&job, 3, refreshed).await.unwrap_err().to_string().contains("--full-refresh"));
    run(&job, 4, continued).await.unwrap();
    assert_eq!(job.rows("t.b").await, ["1"]);
    assert_eq!(run(&job, 5, continued).await.unwrap_err().code(), "continue");
    assert_eq!(job.rows("t.a").await.len(), 1);
}
