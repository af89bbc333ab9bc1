//! `[[endpoint]]`: what it means, and what is refused.

use super::mistakes::assert_one;
use super::*;

/// A job with a source and a table, and with an endpoint that has these keys; its first key is in line 16.
fn endpoint(keys: &str) -> String {
    format!(
        "[job]\nname = \"j\"\nversion = 2\ntime_zone = \"Europe/Berlin\"\n[warehouse]\nroot = \"/lake\"\n\
         [[source]]\nname = \"rows\"\nformat = \"csv\"\npath = \"rows/\"\n\
         [[table]]\nname = \"gold.sales\"\nfrom = \"rows\"\nmode = \"append\"\n[[endpoint]]\n{keys}\n"
    )
}

fn endpoints(text: &str) -> Vec<Endpoint> {
    parse_endpoints("job.toml", text, &options(), &sql_file).unwrap_or_else(|errors| panic!("{errors}"))
}

#[test]
fn values_of_a_request_are_parameters_of_the_query_with_their_types() {
    let text = endpoint(
        "path = \"customers/{id}\"\nsql = \"SELECT * FROM gold.sales WHERE id = :id AND day >= :since AND id < :id + 9\"\n\
         params = { id = { type = \"int\" }, since = { type = \"date\", default = \"yesterday\" } }",
    );
    let found = endpoints(&text).remove(0);
    assert_eq!(
        found.sql,
        "SELECT * FROM gold.sales WHERE id = CAST($1 AS BIGINT) AND day >= CAST($2 AS DATE) AND id < CAST($1 AS BIGINT) + 9"
    );
    assert_eq!((found.written_path().as_str(), found.page_size), ("customers/{id}", 100));
    assert_eq!((found.language, found.time_zone.as_deref()), (Language::Spark, Some("Europe/Berlin")));
    let defaults: Vec<_> = found.parameters.iter().map(|one| (one.name.as_str(), one.default.as_deref())).collect();
    assert_eq!(defaults, [("id", None), ("since", Some("yesterday"))]);
    // Runs do not carry it.
    assert!(!serde_json::to_string(&read(&text).unwrap()).unwrap().contains("customers"));
}

#[test]
fn an_endpoint_of_version_1_names_the_functions_that_it_calls() {
    let text = endpoint(
        "path = \"a\"\nsql = \"SELECT Sum(abs(id)) AS n FROM gold.sales WHERE id = gold.f(:id)\"\n\
         params = { id = { type = \"int\" } }",
    );
    assert!(lake_job_sql::version_1_functions(&endpoints(&text)[0]).is_empty());
    let older = text.replace("version = 2\ntime_zone = \"Europe/Berlin\"\n", "");
    assert_eq!(lake_job_sql::version_1_functions(&endpoints(&older)[0]), ["sum", "abs", "gold.f"]);
}

#[test]
fn endpoints_may_have_a_file_of_their_own_which_is_no_job_to_run() {
    let text = "[job]\nname = \"api\"\n[warehouse]\nroot = \"/lake\"\n\
                [[endpoint]]\npath = \"sales\"\nsql = \"SELECT * FROM gold.sales\"\n";
    assert_eq!(endpoints(text).len(), 1);
    assert_one(text, "job.toml:1:1: error[missing-key]: table", "the job fills no table");
}

#[test]
fn mistakes_in_an_endpoint_are_found_when_the_job_is_read() {
    let sql = "sql = \"SELECT * FROM gold.sales\"";
    let id = "sql = \"SELECT * FROM gold.sales WHERE id = :id\"";
    for (keys, beginning, words) in [
        ("path = \"a\"".to_owned(), "job.toml:15", "exactly one of 'sql' and 'sql_file'"),
        (format!("path = \"a//b\"\n{sql}"), "job.toml:16", "expected a path such as"),
        (format!("path = \"../a\"\n{sql}"), "job.toml:16", "expected a path such as"),
        (format!("path = \"openapi.json\"\n{sql}"), "job.toml:16", "choose another path"),
        (format!("path = \"a/{{id}}\"\n{sql}"), "job.toml:16", "'{id}' is not among the 'params'"),
        (format!("path = \"a\"\n{sql}\npage_size = 0"), "job.toml:18", "expected 1 to 10000, found 0"),
        (format!("path = \"a\"\n{sql}\nrequests_per_minute = 0"), "job.toml:18", "expected 1 to 1000000, found 0"),
        (format!("path = \"a\"\n{id}"), "job.toml:17", "':id' is not among the 'params'"),
        (format!("path = \"a\"\n{sql}\nparams.id.type = \"int\""), "job.toml:17", "parameter 'id' is not used"),
        (format!("path = \"a\"\n{id}\nparams.id = {{ type = \"int\", default = \"x\" }}"), "job.toml:18", "an integer"),
        ("path = \"a\"\nsql = \"SELECT * FROM rows\"".to_owned(), "job.toml:17", "fill a table from 'rows'"),
        ("path = \"a\"\nsql = \"DELETE FROM gold.sales\"".to_owned(), "job.toml:17", "expected a SELECT"),
        (format!("path = \"a\"\n{sql}\n[[endpoint]]\npath = \"/a\"\n{sql}"), "job.toml:19", "another endpoint at 'a'"),
    ] {
        assert_one(&endpoint(&keys), beginning, words);
    }
}
