//! `bucketBy` and `sortBy` of a writer. They change no row, so they are checked as in Spark, and divide no file. Pure.

use arrow::datatypes::Schema;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::WriteOperation;
use prost::Message;

use super::messages::decode;

/// The setting for the most buckets of a table.
pub(super) const MAX_BUCKETS_KEY: &str = "spark.sql.sources.bucketing.maxBuckets";
const DEFAULT_MAX_BUCKETS: i32 = 100_000;

#[derive(Debug)]
pub(super) struct BucketSpec {
    count: i32,
    pub(super) bucket_by: Vec<String>,
    sort_by: Vec<String>,
}

/// `WriteOperation.BucketBy`
#[derive(Clone, PartialEq, Message)]
struct BucketBy {
    #[prost(string, repeated, tag = "1")]
    columns: Vec<String>,
    #[prost(int32, tag = "2")]
    count: i32,
}

impl BucketSpec {
    pub(super) fn parse(write: &WriteOperation) -> Result<Option<Self>, Fault> {
        let Some(bytes) = &write.bucket_by else { return Ok(None) };
        let BucketBy { columns, count } = decode(bytes)?;
        Ok(Some(Self { count, bucket_by: columns, sort_by: write.sort_column_names.clone() }))
    }

    /// # Errors
    /// `invalid-job` (code `write-columns`) when the buckets do not fit a table with these columns.
    pub(super) fn check(&self, columns: &Schema, partition_by: &[String], max_count: Option<i32>) -> Result<(), Fault> {
        let invalid = |message: String| Fault::new(ErrorClass::InvalidJob, "write-columns", message);
        let max_count = max_count.unwrap_or(DEFAULT_MAX_BUCKETS);
        if !(1..=max_count).contains(&self.count) {
            return Err(invalid(format!("bucketBy() has {} buckets: choose from 1 to {max_count}", self.count)));
        }
        for (call, names) in [("bucketBy", &self.bucket_by), ("sortBy", &self.sort_by)] {
            for name in names {
                let is_same = |other: &String| other.to_lowercase() == name.to_lowercase();
                let problem = if !columns.fields().iter().any(|field| is_same(field.name())) {
                    "is not in the DataFrame"
                } else if partition_by.iter().any(is_same) {
                    "is a partition column"
                } else if names.iter().filter(|other| is_same(other)).count() > 1 {
                    "is named twice"
                } else {
                    continue;
                };
                return Err(invalid(format!("the column '{name}' of {call}() {problem}: choose another one")));
            }
        }
        Ok(())
    }
}
