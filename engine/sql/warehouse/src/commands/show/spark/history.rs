//! The commits of a table with the columns of Delta Lake's DESCRIBE HISTORY. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{
    ArrayRef, BooleanArray, Int64Array, MapBuilder, RecordBatch, StringBuilder, StructArray, TimestampMicrosecondArray,
};
use arrow::datatypes::{DataType, Field, Fields};
use lake_engine_base::Result;
use lake_engine_tables::maintain::Commit;
use serde_json::{Value, json};

use super::{batch, texts};

const JOB: [&str; 6] = ["jobId", "jobName", "jobRunId", "runId", "jobOwnerId", "triggerType"];

/// Commits, each with its `commitInfo`.
pub(super) struct History(pub(super) Vec<(Commit, Value)>);

impl History {
    /// As Delta Lake has it.
    pub(super) fn private_rows(&self) -> Result<RecordBatch> {
        let job = |(commit, written): &(Commit, Value)| match &commit.job {
            Some(job) => json!({ "jobName": job, "runId": commit.run }),
            None => written.get("job").cloned().unwrap_or_default(),
        };
        batch([
            ("version", self.versions()),
            ("timestamp", self.timestamps()),
            ("userId", self.strings("userId")),
            ("userName", self.strings("userName")),
            ("operation", self.strings("operation")),
            ("operationParameters", maps(self.values("operationParameters").map(entries))?),
            ("job", structs(&JOB, &self.0.iter().map(job).collect::<Vec<_>>())?),
            ("notebook", self.notebooks()?),
            ("clusterId", self.strings("clusterId")),
            ("readVersion", self.read_versions()),
            ("isolationLevel", self.strings("isolationLevel")),
            ("isBlindAppend", self.blind_appends()),
            ("operationMetrics", maps(self.values("operationMetrics").map(entries))?),
            ("userMetadata", self.strings("userMetadata")),
            ("engineInfo", self.strings("engineInfo")),
        ])
    }

    /// Clients of a shared gateway rely on the first seven columns, on `job` as a string, and on counts of files for each commit.
    pub(super) fn shared_rows(&self) -> Result<RecordBatch> {
        let metrics = |(commit, written): &(Commit, Value)| {
            let mut metrics = entries(written.get("operationMetrics"));
            for (key, count) in [("numFiles", commit.files_added), ("numRemovedFiles", commit.files_removed)] {
                metrics.extend(count.map(|count| (key.to_owned(), Some(count.to_string()))));
            }
            metrics
        };
        batch([
            ("version", self.versions()),
            ("timestamp", self.timestamps()),
            ("operation", self.strings("operation")),
            ("job", texts(self.0.iter().map(|(commit, _)| commit.job.clone()))),
            ("operationMetrics", maps(self.0.iter().map(metrics))?),
            ("userMetadata", self.strings("userMetadata")),
            ("engineInfo", self.strings("engineInfo")),
            ("userId", self.strings("userId")),
            ("userName", self.strings("userName")),
            ("operationParameters", maps(self.values("operationParameters").map(entries))?),
            ("notebook", self.notebooks()?),
            ("clusterId", self.strings("clusterId")),
            ("readVersion", self.read_versions()),
            ("isolationLevel", self.strings("isolationLevel")),
            ("isBlindAppend", self.blind_appends()),
        ])
    }

    fn values(&self, key: &'static str) -> impl Iterator<Item = Option<&Value>> {
        self.0.iter().map(move |(_, written)| written.get(key))
    }

    fn strings(&self, key: &'static str) -> ArrayRef {
        texts(self.values(key).map(|value| value.and_then(string)))
    }

    fn versions(&self) -> ArrayRef {
        Arc::new(Int64Array::from_iter_values(self.0.iter().map(|(commit, _)| commit.version)))
    }

    fn timestamps(&self) -> ArrayRef {
        let micros = self.0.iter().map(|(commit, _)| commit.committed_at_ms.saturating_mul(1_000));
        Arc::new(TimestampMicrosecondArray::from_iter_values(micros).with_timezone("UTC"))
    }

    fn notebooks(&self) -> Result<ArrayRef> {
        structs(
            &["notebookId"],
            &self.values("notebook").map(|value| value.cloned().unwrap_or_default()).collect::<Vec<_>>(),
        )
    }

    fn read_versions(&self) -> ArrayRef {
        Arc::new(self.values("readVersion").map(|value| value.and_then(Value::as_i64)).collect::<Int64Array>())
    }

    fn blind_appends(&self) -> ArrayRef {
        Arc::new(self.values("isBlindAppend").map(|value| value.and_then(Value::as_bool)).collect::<BooleanArray>())
    }
}

/// Spark writes strings; other writers have numbers and lists, too.
fn string(value: &Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}

fn entries(object: Option<&Value>) -> BTreeMap<String, Option<String>> {
    object.and_then(Value::as_object).into_iter().flatten().map(|(key, value)| (key.clone(), string(value))).collect()
}

fn maps(rows: impl Iterator<Item = BTreeMap<String, Option<String>>>) -> Result<ArrayRef> {
    let mut maps = MapBuilder::new(None, StringBuilder::new(), StringBuilder::new());
    for row in rows {
        for (key, value) in row {
            maps.keys().append_value(key);
            maps.values().append_option(value);
        }
        maps.append(true)?;
    }
    Ok(Arc::new(maps.finish()))
}

fn structs(names: &[&str], objects: &[Value]) -> Result<ArrayRef> {
    let fields: Fields = names.iter().map(|name| Field::new(*name, DataType::Utf8, true)).collect();
    let columns = names.iter().map(|name| texts(objects.iter().map(|object| object.get(*name).and_then(string))));
    let are_there: Vec<bool> = objects.iter().map(Value::is_object).collect();
    Ok(Arc::new(StructArray::try_new(fields, columns.collect(), Some(are_there.into()))?))
}
