//! The options of the format `kafka`: topics, and where to begin and end. Pure.

use std::collections::BTreeMap;

use fancy_regex::Regex;
use lake_engine_base::Result;

use crate::options::{Options, invalid};

/// Numbers by topic and partition.
pub(super) type Positions = BTreeMap<String, BTreeMap<i32, i64>>;

/// In the JSON of an option these stand for the end and the beginning of a partition.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;

/// Which partitions are read.
pub(super) enum Subscription {
    Topics(Vec<String>),
    Pattern(Regex),
    Partitions(BTreeMap<String, Vec<i32>>),
}

/// Where a read begins or ends.
pub(super) enum Bound {
    /// [`LATEST`] or [`EARLIEST`] in all partitions.
    All(i64),
    Offsets(Positions),
    Timestamp(i64),
    Timestamps(Positions),
}

impl Subscription {
    pub(super) fn parse(options: &Options) -> Result<Self> {
        match ["subscribe", "subscribePattern", "assign"].map(|name| options.get(name)) {
            [Some(list), None, None] => {
                let topics: Vec<_> = list.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
                if topics.is_empty() {
                    return Err(options.invalid_value("subscribe", "topics, with commas between them"));
                }
                Ok(Self::Topics(topics.into_iter().map(str::to_owned).collect()))
            }
            [None, Some(pattern), None] => Regex::new(&format!("^(?:{pattern})$"))
                .map(Self::Pattern)
                .map_err(|_| options.invalid_value("subscribePattern", "a regular expression")),
            [None, None, Some(json)] => serde_json::from_str(json)
                .map(Self::Partitions)
                .map_err(|_| options.invalid_value("assign", r#"JSON such as {"orders": [0, 1]}"#)),
            _ => Err(invalid("the topics are not clear: set one of subscribe, subscribePattern and assign".to_owned())),
        }
    }

    pub(super) fn describe(&self) -> String {
        match self {
            Self::Topics(topics) => format!("Subscribe[{}]", topics.join(", ")),
            Self::Pattern(pattern) => format!("SubscribePattern[{pattern}]"),
            Self::Partitions(partitions) => format!("Assign[{partitions:?}]"),
        }
    }

    pub(super) fn has(&self, topic: &str, partition: i32) -> bool {
        match self {
            Self::Partitions(all) => all.get(topic).is_some_and(|partitions| partitions.contains(&partition)),
            Self::Topics(topics) => topics.iter().any(|known| known == topic),
            // The list of topics has failed for a pattern that runs out of steps.
            Self::Pattern(pattern) => pattern.is_match(topic).unwrap_or(false),
        }
    }
}

impl Bound {
    /// `side` is `starting` or `ending`.
    pub(super) fn parse(options: &Options, side: &str, default: i64) -> Result<Self> {
        let [timestamp, timestamps, offsets] =
            ["Timestamp", "OffsetsByTimestamp", "Offsets"].map(|name| format!("{side}{name}"));
        let example = r#"JSON such as {"orders": {"0": 23}}"#;
        if let Some(ms) = options.get(&timestamp) {
            return ms
                .trim()
                .parse()
                .map(Self::Timestamp)
                .map_err(|_| options.invalid_value(&timestamp, "milliseconds"));
        }
        if let Some(json) = options.get(&timestamps) {
            return serde_json::from_str(json)
                .map(Self::Timestamps)
                .map_err(|_| options.invalid_value(&timestamps, example));
        }
        match options.get(&offsets).map(str::trim) {
            None => Ok(Self::All(default)),
            Some(word) if word.eq_ignore_ascii_case("earliest") => Ok(Self::All(EARLIEST)),
            Some(word) if word.eq_ignore_ascii_case("latest") => Ok(Self::All(LATEST)),
            Some(json) => serde_json::from_str(json)
                .map(Self::Offsets)
                .map_err(|_| options.invalid_value(&offsets, &format!("earliest, latest, or {example}"))),
        }
    }
}
