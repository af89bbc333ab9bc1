//! Every version of a row is kept, with the time in which it held. Pure.
//!
//! What the versions of a key are is in `delta/keyed`. How rows come there and into the table is in `keyed`.

use arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use chrono::{DateTime, Utc};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, ident, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_engine_keyed::decision::{self, Outcome};
use lake_engine_keyed::scd2;
use lake_job::{Evolution, Late, Missing, Table};

use super::keyed::{Rule, column};

const FROM: &str = "valid_from";
const TO: &str = "valid_to";

/// The rule of a table that keeps all versions.
pub(super) struct Scd2<'a> {
    pub(super) table: &'a Table,
    pub(super) scd2: &'a lake_job::Scd2,
}

impl Rule for Scd2<'_> {
    type Plan = scd2::Plan;
    const VERB: &'static str = "adds versions to";
    const ADDED: &'static [&'static str] = &[FROM, TO];
    const IDENTITY: &'static [&'static str] = &[FROM];
    const REMEMBERED: &'static [Outcome] = &[Outcome::UnmatchedDelete, Outcome::Remembered];
    const EMPTY: (&'static str, &'static str) = ("end all versions of", "look whether its source was complete");

    fn missing(&self) -> Missing {
        self.scd2.missing
    }

    fn added(&self, query: &Schema) -> Vec<Field> {
        let kind = self.time(query);
        Self::ADDED.iter().map(|name| Field::new(*name, kind.clone(), true)).collect()
    }

    fn check(&self, table: &Schema) -> Result<()> {
        let kind = self.time(table);
        if kind.is_floating() {
            let message = format!(
                "the first column of 'sequence_by' is of type {}: it gives the time of versions, so expected whole numbers, \
                 decimals, texts, dates or times",
                sql_type(&kind)
            );
            return Err(EngineError::invalid("merge-column", message));
        }
        for name in Self::ADDED {
            let found = table.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name));
            let found = found.map(|field| field.data_type());
            if found != Some(&kind) {
                let found = found.map_or_else(|| "none".to_owned(), |found| format!("one of type {}", sql_type(found)));
                let message = format!(
                    "mode = \"scd2\" needs the column {name} of type {} in table {}, which has {found}: add it, or write \
                     into another table",
                    sql_type(&kind),
                    self.table.name
                );
                return Err(EngineError::invalid("scd2-columns", message));
            }
        }
        if self.scd2.missing == Missing::Close && !kind.is_temporal() {
            let message = format!(
                "missing = \"close\" ends versions at the time of the run, and the first column of 'sequence_by' is of type \
                 {}: expected a date or a time",
                sql_type(&kind)
            );
            return Err(EngineError::invalid("merge-column", message));
        }
        for name in self.scd2.track.iter().flatten() {
            column(table, "track", name, &self.table.name)?;
        }
        Ok(())
    }

    fn value(&self, column: &str, sequence: &[String], moment: DateTime<Utc>) -> Option<Expr> {
        let time = || match sequence.first() {
            Some(name) => ident(name.clone()),
            None => lit(ScalarValue::TimestampMicrosecond(Some(moment.timestamp_micros()), Some("UTC".into()))),
        };
        column.eq_ignore_ascii_case(FROM).then(time)
    }

    fn plan(
        &self,
        common: decision::Plan,
        table: &Schema,
        known: Option<&Snapshot>,
        moment: DateTime<Utc>,
    ) -> Result<scd2::Plan> {
        let position = |name: &str| table.fields().iter().position(|field| field.name().eq_ignore_ascii_case(name));
        let added = |name| position(name).ok_or_else(|| EngineError::internal(format!("there is no column {name}")));
        let (from, to) = (added(FROM)?, added(TO)?);
        let has_rows_again = !self.scd2.keyed.sequence_by.is_empty() && self.table.streams.reads.is_empty();
        // Such an input has the rows without the column, too. The next run would make the versions from them all the same.
        let is_rebuilt = has_rows_again && self.scd2.late == Late::Rebuild;
        let is_fresh = |column: &usize| {
            let field = table.fields().get(*column).filter(|_| !is_rebuilt);
            known.zip(field).is_some_and(|(known, field)| !known.has_had(field.name()))
        };
        // A table is made with the times as its last columns, and gets new ones behind them.
        let has_later = has_rows_again && !is_rebuilt && self.table.evolve == Evolution::AddColumns;
        let is_later = |column: &usize| has_later && *column > from.max(to) && !is_fresh(column);
        // A column that comes or goes makes no version.
        let tracked: Vec<usize> = match &self.scd2.track {
            Some(names) => {
                names.iter().filter_map(|name| position(name)).filter(|column| !common.kept.contains(column)).collect()
            }
            None => {
                let is_known = |column: &usize| common.keys.contains(column) || common.sequence.contains(column);
                common.compared.iter().copied().filter(|column| !is_known(column)).collect()
            }
        };
        Ok(scd2::Plan {
            from,
            to,
            tracked: tracked.into_iter().filter(|column| !is_fresh(column)).collect(),
            fresh: common.compared.iter().copied().filter(is_fresh).collect(),
            later: common.compared.iter().copied().filter(is_later).collect(),
            late: self.scd2.late,
            moment: moment.timestamp_micros(),
            common,
        })
    }
}

impl Scd2<'_> {
    /// The type of times: that of the first column of `sequence_by`, for rows with these columns.
    fn time(&self, columns: &Schema) -> DataType {
        let first = self.scd2.keyed.sequence_by.first();
        let is_first = |name: &str| first.is_some_and(|first| first.eq_ignore_ascii_case(name));
        let field = columns.fields().iter().find(|field| is_first(field.name()));
        field.map_or_else(
            || DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
            |field| field.data_type().clone(),
        )
    }
}
