//! Rows as new files of a folder, beside those that are there or in their place: what programs of people write. Edge.

mod avro;
mod encoder;
mod orc;
mod parquet;
mod parts;
pub(super) mod tasks;
mod xml;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, RecordBatch};
use arrow::compute::partition;
use arrow::datatypes::SchemaRef;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::TryStreamExt;
use lake_engine_base::batches::{plain_columns, shaped};
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::remove_objects;
use lake_engine_files::schema::check_names;
use lake_engine_files::spark::{Format, Options, PENDING_MARKER, Strictness};
use lake_engine_functions::records::cast_strings;
use lake_engine_stores::{ScratchFolder, Stores, if_there, parse_url};
use lake_proto::ErrorClass;
use lake_proto::store_url::Cloud;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutPayload};
use serde::{Deserialize, Serialize};

use self::parts::PartFiles;
use super::files::{Layout, NO_VALUE};

/// The option that switches the file `_SUCCESS` off.
pub const SUCCESS_OPTION: &str = "mapreduce.fileoutputcommitter.marksuccessfuljobs";

/// A last column of this name is not written. A new file begins where its value changes.
pub const FILE_NUMBER: &str = "_lake_file_number";

/// The folder by which a Delta table is known.
const LOG: &str = "_delta_log";

/// A folder that a program writes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FolderTarget {
    /// Its absolute URL.
    pub url: String,
    /// The format of the new files.
    pub format: Format,
    /// The options of `df.write`.
    pub options: Options,
    /// The columns that name subfolders.
    pub partition_by: Vec<String>,
    /// The keys of partitions that a dynamic overwrite replaces even if they get no rows.
    #[serde(default)]
    pub replaced_folders: BTreeSet<String>,
    /// The columns with the metadata and the nullability that the program sees, for formats that store these.
    #[serde(default)]
    pub declared: Option<SchemaRef>,
}

impl FolderTarget {
    /// Whether an overwrite replaces only the partitions that get rows.
    fn is_dynamic(&self) -> Result<bool> {
        match self.options.get("partitionOverwriteMode").map(str::to_lowercase).as_deref() {
            None | Some("static") => Ok(false),
            Some("dynamic") => Ok(!self.partition_by.is_empty()),
            Some(_) => Err(self.options.invalid_value("partitionOverwriteMode", "static or dynamic")),
        }
    }
}

/// What becomes of the files that are in the folder already.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Found {
    /// They stay, and nothing is written.
    Refuse,
    /// They stay, and nothing is written, which is no error.
    Leave,
    /// They stay beside the new ones.
    Keep,
    /// They go after the new ones are there.
    Replace,
}

/// Writes the rows into the folder `to.url`: one file, or one for each value of the columns in `to.partition_by`, by which the rows
/// must be ordered. `spark.read` sees all of the write or nothing, and other readers whole files. Returns the number of rows.
/// All rows pass through one file at a time, which is encoded on at most `cores`.
///
/// # Errors
/// `conflict` (code `files-exist`) when there are files that are refused; `invalid-job` for columns that the format does not have;
/// those of the rows and of the store.
pub async fn save(
    stores: &Stores,
    to: &FolderTarget,
    found: Found,
    rows: SendableRecordBatchStream,
    cores: usize,
) -> Result<usize> {
    let Some(destination) = Destination::open(stores, to, found).await? else { return Ok(0) };
    let root = destination.place.to_string();
    let staging =
        if destination.replaces_file { folders_above(&root).next().unwrap_or_default() } else { root.as_str() };
    let staging = destination.local.is_some().then(|| staging.to_owned());
    let mut files = PartFiles::new(stores, destination.store.clone(), to, staging)?;
    files.threads = cores;
    let count = Box::pin(write_parts(&mut files, to, &root, rows)).await?;
    Box::pin(destination.commit(files)).await.map(|()| count)
}

/// A folder as a write has found it.
struct Destination {
    store: Arc<dyn ObjectStore>,
    place: Path,
    local: Option<PathBuf>,
    there: Vec<Path>,
    found: Found,
    is_file: bool,
    replaces_file: bool,
    is_dynamic: bool,
    replaced_folders: BTreeSet<String>,
    marks_success: bool,
    /// An account of Azure with a hierarchical namespace keeps a directory when its last file goes.
    has_directories: bool,
}

impl Destination {
    /// `None` when it is left as it is.
    async fn open(stores: &Stores, to: &FolderTarget, found: Found) -> Result<Option<Self>> {
        let url = parse_url(&to.url)?;
        let (store, place) = (stores.store(&url)?, Stores::path(&url)?);
        let (is_dynamic, marks_success) = (to.is_dynamic()?, to.options.flag(SUCCESS_OPTION, true)?);
        let there: Vec<Path> = store.list(Some(&place)).map_ok(|object| object.location).try_collect().await?;
        // The listing has shown that this path may be looked at.
        let local = url.to_file_path().ok().filter(|_| url.scheme() == "file");
        let is_strict = to.options.strictness == Strictness::Spark;
        let is_file = match &local {
            Some(path) => path.is_file(),
            None => is_object(store.as_ref(), &place).await?,
        };
        // What the tasks of a failed write have left does not count.
        let is_leftover = |path: &Path| {
            path.prefix_match(&place)
                .and_then(|mut parts| parts.next())
                .is_some_and(|part| part.as_ref().starts_with(ScratchFolder::PREFIX))
        };
        let exists = !there.iter().all(is_leftover)
            || is_file
            || (is_strict && local.as_ref().is_some_and(|path| path.exists() && !has_only_leftovers(path)));
        match found {
            Found::Refuse if exists => {
                let message = format!("path '{}' already exists: write mode('append') or mode('overwrite')", to.url);
                return Err(EngineError::new(ErrorClass::Conflict, "files-exist", message));
            }
            Found::Leave if exists => return Ok(None),
            _ if is_file && local.is_none() && !(is_strict && found == Found::Replace) => {
                let message = format!(
                    "path '{}' is one file, which would hide files below it: remove it, or name a folder",
                    to.url
                );
                return Err(EngineError::new(ErrorClass::Conflict, "files-exist", message));
            }
            _ => {}
        }
        let replaces_file = is_file && is_strict && found == Found::Replace;
        let has_directories = Cloud::from_scheme(url.scheme()) == Some(Cloud::Azure);
        Ok(Some(Self {
            store,
            place,
            local,
            there,
            found,
            is_file,
            replaces_file,
            is_dynamic,
            replaced_folders: to.replaced_folders.clone(),
            marks_success,
            has_directories,
        }))
    }

    /// Shows the new files, and removes those that they replace.
    async fn commit(self, mut files: PartFiles<'_>) -> Result<()> {
        let Self {
            store,
            place,
            local,
            mut there,
            found,
            is_file: _,
            replaces_file,
            is_dynamic,
            replaced_folders,
            marks_success,
            has_directories,
        } = self;
        let root = place.to_string();
        let marker = object_path(&format!("{root}/_SUCCESS"))?;
        if replaces_file {
            store.delete(&place).await?;
        } else if found == Found::Replace && there.contains(&marker) {
            // Until it is back, the folder may have old and new files.
            remove_objects(store.as_ref(), vec![marker.clone()]).await?;
        }
        let pending = object_path(&format!("{root}/{PENDING_MARKER}{}", files.id))?;
        store.put(&pending, PutPayload::new()).await?;
        files.show().await?;
        lake_proto::point::reached("files-shown");
        if found == Found::Replace {
            let is_replaced = |folder: &str| files.folders.contains_key(folder) || replaced_folders.contains(folder);
            there.retain(|path| !is_dynamic || folders_above(path.as_ref()).any(is_replaced));
            store.put(&pending, PutPayload::from(relative_lines(&there, &root))).await?;
            lake_proto::point::reached("files-replaced");
            if local.is_some() {
                there =
                    stop_at_links(&there, &root, files.folders.keys().chain(&replaced_folders).map(String::as_str))?;
            }
            remove_objects(store.as_ref(), there.clone()).await?;
            if local.is_some() {
                remove_empty_folders(&there, &root);
            } else if has_directories {
                remove_directories(store.as_ref(), &there, &root, &files.paths).await;
            }
        }
        remove_objects(store.as_ref(), vec![pending]).await?;
        if marks_success {
            store.put(&marker, PutPayload::new()).await?;
        }
        Ok(())
    }
}

/// Adds the rows to a folder as [`save`] does, for a writer whose own log says which files count. Returns these.
///
/// # Errors
/// As [`save`].
pub async fn add_files(stores: &Stores, to: &FolderTarget, rows: SendableRecordBatchStream) -> Result<Vec<Path>> {
    let url = parse_url(&to.url)?;
    let (store, root) = (stores.store(&url)?, Stores::path(&url)?.to_string());
    let mut files = PartFiles::new(stores, store.clone(), to, (url.scheme() == "file").then(|| root.clone()))?;
    Box::pin(write_parts(&mut files, to, &root, rows)).await?;
    files.show().await?;
    lake_proto::point::reached("files-shown");
    Ok(files.paths.clone())
}

/// Whether a folder is a Delta table or within one. Where all that is in it goes, a table below it counts, too.
///
/// # Errors
/// Those of the store.
pub async fn has_delta_table(stores: &Stores, url: &str, found: Found) -> Result<bool> {
    let folder = url.trim_end_matches('/');
    let mut next = Some(folder);
    while let Some(above) = next {
        match has_log(stores, &format!("{above}/{LOG}")).await {
            Ok(false) => {}
            // Programs may use the folder, and nothing above it.
            Err(error) if error.class() == ErrorClass::Denied && above != folder => break,
            known => return known,
        }
        // It ends at the slashes of the scheme.
        next = above.rsplit_once('/').map(|(higher, _)| higher).filter(|higher| !higher.ends_with('/'));
    }
    if found == Found::Replace { has_log(stores, folder).await } else { Ok(false) }
}

fn has_only_leftovers(folder: &std::path::Path) -> bool {
    let mut entries = folder.read_dir().into_iter().flatten().flatten().peekable();
    entries.peek().is_some()
        && entries.all(|entry| entry.file_name().to_string_lossy().starts_with(ScratchFolder::PREFIX))
}

/// An empty object may stand for a folder. Keys that may only write below a path are refused a look at the path itself.
async fn is_object(store: &dyn ObjectStore, place: &Path) -> Result<bool> {
    if place.as_ref().is_empty() {
        return Ok(false);
    }
    match if_there(store.head(place).await) {
        Err(error) if error.class() == ErrorClass::Denied => Ok(false),
        found => Ok(found?.is_some_and(|object| object.size > 0)),
    }
}

/// Whether a folder has files that are in the log of a Delta table.
async fn has_log(stores: &Stores, folder: &str) -> Result<bool> {
    let url = parse_url(folder)?;
    let mut files = stores.store(&url)?.list(Some(&Stores::path(&url)?));
    while let Some(file) = files.try_next().await? {
        if file.location.as_ref().split('/').any(|part| part == LOG) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn write_parts(
    files: &mut PartFiles<'_>,
    to: &FolderTarget,
    root: &str,
    mut rows: SendableRecordBatchStream,
) -> Result<usize> {
    let numbers = rows.schema().index_of(FILE_NUMBER).ok();
    let written: Vec<usize> = (0..numbers.unwrap_or(rows.schema().fields().len())).collect();
    let (columns, mut number) = (plain_columns(&rows.schema().project(&written)?), None);
    if to.options.strictness == Strictness::Spark {
        check_names(columns.fields().iter().map(|field| field.name().as_str()), "the DataFrame")?;
    }
    let (layout, zone, mut count) = (Layout::new(&to.partition_by, &columns)?, to.options.zone()?, 0);
    while let Some(batch) = rows.try_next().await? {
        count += batch.num_rows();
        let values = shaped(&batch.project(&written)?, &columns)?;
        let Some(numbers) = numbers.map(|index| batch.column(index)) else {
            for (folder, part) in divide(&values, &layout, root, zone)? {
                files.write(&folder, part).await?;
            }
            continue;
        };
        for range in partition(std::slice::from_ref(numbers))?.ranges() {
            let next = Some(numbers.slice(range.start, 1).to_data());
            if std::mem::replace(&mut number, next) != number {
                files.close().await?;
            }
            files.write(root, values.slice(range.start, range.len())).await?;
        }
    }
    if count == 0 && layout.folders.is_empty() {
        files.write(root, RecordBatch::new_empty(columns)).await?;
    }
    files.close().await?;
    Ok(count)
}

/// The rows of a batch by their folders, without the columns that name these.
fn divide(batch: &RecordBatch, layout: &Layout, root: &str, zone: Zone) -> Result<Vec<(String, RecordBatch)>> {
    let (rows, mut parts) = (batch.project(&layout.others)?, Vec::new());
    if layout.folders.is_empty() {
        parts.extend((rows.num_rows() > 0).then(|| (root.to_owned(), rows)));
        return Ok(parts);
    }
    let keys: Vec<ArrayRef> = layout.folders.iter().map(|(at, _)| batch.column(*at).clone()).collect();
    for range in partition(&keys)?.ranges() {
        let mut folder = root.to_owned();
        for ((_, name), key) in layout.folders.iter().zip(&keys) {
            let values = cast_strings(&key.slice(range.start, 1), zone)?;
            let slash = if folder.is_empty() { "" } else { "/" };
            folder = format!("{folder}{slash}{}", partition_folder(name, values.iter().flatten().next()));
        }
        parts.push((folder, rows.slice(range.start, range.len())));
    }
    Ok(parts)
}

/// The name of the folder for one value of a partition column.
pub fn partition_folder(column: &str, value: Option<&str>) -> String {
    format!("{}={}", escape(column), escape(value.filter(|value| !value.is_empty()).unwrap_or(NO_VALUE)))
}

/// A name or value as Hive has it in the name of a folder.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_ascii_control() || "\"#%'*/:=?\\{[]^".contains(character) {
            escaped.push_str(&format!("%{:02X}", u32::from(character)));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

fn object_path(key: &str) -> Result<Path> {
    Path::parse(key).map_err(|error| EngineError::invalid("object-path", format!("'{key}' cannot be written: {error}")))
}

/// A line for each path, without `root`.
fn relative_lines(paths: &[Path], root: &str) -> String {
    let below = paths.iter().filter_map(|path| path.as_ref().strip_prefix(root));
    below.flat_map(|path| [path.trim_start_matches('/'), "\n"]).collect()
}

/// From the innermost.
fn folders_above(key: &str) -> impl Iterator<Item = &str> {
    key.rmatch_indices('/').filter_map(move |(at, _)| key.get(..at))
}

/// The paths with each link to a folder in the place of the files behind it, which are not the target's. A link through which
/// a partition was `written` counts as a folder.
fn stop_at_links<'a>(paths: &[Path], root: &str, written: impl Iterator<Item = &'a str>) -> Result<Vec<Path>> {
    let written: BTreeSet<&str> = written.flat_map(|folder| folders_above(folder).chain([folder])).collect();
    let mut own = BTreeSet::new();
    for path in paths {
        let key: &str = path.as_ref();
        let inner = folders_above(key).filter(|folder| folder.len() > root.len() && !written.contains(*folder));
        let link = inner.filter(|folder| std::path::Path::new("/").join(folder).is_symlink()).last();
        own.insert(link.unwrap_or(key));
    }
    own.into_iter().map(object_path).collect()
}

/// Programs list a folder to find its partitions, so those that have lost their files must go.
async fn remove_directories(store: &dyn ObjectStore, removed: &[Path], root: &str, written: &[Path]) {
    let folders = |paths: &[Path]| -> BTreeSet<String> {
        paths.iter().flat_map(|path| folders_above(path.as_ref())).map(str::to_owned).collect()
    };
    let (mut emptied, used) = (folders(removed), folders(written));
    emptied.retain(|folder| folder.len() > root.len() && !used.contains(folder));
    for folder in emptied.iter().rev() {
        let Ok(path) = object_path(folder) else { continue };
        // Other accounts have no directories, and one failure tells that.
        if store.delete(&path).await.is_err() {
            break;
        }
    }
}

fn remove_empty_folders(removed: &[Path], root: &str) {
    let folders: BTreeSet<&str> = removed.iter().flat_map(|path| folders_above(path.as_ref())).collect();
    for folder in folders.into_iter().rev().filter(|folder| folder.len() > root.len()) {
        // It fails for a folder that has new files.
        let _ = std::fs::remove_dir(format!("/{folder}"));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Int64Array, RecordBatch};
    use datafusion::physical_plan::memory::MemoryStream;

    use super::*;

    fn rows(numbers: &[i64]) -> SendableRecordBatchStream {
        let column = |values: &[i64]| Arc::new(Int64Array::from(values.to_vec())) as ArrayRef;
        let batch = RecordBatch::try_from_iter([("n", column(numbers)), ("twice", column(numbers))]).unwrap();
        let schema = batch.schema();
        Box::pin(MemoryStream::try_new(vec![batch], schema, None).unwrap())
    }

    #[tokio::test]
    async fn files_that_are_there_stay_or_go_as_the_program_says() {
        let folder = tempfile::tempdir().unwrap();
        let stores = Arc::new(Stores::default());
        let place = folder.path().join("out");
        let to = |partition_by: &[&str]| FolderTarget {
            declared: None,
            replaced_folders: BTreeSet::new(),
            url: format!("file://{}", place.display()),
            format: Format::Json,
            options: Options::default(),
            partition_by: partition_by.iter().map(|column| (*column).to_owned()).collect(),
        };
        let count = || std::fs::read_dir(&place).unwrap().count();
        assert_eq!(save(&stores, &to(&[]), Found::Refuse, rows(&[1, 2]), 1).await.unwrap(), 2);
        let error = save(&stores, &to(&[]), Found::Refuse, rows(&[3]), 1).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "files-exist"));
        assert_eq!(save(&stores, &to(&[]), Found::Leave, rows(&[3]), 1).await.unwrap(), 0);
        assert_eq!(count(), 2);
        save(&stores, &to(&[]), Found::Keep, rows(&[3]), 1).await.unwrap();
        assert_eq!(count(), 3);
        save(&stores, &to(&["n"]), Found::Replace, rows(&[4, 5]), 1).await.unwrap();
        let mut names: Vec<_> = std::fs::read_dir(&place).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        names.sort_unstable();
        assert_eq!(names, ["_SUCCESS", "n=4", "n=5"]);
    }
}
