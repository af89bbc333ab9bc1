//! Row-level deletes: positions become deletion vectors, and equal rows go by an anti join. Edge. Source: "Scan Planning" in the spec.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arrow::array::AsArray;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int64Type};
use datafusion::catalog::TableProvider;
use datafusion::common::{Column, NullEquality};
use datafusion::datasource::{ViewTable, provider_as_source};
use datafusion::logical_expr::{Expr, JoinType, LogicalPlanBuilder};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{LiveFile, inline_deletion_vector};
use lake_engine_iceberg::datum::Datum;
use lake_engine_iceberg::manifest::Content;
use lake_engine_iceberg::scan::{self, LiveEntry};
use lake_engine_iceberg::schema::Schema;
use lake_engine_iceberg::transform::Transform;
use lake_engine_iceberg::unsupported;
use lake_engine_stores::Stores;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use roaring::RoaringTreemap;

use super::{Scan, live_file};

const FILES_AT_ONCE: usize = 8;
const SEQUENCE: &str = "_lake_sequence";
const PARTITION: &str = "_lake_partition";

/// Gives `files`, which are those of `data`, the vectors of their deleted positions.
pub(super) async fn apply_positions(
    stores: &Stores,
    data: &[LiveEntry],
    deletes: &[LiveEntry],
    files: &mut [LiveFile],
) -> Result<()> {
    let indices: HashMap<&str, (usize, &LiveEntry)> =
        data.iter().enumerate().map(|(index, live)| (live.entry.file.path.as_str(), (index, live))).collect();
    let positional = deletes.iter().filter(|live| live.entry.file.content == Content::PositionDeletes);
    let wanted: Vec<(String, i64)> =
        positional.map(|live| (live.entry.file.path.clone(), live.entry.sequence_number)).collect();
    let read =
        |(path, sequence): (String, i64)| async move { scan::read(stores, &path).await.map(|bytes| (bytes, sequence)) };
    let mut loaded = stream::iter(wanted).map(read).buffered(FILES_AT_ONCE);
    let mut vectors: BTreeMap<usize, RoaringTreemap> = BTreeMap::new();
    while let Some((bytes, sequence)) = loaded.try_next().await? {
        for batch in ParquetRecordBatchReaderBuilder::try_new(bytes)?.build()? {
            let batch = batch?;
            let column = |name: &str, data_type: DataType| {
                let found = batch
                    .column_by_name(name)
                    .ok_or_else(|| unsupported(format!("a file of deleted positions lacks '{name}'")))?;
                Ok::<_, EngineError>(cast(found, &data_type)?)
            };
            let (paths, positions) = (column("file_path", DataType::Utf8)?, column("pos", DataType::Int64)?);
            for (path, position) in paths.as_string::<i32>().iter().zip(positions.as_primitive::<Int64Type>()) {
                if let Some(((index, live), position)) = path.and_then(|path| indices.get(path)).zip(position)
                    && live.entry.sequence_number <= sequence
                    && (0..live.entry.file.record_count).contains(&position)
                {
                    vectors.entry(*index).or_default().insert(position.cast_unsigned());
                }
            }
        }
    }
    for (index, file) in files.iter_mut().enumerate() {
        file.deletion_vector = vectors.remove(&index).as_ref().map(inline_deletion_vector).transpose()?;
    }
    Ok(())
}

/// The rows of `files`, which are those of `data`, for which no later delete file of their partition has an equal one.
pub(super) fn without_equal_rows(
    scan: &Scan<'_>,
    (data, mut files): (&[LiveEntry], Vec<LiveFile>),
    deletes: &[LiveEntry],
) -> Result<Arc<dyn TableProvider>> {
    let mut partitions = HashMap::new();
    let mut number = |file: &mut LiveFile, live: &LiveEntry| {
        let next = partitions.len();
        let partition = *partitions.entry(partition_key(live)).or_insert(next);
        file.partition_values.insert(SEQUENCE.to_owned(), Some(live.entry.sequence_number.to_string()));
        file.partition_values.insert(PARTITION.to_owned(), Some(partition.to_string()));
    };
    files.iter_mut().zip(data).for_each(|(file, live)| number(file, live));
    // By the columns that they compare, and whether they apply to all partitions.
    let mut groups: BTreeMap<(&[i32], bool), Vec<LiveFile>> = BTreeMap::new();
    for live in deletes.iter().filter(|live| live.entry.file.content == Content::EqualityDeletes) {
        let is_void = |transform: &Transform| matches!(transform, Transform::Other(name) if name == "void");
        let is_global = scan.table.metadata.spec(live.spec_id)?.fields.iter().all(|field| is_void(&field.transform));
        let mut file = live_file(live, scan.schema, &[])?;
        number(&mut file, live);
        groups.entry((&live.entry.file.equality_ids, is_global)).or_default().push(file);
    }
    let read = |name: &str, scan: &Scan<'_>, files| {
        Ok::<_, EngineError>(LogicalPlanBuilder::scan(
            name,
            provider_as_source(scan.provider(files, &[SEQUENCE, PARTITION])?),
            None,
        )?)
    };
    let mut rows = read("data", scan, files)?;
    for ((ids, is_global), files) in groups {
        let schema = compared_columns(scan.schema, ids)?;
        let deleted =
            read("deletes", &Scan { table: scan.table, schema: &schema, partition_by: Vec::new() }, files)?.build()?;
        let names = || schema.fields.iter().map(|field| field.name.as_str()).chain((!is_global).then_some(PARTITION));
        let keys = |side: &str| names().map(|name| Column::new(Some(side), name)).collect::<Vec<_>>();
        let sequence = |side: &str| Expr::Column(Column::new(Some(side), SEQUENCE));
        let is_older = sequence("data").lt(sequence("deletes"));
        rows = rows.join_detailed(
            deleted,
            JoinType::LeftAnti,
            (keys("data"), keys("deletes")),
            Some(is_older),
            NullEquality::NullEqualsNull,
        )?;
    }
    let columns = scan.schema.fields.iter().map(|field| Expr::Column(Column::new(Some("data"), &field.name)));
    Ok(Arc::new(ViewTable::new(rows.project(columns)?.build()?, None)))
}

/// A manifest keeps the types of its time, so a partition has other ones after its column was widened.
fn partition_key(live: &LiveEntry) -> String {
    let widened = live.entry.file.partition.iter().map(|value| match value {
        Some(Datum::Int(number)) => Some(Datum::Long(i64::from(*number))),
        Some(Datum::Float(number)) => Some(Datum::Double(f64::from(*number))),
        other => other.clone(),
    });
    format!("{} {:?}", live.spec_id, widened.collect::<Vec<_>>())
}

fn compared_columns(schema: &Schema, ids: &[i32]) -> Result<Schema> {
    let fields: Vec<_> = schema.fields.iter().filter(|field| ids.contains(&field.id)).cloned().collect();
    if fields.is_empty() || fields.len() != ids.len() {
        return Err(unsupported(
            "rows are deleted by a dropped column or by a field of a struct: rewrite the table's data files",
        ));
    }
    Ok(Schema { schema_id: schema.schema_id, fields })
}
