//! Rows that fulfil a condition are replaced, and all new rows fulfil it. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::array::AsArray;
use arrow::datatypes::{Int32Type, Int64Type};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::execution::session_state::SessionState;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator, ident};
use datafusion::physical_expr::PhysicalExpr;
use deltalake_core::kernel::Add;
use lake_engine_base::{EngineError, Result, places};
use lake_engine_delta::transaction::replace::{gives_other_answers, parse_predicate};
use lake_engine_delta::{
    Change, Check, CheckKind, DeltaTableProvider, FILE, LiveFile, ROW_NUMBER, Removes, Replacement, Snapshot,
    WriteSpec, rows_to_copy, split_replace,
};
use lake_engine_session::planning::physical_plan;
use lake_engine_session::session;
use lake_job::{Origin, TableName};
use lake_macros::async_impl;

use super::expectations::Conditions;
use super::hiding::{self, Gone, MOST_HIDDEN};
use super::target::Target;
use super::{Mode, Rows, Uncommitted, Writer, feed};

pub(super) struct ReplaceWhere<'a> {
    pub(super) table: &'a TableName,
    pub(super) predicate: &'a str,
    /// Where the condition is written.
    pub(super) origin: Option<&'a Origin>,
}

#[async_impl]
impl Mode for ReplaceWhere<'_> {
    fn verb(&self) -> &'static str {
        "replaces a part of"
    }

    fn checks(&self, conditions: &Conditions<'_>, spec: &WriteSpec) -> Result<Vec<Check>> {
        let expression = self.condition(conditions, spec).map_err(|error| self.located(error))?;
        let name = format!("replace_where ({})", self.predicate);
        Ok(vec![Check { name, expression, kind: CheckKind::Constraint }])
    }

    fn fits(&self, table: &Snapshot, state: &SessionState) -> Result<()> {
        parse_predicate(state, table, self.predicate).map(|_| ()).map_err(|error| self.located(error))
    }

    async fn write(&self, rows: Rows<'_>, target: &Target, writer: &Writer<'_>) -> Result<Uncommitted> {
        let written = writer.write(rows).await?;
        let Target::Exists(table) = target else {
            // Others may make the table meanwhile, and fill another part of it.
            return Ok(Uncommitted::new(written, Change { removes: Removes::Nothing, ..Change::overwrite() }));
        };
        let state = session::state_at(writer.session, writer.moment);
        let predicate = parse_predicate(&state, table, &table.ignore_padding(self.predicate))?;
        let mut replacement = split_replace(table, &state, &predicate, self.predicate).await?;
        let returns = Box::pin(hide_matching(table, &mut replacement, writer)).await?;
        let copied = write_survivors(table, &replacement, &returns, writer).await?;
        let feed = Box::pin(feed::of_replacement(table, &replacement, &written.adds, writer)).await?;
        let change = Change { returns, feed, ..Change::replace_where(replacement) };
        Ok(Uncommitted { copied, ..Uncommitted::new(written, change) })
    }
}

impl ReplaceWhere<'_> {
    fn condition(&self, conditions: &Conditions<'_>, spec: &WriteSpec) -> Result<Arc<dyn PhysicalExpr>> {
        let predicate = self.predicate;
        let condition = conditions.parse(predicate)?;
        if condition.is_volatile() {
            return Err(gives_other_answers().within(format!("'{predicate}'")));
        }
        if let Some(column) = empty_partition(&condition, spec) {
            let message = format!(
                "'{predicate}' compares the partition column '{column}' with an empty text, which is NULL there: \
                 write {column} IS NULL"
            );
            return Err(EngineError::invalid("predicate", message));
        }
        conditions.plan(predicate, condition)
    }

    /// The error as one of the condition, with its place.
    fn located(&self, error: EngineError) -> EngineError {
        places::at(self.origin, error.within(format!("replace_where of table {}", self.table)))
    }
}

/// The partition column that the condition compares with an empty text: it would match no row, and each run would add
/// the rows anew.
fn empty_partition(condition: &Expr, spec: &WriteSpec) -> Option<String> {
    let mut found = None;
    let walked = condition.apply(|node| {
        if let Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) = node {
            for sides in [(left, right), (right, left)] {
                let (Expr::Column(column), Expr::Literal(value, _)) = (sides.0.as_ref(), sides.1.as_ref()) else {
                    continue;
                };
                let is_empty = value.try_as_str().flatten().is_some_and(str::is_empty);
                if is_empty && spec.partition_by().contains(&column.name) {
                    found = Some(column.name.clone());
                }
            }
        }
        Ok(if found.is_some() { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    walked.ok().and(found)
}

/// Hides the rows that match in files with few of them, where the table takes deletion vectors, and gives these files. Files that
/// turn out to have no such row are left out of the replacement.
///
/// # Errors
/// Those of its queries, and of [`hiding::hide`].
async fn hide_matching(table: &Snapshot, replacement: &mut Replacement, writer: &Writer<'_>) -> Result<Vec<LiveFile>> {
    if replacement.rewrite.is_empty() || !table.takes_deletion_vectors() {
        return Ok(Vec::new());
    }
    let numbered = DeltaTableProvider::numbered(table, replacement.rewrite.iter().enumerate())?;
    let places = writer.session.read_table(Arc::new(numbered))?.filter(replacement.predicate.clone())?;
    let places = places.select(vec![ident(FILE), ident(ROW_NUMBER)])?;
    let counted = vec![count(ident(ROW_NUMBER)).alias(ROW_NUMBER)];
    let counted = writer.rows(&places.clone().aggregate(vec![ident(FILE)], counted)?).await?;
    let wrong = || EngineError::internal("rows that match were counted with other columns");
    let mut gone = BTreeMap::new();
    for batch in &counted {
        let [files, rows] = batch.columns() else { return Err(wrong()) };
        let files = files.as_primitive_opt::<Int32Type>().ok_or_else(wrong)?;
        let rows = rows.as_primitive_opt::<Int64Type>().ok_or_else(wrong)?;
        for (file, rows) in files.iter().flatten().zip(rows.iter().flatten()) {
            let file = usize::try_from(file).map_err(|_| wrong())?;
            let rows = u64::try_from(rows).map_err(|_| wrong())?;
            gone.insert(file, Gone { rows, numbered: rows });
        }
    }
    let mut files: BTreeMap<usize, LiveFile> = replacement.rewrite.drain(..).enumerate().collect();
    files.retain(|number, _| gone.contains_key(number));
    replacement.rewrite = files.values().cloned().collect();
    let stays = hiding::staying(&files, &gone, MOST_HIDDEN);
    hiding::hide(table, &files, &gone, &stays, places, writer).await
}

/// Writes the rows again that do not match but share a file with rows that may. Files in `returns` stay with theirs.
///
/// # Errors
/// As [`Writer::write`].
pub(crate) async fn write_survivors(
    table: &Snapshot,
    replacement: &Replacement,
    returns: &[LiveFile],
    writer: &Writer<'_>,
) -> Result<Vec<Add>> {
    let stays: BTreeSet<&str> = returns.iter().map(|file| file.path.as_str()).collect();
    let files = replacement.rewrite.iter().filter(|file| !stays.contains(file.path.as_str()));
    let files: Vec<LiveFile> = files.cloned().collect();
    if files.is_empty() {
        return Ok(Vec::new());
    }
    let frame = writer.session.read_table(rows_to_copy(table, files)?)?.filter(replacement.survivors())?;
    let plan = physical_plan(writer.session, frame.logical_plan()).await?;
    let spec = writer.spec.clone().keeping_row_ids(table);
    Ok(writer.write_as(&spec, Rows { query: frame.logical_plan(), plan, checks: Vec::new() }).await?.adds)
}
