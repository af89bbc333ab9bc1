//! What records of a topic hold, as columns. Pure.
//!
//! Rooms: `json` and `avro` (values that are rows), `debezium` (values that say how a row was changed).
//! Never here: the brokers, the registry, positions.

pub(crate) mod avro;
mod debezium;
mod json;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use lake_engine_base::malformed::Reading;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_files::schema::{check_names, column_of, declared, readable, with_rescued};
use lake_engine_files::text::TextPlan;
use lake_engine_files::union::union;
use lake_job::{BinariesIn, KafkaFormat, KafkaSource, ParseMode, RESCUED};
use serde::{Deserialize, Serialize};

pub(crate) use self::debezium::offset_of;
use super::order::Stamp;
use super::record::Record;

/// How the values of a topic become columns.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Values {
    source: KafkaSource,
    /// Those that the values have.
    columns: Schema,
    /// Ids of the schemas that the samples had. They alone decide about the columns, so that all tasks have the same.
    sampled: BTreeSet<i32>,
    /// Schemas of the registry, by their ids; `None` where it has none.
    schemas: BTreeMap<i32, Option<String>>,
    /// The position of Debezium's snapshot that the partition begins with which is being read.
    #[serde(skip)]
    first_snapshot: Option<i64>,
}

impl Values {
    /// From what the job says of a topic; `samples` are some of its records, which have the columns where none are declared.
    /// Those of Avro are known when [`Self::learn`] has got all of [`Self::unknown_schemas`] of the samples.
    ///
    /// # Errors
    /// `invalid-job` (code `source-schema`) when the columns are not declared and the samples do not have them.
    pub(super) fn new(source: &KafkaSource, samples: &[Record]) -> Result<Self> {
        let sampled = schema_ids(source.format, samples);
        let columns = match (&source.schema, source.format) {
            (Some(columns), _) => declared(columns)?,
            (None, _) if samples.iter().all(|record| record.value.is_none()) => {
                return Err(no_columns(source, "it has no records yet"));
            }
            (None, KafkaFormat::Json) => json::columns(samples)?,
            (None, _) if !sampled.is_empty() => Schema::empty(),
            (None, KafkaFormat::Debezium) => debezium::columns(samples)?
                .ok_or_else(|| no_columns(source, "its records come without schemas (schemas.enable = false)"))?,
            (None, KafkaFormat::Avro) => {
                return Err(no_columns(source, "its records do not begin with the id of a schema in a registry"));
            }
            (None, KafkaFormat::Binary | KafkaFormat::Text) => {
                return Err(EngineError::internal("bytes and text have no columns of their own"));
            }
        };
        let values = Self { source: source.clone(), columns, sampled, schemas: BTreeMap::new(), first_snapshot: None };
        values.check()?;
        Ok(values)
    }

    /// Whether the job declares bytes from Debezium, and not how they are written.
    pub(super) fn has_unknown_binaries(&self) -> bool {
        let KafkaSource { format, binaries, schema, .. } = &self.source;
        *format == KafkaFormat::Debezium && binaries.is_none() && schema.is_some() && !self.binary_columns().is_empty()
    }

    /// Goes by samples of the whole topic: one of the few values of a round may look like hex by chance.
    pub(super) fn infer_binaries(&mut self, samples: &[Record]) -> Option<BinariesIn> {
        let found = debezium::infer_binaries(&self.binary_columns(), samples);
        // Without a setting, values are read as Base64 and still refused when they are certainly hex.
        self.source.binaries = found.filter(|found| *found == BinariesIn::Hex);
        found
    }

    fn binary_columns(&self) -> Vec<&str> {
        let is_binary = |field: &&FieldRef| matches!(field.data_type(), DataType::Binary | DataType::BinaryView);
        self.columns.fields().iter().filter(is_binary).map(|field| field.name().as_str()).collect()
    }

    /// The columns of [`Self::read`].
    pub(super) fn schema(&self) -> SchemaRef {
        let mut fields: Vec<FieldRef> = self.columns.fields().iter().cloned().collect();
        if self.source.format == KafkaFormat::Debezium {
            fields.extend(debezium::about_changes());
        }
        if self.source.mode == ParseMode::Permissive {
            fields.push(Arc::new(Field::new(RESCUED, DataType::Utf8View, true)));
        }
        Arc::new(Schema::new(fields))
    }

    /// Ids of the schemas that [`Self::learn`] needs before these records can be read.
    pub(super) fn unknown_schemas(&self, records: &[Record]) -> Vec<i32> {
        let ids = schema_ids(self.source.format, records);
        ids.into_iter().filter(|id| !self.schemas.contains_key(id)).collect()
    }

    /// Takes the schema that the registry has under this id, as its own JSON.
    ///
    /// # Errors
    /// `invalid-job` for a schema without columns that can be read (code `source-schema`), or with one that does not go with
    /// those of the other samples (code `schema-conflict`).
    pub(super) fn learn(&mut self, id: i32, json: &str) -> Result<()> {
        if self.source.schema.is_none() && self.sampled.contains(&id) {
            let found = match self.source.format {
                KafkaFormat::Debezium => debezium::columns_of_avro(id, json)?,
                _ => avro::columns(id, json)?,
            };
            let name = format!("schema {id}");
            self.columns = union([("the other schemas", &self.columns), (name.as_str(), &found)].into_iter())?;
            self.check()?;
        }
        self.schemas.insert(id, Some(json.to_owned()));
        Ok(())
    }

    /// Notes that the registry has no schema under this id: records that begin with it are malformed.
    pub(super) fn learn_none(&mut self, id: i32) {
        self.schemas.insert(id, None);
    }

    /// The position in the database's log of the snapshot that this record is a row of, where Debezium has written it
    /// and changes are ordered by such positions.
    ///
    /// # Errors
    /// `internal` when its schema was not learnt.
    pub(super) fn snapshot_of(&self, record: &Record) -> Result<Option<i64>> {
        let has_positions = self.source.format == KafkaFormat::Debezium && !self.source.order_by_offset;
        match Valued::of(record) {
            Some(valued) if has_positions => debezium::snapshot_of(self, valued),
            _ => Ok(None),
        }
    }

    /// Takes the position of the snapshot that the partition of the next records begins with. Its rows are older than all
    /// changes. Those of a later snapshot keep their position, because they are newer than the changes before them.
    pub(super) fn begin_with(&mut self, snapshot: Option<i64>) {
        self.first_snapshot = snapshot;
    }

    /// The rows of these records, which `reading` counts. A record without a value has none. The stamps of changes are
    /// appended to `stamps`.
    ///
    /// # Errors
    /// `data-quality` (code `bad-record`) for one that cannot be read, where the source does not bear it; `internal` when its
    /// schema was not learnt.
    pub(super) fn read(
        &self,
        records: &[Record],
        reading: &Arc<Reading>,
        stamps: &mut Vec<Stamp>,
    ) -> Result<RecordBatch> {
        let output = self.schema();
        let valued: Vec<Valued<'_>> = records.iter().filter_map(Valued::of).collect();
        if valued.is_empty() {
            return Ok(RecordBatch::new_empty(output));
        }
        let all: Vec<usize> = (0..output.fields().len()).collect();
        let mut plan = TextPlan::new(&output, self.source.mode, &all, valued.len())?;
        plan.reading = reading.clone();
        match self.source.format {
            KafkaFormat::Json => json::read(self, plan, &valued),
            KafkaFormat::Avro => avro::read(self, &plan, &valued),
            KafkaFormat::Debezium => debezium::read(self, &plan, &valued, stamps),
            KafkaFormat::Binary | KafkaFormat::Text => {
                Err(EngineError::internal("bytes and text are read without columns of their own"))
            }
        }
    }

    /// The stamps of these records of Debezium.
    ///
    /// # Errors
    /// `internal` when a schema was not learnt.
    pub(super) fn stamps(&self, records: &[Record]) -> Result<Vec<Stamp>> {
        debezium::stamps(self, &records.iter().filter_map(Valued::of).collect::<Vec<_>>())
    }

    /// The same without the columns that `known` does not have: records with them are malformed then, and kept as text. `None`
    /// when nothing is to be left out, or records are not kept so.
    pub(super) fn within(&self, known: &Schema) -> Option<Self> {
        if self.source.mode != ParseMode::Permissive || self.is_declared() {
            return None;
        }
        let is_known = |name: &str| known.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
        let fields = self.columns.fields();
        let kept: Vec<FieldRef> = fields.iter().filter(|field| is_known(field.name())).cloned().collect();
        let is_part = !kept.is_empty() && kept.len() < fields.len();
        is_part.then(|| Self { columns: Schema::new(kept), ..self.clone() })
    }

    /// The same with the columns that only `table` has, unless the job declares them: not each record has all members, and those
    /// that were looked at may lack some. Names that begin with `_` are not those of values.
    #[must_use]
    pub(super) fn also(&self, table: &Schema) -> Self {
        let is_missing = |field: &&FieldRef| {
            // Changes have no values with members.
            let is_readable = self.source.format != KafkaFormat::Debezium
                || !matches!(field.data_type(), DataType::Struct(_) | DataType::Map(..));
            is_readable && !field.name().starts_with('_') && column_of(&self.columns, field.name()).is_none()
        };
        let mut fields: Vec<FieldRef> = self.columns.fields().iter().cloned().collect();
        if !self.is_declared() {
            if self.source.format == KafkaFormat::Debezium {
                // Release 0.1.0 has stored structured dates and timestamps as their JSON, and such a table goes on so.
                for field in fields.iter_mut().filter(|field| field.data_type().is_temporal()) {
                    let stored = table.field_with_name(field.name()).map(Field::data_type);
                    if matches!(stored, Ok(DataType::Utf8 | DataType::Utf8View)) {
                        *field = Arc::new(Field::new(field.name(), DataType::Utf8, true));
                    }
                }
            }
            let missing = table.fields().iter().filter(is_missing);
            fields.extend(missing.map(|field| Arc::new(Field::new(field.name(), readable(field.data_type()), true))));
        }
        Self { columns: Schema::new(fields), ..self.clone() }
    }

    /// Refuses columns that would have one name.
    fn check(&self) -> Result<()> {
        if self.source.mode == ParseMode::Permissive {
            with_rescued(&self.columns)?;
        }
        let place = format!("topic '{}'", self.source.topic);
        check_names(self.schema().fields().iter().map(|field| field.name().as_str()), &place)
    }

    fn schema_of(&self, id: i32) -> Option<&str> {
        self.schemas.get(&id)?.as_deref()
    }

    /// Whether a column that is not known may be left out.
    fn is_declared(&self) -> bool {
        self.source.schema.is_some()
    }

    /// What `_rescued` has for a malformed record with this text.
    fn rescued(&self, valued: &Valued<'_>, text: &str) -> String {
        if !self.source.rescue_offsets {
            return text.to_owned();
        }
        let (partition, offset) = (valued.record.partition, valued.record.offset);
        format!(r#"{{"partition":{partition},"offset":{offset},"value":{}}}"#, serde_json::Value::from(text))
    }

    fn place(&self, record: Option<&Valued<'_>>) -> String {
        let Some(Valued { record, .. }) = record else { return format!("topic '{}'", self.source.topic) };
        format!("topic '{}' partition {} offset {}", self.source.topic, record.partition, record.offset)
    }
}

/// A record that has a value.
#[derive(Debug, Clone, Copy)]
struct Valued<'a> {
    record: &'a Record,
    value: &'a [u8],
}

impl<'a> Valued<'a> {
    fn of(record: &'a Record) -> Option<Self> {
        Some(Self { record, value: record.value.as_deref()? })
    }
}

fn schema_ids(format: KafkaFormat, records: &[Record]) -> BTreeSet<i32> {
    let values = records.iter().filter_map(|record| record.value.as_deref());
    match format {
        KafkaFormat::Avro => values.filter_map(avro::schema_id).collect(),
        KafkaFormat::Debezium => values.filter_map(debezium::avro_id).collect(),
        KafkaFormat::Json | KafkaFormat::Binary | KafkaFormat::Text => BTreeSet::new(),
    }
}

/// What is wrong with a record that has one more column than the step reads.
fn unplanned(name: &str) -> String {
    format!("the step does not read a column '{name}'; run the job again if it is new, or declare the schema")
}

fn no_columns(source: &KafkaSource, why: &str) -> EngineError {
    let message = format!("the columns of topic '{}' are not known, because {why}: declare 'schema'", source.topic);
    EngineError::invalid(ErrorCode::SourceSchema, message)
}

#[cfg(test)]
mod tests;
