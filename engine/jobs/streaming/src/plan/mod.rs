//! Finds the steps of a resolved plan that remember rows, and refuses what a stream cannot do. Pure.
//!
//! The rules are those of Spark's "Unsupported Operations", so that a program gets the same rows in the same batches. `aggregates`
//! and `joins` have those of their steps, `event_time` follows watermarks through columns, `demand` says what later steps want,
//! and `marker` is how a data frame brings them into a plan.

mod aggregates;
mod demand;
mod event_time;
mod joins;
mod marker;

use std::time::Duration;

use arrow::datatypes::DataType;
use datafusion::common::Column;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::logical_expr::{Distinct, Expr, ExprSchemable as _, FetchType, Filter, LogicalPlan, SkipType, lit};
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, Result};
use lake_engine_unnest::plan_contains;
use lake_engine_unnest::shared_rows::unmark;

pub(crate) use self::aggregates::{Aggregation, Partial};
use self::demand::Demand;
pub(crate) use self::demand::reads_file_names;
use self::event_time::EventTime;
pub(crate) use self::event_time::micros;
pub(crate) use self::joins::{JoinSide, StreamJoin};
pub use self::marker::Marker;

/// Which rows a batch gives to its sink.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutputMode {
    /// Those that will not change any more.
    Append,
    /// Those that have changed.
    Update,
    /// All.
    Complete,
}

/// A query as steps.
pub struct StreamPlan {
    pub(crate) root: Step,
    /// How many tables of state its steps have.
    pub(crate) state_tables: usize,
    /// Whether a step gives or drops rows when the watermark moves.
    pub(crate) uses_watermark: bool,
    has_watermark: bool,
    /// The names of the tables of batches, in the order and as often as it reads them.
    pub(crate) scans: Vec<String>,
}

pub(crate) struct Step {
    pub(crate) operator: Operator,
    pub(crate) inputs: Vec<Step>,
    /// Those that it gives.
    pub(crate) columns: Vec<Column>,
    /// How far its watermark is behind that of the query, because joins below it hold rows back.
    pub(crate) lag_us: i64,
}

pub(crate) enum Operator {
    /// A node that needs only the rows of the batch.
    Stateless(Box<LogicalPlan>),
    Watermark(Box<Watermark>),
    Deduplicate(Box<Deduplication>),
    Aggregate(Box<Aggregation>),
    Join(Box<StreamJoin>),
    Limit(usize),
    /// Its rows are those of the metrics with this name. `keeps_scan` is as in [`Watermark`].
    Observe {
        name: String,
        keeps_scan: bool,
    },
}

pub(crate) struct Watermark {
    pub(crate) time: Column,
    pub(crate) delay: Duration,
    /// Only rows that fulfil them move it, the first one first.
    pub(crate) conditions: Vec<Expr>,
    /// Whether a later step asks for the file of a row, which stored rows do not know.
    pub(crate) keeps_scan: bool,
}

pub(crate) struct Deduplication {
    pub(crate) keys: Vec<Expr>,
    /// In microseconds, as is `expiry`.
    pub(crate) time: Option<Expr>,
    /// When the watermark lets a key be forgotten.
    pub(crate) expiry: Option<Expr>,
    pub(crate) is_within_watermark: bool,
}

/// What is known about the rows of a step.
#[derive(Clone, Default)]
struct Flow {
    is_stream: bool,
    times: Vec<EventTime>,
    /// As [`Step::lag_us`]; `None` without a watermark below.
    lag_us: Option<i64>,
    /// Whether they are groups that a later batch may give again.
    has_updates: bool,
    is_within_watermark: bool,
}

struct Planner<'a> {
    context: &'a SessionContext,
    stream_tables: &'a [String],
    mode: OutputMode,
    state_tables: usize,
    uses_watermark: bool,
    scans: Vec<String>,
}

impl StreamPlan {
    /// `stream_tables` are the names of the tables that have only the rows of one batch.
    ///
    /// # Errors
    /// `invalid-job` (code `stream-query`) for a query that cannot run in this mode.
    pub fn new(
        context: &SessionContext,
        plan: &LogicalPlan,
        stream_tables: &[String],
        mode: OutputMode,
    ) -> Result<Self> {
        let mut planner =
            Planner { context, stream_tables, mode, state_tables: 0, uses_watermark: false, scans: Vec::new() };
        // Each use of a stream has operators and state of its own.
        let plan = &unmark(plan.clone(), &|input| plan_contains(input, &mut |node| planner.is_stream_scan(node)))?;
        let (root, flow) = planner.step(plan, &Demand::all(plan))?;
        if mode == OutputMode::Complete && !flow.has_updates {
            return Err(refused("the output mode complete without an aggregation", "write append"));
        }
        let Planner { state_tables, uses_watermark, scans, .. } = planner;
        Ok(Self { root, state_tables, uses_watermark, scans, has_watermark: flow.lag_us.is_some() })
    }

    /// Whether each batch needs only its own rows, and moves no watermark.
    pub const fn is_stateless(&self) -> bool {
        self.state_tables == 0 && !self.has_watermark
    }
}

impl Planner<'_> {
    fn step(&mut self, plan: &LogicalPlan, above: &Demand) -> Result<(Step, Flow)> {
        self.check_subqueries(plan)?;
        if let LogicalPlan::TableScan(scan) = plan
            && self.is_stream_scan(plan)
        {
            self.scans.push(scan.table_name.table().to_owned());
        }
        let deduplicated = deduplication_keys(plan);
        let children = deduplicated.as_ref().map_or_else(|| plan.inputs(), |(_, input)| vec![*input]);
        let (mut inputs, mut flows) = (Vec::new(), Vec::new());
        for (index, child) in children.into_iter().enumerate() {
            let demand = match &deduplicated {
                Some((keys, _)) => Demand { conditions: Vec::new(), columns: above.columns_and(keys), ..*above },
                None => above.below(plan, index)?,
            };
            let (step, mut flow) = self.step(child, &demand)?;
            flow.times.retain(|time| demand.columns.contains(&time.column) || flow.is_within_watermark);
            inputs.push(step);
            flows.push(flow);
        }
        let mut flow = self.merge(plan, &flows);
        let lag_us = flow.lag_us.unwrap_or(0);
        if !flow.is_stream {
            let (operator, inputs) = (Operator::Stateless(Box::new(plan.clone())), Vec::new());
            return Ok((Step { operator, inputs, columns: plan.schema().columns(), lag_us }, flow));
        }
        let operator = match deduplicated {
            Some((keys, _)) => self.deduplication(keys, &mut flow)?,
            None => self.operator(plan, &flows, &mut flow, above)?,
        };
        Ok((Step { operator, inputs, columns: plan.schema().columns(), lag_us }, flow))
    }

    fn operator(&mut self, plan: &LogicalPlan, inputs: &[Flow], flow: &mut Flow, above: &Demand) -> Result<Operator> {
        let is_whole = flow.has_updates && self.mode == OutputMode::Complete;
        if let Some(name) = Marker::observation(plan) {
            return Ok(Operator::Observe { name: name.to_owned(), keeps_scan: above.has_file_names });
        }
        match plan {
            LogicalPlan::Filter(filter) => match Marker::find(&filter.predicate) {
                Some((Marker::Watermark(delay), time)) => return self.watermark(filter, (time, delay), flow, above),
                Some((Marker::WithinWatermark, _)) => flow.is_within_watermark = true,
                Some((Marker::Observation, _)) | None => {}
            },
            LogicalPlan::Aggregate(aggregate) => return self.aggregation(aggregate, inputs, flow),
            LogicalPlan::Join(join) => {
                if let Some(operator) = self.join(join, inputs, flow)? {
                    return Ok(operator);
                }
            }
            LogicalPlan::Union(_) if !inputs.iter().all(|input| input.is_stream) => {
                return Err(refused("a union of a stream and a table", "read both with spark.readStream"));
            }
            LogicalPlan::Sort(_) | LogicalPlan::Limit(_) if is_whole => {}
            LogicalPlan::Limit(limit) => {
                let (OutputMode::Append, SkipType::Literal(0), FetchType::Literal(Some(rows))) =
                    (self.mode, limit.get_skip_type()?, limit.get_fetch_type()?)
                else {
                    return Err(refused("this limit or offset of a stream", "apply it in foreachBatch()"));
                };
                self.state_tables += 1;
                return Ok(Operator::Limit(rows));
            }
            LogicalPlan::Sort(_) => {
                return Err(refused(
                    "sorting a stream",
                    "sort groups in the output mode complete, or in foreachBatch()",
                ));
            }
            LogicalPlan::Window(_) | LogicalPlan::Distinct(_) | LogicalPlan::RecursiveQuery(_) => {
                return Err(refused("a window function or recursion over a stream", "apply it in foreachBatch()"));
            }
            _ => {}
        }
        Ok(Operator::Stateless(Box::new(plan.clone())))
    }

    /// What a node passes on of its inputs.
    fn merge(&self, plan: &LogicalPlan, inputs: &[Flow]) -> Flow {
        let (columns, all): (_, Vec<EventTime>) =
            (plan.schema().columns(), inputs.iter().flat_map(|input| input.times.clone()).collect());
        let derived = |values: &[Expr]| {
            let pairs = values.iter().zip(columns.iter().cloned());
            pairs.filter_map(|(value, column)| event_time::derive(value, &all, column)).collect()
        };
        let times = match plan {
            LogicalPlan::Projection(projection) => derived(&projection.expr),
            LogicalPlan::Aggregate(aggregate) => derived(&aggregate.group_expr),
            LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => {
                let first = plan.inputs().first().map(|input| input.schema().columns()).unwrap_or_default();
                derived(&first.into_iter().map(Expr::Column).collect::<Vec<_>>())
            }
            _ => all.iter().filter(|time| columns.contains(&time.column)).cloned().collect(),
        };
        Flow {
            is_stream: self.is_stream_scan(plan) || inputs.iter().any(|input| input.is_stream),
            times,
            lag_us: inputs.iter().filter_map(|input| input.lag_us).max(),
            has_updates: inputs.iter().any(|input| input.has_updates),
            is_within_watermark: inputs.iter().any(|input| input.is_within_watermark),
        }
    }

    fn watermark(
        &self,
        filter: &Filter,
        marked: (&Expr, Duration),
        flow: &mut Flow,
        above: &Demand,
    ) -> Result<Operator> {
        let (time, delay) = marked;
        let kind = time.get_type(filter.input.schema())?;
        let is_window = matches!(&kind, DataType::Struct(fields) if fields.find("end").is_some());
        let (Some(column), true) = (time.try_as_col(), is_window || matches!(kind, DataType::Timestamp(_, Some(_))))
        else {
            return Err(refused(
                "a watermark of another type than timestamp, or of a field",
                "select it as such a column",
            ));
        };
        if flow.lag_us.is_some() && self.state_tables > 0 && flow.times.iter().all(|time| time.column != *column) {
            return Err(refused("a second watermark after an operator that has used one", "keep the first event time"));
        }
        let delay_us = i64::try_from(delay.as_micros()).unwrap_or(i64::MAX);
        flow.times = vec![EventTime { column: column.clone(), delay_us, is_window }];
        flow.lag_us = flow.lag_us.or(Some(0));
        let conditions =
            above.conditions.iter().filter(|condition| !condition.column_refs().contains(column)).cloned().collect();
        let keeps_scan = above.has_file_names;
        Ok(Operator::Watermark(Box::new(Watermark { time: column.clone(), delay, conditions, keeps_scan })))
    }

    fn deduplication(&mut self, keys: Vec<Expr>, flow: &mut Flow) -> Result<Operator> {
        self.add_state(flow, 1, "dropDuplicates()")?;
        let as_micros = |time: &EventTime| micros(Expr::Column(time.column.clone()));
        let in_keys = flow.times.iter().find(|time| keys.iter().any(|key| key.try_as_col() == Some(&time.column)));
        let (time, is_within_watermark) =
            (in_keys.or(flow.times.first()), std::mem::take(&mut flow.is_within_watermark));
        let expiry = match time {
            Some(time) if is_within_watermark => Some(as_micros(time) + lit(time.delay_us)),
            None if is_within_watermark => {
                return Err(refused(
                    "dropDuplicatesWithinWatermark() without a watermark",
                    "call withWatermark() before",
                ));
            }
            _ => in_keys.map(as_micros),
        };
        self.uses_watermark |= flow.lag_us.is_some();
        let time = time.map(as_micros);
        Ok(Operator::Deduplicate(Box::new(Deduplication { keys, time, expiry, is_within_watermark })))
    }

    /// Notes an operator with so many tables, whose input is `flow`.
    fn add_state(&mut self, flow: &Flow, tables: usize, what: &str) -> Result<()> {
        if flow.has_updates {
            let remedy = "write the output mode append with a watermark, or apply it in foreachBatch()";
            return Err(refused(&format!("{what} of groups that later batches give again"), remedy));
        }
        self.state_tables += tables;
        Ok(())
    }

    fn is_stream_scan(&self, plan: &LogicalPlan) -> bool {
        let is_stream = |name: &str| self.stream_tables.iter().any(|table| table == name);
        match plan {
            LogicalPlan::TableScan(scan) => is_stream(scan.table_name.table()),
            // The scan of a source that is a view has become its plan.
            LogicalPlan::SubqueryAlias(alias) => is_stream(alias.alias.table()),
            _ => false,
        }
    }

    fn check_subqueries(&self, plan: &LogicalPlan) -> Result<()> {
        let mut has_stream = false;
        plan.apply_subqueries(|subquery| {
            subquery.apply_with_subqueries(|node| {
                has_stream |= self.is_stream_scan(node);
                Ok(TreeNodeRecursion::Continue)
            })
        })?;
        if has_stream { Err(refused("a stream in a subquery", "write a join")) } else { Ok(()) }
    }
}

/// The keys and the input of what the resolver makes of `DISTINCT` and `dropDuplicates`: the first row by the number that a
/// window without an order of its own gives.
fn deduplication_keys(plan: &LogicalPlan) -> Option<(Vec<Expr>, &LogicalPlan)> {
    let filter = match plan {
        LogicalPlan::Distinct(Distinct::All(input)) => {
            return Some((input.schema().columns().into_iter().map(Expr::Column).collect(), input));
        }
        LogicalPlan::Filter(filter) => filter,
        _ => return None,
    };
    let LogicalPlan::Window(window) = filter.input.as_ref() else { return None };
    let [Expr::Alias(number)] = window.window_expr.as_slice() else { return None };
    let Expr::WindowFunction(call) = number.expr.as_ref() else { return None };
    let keys = &call.params.partition_by;
    let is_first = filter.predicate == Expr::Column(Column::from_name(&number.name)).eq(lit(1_u64));
    let is_unordered = call.params.order_by.iter().map(|sort| &sort.expr).eq(keys);
    (is_first && is_unordered && call.fun.name() == "row_number").then(|| (keys.clone(), window.input.as_ref()))
}

fn refused(what: &str, remedy: &str) -> EngineError {
    EngineError::invalid("stream-query", format!("{what} is not supported: {remedy}"))
}
