//! Jobs of commit 5d4509f mean what they did. They are in `tests/releases/0.1.0`, with what that release made of one.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use super::*;

/// The folder from which they were submitted.
const FOLDER: &str = "/srv/lake";

fn stored(path: impl AsRef<Path>) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/releases/0.1.0");
    fs::read_to_string(folder.join(path)).unwrap()
}

fn stored_sql(path: &Path) -> Result<String, String> {
    Ok(stored(path.strip_prefix(FOLDER).unwrap()))
}

fn job(name: &str) -> Pipeline {
    let file = format!("examples/{name}/job.toml");
    let overrides = vec![("warehouse.root".to_owned(), format!("{FOLDER}/warehouse"))];
    let options = LoadOptions { overrides, working_directory: FOLDER.into(), ..options() };
    parse(&file, &stored(&file), &options, &stored_sql).unwrap_or_else(|errors| panic!("{errors}"))
}

#[test]
fn the_job_that_it_ran_is_understood_as_it_was() {
    let mut then: Pipeline = serde_json::from_str(&stored("examples/retail/pipeline.json")).unwrap();
    for source in &mut then.sources {
        let SourceInput::Files(files) = &mut source.input else { panic!("a source without files") };
        // A job that named no delimiter meant a comma. Now it is found out, and a comma is found where there is one.
        assert_eq!(files.csv.delimiter.take(), Some(','));
    }
    assert_eq!(job("retail"), then);
}

#[test]
fn its_drivers_can_read_the_job_as_it_is_submitted_today() {
    let known: Value = serde_json::from_str(&stored("examples/retail/pipeline.json")).unwrap();
    let submitted = job("retail").to_json().unwrap();
    assert_eq!(Pipeline::from_json(&submitted).unwrap(), job("retail"));
    let mut json: Value = serde_json::from_slice(&submitted).unwrap();
    for source in json["sources"].as_array_mut().unwrap() {
        // They pass over keys that they do not know.
        let mark = source["input"]["csv"].as_object_mut().unwrap().remove("finds_delimiter");
        assert_eq!(mark, Some(Value::Bool(true)));
    }
    assert_eq!(json["sources"], known["sources"]);
}

#[test]
fn its_other_jobs_are_read_and_ask_for_nothing_that_came_later() {
    let known: Value = serde_json::from_str(&stored("examples/retail/pipeline.json")).unwrap();
    let keys = |value: &Value| -> BTreeSet<String> { value.as_object().unwrap().keys().cloned().collect() };
    for (name, tables) in [("customers", 6), ("shop", 5), ("tpch", 22)] {
        let pipeline = job(name);
        assert_eq!((pipeline.tables.len(), pipeline.language()), (tables, Language::DataFusion), "{name}");
        // What came later is in the JSON only where a job asks for it.
        let json = serde_json::to_value(&pipeline).unwrap();
        assert!(keys(&json).is_subset(&keys(&known)), "{name}: {:?}", keys(&json));
        for table in json["tables"].as_array().unwrap() {
            assert_eq!(keys(table), keys(&known["tables"][0]), "{name}: {table}");
        }
    }
}
