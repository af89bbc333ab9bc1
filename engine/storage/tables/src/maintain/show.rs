//! One table: its size, its columns, how far back it can be read. Edge.

use std::collections::BTreeMap;
use std::fmt;

use lake_engine_base::sql_type;
use lake_engine_delta::snapshot::ledger::describe;
use lake_engine_delta::{LiveFile, Size, readable_since};
use lake_proto::Fault;
use lake_proto::quantity::{bytes, count, counted};
use lake_proto::visible::{aligned, one_line};
use serde::Serialize;

use super::Warehouse;
use super::figures::{known, time};
use super::pins::{PinnedVersion, listed};

/// A table as it is now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ShownTable {
    /// Its root.
    pub location: String,
    /// Its newest version.
    pub version: i64,
    /// When that was committed, in milliseconds since the epoch.
    pub committed_at_ms: Option<i64>,
    /// The version from which on all can be read.
    pub oldest_version: Option<i64>,
    /// Null when its writers have not counted them.
    pub rows: Option<u64>,
    /// Rows that its files have and the table has not any more.
    pub deleted_rows: u64,
    /// Live data files.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Its Hive partition columns.
    pub partition_by: Vec<String>,
    /// Its columns, in order.
    pub columns: Vec<ShownColumn>,
    /// Its Delta properties.
    pub properties: BTreeMap<String, String>,
    /// The versions that no clean-up removes, the oldest first.
    pub pins: Vec<PinnedVersion>,
}

/// A column of a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ShownColumn {
    /// Its name.
    pub name: String,
    /// Its type, as SQL has it.
    #[serde(rename = "type")]
    pub kind: String,
    /// Whether it may be NULL.
    pub nullable: bool,
}

/// The table with this name.
///
/// # Errors
/// `not-found` (code `table`) when there is none; `internal` for a damaged pin; else the store's class.
pub async fn show(warehouse: &Warehouse, name: &str) -> Result<ShownTable, Fault> {
    let table = warehouse.open(name).await?;
    let (mut size, mut deleted_rows) = (Size::default(), 0);
    let add = |file: &LiveFile| {
        size.add(file);
        deleted_rows += file.deleted_rows();
        Ok(())
    };
    table.each_file(add).await?;
    let column = |field: &arrow::datatypes::FieldRef| ShownColumn {
        name: field.name().clone(),
        kind: sql_type::sql_type(field.data_type()),
        nullable: field.is_nullable(),
    };
    Ok(ShownTable {
        location: table.location().to_string(),
        version: table.version(),
        committed_at_ms: describe(&table, table.version()).await?.map(|commit| commit.committed_at_ms),
        oldest_version: Some(Box::pin(readable_since(&table)).await?),
        rows: size.rows(),
        deleted_rows,
        files: size.files,
        bytes: size.bytes,
        partition_by: table.partition_columns().to_vec(),
        columns: table.schema().fields().iter().map(column).collect(),
        properties: table.properties().clone(),
        pins: Box::pin(listed(&table)).await?.pins,
    })
}

impl fmt::Display for ShownTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", one_line(&self.location))?;
        let since = self.oldest_version.filter(|oldest| *oldest < self.version);
        let since = since.map(|oldest| format!(", readable from version {oldest} on")).unwrap_or_default();
        writeln!(f, "version {} of {}{since}", self.version, known(self.committed_at_ms, time))?;
        let rows = known(self.rows, |rows| counted(rows, "row"));
        writeln!(f, "{rows} in {}, {}", counted(self.files, "file"), bytes(self.bytes))?;
        if self.deleted_rows > 0 {
            writeln!(f, "{} deleted rows are still in the files", count(self.deleted_rows))?;
        }
        if !self.partition_by.is_empty() {
            writeln!(f, "partitioned by {}", one_line(&self.partition_by.join(", ")))?;
        }
        for pinned in &self.pins {
            writeln!(f, "version {} is pinned as {}", pinned.version, pinned.name)?;
        }
        let mut rows = vec![["COLUMN", "TYPE", ""].map(str::to_owned)];
        rows.extend(self.columns.iter().map(|column| {
            let null = if column.nullable { "" } else { "not null" };
            [one_line(&column.name), one_line(&column.kind), null.to_owned()]
        }));
        write!(f, "\n{}", aligned(&rows))?;
        if !self.properties.is_empty() {
            writeln!(f)?;
        }
        for (key, value) in &self.properties {
            writeln!(f, "{} = {}", one_line(key), one_line(value))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use arrow::datatypes::DataType;
    use lake_engine_delta::Change;

    use super::*;
    use crate::maintain::{VacuumOptions, vacuum};
    use crate::tests::lake;

    #[tokio::test]
    async fn a_table_is_shown_with_its_columns_and_how_far_back_it_goes() {
        let lake = lake(1);
        lake.create("orders", &[("day", DataType::Utf8), ("n", DataType::Int64)], &["day"]).await;
        lake.append("orders", 1, "SELECT 'a' AS day, value AS n FROM generate_series(1, 2000)").await;
        let shown = show(&Warehouse::at(lake.location("").as_str()).unwrap(), "orders").await.unwrap();
        assert_eq!((shown.version, shown.oldest_version, shown.rows, shown.files), (1, Some(0), Some(2000), 1));
        let text = shown.to_string();
        assert!(text.contains(", readable from version 0 on\n2,000 rows in 1 file, "), "{text}");
        assert!(text.contains("\npartitioned by day\n\nCOLUMN  TYPE\nday     string\nn       bigint\n"), "{text}");
    }

    #[tokio::test]
    async fn versions_whose_files_were_removed_are_not_readable_though_the_log_has_them() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        lake.append("t", 1, "SELECT value AS n FROM generate_series(1, 10)").await;
        for run_number in [2, 3] {
            lake.put("t", Change::overwrite(), run_number, "SELECT CAST(1 AS BIGINT) AS n").await;
        }
        let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
        assert_eq!(show(&warehouse, "t").await.unwrap().oldest_version, Some(0));
        let now = VacuumOptions { retain: Some(Duration::ZERO), allow_loss: true, ..VacuumOptions::default() };
        assert_eq!(vacuum(&warehouse, "t", now).await.unwrap().files, 2);
        assert_eq!(show(&warehouse, "t").await.unwrap().oldest_version, Some(3));
        let later = vacuum(&warehouse, "t", VacuumOptions::default()).await.unwrap();
        assert_eq!((later.files, later.readable_since), (0, 3));
    }

    #[tokio::test]
    async fn pins_are_shown() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
        Box::pin(crate::maintain::pin(&warehouse, "t", "close".parse().unwrap(), None)).await.unwrap();
        let text = show(&warehouse, "t").await.unwrap().to_string();
        assert!(text.contains("\nversion 0 is pinned as close\n"), "{text}");
    }
}
