//! `[[model]]`: what it means, and what is refused.

use std::collections::BTreeMap;

use super::mistakes::assert_one;
use super::*;

/// A job with a table, and with a model that has these keys; its first key is in line 15.
fn model(keys: &str) -> String {
    format!(
        "[job]\nname = \"j\"\nversion = 2\n[warehouse]\nroot = \"/lake\"\n\
         [[source]]\nname = \"rows\"\nformat = \"csv\"\npath = \"rows/\"\n\
         [[table]]\nname = \"gold.features\"\nfrom = \"rows\"\nmode = \"overwrite\"\n\
         [[model]]\n{keys}\n"
    )
}

const CHURN: &str = "name = \"Churn\"\nkind = \"random_forest\"\nfrom = \"gold.features\"\ntarget = \"churned\"\n\
                     features = [\"orders\", \"age\"]\n";

#[test]
fn a_model_is_a_table_that_gets_its_versions_and_is_read_by_who_asks_it() {
    let scores = "[[table]]\nname = \"gold.scores\"\nmode = \"overwrite\"\n\
                  sql = \"SELECT id, predict('churn', orders, age) AS risk FROM gold.features\"\n";
    let keys = format!("{CHURN}min_auc = 0.8\nmax_log_loss = 1\nseed = 7\nheld_out = \"12.5%\"\n{scores}");
    let mut options = options();
    options.full_refresh = true;
    let pipeline = read_with(&model(&keys), &options).unwrap_or_else(|errors| panic!("{errors}"));
    let names: Vec<String> = pipeline.tables.iter().map(|table| table.name.to_string()).collect();
    assert_eq!(names, ["gold.features", "models.churn", "gold.scores"]);
    assert_eq!(pipeline.dependencies(), [vec![], vec![0], vec![0, 1]]);
    let step = &pipeline.tables[1];
    assert_eq!((step.location.as_str(), &step.mode), ("file:///lake/models/churn", &WriteMode::Append));
    let limits = [("max_log_loss", "1"), ("min_auc", "0.8")].map(|(key, value)| (key.to_owned(), value.to_owned()));
    let expected = Model {
        kind: ModelKind::RandomForest,
        target: Some("churned".to_owned()),
        features: vec!["orders".to_owned(), "age".to_owned()],
        split_by: None,
        held_out_basis_points: 1_250,
        seed: 7,
        trees: 100,
        depth: 10,
        clusters: None,
        limits: BTreeMap::from(limits),
    };
    assert_eq!(step.model.as_deref(), Some(&expected));
    let json = serde_json::to_string(&pipeline).unwrap();
    assert_eq!(serde_json::from_str::<Pipeline>(&json).unwrap(), pipeline);
    // Tables without a model are written as in older versions.
    assert_eq!(json.matches("\"model\"").count(), 1, "{json}");
}

#[test]
fn groups_have_no_target() {
    let keys = CHURN.replace("random_forest", "kmeans").replace("target = \"churned\"\n", "");
    let pipeline = read(&model(&format!("{keys}min_r2 = 0.5\n"))).unwrap_or_else(|errors| panic!("{errors}"));
    let learned = pipeline.tables[1].model.as_deref().unwrap();
    assert_eq!((&learned.target, learned.clusters, learned.trees), (&None, Some(8), 0));
}

#[test]
fn what_no_model_can_learn_from_is_refused_at_its_place() {
    let linear = CHURN.replace("random_forest", "linear");
    for (keys, beginning, words) in [
        (
            CHURN.replace("\"age\"", "\"Churned\""),
            "job.toml:19:12: error[invalid-value]: model.features",
            "is the target",
        ),
        (CHURN.replace("\"age\"", "\"Orders\""), "job.toml:19:12: error[invalid-value]", "is there twice"),
        (format!("{CHURN}split_by = \"age\""), "job.toml:19:12: error[invalid-value]", "is 'split_by'"),
        (
            CHURN.replace("\"orders\", \"age\"", ""),
            "job.toml:19:12: error[invalid-value]",
            "expected 1 to 1000 columns",
        ),
        (CHURN.replace("Churn", "my churn"), "job.toml:15:8: error[invalid-name]: model.name", "not a name of a model"),
        (
            CHURN.replace("random_forest", "kmeans"),
            "job.toml:18:1: error[key-combination]: model.target",
            "predicts no column",
        ),
        (CHURN.replace("target = \"churned\"\n", ""), "job.toml:14:", "error[missing-key]: model.target"),
        (format!("{CHURN}clusters = 5"), "job.toml:20:1: error[key-combination]: model.clusters", "kmeans"),
        (format!("{linear}trees = 5"), "job.toml:20:1: error[key-combination]: model.trees", "random_forest"),
        (format!("{linear}min_auc = 0.5"), "job.toml:20:1: error[key-combination]: model.min_auc", "\"linear\""),
        (format!("{CHURN}min_auc = 80"), "job.toml:20:11: error[invalid-value]: model.min_auc", "expected 0 to 1"),
        (format!("{CHURN}held_out = \"100%\""), "job.toml:20:12: error[invalid-value]: model.held_out", "\"20%\""),
        (format!("{CHURN}depth = 40"), "job.toml:20:9: error[invalid-value]: model.depth", "1 to 15"),
        (
            CHURN.replace("gold.features", "stream(gold.features)"),
            "job.toml:15:8: error[not-supported]: model",
            "a model learns from all rows",
        ),
        (
            format!("{CHURN}[[table]]\nname = \"models.churn\"\nfrom = \"rows\"\nmode = \"append\""),
            "job.toml:15:8: error[duplicate-name]: model.name",
            "already the name of the table",
        ),
    ] {
        assert_one(&model(&keys), beginning, words);
    }
    let running = model(CHURN).replace("version = 2", "version = 2\ntrigger = \"5s\"");
    assert_one(&running, "job.toml:4:11: error[not-supported]: job.trigger", "trained anew in each round");
}
