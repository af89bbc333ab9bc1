//! Topics as inputs: tasks read the records behind what the step's table has. Edge.

use std::sync::Arc;

use datafusion::catalog::TableProvider;
use lake_engine_base::Result;
use lake_engine_connectors::source::stream::{self, NewRecords};
use lake_engine_connectors::source::{Opened, Shown};
use lake_engine_kafka::KafkaProvider;
use lake_job::{ColumnType, KafkaFormat, KafkaSource, Source, Table, TableInput, change};

use super::kept::taken;
use super::streams::Opening;
use super::{Needed, Pinned};

impl Opening<'_> {
    /// The records that the step has not read.
    pub(super) async fn records(&self, source: &Source, topic: &KafkaSource, pinned: &mut Pinned) -> Result<Opened> {
        if self.needed == Needed::Columns {
            let rows = Box::pin(stream::no_records(topic, &source.name, self.stores)).await?;
            return Ok(self.fitted(rows, "planned".to_owned()));
        }
        let time_zone = self.pipeline.time_zone.as_deref();
        let found = stream::new_records(topic, &source.name, self.stores, &self.reader, time_zone);
        let NewRecords { rows, position, cursor, offsets } = Box::pin(found).await?;
        pinned.idle += usize::from(cursor.is_none());
        pinned.cursors.extend(cursor);
        let rows = if is_ordered_by_position(self.table, topic) { rows.ordered_by_position() } else { rows };
        let mut opened = self.fitted(rows, position);
        opened.shown.read.records = Some(offsets);
        opened.shown.warnings.extend(binaries_warning(topic));
        Ok(opened)
    }

    /// The records with the columns that the step's table takes of them.
    fn fitted(&self, rows: KafkaProvider, position: String) -> Opened {
        let is_whole = matches!(self.table.input, TableInput::From(_)) && !self.table.mode.adds_columns();
        let rows = match self.reader.table.filter(|_| is_whole) {
            Some(table) => rows.also(table.schema()),
            None => rows,
        };
        let rows = if fills(self.table) { rows.filled() } else { rows };
        let (rows, note) = match taken(self.table, self.reader.table, &rows.schema()) {
            Some(known) => rows.within(&known),
            None => (rows, None),
        };
        let shown = Shown { notes: note.into_iter().collect(), ..Shown::default() };
        Opened { provider: Arc::new(rows), position, shown }
    }
}

/// Short values in hex are valid Base64 too, so only the job can say which they are.
fn binaries_warning(topic: &KafkaSource) -> Option<String> {
    if topic.format != KafkaFormat::Debezium || topic.binaries.is_some() {
        return None;
    }
    let column = topic.schema.as_ref()?.iter().find(|column| column.data_type == ColumnType::Binary)?;
    Some(format!(
        "column '{}' is read as Base64 where records have no schema, or as hex if all samples look so: set \
         'binaries' to \"base64\" or \"hex\"",
        column.name
    ))
}

/// Whether positions in the database's log decide which change of a key wins.
fn is_ordered_by_position(table: &Table, topic: &KafkaSource) -> bool {
    let first = table.mode.keyed().and_then(|keyed| keyed.sequence_by.first());
    let has_positions = topic.format == KafkaFormat::Debezium && !topic.order_by_offset;
    has_positions && first.is_some_and(|column| column.eq_ignore_ascii_case(change::SEQUENCE))
}

/// Whether the step puts in values that changes leave out. It does so when it compares them with the rows that are there, so
/// neither a query nor a check may look at them before.
fn fills(table: &Table) -> bool {
    let takes_all = matches!(table.input, TableInput::From(_)) && table.mode.keyed().is_some();
    takes_all && table.expectations.is_empty() && table.contract.is_empty()
}
