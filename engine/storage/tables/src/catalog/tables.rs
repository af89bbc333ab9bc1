//! The tables of a warehouse by its folders: `gold.sales` is at `gold/sales`, unless a job has it elsewhere or it was renamed.
//! Each is opened once, and looked at again before it is used. Edge.

mod access;
mod listing;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use futures::future::join_all;
use lake_engine_base::Result;
use lake_engine_delta::transaction::newest::{is_newest, mark};
use lake_engine_delta::{DeltaTable, Mark, Snapshot};
use lake_engine_stores::{Stores, parse_url};
use lake_job::{Pipeline, TableName};
use lake_proto::ErrorClass;
use lake_proto::places::Right as Use;
use parking_lot::Mutex;
use url::Url;

pub use self::listing::Found;
use super::metastore::Metastore;
use super::objects::{Objects, Place, folder_path};
use super::outside::Outside;

/// Tables that are looked at together.
const AT_ONCE: usize = 32;
/// Where tables are whose name means another folder, or did so: below the schema, in folders that no name means.
pub(super) const UNNAMED: &str = ".tables";
/// Snapshots that are kept. Those that were read know their live files, which take most of the memory.
const KEPT: usize = 4_096;

/// The tables below one folder, and those that a job has.
pub struct Tables {
    pub stores: Arc<Stores>,
    root: Url,
    /// Those of a job, wherever they are.
    of_job: BTreeMap<TableName, Url>,
    /// Where tables may be that are named by their URLs.
    pub outside: OnceLock<Outside>,
    allows_all_locations: AtomicBool,
    metastore: OnceLock<Arc<Metastore>>,
    /// What folders cannot say, as it was read last.
    objects: Mutex<Arc<Objects>>,
    /// By their places.
    known: Mutex<BTreeMap<Url, Known>>,
}

#[derive(Clone)]
struct Known {
    snapshot: Snapshot,
    mark: Mark,
}

impl fmt::Debug for Tables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tables({})", self.root)
    }
}

impl Tables {
    /// Those below `root`.
    pub fn below(stores: Arc<Stores>, root: Url) -> Self {
        let (of_job, outside) = (BTreeMap::new(), OnceLock::new());
        Self {
            stores,
            root,
            of_job,
            outside,
            allows_all_locations: AtomicBool::new(false),
            metastore: OnceLock::new(),
            objects: Mutex::default(),
            known: Mutex::default(),
        }
    }

    /// The same places through other stores, such as those of a branch.
    #[must_use]
    pub fn through(&self, stores: Arc<Stores>) -> Self {
        let (of_job, outside) = (self.of_job.clone(), self.outside.clone());
        let allows_all_locations = AtomicBool::new(self.allows_all_locations());
        Self {
            of_job,
            outside,
            allows_all_locations,
            metastore: self.metastore.clone(),
            ..Self::below(stores, self.root.clone())
        }
    }

    /// Only the first call counts.
    pub fn use_metastore(&self, metastore: Metastore) {
        self.metastore.get_or_init(|| Arc::new(metastore));
    }

    /// The Hive metastore whose names count besides those of the warehouse.
    pub fn metastore(&self) -> Option<&Metastore> {
        self.metastore.get().map(AsRef::as_ref)
    }

    /// Lets tables be anywhere, for a process that has the rights of its only user.
    pub fn allow_all_locations(&self) {
        self.allows_all_locations.store(true, Ordering::Relaxed);
    }

    /// Whether [`Self::allow_all_locations`] was called.
    pub fn allows_all_locations(&self) -> bool {
        self.allows_all_locations.load(Ordering::Relaxed)
    }

    /// Those of a job and of its warehouse.
    ///
    /// # Errors
    /// `invalid-job` (code `url`) when one of its places is no URL.
    pub fn of(stores: Arc<Stores>, pipeline: &Pipeline) -> Result<Self> {
        let mut places: Vec<(TableName, &String)> = Vec::new();
        places.extend(pipeline.external_locations.iter().map(|(name, location)| (named(name), location)));
        for table in &pipeline.tables {
            places.push((table.name.clone(), &table.location));
            places.extend(table.quarantine.iter().map(|found| (found.name.clone(), &found.location)));
        }
        let mut tables = Self::below(stores, parse_url(&pipeline.warehouse_root)?);
        // The stores of a job have its own guard.
        tables.allow_all_locations();
        for (name, location) in places {
            let location = parse_url(location)?;
            // What is in the folder of its name may have been renamed.
            if tables.folder(&name).as_ref() != Some(&location) {
                tables.of_job.insert(name, location);
            }
        }
        Ok(tables)
    }

    /// Has each table opened anew at its next use.
    pub fn forget_snapshots(&self) {
        self.known.lock().clear();
    }

    /// Finds tables from now on where `objects` says.
    pub(super) fn follow(&self, objects: &Arc<Objects>) {
        *self.objects.lock() = objects.clone();
    }

    fn objects(&self) -> Arc<Objects> {
        self.objects.lock().clone()
    }

    /// The folder of all.
    pub fn root(&self) -> &Url {
        &self.root
    }

    /// Whether the folder can be listed.
    ///
    /// # Errors
    /// That of the store.
    pub async fn check(&self) -> Result<()> {
        self.folders(&self.root).await.map(|_| ())
    }

    /// Where a table of this name is, there or not; `None` for a name that no table can have, and for one that has none.
    pub fn location(&self, name: &TableName) -> Option<Url> {
        self.location_by(&self.objects(), name)
    }

    /// The same for a client that sees these `objects`.
    pub fn location_by(&self, objects: &Objects, name: &TableName) -> Option<Url> {
        if let Some(location) = Outside::location(name) {
            return self.check_outside(&location, Use::Read).is_ok().then_some(location);
        }
        match (self.of_job.get(name), objects.location(name)) {
            (Some(location), _) => Some(location.clone()),
            (None, Some(url)) => parse_url(url).ok().filter(|url| self.check_location(url).is_ok()),
            (None, None) => self.at(&self.path(objects, name)?),
        }
    }

    /// The path of a URL inside the warehouse.
    pub fn path_below_root<'a>(&self, url: &'a Url) -> Option<&'a str> {
        url.as_str().strip_prefix(self.root.as_str().trim_end_matches('/'))?.strip_prefix('/')
    }

    /// The path below the root of a table that is in the warehouse, there or not; else as [`Self::location`].
    pub fn path(&self, objects: &Objects, name: &TableName) -> Option<String> {
        let is_folder = |part: &str| !part.is_empty() && !part.starts_with('.') && !part.contains(['/', '\\']);
        let is_table = is_folder(&name.table) && (name.schema.is_empty() || is_folder(&name.schema));
        match objects.places.get(name) {
            _ if !is_table || self.is_elsewhere(name) => None,
            Some(Place::At(path)) => Some(path.clone()),
            Some(Place::Gone | Place::Located { .. }) => None,
            None => Some(folder_path(name)),
        }
    }

    /// By what edits of the catalogue know the place of a table: the URL of its `LOCATION`, else as [`Self::path`].
    pub fn stored_place(&self, objects: &Objects, name: &TableName) -> Option<String> {
        objects
            .location(name)
            .filter(|_| !self.is_elsewhere(name))
            .map(str::to_owned)
            .or_else(|| self.path(objects, name))
    }

    /// A path for a new table that its name does not lead to: while it is to be hidden, and when the name means none any more,
    /// because its folder may have the files of another table. `None` when the name means its folder, or a job says where the
    /// table is.
    pub fn path_apart(&self, objects: &Objects, name: &TableName, is_hidden: bool) -> Option<String> {
        let is_apart = is_hidden || objects.places.get(name) == Some(&Place::Gone);
        (is_apart && !self.is_elsewhere(name) && objects.location(name).is_none()).then(|| fresh_path(name))
    }

    /// Whether a job or the name itself says where the table is.
    pub fn is_elsewhere(&self, name: &TableName) -> bool {
        self.of_job.contains_key(name) || Outside::location(name).is_some()
    }

    /// The place at a path below the root.
    pub fn at(&self, path: &str) -> Option<Url> {
        let mut location = self.root.clone();
        let mut segments = location.path_segments_mut().ok()?;
        segments.pop_if_empty().extend(path.split('/'));
        drop(segments);
        Some(location)
    }

    /// The place of which [`Self::stored_place`] has said this.
    pub(crate) fn at_place(&self, place: &str) -> Option<Url> {
        if place.contains("://") { parse_url(place).ok() } else { self.at(place) }
    }

    /// The folder of this name.
    pub(super) fn folder(&self, name: &TableName) -> Option<Url> {
        self.at(&folder_path(name))
    }

    /// The table as it is now; `None` when there is none.
    ///
    /// # Errors
    /// As [`DeltaTable::open`].
    pub async fn open(&self, name: &TableName) -> Result<Option<Snapshot>> {
        self.open_by(&self.objects(), name).await
    }

    /// The same for a client that sees these `objects`.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub async fn open_by(&self, objects: &Objects, name: &TableName) -> Result<Option<Snapshot>> {
        if let Some(location) = Outside::location(name) {
            self.check_outside(&location, Use::Read)?;
        }
        if let Some(metastore) =
            self.metastore().filter(|_| objects.location(name).is_none() && !objects.views.contains_key(name))
        {
            metastore.check_readable(objects, name).await?;
        }
        if let Some(url) = objects.location(name) {
            self.check_location(&parse_url(url)?)
                .map_err(|error| error.within(format!("the LOCATION of table {name}")))?;
        }
        let Some(location) = self.location_by(objects, name) else { return Ok(None) };
        let found = self.open_at(&location).await?;
        if let Some(table) = &found {
            Box::pin(self.check_files(name, table)).await?;
        }
        Ok(found)
    }

    /// Opens at once those of these tables that are in an object store and were not open before. It fixes no version: it only
    /// spares [`Self::open_by`] the reading of their logs one after the other.
    ///
    /// # Errors
    /// Only `unavailable`, so that a store that is away is not waited for twice.
    pub async fn open_ahead(&self, objects: &Objects, names: &[TableName]) -> Result<()> {
        let mut places: Vec<Url> = names.iter().filter_map(|name| self.location_by(objects, name)).collect();
        places.sort_unstable();
        places.dedup();
        places.retain(|place| place.scheme() != "file" && !self.known.lock().contains_key(place));
        for some in places.chunks(AT_ONCE).filter(|some| some.len() > 1).collect::<Vec<_>>() {
            let opening: Vec<_> = some.iter().map(|place| Box::pin(self.open_at(place))).collect();
            let mut errors = join_all(opening).await.into_iter().filter_map(Result::err);
            errors.find(|error| error.class() == ErrorClass::Unavailable).map_or(Ok(()), Err)?;
        }
        Ok(())
    }

    /// As [`Self::open`], for a table that may be hidden.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub async fn open_at(&self, location: &Url) -> Result<Option<Snapshot>> {
        let known = self.known.lock().get(location).cloned();
        if let Some(Known { snapshot, mark }) = known
            && is_newest(&snapshot, &mark).await?
        {
            return Ok(Some(snapshot));
        }
        let opened = Box::pin(DeltaTable::open(&self.stores, location)).await?;
        let mark = match &opened {
            Some(snapshot) => mark(snapshot).await?,
            None => None,
        };
        let mut known = self.known.lock();
        known.remove(location);
        if let (Some(snapshot), Some(mark)) = (&opened, mark) {
            if known.len() >= KEPT {
                known.pop_first();
            }
            known.insert(location.clone(), Known { snapshot: snapshot.clone(), mark });
        }
        drop(known);
        Ok(opened)
    }
}

/// A path that no table has had, for one of this name.
pub(super) fn fresh_path(name: &TableName) -> String {
    let folder = uuid::Uuid::new_v4();
    if name.schema.is_empty() { format!("{UNNAMED}/{folder}") } else { format!("{}/{UNNAMED}/{folder}", name.schema) }
}

/// The parts of a name as people write it.
pub fn named(text: &str) -> TableName {
    let (schema, table) = text.split_once('.').unwrap_or(("", text));
    TableName { schema: schema.to_owned(), table: table.to_owned() }
}
