//! A PostgreSQL relation as a kind of source. Edge.

use std::sync::Arc;

use async_trait::async_trait;
use lake_engine_base::Result;
use lake_engine_postgres::{options, provider};
use lake_engine_stores::Stores;
use lake_job::{PostgresSource, Relation};
use lake_telemetry::lineage::{DataSetName, of_postgres};
use url::Url;

use crate::source::{Opened, Shown, Source};

#[async_trait]
impl Source for PostgresSource {
    async fn open(&self, name: &str, stores: &Arc<Stores>, _table: Option<&Url>) -> Result<Opened> {
        let relation = provider(stores.clone(), name, self).await?;
        Ok(Opened { position: relation.pinned(), provider: Arc::new(relation), shown: Shown::default() })
    }

    fn data_set(&self, name: &str, stores: &Stores) -> Option<(DataSetName, String)> {
        let relation = match &self.relation {
            Relation::Table(table) => table.clone(),
            Relation::Query(_) => format!("query.{name}"),
        };
        data_set(&self.connection, &relation, stores)
    }
}

/// What catalogues call a relation in the database of a connection, and its URI.
pub fn data_set(connection: &str, relation: &str, stores: &Stores) -> Option<(DataSetName, String)> {
    // The connection is a secret. Of its URL only the place is shown.
    let found = stores.connection(connection).ok()?;
    let place = options::place(&options::parse(&found, connection).ok()?.config);
    let data_set = of_postgres(&place.host, place.port, &place.database, relation);
    let uri = format!("{}/{}", data_set.namespace, place.database);
    Some((data_set, uri))
}
