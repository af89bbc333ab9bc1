use chrono::NaiveDate;
use lake_job_file::{LoadOptions, parse_tests};

use super::*;

/// Orders from files, cleaned, and merged into customers with what they have spent.
const JOB: &str = r#"
[job]
name = "shop"
version = 2
[params]
ds = { type = "date" }
[warehouse]
root = "s3://nowhere/lake"
[storage."s3://nowhere"]
access_key_id = { env = "NO_SUCH_VARIABLE" }
[[source]]
name = "orders"
format = "csv"
path = "s3://nowhere/orders/ds=${ds}/"
schema = { id = "bigint", customer = "string", price = "decimal(10,2)", day = "date" }
[[source]]
name = "rates"
format = "parquet"
path = "s3://nowhere/rates.parquet"
[[table]]
name = "silver.orders"
mode = "replace_where"
replace_where = "day = DATE '${ds}'"
partition_by = ["day"]
sql = "SELECT id, customer, price, day FROM orders WHERE day = DATE '${ds}' AND _rescued IS NULL"
[[table.expect]]
name = "has_price"
check = "price > 0"
action = "drop"
[[table]]
name = "gold.customers"
mode = "merge"
keys = ["customer"]
sequence_by = ["day"]
sql = "SELECT customer, sum(price) AS spent, max(day) AS day FROM silver.orders GROUP BY customer"
[[table.expect]]
name = "is_rich"
check = "spent < 1000"
action = "fail"
[[table]]
name = "gold.rated"
mode = "overwrite"
sql = "SELECT o.id, o.price * r.rate AS euros, current_date() AS day FROM silver.orders o CROSS JOIN rates r"
"#;

async fn tested_in(folder: &Path, tests: &str) -> Tested {
    let options = LoadOptions::new(NaiveDate::default(), folder);
    let tests = parse_tests("job.toml", &format!("{JOB}{tests}"), &options, &|_| Err(String::new()));
    let tests = tests.unwrap_or_else(|errors| panic!("{errors}"));
    let here = tempfile::tempdir().unwrap();
    test(tests, 256 << 20, here.path()).await.unwrap()
}

/// What one test says, line by line, without its name.
async fn said(tests: &str) -> Vec<String> {
    let tested =
        tested_in(Path::new("/jobs"), &format!("[[test]]\nname = \"t\"\nparams.ds = \"2026-01-31\"\n{tests}")).await;
    tested.to_string().lines().skip(2).map(|line| line.trim().to_owned()).collect()
}

const ORDERS: &str = r#"
table = "silver.orders"
existing = [{ id = 1, customer = "Ada", price = 1, day = 2026-01-30 }, { id = 9, day = 2026-01-31 }]
given.orders = [
  { id = 2, customer = "Bob", price = 2.5, day = 2026-01-31 },
  { id = 3, customer = "Eve", price = -1, day = "2026-01-31" },
  { id = 4, _rescued = "4;;;", day = 2026-01-31 },
]
"#;

#[tokio::test]
async fn a_step_is_run_with_given_rows_and_no_store() {
    let expected = "expect = [{ id = 2, price = 2.50 }, { id = 1, price = 1 }]\nviolations.has_price = 1";
    assert_eq!(said(&format!("{ORDERS}{expected}")).await, [""; 0]);
    // Columns in any case, and those that are not named are not compared.
    assert_eq!(said(&format!("{ORDERS}expect = [{{ ID = 1 }}, {{ id = 2 }}]")).await, [""; 0]);
}

#[tokio::test]
async fn a_failure_names_the_cells_that_differ() {
    let expected =
        "expect = [{ id = 2, price = 3 }, { id = 1, customer = \"Ada\", price = 1 }]\nviolations.has_price = 2";
    let expected = said(&format!("{ORDERS}{expected}")).await;
    let lines = [
        "row 1 (id = 2): price is 2.50, expected 3.00; customer is Bob, expected NULL",
        "expectation has_price is violated by 1 row, expected 2",
    ];
    assert_eq!(expected, lines);
    let other = said(&format!("{ORDERS}expect = [{{ id = 1 }}]")).await;
    assert_eq!(other, ["the table has another row: id = 2"]);
    let column = said(&format!("{ORDERS}expect = [{{ idd = 1 }}]")).await;
    assert_eq!(column, ["expect: there is no column 'idd': expected some of id, customer, price, day"]);
}

const CUSTOMERS: &str = r#"
table = "gold.customers"
existing = [{ customer = "Ada", spent = 5, day = 2026-01-30 }, { customer = "Bob", spent = 7, day = 2026-02-01 }]
given."silver.orders" = [
  { customer = "Ada", price = 20, day = 2026-01-31 },
  { customer = "Bob", price = 1, day = 2026-01-31 },
]
"#;

#[tokio::test]
async fn the_merged_result_is_tested_with_the_types_of_the_query_before() {
    let expected = "expect = [{ customer = \"Ada\", spent = 20 }, { customer = \"Bob\", spent = 7 }]";
    assert_eq!(said(&format!("{CUSTOMERS}{expected}")).await, [""; 0]);
}

#[tokio::test]
async fn a_step_that_refuses_its_rows_leaves_the_table_as_it_was() {
    let rich = CUSTOMERS.replace("price = 20", "price = 2000");
    let expected = "expect = [{ customer = \"Ada\", spent = 5 }, { customer = \"Bob\", spent = 7 }]";
    assert_eq!(said(&format!("{rich}{expected}\nviolations.is_rich = 1")).await, [""; 0]);
    // Who does not expect it gets the error.
    let error = said(&format!("{rich}{expected}")).await;
    assert!(error[0].starts_with("expectation 'is_rich' (spent < 1000) is violated by 1 of 2 rows"), "{error:?}");
}

#[tokio::test]
async fn unknown_columns_are_those_of_the_rows_and_now_is_what_the_test_says() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("orders.csv"), "id,price\n1,2.00\n").unwrap();
    let rated = r#"
[[test]]
name = "rated"
table = "gold.rated"
params.ds = "2026-01-31"
now = 2026-03-01T12:00:00Z
given."silver.orders" = "orders.csv"
given.rates = [{ rate = 1.5 }]
expect = [{ id = 1, euros = 3, day = 2026-03-01 }]
[[test]]
name = "no rates"
table = "gold.rated"
params.ds = "2026-01-31"
given."silver.orders" = "orders.csv"
given.rates = []
expect = []
"#;
    let tested = tested_in(folder.path(), rated).await;
    assert_eq!((tested.passed, tested.failed), (1, 1), "{tested}");
    let TestOutcome::Error { error } = &tested.tests[1].outcome else { panic!("{tested}") };
    assert!(error.message.starts_with("rows of rates: there is no row"), "{error}");
    assert_eq!(tested.tests[1].place, "job.toml:53");
    let document = serde_json::to_value(&tested).unwrap();
    assert_eq!(document["tests"][0]["result"], "passed");
    assert_eq!(document["tests"][1]["error"]["class"], "invalid-job");
}

#[tokio::test]
async fn a_query_whose_column_no_row_names_is_refused_at_its_place() {
    let given = "given.\"silver.orders\" = [{ id = 1, price = 2 }]\ngiven.rates = [{ other = 1 }]";
    let error = said(&format!("table = \"gold.rated\"\nexisting = [{{ id = 1 }}]\n{given}\nexpect = []")).await;
    assert!(error[0].starts_with("job.toml:") && error[0].contains("rate"), "{error:?}");
}

#[tokio::test]
async fn rows_that_are_given_for_inputs_that_are_read_only_once_are_the_new_ones() {
    let landed = r#"
[[source]]
name = "landing"
format = "csv"
path = "s3://nowhere/landing/"
incremental = true
schema = { id = "bigint" }
[[table]]
name = "bronze.landed"
from = "landing"
mode = "append"
[[table]]
name = "silver.landed"
mode = "append"
sql = "SELECT id, id * 2 AS twice FROM stream(bronze.landed)"
[[test]]
name = "files"
table = "bronze.landed"
params.ds = "2026-01-31"
existing = [{ id = 1 }]
given.landing = [{ id = 2 }]
expect = [{ id = 1 }, { id = 2 }]
[[test]]
name = "rows"
table = "silver.landed"
params.ds = "2026-01-31"
existing = [{ id = 1, twice = 0 }]
given."bronze.landed" = [{ id = 2 }]
expect = [{ id = 1, twice = 0 }, { id = 2, twice = 4 }]
"#;
    let tested = tested_in(Path::new("/jobs"), landed).await;
    assert_eq!((tested.passed, tested.failed), (2, 0), "{tested}");
}
