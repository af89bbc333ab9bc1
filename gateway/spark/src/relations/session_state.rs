//! Where a data frame meets the state of its session: cached data frames, variables, and what settings would change. Pure.

use std::collections::BTreeSet;

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::read::ReadType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{Read, Relation, Sql};

use super::Writer;
use super::chance::is_sorted;
use crate::client::FrameKey;
use crate::depth::Depth;
use crate::expressions::{PARTITION_ID, ROW_ID, ROW_ID_COLUMN};
use crate::names::{Column, same};
use crate::part::{Lendable, Part, Query};
use crate::settings::{PATH_WITHOUT_FORMAT, PATH_WITHOUT_SCHEME, READS_PARTITION_ID, REPARTITION, SPELLING};
use crate::statement::parts;

/// How the names of cached queries begin.
pub(super) const CACHED: &str = "lake_cached_";

/// What it means to cache a data frame.
pub(crate) enum FrameDefinition {
    /// Nothing: its rows are in its message.
    Constant,
    /// To cache the table or view with this name.
    Table(Vec<String>),
    /// To cache `query` as `name`, which `part` reads. `paths` are those of its readers.
    Query { name: String, query: Box<Query>, part: Part, paths: BTreeSet<String> },
}

/// # Errors
/// As [`Writer::written`].
pub(crate) fn define_frame(mut writer: Writer<'_>, relation: Option<&Bytes>) -> Result<FrameDefinition, Fault> {
    let Some(bytes) = relation else { return Ok(FrameDefinition::Constant) };
    match Depth::default().open::<Relation>(bytes)?.0.rel_type {
        Some(RelType::LocalRelation(_) | RelType::Range(_)) => return Ok(FrameDefinition::Constant),
        Some(RelType::Read(Read { read_type: Some(ReadType::NamedTable(table)), .. })) if table.options.is_empty() => {
            if let Some(parts) = parts(&table.unparsed_identifier) {
                return Ok(FrameDefinition::Table(parts));
            }
        }
        _ => {}
    }
    let mut part = writer.known_part(relation, Depth::default())?;
    let name = format!("{CACHED}{}", writer.known.id);
    let scan = if is_sorted(&part.text) {
        // Later steps know of an order only by a sort.
        let numbered = format!("SELECT *, {ROW_ID} AS {ROW_ID_COLUMN} FROM public.{name}");
        format!("SELECT * EXCEPT ({ROW_ID_COLUMN}) FROM ({numbered} ORDER BY {ROW_ID_COLUMN}) AS t")
    } else {
        format!("SELECT * FROM public.{name}")
    };
    let (text, paths) = (std::mem::replace(&mut part.text, scan), writer.known.paths.clone());
    Ok(FrameDefinition::Query { name, query: Box::new(writer.query(text)), part, paths })
}

impl Writer<'_> {
    /// What reads the rows of a data frame, if it is cached.
    pub(super) fn cached_part(&mut self, key: FrameKey) -> Option<Part> {
        let frame = self.known.cached.get(&key)?.clone();
        self.known.paths.extend(frame.paths.iter().cloned());
        self.observed.extend(frame.observed.iter().cloned());
        let (table, part) = (self.next_table(), frame.part.clone());
        self.lent.push((table, Lendable::Cached(frame)));
        Some(part)
    }

    pub(crate) fn is_cached(&self, key: FrameKey) -> bool {
        self.known.cached.contains_key(&key)
    }

    /// The query with the values of `${…}`.
    ///
    /// # Errors
    /// As [`crate::settings::Variables::substitute`].
    pub(crate) fn substitute(&self, query: &Sql) -> Result<Sql, Fault> {
        Ok(Sql { query: self.known.variables.substitute(&query.query)?, ..query.clone() })
    }

    pub(super) fn note_read(&mut self, read: &Read) {
        let Some(ReadType::DataSource(source)) = &read.read_type else { return };
        self.note_source("read", source.format.as_deref(), &source.paths);
        // A stream is read by a job, which knows no settings.
        if read.is_streaming {
            self.known.triggers.extend(source.options.keys().map(|option| format!("option:{}", option.to_lowercase())));
        }
        self.known.paths.extend(source.options.get("path").cloned());
        self.known.paths.extend(source.paths.iter().cloned());
    }

    /// Notes a `spark_partition_id()`, and whether the program has asked for several partitions before it.
    pub(super) fn note_partitions(&mut self, kind: &RelType, part: &Part) {
        let has_several = match kind {
            RelType::Repartition(rows) => rows.shuffle == Some(true) && rows.num_partitions > 1,
            RelType::RepartitionByExpression(rows) => rows.num_partitions != Some(1),
            RelType::Range(range) => range.num_partitions > Some(1),
            _ => false,
        };
        if part.text.contains(PARTITION_ID) {
            self.known.triggers.insert(READS_PARTITION_ID.to_owned());
        } else if has_several {
            self.known.triggers.insert(REPARTITION.to_owned());
        }
    }

    /// `direction` is `read` or `write`.
    pub(crate) fn note_source(&mut self, direction: &str, format: Option<&str>, paths: &[String]) {
        self.known.triggers.insert(format!("{direction}:{}", format.unwrap_or_default().to_lowercase()));
        if !paths.is_empty() && format.is_none_or(str::is_empty) {
            self.known.triggers.insert(PATH_WITHOUT_FORMAT.to_owned());
        }
        if paths.iter().any(|path| !path.contains(":/")) {
            self.known.triggers.insert(PATH_WITHOUT_SCHEME.to_owned());
        }
    }

    /// Notes when a name means one of these columns only because case does not count.
    pub(crate) fn note_spelling<'c>(&mut self, name: &str, columns: impl IntoIterator<Item = &'c Column>) {
        if columns.into_iter().any(|column| column.name != name && same(&column.name, name)) {
            self.known.triggers.insert(SPELLING.to_owned());
        }
    }
}
