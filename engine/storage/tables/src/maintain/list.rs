//! The tables of a warehouse, each with its size. Edge.

use std::fmt;
use std::sync::Arc;

use futures::{StreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_delta::{DeltaTable, Size};
use lake_engine_stores::Stores;
use lake_proto::Fault;
use lake_proto::quantity::{bytes, count};
use lake_proto::visible::{aligned, one_line};
use serde::Serialize;
use url::Url;

use super::Warehouse;
use super::figures::{known, time};

/// Tables that are read together.
const AT_ONCE: usize = 8;

/// What a warehouse has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Tables {
    /// Its root.
    pub warehouse: String,
    /// By their names.
    pub tables: Vec<ListedTable>,
}

/// A table in a list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ListedTable {
    /// `schema.table`
    pub name: String,
    /// Its root.
    pub location: String,
    /// Its newest version; null when it cannot be read, as all that follows.
    pub version: Option<i64>,
    /// When that was committed, in milliseconds since the epoch.
    pub committed_at_ms: Option<i64>,
    /// Also null when its writers have not counted them.
    pub rows: Option<u64>,
    /// Live data files.
    pub files: Option<u64>,
    /// Their bytes.
    pub bytes: Option<u64>,
    /// Why it cannot be read.
    pub failure: Option<Fault>,
}

/// Every table of the warehouse. One that cannot be read says why.
///
/// # Errors
/// Those of the store that has the warehouse's folders.
pub async fn list(warehouse: &Warehouse) -> Result<Tables, Fault> {
    let read = |(name, location): (String, Url)| {
        let stores = warehouse.tables.stores.clone();
        async move {
            let listed = ListedTable { name, location: location.to_string(), ..ListedTable::default() };
            match Box::pin(measured(listed.clone(), &stores, &location)).await {
                Ok(measured) => measured,
                Err(error) => ListedTable { failure: Some(error.into()), ..listed },
            }
        }
    };
    let tables: Vec<ListedTable> = stream::iter(warehouse.tables().await?).map(read).buffered(AT_ONCE).collect().await;
    Ok(Tables { warehouse: warehouse.tables.root().to_string(), tables })
}

async fn measured(listed: ListedTable, stores: &Arc<Stores>, location: &Url) -> Result<ListedTable> {
    let table = DeltaTable::open(stores, location).await?;
    let table = table.ok_or_else(|| EngineError::not_found(ErrorCode::Table, "it was removed while it was listed"))?;
    let size = table.count(Size::default(), |_| true).await?;
    let newest = describe(&table, table.version()).await?;
    Ok(ListedTable {
        version: Some(table.version()),
        committed_at_ms: newest.map(|commit| commit.committed_at_ms),
        rows: size.rows(),
        files: Some(size.files),
        bytes: Some(size.bytes),
        ..listed
    })
}

impl fmt::Display for Tables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.tables.is_empty() {
            return writeln!(f, "no tables in {}", one_line(&self.warehouse));
        }
        let mut rows = vec![["TABLE", "VERSION", "COMMITTED", "ROWS", "FILES", "SIZE"].map(str::to_owned)];
        rows.extend(self.tables.iter().map(|table| {
            [
                one_line(&table.name),
                known(table.version, |version| version.to_string()),
                known(table.committed_at_ms, time),
                known(table.rows, count),
                known(table.files, count),
                known(table.bytes, bytes),
            ]
        }));
        f.write_str(&aligned(&rows))?;
        for table in &self.tables {
            if let Some(Fault { class, code, message }) = &table.failure {
                writeln!(f, "{}: error[{class}/{code}]: {}", one_line(&table.name), one_line(message))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;
    use crate::tests::lake;

    #[tokio::test]
    async fn a_damaged_table_is_listed_with_what_is_wrong_beside_the_others() {
        let lake = lake(1);
        lake.create("silver/orders", &[("n", DataType::Int64)], &[]).await;
        lake.append("silver/orders", 1, "SELECT value AS n FROM generate_series(1, 1234)").await;
        lake.create("silver/broken", &[("n", DataType::Int64)], &[]).await;
        let entry = lake.path("silver/broken").join(format!("_delta_log/{:020}.json", 0));
        std::fs::write(entry, "{not json").unwrap();
        let tables = list(&Warehouse::at(lake.location("").as_str()).unwrap()).await.unwrap();
        let [broken, orders] = tables.tables.as_slice() else { panic!("{tables:?}") };
        assert_eq!((orders.name.as_str(), orders.version, orders.rows), ("silver.orders", Some(1), Some(1234)));
        assert_eq!(orders.files, Some(1));
        assert_eq!(broken.failure.as_ref().map(|fault| fault.code.as_str()), Some("delta-log"));
        let text = tables.to_string();
        assert!(text.starts_with("TABLE          VERSION  COMMITTED"), "{text}");
        assert!(text.contains("1,234") && text.contains("silver.broken: error[internal/delta-log]: "), "{text}");
    }
}
