//! Records that name their schema in a header, as Confluent's serializers can write them. Pure.

use lake_job::KafkaFormat;
use uuid::Uuid;

use super::record::Record;

/// A zero and an id, or a one and a GUID.
const HEADER: &str = "__value_schema_id";

/// Puts the id before each such value, where other records have it. A GUID gets a negative id, which no registry gives out.
pub(super) fn frame(format: KafkaFormat, records: &mut [Record]) {
    if !matches!(format, KafkaFormat::Avro | KafkaFormat::Debezium) {
        return;
    }
    for record in records {
        let (Some((id, _)), Some(value)) = (schema(record), record.value.as_deref()) else { continue };
        let mut framed = vec![0_u8];
        framed.extend_from_slice(&id.to_be_bytes());
        framed.extend_from_slice(value);
        record.value = Some(framed.into());
    }
}

/// Where a registry has the schema with this id, below `schemas`.
pub(super) fn path(id: i32, records: &[Record]) -> String {
    let guid = records.iter().filter_map(schema).find(|(found, _)| *found == id).and_then(|(_, guid)| guid);
    guid.map_or_else(|| format!("ids/{id}"), |guid| format!("guids/{guid}"))
}

fn schema(record: &Record) -> Option<(i32, Option<Uuid>)> {
    let (_, header) = record.headers.iter().rfind(|(name, _)| name == HEADER)?;
    match header.as_deref()? {
        [0, a, b, c, d] => Some((i32::from_be_bytes([*a, *b, *c, *d]), None)),
        [1, guid @ ..] => {
            let id = guid.iter().fold(0_i32, |id, byte| id.wrapping_mul(0x0100_0193) ^ i32::from(*byte));
            Some((id | i32::MIN, Some(Uuid::from_slice(guid).ok()?)))
        }
        _ => None,
    }
}
