//! The columns of files that store their schema. As in Spark, the first file by name gives them, or with `mergeSchema` all do. Edge.

use arrow::datatypes::{DataType, Field, FieldRef, Schema};
use futures::{StreamExt, stream};
use lake_engine_base::Result;
use lake_engine_base::dialect::{COLUMN_METADATA, STORED_USER_TYPE};
use lake_engine_base::nested::replace_types;
use lake_engine_base::variant::variant_type;
use lake_engine_functions::timestamp;

use super::inference::MAX_CONCURRENT_READS;
use super::listing::ListedFile;
use super::scan::is_ignored;
use super::{Options, orc, variants};
use crate::parquet::{Footer, has_user_type, has_variant, spark_metadata};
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
    let column = |field: &FieldRef| {
        let mut described = footers.iter().flat_map(|(_, footer)| &footer.spark_fields);
        let described = described.find(|described| described.get("name").is_some_and(|name| name == field.name()));
        let data_type = replace_types(field.data_type(), &|kind| match kind {
            DataType::Timestamp(_, None) if !infers_ntz => Some(timestamp()),
            DataType::Struct(parts) if described.is_some_and(has_variant) && variants::is_encoded(parts) => {
                Some(variant_type())
            }
            _ => None,
        });
        let mut metadata = described.and_then(spark_metadata);
        // Only `lake_spark` makes objects of the values, and it has no shared gateway.
        if let Some(user_type) = described.and_then(|field| field.get("type")).filter(|kind| has_user_type(kind))
            && !options.is_lenient()
        {
            metadata.get_or_insert_default()[STORED_USER_TYPE] = user_type.clone();
        }
        let metadata = metadata.map(|json| (COLUMN_METADATA.to_owned(), json.to_string()));
        Field::new(field.name(), data_type, true).with_metadata(metadata.into_iter().collect())
    };
    Ok(Schema::new(merged.fields().iter().map(column).collect::<Vec<_>>()))
}

fn by_name(files: &[ListedFile]) -> Vec<&ListedFile> {
    let mut sorted: Vec<&ListedFile> = files.iter().collect();
    sorted.sort_by_key(|file| &file.open.name);
    sorted
}
