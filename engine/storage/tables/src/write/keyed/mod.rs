//! Modes that know rows by their keys: what they have in common. Edge.
//!
//! The rows of the query are checked and staged first: they are read several times, and must be the same each time. Then a
//! plan node (`exec`) looks at all rows of each key together, those of the table included, and decides what becomes of them.
//! What it answers is staged too, because it says which files are written again (`applying`). Only the new rows of a table
//! that has none go straight into it.
//!
//! Rooms: `tally` (what the node has decided, counted), `queries` (over its decisions), `new_rows` (what the table gets),
//! `touched` (files with rows that change), `deleted` (keys that are gone and remembered), `placed` (rows that a statement has found by a condition). Never here: what
//! becomes of the rows of a key. Each mode has a folder for that.

mod applying;
mod deleted;
mod new_rows;
pub(super) mod placed;
mod present;
mod queries;
mod tally;
mod touched;

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use chrono::{DateTime, Utc};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::{Expr, ident, lit};
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result, places};
use lake_engine_delta::{Change, Check, CheckKind, Snapshot, WriteSpec, Written, as_in_table};
use lake_engine_keyed::decision::{ABSENT, Outcome, Plan};
use lake_engine_keyed::exec::Decisions;
use lake_job::{AUDIT, Condition, Keyed, Missing, NullKeys, RESCUED, Table, TableInput};
use lake_macros::async_impl;
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;

use self::applying::Applying;
use super::expectations::{self, Conditions};
use super::staged::Staged;
use super::target::Target;
use super::{Mode, Rows, Uncommitted, Writer, track};

/// The table's property that says which keys its rows are known by.
const KEYS: &str = "lake.keys";
/// The check that no key is NULL.
const NULLS: &str = "keys and sequence_by without NULL";

/// What becomes of the rows of a key: where the modes differ.
pub(super) trait Rule: Send + Sync {
    /// What the plan node decides by.
    type Plan: Decisions;
    /// What the mode does to the table whose name follows: "merges into".
    const VERB: &'static str;
    /// Columns that the table has besides those of the query.
    const ADDED: &'static [&'static str];
    /// Those of them that identify a row, together with the keys.
    const IDENTITY: &'static [&'static str];
    /// Outcomes that say which deletions are to be remembered.
    const REMEMBERED: &'static [Outcome];
    /// What an input without rows would do to the table whose name follows, and what to do if that is meant.
    const EMPTY: (&'static str, &'static str);

    /// What becomes of rows that the input lacks.
    fn missing(&self) -> Missing;

    /// The columns of [`Self::ADDED`], for a query that gives the columns `query`.
    fn added(&self, query: &Schema) -> Vec<Field>;

    /// Refuses columns that do not go with the mode.
    ///
    /// # Errors
    /// `invalid-job`.
    fn check(&self, table: &Schema) -> Result<()>;

    /// What a change has in a column of [`Self::ADDED`]; `None` = NULL. `sequence` are the columns of `sequence_by`.
    fn value(&self, column: &str, sequence: &[String], moment: DateTime<Utc>) -> Option<Expr>;

    /// What to decide by, for a table with the columns `table`. `known` has the rows that are there; `None` when all are new.
    ///
    /// # Errors
    /// `internal` when columns are not there.
    fn plan(&self, common: Plan, table: &Schema, known: Option<&Snapshot>, moment: DateTime<Utc>)
    -> Result<Self::Plan>;
}

/// The mode of a table whose rows are known by their keys.
pub(super) struct ByKeys<'a, R> {
    pub(super) table: &'a Table,
    pub(super) keyed: &'a Keyed,
    pub(super) rule: R,
}

#[async_impl]
impl<R: Rule> Mode for ByKeys<'_, R> {
    fn verb(&self) -> &'static str {
        R::VERB
    }

    fn columns(&self, query: &Schema) -> Schema {
        let is_omitted =
            |name: &str| name == ABSENT || self.table.omit.iter().any(|omitted| omitted.eq_ignore_ascii_case(name));
        let kept = query.fields().iter().filter(|field| !is_omitted(field.name()) && !is_added::<R>(field.name()));
        let added = self.rule.added(query).into_iter().map(Arc::new);
        Schema::new(kept.cloned().chain(added).collect::<Vec<FieldRef>>())
    }

    fn properties(&self) -> Vec<(String, String)> {
        let tracked = track::retracked(self.table, &BTreeMap::new()).map(|(property, _)| property);
        std::iter::once((KEYS.to_owned(), self.keyed.keys.join(","))).chain(tracked).collect()
    }

    fn checked(&self, spec: &WriteSpec, query: &Schema) -> Result<SchemaRef> {
        if let Some(given) = query.fields().iter().find(|field| is_added::<R>(field.name())) {
            let message = format!(
                "the query gives column '{}', which the mode of table {} adds: give it another name",
                given.name(),
                self.table.name
            );
            return Err(self.located(EngineError::invalid("write-columns", message)));
        }
        self.check_omitted(query)?;
        let demanded = spec.demanded();
        let of_query = demanded.fields().iter().filter(|field| !is_added::<R>(field.name()));
        let omitted: Vec<String> = self.table.omit.iter().cloned().chain([ABSENT.to_owned()]).collect();
        as_in_table(query, &Schema::new(of_query.cloned().collect::<Vec<_>>()), &omitted)
    }

    fn spared(&self) -> Option<&Condition> {
        self.keyed.delete_when.as_ref()
    }

    fn checks(&self, conditions: &Conditions<'_>, spec: &WriteSpec) -> Result<Vec<Check>> {
        let fit = self.check_columns(spec.schema()).and_then(|()| self.rule.check(spec.schema()));
        fit.map_err(|error| self.located(error))?;
        let expression = conditions.plan(NULLS, Expr::Not(Box::new(self.lacks_value(spec))))?;
        Ok(vec![Check { name: NULLS.to_owned(), expression, kind: CheckKind::Warn }])
    }

    fn accepts(&self, _query: Arc<dyn ExecutionPlan>, _spec: WriteSpec) -> Result<()> {
        // The rows of the query are not those of the table: `checked` has looked at their columns.
        Ok(())
    }

    fn fits(&self, table: &Snapshot, _state: &SessionState) -> Result<()> {
        let keys = self.keyed.keys.join(",");
        let changed = table.properties().get(KEYS).filter(|known| !known.eq_ignore_ascii_case(&keys));
        let Some(known) = changed.filter(|_| !self.table.full_refresh) else { return Ok(()) };
        let message = format!(
            "table {} was merged by {known} and is now to be merged by {keys}: its rows may have keys twice; fill it anew \
             with --full-refresh, or fill another table",
            self.table.name
        );
        Err(self.located(EngineError::invalid("keys-changed", message)))
    }

    fn is_repeated(&self) -> bool {
        true
    }

    async fn write(&self, rows: Rows<'_>, target: &Target, writer: &Writer<'_>) -> Result<Uncommitted> {
        let Rows { query, plan, checks } = rows;
        let (constraints, checks): (Vec<_>, Vec<_>) =
            checks.into_iter().partition(|check| check.kind == CheckKind::Constraint);
        let checked = self.checked(&writer.spec, &plan.schema())?;
        let (input, taken) = Box::pin(self.take(Rows { query, plan, checks }, &checked, target, writer)).await?;
        if expectations::enforce(self.table, &taken).is_err() {
            // The step refuses what was written, and says why.
            return Ok(Uncommitted::new(Written { adds: Vec::new(), ..taken }, Change::append()));
        }
        self.refuse_nulls(&input, &taken, writer).await?;
        let (table, replaced) = match target {
            Target::Exists(table) if self.table.full_refresh => (None, Some(table)),
            Target::Exists(table) => (Some(table), None),
            Target::New(_) => (None, None),
        };
        let applying = Applying { mode: self, writer, input, checked, table, replaced };
        let rows = applying.write(taken, constraints).await?;
        Ok(if table.is_none() { Uncommitted { hint: self.uncompared(writer.spec.schema()), ..rows } } else { rows })
    }
}

impl<R: Rule> ByKeys<'_, R> {
    fn is_whole(&self) -> bool {
        self.rule.missing() != Missing::Keep
    }

    /// A hint for a new table whose input has columns that are not compared, where no `sequence_by` shows that a row has changed.
    fn uncompared(&self, table: &Schema) -> Option<String> {
        let is_ours = |name: &str| name == RESCUED || AUDIT.contains(&name);
        let is_key = |name: &str| self.keyed.keys.iter().any(|key| key.eq_ignore_ascii_case(name));
        let names = table.fields().iter().map(|field| field.name().as_str());
        let names: Vec<&str> = names.filter(|name| name.starts_with('_') && !is_ours(name) && !is_key(name)).collect();
        (self.keyed.sequence_by.is_empty() && !names.is_empty()).then(|| {
            format!(
                "a row that changes only in {} counts as unchanged, because names that begin with '_' are not compared; if \
                 such a change matters, select the column under another name",
                names.join(", ")
            )
        })
    }

    /// The error with the place of `keys`.
    fn located(&self, error: EngineError) -> EngineError {
        places::at(Some(&self.keyed.origin), error)
    }

    /// Refuses keys and sequence columns that the table does not have, or that cannot be compared exactly.
    fn check_columns(&self, table: &Schema) -> Result<()> {
        let of = |key: &'static str| move |name| (key, name);
        let keys = self.keyed.keys.iter().map(of("keys"));
        for (key, name) in keys.chain(self.keyed.sequence_by.iter().map(of("sequence_by"))) {
            let kind = column(table, key, name, &self.table.name)?.data_type();
            if kind.is_nested() || (key == "keys" && kind.is_floating()) {
                let message = format!(
                    "{key} names '{name}' of type {}: expected whole numbers, decimals, texts, dates or times",
                    sql_type(kind)
                );
                return Err(EngineError::invalid("merge-column", message));
            }
        }
        Ok(())
    }

    /// The columns of `keys` and `sequence_by`, as the table spells them.
    fn ordering(&self, spec: &WriteSpec) -> Vec<String> {
        let names = self.keyed.keys.iter().chain(&self.keyed.sequence_by);
        names.map(|name| named(spec.schema(), name)).collect()
    }

    /// Whether a row has no value in one of these columns. A partition column has NULL in the place of an empty text, so a key
    /// with one would not be found again.
    fn lacks_value(&self, spec: &WriteSpec) -> Expr {
        let lacks = |name: String| {
            let field = spec.schema().field_with_name(&name);
            let is_text = field.is_ok_and(|field| *field.data_type() == DataType::Utf8);
            let is_sequence = self.keyed.sequence_by.iter().any(|column| column.eq_ignore_ascii_case(&name));
            let is_null = (is_sequence || self.keyed.null_keys == NullKeys::Fail).then(|| ident(&name).is_null());
            let is_empty = (is_text && spec.partition_by().contains(&name)).then(|| ident(&name).eq(lit("")).is_true());
            is_null.into_iter().chain(is_empty)
        };
        self.ordering(spec).into_iter().flat_map(lacks).reduce(Expr::or).unwrap_or_else(|| lit(false))
    }

    /// Refuses a name in `omit` that the query does not give: a misspelled column would stay in the table.
    fn check_omitted(&self, query: &Schema) -> Result<()> {
        // A quarantine may be older than the list.
        if matches!(self.table.input, TableInput::Replay(_)) {
            return Ok(());
        }
        let is_given = |name: &str| query.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name));
        // What we add ourselves comes and goes with the job's settings.
        let mut omitted = self.table.omit.iter().filter(|name| !name.starts_with('_'));
        let Some(unknown) = omitted.find(|name| !is_given(name)) else { return Ok(()) };
        let given: Vec<&str> = query.fields().iter().map(|field| field.name().as_str()).collect();
        let message = format!(
            "omit names '{unknown}', which the query of table {} does not give: expected some of {}",
            self.table.name,
            given.join(", ")
        );
        Err(EngineError::invalid("merge-column", message))
    }

    async fn refuse_nulls(&self, input: &Staged, taken: &Written, writer: &Writer<'_>) -> Result<()> {
        let (found, _) = expectations::found(taken, NULLS);
        if found == 0 {
            return Ok(());
        }
        let example = input.read(writer.session)?.filter(self.lacks_value(&writer.spec))?;
        let names = self.ordering(&writer.spec);
        let is_divided = names.iter().any(|name| writer.spec.partition_by().contains(name));
        let empty = if is_divided { ", or an empty text, which is NULL in a column of 'partition_by'," } else { "" };
        let example = example.select(names.into_iter().map(ident).collect::<Vec<_>>())?.limit(0, Some(1))?;
        let shown = tally::first_row(&writer.rows(&example).await?);
        // A record that cannot be read has no keys.
        let unread = taken.malformed.iter().find_map(|source| source.example.as_deref());
        let cause =
            unread.map(|unread| format!(", perhaps because of malformed records ({unread})")).unwrap_or_default();
        let matching = match self.keyed.null_keys {
            NullKeys::Fail => "; null_keys = \"match\" lets NULL match NULL in 'keys'",
            NullKeys::Match => "",
        };
        let message = format!(
            "a column of 'keys' or 'sequence_by' is NULL{empty} in {} of the input, such as {shown}{cause}; nothing was \
             committed; leave such rows out with an expectation whose action is drop or quarantine, and those that delete \
             with a condition in the query, because no expectation checks them{matching}",
            counted(found, "row")
        );
        Err(self.located(EngineError::new(ErrorClass::DataQuality, ErrorCode::MergeNull, message)))
    }
}

fn is_added<R: Rule>(name: &str) -> bool {
    R::ADDED.iter().any(|added| added.eq_ignore_ascii_case(name))
}

/// The column that a key of the job names.
///
/// # Errors
/// `invalid-job` (code `merge-column`) when the table does not have it.
pub(super) fn column<'a>(
    table: &'a Schema,
    key: &str,
    name: &str,
    table_name: &impl std::fmt::Display,
) -> Result<&'a Field> {
    let found = table.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name));
    found.map(AsRef::as_ref).ok_or_else(|| {
        let known: Vec<&str> = table.fields().iter().map(|field| field.name().as_str()).collect();
        let message = format!(
            "{key} names '{name}', which is no column of table {table_name}: expected some of {}",
            known.join(", ")
        );
        EngineError::invalid("merge-column", message)
    })
}

/// The column as the table spells it.
fn named(table: &Schema, name: &str) -> String {
    let field = table.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name));
    field.map_or_else(|| name.to_owned(), |field| field.name().clone())
}
