//! Opening a table at its latest version, to which it is pinned then. Edge: reads the log.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use delta_kernel::Engine;
use delta_kernel::actions::Metadata;
use delta_kernel::snapshot::Snapshot as KernelSnapshot;
use deltalake_core::DeltaTableError;
use deltalake_core::kernel::Snapshot as LogSnapshot;
use deltalake_core::logstore::{LogStoreRef, StorageConfig, default_logstore};
use futures::StreamExt;
use lake_engine_base::error::{bare, words};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreExt};
use tokio::sync::OnceCell;
use url::Url;

use self::cached_log::CachedLog;
pub(crate) use self::replaying::kernel_permit;
use self::segment::Outline;
use self::transactions::TransactionCache;
use crate::log::files::LiveFile;
use crate::log::stats::KnownStatistics;
use crate::log::{damage, entry};
use crate::schema::columns::{Columns, Mapping};
use crate::schema::constraints;
use crate::schema::metadata::{Reshaping, properties_of};
use crate::schema::protocol::{Protocol, is_computed};
use crate::schema::variants::arrow_schema;

mod annotations;
mod cached_log;
mod domains;
mod fallback;
mod features;
mod live;
mod past;
mod replaying;
mod reshaped;
mod segment;
mod transactions;
mod upgraded;

/// A table by its location.
pub struct DeltaTable;

/// A table at one version. Cheap to clone; live files are read once, when first asked for.
#[derive(Clone)]
pub struct Snapshot {
    inner: Arc<Inner>,
}

#[derive(Clone)]
struct Inner {
    stores: Arc<Stores>,
    location: Url,
    log: LogStoreRef,
    kernel: LogSnapshot,
    /// The kernel's metadata with the columns of liquid clustering, in a table that has this feature.
    clustered_metadata: Option<Arc<Metadata>>,
    /// Damaged files of checkpoints, which the kernel is not shown.
    cut: Vec<Path>,
    outline: Outline,
    version: i64,
    columns: Columns,
    schema: SchemaRef,
    protocol: Protocol,
    properties: BTreeMap<String, String>,
    partition_by: Vec<String>,
    /// What the next commit has to say so that the table is as it is here; `None` when the log says it.
    reshaping: Option<Reshaping>,
    /// Its log is known to have no files and no transactions, so that it is not read for them.
    is_blank: bool,
    /// It was opened by its number, not as the newest version.
    is_time_travel: bool,
    transactions: Arc<TransactionCache>,
    files: OnceCell<Arc<[LiveFile]>>,
    /// Of these files.
    statistics: KnownStatistics,
}

impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.inner.location, self.inner.version)
    }
}

impl DeltaTable {
    /// As [`Self::open`], with only what is in the log.
    pub(crate) async fn open_log(stores: &Arc<Stores>, location: &Url) -> Result<Option<Snapshot>> {
        let location = normal(location);
        let root = stores.rooted(&location)?;
        let found = Box::pin(find_log(stores, root.as_ref(), &location)).await;
        let Some(store) = found.map_err(|error| error.within(format!("cannot open table '{location}'")))? else {
            return Ok(None);
        };
        let prefixed = Arc::new(PrefixStore::new(store.clone(), Stores::path(&location)?));
        let log = default_logstore(prefixed, store, &location, &StorageConfig::default());
        let opened = match Box::pin(fallback::open(&log, root.as_ref(), None)).await {
            Ok(opened) => opened,
            Err(DeltaTableError::NotATable(_)) => return Ok(None),
            Err(error) => return Err(open_error(root.as_ref(), error, &location).await),
        };
        Snapshot::new(stores.clone(), location, log, opened)?.with_clustering().await.map(Some)
    }

    /// Whether there is a Delta log at `location`, as far as the store tells.
    ///
    /// # Errors
    /// When the store cannot be asked now.
    pub async fn is_at(stores: &Stores, location: &Url) -> Result<bool> {
        let found = match stores.rooted(&normal(location)) {
            Ok(root) => has_log(root.as_ref(), location).await,
            Err(error) => Err(error),
        };
        found.or_else(|error| if error.is_transient() { Err(error) } else { Ok(false) })
    }
}

/// Without a trailing slash, and in the one spelling of its store.
pub(crate) fn normal(location: &Url) -> Url {
    let text = lake_proto::store_url::canonical(location.as_str().trim_end_matches('/'));
    Url::parse(&text).unwrap_or_else(|_| location.clone())
}

/// The store through which a snapshot reads the log of the table at `root`; `None` when there is no log.
async fn find_log(stores: &Stores, root: &dyn ObjectStore, location: &Url) -> Result<Option<Arc<dyn ObjectStore>>> {
    let store = stores.store(location)?;
    // On a branch and among staged commits, another entry can take the number of one that was read.
    if location.scheme() == "file" || stores.branch().is_some() || stores.staged().is_some() {
        return Ok(has_log(root, location).await?.then_some(store));
    }
    let folder = Stores::path(location)?.join("_delta_log");
    let Some(log) = CachedLog::find(store, folder).await? else { return Ok(None) };
    let log: Arc<dyn ObjectStore> = Arc::new(log);
    Ok(Some(log))
}

async fn has_log(root: &dyn ObjectStore, location: &Url) -> Result<bool> {
    // A local listing looks at a thousand files before it gives the first one.
    if location.scheme() == "file" && root.head(&Path::from("_delta_log/_last_checkpoint")).await.is_ok() {
        return Ok(true);
    }
    Ok(root.list(Some(&Path::from("_delta_log"))).next().await.transpose()?.is_some())
}

async fn open_error(root: &dyn ObjectStore, error: DeltaTableError, location: &Url) -> EngineError {
    use delta_kernel::Error as Kernel;
    let doing = format!("cannot open table '{location}'");
    let missing = |what: &str| {
        let message = format!("its log is damaged: no entry has the table's {what}");
        EngineError::new(ErrorClass::Internal, entry::DAMAGED, message).within(&doing)
    };
    let kernel = match &error {
        DeltaTableError::KernelError(error) => Some(bare(error)),
        _ => None,
    };
    match kernel {
        Some(Kernel::Unsupported(_) | Kernel::InvalidProtocol(_) | Kernel::Schema(_)) => {
            // The kernel minds how the protocol is written before it looks whether it knows its version.
            let written = damage::protocol(root).await.ok().flatten();
            if let Some(Err(refusal)) = written.map(|protocol| protocol.check_read(location.as_str())) {
                return refusal;
            }
            let said = words::of_delta(&error);
            // Of a schema it tells the place in a line that nobody sees.
            let said = said.rsplit_once(" at line ").map_or(said.as_str(), |(said, _)| said);
            EngineError::invalid("delta-protocol", format!("table '{location}' cannot be read: {said}"))
        }
        Some(Kernel::MissingMetadata) => missing("metadata"),
        Some(Kernel::MissingProtocol) => missing("protocol"),
        Some(Kernel::MissingMetadataAndProtocol) => missing("metadata and protocol"),
        _ => damage::explained(root, &doing, error).await,
    }
}

impl Snapshot {
    fn new(stores: Arc<Stores>, location: Url, log: LogStoreRef, opened: fallback::Opened) -> Result<Self> {
        let fallback::Opened { kernel, cut } = opened;
        let damaged = |what: &str, error: &dyn fmt::Display| {
            EngineError::internal(format!("the log of table '{location}' has a {what} that does not parse: {error}"))
        };
        let protocol = serde_json::to_value(kernel.protocol()).and_then(serde_json::from_value::<Protocol>);
        let protocol = protocol.map_err(|error| damaged("protocol", &error))?;
        protocol.check_read(location.as_str())?;
        let logical = arrow_schema(kernel.schema().as_ref()).map_err(|said| {
            let message = format!("table '{location}' cannot be read: a column has a type that is not known: {said}");
            EngineError::invalid("delta-protocol", message)
        })?;
        let properties = properties_of(kernel.metadata());
        let mapping =
            Mapping::parse(properties.get("delta.columnMapping.mode").map(String::as_str), location.as_str())?;
        let partition_by = kernel.metadata().partition_columns().to_vec();
        let columns = Columns::new(&logical, &partition_by, mapping)?;
        let version = i64::try_from(kernel.version()).map_err(|error| damaged("version", &error))?;
        let inner = Inner {
            stores,
            location,
            log,
            outline: Outline::new(&kernel),
            kernel,
            clustered_metadata: None,
            cut,
            version,
            columns,
            schema: Arc::new(logical),
            protocol,
            properties,
            partition_by,
            reshaping: None,
            is_blank: false,
            is_time_travel: false,
            transactions: Arc::default(),
            files: OnceCell::new(),
            statistics: KnownStatistics::default(),
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// The same for the writer of its only entry, which has neither files nor transactions.
    pub(crate) fn blank(self) -> Self {
        Self { inner: Arc::new(Inner { is_blank: true, ..Arc::unwrap_or_clone(self.inner) }) }
    }

    /// What the next commit has to say so that the table is as it is here; `None` when the log says it.
    pub(crate) fn reshaping(&self) -> Option<&Reshaping> {
        self.inner.reshaping.as_ref()
    }

    /// Whether the next commit gives the table other columns, partitions or properties.
    pub fn is_reshaped(&self) -> bool {
        self.inner.reshaping.is_some()
    }

    /// Whether this version has the column. [`Self::schema`] also has those that the next commit adds.
    pub fn has_had(&self, column: &str) -> bool {
        self.inner.kernel.schema().fields().any(|field| field.name() == column)
    }

    /// Columns that writers have to compute for rows which leave them out.
    pub fn computed_columns(&self) -> impl Iterator<Item = &str> {
        self.inner.schema.fields().iter().filter(|field| is_computed(field)).map(|field| field.name().as_str())
    }

    /// The version it is pinned to.
    pub fn version(&self) -> i64 {
        self.inner.version
    }

    /// What tells the table from another one that is made in its place.
    pub fn id(&self) -> &str {
        self.inner.kernel.metadata().id()
    }

    /// The table's root, without a trailing slash.
    pub fn location(&self) -> &Url {
        &self.inner.location
    }

    /// The stores it is read through.
    pub fn stores(&self) -> &Arc<Stores> {
        &self.inner.stores
    }

    /// Its columns in all their spellings.
    pub fn columns(&self) -> &Columns {
        &self.inner.columns
    }

    /// Its columns with further ones, which the log does not have: partition columns, and some that stand in files.
    ///
    /// # Errors
    /// `invalid-job` when the table has a column of such a name.
    pub(crate) fn columns_with(&self, partitions: &[Field], in_files: &[Field]) -> Result<Columns> {
        let further = || partitions.iter().chain(in_files);
        if let Some(field) = further().find(|field| self.schema().field_with_name(field.name()).is_ok()) {
            let (location, name) = (self.location(), field.name());
            let message = format!("table '{location}' has a column '{name}', which is a name of our own");
            return Err(EngineError::invalid("delta-column", message));
        }
        let fields = self.inner.schema.fields().iter().cloned().chain(further().cloned().map(Arc::new));
        let partitions = self.partition_columns().iter().chain(partitions.iter().map(Field::name));
        let partitions: Vec<String> = partitions.cloned().collect();
        Columns::new(&Schema::new(fields.collect::<Vec<FieldRef>>()), &partitions, self.inner.columns.mapping)
    }

    /// The schema writers cast to: table types and names.
    pub fn schema(&self) -> &SchemaRef {
        &self.inner.columns.table
    }

    /// The schema scans give: as [`Self::schema`] with text and bytes as views.
    pub fn scan_schema(&self) -> &SchemaRef {
        &self.inner.columns.scan
    }

    /// Hive partition columns.
    pub fn partition_columns(&self) -> &[String] {
        &self.inner.partition_by
    }

    /// Table properties.
    pub fn properties(&self) -> &BTreeMap<String, String> {
        &self.inner.properties
    }

    /// The columns that are marked as sensitive, in lower case.
    pub fn sensitive_columns(&self) -> impl Iterator<Item = String> {
        lake_job::sensitive_columns(self.properties())
    }

    /// Keeps values out of the errors of the current step or statement, if the table has sensitive columns.
    pub fn redact_errors(&self) {
        if self.sensitive_columns().next().is_some() {
            lake_engine_base::redaction::Redaction::current().enable();
        }
    }

    /// The conditions every row must meet besides NOT NULL, name and SQL: CHECK constraints, and what columns demand.
    pub fn constraints(&self) -> Vec<(String, String)> {
        let checks = constraints::of_properties(&self.inner.properties);
        let checks = checks.map(|(name, condition)| (name, self.ignore_padding(&condition)));
        let fields = self.inner.schema.fields();
        checks.chain(constraints::of_columns(fields)).chain(crate::schema::char_type::constraints(fields)).collect()
    }

    /// Refuses tables we would damage by writing.
    ///
    /// # Errors
    /// `invalid-job`, code `delta-protocol`, naming the feature or the partition column.
    pub fn check_writable(&self) -> Result<()> {
        let is_binary = |name: &&String| {
            self.schema().field_with_name(name).is_ok_and(|field| *field.data_type() == DataType::Binary)
        };
        if let Some(name) = self.partition_columns().iter().find(is_binary) {
            return Err(EngineError::invalid(
                "delta-protocol",
                format!(
                    "table '{}' cannot be written: it is partitioned by '{name}' of type binary, which is only read",
                    self.location()
                ),
            ));
        }
        self.inner.protocol.check_write(self.inner.location.as_str(), &self.inner.schema)
    }

    /// Whether it has liquid clustering.
    pub(crate) fn is_clustered(&self) -> bool {
        self.inner.protocol.is_clustered()
    }

    /// Whether new rows get ids. They keep them only if it [tracks rows](Self::tracks_rows).
    pub(crate) fn numbers_rows(&self) -> bool {
        self.inner.protocol.numbers_rows(self.properties())
    }

    /// What the kernel finds out from the log, away from threads that must not wait.
    async fn ask<T: Send + 'static>(
        &self,
        question: impl FnOnce(&KernelSnapshot, &dyn Engine) -> delta_kernel::DeltaResult<T> + Send + 'static,
    ) -> Result<T> {
        let scan = self.inner.kernel.scan_builder().build()?;
        let (kernel, engine) = (scan.snapshot().clone(), self.engine());
        let permit = kernel_permit(self.location()).await;
        let answer = tokio::task::spawn_blocking(move || question(kernel.as_ref(), engine.as_ref())).await;
        drop(permit);
        match answer.map_err(|error| EngineError::internal(error.to_string()))? {
            Ok(answer) => Ok(answer),
            Err(error) => Err(self.read_error(DeltaTableError::from(error)).await),
        }
    }

    /// Whether the rows of a run, named by its transaction, are in the table.
    ///
    /// # Errors
    /// `conflict` (code `delta-overtaken`) when a later run of the same job has written the table: the log keeps only
    /// the last number, so whether the earlier rows are in is not known, and to guess would lose or double them.
    pub async fn has_committed(&self, transaction: &(String, i64)) -> Result<bool> {
        let (app_id, run) = transaction;
        match self.txn_version(app_id).await? {
            Some(done) if done > *run => Err(EngineError::new(
                ErrorClass::Conflict,
                ErrorCode::DeltaOvertaken,
                format!(
                    "run {run} cannot write table '{}': run {done} of the same job, which is a later one, has written it; \
                     runs of one job must not overlap, also not from other clusters or in local mode. Submit the job again. \
                     Numbers of runs are times: if no other run was there, a clock went back or differs between hosts",
                    self.location()
                ),
            )),
            done => Ok(done == Some(*run)),
        }
    }

    /// The store at the table's root, which may give entries as they were when the table was opened.
    pub(super) fn cached_root(&self) -> Arc<dyn ObjectStore> {
        self.inner.log.object_store(None)
    }

    /// With which the kernel reads the log.
    pub(crate) fn engine(&self) -> Arc<dyn Engine> {
        replaying::engine(&self.inner.log, &self.inner.cut)
    }

    async fn read_error(&self, error: DeltaTableError) -> EngineError {
        match self.inner.stores.rooted(&self.inner.location) {
            Ok(root) => {
                let doing = format!("cannot read the log of table '{}'", self.inner.location);
                damage::explained(root.as_ref(), &doing, error).await
            }
            Err(error) => error,
        }
    }
}
