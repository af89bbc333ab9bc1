//! Dates and timestamps as `time.precision.mode = structured` writes them. Pure.

use arrow::datatypes::DataType;
use chrono::{NaiveDate, TimeDelta};
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fields {
    year: i32,
    month: u32,
    day: u32,
    hour: Option<u32>,
    minute: Option<u32>,
    second: Option<u32>,
    picoseconds: Option<u64>,
    /// Earlier connectors write the fraction so.
    nanos: Option<u64>,
    #[serde(alias = "offset_seconds")]
    offset_seconds: Option<i32>,
}

/// The text of the value, in UTC where it has a zone; `None` for infinity, and for days such as MySQL's 0000-00-00.
pub(super) fn parse(json: &str, target: &DataType) -> Option<String> {
    let fields: Fields = serde_json::from_str(json).ok()?;
    let day = NaiveDate::from_ymd_opt(fields.year, fields.month, fields.day)?;
    if *target == DataType::Date32 && fields.hour.is_none() {
        return Some(day.to_string());
    }
    let nanos = fields.picoseconds.map(|picos| picos / 1000).or(fields.nanos).unwrap_or(0);
    let [hour, minute, second] = [fields.hour, fields.minute, fields.second].map(Option::unwrap_or_default);
    let local = day.and_hms_micro_opt(hour, minute, second, u32::try_from(nanos / 1000).ok()?)?;
    let offset = TimeDelta::try_seconds(i64::from(fields.offset_seconds.unwrap_or(0)))?;
    Some(local.checked_sub_signed(offset)?.to_string())
}
