//! The answers of a web server as a kind of source. Edge.

use std::sync::Arc;

use async_trait::async_trait;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::Result;
use lake_engine_base::malformed::Malformed;
use lake_engine_stores::Stores;
use lake_job::HttpSource;
use lake_telemetry::lineage::{DataSetName, of_url};
use url::Url;

use crate::source::{Opened, Shown, Source};

#[async_trait]
impl Source for HttpSource {
    async fn open(&self, name: &str, stores: &Arc<Stores>, table: Option<&Url>) -> Result<Opened> {
        let opened = match table {
            Some(table) => Box::pin(super::read(self, name, stores, table)).await,
            None => Box::pin(super::columns(self, name, stores)).await.map(|columns| Opened {
                provider: Arc::new(EmptyTable::new(columns)),
                position: "planned".to_owned(),
                shown: Shown::default(),
            }),
        };
        opened.map_err(|error| error.within(format!("source '{name}'")))
    }

    fn data_set(&self, _name: &str, _stores: &Stores) -> Option<(DataSetName, String)> {
        Some((of_url(self.address()), self.address().to_owned()))
    }

    fn accepts(&self, found: &Malformed) -> Result<()> {
        found.within(self.rows.max_malformed)
    }
}
