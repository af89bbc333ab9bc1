//! Changes of the protocol that a user asks for: higher versions, a feature more or less. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_engine_base::{EngineError, Result};

use super::{COLUMN_MAPPING, IMPLIED, NAMED, PROTECTION, Protocol, READ, WRITE, has_constraints};

/// Features that leave nothing behind in files or in older versions.
const DROPPABLE: [&str; 2] = ["checkConstraints", "vacuumProtocolCheck"];
/// The writer version that stands for column mapping.
const MAPPING_WRITER: i32 = 5;

/// What becomes of the protocol of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProtocolChange {
    /// It gets at least these versions and features. Nothing is taken away.
    Upgrade {
        /// The version for readers.
        reader: i32,
        /// The version for writers.
        writer: i32,
        /// Names of features, in any case.
        features: Vec<String>,
    },
    /// It loses a feature.
    Drop(String),
}

impl Protocol {
    /// The protocol after a change, for a table with these properties.
    ///
    /// # Errors
    /// `invalid-job`: code `delta-feature` for a feature that we do not write, else code `delta-protocol`.
    pub(crate) fn changed(&self, change: &ProtocolChange, properties: &BTreeMap<String, String>) -> Result<Self> {
        let refused = |message: String| Err(EngineError::invalid("delta-protocol", message));
        let mut all = self.all_features();
        match change {
            ProtocolChange::Upgrade { reader, writer, features } => {
                if !(1..=NAMED.0).contains(reader) || !(1..=NAMED.1).contains(writer) {
                    return refused(format!(
                        "there is no protocol ({reader}, {writer}): name a reader version from 1 to 3, and a writer version from 1 to 7"
                    ));
                }
                all.extend(Self::legacy(*reader, *writer).all_features());
                for name in features {
                    let name = known_feature(name)?;
                    all.insert(name.to_owned());
                    if matches!(name, "rowTracking" | "clustering") {
                        all.insert("domainMetadata".to_owned());
                    }
                }
            }
            ProtocolChange::Drop(name) => {
                let name = known_feature(name)?;
                if !all.remove(name) {
                    return refused(format!("the table has no feature '{name}': DESCRIBE DETAIL lists its features"));
                }
                if !DROPPABLE.contains(&name) {
                    return refused(format!(
                        "feature '{name}' cannot be dropped, because files and older versions may need it: copy the rows into a new table"
                    ));
                }
                if name == "checkConstraints" && has_constraints(properties) {
                    return refused(
                        "the table has constraints: remove them with ALTER TABLE … DROP CONSTRAINT first".to_owned(),
                    );
                }
            }
        }
        Ok(if all == self.all_features() { self.clone() } else { Self::from_features(all) })
    }

    /// As the log has it.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Its features, whether it names them or its versions stand for them.
    pub(crate) fn all_features(&self) -> BTreeSet<String> {
        let mut all: BTreeSet<String> =
            self.reader_features.iter().chain(&self.writer_features).flatten().cloned().collect();
        if self.min_writer_version < NAMED.1 {
            let implied = IMPLIED.iter().filter(|(since, _)| *since <= self.min_writer_version);
            all.extend(implied.map(|(_, name)| (*name).to_owned()));
            if self.min_reader_version >= 2 && self.min_writer_version >= MAPPING_WRITER {
                all.insert(COLUMN_MAPPING.to_owned());
            }
        }
        all
    }

    /// The lowest protocol with exactly these features.
    pub(crate) fn from_features(all: BTreeSet<String>) -> Self {
        let reader = if all.contains(COLUMN_MAPPING) { 2 } else { 1 };
        let mut unnamed = (1..NAMED.1).map(|writer| Self::legacy(reader, writer));
        if let Some(protocol) = unnamed.find(|protocol| protocol.all_features() == all) {
            return protocol;
        }
        let for_readers: BTreeSet<String> = all.iter().filter(|name| READ.contains(&name.as_str())).cloned().collect();
        Self {
            min_reader_version: if for_readers.is_empty() { 1 } else { NAMED.0 },
            min_writer_version: NAMED.1,
            reader_features: Some(for_readers).filter(|names| !names.is_empty()),
            writer_features: Some(all),
        }
    }

    fn legacy(min_reader_version: i32, min_writer_version: i32) -> Self {
        Self { min_reader_version, min_writer_version, ..Self::default() }
    }
}

/// The name of a feature as the log spells it.
fn known_feature(name: &str) -> Result<&'static str> {
    let all = READ.into_iter().chain(WRITE);
    let all: Vec<&'static str> = all.filter(|known| *known != PROTECTION).collect();
    all.iter().copied().find(|known| known.eq_ignore_ascii_case(name)).ok_or_else(|| {
        EngineError::invalid(
            "delta-feature",
            format!("Lake writes no table feature '{name}': name one of {}", all.join(", ")),
        )
    })
}
