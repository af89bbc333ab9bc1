//! The columns of files that store their schema. As in Spark, the first file by name gives them, or with `mergeSchema` all do. Edge.

use arrow::datatypes::{DataType, Field, FieldRef, Schema};
use futures::{StreamExt, stream};
use lake_engine_base::Result;
use lake_engine_base::dialect::COLUMN_METADATA;
use lake_engine_base::nested::replace_types;
use lake_engine_functions::timestamp;

use super::inference::MAX_CONCURRENT_READS;
use super::listing::ListedFile;
use super::scan::is_ignored;
use super::{Options, orc};
use crate::parquet::Footer;
use crate::{avro, union};

pub(super) async fn avro(files: &[ListedFile], options: &Options) -> Result<Schema> {
    for file in by_name(files) {
        match avro::columns(file.open.clone()).await {
            Err(error) if is_ignored(&error, options) => {}
            columns => return columns,
        }
    }
    Ok(Schema::empty())
}

pub(super) async fn orc(files: &[ListedFile], options: &Options) -> Result<Schema> {
    let (files, merges, mut schemas) = (by_name(files), options.flag("mergeSchema", false)?, Vec::new());
    let reads: Vec<_> = files.iter().map(|file| orc::columns(file.open.clone())).collect();
    let mut reads = stream::iter(reads).buffered(if merges { MAX_CONCURRENT_READS } else { 1 });
    for file in files {
        match reads.next().await {
            Some(Err(error)) if is_ignored(&error, options) => {}
            // Hive writes files without rows and columns.
            columns => {
                schemas.extend(columns.transpose()?.filter(|own| !own.fields().is_empty()).map(|own| (file, own)))
            }
        }
        if !merges && !schemas.is_empty() {
            break;
        }
    }
    union::union(schemas.iter().map(|(file, columns)| (file.open.name.as_str(), columns)))
}

pub(super) fn parquet(
    files: &[ListedFile],
    footers: &[Footer],
    options: &Options,
    warnings: &mut Vec<String>,
) -> Result<Schema> {
    let mut footers: Vec<(&str, &Footer)> = files.iter().map(|file| file.open.name.as_str()).zip(footers).collect();
    footers.sort_by_key(|(name, _)| *name);
    if !options.flag("mergeSchema", options.is_lenient())? {
        footers.truncate(1);
    }
    let schemas = || footers.iter().map(|(name, footer)| (*name, &footer.schema));
    let merged = union::union(schemas())?;
    if options.get("mergeSchema").is_none() && merged != union::union(schemas().take(1))? {
        warnings.push("Spark unites the columns of Parquet files only with mergeSchema: set that option".to_owned());
    }
    let infers_ntz = options.flag("inferTimestampNTZ", true)?;
    let as_instant = |kind: &DataType| (!infers_ntz && matches!(kind, DataType::Timestamp(_, None))).then(timestamp);
    let column = |field: &FieldRef| {
        let mut stored = footers.iter().flat_map(|(_, footer)| &footer.column_metadata);
        let metadata =
            stored.find(|(name, _)| name == field.name()).map(|(_, json)| (COLUMN_METADATA.to_owned(), json.clone()));
        Field::new(field.name(), replace_types(field.data_type(), &as_instant), true)
            .with_metadata(metadata.into_iter().collect())
    };
    Ok(Schema::new(merged.fields().iter().map(column).collect::<Vec<_>>()))
}

fn by_name(files: &[ListedFile]) -> Vec<&ListedFile> {
    let mut sorted: Vec<&ListedFile> = files.iter().collect();
    sorted.sort_by_key(|file| &file.open.name);
    sorted
}
