//! Reads a log as the step's table and query need it: by which keys, and with which large values. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, UInt64Array};
use datafusion::common::JoinType;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{Expr, ExprFunctionExt, ident, lit, try_cast};
use datafusion::physical_plan::collect;
use datafusion::prelude::DataFrame;
use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_postgres::wal::{self, Drift, DriftKind, Fingerprint, Lookup, Requirements};
use lake_engine_session::planning::physical_plan;
use lake_engine_tables::write::Staged;
use lake_job::{ExpectationAction, NullKeys, OnChange, Pipeline, Table, TableInput, TableName, WriteMode, change};
use parking_lot::Mutex;

use super::recopy::has_other_writers;
use super::retract::{self, Branch, Identity, Strategy, current_rows};
use super::streams::Opening;

const NUMBER: &str = "_lake_number";
const RANK: &str = "_lake_rank";

/// What a step's query does with changes. Empty for a table that takes them as they are.
#[derive(Debug, Clone, Default)]
pub(crate) struct ChangeUsage {
    pub(crate) branches: Vec<Branch>,
    /// Columns that the query does not read, by source.
    pub(crate) unused: BTreeMap<String, BTreeSet<String>>,
    /// The table is known to differ from its source.
    pub(crate) must_copy: bool,
}

/// What the rounds of a job have found out about its changes.
#[derive(Default)]
pub(crate) struct UsageCache {
    pub(crate) by_table: Mutex<BTreeMap<TableName, Arc<ChangeUsage>>>,
    /// The columns in the keys of records, by source.
    pub(crate) record_keys: Mutex<BTreeMap<String, Vec<String>>>,
}

/// As [`retract::strategy`]. Rows of other writers may have the same ids, so none are looked up among them.
///
/// # Errors
/// The store's class.
pub(crate) async fn strategy(
    pipeline: &Pipeline,
    table: &Table,
    target: Option<&Snapshot>,
    branch: &Branch,
    identity: &Identity,
) -> Result<Strategy> {
    let strategy = retract::strategy(table, branch, identity);
    if let (Strategy::Lookup(_), Some(target)) = (&strategy, target)
        && has_other_writers(pipeline, table, target, &branch.source).await?
    {
        return Ok(if identity.is_full { Strategy::Complete } else { Strategy::Unknown });
    }
    Ok(strategy)
}

pub(super) fn identity(fingerprint: &Fingerprint) -> Identity {
    Identity { columns: fingerprint.key(), is_full: fingerprint.has_old_rows() }
}

impl Opening<'_> {
    /// Stages what the log says up to its end; `None` when that is nothing. `is_partial`: the table may have missed changes.
    pub(super) async fn logged(
        &self,
        log: &mut wal::Log,
        source: &str,
        identity: &Identity,
        is_partial: bool,
    ) -> Result<Option<Staged>> {
        log.require(self.requirements(source, identity));
        let mut staged: Option<Staged> = None;
        loop {
            if let Some(lookup) = Box::pin(log.read()).await?.filter(|_| !is_partial)
                && let Some(query) = self.earlier_rows(source, &lookup, staged.as_ref())?
            {
                let plan = Box::pin(physical_plan(self.session, query.logical_plan())).await?;
                for found in collect(plan, self.session.task_ctx()).await? {
                    log.take_earlier(&found);
                }
            }
            let Some(rows) = Box::pin(log.batch()).await? else { return Ok(staged) };
            staged = Some(self.stage(staged, rows).await?);
        }
    }

    pub(super) fn must_copy(&self) -> bool {
        self.usage.is_some_and(|usage| usage.must_copy)
    }

    /// Why the changes that were read do not make the table right, although its source has not drifted.
    pub(super) async fn shortfall(
        &self,
        log: &mut wal::Log,
        source: &str,
        fingerprint: &Fingerprint,
    ) -> Result<Option<Drift>> {
        // Deletes without their keys would be refused.
        let kind = if log.has_deletes() { DriftKind::Unreadable } else { DriftKind::Changed };
        let replaces_rows = log.has_updates() || log.has_deletes();
        if replaces_rows && let Some(cause) = self.untraceable(source, fingerprint).await? {
            return Ok(Some(Drift { cause, kind }));
        }
        Ok(self
            .must_copy()
            .then(|| Drift { cause: "rows differ from the source".to_owned(), kind: DriftKind::Changed }))
    }

    /// Why updates and deletes need a copy, if they do and one can help.
    async fn untraceable(&self, source: &str, fingerprint: &Fingerprint) -> Result<Option<String>> {
        let identity = identity(fingerprint);
        for branch in self.branches(source) {
            // Other writers hinder a copy anyway, and looking for them reads the table's log.
            let found = retract::strategy(self.table, branch, &identity);
            if found == Strategy::Unknown && self.hindrance(source, fingerprint).await?.is_none() {
                let cause = format!(
                    "updates and deletes cannot be traced through the query, which needs REPLICA IDENTITY FULL or ({}) as 'keys'",
                    identity.columns.join(", ")
                );
                return Ok(Some(cause));
            }
        }
        Ok(None)
    }

    fn branches(&self, source: &str) -> Vec<&Branch> {
        let all = self.usage.map(|usage| usage.branches.as_slice()).unwrap_or_default();
        all.iter().filter(|branch| branch.source.eq_ignore_ascii_case(source)).collect()
    }

    fn requirements(&self, source: &str, identity: &Identity) -> Requirements {
        let Some(keyed) = self.table.mode.keyed().filter(|_| self.reader.streams.on_change == OnChange::Apply) else {
            return Requirements::default();
        };
        let keys = match (&self.table.input, self.branches(source).as_slice()) {
            (TableInput::From(_), _) => keyed.keys.clone(),
            (_, [branch]) => branch.source_keys(&keyed.keys, |column| identity.logs(column)).unwrap_or_default(),
            _ => Vec::new(),
        };
        let is_key = |column: &String| keys.iter().any(|key| key.eq_ignore_ascii_case(column));
        let are_unique = !identity.is_full && identity.columns.iter().all(is_key);
        Requirements {
            keys: if are_unique { Vec::new() } else { keys },
            matches_null: keyed.null_keys == NullKeys::Match,
            is_ordered: keyed.sequence_by.iter().any(|by| !change::COLUMNS.contains(&by.to_lowercase().as_str())),
            is_history: matches!(self.table.mode, WriteMode::Scd2(_)),
            unused: self.usage.and_then(|usage| usage.unused.get(&source.to_lowercase())).cloned().unwrap_or_default(),
        }
    }

    /// The column of the step's table that has one of the source as it is.
    fn stored_name(&self, source: &str, column: &str) -> Option<String> {
        let name = match (&self.table.input, self.branches(source).as_slice()) {
            (TableInput::From(_), _) => column.to_owned(),
            (_, [branch]) if self.table.streams.reads.len() == 1 => branch.name_of(column)?.to_owned(),
            _ => return None,
        };
        let mut fields = self.reader.table?.schema().fields().iter();
        fields.find(|field| field.name().eq_ignore_ascii_case(&name)).map(|field| field.name().clone())
    }

    /// The query that answers a lookup from the current versions and the changes that are `staged`, if they can answer it.
    fn earlier_rows(&self, source: &str, lookup: &Lookup, staged: Option<&Staged>) -> Result<Option<DataFrame>> {
        // The table has missed the values of an update that an expectation took out.
        let mut actions = self.table.expectations.iter().map(|expectation| &expectation.action);
        let may_lag = actions.any(|action| matches!(action, ExpectationAction::Drop | ExpectationAction::Quarantine));
        let Some(target) = self.reader.table.filter(|_| !may_lag) else { return Ok(None) };
        let wanted: Vec<&String> =
            lookup.columns.iter().filter(|name| self.stored_name(source, name).is_some()).collect();
        let mut stored = vec![lit(false).alias(change::OP), lit(i64::MIN).alias(change::SEQUENCE)];
        let mut logged = vec![ident(change::OP).eq(lit("delete")).alias(change::OP), ident(change::SEQUENCE)];
        let schema = lookup.rows.schema();
        for name in lookup.keys.iter().chain(wanted.iter().copied()) {
            let Some(column) = self.stored_name(source, name) else { return Ok(None) };
            let kind = schema.field_with_name(name)?.data_type();
            stored.push(try_cast(ident(column), kind.clone()).alias(name));
            logged.push(try_cast(ident(name), kind.clone()).alias(name));
        }
        let mut rows = current_rows(self.table, target, self.session)?.select(stored)?;
        if let Some(staged) = staged {
            rows = rows.union(self.session.read_table(Arc::new(staged.provider()))?.select(logged)?)?;
        }
        let numbers: ArrayRef = Arc::new(UInt64Array::from_iter_values(0..lookup.rows.num_rows() as u64));
        let (mut asked, mut on) = (vec![(NUMBER.to_owned(), numbers)], Vec::new());
        for key in &lookup.keys {
            let name = format!("_lake_asked_{key}");
            on.push(ident(&name).eq(ident(key)));
            asked.push((name, lookup.rows.column(schema.index_of(key)?).clone()));
        }
        let pairs = self.session.read_batch(RecordBatch::try_from_iter(asked)?)?.join_on(rows, JoinType::Inner, on)?;
        let newest_first = vec![ident(change::SEQUENCE).sort(false, false)];
        let rank = row_number().partition_by(vec![ident(NUMBER)]).order_by(newest_first).build()?;
        let is_current = ident(RANK).eq(lit(1_u64)).and(ident(change::OP).is_false());
        let columns: Vec<Expr> = std::iter::once(ident(NUMBER)).chain(wanted.into_iter().map(ident)).collect();
        Ok(Some(pairs.window(vec![rank.alias(RANK)])?.filter(is_current)?.select(columns)?))
    }
}
