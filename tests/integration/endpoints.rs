//! Applications ask the queries of `[[endpoint]]` over HTTP.

use anyhow::{Context, Result};
use lake_tests::fixture::{NUMBERS, Workspace};
use lake_tests::http::{get, request};
use lake_tests::process::binary;
use lake_tests::submit::Submit;
use serde_json::{Value, json};

const ENDPOINTS: &str = r#"
[[endpoint]]
path = "buckets/{bucket}"
sql = "SELECT bucket, numbers FROM gold.buckets WHERE bucket = :bucket"
params = { bucket = { type = "int" } }
requests_per_minute = 3

[[endpoint]]
path = "buckets"
sql = "SELECT bucket FROM gold.buckets WHERE bucket >= :least ORDER BY bucket"
params = { least = { type = "int", default = 0 } }
page_size = 4
"#;

#[test]
fn an_application_asks_by_key_and_page_until_it_asks_too_often() -> Result<()> {
    let workspace = Workspace::with_numbers(1000)?;
    let job = workspace.job("numbers", &format!("{NUMBERS}{ENDPOINTS}"))?;
    Submit::local().arg(&job).run()?.succeeded()?;
    let ports = ["--port", "0", "--flight-port", "0", "--connect-port", "0", "--http-port", "0"];
    let gateway = Submit::new().program(binary("lake")?).arg("gateway").args(ports).arg("--endpoints").arg(&job);
    let gateway = gateway.arg("--warehouse").arg(workspace.path().join("warehouse"));
    let mut gateway = gateway.arg("--work-dir").arg(workspace.path().join("work")).start(workspace.path())?;
    let address = gateway.listening("http")?;
    let ask = |path: &str| -> Result<(u16, Value)> {
        let answer = request(&address, &format!("GET /data/{path}"), &[], "")?;
        Ok((answer.status, serde_json::from_str(answer.text()?).with_context(|| path.to_owned())?))
    };

    let (status, found) = ask("buckets/7")?;
    assert_eq!((status, found), (200, json!({"rows": [{"bucket": 7, "numbers": 100}], "next": null})));
    assert_eq!(ask("buckets/70")?.1["rows"], Value::Array(Vec::new()));
    let (status, refused) = ask("buckets/7%20OR%201%3D1")?;
    assert_eq!((status, &refused["error"]["code"]), (400, &Value::from("parameters")));
    let (status, refused) = ask("buckets/7")?;
    assert_eq!((status, &refused["error"]["code"]), (429, &Value::from("request-limit")));
    let (status, refused) = ask("buckets/7/numbers")?;
    assert_eq!((status, &refused["error"]["code"]), (404, &Value::from("no-endpoint")));

    let (mut path, mut buckets) = ("buckets?least=1".to_owned(), Vec::new());
    loop {
        let (_, page) = ask(&path)?;
        let rows = page["rows"].as_array().context("no rows")?;
        assert!(rows.len() <= 4, "{page}");
        buckets.extend(rows.iter().filter_map(|row| row["bucket"].as_i64()));
        let Some(next) = page["next"].as_str() else { break };
        path = next.strip_prefix("/data/").context("another path")?.to_owned();
    }
    assert_eq!(buckets, Vec::from_iter(1..10));

    let hits = || -> Result<f64> {
        let metrics = get(&address, "/metrics")?;
        let line = metrics.lines().find(|line| line.starts_with("lake_gateway_result_cache_hits_total"));
        Ok(line.and_then(|line| line.rsplit(' ').next()).context("no count of hits")?.parse()?)
    };
    let first = ask("buckets?least=8")?;
    let before = hits()?;
    assert_eq!(ask("buckets?least=8")?, first);
    assert!(hits()? > before, "the answer was not remembered");
    assert_eq!(ask("buckets?least=9")?.1["rows"], json!([{"bucket": 9}]));

    let (_, description) = ask("openapi.json")?;
    assert_eq!(description["paths"]["/data/buckets/{bucket}"]["get"]["parameters"][0]["in"], "path");

    for (path, expected) in [("buckets", "\"/lake/data/buckets?limit=4"), ("openapi.json", "\"/lake/data/buckets\"")] {
        let below = request(&address, &format!("GET /data/{path}"), &[("X-Forwarded-Prefix", "/lake")], "")?;
        assert!(below.text()?.contains(expected), "{}", below.text()?);
    }
    assert!(gateway.terminate()?.success());
    Ok(())
}
