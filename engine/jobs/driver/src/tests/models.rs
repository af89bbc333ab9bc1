//! Models that a job trains and asks.

use super::*;

const CHURN: &str = "[[model]]\nname = \"churn\"\nkind = \"random_forest\"\nfrom = \"customers\"\ntarget = \"churned\"\n\
                     features = [\"orders\", \"country\"]\ntrees = 20\n";

/// Customers of whom more leave the fewer orders they have.
fn customers(reversed: bool) -> String {
    let line = |id: u32| {
        let (orders, country) = (id % 10, ["DE", "FR", ""][id as usize % 3]);
        format!("{id},{orders},{country},{}\n", u32::from(id * 7_919 % 97 % 10 >= orders))
    };
    let mut lines: Vec<String> = (0..1_000).map(line).collect();
    if reversed {
        lines.reverse();
    }
    format!("id,orders,country,churned\n{}", lines.concat())
}

fn with_customers() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("customers.csv"), customers(false)).unwrap();
    folder
}

async fn run_steps(folder: &TempDir, steps: &str, run_number: i64) -> lake_engine_base::Result<StepRecord> {
    let text = format!(
        "[job]\nname = \"j\"\nversion = 2\n[warehouse]\nroot = \"lake\"\n\
         [[source]]\nname = \"customers\"\nformat = \"csv\"\npath = \"customers.csv\"\n\
         schema = {{ id = \"bigint\", orders = \"int\", country = \"string\", churned = \"int\" }}\n{steps}\n"
    );
    let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder.path());
    let pipeline = lake_job_file::parse("job.toml", &text, &options, &|_| Err(String::new()));
    run_job(folder, pipeline.unwrap_or_else(|errors| panic!("{errors}")), run_number, Arc::new(Alone)).await.0
}

fn exported(name: &str, sql: &str) -> String {
    format!("[[export]]\nname = \"{name}\"\npath = \"{name}.csv\"\nsql = \"{sql}\"\n")
}

fn read(folder: &TempDir, name: &str) -> String {
    std::fs::read_to_string(folder.path().join(format!("{name}.csv"))).unwrap()
}

#[tokio::test]
async fn a_job_asks_the_model_that_it_has_trained_and_the_same_rows_give_the_same_one() {
    let folder = with_customers();
    let scores = exported("scores", "SELECT churned, predict('Churn', orders, country) AS risk FROM customers");
    let versions = exported(
        "versions",
        "SELECT count(*) AS versions, count(DISTINCT model) AS models, min(auc) > 0.6 AS is_good, max(r2) AS r2, \
         min(learned_rows + held_out_rows) AS n FROM models.churn",
    );
    let steps = format!("{CHURN}min_auc = 0.6\n{scores}{versions}");
    run_steps(&folder, &steps, 1).await.unwrap();
    let log = std::fs::read_to_string(folder.path().join("lake/models/churn/_delta_log/00000000000000000001.json"));
    let (_, auc) = log.as_deref().unwrap().split_once("\"model.auc\":\"").unwrap();
    assert!(auc.starts_with("0.") && !log.as_deref().unwrap().contains("model.rmse"), "{auc}");
    let (mut left, mut stayed) = (Vec::new(), Vec::new());
    for line in read(&folder, "scores").lines().skip(1) {
        let (churned, risk) = line.split_once(',').unwrap();
        let risk: f64 = risk.parse().unwrap();
        assert!((0.0..=1.0).contains(&risk), "{line}");
        if churned == "1" { left.push(risk) } else { stayed.push(risk) }
    }
    assert_eq!(left.len() + stayed.len(), 1_000);
    let mean = |risks: &[f64]| risks.iter().sum::<f64>() / risks.len() as f64;
    assert!(mean(&left) > mean(&stayed) + 0.2, "{} and {}", mean(&left), mean(&stayed));

    std::fs::write(folder.path().join("customers.csv"), customers(true)).unwrap();
    run_steps(&folder, &steps, 2).await.unwrap();
    assert_eq!(read(&folder, "versions"), "versions,models,is_good,r2,n\n2,1,true,,1000\n");
}

#[tokio::test]
async fn a_model_learns_from_columns_that_its_query_takes_by_their_table() {
    let folder = with_customers();
    let query = "sql = \"SELECT c.orders, c.country, c.churned FROM customers AS c\"";
    let kinds = exported("kinds", "SELECT kind FROM models.churn");
    run_steps(&folder, &(CHURN.replace("from = \"customers\"", query) + &kinds), 1).await.unwrap();
    assert_eq!(read(&folder, "kinds"), "kind\nrandom_forest\n");
}

#[tokio::test]
async fn a_table_of_versions_without_onnx_gets_it_with_the_next_one() {
    let folder = with_customers();
    let first = CHURN.replace("name = \"churn\"", "name = \"trained\"");
    let earlier = "[[table]]\nname = \"earlier\"\npath = \"lake/models/churn\"\nmode = \"append\"\n\
                   sql = \"SELECT trained_at, run_id, kind, target, learned_rows, held_out_rows, auc, accuracy, log_loss, \
                   calibration_error, rmse, r2, importance, model FROM models.trained\"\n";
    run_steps(&folder, &format!("{first}{earlier}"), 1).await.unwrap();
    let counts = "SELECT count(*) AS versions, count(onnx) AS files, count(DISTINCT model) AS models FROM models.churn";
    run_steps(&folder, &format!("{CHURN}{}", exported("versions", counts)), 2).await.unwrap();
    assert_eq!(read(&folder, "versions"), "versions,files,models\n2,1,1\n");
}

#[tokio::test]
async fn rows_are_compared_with_those_that_a_model_has_learned_from() {
    let folder = with_customers();
    let scored = "[[model]]\nname = \"scored\"\nkind = \"linear\"\ntarget = \"churned\"\nfeatures = [\"score\"]\n\
                  sql = \"SELECT churned, orders AS score FROM customers\"\n";
    let drift = "drift('churn', orders, country)";
    let each = "drift_by_feature('Scored', orders)";
    let compared = exported(
        "compared",
        &format!(
            "SELECT {drift} < 0.25 AS is_low, {drift} FILTER (WHERE orders > 7) > 1 AS is_high, \
             {each} LIKE '%\\\"score\\\":%' AND {each} LIKE '%\\\"predict\\\":%' AS has_each, \
             {drift} FILTER (WHERE orders > 100) AS nothing FROM customers"
        ),
    );
    run_steps(&folder, &format!("{CHURN}{scored}{compared}"), 1).await.unwrap();
    assert_eq!(read(&folder, "compared"), "is_low,is_high,has_each,nothing\ntrue,true,true,\n");
}

#[tokio::test]
async fn customers_are_put_into_groups() {
    let folder = with_customers();
    let level = "if(orders < 5, 0, 100) + orders";
    let model = format!(
        "[[model]]\nname = \"kinds\"\nkind = \"kmeans\"\nsql = \"SELECT country, {level} AS level FROM customers\"\n\
         features = [\"level\"]\nclusters = 2\nmin_r2 = 0.9\n"
    );
    let asked = format!("SELECT orders < 5 AS is_low, predict('kinds', {level}) AS kind FROM customers");
    let groups = exported("groups", &format!("SELECT DISTINCT is_low, kind FROM ({asked}) AS asked ORDER BY kind"));
    run_steps(&folder, &format!("{model}{groups}"), 1).await.unwrap();
    let found = read(&folder, "groups");
    assert!(found.lines().count() == 3 && found.contains("true,") && found.contains("false,"), "{found}");
    let error = run_steps(&folder, &model.replace("[\"level\"]", "[\"country\"]"), 2).await.unwrap_err();
    assert!(error.code() == "model-columns" && error.to_string().contains("a time or a number"), "{error}");
}

#[tokio::test]
async fn a_model_that_is_not_good_enough_or_asked_about_something_else_fails_the_step() {
    let folder = with_customers();
    let ask =
        |arguments: &str| exported("scores", &format!("SELECT predict('churn', {arguments}) AS risk FROM customers"));
    for (number, (steps, class, code, words)) in (1..).zip([
        (format!("{CHURN}min_auc = 0.999\n"), ErrorClass::DataQuality, "model-quality", "min_auc = 0.999"),
        (
            CHURN.replace("\"orders\"", "\"ordrs\""),
            ErrorClass::InvalidJob,
            "model-columns",
            "id, orders, country, churned",
        ),
        (
            CHURN.replace("\"churned\"", "\"country\"").replace(", \"country\"]", "]"),
            ErrorClass::InvalidJob,
            "model-columns",
            "true or false",
        ),
        (
            format!("{CHURN}{}", ask("country, orders")),
            ErrorClass::InvalidJob,
            "model-columns",
            "has learned from orders, country",
        ),
        (format!("{CHURN}{}", ask("orders")), ErrorClass::InvalidJob, "model-columns", "in this order"),
        (format!("{CHURN}{}", ask("0.5, orders")), ErrorClass::InvalidJob, "model-columns", "given a value, orders:"),
    ]) {
        let error = run_steps(&folder, &steps, number).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (class, code), "{error}");
        assert!(error.to_string().contains(words), "{error}");
    }
}
