//! The row of Delta Lake's DESCRIBE DETAIL. Pure.

use std::sync::Arc;

use arrow::array::{
    ArrayRef, Int32Array, Int64Array, ListBuilder, MapBuilder, RecordBatch, StringBuilder, TimestampMicrosecondArray,
};
use lake_engine_base::Result;
use lake_engine_delta::Snapshot;

use super::{batch, texts};
use crate::commands::show::output::TableSize;

/// With Spark's columns in their order. `modified_ms` is the time of the last commit.
pub(super) fn detail(
    name: Option<String>,
    table: &Snapshot,
    TableSize { files, bytes, modified_ms }: TableSize,
) -> Result<RecordBatch> {
    let mut properties = MapBuilder::new(None, StringBuilder::new(), StringBuilder::new());
    for (key, value) in table.properties() {
        properties.keys().append_value(key);
        properties.values().append_value(value);
    }
    properties.append(true)?;
    let properties: ArrayRef = Arc::new(properties.finish());
    let time = |ms: Option<i64>| -> ArrayRef {
        Arc::new(TimestampMicrosecondArray::from(vec![ms.map(|ms| ms.saturating_mul(1_000))]).with_timezone("UTC"))
    };
    let version = |version: i32| -> ArrayRef { Arc::new(Int32Array::from(vec![version])) };
    let ((reader, writer), features) = (table.protocol_versions(), table.features());
    let partitions: Vec<&str> = table.partition_columns().iter().map(String::as_str).collect();
    let text = |text: &str| texts([Some(text.to_owned())].into_iter());
    let number = |number: u64| -> ArrayRef { Arc::new(Int64Array::from(vec![i64::try_from(number).ok()])) };
    batch([
        ("format", text("delta")),
        ("id", text(table.id())),
        ("name", texts([name].into_iter())),
        ("description", texts([table.description().map(str::to_owned)].into_iter())),
        ("location", text(table.location().as_str())),
        ("createdAt", time(table.created_at_ms())),
        ("lastModified", time(modified_ms)),
        ("partitionColumns", list(partitions)),
        ("clusteringColumns", list(table.cluster_columns())),
        ("numFiles", number(u64::try_from(files).unwrap_or(u64::MAX))),
        ("sizeInBytes", number(bytes)),
        ("properties", properties),
        ("minReaderVersion", version(reader)),
        ("minWriterVersion", version(writer)),
        ("tableFeatures", list(features)),
    ])
}

/// One row with a list of names.
fn list(names: Vec<&str>) -> ArrayRef {
    let mut list = ListBuilder::new(StringBuilder::new());
    list.append_value(names.into_iter().map(Some));
    Arc::new(list.finish())
}
