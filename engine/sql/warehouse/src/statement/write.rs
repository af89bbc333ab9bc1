//! What a data frame or an INSERT asks of its table, in the terms of Delta Lake's writer. Pure.

use std::collections::BTreeMap;

use lake_engine_tables::catalog::{Right, Scope};
use lake_job::TableName;

/// How the rows of a query are written into a table. Whatever it changes is one commit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TableWrite {
    /// What becomes of a table that exists.
    pub mode: SaveMode,
    /// What happens when there is none.
    pub creation: Creation,
    /// How the query's columns find those of the table.
    pub matching: Matching,
    /// The partition columns of a new table. One that exists must have the same, if there are any here.
    pub partition_by: Vec<String>,
    /// The same for the columns by which OPTIMIZE clusters it.
    pub cluster_by: Vec<String>,
    /// The columns of `bucketBy`. A new or replaced table records their names.
    pub bucket_by: Vec<String>,
    /// The option `path` beside the name of a table, which is its `LOCATION`.
    pub location: Option<String>,
    /// The format that `saveAsTable` names, in lower case, unless it is Delta.
    pub file_format: Option<String>,
    /// The options for a table of plain files.
    pub file_options: BTreeMap<String, String>,
    /// The properties of a new or replaced table.
    pub properties: BTreeMap<String, String>,
    /// `mergeSchema`; `None` leaves it to the session.
    pub merge_schema: Option<bool>,
    /// Whether values that are matched by name are cast to the types of the table, as by an `INSERT`.
    pub casts_values: bool,
    /// `overwriteSchema`
    pub overwrite_schema: bool,
    /// `replaceWhere`, in the SQL of the session.
    pub replace_where: Option<String>,
    /// Whether an overwrite replaces only the partitions of its rows; `None` leaves it to the session.
    pub is_dynamic: Option<bool>,
    /// `txnAppId` and `txnVersion`: nothing is written into a table that has this version or a higher one.
    pub transaction: Option<(String, i64)>,
    /// Whether it is a batch of a stream, whose id and number are the transaction.
    pub is_streaming: bool,
    /// `userMetadata`, for the table's history.
    pub user_metadata: Option<String>,
    /// `compression`; `None` leaves it to the session, and then to the table.
    pub compression: Option<String>,
    /// `maxRecordsPerFile`; `None` leaves it to the session.
    pub max_records_per_file: Option<String>,
    /// The `n` of a `repartition(n)` right before the write.
    pub file_count: Option<usize>,
    /// The columns that choose among these files; none for all.
    pub file_keys: Vec<String>,
    /// `dataChange` is false: the program promises that the table keeps the same rows.
    pub is_rearranging: bool,
}

/// What becomes of a table that exists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum SaveMode {
    /// The write fails.
    #[default]
    ErrorIfExists,
    /// Nothing is written.
    Ignore,
    /// It gets more rows.
    Append,
    /// All or some of its rows are replaced.
    Overwrite,
    /// Its rows, columns and partitioning are replaced.
    Replace,
}

/// What happens to a table that does not exist.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Creation {
    /// The write fails.
    #[default]
    Never,
    /// It is created by a `WRITE`.
    AtPath,
    /// It is created as by `CREATE TABLE AS SELECT`.
    InCatalog,
}

/// How the columns of a query find those of a table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Matching {
    /// By name, and with the same types.
    #[default]
    ByName,
    /// By name, as in Spark's tables of other formats than Delta: an append casts, and an overwrite replaces the table.
    LikeParquet,
    /// By position in this list, or in the table when the list is empty. Values are cast.
    ByPosition(Vec<String>),
}

impl TableWrite {
    /// `INSERT INTO` or `INSERT OVERWRITE` of these columns; of all when there are none.
    pub fn insert(mode: SaveMode, columns: Vec<String>) -> Self {
        Self { mode, matching: Matching::ByPosition(columns), ..Self::default() }
    }

    /// The rights that it always takes. Those to create the table or to change its columns are checked when that is due.
    pub(crate) fn rights(&self, name: &TableName) -> Vec<(Right, Scope)> {
        let to_table = |right| (right, Scope::Table(name.clone()));
        let create = (Right::Create, Scope::Schema(name.schema.clone()));
        match self.mode {
            SaveMode::ErrorIfExists | SaveMode::Ignore => vec![create],
            SaveMode::Replace => vec![create, to_table(Right::Own)],
            SaveMode::Append => vec![to_table(Right::Insert)],
            SaveMode::Overwrite => {
                // An error of the condition may show a value of the table.
                let read = self.replace_where.iter().map(|_| Right::Select);
                [Right::Insert, Right::Delete].into_iter().chain(read).map(to_table).collect()
            }
        }
    }
}
