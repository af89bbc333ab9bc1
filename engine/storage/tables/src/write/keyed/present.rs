//! Rows of an input that are not good enough for their table, and say all the same that their keys are there. Edge.
//!
//! Expectations take them out, so the table has no news of these keys: it keeps the rows that it has.

use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, ident, lit};
use datafusion::prelude::{DataFrame, JoinType};
use lake_engine_base::Result;
use lake_engine_delta::{Check, CheckKind, DeltaTableProvider, Snapshot, Written};
use lake_engine_session::planning::{divided_plan, physical_plan};
use lake_job::{OnChange, change};

use super::queries::{KeyEquality, joined};
use super::{ByKeys, Rule, named};
use crate::write::staged::Staged;
use crate::write::target::Target;
use crate::write::{Rows, Writer, expectations};

impl<R: Rule> ByKeys<'_, R> {
    /// Stages the rows of the query that pass the checks, as columns of `checked`, and counts all. Rows that others of the input
    /// stand for, which do not pass, are among them or left out, so that the table keeps what it has.
    ///
    /// # Errors
    /// As [`Staged::write`].
    pub(super) async fn take(
        &self,
        rows: Rows<'_>,
        checked: &SchemaRef,
        target: &Target,
        writer: &Writer<'_>,
    ) -> Result<(Staged, Written)> {
        let follows = self.table.streams.on_change == OnChange::Apply;
        let takes_out = |check: &Check| matches!(check.kind, CheckKind::Drop | CheckKind::Quarantine);
        let is_needed = (self.is_whole() || follows) && rows.checks.iter().any(takes_out);
        let table = match target {
            Target::Exists(table) if is_needed && !self.table.full_refresh => table,
            Target::Exists(_) | Target::New(_) => return Staged::write(writer, checked.clone(), rows).await,
        };
        // A query may give other rows when it runs again.
        let Rows { query, plan, checks } = rows;
        let unchecked = Rows { query, plan, checks: Vec::new() };
        let (all, read) = Box::pin(Staged::write(writer, checked.clone(), unchecked)).await?;
        let rows = all.read(writer.session)?;
        let plan = physical_plan(writer.session, rows.logical_plan()).await?;
        let rows = Rows { query: rows.logical_plan(), plan, checks };
        let (input, taken) = Box::pin(Staged::write(writer, checked.clone(), rows)).await?;
        let taken = Written { malformed: read.malformed, ..taken };
        if taken.output_rows == taken.input_rows || expectations::enforce(self.table, &taken).is_err() {
            return Ok((input, taken));
        }
        let input = match follows {
            true => Box::pin(self.without_replaced(&all, input, checked, writer)).await?,
            false => Box::pin(self.with_kept(&all, input, checked, table, writer)).await?,
        };
        Ok((input, taken))
    }

    /// The input with the rows that `table` has of keys whose rows were all taken out. They are as they were.
    async fn with_kept(
        &self,
        all: &Staged,
        input: Staged,
        checked: &SchemaRef,
        table: &Snapshot,
        writer: &Writer<'_>,
    ) -> Result<Staged> {
        let equality = KeyEquality::new(self.keyed.null_keys, Some(table));
        let (session, keys) = (writer.session, self.named_keys(writer.spec.schema()));
        let bad = joined(all.read(session)?, input.read(session)?, JoinType::LeftAnti, &keys, &equality)?;
        let mut there = session.read_table(Arc::new(DeltaTableProvider::new(table.clone())))?;
        // Of several versions the current one has no end.
        if let Some(end) = R::ADDED.last() {
            there = there.filter(ident(named(table.schema(), end)).is_null())?;
        }
        let columns = checked.fields().iter().map(|field| {
            let is_there = table.schema().field_with_name(field.name()).is_ok();
            Ok(match is_there {
                true => ident(field.name().clone()),
                false => lit(ScalarValue::try_from(field.data_type())?).alias(field.name().clone()),
            })
        });
        let columns = columns.collect::<Result<Vec<Expr>>>()?;
        let kept = joined(there, bad, JoinType::LeftSemi, &keys, &equality)?.select(columns)?;
        Ok(input.and(staged(kept, checked, writer).await?))
    }

    /// The changes without those that take away the older row of one that was taken out.
    async fn without_replaced(
        &self,
        all: &Staged,
        input: Staged,
        checked: &SchemaRef,
        writer: &Writer<'_>,
    ) -> Result<Staged> {
        let equality = KeyEquality::new(self.keyed.null_keys, None);
        let (session, mut by) = (writer.session, self.named_keys(writer.spec.schema()));
        let (sequence, op) = (named(checked, change::SEQUENCE), named(checked, change::OP));
        if checked.field_with_name(&sequence).is_err() || checked.field_with_name(&op).is_err() {
            return Ok(input);
        }
        let older = (ident(sequence.clone()) - lit(1_i64)).alias(sequence.clone());
        // Just before it the key may also have got a row that is good enough.
        let deleted = lit("delete").alias(op.clone());
        let columns: Vec<Expr> = by.iter().cloned().map(ident).chain([older, deleted]).collect();
        if !by.contains(&sequence) {
            by.push(sequence);
        }
        let bad =
            joined(all.read(session)?, input.read(session)?, JoinType::LeftAnti, &by, &equality)?.select(columns)?;
        by.push(op);
        let left = joined(input.read(session)?, bad, JoinType::LeftAnti, &by, &equality)?;
        staged(left, checked, writer).await
    }

    fn named_keys(&self, table: &Schema) -> Vec<String> {
        self.keyed.keys.iter().map(|name| named(table, name)).collect()
    }
}

async fn staged(rows: DataFrame, checked: &SchemaRef, writer: &Writer<'_>) -> Result<Staged> {
    let plan = divided_plan(writer.session, rows.logical_plan()).await?;
    let rows = Rows { query: rows.logical_plan(), plan, checks: Vec::new() };
    Ok(Box::pin(Staged::write(writer, checked.clone(), rows)).await?.0)
}
