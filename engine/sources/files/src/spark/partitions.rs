//! Partition discovery: which subfolders are read, and the columns that their names give. Pure.

use std::collections::BTreeSet;

use arrow::datatypes::{DataType, Field};
use lake_engine_base::{EngineError, Result};
use lake_engine_functions::records::{scalars, types};
use lake_engine_functions::timestamp;
use lake_engine_stores::{Stores, parse_url};

use super::listing::{ListedFile, split_name};
use super::{Options, ReadRequest};
use crate::listing::percent_decoded;
use crate::values;

const NULL: &str = "__HIVE_DEFAULT_PARTITION__";

/// What the folders above one file say.
struct PartitionPath {
    /// The folder above the outermost partition.
    table: String,
    /// Names and values, from the outermost.
    columns: Vec<(String, Option<String>)>,
}

/// Keeps the files that Spark reads, gives them their partition values, and returns the partition columns.
///
/// # Errors
/// `invalid-job`: `file-partitions` for folders that contradict each other, `file-option` for a wrong `basePath`.
pub(super) fn discover(
    files: &mut Vec<ListedFile>,
    request: &ReadRequest,
    warnings: &mut Vec<String>,
) -> Result<Vec<Field>> {
    let options = &request.options;
    if options.flag("recursiveFileLookup", false)? {
        // Spark reads a file twice if two paths lead to it, except with this option.
        let mut seen = BTreeSet::new();
        files.retain(|file| seen.insert(file.open.name.clone()));
        return Ok(Vec::new());
    }
    let base = request.base_path.as_deref().map(|url| Stores::path(&parse_url(url)?)).transpose()?;
    if base.as_ref().is_some_and(|base| files.iter().any(|file| !file.open.file.path().prefix_matches(base))) {
        return Err(options.invalid_value("basePath", "a folder above all paths"));
    }
    let base = base.map(String::from);
    let paths: Vec<PartitionPath> =
        files.iter().map(|file| parse(file.folder(), base.as_deref().unwrap_or(&file.root))).collect();
    let names = column_names(&paths, options, warnings)?;
    let is_direct = |file: &ListedFile| file.folder() == file.root;
    if names.is_empty() && options.is_lenient() && request.schema.is_none() && !files.iter().any(is_direct) {
        warnings.push("Spark reads files in subfolders only with recursiveFileLookup: set that option".to_owned());
        return Ok(Vec::new());
    }
    // Auto Loader reads all subfolders, and has their partitions, too.
    let (reads_all, mut left_out) = (options.get("cloudFiles.format").is_some(), None);
    for (mut file, path) in std::mem::take(files).into_iter().zip(paths) {
        let is_read = if names.is_empty() { is_direct(&file) } else { !path.columns.is_empty() };
        if !is_read && !reads_all {
            left_out = Some(file.open.name);
            continue;
        }
        let value = |name: &String| path.columns.iter().rfind(|(own, _)| own.eq_ignore_ascii_case(name))?.1.clone();
        file.partition = names.iter().map(value).collect();
        files.push(file);
    }
    if let Some(name) = left_out.filter(|_| options.is_lenient()) {
        warnings.push(format!("files such as '{name}' are left out, as in Spark: recursiveFileLookup reads them"));
    }
    let has_types = options.flag("partitionColumnTypeInference", true)?;
    let field = |(at, name): (usize, &String)| {
        let found = files.iter().filter_map(|file| file.partition.get(at)?.as_deref()).map(infer);
        let kind = found.reduce(widen).filter(|_| has_types);
        Field::new(name, kind.unwrap_or(DataType::Utf8View), true)
    };
    Ok(names.iter().enumerate().map(field).collect())
}

/// Walks up from a file's folder to `base`, or to the first ordinary folder above a partition.
fn parse(mut folder: &str, base: &str) -> PartitionPath {
    let mut columns = Vec::new();
    while folder.len() > base.len() {
        let (above, name) = split_name(folder);
        match name.split_once('=').filter(|(column, _)| !column.is_empty()) {
            Some((column, value)) => {
                let value = (value != NULL && !value.is_empty()).then(|| percent_decoded(value));
                columns.insert(0, (percent_decoded(column), value));
            }
            None if columns.is_empty() => {}
            None => break,
        }
        folder = above;
    }
    PartitionPath { table: folder.to_owned(), columns }
}

fn column_names(paths: &[PartitionPath], options: &Options, warnings: &mut Vec<String>) -> Result<Vec<String>> {
    let mut partitioned = paths.iter().filter(|path| !path.columns.is_empty());
    let Some(first) = partitioned.next() else { return Ok(Vec::new()) };
    let layout = |path: &PartitionPath| {
        let names: Vec<String> = path.columns.iter().map(|(name, _)| format!("{}=…", name.to_lowercase())).collect();
        format!("{}/{}", path.table, names.join("/"))
    };
    let expected = layout(first);
    if let Some(other) = partitioned.map(layout).find(|other| *other != expected) {
        let message = format!(
            "'{expected}' and '{other}' are not partitions of one table: set basePath to the table's folder, or read them \
             apart and unite them"
        );
        if !options.is_lenient() {
            return Err(EngineError::invalid("file-partitions", message));
        }
        warnings.push(format!("Spark refuses this read, because {message}"));
    }
    let mut names: Vec<String> = Vec::new();
    for (name, _) in paths.iter().flat_map(|path| &path.columns) {
        if !names.iter().any(|known| known.eq_ignore_ascii_case(name)) {
            names.push(name.clone());
        }
    }
    Ok(names)
}

fn infer(value: &str) -> DataType {
    let is_timestamp =
        || matches!(value.len(), 19 | 21) && value.contains(' ') && values::timestamp_ntz(value).is_some();
    match types::whole_number(value).or_else(|| types::whole_with_exponent(value)) {
        Some(kind) => kind,
        None if scalars::java_number::<f64>(value).is_some() => DataType::Float64,
        None if values::looks_like_date(value) => DataType::Date32,
        None if is_timestamp() => timestamp(),
        None => DataType::Utf8View,
    }
}

/// A double would lose digits of a long number, and so mix up partitions.
fn widen(one: DataType, other: DataType) -> DataType {
    let is_long = |kind: &DataType| matches!(kind, DataType::Int64 | DataType::Decimal128(..));
    match types::widen(&one, &other) {
        DataType::Float64 if is_long(&one) || is_long(&other) => DataType::Utf8View,
        kind => kind,
    }
}
