//! Asks the followed table for what its changes do not say: large values, and further rows of a key
//! (docs/design/external-systems.md#changes-without-old-rows). Edge: `rows` decides what becomes of the answers.

use std::collections::{BTreeMap, BTreeSet};

use arrow::array::RecordBatch;
use bytes::Bytes;
use lake_engine_base::{EngineError, Result};
use tokio_postgres::SimpleQueryMessage;

use super::pgoutput::{Tuple, Value};
use super::rows::{Chains, Changes, Key, LastChange, Lookup, Table};
use super::slot;
use crate::describe::get;
use crate::session::Session;
use crate::sql;

/// Without an index on the keys each query reads the whole table, so there are few.
const MAX_KEYS_PER_QUERY: usize = 100_000;
/// Keys wait for the end of the log, where the table is closest to it, unless they are more.
const MAX_WAITING_KEYS: usize = 1_000_000;
/// Whether an index keeps columns `$2` unique at all times. `$3`: NULL counts as a value.
const IS_UNIQUE: &str = "SELECT EXISTS (SELECT FROM pg_index x \
    WHERE x.indrelid = $1 AND x.indisunique AND x.indisvalid AND x.indimmediate AND x.indpred IS NULL \
    AND (x.indkey::int2[])[0:x.indnkeyatts - 1] <@ ARRAY( \
      SELECT attnum FROM pg_attribute WHERE attrelid = $1 AND attname::text = ANY($2::text[]) AND (attnotnull OR NOT $3)))";

/// What the table that gets the changes requires of them.
#[derive(Debug, Default)]
pub struct Requirements {
    /// Columns by which changes are applied; empty when they need no check.
    pub keys: Vec<String>,
    /// NULL matches NULL in them.
    pub matches_null: bool,
    /// The job says which of several rows of a key counts.
    pub is_ordered: bool,
    /// Each change becomes a version, so that it needs the values of its own time.
    pub is_history: bool,
    /// Columns that nothing reads.
    pub unused: BTreeSet<String>,
}

/// What is asked about while one log is read.
#[derive(Default)]
pub(super) struct Completion {
    pub(super) requirements: Requirements,
    chains: Chains,
    touched: BTreeMap<Key, LastChange>,
    transactions: BTreeSet<u32>,
    /// Changes that were left out because nothing has their large values.
    skipped: usize,
    /// A row was stated again that the job's own order may rank below the delete of another row.
    is_contested: bool,
}

/// The followed table in a session.
#[derive(Clone, Copy)]
pub(super) struct Live<'a> {
    pub(super) session: &'a Session,
    /// FROM item, with alias `src`.
    pub(super) from: &'a str,
}

/// Asks for the rows of a key, if it has at least so many.
struct Probe {
    number: usize,
    key: Key,
    least_rows: u8,
}

struct SourceRow {
    /// Of the probe.
    number: usize,
    xmin: u32,
    row: Tuple,
}

impl Completion {
    /// Fills in the large values that the log and the database prove, and returns what is still unknown.
    pub(super) async fn fill_history(&mut self, live: Live<'_>, changes: &mut Changes) -> Result<Option<Lookup>> {
        self.chains = Chains::new(changes, &self.requirements.unused);
        let keys = self.chains.live_keys(changes).into_iter();
        let probes: Vec<Probe> = keys.map(|(number, key)| Probe { number, key, least_rows: 1 }).collect();
        if !probes.is_empty() {
            let found = live.rows(&changes.table, &self.chains.identity, &probes, changes.transactions()).await?;
            for SourceRow { number, xmin, row } in found {
                self.chains.take_current(changes, number, xmin, row);
            }
        }
        self.chains.lookup(changes)
    }

    pub(super) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.skipped > 0 {
            notes.push(format!(
                "the history gets no version for {} of the updates, because nothing has the large values of their time any \
                 more: REPLICA IDENTITY FULL puts these into the log",
                self.skipped
            ));
        }
        if self.is_contested {
            notes.push(format!(
                "a deleted row shares ({}) with rows that stay, and the table loses that key if sequence_by puts them before \
                 it: check with --verify, or use 'keys' that are unique",
                self.requirements.keys.join(", ")
            ));
        }
        notes
    }

    pub(super) fn take_earlier(&self, changes: &mut Changes, found: &RecordBatch) {
        self.chains.take_earlier(changes, found);
    }

    /// Drops the changes that stay incomplete, and states rows again that share their key with a changed one.
    pub(super) async fn finish(&mut self, live: Live<'_>, changes: &mut Changes) -> Result<()> {
        if self.requirements.is_history {
            self.skipped += std::mem::take(&mut self.chains).finish(changes);
        }
        if self.requirements.keys.is_empty() || (changes.is_empty() && self.touched.is_empty()) {
            return Ok(());
        }
        let Some(keys) = live.shared_keys(&changes.table, &self.requirements).await? else { return Ok(()) };
        changes.restate_survivors(&keys);
        self.touched.extend(changes.by_keys(&keys));
        self.transactions.extend(changes.transactions());
        if changes.is_full() && self.touched.len() < MAX_WAITING_KEYS {
            return Ok(());
        }
        let (mut probes, mut times) = (Vec::new(), Vec::new());
        for (key, last) in std::mem::take(&mut self.touched) {
            let can_match = self.requirements.matches_null || key.iter().all(Option::is_some);
            if can_match && (last.is_delete || !self.requirements.is_ordered) {
                probes.push(Probe { number: times.len(), key, least_rows: if last.is_delete { 1 } else { 2 } });
                times.push(last.changed_us);
            }
        }
        let found = live.rows(&changes.table, &keys, &probes, std::mem::take(&mut self.transactions)).await?;
        self.is_contested |= self.requirements.is_ordered && !found.is_empty();
        changes.restate(found.into_iter().filter_map(|found| Some((*times.get(found.number)?, found.row))).collect());
        Ok(())
    }
}

impl Live<'_> {
    /// The positions of the keys, if several rows can have the same values there and the database can compare them.
    async fn shared_keys(self, table: &Table, requirements: &Requirements) -> Result<Option<Vec<usize>>> {
        let (mut positions, mut names) = (Vec::new(), Vec::new());
        for key in &requirements.keys {
            match table.columns.iter().enumerate().find(|(_, column)| column.name.eq_ignore_ascii_case(key)) {
                Some((position, column))
                    if !["json", "xml", "point", "polygon"].contains(&column.type_name.as_str()) =>
                {
                    positions.push(position);
                    names.push(column.name.clone());
                }
                _ => return Ok(None),
            }
        }
        let query = self.session.prepared(IS_UNIQUE).await?;
        let row = self.session.client().query_one(&query, &[&table.id, &names, &requirements.matches_null]).await;
        let is_unique: bool = get(&row.map_err(|error| self.session.explain(&error, None))?, 0)?;
        Ok((!is_unique).then_some(positions))
    }

    /// Answers the probes, as soon as statements see what `transactions` have done.
    async fn rows(
        self,
        table: &Table,
        keys: &[usize],
        probes: &[Probe],
        transactions: BTreeSet<u32>,
    ) -> Result<Vec<SourceRow>> {
        let mut found = Vec::new();
        if probes.is_empty() {
            return Ok(found);
        }
        // Its texts are those of the log.
        self.session.begin().await?;
        slot::wait_until_visible(self.session, transactions.into_iter()).await?;
        for query in queries(self.from, table, keys, probes) {
            let answer = self.session.client().simple_query(&query).await;
            for message in answer.map_err(|error| self.session.explain(&error, None))? {
                let SimpleQueryMessage::Row(row) = message else { continue };
                let number = row.get(0_usize).and_then(|text| text.parse::<usize>().ok());
                let xmin = row.get(1_usize).and_then(|text| text.parse::<u32>().ok());
                let (number, xmin) = number.zip(xmin).ok_or_else(|| EngineError::internal("a row lacks its number"))?;
                let text = |column: usize| row.get(column).map(|text| Bytes::copy_from_slice(text.as_bytes()));
                let values = (3..row.len()).map(|column| text(column).map_or(Value::Null, Value::Text));
                found.push(SourceRow { number, xmin, row: values.collect() });
            }
        }
        self.session.run("COMMIT").await?;
        Ok(found)
    }
}

/// Each gives the number of a probe, `xmin`, a boolean, and the columns of the table.
fn queries(from: &str, table: &Table, keys: &[usize], probes: &[Probe]) -> Vec<String> {
    let names: Vec<String> =
        table.columns.iter().map(|column| format!("src.{}", sql::identifier(&column.name))).collect();
    let keys: Vec<&String> = keys.iter().filter_map(|key| names.get(*key)).collect();
    let columns: Vec<String> = names.iter().enumerate().map(|(at, name)| format!("{name} AS c{at}")).collect();
    // A first row that matches nothing gives the literals the types of their columns.
    let types: Vec<String> = keys.iter().map(|key| format!("(SELECT {key} FROM {from} LIMIT 0)")).collect();
    let (columns, types) = (columns.join(", "), types.join(", "));
    // IS NOT DISTINCT FROM could use neither an index nor a hash.
    let mut by_nulls: BTreeMap<Vec<bool>, Vec<String>> = BTreeMap::new();
    for Probe { number, key, least_rows } in probes {
        let literal = |value: &Bytes| sql::literal(&String::from_utf8_lossy(value));
        let values: Vec<String> =
            key.iter().map(|value| value.as_ref().map_or_else(|| "NULL".to_owned(), literal)).collect();
        let row = format!("({number}, {least_rows}, {})", values.join(", "));
        by_nulls.entry(key.iter().map(Option::is_none).collect()).or_default().push(row);
    }
    let mut queries = Vec::new();
    for (nulls, rows) in by_nulls {
        let conditions = keys.iter().zip(nulls).enumerate().map(|(at, (key, is_null))| match is_null {
            true => format!("{key} IS NULL"),
            false => format!("{key} = k.column{}", at + 3),
        });
        let on = conditions.collect::<Vec<_>>().join(" AND ");
        queries.extend(rows.chunks(MAX_KEYS_PER_QUERY).map(|rows| {
            format!(
                "SELECT * FROM (SELECT k.column1, src.xmin AS written_by, \
                 count(*) OVER (PARTITION BY k.column1) >= k.column2 AS is_wanted, {columns} \
                 FROM {from} JOIN (VALUES (NULL, NULL, {types}), {}) AS k ON {on}) AS found WHERE is_wanted",
                rows.join(", ")
            )
        }));
    }
    queries
}
