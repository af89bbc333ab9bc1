//! A relation of PostgreSQL or MySQL as a kind of source. Edge.

use std::sync::Arc;

use async_trait::async_trait;
use lake_engine_base::Result;
use lake_engine_mysql::{MysqlProvider, Typing};
use lake_engine_postgres::{options, provider};
use lake_engine_stores::Stores;
use lake_job::{ConnectionProfile, DatabaseSource, Relation};
use lake_telemetry::lineage::{DataSetName, of_mysql, of_postgres};
use url::Url;
use uuid::Uuid;

use crate::source::{Opened, Shown, Source};

#[async_trait]
impl Source for DatabaseSource {
    async fn open(&self, name: &str, stores: &Arc<Stores>, _table: Option<&Url>) -> Result<Opened> {
        if is_mysql(&self.connection, stores) {
            let provider = Arc::new(MysqlProvider::open(stores, name, self, Typing::Job).await?);
            let shown = Shown { warnings: provider.warning().into_iter().collect(), ..Shown::default() };
            // Nothing tells whether the rows are those of an earlier read.
            return Ok(Opened { position: format!("mysql {}", Uuid::new_v4()), provider, shown });
        }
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
    let (data_set, database) = if is_mysql(connection, stores) {
        let place = lake_engine_mysql::Options::parse(&found, connection).ok()?.place;
        (of_mysql(&place.host, place.port, &place.database, relation), place.database)
    } else {
        let place = options::place(&options::parse(&found, connection).ok()?.config);
        (of_postgres(&place.host, place.port, &place.database, relation), place.database)
    };
    let uri = format!("{}/{database}", data_set.namespace);
    Some((data_set, uri))
}

fn is_mysql(connection: &str, stores: &Stores) -> bool {
    matches!(stores.profiles().connections.get(connection), Some(ConnectionProfile::Mysql { .. }))
}
