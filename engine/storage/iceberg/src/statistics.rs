//! The statistics of a file in Delta's log as Iceberg's metrics, and back. Pure.
//!
//! A bound that is left out costs time; one that is wrong costs readers rows.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use crate::datum::Datum;
use crate::manifest::{DataFile, Metrics};
use crate::schema::{Field, FileNames, Primitive, Type};

/// Delta's writers compute the bounds of longer decimals as floating point numbers.
const EXACT_DIGITS: u8 = 15;
/// Delta's writers cut timestamps to milliseconds.
const CUT_MICROS: i64 = 999;

/// Numbers stay strings, because 17 digits do not survive the parser of JSON.
type Columns<'a> = BTreeMap<String, &'a RawValue>;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, bound(deserialize = "'de: 'a"))]
struct DeltaStatistics<'a> {
    num_records: Option<i64>,
    min_values: Option<Columns<'a>>,
    max_values: Option<Columns<'a>>,
    null_count: Option<Columns<'a>>,
}

/// The number of rows of a file and its metrics; `None` when the statistics lack that number.
pub fn from_delta(statistics: &str, fields: &[Field], names: &FileNames) -> Option<(i64, Metrics)> {
    let statistics: DeltaStatistics<'_> = serde_json::from_str(statistics).ok()?;
    let (rows, mut metrics) = (statistics.num_records?, Metrics::default());
    visit(&statistics.null_count.unwrap_or_default(), fields, names, &mut |id, _, count| {
        if let Ok(count) = count.parse() {
            metrics.value_counts.insert(id, rows);
            metrics.null_counts.insert(id, count);
        }
    });
    visit(&statistics.min_values.unwrap_or_default(), fields, names, &mut |id, primitive, json| {
        metrics.lower_bounds.extend(bound(json, primitive).map(|bound| (id, bound.to_bytes())));
    });
    visit(&statistics.max_values.unwrap_or_default(), fields, names, &mut |id, primitive, json| {
        let widened = bound(json, primitive).map(|bound| match (bound, primitive) {
            (Datum::Long(micros), Primitive::Timestamp | Primitive::Timestamptz) => Datum::Long(micros + CUT_MICROS),
            (bound, _) => bound,
        });
        metrics.upper_bounds.extend(widened.map(|bound| (id, bound.to_bytes())));
    });
    // Some readers take a missing bound beside a present one for a damaged manifest.
    metrics.lower_bounds.retain(|id, _| metrics.upper_bounds.contains_key(id));
    metrics.upper_bounds.retain(|id, _| metrics.lower_bounds.contains_key(id));
    Some((rows, metrics))
}

fn visit(values: &Columns<'_>, fields: &[Field], names: &FileNames, take: &mut dyn FnMut(i32, &Primitive, &str)) {
    for field in fields {
        let Some(value) = names.get(&field.id).and_then(|names| values.get(names.first()?)) else { continue };
        match &field.data_type {
            Type::Primitive(primitive) => take(field.id, primitive, value.get()),
            nested => {
                visit(&serde_json::from_str(value.get()).unwrap_or_default(), nested.struct_fields(), names, take)
            }
        }
    }
}

fn bound(json: &str, primitive: &Primitive) -> Option<Datum> {
    if json == "null" || matches!(primitive, Primitive::Decimal(precision, _) if *precision > EXACT_DIGITS) {
        return None;
    }
    let string = if json.starts_with('"') { serde_json::from_str(json).ok()? } else { json.to_owned() };
    Datum::parse(&string, primitive).filter(|bound| !bound.is_nan())
}

/// The statistics of a file for Delta's scan, under the names of these columns. Bounds are not tight.
pub fn to_delta(file: &DataFile, fields: &[Field]) -> String {
    let bounds = |bounds: &BTreeMap<i32, Vec<u8>>| {
        let of_field = |field: &Field| {
            let primitive = field.data_type.as_primitive()?;
            let value = match (Datum::from_bytes(bounds.get(&field.id)?, primitive)?, primitive) {
                (Datum::Int(value), Primitive::Int) => json!(value),
                (Datum::Long(value), Primitive::Long) => json!(value),
                (bound, Primitive::Date | Primitive::Timestamp | Primitive::Timestamptz | Primitive::String) => {
                    json!(bound.format(primitive)?)
                }
                // Iceberg leaves NaN out of its bounds, and for Spark that is the largest number.
                _ => return None,
            };
            Some((field.name.clone(), value))
        };
        fields.iter().filter_map(of_field).collect::<Map<String, Value>>()
    };
    let plain = fields.iter().filter(|field| field.data_type.as_primitive().is_some());
    let nulls = plain.filter_map(|field| Some((field.name.clone(), json!(file.metrics.null_counts.get(&field.id)?))));
    let statistics = json!({
        "numRecords": file.record_count,
        "minValues": bounds(&file.metrics.lower_bounds),
        "maxValues": bounds(&file.metrics.upper_bounds),
        "nullCount": nulls.collect::<Map<String, Value>>(),
        "tightBounds": false,
    });
    statistics.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_hold_all_values_that_delta_has_rounded() {
        let types = [Primitive::Timestamptz, Primitive::Double, Primitive::Decimal(20, 2), Primitive::Double];
        let field = |(id, primitive)| Field {
            id,
            name: String::new(),
            required: false,
            data_type: Type::Primitive(primitive),
            doc: None,
            initial_default: None,
        };
        let fields: Vec<Field> = (1..).zip(types).map(field).collect();
        let names = (1..5).map(|id| (id, vec![format!("c{id}")])).collect();
        let statistics = r#"{"numRecords": 3, "nullCount": {"c1": 1},
            "minValues": {"c1": "1970-01-01T00:00:00.001Z", "c2": 0.30000000000000004, "c3": 1.5, "c4": 1.0},
            "maxValues": {"c1": "1970-01-01T00:00:00.001Z", "c2": 0.30000000000000004, "c3": 1.5}}"#;
        let (rows, metrics) = from_delta(statistics, &fields, &names).unwrap();
        assert_eq!((rows, metrics.null_counts), (3, [(1, 1)].into()));
        let exact = Datum::Double(0.1 + 0.2).to_bytes();
        assert_eq!(metrics.lower_bounds, [(1, Datum::Long(1_000).to_bytes()), (2, exact.clone())].into());
        assert_eq!(metrics.upper_bounds, [(1, Datum::Long(1_999).to_bytes()), (2, exact)].into());
        assert_eq!(from_delta("{}", &fields, &names), None);
    }
}
