//! The files at the paths of a read, with Hadoop's wildcards and Spark's filters. Edge.

use std::collections::BTreeMap;

use futures::TryStreamExt;
use futures::future::try_join_all;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::{Stores, parse_url};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use regex::Regex;
use url::Url;

use super::file_log::committed_names;
use super::pending::PendingWrites;
use super::{Location, Options};
use crate::glob::{expand_braces, is_hidden, is_unfinished};
use crate::input::OpenFile;
use crate::listing::{self, SourceFile, display_name, percent_decoded};
use crate::values;

const WILDCARDS: [char; 5] = ['*', '?', '[', '{', '\\'];
/// Folders in which a log is looked for at once.
const MAX_CONCURRENT_PROBES: usize = 16;

/// A file below one of the paths.
#[derive(Debug, Clone)]
pub(super) struct ListedFile {
    pub(super) open: OpenFile,
    /// The path up to its first wildcard, which picks the store.
    pub(super) base: Url,
    /// Key of the folder that the path has matched. Of a file that it has matched, it is the file's folder.
    pub(super) root: String,
    /// Its value for each partition column.
    pub(super) partition: Vec<Option<String>>,
}

impl ListedFile {
    /// Key of its folder.
    pub(super) fn folder(&self) -> &str {
        split_name(&self.open.file.key).0
    }
}

/// The folder and the last name of a key.
pub(super) fn split_name(key: &str) -> (&str, &str) {
    key.rsplit_once('/').unwrap_or(("", key))
}

/// All visible files at any depth that pass the filters of the options. A file that two paths name is there twice.
///
/// # Errors
/// `not-found` (code `source-files`) for a path that matches nothing; `invalid-job` for options; the store's class.
pub(super) async fn list(
    locations: &[Location],
    options: &Options,
    warnings: &mut Vec<String>,
) -> Result<Vec<ListedFile>> {
    let (mut files, mut pending) = (Vec::new(), PendingWrites::default());
    for location in locations {
        files.extend(Box::pin(list_one(location, options, &mut pending, warnings)).await?);
    }
    let names = options.get("pathGlobFilter").map(name_pattern).transpose()?;
    let (after, before) = (bound_ms(options, "modifiedAfter")?, bound_ms(options, "modifiedBefore")?);
    files.retain(|listed| {
        let file = &listed.open.file;
        names.as_ref().is_none_or(|names| names.is_match(split_name(&file.key).1))
            && !pending.hides(file)
            && after.is_none_or(|after| file.modified_ms > after)
            && before.is_none_or(|before| file.modified_ms < before)
    });
    Ok(files)
}

/// Refuses the data files of a Delta table, unless the program has named each. A lenient read gets a warning.
pub(super) async fn check_delta_tables(
    files: &[ListedFile],
    options: &Options,
    warnings: &mut Vec<String>,
) -> Result<()> {
    let mut tables = BTreeMap::new();
    for file in files.iter().filter(|file| file.open.file.key.ends_with(".parquet")) {
        let mut folder = file.folder();
        while split_name(folder).1.contains('=') {
            folder = split_name(folder).0;
        }
        if String::from(Stores::path(&file.base)?) != file.open.file.key {
            tables.insert(display_name(&file.base, folder), (folder, file));
        }
    }
    let tables: Vec<_> = tables.into_iter().collect();
    for tables in tables.chunks(MAX_CONCURRENT_PROBES) {
        let probes: Vec<_> =
            tables.iter().map(|(_, (folder, file))| has_log(file.open.store.as_ref(), folder)).collect();
        let answers = try_join_all(probes).await?;
        let Some(((table, _), _)) = tables.iter().zip(answers).find(|(_, has_log)| *has_log) else { continue };
        if !options.is_lenient() {
            return Err(delta_refusal(table));
        }
        warnings.push(delta_refusal(table).to_string());
    }
    Ok(())
}

/// A refusal counts as none, because rights may begin below the folder.
async fn has_log(store: &dyn ObjectStore, folder: &str) -> Result<bool> {
    let Ok(log) = Path::parse(format!("{folder}/_delta_log")) else { return Ok(false) };
    match store.list(Some(&log)).try_next().await.map_err(EngineError::from) {
        Err(error) if error.is_transient() => Err(error),
        found => Ok(found.is_ok_and(|first| first.is_some())),
    }
}

fn delta_refusal(table: &str) -> EngineError {
    let message = format!("'{table}' is a Delta table, whose files hold deleted rows too: use format(\"delta\")");
    EngineError::invalid("source-format", message)
}

async fn list_one(
    location: &Location,
    options: &Options,
    pending: &mut PendingWrites,
    warnings: &mut Vec<String>,
) -> Result<Vec<ListedFile>> {
    let (base, pattern) = split_pattern(&location.url)?;
    let (store, prefix) = (location.stores.store(&base)?, Stores::path(&base)?);
    let listed = |file: SourceFile, root: &str| ListedFile {
        open: OpenFile { store: store.clone(), name: display_name(&base, &file.key), file },
        base: base.clone(),
        root: root.to_owned(),
        partition: Vec::new(),
    };
    let alone = |file: SourceFile| listed(file.clone(), split_name(&file.key).0);
    if !pattern.is_empty() || prefix.filename().is_some_and(|name| name.contains('=')) {
        pending.read_above(store.as_ref(), &prefix).await?;
    }
    if options.is_lenient() && pattern.contains("**") {
        warnings.push("** matches any depth here, and one name in Spark: use recursiveFileLookup".to_owned());
        let found = listing::list(&location.stores, &location.url).await?;
        return Ok(found.files.into_iter().map(alone).collect());
    }
    if pattern.is_empty() && !prefix.as_ref().is_empty() {
        match store.head(&prefix).await {
            Ok(meta) if meta.size > 0 || base.scheme() == "file" => return Ok(vec![alone(SourceFile::new(meta))]),
            // An empty object may mark a folder.
            Ok(meta) if store.list(Some(&prefix)).try_next().await?.is_none() => {
                return Ok(vec![alone(SourceFile::new(meta))]);
            }
            Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
            // Rights may begin below the folder's own name. The listing reports what else is wrong.
            Err(_) if location.url.ends_with('/') => {}
            Err(error) => return Err(error.into()),
        }
    }
    let (objects, folders) = expand(store.as_ref(), &prefix, &pattern).await?;
    let mut exists = !pattern.is_empty() && objects.len() + folders.len() > 0;
    let mut files: Vec<ListedFile> = objects.into_iter().map(SourceFile::new).map(alone).collect();
    for folder in &folders {
        let below: Vec<ObjectMeta> = store.list(Some(folder)).try_collect().await?;
        exists |= !below.is_empty();
        pending.read(store.as_ref(), &below).await?;
        // As in Spark, the log of a stream's sink counts only where the path names its folder.
        let committed = if pattern.is_empty() { committed_names(store.as_ref(), folder, &below).await? } else { None };
        let is_committed = |path: &Path| {
            committed.as_ref().is_none_or(|names| path.filename().is_some_and(|name| names.contains(name)))
        };
        let below = below.into_iter().filter(|meta| meta.location != *folder && is_committed(&meta.location));
        files.extend(below.map(|meta| listed(SourceFile::new(meta), folder.as_ref())));
    }
    // The listing has shown that this folder may be read.
    exists |= pattern.is_empty() && base.scheme() == "file" && base.to_file_path().is_ok_and(|path| path.is_dir());
    if !exists && pattern.is_empty() && base.scheme() != "file" {
        // A folder that has only a marker, or is a directory of Azure, shows in the list of its parent. Rights may end below that.
        let parent = store.list_with_delimiter(prefix.parent().as_ref()).await;
        exists = parent.is_ok_and(|parent| parent.common_prefixes.contains(&prefix));
    }
    if !exists {
        let message = format!("Path does not exist: {}; check it, or whether its writer has run", location.url);
        return Err(EngineError::not_found(ErrorCode::SourceFiles, message));
    }
    keep_visible(files, &prefix, options, warnings)
}

fn keep_visible(
    mut files: Vec<ListedFile>,
    prefix: &Path,
    options: &Options,
    warnings: &mut Vec<String>,
) -> Result<Vec<ListedFile>> {
    let has_name = |file: &ListedFile, is_meant: &dyn Fn(&str) -> bool| {
        file.open.file.key.get(prefix.as_ref().len()..).unwrap_or_default().split('/').any(is_meant)
    };
    let log = files.iter().find(|file| has_name(file, &|name: &str| name == "_delta_log"));
    if let Some(log) = log.filter(|_| options.is_lenient()) {
        return Err(delta_refusal(log.open.name.split("/_delta_log").next().unwrap_or_default()));
    }
    files.retain(|file| !has_name(file, &|name: &str| is_hidden(name) || name.ends_with("._COPYING_")));
    let count = files.len();
    files.retain(|file| !(options.is_lenient() && has_name(file, &|name: &str| is_unfinished(name))));
    if files.len() < count {
        warnings.push("files such as *.tmp and *.part are left out, which Spark reads: rename them".to_owned());
    }
    files.sort_by(|one, other| one.open.file.key.cmp(&other.open.file.key));
    Ok(files)
}

/// The files and folders that a pattern matches. It lists one level at a time, and so only the folders on its way.
async fn expand(store: &dyn ObjectStore, prefix: &Path, pattern: &str) -> Result<(Vec<ObjectMeta>, Vec<Path>)> {
    let (mut all_files, mut all_folders) = (Vec::<ObjectMeta>::new(), Vec::<Path>::new());
    for alternative in expand_braces(pattern) {
        let (mut files, mut folders) = (Vec::new(), vec![prefix.clone()]);
        for segment in alternative.split_terminator('/') {
            let names = name_pattern(segment)?;
            let matches = |path: &Path| path.filename().is_some_and(|name| name == segment || names.is_match(name));
            files.clear();
            for folder in std::mem::take(&mut folders) {
                let level = store.list_with_delimiter(Some(&folder)).await?;
                files.extend(level.objects.into_iter().filter(|meta| matches(&meta.location)));
                folders.extend(level.common_prefixes.into_iter().filter(|path| matches(path)));
            }
        }
        all_files.extend(files);
        all_folders.extend(folders);
    }
    all_files.sort_by(|one, other| one.location.cmp(&other.location));
    all_files.dedup_by(|one, other| one.location == other.location);
    all_folders.sort();
    all_folders.dedup();
    Ok((all_files, all_folders))
}

/// The URL before the first name with a wildcard, and the rest.
fn split_pattern(url: &str) -> Result<(Url, String)> {
    let mut base = parse_url(url)?;
    let path = base.path().to_owned();
    let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty()).collect();
    let plain = names.iter().take_while(|name| !percent_decoded(name).contains(WILDCARDS)).count();
    let (before, after) = names.split_at(plain);
    base.set_path(&format!("/{}", before.join("/")));
    Ok((base, percent_decoded(&after.join("/"))))
}

/// Matches one name by `*`, `?`, `[a-c]`, `[^a]`, `{a,b}` and `\`.
fn name_pattern(glob: &str) -> Result<Regex> {
    let (mut pattern, mut in_class, mut open_braces) = (String::new(), false, 0_usize);
    let mut rest = glob.chars().peekable();
    while let Some(character) = rest.next() {
        match character {
            '\\' => pattern.push_str(&regex::escape(&rest.next().unwrap_or('\\').to_string())),
            '-' | ']' if in_class => {
                in_class = character == '-';
                pattern.push(character);
            }
            _ if in_class => pattern.push_str(&regex::escape(&character.to_string())),
            '[' => {
                in_class = true;
                pattern.push_str(if rest.next_if(|next| matches!(next, '!' | '^')).is_some() { "[^" } else { "[" });
            }
            '*' => pattern.push_str(".*"),
            '?' => pattern.push('.'),
            '{' => {
                open_braces += 1;
                pattern.push('(');
            }
            ',' if open_braces > 0 => pattern.push('|'),
            '}' if open_braces > 0 => {
                open_braces -= 1;
                pattern.push(')');
            }
            _ => pattern.push_str(&regex::escape(&character.to_string())),
        }
    }
    Regex::new(&format!("^{pattern}$")).map_err(|_| {
        let message = format!("'{glob}' is no valid pattern: close its brackets, or put a backslash before them");
        EngineError::invalid("source-path", message)
    })
}

fn bound_ms(options: &Options, name: &str) -> Result<Option<i64>> {
    let Some(text) = options.get(name) else { return Ok(None) };
    let micros = values::timestamp(text, &options.zone()?);
    Ok(Some(micros.ok_or_else(|| options.invalid_value(name, "a timestamp such as 2026-03-01T08:30:00"))? / 1_000))
}
