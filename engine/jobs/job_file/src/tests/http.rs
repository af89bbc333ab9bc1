//! Sources that are read from a web server.

use super::mistakes::assert_one;
use super::*;

/// A job with one source at a web server that has these keys; the first one is in line 7.
fn job(keys: &str) -> String {
    let table = "[[table]]\nname = \"a\"\nfrom = \"api\"\nmode = \"append\"\n";
    format!("[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n[[source]]\nname = \"api\"\n{keys}\n{table}")
}

fn source(keys: &str) -> HttpSource {
    let pipeline = read(&job(keys)).unwrap();
    let again: Pipeline = serde_json::from_str(&serde_json::to_string(&pipeline).unwrap()).unwrap();
    assert_eq!(again, pipeline);
    let SourceInput::Http(http) = &pipeline.sources[0].input else { panic!("not http") };
    assert_eq!(pipeline.sources[0].input.location(), "https://shop.example/api/orders");
    http.as_ref().clone()
}

#[test]
fn a_source_with_an_address_is_read_from_a_web_server() {
    let url = "url = \"https://shop.example/api/orders?since=2026-01-01#top\"";
    let found = source(&format!("{url}\nformat = \"json\""));
    assert_eq!(found.url, "https://shop.example/api/orders?since=2026-01-01");
    assert_eq!((found.format, found.max_pages, found.rows.format), (HttpFormat::Json, 10_000, FileFormat::Json));
    assert_eq!((found.records, found.paging, found.rate_limit), (None, None, None));

    let found = source(&format!(
        "kind = \"http\"\n{url}\nformat = \"json\"\nrecords = \"data.items\"\nrate_limit = \"100/m\"\n\
         paging = {{ kind = \"offset\", size = 50 }}\n\
         headers = {{ Authorization = {{ env = \"SHOP_TOKEN\" }}, Accept = \"text/json\" }}"
    ));
    let size = Some(PageSize { parameter: "limit".to_owned(), records: 50 });
    assert_eq!(found.paging, Some(Paging::Offset { parameter: "offset".to_owned(), size }));
    assert_eq!(found.rate_limit, Some(RateLimit { requests: 100, per_ms: 60_000 }));
    assert_eq!(found.headers["Authorization"], Setting::Env("SHOP_TOKEN".to_owned()));
    assert_eq!(found.headers["Accept"], Setting::Literal("text/json".to_owned()));
}

#[test]
fn what_does_not_go_together_is_refused_where_it_stands() {
    let url = "url = \"https://shop.example/a\"\nformat = \"json\"";
    for (keys, beginning, words) in [
        ("kind = \"http\"\nformat = \"json\"".to_owned(), "job.toml:5:1: error[missing-key]: source.url", "kind http"),
        ("url = \"ftp://a/b\"\nformat = \"json\"".to_owned(), "job.toml:7:7: error[invalid-url]", "https://"),
        (
            "url = \"https://ann:x@shop.example/\"\nformat = \"json\"".to_owned(),
            "job.toml:7:7: error[literal-secret]",
            "headers = ",
        ),
        (
            "url = \"https://shop.example/?api_key=1\"\nformat = \"json\"".to_owned(),
            "job.toml:7:7: error[literal-secret]",
            "headers = ",
        ),
        (
            format!("{url}\nheaders = {{ X-Api-Key = \"1\" }}"),
            "job.toml:9:",
            "error[literal-secret]: source.headers.X-Api-Key: a secret",
        ),
        (format!("{url}\npath = \"a/\""), "job.toml:9:1: error[key-combination]: source.path", "kind = \"http\""),
        (format!("{url}\nincremental = true"), "job.toml:9:1: error[key-combination]", "kind = \"http\""),
        (format!("{url}\nrate_limit = \"5\""), "job.toml:9:14: error[invalid-value]", "5/s"),
        (format!("{url}\npaging = {{ kind = \"cursor\" }}"), "job.toml:9:", "error[missing-key]: source.paging.field"),
        (
            format!("{url}\npaging = {{ kind = \"link\", first = 1 }}"),
            "job.toml:9:",
            "error[key-combination]: source.paging.first",
        ),
        (
            "url = \"https://shop.example/a\"\nformat = \"csv\"\npaging = { kind = \"page\" }".to_owned(),
            "job.toml:9:",
            "error[key-combination]: source.paging.kind",
        ),
        (
            "url = \"https://shop.example/a\"\nformat = \"parquet\"".to_owned(),
            "job.toml:8:10: error[key-combination]",
            "json, lines or csv",
        ),
        ("path = \"a/\"\nformat = \"lines\"".to_owned(), "job.toml:8:10: error[key-combination]", "kind = \"http\""),
    ] {
        assert_one(&job(&keys), beginning, words);
    }
}

#[test]
fn an_export_needs_a_table_between_it_and_a_web_server() {
    let source = "url = \"https://shop.example/a\"\nformat = \"json\"";
    let export = "[[export]]\nname = \"out\"\nfrom = \"api\"\npath = \"out.csv\"\n";
    assert_one(&format!("{}{export}", job(source)), "job.toml:15:", "fill a table from 'api'");
}
