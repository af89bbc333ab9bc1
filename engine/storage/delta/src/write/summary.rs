//! The statistics of a file for the log, from its footer, spelled as delta-rs spells them. Pure.

use arrow::datatypes::{DataType, Schema};
use chrono::{DateTime, NaiveDate};
use lake_engine_parquet::encode::leaves::leaves;
use parquet::file::metadata::ParquetMetaData;
use parquet::file::statistics::Statistics;
use serde_json::{Map, Value, json};

/// The statistics of the first `indexed` columns as JSON; lists and maps have none. `omitted` has the bounds that the footer
/// lacks, by chunk.
pub(super) fn summary(
    footer: &ParquetMetaData,
    omitted: &[(usize, Statistics)],
    schema: &Schema,
    indexed: usize,
) -> String {
    let (mut minima, mut maxima, mut nulls) = (Map::new(), Map::new(), Map::new());
    for leaf in leaves(schema).into_iter().take_while(|leaf| leaf.column < indexed) {
        let chunks = footer.row_groups().iter().map(|group| group.columns().get(leaf.chunk)?.statistics());
        let chunks: Option<Vec<&Statistics>> = chunks.collect();
        let Some(chunks) = chunks.filter(|_| *leaf.data_type() != DataType::Binary) else { continue };
        let (names, count) = (leaf.names(), chunks.iter().copied().filter_map(Statistics::null_count_opt).sum::<u64>());
        insert(&mut nulls, &names, Value::from(count));
        let omitted = omitted.iter().filter(|(chunk, _)| *chunk == leaf.chunk).map(|(_, bounds)| bounds);
        let (least, greatest): (Vec<Stored>, Vec<Stored>) =
            chunks.into_iter().chain(omitted).filter_map(bounds).unzip();
        let least = least.into_iter().reduce(|one, other| if one < other { one } else { other });
        let greatest = greatest.into_iter().reduce(|one, other| if one > other { one } else { other });
        for (side, bound) in [(&mut minima, least), (&mut maxima, greatest)] {
            if let Some(bound) = bound.and_then(|bound| spelled(bound, leaf.data_type())) {
                insert(side, &names, bound);
            }
        }
    }
    let rows = footer.file_metadata().num_rows();
    json!({ "numRecords": rows, "minValues": minima, "maxValues": maxima, "nullCount": nulls }).to_string()
}

/// The fields of a struct are an object of their own.
fn insert(object: &mut Map<String, Value>, names: &[String], value: Value) {
    match names {
        [] => {}
        [name] => drop(object.insert(name.clone(), value)),
        [name, below @ ..] => {
            if let Value::Object(fields) = object.entry(name).or_insert_with(|| Map::new().into()) {
                insert(fields, below, value);
            }
        }
    }
}

/// A bound as Parquet has it.
#[derive(Debug, PartialEq, PartialOrd)]
enum Stored {
    Boolean(bool),
    Whole(i64),
    Float(f32),
    Double(f64),
    Text(Vec<u8>),
}

/// `None` for a chunk without values, and for long decimals, whose bounds the log cannot hold exactly.
fn bounds(chunk: &Statistics) -> Option<(Stored, Stored)> {
    let [least, greatest] = match chunk {
        Statistics::Boolean(known) => [*known.min_opt()?, *known.max_opt()?].map(Stored::Boolean),
        Statistics::Int32(known) => [*known.min_opt()?, *known.max_opt()?].map(i64::from).map(Stored::Whole),
        Statistics::Int64(known) => [*known.min_opt()?, *known.max_opt()?].map(Stored::Whole),
        Statistics::Float(known) => [*known.min_opt()?, *known.max_opt()?].map(Stored::Float),
        Statistics::Double(known) => [*known.min_opt()?, *known.max_opt()?].map(Stored::Double),
        Statistics::ByteArray(_) => {
            [chunk.min_bytes_opt()?.to_vec(), chunk.max_bytes_opt()?.to_vec()].map(Stored::Text)
        }
        Statistics::Int96(_) | Statistics::FixedLenByteArray(_) => return None,
    };
    Some((least, greatest))
}

fn spelled(bound: Stored, kind: &DataType) -> Option<Value> {
    Some(match (bound, kind) {
        (Stored::Whole(days), DataType::Date32) => {
            Value::from(NaiveDate::from_epoch_days(i32::try_from(days).ok()?)?.format("%Y-%m-%d").to_string())
        }
        (Stored::Whole(micros), DataType::Timestamp(_, zone)) => {
            let pattern = match (zone.is_some(), micros % 1_000_000 == 0) {
                (true, true) => "%Y-%m-%dT%H:%M:%SZ",
                (true, false) => "%Y-%m-%dT%H:%M:%S%.3fZ",
                (false, true) => "%Y-%m-%d %H:%M:%S",
                (false, false) => "%Y-%m-%d %H:%M:%S%.3f",
            };
            Value::from(DateTime::from_timestamp_micros(micros)?.format(pattern).to_string())
        }
        // Exact up to 15 digits. `trimmed` takes the bounds of longer decimals out.
        (Stored::Whole(unscaled), DataType::Decimal128(_, scale)) if *scale != 0 => {
            Value::from(format!("{unscaled}e{}", -i32::from(*scale)).parse::<f64>().ok()?)
        }
        (Stored::Whole(value), _) => Value::from(value),
        (Stored::Boolean(value), _) => Value::from(value),
        (Stored::Float(value), _) => Value::from(value),
        (Stored::Double(value), _) => Value::from(value),
        (Stored::Text(bytes), _) => Value::from(String::from_utf8(bytes).ok()?),
    })
}
