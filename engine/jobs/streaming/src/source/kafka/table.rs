//! `spark.read` of topics. Edge: each scan asks for the offsets anew, because a view may keep the table for long.

use std::fmt;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::Result;
use lake_macros::async_impl;

use super::{KafkaSource, Options};

/// The records that are between the bounds of a reader when a query is planned.
pub struct KafkaTable {
    options: Options,
    schema: SchemaRef,
    /// How many it spanned when it was opened.
    pub offsets: u64,
}

impl KafkaTable {
    /// # Errors
    /// Those of the options and of the brokers.
    pub async fn open(options: Options) -> Result<Self> {
        let records = Box::pin(KafkaSource::new(&options)?.read_bounded()).await?;
        Ok(Self { options, schema: records.provider.schema(), offsets: records.offsets })
    }
}

/// Without the options, which may have a password.
impl fmt::Debug for KafkaTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KafkaTable")
    }
}

#[async_impl]
impl TableProvider for KafkaTable {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    /// Two scans may give other rows.
    fn table_type(&self) -> TableType {
        TableType::View
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        limit: Option<usize>,
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        let records = Box::pin(KafkaSource::new(&self.options)?.read_bounded()).await?;
        records.provider.scan(session, projection, &[], limit).await
    }
}
