//! Writing rows into data files: [`plan_write`] puts [`DeltaWriteExec`] on top of a query, tasks answer with rows of
//! actions, [`Written`] reads them back in the driver. Nothing here touches the log. Edge.
//!
//! `align` turns a query's columns into the table's, `checks` evaluates expectations and constraints, `samples` keeps some
//! rows that violate them, `layout` says how rows lie in files, `partitions` and `hidden_partitions` tell rows of different partitions apart, `sink`
//! owns the open files of one task, `uploads` their way to the store and `statistics` what the log says of them,
//! `pending` joins batches that have many partitions, `deferred` keeps the rows of partitions that have no open file,
//! `dictionaries` says which columns have none, `quarantine` writes rows that are not good enough for the table, `outcome` is
//! what a task answers. `writer` writes the files of one partition, and `summary` takes their statistics from their footers.

mod align;
mod checks;
pub mod clustered;
mod deferred;
mod dictionaries;
mod exec;
mod hidden_partitions;
mod layout;
mod outcome;
mod parallel_encoding;
mod partitions;
mod pending;
mod quarantine;
mod samples;
mod sink;
mod statistics;
mod summary;
mod uploads;
mod writer;

use std::collections::BTreeMap;
use std::num::{NonZeroU64, NonZeroUsize};
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning};
use lake_engine_base::{EngineError, Result};
use lake_engine_iceberg::partition::HiddenField;
use lake_engine_iceberg::properties::is_compatible;
use lake_job::{STATS_COLUMNS, column_names};
use serde::{Deserialize, Serialize};
use url::Url;

use crate::schema::columns::{Columns, Mapping, physical_path};
use crate::schema::definition::{CLUSTER_BY, MAPPING_MODE, TableDefinition};
use crate::schema::new_table::{NewTable, planned_schema};
use crate::snapshot::table::Snapshot;
pub use align::as_in_table;
pub use exec::DeltaWriteExec;
pub use outcome::{ExpectationCount, Written, is_actions};
pub use parallel_encoding::encode_in_parallel;
pub use quarantine::{QuarantineSpec, columns_of_rows, quarantine_columns};
pub use samples::Samples;

use crate::snapshot::feed::CHANGE_TYPE;

/// Where files of the feed are, below the table's root.
pub const CHANGES: &str = "_change_data";
/// Columns with statistics when the table does not say: the protocol's default.
const INDEXED_COLUMNS: i64 = 32;
/// Length of random directory names, which hide mapped column names and stand for values that are too long for a name.
const PREFIX_LENGTH: usize = 2;

/// How rows become data files of one table.
#[derive(Debug, Clone)]
pub struct WriteSpec {
    pub target: Target,
    /// Evaluated on every row, in this order.
    pub checks: Vec<Check>,
    /// Where rows go that violate one with [`CheckKind::Quarantine`].
    pub quarantine: Option<QuarantineSpec>,
}

/// The part of a [`WriteSpec`] that is plain data.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Target {
    pub location: Url,
    /// Table names and types: what rows are cast to and checks are over.
    pub schema: SchemaRef,
    /// The same columns as files name them.
    pub physical: SchemaRef,
    /// Partition columns by table name, in the order of the log.
    pub partition_by: Vec<String>,
    pub(crate) file_bytes: NonZeroU64,
    /// The most rows in one file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) file_rows: Option<NonZeroUsize>,
    pub(crate) compression: Codec,
    /// Columns with statistics, -1 for all.
    pub(crate) indexed_columns: i64,
    /// Columns and fields with statistics, as paths of physical names; overrides `indexed_columns`.
    pub(crate) stats_columns: Option<Vec<Vec<String>>>,
    /// Length of random directory names; `None` = Hive directories.
    pub(crate) prefix_length: Option<usize>,
    /// Columns that rows may lack: they are NULL then.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) optional: Vec<String>,
    /// Whether files have the partition columns too, as readers of Iceberg expect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) stores_partition_columns: bool,
    /// Further values by which rows are split into files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) hidden_partitioning: Vec<HiddenField>,
}

/// Compression of data files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Codec {
    Snappy,
    Zstd,
    Gzip,
    Lz4,
    None,
}

impl Codec {
    const NAMES: &'static str = "snappy, zstd, gzip, lz4 or none";

    fn parse(name: &str) -> Option<Self> {
        Some(match name.to_ascii_lowercase().as_str() {
            "snappy" => Self::Snappy,
            "zstd" => Self::Zstd,
            "gzip" => Self::Gzip,
            "lz4" | "lz4_raw" => Self::Lz4,
            "none" | "uncompressed" => Self::None,
            _ => return None,
        })
    }
}

/// A condition on every row.
#[derive(Debug, Clone)]
pub struct Check {
    /// Its name in counts and messages.
    pub name: String,
    /// Boolean, over [`WriteSpec::schema`]; NULL is a violation.
    pub expression: Arc<dyn PhysicalExpr>,
    /// What a violation does.
    pub kind: CheckKind,
}

/// What a violated [`Check`] does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CheckKind {
    /// The row is written and counted.
    Warn,
    /// The row is left out and counted.
    Drop,
    /// The row goes to the quarantine and is counted.
    Quarantine,
    /// The row is counted; the driver must not commit. Nothing more is written by that task.
    Fail,
    /// The task fails at once: conditions of the table itself.
    Constraint,
}

impl WriteSpec {
    /// For the table of `snapshot`, files closed at about `file_bytes`.
    ///
    /// # Errors
    /// `invalid-job` for a table that we cannot write or a property with an unusable value.
    pub fn new(snapshot: &Snapshot, file_bytes: u64) -> Result<Self> {
        snapshot.check_writable()?;
        let mut spec = Self::build(
            snapshot.location(),
            snapshot.columns(),
            snapshot.partition_columns(),
            snapshot.properties(),
            file_bytes,
        )?;
        // The commit takes the high-water mark from the statistics.
        for column in snapshot.identity_columns() {
            spec = spec.clustered_by(&[column.name])?;
        }
        if is_compatible(snapshot.properties()) { spec.for_iceberg(&snapshot.definition()?) } else { Ok(spec) }
    }

    /// For a table that does not exist yet and will be created as `table` at `location`, so that nothing is there
    /// when its first step fails.
    ///
    /// # Errors
    /// As [`crate::DeltaTable::create`].
    pub fn create(location: &Url, table: &NewTable, file_bytes: u64) -> Result<Self> {
        let schema = planned_schema(table)?;
        let build =
            |columns: Columns| Self::build(location, &columns, &table.partition_by, &table.properties, file_bytes);
        if !table.properties.contains_key(MAPPING_MODE) && !is_compatible(&table.properties) {
            return build(Columns::new(&schema, &table.partition_by, Mapping::None)?);
        }
        let definition = TableDefinition::from_new(table, None)?;
        build(Columns::new(&definition.schema()?, &table.partition_by, definition.mapping()?)?)?
            .for_iceberg(&definition)
    }

    /// With files that readers of Iceberg understand, if the table is for them.
    fn for_iceberg(mut self, definition: &TableDefinition) -> Result<Self> {
        let Some(ids) = definition.field_ids()? else { return Ok(self) };
        let target = &mut self.target;
        target.physical = Arc::new(ids.annotate(&target.physical)?);
        target.stores_partition_columns = true;
        target.hidden_partitioning = HiddenField::from_properties(&definition.properties)?;
        Ok(self)
    }

    fn build(
        location: &Url,
        columns: &Columns,
        partition_by: &[String],
        properties: &BTreeMap<String, String>,
        file_bytes: u64,
    ) -> Result<Self> {
        let property = |key: &str| properties.get(key).map(String::as_str);
        let unusable = |key: &str, value: &str, expected: &str| {
            EngineError::invalid(
                "delta-property",
                format!("table '{}' has {key} = '{value}': expected {expected}", location),
            )
        };
        let key = "delta.parquet.compression.codec";
        let of_iceberg = property("write.parquet.compression-codec").filter(|_| is_compatible(properties));
        let codec = property(key).or(of_iceberg).unwrap_or("snappy");
        let compression = Codec::parse(codec).ok_or_else(|| unusable(key, codec, Codec::NAMES))?;
        let key = "delta.dataSkippingNumIndexedCols";
        let indexed_columns = match property(key) {
            // The columns that it is clustered by must have statistics, wherever they stand.
            _ if properties.contains_key(CLUSTER_BY) && partition_by.is_empty() => -1,
            None => INDEXED_COLUMNS,
            Some(text) => match text.parse() {
                Ok(count) if count >= -1 => count,
                _ => return Err(unusable(key, text, "-1 or a number of columns")),
            },
        };
        let path = |name| physical_path(columns.table.fields(), columns.physical.fields(), name);
        let stats_columns = property(STATS_COLUMNS).map(|list| column_names(list).filter_map(path).collect());
        let mapped = columns.mapping != Mapping::None;
        let target = Target {
            location: location.clone(),
            schema: columns.table.clone(),
            physical: columns.physical.clone(),
            partition_by: partition_by.to_vec(),
            file_bytes: NonZeroU64::new(file_bytes).unwrap_or(NonZeroU64::MIN),
            file_rows: None,
            compression,
            indexed_columns,
            stats_columns,
            prefix_length: mapped.then_some(PREFIX_LENGTH),
            optional: Vec::new(),
            stores_partition_columns: false,
            hidden_partitioning: Vec::new(),
        };
        Ok(Self { target, checks: Vec::new(), quarantine: None })
    }

    /// Takes Spark's options `compression` and `maxRecordsPerFile`.
    ///
    /// # Errors
    /// `invalid-job` (code `write-option`) for a value that they do not take.
    pub fn set_file_options(&mut self, compression: Option<&str>, max_records: Option<&str>) -> Result<()> {
        let bad_option = |option: &str, value: &str, expected: &str| {
            EngineError::invalid("write-option", format!("{option} does not take '{value}': write {expected}"))
        };
        if let Some(text) = max_records {
            let count: i64 = text.trim().parse().map_err(|_| bad_option("maxRecordsPerFile", text, "a number"))?;
            self.target.file_rows = usize::try_from(count).ok().and_then(NonZeroUsize::new);
        }
        if let Some(name) = compression {
            self.target.compression =
                Codec::parse(name).ok_or_else(|| bad_option("compression", name, Codec::NAMES))?;
        }
        Ok(())
    }

    /// The table's root.
    pub fn location(&self) -> &Url {
        &self.target.location
    }

    /// The table's partition columns.
    pub fn partition_by(&self) -> &[String] {
        &self.target.partition_by
    }

    /// The columns that checks are over: the table's.
    pub fn schema(&self) -> &SchemaRef {
        &self.target.schema
    }

    /// The columns that rows have to bring: the table's without those of [`Self::without`].
    pub fn demanded(&self) -> Schema {
        let is_demanded = |field: &&FieldRef| !self.target.optional.contains(field.name());
        Schema::new(self.target.schema.fields().iter().filter(is_demanded).cloned().collect::<Vec<_>>())
    }

    /// For rows that lack these columns, which are NULL then.
    #[must_use]
    pub fn without(mut self, columns: Vec<String>) -> Self {
        self.target.optional = columns;
        self
    }

    /// For rows that are updated or copied in `table`. With row tracking, they have their ids and commit versions behind the
    /// table's columns.
    #[must_use]
    pub fn keeping_row_ids(mut self, table: &Snapshot) -> Self {
        let Some(names) = table.row_id_columns() else { return self };
        for schema in [&mut self.target.schema, &mut self.target.physical] {
            let further = names.map(|name| Arc::new(Field::new(name, DataType::Int64, true)));
            *schema = Arc::new(Schema::new(schema.fields().iter().cloned().chain(further).collect::<Vec<_>>()));
        }
        self
    }

    /// For rows of the table's change data feed: its columns and [`CHANGE_TYPE`], in files below [`CHANGES`].
    ///
    /// # Errors
    /// `invalid-job` (code `delta-cdf`) when the table has such a column itself.
    pub fn of_changes(&self) -> Result<Self> {
        let mut target = self.target.clone();
        if let Some(field) = target.schema.fields().iter().find(|field| field.name().eq_ignore_ascii_case(CHANGE_TYPE))
        {
            return Err(crate::schema::new_table::reserved_by_feed(target.location.as_str(), field.name()));
        }
        (target.stores_partition_columns, target.hidden_partitioning) = (false, Vec::new());
        // Constraints were checked on the table's own rows.
        let with_type = |columns: &SchemaRef| -> SchemaRef {
            let fields = columns.fields().iter().map(|field| Arc::new(field.as_ref().clone().with_nullable(true)));
            let change = Arc::new(Field::new(CHANGE_TYPE, DataType::Utf8, true));
            Arc::new(Schema::new(fields.chain([change]).collect::<Vec<_>>()))
        };
        let location = format!("{}/{CHANGES}", target.location);
        target.location = Url::parse(&location)
            .map_err(|error| EngineError::internal(format!("'{location}' is not a URL: {error}")))?;
        (target.schema, target.physical) = (with_type(&target.schema), with_type(&target.physical));
        Ok(Self { target, checks: Vec::new(), quarantine: None })
    }

    /// With these checks, evaluated in this order.
    #[must_use]
    pub fn with_checks(mut self, checks: Vec<Check>) -> Self {
        self.checks = checks;
        self
    }
}

/// A plan that writes the rows of `input`. Every input partition writes its own files, one for each partition of the
/// table that it meets.
///
/// # Errors
/// `invalid-job` (code `write-columns` or `write-types`) when the columns of `input` do not fit the table.
pub fn plan_write(input: Arc<dyn ExecutionPlan>, spec: WriteSpec) -> Result<Arc<dyn ExecutionPlan>> {
    Ok(Arc::new(DeltaWriteExec::new(spec, input)?))
}

/// As [`plan_write`], after the rows of a partitioned table were brought together by partition, over `tasks` tasks: few
/// files, of which a task has few open.
///
/// # Errors
/// As [`plan_write`].
pub fn plan_gathered_write(
    input: Arc<dyn ExecutionPlan>,
    spec: WriteSpec,
    tasks: usize,
) -> Result<Arc<dyn ExecutionPlan>> {
    let alignment = align::Alignment::of(&input.schema(), &spec.target)?;
    let mut input = input;
    if !spec.target.partition_by.is_empty() && (tasks > 1 || input.output_partitioning().partition_count() > 1) {
        let schema = input.schema();
        let keys = spec.target.partition_by.iter().filter_map(|name| alignment.source_of(name));
        let key = |index: usize| Arc::new(Column::new(schema.field(index).name(), index)) as Arc<dyn PhysicalExpr>;
        let keys: Vec<_> = keys.map(key).collect();
        if !keys.is_empty() {
            input = Arc::new(RepartitionExec::try_new(input, Partitioning::Hash(keys, tasks.max(1)))?);
        }
    }
    plan_write(input, spec)
}
