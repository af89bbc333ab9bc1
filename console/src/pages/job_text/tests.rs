use lake_job::{Script, TableInput, WriteMode};
use lake_job_file::{LoadOptions, parse};

use super::*;

const JOB: &str = r#"
[job]
name = "shop"
timeout = "1h"
task_timeout = "90s"
speculation = true
join_filters = false
engine = { shared_stages = false, hash_join_buffering_capacity = 1048576, spill_compression = "zstd" }

[params]
ds = { type = "date", default = "2026-01-02" }

[warehouse]
root = "s3://lakehouse"

[storage."s3://lakehouse"]
endpoint = "http://127.0.0.1:9000"
allow_http = true
access_key_id = { env = "KEY" }
secret_access_key = { file = "/run/secrets/key" }

[connection.crm]
kind = "postgres"
url = { env = "CRM_URL" }

[connection.events]
kind = "kafka"
url = "kafka://k1:9092,k2:9092"
user = "lake"
password = { env = "KAFKA_PASSWORD" }
mechanism = "PLAIN"
ca = "/etc/kafka/ca.pem"
registry = "https://registry:8081"

[[source]]
name = "order_changes"
connection = "events"
topic = "shop.orders"
format = "debezium"
start = "2026-01-01 08:00"
mode = "drop"
max_malformed = "5%"
schema = { id = "bigint" }
times = "micros"
decimals = "string"

[[source]]
name = "landing"
kind = "files"
format = "csv"
path = "s3://lakehouse/landing/ds=${ds}/"
mode = "drop"
schema = { id = "bigint", price = "decimal(10,2)" }
csv = { delimiter = ";", header = false }

[[source]]
name = "customers"
connection = "crm"
table = "public.customers"
partition_by = "id"
partitions = 4

[[source]]
name = "shop_api"
url = "https://shop.example/api/orders?since=${ds}"
format = "json"
records = "data.items"
paging = { kind = "cursor", field = "data.next", parameter = "after", size = 100, size_parameter = "first" }
headers = { Authorization = { env = "SHOP_TOKEN" }, Accept = "application/json" }
rate_limit = "90/m"
max_pages = 50
schema = { id = "bigint" }
max_malformed = 3

[[table]]
name = "bronze.orders"
from = "landing"
mode = "append"
audit = true

[[table]]
name = "gold.orders"
mode = "replace_where"
replace_where = "ds = '2026-01-02'"
partition_by = ["ds"]
cluster_by = ["price", "id"]
target_file_size = "64MiB"
properties = { "delta.appendOnly" = false }
sql = """
SELECT *, 'a\\b' AS x, date '2026-01-02' AS ds
FROM bronze.orders
"""
  [[table.expect]]
  name = "positive"
  check = "price > 0"
  action = "fail"

[[export]]
name = "crm"
from = "gold.orders"
connection = "crm"
table = "public.orders"
mode = "upsert"
keys = ["id"]

[[export]]
name = "partner"
from = "bronze.orders"
path = "s3://partner/orders/${ds}.csv"
csv = { delimiter = ";" }

[[export]]
name = "archive"
from = "gold.orders"
path = "s3://partner/archive/"
format = "parquet"
partition_by = ["ds"]
"#;

fn pipeline(text: &str) -> Pipeline {
    let today = chrono::NaiveDate::from_ymd_opt(2026, 1, 2).unwrap();
    let options = LoadOptions::new(today, "/jobs");
    parse("job.toml", text, &options, &|_| Err("no files".to_owned())).unwrap_or_else(|errors| panic!("{errors}"))
}

#[test]
fn what_is_shown_means_what_was_submitted() {
    let submitted = pipeline(JOB);
    let shown = render(&submitted);
    // Parameters are in place already, and the comments tell other lines than the text that is shown.
    let parameters = shown.replace("ds = \"2026-01-02\"", "ds = { type = \"string\", default = \"2026-01-02\" }");
    let mut again = pipeline(&parameters);
    for (table, first) in again.tables.iter_mut().zip(&submitted.tables) {
        table.origin = first.origin.clone();
        match (&mut table.input, &first.input) {
            (again @ TableInput::Sql { .. }, first @ TableInput::Sql { .. }) => {
                if let (TableInput::Sql { text, .. }, TableInput::Sql { text: was, .. }) = (&again, first) {
                    assert_eq!(text.trim(), was.trim());
                }
                *again = first.clone();
            }
            (again, first) => assert_eq!(again, first),
        }
        if let (WriteMode::ReplaceWhere { origin, .. }, WriteMode::ReplaceWhere { origin: at, .. }) =
            (&mut table.mode, &first.mode)
        {
            *origin = at.clone();
        }
        for (expectation, first) in table.expectations.iter_mut().zip(&first.expectations) {
            expectation.origin = first.origin.clone();
        }
    }
    for (export, first) in again.exports.iter_mut().zip(&submitted.exports) {
        export.step.origin = first.step.origin.clone();
        if let (WriteMode::Merge(merge), WriteMode::Merge(first)) = (&mut export.step.mode, &first.step.mode) {
            merge.keyed.origin = first.keyed.origin.clone();
        }
    }
    for (source, first) in again.sources.iter_mut().zip(&submitted.sources) {
        source.origin = first.origin.clone();
    }
    assert_eq!(again, submitted, "{shown}");
}

#[test]
fn a_model_is_shown_as_it_was_written() {
    let keys = "name = \"churn\"\nkind = \"random_forest\"\nfrom = \"raw.orders\"\ntarget = \"left\"\n\
                features = [\"price\", \"country\"]\nsplit_by = \"day\"\nheld_out = \"12.50%\"\nseed = 7\ntrees = 20\n\
                depth = 4\nmin_auc = 0.8\n";
    let submitted = pipeline(&format!("{JOB}\n[[model]]\n{keys}"));
    let shown = render(&submitted);
    assert!(shown.contains(keys), "{shown}");
}

#[test]
fn a_script_is_shown_with_its_text() {
    let mut scripted = pipeline(JOB);
    let text = "def transform(rows):\n    return rows\n".to_owned();
    scripted.tables[0].script = Some(Script { file: "a.py".to_owned(), text });
    let shown = render(&scripted);
    assert!(shown.contains("python_file = \"a.py\"\n# def transform(rows):\n#     return rows\n"), "{shown}");
}

#[test]
fn a_merge_is_shown_with_its_keys() {
    let keys = "mode = \"merge\"\nkeys = [\"id\"]\nsequence_by = [\"at\", \"n\"]\nlate_within = \"120m\"\n\
                delete_when = \"price = 0\"";
    let shown = render(&pipeline(&JOB.replace("mode = \"append\"", keys)));
    assert!(shown.contains(keys), "{shown}");
    let snapshot = "mode = \"merge\"\nkeys = [\"id\"]\nmissing = \"delete\"\naudit = true";
    let shown = render(&pipeline(&JOB.replace("mode = \"append\"\naudit = true", snapshot)));
    assert!(shown.contains(snapshot), "{shown}");
}

#[test]
fn what_becomes_of_columns_and_of_bad_rows_is_shown() {
    let keys = "mode = \"merge\"\nkeys = [\"id\"]\nomit = [\"price\"]\nevolve = \"add_columns\"\n\
                columns = { id = \"bigint not null\", tags = \"array<string>\" }\nquarantine = \"bad.orders\"\n\
                fresh_within = { within = \"120m\", column = \"at\", action = \"fail\" }\n\
                watermark = { column = \"at\", delay = \"120m\", late = \"drop\" }\n";
    let expect = "  [[table.expect]]\n  name = \"few\"\n  check = \"price > 0\"\n  action = \"quarantine\"\n  \
                  at_most = \"1.50%\"\n";
    let shown = render(&pipeline(&JOB.replace("mode = \"append\"\naudit = true\n", &format!("{keys}{expect}"))));
    assert!(shown.contains(keys) && shown.contains(expect), "{shown}");
    // A quarantine beside a table with a place of its own has no name that leads there.
    let beside =
        format!("path = \"s3://lakehouse/own/orders\"\nmode = \"append\"\n{}", expect.replace("\"1.50%\"", "7"));
    let shown = render(&pipeline(&JOB.replace("mode = \"append\"\naudit = true\n", &beside)));
    assert!(shown.contains("  at_most = 7\n") && !shown.contains("quarantine = "), "{shown}");
}

#[test]
fn changes_that_are_applied_are_shown_with_what_follows_from_them() {
    let following = "from = \"stream(raw.orders)\"\non_change = \"apply\"\nkeys = [\"id\"]\nmode = \"merge\"\n";
    let submitted = pipeline(&JOB.replace("from = \"landing\"\nmode = \"append\"\naudit = true\n", following));
    let shown = render(&submitted);
    let parameters = shown.replace("ds = \"2026-01-02\"", "ds = { type = \"string\", default = \"2026-01-02\" }");
    let again = pipeline(&parameters);
    let of = |pipeline: &Pipeline| {
        let table = pipeline.tables[0].clone();
        let WriteMode::Merge(merge) = table.mode else { panic!("it is merged into") };
        (table.streams.on_change, table.omit, merge.keyed.sequence_by, merge.keyed.delete_when.map(|found| found.text))
    };
    assert_eq!(of(&again), of(&submitted), "{shown}");
}

#[test]
fn an_incremental_refresh_is_shown_as_it_can_be_submitted_again() {
    let view = "sql = \"SELECT id, count(*) AS n FROM raw.orders GROUP BY id\"\nrefresh = \"incremental\"\n\
                keys = [\"id\"]\nmode = \"merge\"\n";
    let shown = render(&pipeline(&JOB.replace("from = \"landing\"\nmode = \"append\"\naudit = true\n", view)));
    assert!(shown.contains("refresh = \"incremental\"\n"), "{shown}");
    let parameters = shown.replace("ds = \"2026-01-02\"", "ds = { type = \"string\", default = \"2026-01-02\" }");
    assert_eq!(pipeline(&parameters).tables[0].streams.on_change, lake_job::OnChange::Apply, "{shown}");
}

#[test]
fn secrets_are_references_and_never_values() {
    let mut pipeline = pipeline(JOB);
    let shown = render(&pipeline);
    assert!(shown.contains("access_key_id = { env = \"KEY\" }"), "{shown}");
    assert!(shown.contains("secret_access_key = { file = \"/run/secrets/key\" }"), "{shown}");
    // No release lets these through; if one did, they would still not be shown.
    let storage = pipeline.storage.values_mut().next().unwrap();
    storage.options.insert("secret_access_key".to_owned(), Setting::Literal("TOPSECRET".to_owned()));
    let url = Setting::Literal("postgres://ann:TOPSECRET@db/shop".to_owned());
    let password = Some(Setting::Literal("TOPSECRET".to_owned()));
    pipeline.connections.insert("crm".to_owned(), ConnectionProfile::Postgres { url, password });
    let shown = render(&pipeline);
    assert!(!shown.contains("TOPSECRET") && shown.contains("postgres://ann:…@db/shop"), "{shown}");
}

#[test]
fn what_is_read_once_is_shown_as_such() {
    let job = JOB.replace("landing/ds=${ds}/\"", "landing/ds=${ds}/\"\nincremental = true");
    let job = job.replace("from = \"landing\"", "from = \"stream(raw.orders)\"\non_change = \"skip\"");
    let shown = render(&pipeline(&job));
    for line in ["incremental = true\n", "from = \"stream(raw.orders)\"\n", "on_change = \"skip\"\n"] {
        assert!(shown.contains(line), "{line} is not in {shown}");
    }
}

#[test]
fn text_stays_within_its_quotes() {
    assert_eq!(quoted("a\"b\\c\nd\u{7}"), "\"a\\\"b\\\\c\\nd\\u0007\"");
    assert_eq!(block("SELECT 1"), "\"SELECT 1\"");
    assert_eq!(block("SELECT\n\"\"\""), "\"\"\"\nSELECT\n\"\"\\\"\n\"\"\"");
    assert_eq!([key_of("a-b_1"), key_of("a.b"), key_of("")], ["a-b_1", "\"a.b\"", "\"\""]);
    assert_eq!(one_line("a\n[x]"), "a [x]");
    assert_eq!([span(5_400_000), span(90_000), span(1_500)], ["90m", "90s", "1500ms"]);
    assert_eq!([size(64 << 20), size(1_000)], ["64MiB", "1000b"]);
}
