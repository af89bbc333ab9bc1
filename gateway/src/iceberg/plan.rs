//! Which files a scan reads, as the protocol has it. Pure.
//!
//! Every file of the table is named: clients filter rows themselves.

use std::collections::BTreeSet;

use chrono::{DateTime, NaiveDate};
use datafusion::common::ScalarValue;
use lake_proto::Fault;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::metadata::{snapshot_id, spec_id};
use super::refused;

/// What a client wants to read.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(super) struct Scan {
    snapshot_id: Option<i64>,
    start_snapshot_id: Option<i64>,
    /// Columns of the answer; all without.
    select: Option<Vec<String>>,
    filter: Option<Value>,
    /// PyIceberg does not convert partition values, so it needs days and microseconds where the protocol has strings.
    #[serde(skip)]
    pub(super) is_of_pyiceberg: bool,
}

/// A data file.
pub(super) struct File {
    pub(super) path: String,
    pub(super) bytes: u64,
    pub(super) rows: u64,
    /// The value of each partition column.
    pub(super) partition: Vec<ScalarValue>,
}

impl Scan {
    /// The one that it names.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) for an incremental scan.
    pub(super) fn snapshot(&self) -> Result<Option<i64>, Fault> {
        if self.start_snapshot_id.is_some() {
            return Err(refused("what was added between two versions cannot be read: read the whole table"));
        }
        Ok(self.snapshot_id)
    }

    /// Refuses a scan that its client would answer with too few rows.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`).
    pub(super) fn check(&self, version: i64, partition_by: &[String]) -> Result<(), Fault> {
        if self.snapshot()?.is_some_and(|wanted| wanted != snapshot_id(version)) {
            return Err(refused("only the newest version can be read: load the table again"));
        }
        let (Some(select), Some(filter)) = (&self.select, &self.filter) else { return Ok(()) };
        let mut lost = BTreeSet::new();
        add_terms(filter, &mut lost);
        for column in select {
            lost.remove(&column.to_lowercase());
        }
        match partition_by.iter().find(|column| lost.contains(&column.to_lowercase())) {
            Some(column) => Err(refused(format!(
                "the filter has the partition column '{column}', which is not selected: select it too, because clients find no \
                 rows otherwise"
            ))),
            None => Ok(()),
        }
    }

    /// The task that reads a file.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) for a partition value that the protocol cannot say.
    pub(super) fn task(&self, file: &File) -> Result<Value, Fault> {
        let mut partition = Vec::with_capacity(file.partition.len());
        for value in file.partition.iter().filter(|value| !value.is_null()) {
            partition.push(match iso_time(value).filter(|_| !self.is_of_pyiceberg) {
                Some(time) => Value::String(time),
                None => json_of(value)?,
            });
        }
        let spec_id = spec_id(file.partition.iter().map(|value| !value.is_null()));
        Ok(self.file_task(spec_id.into(), &partition, &file.path, (file.bytes, file.rows)))
    }

    pub(super) fn file_task<N: Serialize>(
        &self,
        spec_id: Value,
        partition: &[Value],
        path: &str,
        (bytes, rows): (N, N),
    ) -> Value {
        let data_file = json!({
            "content": "data",
            "spec-id": spec_id,
            "partition": partition,
            "file-path": path,
            "file-format": "parquet",
            "file-size-in-bytes": bytes,
            "record-count": rows,
        });
        match &self.filter {
            // Without it clients would count the rows of the whole file.
            Some(filter) => json!({"data-file": data_file, "residual-filter": filter}),
            None => json!({"data-file": data_file}),
        }
    }
}

/// The columns that a filter compares, in lower case.
fn add_terms(filter: &Value, terms: &mut BTreeSet<String>) {
    match filter {
        Value::Object(parts) => {
            for (name, part) in parts {
                match part {
                    Value::String(term) if name == "term" => {
                        terms.insert(term.to_lowercase());
                    }
                    other => add_terms(other, terms),
                }
            }
        }
        Value::Array(parts) => parts.iter().for_each(|part| add_terms(part, terms)),
        _ => {}
    }
}

fn iso_time(value: &ScalarValue) -> Option<String> {
    match value {
        ScalarValue::Date32(Some(days)) => Some(NaiveDate::from_epoch_days(*days)?.to_string()),
        ScalarValue::TimestampMicrosecond(Some(micros), zone) => {
            let pattern = if zone.is_some() { "%FT%T%.6f+00:00" } else { "%FT%T%.6f" };
            Some(DateTime::from_timestamp_micros(*micros)?.format(pattern).to_string())
        }
        _ => None,
    }
}

/// With days and microseconds as numbers.
fn json_of(value: &ScalarValue) -> Result<Value, Fault> {
    Ok(match value {
        ScalarValue::Boolean(Some(value)) => json!(value),
        ScalarValue::Int8(Some(value)) => json!(value),
        ScalarValue::Int16(Some(value)) => json!(value),
        ScalarValue::Int32(Some(value)) | ScalarValue::Date32(Some(value)) => json!(value),
        ScalarValue::Int64(Some(value)) | ScalarValue::TimestampMicrosecond(Some(value), _) => json!(value),
        ScalarValue::Utf8(Some(value)) => json!(value),
        other => {
            let message = format!("a partition column has the type {}, which clients cannot read", other.data_type());
            return Err(refused(message));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scan(text: &str) -> Scan {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn a_scan_that_would_lose_rows_is_refused() {
        let by = ["day".to_owned()];
        let filter = r#"{"type": "and", "left": {"type": "eq", "term": "Day", "value": 3},
                         "right": {"type": "in", "term": "id", "values": ["x"]}}"#;
        for (text, is_good) in [
            ("{}".to_owned(), true),
            (format!(r#"{{"filter": {filter}}}"#), true),
            (format!(r#"{{"filter": {filter}, "select": ["id", "day"]}}"#), true),
            (format!(r#"{{"filter": {filter}, "select": ["id"]}}"#), false),
            (r#"{"select": ["id"], "snapshot-id": 5}"#.to_owned(), true),
            (r#"{"snapshot-id": 4}"#.to_owned(), false),
            (r#"{"start-snapshot-id": 1, "end-snapshot-id": 5}"#.to_owned(), false),
        ] {
            let checked = scan(&text).check(4, &by);
            assert_eq!(checked.is_ok(), is_good, "{text}: {checked:?}");
        }
    }

    #[test]
    fn a_file_has_its_partition_and_what_is_left_of_the_filter() {
        let file = |partition| File { path: "file:///t/f.parquet".to_owned(), bytes: 9, rows: 2, partition };
        let days = file(vec![ScalarValue::Utf8(None), ScalarValue::Date32(Some(3))]);
        let task = scan("{}").task(&days).unwrap();
        assert_eq!(
            (&task["data-file"]["spec-id"], &task["data-file"]["partition"]),
            (&json!(2), &json!(["1970-01-04"]))
        );
        assert_eq!(task.get("residual-filter"), None);
        let task = scan(r#"{"filter": {"type": "not-null", "term": "id"}}"#).task(&file(Vec::new())).unwrap();
        assert_eq!(task["residual-filter"]["term"], "id");
        let prices = file(vec![ScalarValue::Decimal128(Some(1), 3, 1)]);
        assert_eq!(scan("{}").task(&prices).unwrap_err().code, "iceberg");
    }
}
