//! The options of readers and writers in the format `iceberg`. Pure.

use std::collections::{BTreeMap, HashMap};

use lake_engine_connectors::source::iceberg::Selection;
use lake_engine_iceberg::properties::UNIVERSAL_FORMAT;
use lake_engine_warehouse::{Creation, Matching, SaveMode, TableWrite};
use lake_proto::{ErrorClass, Fault};
use lake_syntax::{VersionSpec, quote_name};

use crate::tables::{by_path, dotted};

pub(crate) const FORMAT: &str = "iceberg";

/// What options of Iceberg ask for. Its tables also take those of Delta Lake's time travel.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum TimeTravel {
    Selected(Selection),
    AsOf(VersionSpec),
}

const SELECTING: [&str; 6] =
    ["snapshot-id", "as-of-timestamp", "branch", "tag", "start-snapshot-id", "end-snapshot-id"];

/// Whether one of the options is Iceberg's own, and chooses rows.
pub(crate) fn selects(options: &HashMap<String, String>) -> bool {
    options.keys().any(|key| SELECTING.contains(&key.to_lowercase().as_str()))
}

/// # Errors
/// `invalid-job` (code `delta-option`) for values that are none or contradict each other.
pub(crate) fn wanted(options: &HashMap<String, String>) -> Result<TimeTravel, Fault> {
    let options: BTreeMap<String, &String> = options.iter().map(|(key, value)| (key.to_lowercase(), value)).collect();
    let invalid = |message: String| Fault::new(ErrorClass::InvalidJob, "delta-option", message);
    let number = |key: &str| {
        let parse = |value: &&String| {
            value.trim().parse::<i64>().map_err(|_| invalid(format!("the option {key} is '{value}': write a number")))
        };
        options.get(key).map(parse).transpose()
    };
    let string = |key: &str| options.get(key).map(|value| (*value).clone());
    let until = number("end-snapshot-id")?;
    let appended = number("start-snapshot-id")?.map(|after| Selection::Appended { after, until });
    if until.is_some() && appended.is_none() {
        return Err(invalid(
            "end-snapshot-id needs start-snapshot-id: to read one snapshot, set snapshot-id".to_owned(),
        ));
    }
    let selections = [
        number("snapshot-id")?.map(Selection::Snapshot),
        number("as-of-timestamp")?.map(Selection::At),
        string("branch").map(Selection::Reference),
        string("tag").map(Selection::Reference),
        appended,
    ];
    let clauses =
        [string("versionasof").map(VersionSpec::Version), string("timestampasof").map(VersionSpec::Timestamp)];
    let mut all = selections
        .into_iter()
        .flatten()
        .map(TimeTravel::Selected)
        .chain(clauses.into_iter().flatten().map(TimeTravel::AsOf));
    match (all.next(), all.next()) {
        (first, None) => Ok(first.unwrap_or(TimeTravel::Selected(Selection::Current))),
        _ => Err(invalid("several options choose a snapshot: leave all but one out".to_owned())),
    }
}

/// The name in SQL of what `load()`, `save()` or `start()` names: a table, a path, or `path#snapshots`.
pub(crate) fn table_in_sql(written: &str) -> String {
    match written.rsplit_once('#') {
        _ if !written.contains('/') => dotted(written),
        Some((path, suffix)) if !suffix.contains('/') => format!("{}.{}", by_path(path), quote_name(suffix)),
        _ => by_path(written),
    }
}

/// Makes a write one into a table of Iceberg.
pub(crate) fn prepare_write(write: &mut TableWrite) {
    write.file_format = None;
    if write.matching == Matching::LikeParquet {
        write.matching = Matching::ByName;
    }
    if write.mode == SaveMode::Overwrite && write.creation == Creation::InCatalog && write.replace_where.is_none() {
        // For such a catalogue, `saveAsTable` replaces the table.
        write.mode = SaveMode::Replace;
    }
    if write.creation != Creation::Never || write.mode == SaveMode::Replace {
        write.properties.insert(UNIVERSAL_FORMAT.to_owned(), FORMAT.to_owned());
    }
}
