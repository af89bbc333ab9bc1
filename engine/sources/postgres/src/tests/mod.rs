//! The source against a real server.

mod beside;
mod encrypted;
mod faults;
mod reading;
mod several;
mod values;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::datatypes::Int64Type;
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Profiles, Stores};
use lake_engine_testing::postgres::Server;
use lake_engine_testing::session;
use lake_job::{ConnectionProfile, DatabaseSource, Relation, Setting};

use super::{PostgresProvider, provider};

/// A database of its own at a server.
struct Database {
    server: Arc<Server>,
    name: String,
    stores: Arc<Stores>,
}

impl Database {
    /// A fresh database at the shared server, filled by `sql`.
    fn new(sql: &str) -> Self {
        Self::at(Server::shared(), sql)
    }

    fn at(server: Arc<Server>, sql: &str) -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let name = format!("test_{}", NEXT.fetch_add(1, Ordering::Relaxed));
        server.psql("postgres", &format!("CREATE DATABASE {name}"));
        server.psql(&name, sql);
        let stores = stores(&server.url(&name));
        Self { server, name, stores }
    }

    fn psql(&self, sql: &str) -> Vec<Vec<Option<String>>> {
        self.server.psql(&self.name, sql)
    }

    fn value(&self, sql: &str) -> String {
        self.server.value(&self.name, sql)
    }

    async fn provider(&self, source: &DatabaseSource) -> Result<PostgresProvider> {
        provider(Arc::clone(&self.stores), "src_under_test", source).await
    }

    /// A session in which the source is the table `t`.
    fn session(&self, provider: PostgresProvider) -> SessionContext {
        self.session_on(4, provider)
    }

    fn session_on(&self, cores: usize, provider: PostgresProvider) -> SessionContext {
        let context = SessionContext::new_with_config(session::local_config(cores).with_extension(self.stores.clone()));
        context.register_table("t", Arc::new(provider)).unwrap();
        context
    }

    /// The rows of `sql` over the source as table `t`.
    async fn query(&self, source: &DatabaseSource, sql: &str) -> Result<Vec<RecordBatch>> {
        let context = self.session(self.provider(source).await?);
        Ok(context.sql(sql).await?.collect().await?)
    }

    /// The integers of a query with one row.
    async fn integers(&self, source: &DatabaseSource, sql: &str) -> Vec<i64> {
        integers(&self.query(source, sql).await.unwrap())
    }
}

fn stores(url: &str) -> Arc<Stores> {
    let profile = ConnectionProfile::Postgres { url: Setting::Literal(url.to_owned()), password: None };
    let connections = BTreeMap::from([("crm".to_owned(), profile)]);
    Arc::new(Stores::new(Profiles { connections, ..Profiles::default() }))
}

fn table(name: &str) -> DatabaseSource {
    DatabaseSource {
        connection: "crm".to_owned(),
        relation: Relation::Table(name.to_owned()),
        partition_by: None,
        partitions: 1,
        changes: None,
    }
}

fn query(sql: &str) -> DatabaseSource {
    DatabaseSource { relation: Relation::Query(sql.to_owned()), ..table("") }
}

/// The source in ranges of a key.
fn by(source: DatabaseSource, key: &str, partitions: u32) -> DatabaseSource {
    DatabaseSource { partition_by: Some(key.to_owned()), partitions, ..source }
}

/// The source in ranges of pages.
fn paged(source: DatabaseSource, partitions: u32) -> DatabaseSource {
    DatabaseSource { partitions, ..source }
}

fn integers(batches: &[RecordBatch]) -> Vec<i64> {
    let batch = batches.iter().find(|batch| batch.num_rows() > 0).expect("a row");
    let integer = |column: &Arc<dyn Array>| {
        let column = arrow::compute::cast(column, &arrow::datatypes::DataType::Int64).unwrap();
        column.as_primitive::<Int64Type>().value(0)
    };
    batch.columns().iter().map(integer).collect()
}

fn rows(batches: &[RecordBatch]) -> usize {
    batches.iter().map(RecordBatch::num_rows).sum()
}

/// The error of something that must fail.
fn failure<T>(result: Result<T>) -> EngineError {
    match result {
        Ok(_) => panic!("it succeeded"),
        Err(error) => error,
    }
}
