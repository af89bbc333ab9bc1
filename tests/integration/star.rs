//! The star schema of `examples/star`, from its files to the export.

use anyhow::Result;
use lake_tests::fixture::{Workspace, example};
use lake_tests::http::get;
use lake_tests::oracle::Oracle;
use lake_tests::process::binary;
use lake_tests::submit::Submit;
use serde_json::{Value, json};

#[test]
fn facts_have_the_customer_of_their_time_also_when_that_arrives_later() -> Result<()> {
    let workspace = Workspace::new()?;
    let (root, job) = (workspace.url("lake"), example("star")?);
    let out = workspace.path().join("out");
    let first = "Graz,1,19.90\nVienna,1,9.00\nunknown,1,4.50\n";
    let second = "Graz,1,19.90\nLinz,1,19.90\nSalzburg,2,22.50\nVienna,1,9.00\n";
    for (day, expected) in [("2026-09-01", first), ("2026-09-02", second), ("2026-09-02", second)] {
        let submit = Submit::local().warehouse(&root).arg("--param").arg(format!("day={day}"));
        submit.arg("--param").arg(format!("out={}", out.display())).arg(&job).run()?.succeeded()?;
        let exported = std::fs::read_to_string(out.join("sales_by_city.csv"))?;
        assert_eq!(exported, format!("city,orders,amount\n{expected}"), "{day}");
    }
    let table = |name: &str| format!("{root}/gold/{name}");
    let counts = "SELECT count(*), count(DISTINCT customer_key) FROM t";
    // Two versions of the first customer, and none that is inferred.
    assert_eq!(Oracle::new().query(&table("dim_customer"), counts)?, [json!(["4", "4"])]);
    assert_eq!(Oracle::new().query(&table("fact_sales"), counts)?, [json!(["5", "4"])]);
    Submit::new().arg("--test").arg(&job).run()?.succeeded()?;

    let ports = ["--port", "0", "--flight-port", "0", "--connect-port", "0", "--http-port", "0"];
    let gateway = Submit::new().program(binary("lake")?).arg("gateway").args(ports).arg("--endpoints").arg(&job);
    let gateway = gateway.arg("--warehouse").arg(workspace.path().join("lake"));
    let mut gateway = gateway.arg("--work-dir").arg(workspace.path().join("work")).start(workspace.path())?;
    let address = gateway.listening("http")?;
    for (path, rows) in [
        ("customers/1", json!([{"customer_id": 1, "city": "Linz", "segment": "home"}])),
        ("products/10/recommended", json!([{"product_id": 11, "name": "Fountain pen", "customers": 1}])),
    ] {
        let answer: Value = serde_json::from_str(&get(&address, &format!("/data/{path}"))?)?;
        assert_eq!(answer, json!({"rows": rows, "next": null}), "{path}");
    }
    assert_eq!(get(&address, "/data/sales")?.matches("\"city\"").count(), 4);
    assert!(gateway.terminate()?.success());
    Ok(())
}
