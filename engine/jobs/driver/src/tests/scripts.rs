//! Steps with a script, as far as they need no Python.

use lake_job::Script;

use super::*;
use crate::dry_run;

/// A job with a table that gets what a script makes of this query.
fn scripted(folder: &TempDir, sql: &str) -> Pipeline {
    let mut job = job(folder, &format!("{}\ncolumns = {{ id = \"bigint\" }}", query(sql)));
    job.tables[0].script = Some(Script { file: "a.py".to_owned(), text: String::new() });
    job
}

#[tokio::test]
async fn a_dry_run_shows_the_columns_of_a_script_and_finds_mistakes_in_the_query_before_it() {
    let folder = folder();
    let planned = dry_run(scripted(&folder, "SELECT word FROM numbers")).await.unwrap();
    assert_eq!(planned.steps[0].columns, ["id bigint"]);
    let error = dry_run(scripted(&folder, "SELECT word FROM numbers WHERE id > make_array(id)")).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::InvalidJob, "{error}");
}

#[tokio::test]
async fn a_script_may_leave_out_a_column_that_its_query_takes_by_its_table() {
    let folder = folder();
    let planned = dry_run(scripted(&folder, "SELECT n.word FROM numbers AS n")).await.unwrap();
    assert_eq!(planned.steps[0].columns, ["id bigint"]);
}

#[tokio::test]
async fn a_guarded_job_runs_no_script() {
    let (folder, guard) = (folder(), Guard::new("*", "").unwrap());
    let spill_directory = folder.path().join("spill");
    let resources = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory };
    let (progress, _watched) = watch::channel(Vec::new());
    let job = scripted(&folder, "SELECT id FROM numbers");
    let stop = Stop::default();
    let ran = run_guarded(job, resources, Some(&guard), Vec::new(), progress, &stop);
    assert_eq!(Box::pin(ran).await.unwrap_err().code, "script-python");
}
