//! Tables on disk, written and read through the plan nodes, each plan sent through the codec first.

mod bucket;
mod cached;
mod decoding;
mod estimates;
mod features;
mod fixture;
mod hiding;
mod many_partitions;
mod partitions;
mod reads;
mod writes;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::datasource::TableProvider;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion_proto::physical_plan::{ComposedPhysicalExtensionCodec, PhysicalExtensionCodec};
use deltalake_core::kernel::Add;
use lake_engine_stores::Stores;
use lake_engine_testing::codec::{decode_plan, encode_plan, for_node};
use lake_engine_testing::session;
use url::Url;

pub(crate) use self::fixture::{Lake, lake, lines, request};
use super::scan::exact_filter;
use super::*;

fn codec() -> Arc<dyn PhysicalExtensionCodec> {
    Arc::new(ComposedPhysicalExtensionCodec::new(vec![for_node::<DeltaFilesScanExec>(), for_node::<DeltaWriteExec>()]))
}

/// Every data file below a directory.
fn data_files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(data_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "parquet") {
            found.push(path);
        }
    }
    found
}

impl Lake {
    /// A table from a hand-written log.
    pub(crate) fn hand_written(&self, table: &str, entries: &[&[serde_json::Value]]) {
        let log = self.path(table).join("_delta_log");
        std::fs::create_dir_all(&log).unwrap();
        for (version, actions) in entries.iter().enumerate() {
            let body: Vec<String> = actions.iter().map(serde_json::Value::to_string).collect();
            std::fs::write(log.join(format!("{version:020}.json")), body.join("\n")).unwrap();
        }
    }
}
