//! A job on a branch.

use super::*;

const JOB: &str = r#"
    [job]
    name = "shop"
    version = 2
    [warehouse]
    root = "/lake"
    [alert]
    on = ["failed"]
    [connection.crm]
    kind = "postgres"
    url = { env = "CRM" }
    [[source]]
    name = "orders"
    connection = "crm"
    table = "orders"
    changes = true
    [[table]]
    name = "bronze.orders"
    from = "orders"
    mode = "merge"
    keys = ["id"]
    [[table]]
    name = "gold.orders"
    from = "bronze.orders"
    mode = "overwrite"
    [[export]]
    name = "copy"
    from = "gold.orders"
    path = "/out/orders.csv"
"#;

#[test]
fn on_a_branch_a_job_reaches_no_slot_and_sends_nothing() {
    let options = LoadOptions::new(chrono::NaiveDate::MIN, "/");
    let job = crate::parse("job.toml", JOB, &options, &|_: &Path| Err(String::new())).unwrap();
    let job = job.on_branch("dev".parse().unwrap());
    assert_eq!(Vec::from_iter(job.steps().map(|step| step.name.to_string())), ["gold.orders"]);
    assert!(job.sources.is_empty() && job.alert.is_none());
    assert_eq!(job.name_at_masters(), "shop (branch dev)");

    let json = job.to_json().unwrap();
    assert_eq!(Pipeline::from_json(&json).unwrap(), job);
    // A driver that knows no branches needs this key.
    assert!(!String::from_utf8(json).unwrap().contains("\"warehouse_root\""));
}
