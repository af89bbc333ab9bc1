//! What a branch has that production has not, table by table. Edge.
//!
//! Tables are matched by their names: one that was replaced under its name, as dbt does it, is in another folder.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::snapshot::branching;
use lake_engine_delta::{DeltaTable, Snapshot, Wanted, as_it_was};
use lake_engine_stores::branch::Branch;
use lake_engine_stores::parse_url;
use lake_job::{BranchName, change};
use lake_proto::Fault;
use lake_proto::visible::one_line;
use serde::Serialize;
use url::Url;

use super::{definition, label, written_tables};
use crate::catalog::{self, Right, Scope, User, named};
use crate::maintain::diff::{Comparison, compare_snapshots};
use crate::maintain::{Limits, TableDiff, Warehouse};

/// Columns of ours that differ between a run and its reproduction: its id, and the times of its commits.
const OF_RUN: [&str; 2] = ["_run_id", change::SEQUENCE];

/// What is compared, and how much of it is shown.
#[derive(Debug, Clone)]
pub struct BranchDiffOptions {
    /// Names or roots of the only tables to compare, written or not. Empty = all that the branch has changed.
    pub tables: Vec<String>,
    /// Production as it was then, in milliseconds since the epoch; `None` = as it is, or as a reproduced run has left it.
    pub production_at_ms: Option<i64>,
    /// Columns by which the rows of a table are known, in place of those that it has noted.
    pub keys: BTreeMap<String, Vec<String>>,
    /// Columns that are left out in all tables.
    pub ignored: Vec<String>,
    /// Columns of floating-point numbers are rounded to so many.
    pub decimal_places: Option<u8>,
    /// How many rows of each kind are shown.
    pub examples: usize,
    /// Tables that this user may not read on both sides are left out.
    pub user: User,
    /// For the comparisons.
    pub limits: Limits,
}

/// The difference from production to a branch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BranchDiff {
    pub branch: BranchName,
    /// In the order of their names.
    pub tables: Vec<NamedDiff>,
    /// Views, names and comments that it has changed, for a user who may read the whole warehouse.
    pub objects: Vec<String>,
    /// The columns that were to be left out, and that no compared table has.
    #[serde(skip)]
    pub unknown_columns: Vec<String>,
}

/// One table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct NamedDiff {
    /// Its name, or else its root.
    pub table: String,
    pub state: TableState,
    /// Differences in partitions, `NOT NULL`, constraints and properties, for people.
    pub definition: Vec<String>,
    /// From production's version to the branch's; null when the branch has dropped the table.
    pub diff: Option<TableDiff>,
}

/// A table of a branch beside production's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum TableState {
    Same,
    /// Columns and rows are the same, and its definition is not.
    Redefined,
    Changed,
    New,
    Dropped,
}

impl fmt::Display for TableState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl BranchDiff {
    /// The tables whose columns or rows differ.
    pub fn differing(&self) -> Vec<&str> {
        self.tables
            .iter()
            .filter(|table| !matches!(table.state, TableState::Same | TableState::Redefined))
            .map(|table| table.table.as_str())
            .collect()
    }
}

/// The roots of a table in production and on the branch.
type Sides = (Option<Url>, Option<Url>);

/// Compares a branch with production.
///
/// # Errors
/// `not-found` when there is no such branch (code `branch`), or a named table is on neither side (code `table`); as
/// [`crate::maintain::diff()`].
pub async fn diff(warehouse: &Warehouse, name: &BranchName, wanted: &BranchDiffOptions) -> Result<BranchDiff, Fault> {
    let branch = super::open(warehouse, name).await?;
    let on_branch = warehouse.on(&branch);
    let sides = Box::pin(sides(warehouse, &on_branch, &branch, &wanted.tables)).await?;
    if let Some(unknown) = wanted.keys.keys().find(|table| !sides.contains_key(*table)) {
        let message =
            format!("keys are given for '{unknown}', which is not compared: expected a name as the diff shows it");
        return Err(EngineError::invalid("diff-keys", message).into());
    }
    let grants = [
        catalog::follow(&warehouse.tables).await?.grants.clone(),
        catalog::follow(&on_branch.tables).await?.grants.clone(),
    ];
    let (mut tables, mut unknown_columns) = (Vec::new(), wanted.ignored.clone());
    for (table, (production, own)) in sides {
        let [in_production, in_branch] = grants.each_ref().map(|grants| {
            !table.contains("://")
                && warehouse.tables.check_right(grants, &wanted.user, Right::Select, &named(&table)).is_ok()
        });
        let may_read = (production.is_none() || in_production) && (own.is_none() || in_branch);
        if may_read || wanted.user == User::Administrator {
            let compared = compare(warehouse, &on_branch, &table, (production, own), wanted, &mut unknown_columns);
            tables.extend(Box::pin(compared).await.map_err(|error| error.within(format!("table {table}")))?);
        }
    }
    let may_list = wanted.tables.is_empty()
        && grants.iter().all(|grants| grants.allows(&wanted.user, Right::Select, &Scope::Warehouse));
    let objects = if may_list { catalog::changes_of(&branch).await?.labels } else { Vec::new() };
    Ok(BranchDiff { branch: name.clone(), tables, objects, unknown_columns })
}

/// The tables to compare, by what they are called.
async fn sides(
    production: &Warehouse,
    on_branch: &Warehouse,
    branch: &Branch,
    only: &[String],
) -> Result<BTreeMap<String, Sides>> {
    let (before, after) = (production.tables().await?, on_branch.tables().await?);
    let by_name = |name: &String| (name.clone(), (before.get(name).cloned(), after.get(name).cloned()));
    let by_root = |root: &Url| match label(&after, root) {
        name if after.contains_key(&name) => by_name(&name),
        name => (name, (Some(root.clone()), Some(root.clone()))),
    };
    if !only.is_empty() {
        let find = |table: &String| match [table.clone(), table.to_ascii_lowercase()]
            .iter()
            .map(by_name)
            .find(|(_, sides)| *sides != (None, None))
        {
            Some(found) => Ok(found),
            None if table.contains("://") => Ok(by_root(&parse_url(table)?)),
            None => Err(no_table(table)),
        };
        return only.iter().map(find).collect();
    }
    let written = written_tables(on_branch, branch, &catalog::changes_of(branch).await?).await?;
    for location in &written {
        branch.fork(location).await?.ok_or_else(|| branching::removed(branch, location))?;
    }
    let results = branch.record().base.iter().flat_map(|base| base.results.keys());
    let is_hidden = |name: &String| name.contains("/.tables/");
    let mut sides: BTreeMap<String, Sides> =
        written.iter().chain(results).map(by_root).filter(|(name, _)| !is_hidden(name)).collect();
    let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let has_moved =
        |name: &&String| production.tables.location(&named(name)) != on_branch.tables.location(&named(name));
    sides.extend(names.into_iter().filter(has_moved).map(by_name));
    Ok(sides)
}

/// `None` for a table that neither side has. Removes its columns from `unknown_columns`.
async fn compare(
    production: &Warehouse,
    on_branch: &Warehouse,
    table: &str,
    (before, after): Sides,
    wanted: &BranchDiffOptions,
    unknown_columns: &mut Vec<String>,
) -> Result<Option<NamedDiff>> {
    let base = on_branch.tables.stores.branch().and_then(|branch| branch.record().base.as_ref());
    let from = match open(production, table, before.as_ref()).await? {
        Some(from) => {
            let result = base.and_then(|base| base.results.get(from.location())).copied();
            match wanted.production_at_ms.map(Wanted::At).or(result.map(Wanted::Version)) {
                Some(then) => Some(Box::pin(as_it_was(&from, then)).await?),
                None => Some(from),
            }
        }
        None => None,
    };
    let Some(to) = open(on_branch, table, after.as_ref()).await? else {
        return match from {
            None if !wanted.tables.is_empty() => Err(no_table(table)),
            from => Ok(from.map(|_| NamedDiff {
                table: table.to_owned(),
                state: TableState::Dropped,
                definition: Vec::new(),
                diff: None,
            })),
        };
    };
    for side in from.iter().chain([&to]) {
        unknown_columns
            .retain(|column| side.schema().fields().iter().all(|field| !field.name().eq_ignore_ascii_case(column)));
    }
    let mut ignored = wanted.ignored.clone();
    if base.is_some_and(|base| base.run.is_some()) {
        ignored.extend(OF_RUN.map(str::to_owned));
    }
    let identity = from.as_ref().map(|from| definition::identity(from, &to, &ignored)).unwrap_or_default();
    let (keys, limits) = (wanted.keys.get(table).unwrap_or(&identity), &wanted.limits);
    let comparison = Comparison {
        keys,
        ignored: &ignored,
        compares_new_columns: true,
        decimal_places: wanted.decimal_places,
        examples: wanted.examples,
        limits,
    };
    let diff = Box::pin(compare_snapshots(from.as_ref(), &to, &comparison)).await?;
    let definition = from.as_ref().map(|from| definition::differences(from, &to)).unwrap_or_default();
    let state = match from {
        None => TableState::New,
        Some(_) if diff.is_empty() && definition.is_empty() => TableState::Same,
        Some(_) if diff.is_empty() => TableState::Redefined,
        Some(_) => TableState::Changed,
    };
    Ok(Some(NamedDiff { table: table.to_owned(), state, definition, diff: Some(diff) }))
}

async fn open(warehouse: &Warehouse, table: &str, location: Option<&Url>) -> Result<Option<Snapshot>> {
    let Some(location) = location else { return Ok(None) };
    let found = Box::pin(DeltaTable::open(&warehouse.tables.stores, location)).await?;
    if let Some(found) = &found {
        Box::pin(warehouse.tables.check_files(&named(table), found)).await?;
    }
    Ok(found)
}

fn no_table(table: &str) -> EngineError {
    EngineError::not_found(ErrorCode::Table, format!("neither production nor the branch has a table '{table}'"))
}

impl fmt::Display for BranchDiff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.tables.is_empty() && self.objects.is_empty() {
            return writeln!(f, "branch {} has changed nothing", self.branch);
        }
        for NamedDiff { table, state, definition, diff } in &self.tables {
            writeln!(f, "{}: {state}", one_line(table))?;
            definition.iter().try_for_each(|line| writeln!(f, "  {}", one_line(line)))?;
            diff.iter().filter(|diff| !diff.is_empty()).try_for_each(|diff| diff.write_changes(f))?;
        }
        self.objects.iter().try_for_each(|object| writeln!(f, "{}: changed", one_line(object)))
    }
}
