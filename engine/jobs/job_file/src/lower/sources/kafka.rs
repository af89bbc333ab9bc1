//! `[[source]]` with `kind = "kafka"`. Pure.

use lake_job::{AsOf, Code, KafkaFormat, KafkaSource, ParseMode, TIME_RULE, TopicStart};

use super::{columns, max_malformed, missing};
use crate::document::Node;
use crate::lower::Lowering;
use crate::spec;

/// Keys that no other source has.
pub(super) const KEYS: [&str; 7] =
    ["topic", "start", "times", "decimals", "binaries", "rescue_offsets", "order_by_offset"];
/// Keys of files and databases that mean nothing for topics.
pub(super) const OTHER_KEYS: [&str; 12] = [
    "path",
    "csv",
    "excel",
    "encoding",
    "incremental",
    "version",
    "timestamp",
    "table",
    "query",
    "partition_by",
    "partitions",
    "changes",
];

/// The longest name that brokers take.
const LONGEST_NAME: usize = 249;

/// The source; `None` when an error about it is in the report.
pub(super) fn source(written: &spec::Source, node: &Node, lowering: &mut Lowering<'_>) -> Option<KafkaSource> {
    if written.connection.is_none() {
        missing(node, "connection", "kafka", lowering);
    }
    let Some(topic) = &written.topic else {
        missing(node, "topic", "kafka", lowering);
        return None;
    };
    let connection = written.connection.as_ref()?;
    lowering.connection(connection, spec::ConnectionKind::Kafka, node, "source");
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    if matches!(topic.as_str(), "" | "." | "..") || topic.len() > LONGEST_NAME || !topic.chars().all(is_letter) {
        let message = format!("expected the name of a topic: letters, digits, '.', '_' and '-'; found {topic:?}");
        lowering.error(node.place_of("topic"), Code::InvalidName, "source.topic", message);
    }
    let format = format(written.format, node, lowering)?;
    refuse_keys(format, node, lowering);
    let mode = written.mode.unwrap_or(ParseMode::Permissive);
    if mode != ParseMode::Permissive {
        let message = "'rescue_offsets' goes with mode = \"permissive\", which keeps malformed records";
        lowering.refuse("rescue_offsets", node, "source", message);
    }
    Some(KafkaSource {
        has_timestamp_type: false,
        connection: connection.clone(),
        topic: topic.clone(),
        format,
        mode,
        schema: node.get("schema").map(|schema| columns(schema, mode, lowering)),
        max_malformed: written.max_malformed.as_ref().and_then(|written| max_malformed(written, node, lowering)),
        start: written.start.as_deref().map_or_else(TopicStart::default, |written| start(written, node, lowering)),
        times: written.times,
        decimals: written.decimals,
        binaries: written.binaries,
        rescue_offsets: written.rescue_offsets.unwrap_or(false),
        order_by_offset: written.order_by_offset.unwrap_or(false),
    })
}

fn format(written: Option<spec::FileFormat>, node: &Node, lowering: &mut Lowering<'_>) -> Option<KafkaFormat> {
    match written {
        None | Some(spec::FileFormat::Binary) => Some(KafkaFormat::Binary),
        Some(spec::FileFormat::Text) => Some(KafkaFormat::Text),
        Some(spec::FileFormat::Json) => Some(KafkaFormat::Json),
        Some(spec::FileFormat::Avro) => Some(KafkaFormat::Avro),
        Some(spec::FileFormat::Debezium) => Some(KafkaFormat::Debezium),
        Some(
            spec::FileFormat::Csv
            | spec::FileFormat::Parquet
            | spec::FileFormat::Xlsx
            | spec::FileFormat::Delta
            | spec::FileFormat::Iceberg
            | spec::FileFormat::Lines,
        ) => {
            let message = "with kind = \"kafka\" the format is binary, text, json, avro or debezium";
            lowering.error(node.place_of("format"), Code::KeyCombination, "source.format", message);
            None
        }
    }
}

/// Refuses keys that mean nothing for values of this format.
fn refuse_keys(format: KafkaFormat, node: &Node, lowering: &mut Lowering<'_>) {
    let has_columns = matches!(format, KafkaFormat::Json | KafkaFormat::Avro | KafkaFormat::Debezium);
    for (key, is_fit, formats) in [
        ("mode", format != KafkaFormat::Binary, "text, json, avro and debezium"),
        ("max_malformed", format != KafkaFormat::Binary, "text, json, avro and debezium"),
        ("schema", has_columns, "json, avro and debezium"),
        ("rescue_offsets", has_columns, "json, avro and debezium"),
        ("times", format == KafkaFormat::Debezium, "debezium"),
        ("decimals", format == KafkaFormat::Debezium, "debezium"),
        ("binaries", format == KafkaFormat::Debezium, "debezium"),
        ("order_by_offset", format == KafkaFormat::Debezium, "debezium"),
    ] {
        if !is_fit {
            lowering.refuse(key, node, "source", format!("of a topic '{key}' goes with the formats {formats}"));
        }
    }
}

fn start(written: &str, node: &Node, lowering: &mut Lowering<'_>) -> TopicStart {
    match written.trim() {
        "earliest" => TopicStart::Earliest,
        "latest" => TopicStart::Latest,
        time => AsOf::time(time).map_or_else(
            || {
                let message = format!("expected \"earliest\", \"latest\" or {TIME_RULE}, found '{written}'");
                lowering.error(node.place_of("start"), Code::InvalidValue, "source.start", message);
                TopicStart::Earliest
            },
            TopicStart::At,
        ),
    }
}
