//! A topic as a kind of source. Edge.

use std::sync::Arc;

use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::Result;
use lake_engine_base::malformed::Malformed;
use lake_engine_stores::Stores;
use lake_job::{KafkaFormat, KafkaSource};
use lake_telemetry::lineage::DataSetName;
use url::Url;

use crate::source::{Opened, Shown, Source};

#[async_trait]
impl Source for KafkaSource {
    /// Its columns only: what a step reads of a topic depends on what its table has.
    async fn open(&self, name: &str, stores: &Arc<Stores>, _table: Option<&Url>) -> Result<Opened> {
        let columns = async {
            let opened = Box::pin(lake_engine_kafka::open(self, name, stores)).await?;
            Ok(Box::pin(opened.rows(Vec::new(), false)).await?.schema())
        };
        let columns = Box::pin(columns)
            .await
            .map_err(|error: lake_engine_base::EngineError| error.within(format!("source '{name}'")))?;
        let provider = Arc::new(EmptyTable::new(columns));
        Ok(Opened { provider, position: "planned".to_owned(), shown: Shown::default() })
    }

    fn data_set(&self, _name: &str, stores: &Stores) -> Option<(DataSetName, String)> {
        // As catalogues of lineage call topics: by their first broker.
        let brokers = stores.brokers(&self.connection).ok()?;
        let namespace = format!("kafka://{}", brokers.servers.split(',').next()?);
        let uri = format!("{namespace}/{}", self.topic);
        Some((DataSetName { namespace, name: self.topic.clone() }, uri))
    }

    fn accepts(&self, found: &Malformed) -> Result<()> {
        match self.format {
            KafkaFormat::Binary => Ok(()),
            KafkaFormat::Text | KafkaFormat::Json | KafkaFormat::Avro | KafkaFormat::Debezium => {
                found.within(self.max_malformed)
            }
        }
    }
}
