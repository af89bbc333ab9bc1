//! Adds to a query over changes the deletes that it lacks. Pure, but for planning.
//!
//! Such a delete has the `_sequence` of its change, and is dropped where the query gives a row for the same key and change.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{JoinType, ScalarValue};
use datafusion::functions_window::expr_fn::{lag, rank};
use datafusion::logical_expr::{Expr, ExprFunctionExt, Operator, cast, ident, lit, try_cast};
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::Result;
use lake_engine_delta::{DeltaTableProvider, Snapshot};
use lake_engine_session::planning;
use lake_job::{Keyed, Table, WriteMode, change};

use super::provenance::{OPAQUE, columns_of};
use super::{Branch, Identity, Strategy};

const IS_ADDED: &str = "_lake_is_added";
const RANK: &str = "_lake_rank";
/// The `_sequence` of the change of the same row before this one.
const PREVIOUS: &str = "_lake_previous";

/// The rows of the table's query with the deletes of its `branches`. `target` has the rows that are there.
///
/// # Errors
/// Those of planning.
pub(crate) fn with_retractions(
    table: &Table,
    query: DataFrame,
    branches: &[(Branch, Identity, Strategy)],
    target: Option<&Snapshot>,
    session: &SessionContext,
) -> Result<DataFrame> {
    let Some(keyed) = table.mode.keyed().filter(|_| !branches.is_empty()) else { return Ok(query) };
    let rewrite = Rewrite { keyed, session, schema: planning::columns(session, query.logical_plan())? };
    let mut rows = rewrite.select(query, |name| Some(ident(name)))?;
    if let [(branch, identity, Strategy::ByKeys)] = branches
        && let Some(filter) = only_filter(branch)
    {
        // Each change gives its row or a delete, so that none has to be dropped.
        return Ok(rows.union(rewrite.by_keys(branch, identity, filter.clone().is_not_true())?)?);
    }
    let mut deletes = Vec::new();
    for (branch, identity, strategy) in branches {
        match strategy {
            Strategy::Complete | Strategy::Unknown => {}
            Strategy::ByKeys => deletes.push(rewrite.by_keys(branch, identity, lit(true))?),
            Strategy::Lookup(anchors) => {
                // Its own deletes lack keys.
                rows = rows.filter(rewrite.column(change::OP).eq(lit("delete")).is_not_true())?;
                let stored = target.map(|target| current_rows(table, target, session)).transpose()?;
                deletes.extend(rewrite.looked_up(branch, identity, anchors, rows.clone(), stored)?);
            }
        }
    }
    let mut all = rows.with_column(IS_ADDED, lit(false))?;
    for added in deletes {
        all = all.union(added.with_column(IS_ADDED, lit(true))?)?;
    }
    let by = keyed.keys.iter().map(String::as_str).chain([change::SEQUENCE]).map(|name| rewrite.column(name));
    let first = rank().partition_by(by.collect()).order_by(vec![ident(IS_ADDED).sort(true, false)]).build()?;
    let all = all.window(vec![first.alias(RANK)])?.filter(ident(RANK).eq(lit(1_u64)))?;
    rewrite.select(all, |name| Some(ident(name)))
}

/// The rows of a table, without versions that have ended.
///
/// # Errors
/// Those of planning.
pub(crate) fn current_rows(table: &Table, target: &Snapshot, session: &SessionContext) -> Result<DataFrame> {
    let rows = session.read_table(Arc::new(DeltaTableProvider::new(target.clone())))?;
    let end = target.schema().fields().iter().find(|field| field.name().eq_ignore_ascii_case("valid_to"));
    Ok(match end.filter(|_| matches!(table.mode, WriteMode::Scd2(_))) {
        Some(end) => rows.filter(ident(end.name()).is_null())?,
        None => rows,
    })
}

struct Rewrite<'a> {
    keyed: &'a Keyed,
    session: &'a SessionContext,
    /// Of the query.
    schema: SchemaRef,
}

impl Rewrite<'_> {
    /// A delete for each change that replaces a row and fulfils `condition`.
    fn by_keys(&self, branch: &Branch, identity: &Identity, condition: Expr) -> Result<DataFrame> {
        let mut replaces = ident(change::OP).eq(lit("update")).and(lit(!identity.is_full));
        if branch.has_window {
            // A row that only loses against another one of its key does not take that key away.
            let own = branch.filters.iter().filter(|filter| !columns_of(filter).contains(OPAQUE));
            replaces = replaces.and(own.cloned().fold(lit(true), Expr::and).is_not_true());
        }
        let changes =
            self.changes(branch, identity)?.filter(ident(change::OP).eq(lit("delete")).or(replaces).and(condition))?;
        self.select(changes, |name| match name.to_lowercase().as_str() {
            change::OP => Some(lit("delete")),
            _ => branch.output(name).filter(|_| self.is_needed(name)).cloned(),
        })
    }

    /// Deletes for the `rows` of the query and the `stored` ones, each at the next change of the row that it was made of.
    fn looked_up(
        &self,
        branch: &Branch,
        identity: &Identity,
        anchors: &[String],
        rows: DataFrame,
        stored: Option<DataFrame>,
    ) -> Result<Vec<DataFrame>> {
        let names = anchors.iter().map(String::as_str).chain([change::SEQUENCE, change::CHANGED_AT]);
        let columns: Vec<Expr> =
            names.filter_map(|name| Some(branch.output(name)?.clone().alias(next(name)))).collect();
        let (sequence, later) = (self.column(change::SEQUENCE), ident(next(change::SEQUENCE)));
        let by: Vec<Expr> = anchors.iter().map(|name| ident(next(name))).collect();
        let previous =
            lag(later.clone(), Some(1), None).partition_by(by).order_by(vec![later.clone().sort(true, false)]);
        let changes =
            self.changes(branch, identity)?.select(columns)?.window(vec![previous.build()?.alias(PREVIOUS)])?;
        let mut sides = vec![(rows, sequence.clone().eq(ident(PREVIOUS)))];
        if let Some(stored) = stored {
            let fields = stored.schema().fields().clone();
            let stored = self.select(stored, |name| {
                let field = fields.iter().find(|field| field.name().eq_ignore_ascii_case(name))?;
                Some(try_cast(ident(field.name()), self.schema.field_with_name(name).ok()?.data_type().clone()))
            })?;
            // A topic may repeat changes that the table has.
            sides.push((stored, ident(PREVIOUS).is_null().or(ident(PREVIOUS).lt_eq(sequence.clone()))));
        }
        let mut deletes = Vec::new();
        for (old, is_next) in sides {
            let is_same_row = anchors.iter().map(|name| self.column(name).eq(ident(next(name))));
            let on: Vec<Expr> = is_same_row.chain([is_next, sequence.clone().lt(later.clone())]).collect();
            let pairs = changes.clone().join_on(old, JoinType::Inner, on)?;
            deletes.push(self.select(pairs, |name| match name.to_lowercase().as_str() {
                change::OP => Some(lit("delete")),
                change::SEQUENCE | change::CHANGED_AT => Some(ident(next(name))),
                _ => self.is_needed(name).then(|| ident(name)),
            })?);
        }
        Ok(deletes)
    }

    /// The changes whose old row may have passed the query's conditions as a delete.
    fn changes(&self, branch: &Branch, identity: &Identity) -> Result<DataFrame> {
        let known = identity.known(self.keyed, branch);
        let condition = branch.filters.iter().map(|filter| relaxed(filter, &known)).fold(lit(true), Expr::and);
        let condition = condition.transform_up(|node| {
            let is_op = matches!(&node, Expr::Column(column) if column.name == change::OP);
            Ok(if is_op { Transformed::yes(lit("delete")) } else { Transformed::no(node) })
        })?;
        Ok(DataFrame::new(self.session.state(), branch.scan.clone()).filter(condition.data)?)
    }

    /// The columns of the query; NULL where there is no value.
    fn select(&self, rows: DataFrame, value: impl Fn(&str) -> Option<Expr>) -> Result<DataFrame> {
        let mut columns = Vec::new();
        for field in self.schema.fields() {
            let value = match value(field.name()) {
                Some(value) => cast(value, field.data_type().clone()),
                None => lit(ScalarValue::try_from(field.data_type())?),
            };
            columns.push(value.alias(field.name()));
        }
        Ok(rows.select(columns)?)
    }

    fn is_needed(&self, name: &str) -> bool {
        self.keyed.keys.iter().chain(&self.keyed.sequence_by).any(|needed| needed.eq_ignore_ascii_case(name))
    }

    /// As the query spells it.
    fn column(&self, name: &str) -> Expr {
        let field = self.schema.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name));
        ident(field.map_or(name, |field| field.name().as_str()))
    }
}

/// The condition that alone decides whether a change gives a row. Of several, one may fail for rows that another keeps from it.
fn only_filter(branch: &Branch) -> Option<&Expr> {
    let [filter] = branch.filters.as_slice() else { return None };
    let is_alone = !(branch.is_joined || branch.has_window || branch.has_siblings);
    (is_alone && !columns_of(filter).contains(OPAQUE)).then_some(filter)
}

/// A condition over `known` columns that follows from this one.
fn relaxed(condition: &Expr, known: &BTreeSet<String>) -> Expr {
    match condition {
        _ if columns_of(condition).is_subset(known) => condition.clone(),
        Expr::BinaryExpr(both) if both.op == Operator::And => {
            relaxed(&both.left, known).and(relaxed(&both.right, known))
        }
        Expr::BinaryExpr(any) if any.op == Operator::Or => relaxed(&any.left, known).or(relaxed(&any.right, known)),
        _ => lit(true),
    }
}

/// The name of a column in the change that replaces a row.
fn next(name: &str) -> String {
    format!("_lake_next_{}", name.to_lowercase())
}
