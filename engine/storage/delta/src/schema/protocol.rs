//! Which Delta tables we read and which we write. Pure.
//!
//! Reader features bind both readers and writers; writer features bind writers only. A feature that is listed but
//! not in use (a legacy writer version implies several) is no obstacle.

mod change;

use std::collections::{BTreeMap, BTreeSet};

use arrow::datatypes::{DataType, Field, FieldRef, SchemaRef};
use delta_kernel::actions::Protocol as Action;
use lake_engine_base::nested::contains_type;
use lake_engine_base::variant::variant_type;
use lake_engine_base::{EngineError, Result};
use serde::{Deserialize, Serialize};

pub use self::change::ProtocolChange;
use super::constraints::{CONSTRAINT, DEFAULT, GENERATED};
use super::identity::START as IDENTITY;
use super::widening;

/// The protocol action: versions and named features.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Protocol {
    /// Version a reader must implement.
    pub min_reader_version: i32,
    /// Version a writer must implement.
    pub min_writer_version: i32,
    /// Named features of reader version 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reader_features: Option<BTreeSet<String>>,
    /// Named features of writer version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writer_features: Option<BTreeSet<String>>,
}

/// Features that bind readers, and that we read and write.
const READ: [&str; 9] = [
    "variantType",
    "variantType-preview",
    "columnMapping",
    "deletionVectors",
    "timestampNtz",
    "typeWidening",
    "typeWidening-preview",
    V2_CHECKPOINT,
    "vacuumProtocolCheck",
];

/// Writer-only features of tables that we write: what they ask for beyond whole files is done by `constraints`,
/// `position` and the statistics. A default is for rows that leave its column out, which a query cannot.
const WRITE: [&str; 13] = [
    "allowColumnDefaults",
    "appendOnly",
    "changeDataFeed",
    "checkConstraints",
    PROTECTION,
    CLUSTERING,
    "domainMetadata",
    "generatedColumns",
    ICEBERG_COMPAT,
    "identityColumns",
    "inCommitTimestamp",
    "invariants",
    "rowTracking",
];

/// A feature of tables whose files have field ids and partition columns, as Iceberg's do.
pub(crate) const ICEBERG_COMPAT: &str = "icebergCompatV2";
/// A feature of tables that need the entries before some version.
const PROTECTION: &str = "checkpointProtection";
/// A feature of tables whose files are sorted later, by columns that must have statistics.
pub(crate) const CLUSTERING: &str = "clustering";
/// The property of tables whose rows keep their ids.
pub const TRACKS_ROWS: &str = "delta.enableRowTracking";
/// The property of tables whose entries say when they were made.
pub const COMMIT_TIMESTAMPS: &str = "delta.enableInCommitTimestamps";
/// The properties that name the columns of data files with the ids and the commit versions of copied rows.
pub(crate) const MATERIALIZED_COLUMNS: [&str; 2] =
    ["delta.rowTracking.materializedRowIdColumnName", "delta.rowTracking.materializedRowCommitVersionColumnName"];
/// The properties that say since which version and timestamp a table has [`COMMIT_TIMESTAMPS`].
pub(crate) const TIMESTAMPS_SINCE: [&str; 2] =
    ["delta.inCommitTimestampEnablementVersion", "delta.inCommitTimestampEnablementTimestamp"];
/// The feature of tables with wall-clock times.
const TIMESTAMP_NTZ: &str = "timestampNtz";
/// The feature of tables whose columns may get wider types.
const TYPE_WIDENING: &str = "typeWidening";
/// The feature of tables whose checkpoints may have further files.
const V2_CHECKPOINT: &str = "v2Checkpoint";
/// The feature of tables whose files have other names of columns; reader version 2 stands for it.
const COLUMN_MAPPING: &str = "columnMapping";
/// The reader and the writer version that name their features.
const NAMED: (i32, i32) = (3, 7);
/// What lower versions of writers stand for, from which version on.
const IMPLIED: [(i32, &str); 6] = [
    (2, "appendOnly"),
    (2, "invariants"),
    (3, "checkConstraints"),
    (4, "changeDataFeed"),
    (4, "generatedColumns"),
    (6, "identityColumns"),
];

impl Protocol {
    /// The protocol of a new table with these columns.
    pub(crate) fn for_new(schema: &SchemaRef, properties: &BTreeMap<String, String>) -> Self {
        let least = Self { min_reader_version: 1, min_writer_version: 2, ..Self::default() };
        least.grown_for(schema, properties).unwrap_or(least)
    }

    /// The protocol that the table needs when its columns and properties become these; `None` when it is the one that it has.
    pub(crate) fn grown_for(&self, schema: &SchemaRef, properties: &BTreeMap<String, String>) -> Option<Self> {
        let is_named = |feature: &str| {
            let mut names = self.reader_features.iter().flatten();
            names.any(|name| name.strip_suffix("-preview").unwrap_or(name) == feature)
        };
        let of_both = [
            (TIMESTAMP_NTZ, has_wall_clock_times(schema)),
            ("variantType", contains_type(&DataType::Struct(schema.fields().clone()), &|kind| *kind == variant_type())),
            (TYPE_WIDENING, is_true(properties, widening::ENABLED)),
            ("deletionVectors", is_true(properties, "delta.enableDeletionVectors")),
            (V2_CHECKPOINT, properties.get("delta.checkpointPolicy").is_some_and(|policy| policy == "v2")),
        ];
        let of_both = of_both.into_iter().filter(|(name, is_needed)| *is_needed && !is_named(name));
        let of_both: Vec<String> = of_both.map(|(name, _)| name.to_owned()).collect();
        let of_writers = [
            ("appendOnly", is_true(properties, "delta.appendOnly")),
            ("changeDataFeed", is_true(properties, "delta.enableChangeDataFeed")),
            ("checkConstraints", has_constraints(properties)),
        ];
        let of_writers = of_writers.into_iter().filter(|(name, is_needed)| *is_needed && !self.binds_writers(name));
        let of_writers: Vec<String> = of_writers.map(|(name, _)| name.to_owned()).collect();
        if of_both.is_empty() && of_writers.is_empty() {
            return None;
        }
        let mut reader = self.reader_features.clone().unwrap_or_default();
        reader.extend(of_both);
        if self.min_reader_version == 2 {
            reader.insert(COLUMN_MAPPING.to_owned());
        }
        let names_readers = !reader.is_empty() || self.min_reader_version == NAMED.0;
        let mut writer = self.writer_features.clone().unwrap_or_default();
        if self.min_writer_version < NAMED.1 {
            let implied = IMPLIED.iter().filter(|(version, _)| *version <= self.min_writer_version);
            writer.extend(implied.map(|(_, name)| (*name).to_owned()));
        }
        writer.extend(of_writers);
        writer.extend(reader.iter().cloned());
        Some(Self {
            min_reader_version: if names_readers { NAMED.0 } else { self.min_reader_version },
            min_writer_version: NAMED.1,
            reader_features: names_readers.then_some(reader),
            writer_features: Some(writer),
        })
    }

    /// Whether writers must know a feature, by its name or by their version.
    fn binds_writers(&self, feature: &str) -> bool {
        let version = self.min_writer_version;
        let is_implied = IMPLIED.iter().any(|(since, name)| *since <= version && *name == feature);
        (version < NAMED.1 && is_implied) || self.names(feature)
    }

    /// Whether it names a feature for writers.
    fn names(&self, feature: &str) -> bool {
        self.writer_features.iter().flatten().any(|name| name == feature)
    }

    /// The action that gives it to a table.
    ///
    /// # Errors
    /// Never for a protocol of ours.
    pub(crate) fn action(&self) -> Result<Action> {
        let action = serde_json::to_value(self).and_then(serde_json::from_value);
        action.map_err(|error| EngineError::internal(format!("a protocol cannot be written: {error}")))
    }

    /// Refuses tables we would misread.
    ///
    /// # Errors
    /// `invalid-job`, code `delta-protocol`, naming the version or feature.
    pub fn check_read(&self, table: &str) -> Result<()> {
        if self.min_reader_version > 3 {
            return Err(refused(table, "read", &format!("reader version {}", self.min_reader_version)));
        }
        let unknown = self.reader_features.iter().flatten().find(|name| !READ.contains(&name.as_str()));
        unknown.map_or(Ok(()), |name| Err(refused(table, "read", &format!("feature '{name}'"))))
    }

    /// Refuses tables we would damage.
    ///
    /// # Errors
    /// `invalid-job`, code `delta-protocol`, naming the version or feature.
    pub fn check_write(&self, table: &str, schema: &SchemaRef) -> Result<()> {
        self.check_read(table)?;
        if self.min_writer_version > 7 {
            return Err(refused(table, "written", &format!("writer version {}", self.min_writer_version)));
        }
        for name in self.writer_features.iter().flatten().map(String::as_str) {
            if !READ.contains(&name) && !WRITE.contains(&name) {
                return Err(refused(table, "written", &format!("feature '{name}'")));
            }
        }
        used_feature(schema).map_or(Ok(()), |name| Err(refused(table, "written", &format!("feature '{name}'"))))
    }

    /// Whether the table forbids to clean up its log before a version that it names.
    pub(crate) fn protects_checkpoints(&self) -> bool {
        self.names(PROTECTION)
    }

    /// Whether the table's files are clustered.
    pub(crate) fn is_clustered(&self) -> bool {
        self.names(CLUSTERING)
    }

    /// Whether writers have to number rows.
    pub(crate) fn numbers_rows(&self, properties: &BTreeMap<String, String>) -> bool {
        self.names("rowTracking") && !is_true(properties, "delta.rowTrackingSuspended")
    }
}

/// A feature that the schema puts to use and that we cannot honour when writing.
fn used_feature(schema: &SchemaRef) -> Option<&'static str> {
    let marked = |key: &str, field: &FieldRef| field.metadata().contains_key(key);
    // A query may leave such columns out.
    let is_optional = |field: &FieldRef| field.name().starts_with('_');
    if schema.fields().iter().any(|field| marked(IDENTITY, field) && is_optional(field)) {
        return Some("identityColumns");
    }
    let is_filled_in = schema.fields().iter().any(|field| is_optional(field) && marked(DEFAULT, field));
    is_filled_in.then_some("allowColumnDefaults")
}

/// Whether writers have to compute the column for rows that leave it out.
pub(crate) fn is_computed(field: &Field) -> bool {
    [DEFAULT, GENERATED, IDENTITY].iter().any(|key| field.metadata().contains_key(*key))
}

fn has_wall_clock_times(schema: &SchemaRef) -> bool {
    contains_type(&DataType::Struct(schema.fields().clone()), &|kind| matches!(kind, DataType::Timestamp(_, None)))
}

fn has_constraints(properties: &BTreeMap<String, String>) -> bool {
    properties.keys().any(|key| key.starts_with(CONSTRAINT))
}

pub fn is_true(properties: &BTreeMap<String, String>, key: &str) -> bool {
    properties.get(key).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

fn refused(table: &str, verb: &str, what: &str) -> EngineError {
    EngineError::invalid(
        "delta-protocol",
        format!("table '{table}' cannot be {verb}: it needs Delta {what}, which this version does not support"),
    )
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::{Schema, TimeUnit};

    use super::*;

    fn named(reader: &[&str], writer: &[&str]) -> Protocol {
        let set = |names: &[&str]| Some(names.iter().map(|name| (*name).to_owned()).collect());
        Protocol {
            min_reader_version: 3,
            min_writer_version: 7,
            reader_features: set(reader),
            writer_features: set(writer),
        }
    }

    fn plain() -> SchemaRef {
        Arc::new(Schema::new(vec![Field::new("a", DataType::Int64, true)]))
    }

    #[test]
    fn unknown_reader_features_and_versions_are_refused_by_name() {
        let error = named(&["catalogManaged"], &["catalogManaged"]).check_read("s.t").unwrap_err();
        assert_eq!(error.code(), "delta-protocol");
        assert!(error.to_string().contains("catalogManaged") && error.to_string().contains("s.t"), "{error}");
        let newer = Protocol { min_reader_version: 4, min_writer_version: 8, ..Protocol::default() };
        assert!(newer.check_read("s.t").unwrap_err().to_string().contains("reader version 4"));
        named(&["deletionVectors", "columnMapping"], &["rowTracking"]).check_read("s.t").unwrap();
    }

    #[test]
    fn writer_features_are_refused_only_when_they_bind_us() {
        named(&[], &["appendOnly", "identityColumns", "rowTracking"]).check_write("t", &plain()).unwrap();
        let error = named(&[], &["clustering", "icebergCompatV3"]).check_write("t", &plain()).unwrap_err();
        assert!(error.to_string().contains("icebergCompatV3"));
        let legacy = Protocol { min_reader_version: 1, min_writer_version: 6, ..Protocol::default() };
        let marked = |name: &str, key: &str| -> SchemaRef {
            let field =
                Field::new(name, DataType::Int64, true).with_metadata([(key.to_owned(), "1".to_owned())].into());
            Arc::new(Schema::new(vec![field]))
        };
        for (name, key, refused) in [
            ("_a", IDENTITY, Some("identityColumns")),
            ("a", IDENTITY, None),
            ("_a", DEFAULT, Some("allowColumnDefaults")),
            ("a", DEFAULT, None),
            ("a", "delta.generationExpression", None),
        ] {
            let found = legacy.check_write("t", &marked(name, key)).err().map(|error| error.to_string());
            assert_eq!(found.is_some(), refused.is_some(), "{name} {key}");
            assert!(refused.is_none_or(|feature| found.unwrap_or_default().contains(feature)), "{name} {key}");
        }
    }

    #[test]
    fn a_new_table_asks_for_no_more_than_its_columns_need() {
        let none = BTreeMap::new();
        assert_eq!(Protocol::for_new(&plain(), &none).min_writer_version, 2);
        let ntz = Field::new("t", DataType::Timestamp(TimeUnit::Microsecond, None), true);
        let protocol = Protocol::for_new(&Arc::new(Schema::new(vec![ntz])), &none);
        assert_eq!(protocol.min_reader_version, 3);
        assert!(protocol.reader_features.is_some_and(|features| features.contains("timestampNtz")));
    }

    #[test]
    fn a_table_that_gets_a_wall_clock_time_keeps_what_its_versions_stand_for() {
        let ntz = Field::new("t", DataType::Timestamp(TimeUnit::Microsecond, None), true);
        let ntz: SchemaRef = Arc::new(Schema::new(vec![ntz]));
        let versions =
            |reader, writer| Protocol { min_reader_version: reader, min_writer_version: writer, ..Protocol::default() };
        let none = BTreeMap::new();
        assert_eq!(versions(1, 2).grown_for(&plain(), &none), None);
        let oldest = ["appendOnly", "invariants"];
        for (before, reader, writer) in [
            (versions(1, 2), vec!["timestampNtz"], [&oldest[..], &["timestampNtz"]].concat()),
            (
                versions(2, 5),
                vec!["columnMapping", "timestampNtz"],
                [
                    &oldest[..],
                    &["changeDataFeed", "checkConstraints", "columnMapping", "generatedColumns", "timestampNtz"],
                ]
                .concat(),
            ),
            (
                named(&["deletionVectors"], &["deletionVectors", "rowTracking"]),
                vec!["deletionVectors", "timestampNtz"],
                vec!["deletionVectors", "rowTracking", "timestampNtz"],
            ),
        ] {
            let grown = before.grown_for(&ntz, &none).unwrap();
            assert_eq!(grown, named(&reader, &writer), "{before:?}");
            assert_eq!(grown.grown_for(&ntz, &none), None);
            grown.check_write("t", &ntz).unwrap();
        }
    }

    #[test]
    fn a_table_gets_the_features_that_its_new_properties_need() {
        let with = |key: &str, value: &str| BTreeMap::from([(key.to_owned(), value.to_owned())]);
        let (feed, vectors) = (with("delta.enableChangeDataFeed", "true"), with("delta.enableDeletionVectors", "true"));
        let constraint = with("delta.constraints.positive", "a > 0");
        let versions =
            |reader, writer| Protocol { min_reader_version: reader, min_writer_version: writer, ..Protocol::default() };
        // Readers need to know nothing new.
        let grown = versions(1, 2).grown_for(&plain(), &feed).unwrap();
        let writer_features = named(&[], &["appendOnly", "changeDataFeed", "invariants"]).writer_features;
        assert_eq!(grown, Protocol { writer_features, ..versions(1, 7) });
        assert_eq!(grown.grown_for(&plain(), &feed), None);
        assert_eq!(versions(1, 4).grown_for(&plain(), &feed), None);
        assert_eq!(versions(1, 3).grown_for(&plain(), &constraint), None);
        let grown = named(&[], &["appendOnly"]).grown_for(&plain(), &constraint).unwrap();
        assert_eq!(grown, named(&[], &["appendOnly", "checkConstraints"]));
        let grown = versions(1, 2).grown_for(&plain(), &vectors).unwrap();
        assert_eq!(grown, named(&["deletionVectors"], &["appendOnly", "deletionVectors", "invariants"]));
        grown.check_write("t", &plain()).unwrap();
        let grown = versions(1, 2).grown_for(&plain(), &with("delta.checkpointPolicy", "v2")).unwrap();
        assert_eq!(grown, named(&["v2Checkpoint"], &["appendOnly", "invariants", "v2Checkpoint"]));
        assert_eq!(versions(1, 2).grown_for(&plain(), &with("delta.checkpointPolicy", "classic")), None);
    }

    #[test]
    fn a_table_gets_the_feature_of_wider_types_with_its_property() {
        let wider = BTreeMap::from([(widening::ENABLED.to_owned(), "true".to_owned())]);
        let new = Protocol::for_new(&plain(), &wider);
        assert!(
            [&new.reader_features, &new.writer_features]
                .iter()
                .all(|names| { names.iter().flatten().any(|name| name == TYPE_WIDENING) })
        );
        let grown = named(&[], &["appendOnly"]).grown_for(&plain(), &wider).unwrap();
        assert_eq!(grown, named(&[TYPE_WIDENING], &["appendOnly", TYPE_WIDENING]));
        assert_eq!(grown.grown_for(&plain(), &wider), None);
        let preview = "typeWidening-preview";
        assert_eq!(named(&[preview], &[preview]).grown_for(&plain(), &wider), None);
    }
}
