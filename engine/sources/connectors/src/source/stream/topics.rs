//! The records of a topic that a step has not read. Edge.
//!
//! The step's table remembers the next offset of each partition, under the id that brokers gave the topic: offsets mean nothing
//! for a topic that was made anew. Beside each offset it remembers the epoch of the partition's leader, which shows that a later
//! leader has cut the partition back. Where brokers name no epochs, it remembers a fingerprint of the last record.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_kafka::{self as kafka, Gap, KafkaProvider, Missing, Opened, Topic, behind};
use lake_engine_stores::Stores;
use lake_job::{ColumnType, KafkaFormat, KafkaSource, OnChange, Start};

use super::{Begin, Cursor, Reader, position_id};

/// What to do when records were not read and are gone.
const REMEDY: &str = "run the job with --start-at beginning to go on with the first record that is there, with --start-at now to \
                      go on with later ones, or with --full-refresh to fill the table anew";
/// A transaction has one number. That of an epoch has the epoch above this, and the end of its position below.
const EPOCH_UNIT: i64 = 1 << 32;

/// New records of a topic, pinned.
pub struct NewRecords {
    pub rows: KafkaProvider,
    /// Which records these are: the same text only for the same ones.
    pub position: String,
    /// `None` when there is nothing new, and nothing to remember either.
    pub cursor: Option<Cursor>,
    /// How many offsets they have, which compaction and transactions make more than records.
    pub offsets: u64,
}

/// The records that the reader has not read. `time_zone` is that of the job.
///
/// # Errors
/// `invalid-job`: it is not known what was read (code `no-cursor`), or the topic was made anew (code `source-replaced`);
/// `not-found` when there is no such topic (code `source-topic`), or records were removed before they were read or
/// replaced afterwards (code `source-gap`); as opening and reading a topic.
pub async fn new_records(
    source: &KafkaSource,
    name: &str,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
    time_zone: Option<&str>,
) -> Result<NewRecords> {
    let found = Box::pin(find(source, name, stores, reader, time_zone)).await;
    found.map_err(|error| error.within(format!("source '{name}'")))
}

async fn find(
    source: &KafkaSource,
    name: &str,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
    time_zone: Option<&str>,
) -> Result<NewRecords> {
    let mut opened = Box::pin(kafka::open(source, name, stores)).await?;
    let (id, start) = (position_id(&reader.id, name), reader.streams.start);
    let known = match start {
        Start::Anew => BTreeMap::new(),
        Start::Last | Start::Now | Start::Beginning => positions(reader, &id, &opened.topic).await?,
    };
    if known.is_empty() && start == Start::Last && reader.position(&id).await?.is_some() {
        let message =
            format!("topic '{}' is not the one that was read before: it was made anew; {REMEDY}", source.topic);
        return Err(EngineError::invalid("source-replaced", message));
    }
    let mut from =
        if known.is_empty() { Box::pin(begin(&opened, name, reader, time_zone)).await? } else { known.clone() };
    let missing = match start {
        Start::Last | Start::Anew => Missing::Refused,
        Start::Now => Missing::Later,
        Start::Beginning => Missing::First,
    };
    let epochs = epochs(reader, &id, &opened.topic, &known).await?;
    let cuts = Box::pin(cuts(&opened, reader, &id, &known, &epochs)).await?;
    let starts = after_cuts(&opened.topic, &source.topic, &cuts, missing)?;
    from.extend(&starts);
    let ranges = behind(&from, &opened.topic, missing).map_err(|gap| gone(&source.topic, gap))?;
    let mut transactions: Vec<(String, i64)> = Vec::new();
    let mut has_news = !starts.is_empty();
    for range in &ranges {
        let has_moved = known.get(&range.partition) != Some(&range.until) || starts.contains_key(&range.partition);
        has_news |= has_moved;
        if has_moved {
            transactions.push((of_partition(&id, &opened.topic, range.partition), range.until));
        }
        let Some(&epoch) = opened.topic.epochs.get(&range.partition) else {
            if has_moved {
                // 0 matches every record, and takes the place of an older fingerprint.
                let fingerprint = Box::pin(opened.fingerprint(range.partition, range.until)).await?.unwrap_or(0);
                transactions
                    .push((of_fingerprint(&id, &opened.topic, range.partition), packed(fingerprint, range.until)));
            }
            continue;
        };
        if has_moved || (epoch > 0 && epochs.get(&range.partition) != Some(&epoch)) {
            transactions.push((of_epoch(&id, &opened.topic, range.partition), packed(epoch, range.until)));
        }
    }
    let base64_id = format!("{id}/{}/base64", opened.topic.id);
    // A new leader alone runs no step: a query such as `SELECT count(*)` gives a row also without records.
    if has_news {
        // It says, also after the topic was made anew, that it was read before.
        transactions.push((id, i64::try_from(ranges.len()).unwrap_or(i64::MAX)));
    }
    let pinned: Vec<String> =
        ranges.iter().map(|range| format!("{}:{}-{}", range.partition, range.from, range.until)).collect();
    let position = format!("kafka {} {} {}", source.connection, opened.topic.id, pinned.join(" "));
    opened.has_base64 =
        infers_binaries(source) && start == Start::Last && reader.position(&base64_id).await? == Some(1);
    let offsets = ranges.iter().map(|range| u64::try_from(range.until - range.from).unwrap_or(0)).sum();
    let rows = Box::pin(opened.rows(ranges, reader.streams.on_change == OnChange::Apply)).await?;
    transactions.extend(infers_binaries(source).then_some((base64_id, i64::from(rows.has_base64))));
    let cursor = has_news.then_some(Cursor::Table(transactions));
    Ok(NewRecords { rows, position, cursor, offsets })
}

/// Whether samples have to say how bytes are written.
fn infers_binaries(source: &KafkaSource) -> bool {
    let has_bytes = source.schema.iter().flatten().any(|column| column.data_type == ColumnType::Binary);
    has_bytes && source.format == KafkaFormat::Debezium && source.binaries.is_none()
}

/// Where a table begins that knows no position; partitions that are left out begin with their first record.
async fn begin(
    opened: &Opened<'_>,
    name: &str,
    reader: &Reader<'_>,
    time_zone: Option<&str>,
) -> Result<BTreeMap<i32, i64>> {
    match reader.begin(name).await? {
        Begin::Later => Ok(opened.topic.partitions.iter().map(|(at, offsets)| (*at, offsets.end)).collect()),
        Begin::All if reader.streams.start == Start::Beginning => Ok(BTreeMap::new()),
        Begin::All => Box::pin(opened.start(time_zone)).await,
    }
}

/// No records, with the columns that they have.
///
/// # Errors
/// As [`new_records`].
pub async fn no_records(source: &KafkaSource, name: &str, stores: &Arc<Stores>) -> Result<KafkaProvider> {
    let rows = async {
        let opened = Box::pin(kafka::open(source, name, stores)).await?;
        Box::pin(opened.rows(Vec::new(), false)).await
    };
    Box::pin(rows).await.map_err(|error: EngineError| error.within(format!("source '{name}'")))
}

/// Whether the topic may have records that the reader has not read.
///
/// # Errors
/// As [`new_records`].
pub async fn has_new_records(
    source: &KafkaSource,
    name: &str,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
) -> Result<bool> {
    let (opened, id) = (Box::pin(kafka::open(source, name, stores)).await?, position_id(&reader.id, name));
    let known = positions(reader, &id, &opened.topic).await?;
    if known.is_empty() || opened.topic.partitions.iter().any(|(at, offsets)| known.get(at) != Some(&offsets.end)) {
        return Ok(true);
    }
    // A partition that was cut may have grown to just its former length.
    let epochs = epochs(reader, &id, &opened.topic, &known).await?;
    Ok(!Box::pin(cuts(&opened, reader, &id, &known, &epochs)).await?.is_empty())
}

/// The next offset of each partition that was read.
async fn positions(reader: &Reader<'_>, id: &str, topic: &Topic) -> Result<BTreeMap<i32, i64>> {
    let mut known = BTreeMap::new();
    for partition in topic.partitions.keys() {
        let position = reader.position(&of_partition(id, topic, *partition)).await?;
        known.extend(position.map(|position| (*partition, position)));
    }
    Ok(known)
}

/// The leader epochs in which the `known` positions were reached, where the table has them. Partitions that still have their
/// first leader are left out.
async fn epochs(
    reader: &Reader<'_>,
    id: &str,
    topic: &Topic,
    known: &BTreeMap<i32, i64>,
) -> Result<BTreeMap<i32, i32>> {
    let mut epochs = BTreeMap::new();
    for (&partition, &position) in known {
        if topic.epochs.get(&partition) == Some(&0) {
            continue;
        }
        let number = reader.position(&of_epoch(id, topic, partition)).await?;
        epochs.extend(number.and_then(|number| unpacked(number, position)).map(|epoch| (partition, epoch)));
    }
    Ok(epochs)
}

/// Those of the `known` positions before which a partition has other records than were read.
async fn cuts(
    opened: &Opened<'_>,
    reader: &Reader<'_>,
    id: &str,
    known: &BTreeMap<i32, i64>,
    epochs: &BTreeMap<i32, i32>,
) -> Result<BTreeMap<i32, i64>> {
    let mut cuts = BTreeMap::new();
    for (&partition, &position) in known {
        let is_cut = if let Some(&epoch) = epochs.get(&partition) {
            Box::pin(opened.was_cut(partition, position, epoch)).await?
        } else if opened.topic.epochs.contains_key(&partition) {
            false
        } else {
            let number = reader.position(&of_fingerprint(id, &opened.topic, partition)).await?;
            let Some(fingerprint) = number.and_then(|number| unpacked(number, position)) else { continue };
            Box::pin(opened.was_rewritten(partition, position, fingerprint)).await?
        };
        if is_cut {
            cuts.insert(partition, position);
        }
    }
    Ok(cuts)
}

/// Where the partitions go on that were cut back since they were read.
fn after_cuts(topic: &Topic, name: &str, cuts: &BTreeMap<i32, i64>, missing: Missing) -> Result<BTreeMap<i32, i64>> {
    let mut starts = BTreeMap::new();
    for (&partition, offsets) in &topic.partitions {
        let Some(&from) = cuts.get(&partition) else { continue };
        let start = match missing {
            Missing::Refused => return Err(gone(name, Gap::Cut { partition, from })),
            Missing::First => offsets.first,
            Missing::Later => offsets.end,
        };
        starts.insert(partition, start);
    }
    Ok(starts)
}

fn packed(epoch: i32, position: i64) -> i64 {
    i64::from(epoch) * EPOCH_UNIT + position % EPOCH_UNIT
}

/// The epoch, if it was remembered with this position. An earlier release moves the position alone.
fn unpacked(number: i64, position: i64) -> Option<i32> {
    i32::try_from(number / EPOCH_UNIT).ok().filter(|epoch| packed(*epoch, position) == number)
}

fn of_epoch(id: &str, topic: &Topic, partition: i32) -> String {
    format!("{}/epoch", of_partition(id, topic, partition))
}

fn of_fingerprint(id: &str, topic: &Topic, partition: i32) -> String {
    format!("{}/last", of_partition(id, topic, partition))
}

fn of_partition(id: &str, topic: &Topic, partition: i32) -> String {
    format!("{id}/{}/{partition}", topic.id)
}

fn gone(topic: &str, gap: Gap) -> EngineError {
    let message = match gap {
        Gap::Removed { partition, from, first } => format!(
            "the brokers have removed the records {from} to {} of partition {partition} of topic '{topic}' before they were \
             read: raise its retention or run the job more often, and now {REMEDY}",
            first - 1
        ),
        Gap::Lost { partition, from, end } => format!(
            "partition {partition} of topic '{topic}' ends before record {end}, and was read up to {from}: its brokers have lost \
             records, or it was made anew; {REMEDY}"
        ),
        Gap::Cut { partition, from } => format!(
            "partition {partition} of topic '{topic}' was read up to {from}, and a new leader has cut it back and given offsets \
             before that to other records: keep unclean.leader.election.enable = false, and now {REMEDY}"
        ),
    };
    EngineError::not_found(ErrorCode::SourceGap, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epoch_counts_only_with_the_position_that_it_was_remembered_with() {
        for (epoch, position) in [(0, 0), (3, 17), (i32::MAX, i64::MAX - 1)] {
            assert_eq!(unpacked(packed(epoch, position), position), Some(epoch));
            assert_eq!(unpacked(packed(epoch, position), position + 1), None);
        }
    }
}
