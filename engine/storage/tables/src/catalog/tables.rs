//! The tables of a warehouse by its folders: `gold.sales` is at `gold/sales`, unless a job has it elsewhere or it was renamed.
//! Each is opened once, and looked at again before it is used. Edge.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use futures::future::join_all;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::transaction::newest::{is_newest, mark};
use lake_engine_delta::{DeltaTable, Mark, Snapshot, elsewhere};
use lake_engine_stores::{Stores, parse_url};
use lake_job::{Pipeline, TableName};
use lake_proto::ErrorClass;
use lake_proto::places::Right as Use;
use parking_lot::Mutex;
use url::Url;

use super::grants::{Grants, Right, Scope, User};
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

/// What was found where a table may be.
pub struct Found {
    pub name: TableName,
    /// An error for a table that cannot be opened.
    pub table: Result<Snapshot>,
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

    /// Refuses a `LOCATION` that this process may not use. Outside the warehouse it must be writable, so that no way to write a
    /// table by its name needs a check of its own.
    ///
    /// # Errors
    /// `denied` (code `local-denied`).
    pub fn check_location(&self, url: &Url) -> Result<()> {
        let Some(path) = self.path_below_root(url) else { return self.check_outside(url, Use::Write) };
        let is_plain =
            |part: &str| part.starts_with(|first: char| first.is_ascii_alphanumeric()) && !part.contains('%');
        if self.allows_all_locations() || path.split('/').all(is_plain) {
            return Ok(());
        }
        let message =
            format!("'{url}' is no folder for a table of the warehouse: expected one such as {}/gold/sales", self.root);
        Err(EngineError::new(ErrorClass::Denied, "local-denied", message))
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

    /// Refuses what a user may not do with a table. Outside the warehouse its folder decides, for all users alike.
    ///
    /// # Errors
    /// `denied` (code `no-right` or `local-denied`).
    pub fn check_right(&self, grants: &Grants, user: &User, right: Right, name: &TableName) -> Result<()> {
        match Outside::location(name) {
            Some(location) if right == Right::Select => self.check_outside(&location, Use::Read),
            Some(location) => self.check_outside(&location, Use::Write),
            None => grants.check(user, right, &Scope::Table(name.clone())),
        }
    }

    /// Refuses a table outside the warehouse with files that may not be read. Others write its log, which could name the files of
    /// any table.
    ///
    /// # Errors
    /// `denied` (code `local-denied`); those of the store.
    pub async fn check_files(&self, name: &TableName, table: &Snapshot) -> Result<()> {
        let is_inside = Outside::location(name).is_none() && self.path_below_root(table.location()).is_some();
        if is_inside || self.allows_all_locations() {
            return Ok(());
        }
        let files = Box::pin(table.live_files()).await?;
        for file in files.iter() {
            for url in elsewhere(table.location(), file)? {
                let checked = self.check_outside(&url, Use::Read);
                checked.map_err(|error| error.within(format!("a file of the table '{}'", table.location())))?;
            }
        }
        Ok(())
    }

    fn check_outside(&self, url: &Url, right: Use) -> Result<()> {
        if self.allows_all_locations() {
            return Ok(());
        }
        // Links can lead out of a folder, and scans of tables open their files without a guard.
        if url.scheme() == "file" {
            let message = format!(
                "'{url}' is on the host of a shared gateway, whose tables are in its warehouse or in an object store: use one of these, or run \
                 the program with spark-submit"
            );
            return Err(EngineError::new(ErrorClass::Denied, "local-denied", message));
        }
        self.outside.get().unwrap_or(&Outside::default()).check(url.as_str(), right)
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

    /// Every table as it is now, in order of their names, and the names of schemas: folders that are no table.
    ///
    /// # Errors
    /// That of the store when folders cannot be listed.
    pub async fn list(&self) -> Result<(Vec<Found>, Vec<String>)> {
        let (places, schemas) = self.unlocated_places().await?;
        // A location that cannot be reached is an error of its table alone.
        let mut names: Vec<TableName> = places.into_keys().chain(self.located_names()).collect();
        names.sort_unstable();
        names.dedup();
        let mut found = Vec::with_capacity(names.len());
        for some in names.chunks(AT_ONCE) {
            let mut opening = Vec::with_capacity(some.len());
            for name in some {
                opening.push(self.open(name));
            }
            for (name, opened) in some.iter().zip(join_all(opening).await) {
                // It may have been removed meanwhile.
                found.extend(opened.transpose().map(|table| Found { name: name.clone(), table }));
            }
        }
        Ok((found, schemas))
    }

    /// Where all tables are, by their names, and the names of schemas. A folder that is a table is not searched for others.
    ///
    /// # Errors
    /// As [`Self::list`].
    pub(crate) async fn places(&self) -> Result<(BTreeMap<TableName, Url>, Vec<String>)> {
        let (mut places, schemas) = self.unlocated_places().await?;
        for (name, place) in self.look(self.located_names()).await? {
            places.extend(place.map(|location| (name, location)));
        }
        Ok((places, schemas))
    }

    fn located_names(&self) -> Vec<TableName> {
        let objects = self.objects();
        objects.places.keys().filter(|name| objects.location(name).is_some()).cloned().collect()
    }

    /// As [`Self::places`], without a search for tables that have a `LOCATION`.
    async fn unlocated_places(&self) -> Result<(BTreeMap<TableName, Url>, Vec<String>)> {
        let (mut places, mut schemas) = (BTreeMap::new(), Vec::new());
        let objects = self.objects();
        let is_gone = |name: &TableName| objects.places.get(name) == Some(&Place::Gone);
        let names = self.folders(&self.root).await?;
        let names = names.into_iter().map(|table| TableName { schema: String::new(), table }).collect();
        let mut folders = Vec::new();
        for (name, place) in self.look(names).await? {
            match place {
                Some(location) => _ = places.insert(name, location),
                None => folders.push(name),
            }
        }
        for folder in folders {
            let Some(below) = self.folder(&folder) else { continue };
            let names = self.folders(&below).await?;
            let names = names.into_iter().map(|table| TableName { schema: folder.table.clone(), table }).collect();
            let before = places.len();
            for (name, place) in self.look(names).await? {
                places.extend(place.map(|location| (name, location)));
            }
            // What dropped tables have left is a schema once there are tables inside, or when it is kept as one.
            let has_left = |name: &TableName| name.schema == folder.table && is_gone(name);
            let is_left = is_gone(&folder) || objects.places.keys().any(has_left);
            if !is_left || places.len() > before {
                schemas.push(folder.table);
            }
        }
        let elsewhere = self.of_job.keys().chain(objects.places.keys().filter(|name| objects.location(name).is_none()));
        let elsewhere = elsewhere.filter(|name| !places.contains_key(*name) && !is_gone(name)).cloned().collect();
        for (name, place) in self.look(elsewhere).await? {
            let Some(location) = place else { continue };
            if !name.schema.is_empty() {
                schemas.push(name.schema.clone());
            }
            places.insert(name, location);
        }
        schemas.sort_unstable();
        schemas.dedup();
        Ok((places, schemas))
    }

    /// These names, each with the place of its table if there is one.
    async fn look(&self, names: Vec<TableName>) -> Result<Vec<(TableName, Option<Url>)>> {
        let mut all = Vec::with_capacity(names.len());
        for some in names.chunks(AT_ONCE) {
            let mut looking = Vec::with_capacity(some.len());
            for name in some {
                looking.push(self.place(name));
            }
            for (name, place) in some.iter().zip(join_all(looking).await) {
                // A table that is passed over would lose files that it has still to read.
                all.push((name.clone(), place?));
            }
        }
        Ok(all)
    }

    async fn place(&self, name: &TableName) -> Result<Option<Url>> {
        let Some(location) = self.location(name) else { return Ok(None) };
        // Opening it again shows whether it is still there.
        let is_known = self.known.lock().contains_key(&location);
        Ok((is_known || DeltaTable::is_at(&self.stores, &location).await?).then_some(location))
    }

    /// Names of the folders right below another one that a schema or table can have. Partitions have none.
    pub(super) async fn folders(&self, above: &Url) -> Result<Vec<String>> {
        let (store, path) = (self.stores.store(above)?, Stores::path(above)?);
        let listed = store.list_with_delimiter(Some(&path)).await;
        let listed =
            listed.map_err(|error| EngineError::from(error).within(format!("cannot list the folders in '{above}'")))?;
        let names = listed.common_prefixes.iter().filter_map(|path| path.filename());
        Ok(names.filter(|name| !name.contains(['.', '='])).map(str::to_owned).collect())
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
