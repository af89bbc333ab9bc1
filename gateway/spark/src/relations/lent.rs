//! What a client sends or names for a data frame, as tables that are lent to its query: rows, files, tables of databases. Pure.

use bytes::Bytes;
use lake_engine_delta::COLUMN_METADATA;
use lake_proto::Fault;
use lake_spark_proto::read::{DataSource, NamedTable};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{ChunkedCachedLocalRelation, LocalRelation, Relation};

use super::{Writer, named, streamed};
use crate::columns::{described_with_metadata, plain_columns, unreadable};
use crate::databases::Database;
use crate::depth::Depth;
use crate::files::{Reading, path_option};
use crate::names::{Column, Items};
use crate::part::{Lendable, Part};
use crate::problem::unsupported;
use crate::rows::Rows;
use crate::stream_limits::source_refusal;
use crate::tables::by_path;
use crate::words::name;

/// Under which clients keep what they send in pieces.
const CACHE: &str = "cache/";

impl Writer<'_> {
    /// The rows of a data frame that are all from the client.
    pub(super) fn sent_in(&self, relation: Option<&Bytes>, depth: Depth) -> Result<Option<Rows>, Fault> {
        let Some(relation) = relation else { return Ok(None) };
        match depth.open::<Relation>(relation)?.0.rel_type {
            Some(RelType::LocalRelation(rows)) => self.local(&rows).map(Some),
            Some(RelType::ChunkedCachedLocalRelation(rows)) => self.cached(&rows).map(Some),
            _ => Ok(None),
        }
    }

    pub(super) fn lend(&mut self, mut rows: Rows) -> Part {
        let mut part = Part::new(format!("SELECT * FROM public.{}", self.next_table()));
        let mut items = Items::default();
        for field in rows.columns.fields() {
            let metadata = field.metadata().get(COLUMN_METADATA).cloned();
            items.add(&name(field.name()), Column { metadata, ..Column::new(field.name()) });
        }
        if items.columns.iter().any(|column| column.metadata.is_some()) {
            // The engine compares the metadata of fields, for example between the sides of a union.
            rows = rows.clone().with_columns(plain_columns(&rows.columns)).unwrap_or(rows);
        }
        // Columns with the same name are the engine's to refuse.
        part.columns = items.are_as_named().then_some(items.columns);
        let table = self.next_table();
        self.lent.push((table, Lendable::Rows(rows)));
        part
    }

    /// `spark.read`: a Delta table by its path, a table of a database, or files.
    pub(super) fn opened(&mut self, source: &DataSource) -> Result<Part, Fault> {
        let format = self.format(source.format.as_deref());
        let paths: Vec<String> = source
            .paths
            .iter()
            .cloned()
            .chain(path_option(&source.options).filter(|_| source.paths.is_empty()))
            .collect();
        match (format.as_str(), paths.as_slice()) {
            ("jdbc", _) => {
                let table = self.next_table();
                self.lent.push((table.clone(), Lendable::Database(Box::new(Database::of(source)?))));
                Ok(Part::new(format!("SELECT * FROM public.{table}")))
            }
            (_, []) => {
                let what = format!("spark.read.load() without a path, in the format '{format}',");
                Err(unsupported(&what, "name a path, or a table with spark.table(…)"))
            }
            ("delta", [path]) => {
                named(&NamedTable { unparsed_identifier: by_path(path), options: source.options.clone() })
            }
            ("delta", _) => Err(unsupported("spark.read of several Delta tables", "unite them, with union()")),
            (_, paths) => {
                let mut reading = Reading::new(&format, paths, source)?;
                reading.plan_id = self.plan;
                let part = self.lend_files(reading);
                // Only among known columns is `_metadata` seen to be none of the files' own.
                self.with_known_columns(part)
            }
        }
    }

    /// `spark.readStream`: what is new in a Delta table or a folder.
    pub(super) fn new_in(&mut self, source: &DataSource) -> Result<Part, Fault> {
        let format = source.format.as_deref().unwrap_or_default().to_lowercase();
        match (format.as_str(), source.paths.as_slice()) {
            ("" | "delta", [path]) => {
                streamed(&NamedTable { unparsed_identifier: by_path(path), options: source.options.clone() })
            }
            (_, [_]) => {
                let mut reading = Reading::new(&format, &source.paths, source)?;
                reading.is_incremental = true;
                Ok(self.lend_files(reading))
            }
            _ => Err(source_refusal(&format)),
        }
    }

    /// The format that a reader or writer names, or else that of the session, in lower case.
    pub(crate) fn format(&self, named: Option<&str>) -> String {
        named.filter(|name| !name.is_empty()).unwrap_or(&self.known.default_format).to_lowercase()
    }

    fn lend_files(&mut self, reading: Reading) -> Part {
        let table = self.next_table();
        self.lent.push((table.clone(), Lendable::Files(Box::new(reading))));
        Part::new(format!("SELECT * FROM public.{table}"))
    }

    pub(super) fn next_table(&self) -> String {
        format!("lent_{}_{}", self.known.id, self.lent.len())
    }

    /// The rows in a message.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-data`) for rows that cannot be read.
    pub(crate) fn local(&self, relation: &LocalRelation) -> Result<Rows, Fault> {
        let columns = relation.schema.as_deref().filter(|text| !text.is_empty());
        let columns = columns.map(|text| described_with_metadata(text, self.zone)).transpose()?;
        match (relation.data.clone(), columns) {
            (Some(data), Some(columns)) => Rows::decoded(data)?.with_columns(columns),
            (Some(data), None) => Rows::decoded(data),
            (None, Some(columns)) => Ok(Rows { columns, batches: Vec::new() }),
            (None, None) => Ok(Rows::none()),
        }
    }

    /// The rows that a client has sent in pieces.
    pub(super) fn cached(&self, relation: &ChunkedCachedLocalRelation) -> Result<Rows, Fault> {
        let piece = |hash: &String| {
            let found = self.kept.get(&format!("{CACHE}{hash}")).cloned();
            found.ok_or_else(|| unreadable(format!("the rows {hash} are not here any more: make the data frame again")))
        };
        let schema = relation.schema_hash.as_ref().map(piece).transpose()?;
        let schema = schema.map(|text| String::from_utf8_lossy(&text).into_owned());
        let mut all: Option<Rows> = None;
        for hash in &relation.data_hashes {
            let part = self.local(&LocalRelation { data: Some(piece(hash)?), schema: schema.clone() })?;
            match &mut all {
                Some(all) => all.batches.extend(part.batches),
                None => all = Some(part),
            }
        }
        all.map_or_else(|| self.local(&LocalRelation { data: None, schema }), Ok)
    }
}
