//! Aggregates over a table that is followed: changed rows change those of the groups that they are in, and these are made anew
//! from all rows. Pure: a plan in the place of another.
//!
//! Nothing is kept from run to run but the tables themselves. So a late row counts like any other, and nothing can be lost.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::catalog::TableProvider;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, JoinType, NullEquality, ScalarValue};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result as PlanResult;
use datafusion::functions::core::expr_fn::get_field;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{
    Aggregate, Expr, ExprSchemable, LogicalPlan, LogicalPlanBuilder, Projection, TableScan, lit,
};
use lake_engine_base::{EngineError, ErrorCode, Result, places};
use lake_engine_sql::spark;
use lake_job::{Merge, NullKeys, OnChange, Table, WriteMode, change};

use super::parts::{above, in_place_of, lowest, scan_of, with_table};
use super::{bare, below, times};

/// A table of which a step reads the changes, or the new rows.
#[derive(Debug)]
pub struct Whole {
    /// All its rows, as of the version up to which these are read.
    pub rows: Arc<dyn TableProvider>,
    /// Those that were there before the new ones, where these are not changes; `None` = there were none. Only joins need them, and
    /// fail when they cannot be had.
    pub before: Result<Option<Arc<dyn TableProvider>>>,
    /// The time of the last change, in milliseconds since 1970.
    pub until_ms: i64,
    /// The least and the greatest time that these rows have in a column, in microseconds, where that is known.
    pub times: BTreeMap<String, (i64, i64)>,
}

/// The plan that gives each group anew in which a row was changed, and deletes those that are gone. `None` for a query that does
/// not group the changes of one of `wholes`, which are known by the names that plans have for them. `target` is what the table has.
///
/// # Errors
/// `invalid-job` (code `incremental-query`) when the keys of the table do not say which group a row is.
pub(super) fn by_groups(
    table: &Table,
    query: &LogicalPlan,
    wholes: &BTreeMap<String, Whole>,
    target: Option<Arc<dyn TableProvider>>,
) -> Result<Option<LogicalPlan>> {
    let WriteMode::Merge(Merge { keyed, .. }) = &table.mode else { return Ok(None) };
    let Some(aggregate) = aggregate_of(query).filter(|_| table.streams.on_change == OnChange::Apply) else {
        return Ok(None);
    };
    let scan = scan_of(&aggregate.input);
    let Some(whole) = scan.and_then(|scan| wholes.get(&scan.table_name.to_string().to_lowercase())) else {
        return Ok(None);
    };
    let Some(keys) = groups_of(query, aggregate, &keyed.keys) else {
        let message = "the query groups rows, so 'keys' must name the columns of GROUP BY, all of them and no others";
        return Err(places::at(Some(&keyed.origin), EngineError::invalid(ErrorCode::IncrementalQuery, message)));
    };
    if keyed.sequence_by.iter().any(|by| by != change::SEQUENCE) {
        let message = "the query groups changed rows, whose groups are made anew as a whole: leave out 'sequence_by'";
        return Err(places::at(Some(&keyed.origin), EngineError::invalid(ErrorCode::IncrementalQuery, message)));
    }
    let grouping = Grouping { query, aggregate, whole, keys, null_keys: keyed.null_keys };
    let anew = grouping.anew()?;
    let gone = grouping.gone(target)?;
    // What was there goes before anything comes, as in the changes of a table.
    let values = named(&anew, |_, column| Some(Expr::Column(column.clone())));
    let anew = marked(values, anew, "insert", 2 * whole.until_ms + 1)?;
    let Some((gone, columns)) = gone else { return Ok(Some(anew)) };
    let gone = marked(columns, gone, "delete", 2 * whole.until_ms)?;
    Ok(Some(LogicalPlanBuilder::from(anew).union(gone)?.build()?))
}

/// A query that groups the changes of a table.
struct Grouping<'a> {
    query: &'a LogicalPlan,
    aggregate: &'a Aggregate,
    whole: &'a Whole,
    /// For each column of the query that is a key, by its position, which expression of GROUP BY it is.
    keys: BTreeMap<usize, usize>,
    null_keys: NullKeys,
}

impl Grouping<'_> {
    /// The query over all rows of the groups with changes. Sessions may grow together, so all of them are made anew that have the
    /// other keys of a changed row.
    fn anew(&self) -> PlanResult<LogicalPlan> {
        let Aggregate { input: changes, group_expr, aggr_expr, .. } = self.aggregate;
        let all = with_table(changes, |scan| self.whole_table(scan))?;
        let keys: Vec<Expr> = group_expr.iter().cloned().map(bare).collect();
        let groups: Vec<(usize, &Expr)> = keys.iter().enumerate().filter(|(_, group)| !is_session(group)).collect();
        if groups.is_empty() {
            let anew = Aggregate::try_new(Arc::new(all), group_expr.clone(), aggr_expr.clone())?;
            return above(self.query, &LogicalPlan::Aggregate(anew));
        }
        let mut touched = Vec::new();
        let mut columns: Vec<Expr> = all.schema().iter().map(|field| Expr::Column(Column::from(field))).collect();
        for (at, group) in &groups {
            touched.push(identity(group, changes)?.alias(name("touched", *at)));
            if !is_column(group) {
                columns.push((*group).clone().alias(name("group", *at)));
            }
            columns.push(identity(group, &all)?.alias(name("identity", *at)));
        }
        let touched = LogicalPlan::Projection(Projection::try_new(touched, changes.clone())?);
        let touched = LogicalPlanBuilder::from(touched).distinct()?.build()?;
        let all = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(all))?);
        let side = |kind| groups.iter().map(|(at, _)| Column::from_name(name(kind, *at))).collect::<Vec<_>>();
        // A group without a key is one, too: HAVING leaves it out, or an expectation, or the step refuses it.
        let (by, nulls) = ((side("identity"), side("touched")), NullEquality::NullEqualsNull);
        let rows = LogicalPlanBuilder::from(all).join_detailed(touched, JoinType::Inner, by, None, nulls)?.build()?;

        // What rows are grouped by is a column by now, also in what is counted.
        let over_groups = |expression: &Expr| -> PlanResult<Expr> {
            let saved = NamePreserver::new_for_projection().save(expression);
            let found = expression.clone().transform_down(|part| {
                let group = groups.iter().find(|(_, group)| **group == part && !is_column(group));
                Ok(match group {
                    Some((at, _)) => Transformed::yes(Expr::Column(Column::from_name(name("group", *at)))),
                    None => Transformed::no(part),
                })
            })?;
            Ok(saved.restore(found.data))
        };
        let by = group_expr.iter().map(over_groups).collect::<PlanResult<Vec<_>>>()?;
        let totals = aggr_expr.iter().map(over_groups).collect::<PlanResult<Vec<_>>>()?;
        above(self.query, &LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(rows), by, totals)?))
    }

    /// The groups with changes that may be in the table, and the columns of the query with their keys alone. `None` when there can
    /// be none.
    fn gone(&self, target: Option<Arc<dyn TableProvider>>) -> PlanResult<Option<(LogicalPlan, Vec<Expr>)>> {
        let changed = without_conditions(self.query)?;
        let fields = changed.schema().columns();
        let is_of_session = |group: &usize| self.aggregate.group_expr.get(*group).is_some_and(is_session);
        if !self.keys.values().any(is_of_session) {
            let columns = named(&changed, |position, column| {
                self.keys.contains_key(&position).then(|| Expr::Column(column.clone()))
            });
            if self.null_keys == NullKeys::Match {
                return Ok(Some((changed, columns)));
            }
            // No key of the table is NULL.
            let mut there = LogicalPlanBuilder::from(changed);
            for key in self.keys.keys().filter_map(|position| fields.get(*position)) {
                there = there.filter(Expr::Column(key.clone()).is_not_null())?;
            }
            return Ok(Some((there.build()?, columns)));
        }
        // Which sessions there were is in the table alone.
        let Some(target) = target else { return Ok(None) };
        let there = target.schema();
        let key = |position: &usize| -> Option<(Column, String)> {
            let column = fields.get(*position)?;
            let own = there.fields().iter().find(|field| field.name().eq_ignore_ascii_case(&column.name))?;
            Some((column.clone(), own.name().clone()))
        };
        let mut rows = LogicalPlanBuilder::scan(TARGET, provider_as_source(target.clone()), None)?;
        let others = self.keys.iter().filter(|(_, group)| !is_of_session(group));
        let others: Vec<(Column, String)> = others.filter_map(|(position, _)| key(position)).collect();
        if !others.is_empty() {
            let touched = others.iter().enumerate();
            let touched = touched.map(|(at, (column, _))| Expr::Column(column.clone()).alias(name("touched", at)));
            let touched = LogicalPlan::Projection(Projection::try_new(touched.collect(), Arc::new(changed.clone()))?);
            let touched = LogicalPlanBuilder::from(touched).distinct()?.build()?;
            let own = others.iter().map(|(_, own)| Column::new(Some(TARGET), own)).collect::<Vec<_>>();
            let theirs = (0..others.len()).map(|at| Column::from_name(name("touched", at))).collect::<Vec<_>>();
            rows = rows.join_detailed(touched, JoinType::Inner, (own, theirs), None, NullEquality::NullEqualsNull)?;
        }
        let columns = named(&changed, |position, _| {
            let (_, own) = self.keys.get(&position).and_then(|_| key(&position))?;
            Some(Expr::Column(Column::new(Some(TARGET), own)))
        });
        Ok(Some((rows.build()?, columns)))
    }

    /// The whole table in the place of its changes. Files without a row in the windows of changed ones are not read.
    fn whole_table(&self, scan: &TableScan) -> PlanResult<LogicalPlan> {
        let Whole { rows, times: known, .. } = self.whole;
        let own = rows.schema();
        let mut are_near = Vec::new();
        for group in &self.aggregate.group_expr {
            let (mut plan, mut group) = (self.aggregate.input.as_ref(), bare(group.clone()));
            while let Some(input) = plan.inputs().first().copied() {
                (group, plan) = (below(plan, 0, &group), input);
            }
            let Some((name, reach)) = times::reach(&group) else { continue };
            let (Some((least, greatest)), Ok(field)) = (known.get(name), own.field_with_name(name)) else { continue };
            let DataType::Timestamp(_, zone) = field.data_type() else { continue };
            let column = Expr::Column(Column::new(Some(scan.table_name.clone()), name));
            let time = |micros: i64| lit(ScalarValue::TimestampMicrosecond(Some(micros), zone.clone()));
            let (least, greatest) = (time(least.saturating_sub(reach)), time(greatest.saturating_add(reach)));
            are_near.push(column.clone().between(least, greatest).or(column.is_null()));
        }
        // The columns about changes that a table has itself are about those that it was made from.
        in_place_of(scan, rows, &change::COLUMNS, are_near)
    }
}

/// The table of the step, where its own rows are read.
const TARGET: &str = "__target";

fn name(kind: &str, at: usize) -> String {
    format!("__{kind}_{at}")
}

/// The aggregation whose groups are the rows of a query.
fn aggregate_of(query: &LogicalPlan) -> Option<&Aggregate> {
    let LogicalPlan::Aggregate(aggregate) = lowest(query)? else { return None };
    let is_plain = |group: &Expr| !matches!(group, Expr::GroupingSet(_));
    (!aggregate.group_expr.is_empty() && aggregate.group_expr.iter().all(is_plain)).then_some(aggregate)
}

/// For the position of each key among the columns of the query that of its group. `None` when the keys are not the groups.
fn groups_of(query: &LogicalPlan, aggregate: &Aggregate, keys: &[String]) -> Option<BTreeMap<usize, usize>> {
    let columns = query.schema().columns();
    let mut found = BTreeMap::new();
    for key in keys {
        let position = columns.iter().position(|column| column.name.eq_ignore_ascii_case(key))?;
        let (mut plan, mut value) = (query, Expr::Column(columns.get(position)?.clone()));
        while !matches!(plan, LogicalPlan::Aggregate(_)) {
            (value, plan) = (below(plan, 0, &value), plan.inputs().first().copied()?);
        }
        let group = |value: &Expr| {
            let Expr::Column(column) = value else { return None };
            let group = aggregate.schema.maybe_index_of_column(column)?;
            (group < aggregate.group_expr.len()).then_some(group)
        };
        // A window is known by either end.
        let group = match &value {
            Expr::ScalarFunction(call) if call.name() == "get_field" => {
                let group = group(call.args.first()?)?;
                is_span(aggregate.schema.field(group).data_type()).then_some(group)
            }
            value => group(value),
        };
        found.insert(position, group?);
    }
    let is_known = |group: usize| found.values().any(|known| *known == group);
    (0..aggregate.group_expr.len()).all(is_known).then_some(found)
}

/// What tells the group from others and can be compared: of a window, when it starts.
fn identity(group: &Expr, rows: &LogicalPlan) -> PlanResult<Expr> {
    let is_window = is_span(&group.get_type(rows.schema().as_ref())?);
    Ok(if is_window { get_field(group.clone(), "start") } else { group.clone() })
}

fn is_column(group: &Expr) -> bool {
    matches!(group, Expr::Column(_))
}

fn is_span(kind: &DataType) -> bool {
    let DataType::Struct(fields) = kind else { return false };
    fields.iter().map(|field| field.name().as_str()).eq(["start", "end"])
}

fn is_session(group: &Expr) -> bool {
    let is_call = |part: &Expr| matches!(part, Expr::ScalarFunction(call) if call.name() == spark::SESSION_WINDOW);
    group.exists(|part| Ok(is_call(part))).unwrap_or_default()
}

/// The query with all its groups: those that HAVING leaves out may have been there before.
fn without_conditions(query: &LogicalPlan) -> PlanResult<LogicalPlan> {
    match (query, query.inputs().first()) {
        (LogicalPlan::Filter(filter), _) => without_conditions(&filter.input),
        (LogicalPlan::Aggregate(_), _) | (_, None) => Ok(query.clone()),
        (_, Some(input)) => query.with_new_exprs(query.expressions(), vec![without_conditions(input)?]),
    }
}

/// The columns of a query by their names alone, but for those about changes, with the values for their positions. `None` is NULL,
/// which gets its type from the other part of the union.
fn named(query: &LogicalPlan, value: impl Fn(usize, &Column) -> Option<Expr>) -> Vec<Expr> {
    let columns = query.schema().columns().into_iter().enumerate();
    let columns = columns.filter(|(_, column)| !change::COLUMNS.contains(&column.name.as_str()));
    let made = |(position, column): (usize, Column)| {
        value(position, &column).unwrap_or_else(|| lit(ScalarValue::Null)).alias(column.name)
    };
    columns.map(made).collect()
}

/// Rows with what was done to them.
fn marked(columns: Vec<Expr>, rows: LogicalPlan, op: &str, sequence: i64) -> PlanResult<LogicalPlan> {
    let about = [lit(op).alias(change::OP), lit(sequence).alias(change::SEQUENCE)];
    let columns = columns.into_iter().chain(about).collect();
    Ok(LogicalPlan::Projection(Projection::try_new(columns, Arc::new(rows))?))
}
