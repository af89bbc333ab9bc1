//! CONVERT TO DELTA: a folder of Parquet files gets a log. Only footers are read, and no data file changes. Edge.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef, TimeUnit};
use datafusion::datasource::physical_plan::parquet::Int96Coercer;
use delta_kernel::engine::arrow_conversion::TryIntoKernel;
use delta_kernel::schema::StructType;
use deltalake_core::kernel::Add;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::parquet_file::correct_footer;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::Stores;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use parquet::arrow::parquet_to_arrow_schema;
use parquet::file::metadata::ParquetMetaDataReader;
use serde_json::json;
use url::Url;

use super::{commit_info, put_first, unwritable};
use crate::log::entry::Draft;
use crate::log::files::partition_value;
use crate::log::partition_zone::{add_offset, is_instant};
use crate::log::paths::decoded;
use crate::schema::protocol::Protocol;
use crate::schema::types::table_schema;

/// Footers that are read at once.
const FOOTERS_AT_ONCE: usize = 16;
/// The length of the footer and the magic number.
const TAIL_BYTES: u64 = 8;
/// How the name of a folder says NULL.
const NULL_PARTITION: &str = "__HIVE_DEFAULT_PARTITION__";

/// Makes a table of the Parquet files at `location`, which are in folders by `partitions`. It gets the columns of all files.
/// Timestamps in the names of folders are in `zone`.
///
/// # Errors
/// `not-found` (code `source-files`) without files; `invalid-job` (code `delta-convert`) for a file that is not Parquet, is in
/// other folders, or has other types than the rest; `conflict` when a table is made there meanwhile; else the store's class.
pub async fn convert(stores: &Arc<Stores>, location: &Url, partitions: &Schema, zone: &Zone) -> Result<()> {
    // Readers of the plain files would see the files that the branch adds.
    stores.refuse_on_branch("CONVERT TO DELTA")?;
    let (root, partitions) = (stores.rooted(location)?, table_schema(partitions)?);
    let files = data_files(root.as_ref(), location).await?;
    let (mut columns, mut adds) = (Schema::empty(), Vec::with_capacity(files.len()));
    let mut footers = stream::iter(files).map(move |file| footer(root.clone(), file)).buffered(FOOTERS_AT_ONCE).boxed();
    while let Some((file, schema, rows)) = footers.try_next().await? {
        let path = file.location.to_string();
        let respelled = Schema::new(spelled_as(columns.fields(), schema.fields()));
        columns = Schema::try_merge([columns, respelled]).map_err(|error| {
            refused(format!(
                "file '{path}' has other types than the files before it ({error}): write the files with one schema"
            ))
        })?;
        adds.push(Add {
            partition_values: partition_values(&path, &partitions, zone)?,
            path,
            size: i64::try_from(file.size).unwrap_or(i64::MAX),
            modification_time: file.last_modified.timestamp_millis(),
            data_change: true,
            stats: Some(json!({ "numRecords": rows }).to_string()),
            ..Add::default()
        });
    }
    let names: Vec<&String> = partitions.fields().iter().map(|field| field.name()).collect();
    let in_files =
        columns.fields().iter().filter(|field| !names.iter().any(|name| name.eq_ignore_ascii_case(field.name())));
    let schema = table_schema(&Schema::new(in_files.chain(partitions.fields()).cloned().collect::<Fields>()))?;
    let kernel: StructType = schema.as_ref().try_into_kernel()?;
    let metadata = json!({
        "id": uuid::Uuid::new_v4().to_string(),
        "format": { "provider": "parquet", "options": {} },
        "schemaString": serde_json::to_string(&kernel).map_err(unwritable)?,
        "partitionColumns": names,
        "configuration": {},
        "createdTime": chrono::Utc::now().timestamp_millis(),
    });
    let count = adds.len().to_string();
    let parameters = [
        ("numFiles", count.clone()),
        ("partitionedBy", json!(names).to_string()),
        ("sourceFormat", "parquet".to_owned()),
    ];
    let draft = Draft {
        info: commit_info("CONVERT", &parameters, &BTreeMap::from([("numConvertedFiles".to_owned(), count)])),
        protocol: Some(Protocol::for_new(&schema, &BTreeMap::new()).action()?),
        metadata: Some(serde_json::from_value(metadata).map_err(unwritable)?),
        adds,
        ..Draft::default()
    };
    Box::pin(put_first(stores, location, draft)).await
}

/// Names that differ only by case are one column, which keeps its first spelling.
fn spelled_as(known: &Fields, given: &Fields) -> Fields {
    let respell = |field: &FieldRef| {
        let first = known.iter().find(|first| first.name().eq_ignore_ascii_case(field.name()));
        // A file that has both spellings must not have them merged.
        let is_unique = || given.iter().filter(|other| other.name().eq_ignore_ascii_case(field.name())).count() == 1;
        match first.filter(|first| *first != field && is_unique()) {
            Some(first) => Arc::new(nested_as(first, field).with_name(first.name())),
            None => field.clone(),
        }
    };
    given.iter().map(respell).collect()
}

fn nested_as(known: &Field, given: &Field) -> Field {
    let data_type = match (known.data_type(), given.data_type()) {
        (DataType::Struct(known), DataType::Struct(given)) => DataType::Struct(spelled_as(known, given)),
        (DataType::List(known), DataType::List(given)) => DataType::List(Arc::new(nested_as(known, given))),
        (DataType::Map(known, _), DataType::Map(given, sorted)) => {
            DataType::Map(Arc::new(nested_as(known, given)), *sorted)
        }
        (_, given) => given.clone(),
    };
    given.clone().with_data_type(data_type)
}

/// The files that Spark reads in the folder, in the order of their paths.
async fn data_files(root: &dyn ObjectStore, location: &Url) -> Result<Vec<ObjectMeta>> {
    let (mut listed, mut files) = (root.list(None), Vec::new());
    while let Some(file) = listed.try_next().await? {
        let path = file.location.to_string();
        // Only such a log says which of the files count.
        if path.split('/').any(|part| matches!(part, "_delta_log" | "_spark_metadata")) {
            return Err(refused(format!(
                "'{location}' has the log of a table or stream, '{path}': copy its rows into a new table"
            )));
        }
        let is_hidden =
            path.split('/').any(|part| part.starts_with('.') || (part.starts_with('_') && !part.contains('=')));
        if !is_hidden && file.size > 0 {
            files.push(file);
        }
    }
    if files.is_empty() {
        let message = format!("'{location}' has no files to convert: name a folder of Parquet files");
        return Err(EngineError::not_found(ErrorCode::SourceFiles, message));
    }
    files.sort_by(|one, other| one.location.cmp(&other.location));
    Ok(files)
}

/// A file with its columns, in the types of a table, and its number of rows.
async fn footer(root: Arc<dyn ObjectStore>, file: ObjectMeta) -> Result<(ObjectMeta, SchemaRef, i64)> {
    let not_parquet = || refused(format!("'{}' is no Parquet file: move it out of the folder", file.location));
    let end = file.size.checked_sub(TAIL_BYTES).ok_or_else(not_parquet)?;
    let tail = root.get_range(&file.location, end..file.size).await?;
    let length = tail.first_chunk::<4>().filter(|_| tail.ends_with(b"PAR1")).ok_or_else(not_parquet)?;
    let start = end.checked_sub(u64::from(u32::from_le_bytes(*length))).ok_or_else(not_parquet)?;
    let bytes = root.get_range(&file.location, start..end).await?;
    let metadata =
        correct_footer(Arc::new(ParquetMetaDataReader::decode_metadata(&bytes).map_err(|_| not_parquet())?))?;
    let descriptor = metadata.file_metadata().schema_descr();
    let stored = parquet_to_arrow_schema(descriptor, None)?;
    let instants =
        Int96Coercer::new(descriptor, &stored, &TimeUnit::Microsecond).with_timezone(Some("UTC".into())).coerce();
    Ok((file, table_schema(&instants.unwrap_or(stored))?, metadata.file_metadata().num_rows()))
}

/// The values that the folders above a file have for the partition columns.
fn partition_values(path: &str, partitions: &Schema, zone: &Zone) -> Result<HashMap<String, Option<String>>> {
    let mismatch = || {
        let names: Vec<&str> = partitions.fields().iter().map(|field| field.name().as_str()).collect();
        refused(format!(
            "the folders of file '{path}' are not the partition columns [{}]: name them in their order, as in PARTITIONED BY (day DATE)",
            names.join(", ")
        ))
    };
    let mut folders: Vec<&str> = path.split('/').collect();
    folders.pop();
    if folders.len() != partitions.fields().len() {
        return Err(mismatch());
    }
    let mut values = HashMap::new();
    for (folder, field) in folders.into_iter().zip(partitions.fields()) {
        let pair = folder.split_once('=').filter(|(name, _)| decoded(name).eq_ignore_ascii_case(field.name()));
        let mut value = Some(decoded(pair.ok_or_else(mismatch)?.1)).filter(|value| value != NULL_PARTITION);
        let typed = partition_value(value.as_deref(), field.data_type()).map_err(|_| {
            refused(format!(
                "folder '{folder}' has no value of type {}: give the column another type",
                sql_type(field.data_type())
            ))
        })?;
        value.iter_mut().filter(|_| is_instant(field.data_type())).for_each(|value| add_offset(value, zone));
        // `month=01` and `month=1` are one partition.
        let is_number = field.data_type().is_integer() && !typed.is_null();
        values.insert(field.name().clone(), if is_number { Some(typed.to_string()) } else { value });
    }
    Ok(values)
}

fn refused(message: String) -> EngineError {
    EngineError::invalid("delta-convert", message)
}
