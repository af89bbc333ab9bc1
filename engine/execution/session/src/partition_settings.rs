//! What a client of Spark has set about the partitions of scans and shuffles, on its way to the leader. Pure.
//!
//! No row depends on these settings, so a value that does not parse is as good as none.

use lake_proto::quantity::parse_bytes;
use lake_proto::v1::Setting;

const PARTITIONS: &str = "spark.sql.shuffle.partitions";
const ADVISORY_SIZE: &str = "spark.sql.adaptive.advisoryPartitionSizeInBytes";
const FILE_BYTES: &str = "spark.sql.files.maxPartitionBytes";
const ADAPTIVE: &str = "spark.sql.adaptive.enabled";
const COALESCE: &str = "spark.sql.adaptive.coalescePartitions.enabled";
/// Each partition may be a task that the leader keeps track of.
const MAX_PARTITIONS: u32 = 10_000;

/// An extension of a session's configuration. Only what was set is here, not the defaults of Spark.
#[derive(Debug, Default)]
pub struct PartitionSettings(pub(crate) Vec<Setting>);

impl PartitionSettings {
    /// Those among all pairs of a key and a value.
    pub fn new<'a>(settings: impl IntoIterator<Item = (&'a String, &'a String)>) -> Self {
        let own = settings
            .into_iter()
            .filter(|(key, _)| [PARTITIONS, ADVISORY_SIZE, FILE_BYTES, ADAPTIVE, COALESCE].contains(&key.as_str()));
        Self(own.map(|(key, value)| Setting { key: key.clone(), value: value.clone() }).collect())
    }

    /// The partitions of a shuffle before they are coalesced.
    pub fn partitions(&self) -> Option<u32> {
        let partitions: u32 = self.get(PARTITIONS)?.parse().ok()?;
        (partitions > 0).then_some(partitions.min(MAX_PARTITIONS))
    }

    /// What a task should read at most.
    pub fn advisory_bytes(&self) -> Option<u64> {
        parse_bytes(self.get(ADVISORY_SIZE)?).ok().filter(|bytes| *bytes > 0)
    }

    /// What a task should scan at most.
    pub fn file_bytes(&self) -> Option<u64> {
        parse_bytes(self.get(FILE_BYTES)?).ok().filter(|bytes| *bytes > 0)
    }

    /// Whether each partition is to be one task.
    pub fn keeps_partitions(&self) -> bool {
        [ADAPTIVE, COALESCE]
            .into_iter()
            .filter_map(|key| self.get(key))
            .any(|value| value.eq_ignore_ascii_case("false"))
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.0.iter().find(|setting| setting.key == key).map(|setting| setting.value.trim())
    }
}
