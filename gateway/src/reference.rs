//! The tables by which the gateway judges PySpark programs, as the JSON that `scripts/test reference` makes pages of. Pure.
//!
//! The format is no promise to users.

use std::collections::BTreeSet;

use lake_gateway_spark::options::{self, Direction, OPTIONS, OptionRow, STREAM_OPTIONS};
use lake_gateway_spark::refused_calls;
use lake_gateway_spark::settings::{self, SETTINGS, Setting};
use serde_json::{Value, json};

pub(crate) fn document() -> Value {
    let calls =
        refused_calls().map(|(class, name, fault)| json!({ "class": class, "name": name, "message": fault.message }));
    json!({
        "refused_calls": calls,
        "options": option_rows(OPTIONS, options::verdict),
        "stream_options": option_rows(STREAM_OPTIONS, options::stream_verdict),
        "settings": setting_rows(),
    })
}

/// Asks `judge` about each option, because an earlier row may hide a later one.
fn option_rows(table: &[OptionRow], judge: fn(&str, Direction, &str) -> options::Verdict) -> Vec<Value> {
    let mut keys = BTreeSet::new();
    for row in table {
        for name in row.names.split_whitespace() {
            for direction in row.directions {
                keys.extend(row.formats.iter().map(|format| (*format, *direction == Direction::Read, name)));
            }
        }
    }
    let describe = |(format, is_read, name): (&str, bool, &str)| {
        let (verdict, value, remedy) =
            match judge(format, if is_read { Direction::Read } else { Direction::Write }, name) {
                options::Verdict::Honoured => ("honoured", None, None),
                options::Verdict::NoEffect => ("no-effect", None, None),
                options::Verdict::Only(value, remedy) => ("only", Some(value), Some(remedy)),
                options::Verdict::Refused(remedy) => ("refused", None, Some(remedy)),
                options::Verdict::Unknown => ("unknown", None, None),
            };
        json!({ "format": format, "is_read": is_read, "name": name, "verdict": verdict, "value": value, "remedy": remedy })
    };
    keys.into_iter().map(describe).collect()
}

fn setting_rows() -> Vec<Value> {
    let mut rows = Vec::new();
    for row in SETTINGS {
        let (verdict, triggers, remedy) = match row.verdict {
            settings::Verdict::Honoured => ("honoured", None, None),
            settings::Verdict::NoEffect => ("no-effect", None, None),
            settings::Verdict::FailsInstead => ("fails-instead", None, None),
            settings::Verdict::Warned(warning) => ("warned", None, Some(warning)),
            settings::Verdict::Catalog => ("catalog", None, None),
            settings::Verdict::DefaultOnly { triggers, remedy } => ("default-only", Some(triggers), Some(remedy)),
        };
        for entry in row.keys.split_whitespace() {
            let key = format!("{}{}", row.prefix, entry.split_once('=').map_or(entry, |(name, _)| name));
            let default = Setting::find(&key).default_value();
            rows.push(
                json!({ "key": key, "default": default, "verdict": verdict, "triggers": triggers, "remedy": remedy }),
            );
        }
    }
    rows
}
