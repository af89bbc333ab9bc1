//! The rows of `t.snapshots`, `t.history`, `t.refs`, `t.files` and `t.partitions`, with Spark's columns. Edge: reads manifests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::array::{
    ArrayRef, BinaryBuilder, BooleanArray, Int32Array, Int32Builder, Int64Array, Int64Builder, MapBuilder, RecordBatch,
    StringArray, StringBuilder, StructArray, TimestampMicrosecondArray,
};
use arrow::compute::cast;
use lake_engine_base::Result;
use lake_engine_iceberg::manifest::{Content, DataFile};
use lake_engine_iceberg::metadata::{Snapshot, TableMetadata};
use lake_engine_iceberg::partition::PartitionField;
use lake_engine_iceberg::scan::LiveEntry;

use super::IcebergTable;
use super::columns::arrow_type;

/// What a table tells about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetadataTable {
    Snapshots,
    History,
    Refs,
    Files,
    DataFiles,
    Partitions,
}

const NAMES: [(&str, MetadataTable); 6] = [
    ("snapshots", MetadataTable::Snapshots),
    ("history", MetadataTable::History),
    ("refs", MetadataTable::Refs),
    ("files", MetadataTable::Files),
    ("data_files", MetadataTable::DataFiles),
    ("partitions", MetadataTable::Partitions),
];

type Column = (&'static str, ArrayRef);

impl MetadataTable {
    pub fn parse(name: &str) -> Option<Self> {
        NAMES.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, table)| table)
    }

    /// Spares nearly all statements a second pass over their words.
    pub fn may_be_in(text: &str) -> bool {
        let begins =
            |rest: &str, name: &str| rest.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
        text.split('.')
            .skip(2)
            .any(|rest| NAMES.iter().any(|(name, _)| begins(rest.trim_start_matches(['`', ' ']), name)))
    }

    /// A table that `is_own` has a snapshot for each version. Those that change no file are left out, as Spark has none for them.
    pub async fn rows(self, table: &IcebergTable, is_own: bool) -> Result<RecordBatch> {
        let metadata = if is_own { &without_empty_snapshots(table.metadata.clone()) } else { &table.metadata };
        let columns = match self {
            Self::Snapshots => snapshots(metadata)?,
            Self::History => history(metadata)?,
            Self::Refs => vec![
                ("name", strings(metadata.refs.keys().cloned().map(Some))),
                ("type", strings(metadata.refs.values().map(|reference| Some(reference.kind.to_uppercase())))),
                ("snapshot_id", longs(metadata.refs.values().map(|reference| Some(reference.snapshot_id)))),
            ],
            Self::Files | Self::DataFiles => {
                let mut entries = table.files().await?;
                entries.retain(|live| self == Self::Files || live.entry.file.content == Content::Data);
                files(metadata, &entries)?
            }
            Self::Partitions => partitions(metadata, &table.files().await?)?,
        };
        Ok(RecordBatch::try_from_iter_with_nullable(columns.into_iter().map(|(name, column)| (name, column, true)))?)
    }
}

/// The metadata of a table of ours as Iceberg's own writers would have left it.
pub fn without_empty_snapshots(mut metadata: TableMetadata) -> TableMetadata {
    metadata.snapshots.retain(|snapshot| snapshot.count("added-data-files") + snapshot.count("deleted-data-files") > 0);
    let mut parent = None;
    for snapshot in &mut metadata.snapshots {
        snapshot.parent_snapshot_id = parent.replace(snapshot.snapshot_id);
    }
    let kept: BTreeSet<i64> = metadata.snapshots.iter().map(|snapshot| snapshot.snapshot_id).collect();
    metadata.snapshot_log.retain(|entry| kept.contains(&entry.snapshot_id));
    metadata.current_snapshot_id = parent;
    metadata.refs.retain(|_, reference| parent.inspect(|current| reference.snapshot_id = *current).is_some());
    metadata
}

fn snapshots(metadata: &TableMetadata) -> Result<Vec<Column>> {
    let mut summaries = MapBuilder::new(None, StringBuilder::new(), StringBuilder::new());
    for snapshot in &metadata.snapshots {
        for (key, value) in snapshot.summary.iter().filter(|(key, _)| *key != "operation") {
            summaries.keys().append_value(key);
            summaries.values().append_value(value);
        }
        summaries.append(true)?;
    }
    let all = || metadata.snapshots.iter();
    Ok(vec![
        ("committed_at", timestamps(all().map(|snapshot| Some(snapshot.timestamp_ms)))),
        ("snapshot_id", longs(all().map(|snapshot| Some(snapshot.snapshot_id)))),
        ("parent_id", longs(all().map(|snapshot| snapshot.parent_snapshot_id))),
        ("operation", strings(all().map(|snapshot| Some(snapshot.operation().to_owned())))),
        ("manifest_list", strings(all().map(|snapshot| Some(snapshot.manifest_list.clone())))),
        ("summary", Arc::new(summaries.finish())),
    ])
}

fn history(metadata: &TableMetadata) -> Result<Vec<Column>> {
    let ancestors: BTreeSet<i64> =
        metadata.ancestors(metadata.current_snapshot()?).map(|snapshot| snapshot.snapshot_id).collect();
    let ids = || metadata.snapshot_log.iter().map(|entry| entry.snapshot_id);
    Ok(vec![
        ("made_current_at", timestamps(metadata.snapshot_log.iter().map(|entry| Some(entry.timestamp_ms)))),
        ("snapshot_id", longs(ids().map(Some))),
        ("parent_id", longs(ids().map(|id| metadata.snapshot(id)?.parent_snapshot_id))),
        ("is_current_ancestor", Arc::new(ids().map(|id| Some(ancestors.contains(&id))).collect::<BooleanArray>())),
    ])
}

fn files(metadata: &TableMetadata, entries: &[LiveEntry]) -> Result<Vec<Column>> {
    let all = || entries.iter().map(|live| &live.entry.file);
    let counts = |of_file: fn(&DataFile) -> &BTreeMap<i32, i64>| -> Result<ArrayRef> {
        let mut maps = MapBuilder::new(None, Int32Builder::new(), Int64Builder::new());
        for counts in all().map(of_file) {
            maps.keys().extend(counts.keys().copied().map(Some));
            maps.values().extend(counts.values().copied().map(Some));
            maps.append(true)?;
        }
        Ok(Arc::new(maps.finish()))
    };
    let bounds = |of_file: fn(&DataFile) -> &BTreeMap<i32, Vec<u8>>| -> Result<ArrayRef> {
        let mut maps = MapBuilder::new(None, Int32Builder::new(), BinaryBuilder::new());
        for bounds in all().map(of_file) {
            maps.keys().extend(bounds.keys().copied().map(Some));
            maps.values().extend(bounds.values().map(Some));
            maps.append(true)?;
        }
        Ok(Arc::new(maps.finish()))
    };
    let mut columns = vec![
        ("content", ints(all().map(|file| file.content as i32))),
        ("file_path", strings(all().map(|file| Some(file.path.clone())))),
        ("file_format", strings(all().map(|file| Some(file.format.to_uppercase())))),
        ("spec_id", ints(entries.iter().map(|live| live.spec_id))),
    ];
    columns.extend(partition_column(metadata, &entries.iter().collect::<Vec<_>>())?);
    columns.extend([
        ("record_count", longs(all().map(|file| Some(file.record_count)))),
        ("file_size_in_bytes", longs(all().map(|file| Some(file.size_bytes)))),
        ("value_counts", counts(|file| &file.metrics.value_counts)?),
        ("null_value_counts", counts(|file| &file.metrics.null_counts)?),
        ("lower_bounds", bounds(|file| &file.metrics.lower_bounds)?),
        ("upper_bounds", bounds(|file| &file.metrics.upper_bounds)?),
    ]);
    Ok(columns)
}

fn partitions(metadata: &TableMetadata, entries: &[LiveEntry]) -> Result<Vec<Column>> {
    let mut groups: BTreeMap<(i32, String), Vec<&LiveEntry>> = BTreeMap::new();
    for live in entries {
        groups.entry((live.spec_id, format!("{:?}", live.entry.file.partition))).or_default().push(live);
    }
    let sums = |content: Content, of_file: fn(&DataFile) -> i64| {
        let files = move |group: &Vec<&LiveEntry>| {
            group.iter().map(|live| &live.entry.file).filter(|file| file.content == content).map(of_file).sum::<i64>()
        };
        groups.values().map(files)
    };
    let rows = |content: Content| longs(sums(content, |file| file.record_count).map(Some));
    let count = |content: Content| ints(sums(content, |_| 1).map(|count| count.try_into().unwrap_or(i32::MAX)));
    let newest = |group: &Vec<&LiveEntry>| -> Option<Snapshot> {
        let snapshots = group.iter().filter_map(|live| metadata.snapshot(live.entry.snapshot_id));
        snapshots.max_by_key(|snapshot| snapshot.timestamp_ms).cloned()
    };
    let firsts: Vec<&LiveEntry> = groups.values().filter_map(|group| group.first().copied()).collect();
    let mut columns = Vec::from_iter(partition_column(metadata, &firsts)?);
    if !columns.is_empty() {
        columns.push(("spec_id", ints(firsts.iter().map(|live| live.spec_id))));
    }
    columns.extend([
        ("record_count", rows(Content::Data)),
        ("file_count", count(Content::Data)),
        ("total_data_file_size_in_bytes", longs(sums(Content::Data, |file| file.size_bytes).map(Some))),
        ("position_delete_record_count", rows(Content::PositionDeletes)),
        ("position_delete_file_count", count(Content::PositionDeletes)),
        ("equality_delete_record_count", rows(Content::EqualityDeletes)),
        ("equality_delete_file_count", count(Content::EqualityDeletes)),
        ("last_updated_at", timestamps(groups.values().map(|group| Some(newest(group)?.timestamp_ms)))),
        ("last_updated_snapshot_id", longs(groups.values().map(|group| Some(newest(group)?.snapshot_id)))),
    ]);
    Ok(columns)
}

/// A struct with the fields of all specs whose columns are still there; `None` without any.
fn partition_column(metadata: &TableMetadata, entries: &[&LiveEntry]) -> Result<Option<Column>> {
    let schema = metadata.schema(metadata.current_schema_id)?;
    let fields: BTreeMap<i32, &PartitionField> =
        metadata.partition_specs.iter().flat_map(|spec| &spec.fields).map(|field| (field.field_id, field)).collect();
    let mut children: Vec<(&str, ArrayRef)> = Vec::new();
    for (id, field) in fields.iter().rev() {
        let Some(primitive) =
            field.result_type(schema).filter(|_| children.iter().all(|(name, _)| *name != field.name))
        else {
            continue;
        };
        let value = |live: &&LiveEntry| {
            let position = metadata.spec(live.spec_id).ok()?.fields.iter().position(|field| field.field_id == *id)?;
            live.entry.file.partition.get(position)?.as_ref()?.format(&primitive)
        };
        children.insert(0, (&field.name, cast(&strings(entries.iter().map(value)), &arrow_type(&primitive)?)?));
    }
    Ok(if children.is_empty() { None } else { Some(("partition", Arc::new(StructArray::try_from(children)?))) })
}

fn strings(values: impl Iterator<Item = Option<String>>) -> ArrayRef {
    Arc::new(values.collect::<StringArray>())
}

fn ints(values: impl Iterator<Item = i32>) -> ArrayRef {
    Arc::new(Int32Array::from_iter_values(values))
}

fn longs(values: impl Iterator<Item = Option<i64>>) -> ArrayRef {
    Arc::new(values.collect::<Int64Array>())
}

fn timestamps(values_ms: impl Iterator<Item = Option<i64>>) -> ArrayRef {
    Arc::new(values_ms.map(|ms| ms?.checked_mul(1_000)).collect::<TimestampMicrosecondArray>().with_timezone("UTC"))
}
