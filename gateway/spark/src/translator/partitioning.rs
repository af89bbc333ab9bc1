//! The partitions that a program asks for, where it can see them: in `spark_partition_id()` and in the files of a write. Edge: asks
//! for columns.
//!
//! The engine divides its work as it likes. The number of a row's partition is a value that is computed like any other.

use bytes::Bytes;
use lake_engine_connectors::export::FILE_NUMBER;
use lake_job_sql::MAKE_ROWS;
use lake_proto::Fault;
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::{Expression, RepartitionByExpression};
use lake_syntax::{Call, Expr, ExprId, Literal, NodeId, Order, Plan, PlanId, SortKey, Transform, Window};

use super::nodes::ascending;
use super::seeds::is_by_partition;
use super::{Streams, Translator};
use crate::messages::decode;
use crate::part::Query;
use crate::settings::{READS_PARTITION_ID, REPARTITION};

/// Larger numbers tune Spark's tasks, and are left to the engine.
const MAX_FILES: i32 = 32;
/// The partition of a row of a range, from its start, its step, and the numbers of partitions and rows.
const SLICE_OF_ID: &str = "(((id - $1) DIV $2 + 1) * $3 - 1) DIV $4";

/// Which partition a row is in.
#[derive(Clone)]
pub(super) enum Scheme {
    RoundRobin,
    Hash(Vec<ExprId>),
    Ranges(Vec<SortKey>),
    Number(ExprId),
    /// Those of `spark.range`.
    Slices {
        start: i64,
        end: i64,
        step: i64,
    },
}

/// The last step that has divided the rows, and what has happened to them since.
struct Partitioning {
    plan: PlanId,
    scheme: Scheme,
    count: i32,
    /// What `coalesce` has left of them.
    merged: i32,
    /// The names of the columns that were set; `None` if others may have gone or moved.
    new_columns: Option<Vec<String>>,
    is_filtered: bool,
}

impl Translator<'_> {
    /// `df.repartition(…)` by values, `repartitionByRange` and `repartitionById`.
    pub(super) fn repartition_by(&mut self, step: &RepartitionByExpression, input: PlanId) -> Result<PlanId, Fault> {
        let (mut keys, mut order) = (Vec::new(), Vec::new());
        for bytes in &step.partition_exprs {
            match decode::<Expression>(bytes)?.expr_type {
                Some(ExprType::SortOrder(key)) => order.push(key),
                Some(ExprType::DirectShufflePartitionId(wrapper)) => {
                    let number = self.value(Some(&decode::<Bytes>(&wrapper)?))?;
                    return Ok(self.repartition(input, Scheme::Number(number), step.num_partitions));
                }
                _ => keys.push(self.value(Some(bytes))?),
            }
        }
        let scheme = if order.is_empty() { Scheme::Hash(keys) } else { Scheme::Ranges(self.sort_keys(&order)?) };
        Ok(self.repartition(input, scheme, step.num_partitions))
    }

    /// Without a count, Spark chooses one by the size of the rows.
    pub(super) fn repartition(&mut self, input: PlanId, scheme: Scheme, count: Option<i32>) -> PlanId {
        let keys = if let Scheme::Hash(keys) = &scheme { keys.clone() } else { Vec::new() };
        let partitions = count.and_then(|count| count.try_into().ok());
        let plan = self.transform(input, Transform::Repartition { partitions, keys, shuffles: true });
        self.has_partitions |= count != Some(1);
        self.schemes.extend(count.filter(|count| *count > 0).map(|count| (plan, (scheme, count))));
        plan
    }

    /// The query of rows that go to the client. Those of `repartitionByRange` come in the order of their ranges.
    pub(crate) async fn translate_for_client(&mut self, relation: &Bytes) -> Result<Query, Fault> {
        let frame = self.relation(Some(relation)).await?;
        let mut plan = frame.plan;
        while let Plan::Frame { input, .. } | Plan::Limit { input, .. } = self.tree[plan] {
            plan = input;
        }
        if self.streams == Streams::Refused
            && let Some(Partitioning { plan, scheme: Scheme::Ranges(keys), count: 2.., .. }) = self.partitioning(plan)
        {
            let input = self.plan(self.tree[plan].clone());
            self.tree[plan] = Plan::Sort { input, order: Order { keys, is_global: true } };
        }
        self.finish(frame).await
    }

    /// Gives the calls of `spark_partition_id()` in the step above `input` their values.
    pub(super) async fn fill_partition_ids(&mut self, input: PlanId) -> Result<(), Fault> {
        let calls = std::mem::take(&mut self.partition_ids);
        let value = match self.partitioning(input).filter(|_| !self.step.is_correlated) {
            Some(partitioning) => self.partition_id(&partitioning).await?,
            None => None,
        };
        let Some(value) = value else {
            self.triggers.insert(READS_PARTITION_ID.to_owned());
            self.triggers.extend(self.has_partitions.then(|| REPARTITION.to_owned()));
            return Ok(());
        };
        for call in calls {
            self.tree[call] = Expr::Alias { value, names: vec!["SPARK_PARTITION_ID()".to_owned()], metadata: None };
            self.texts.insert(call, "spark_partition_id()".to_owned());
        }
        Ok(())
    }

    /// In a range with several partitions, `monotonically_increasing_id()` has the partition in its upper bits, as in Spark.
    pub(super) fn fill_row_ids(&mut self, input: PlanId) -> Result<(), Fault> {
        for call in std::mem::take(&mut self.row_ids) {
            let Some(slice) = self.slice_by_position(input)? else { break };
            let value = self.formula("shiftleft($1, 33) + monotonically_increasing_id() - $1 * $2 DIV $3", &slice)?;
            let name = self.describe(call);
            self.tree[call] = Expr::Alias { value, names: vec![name.clone()], metadata: None };
            self.texts.insert(call, name);
        }
        Ok(())
    }

    /// Whether the rows are still in the several partitions of a `spark.range`.
    pub(super) fn is_sliced_range(&self, plan: PlanId) -> bool {
        let is_sliced = |found: Partitioning| {
            matches!(found.scheme, Scheme::Slices { .. }) && found.count > 1 && found.merged == found.count
        };
        self.has_partitions && self.partitioning(plan).is_some_and(is_sliced) && self.has_fixed_order(plan)
    }

    /// Which of those a row is in, if its `id` or its position still says so.
    pub(super) async fn slice_number(&mut self, plan: PlanId) -> Result<Option<ExprId>, Fault> {
        let Some(partitioning) = self.is_sliced_range(plan).then(|| self.partitioning(plan)).flatten() else {
            return Ok(None);
        };
        match self.partition_id(&partitioning).await? {
            None => Ok(self.slice_by_position(plan)?.map(|[number, ..]| number)),
            by_id => Ok(by_id),
        }
    }

    /// The partition of a row, and the numbers of rows and partitions, if a plan has exactly the rows of such a range.
    fn slice_by_position(&mut self, plan: PlanId) -> Result<Option<[ExprId; 3]>, Fault> {
        let changes_rows = |step: &Plan| match step {
            Plan::Select(select) => self.plain_columns(&select.items).is_none(),
            Plan::Transform { transform, .. } => match &**transform {
                Transform::WithColumns(items) => self.plain_columns(items).is_none(),
                other => !matches!(other, Transform::ToDf(_) | Transform::Rename(_) | Transform::Drop { .. }),
            },
            other => matches!(other, Plan::Filter { .. }),
        };
        if !self.is_sliced_range(plan) || self.has_plan(plan, changes_rows) {
            return Ok(None);
        }
        let Some(Partitioning { scheme: Scheme::Slices { start, end, step }, count, .. }) = self.partitioning(plan)
        else {
            return Ok(None);
        };
        let [rows, count] =
            [range_length(start, end, step), i64::from(count)].map(|number| self.constant(Literal::BigInt(number)));
        Ok(Some([self.formula("((monotonically_increasing_id() + 1) * $2 - 1) DIV $1", &[rows, count])?, rows, count]))
    }

    /// The number of files that a program wants its rows in, and the columns that choose among them.
    pub(crate) fn file_layout(&self, plan: PlanId) -> Option<(usize, Vec<String>)> {
        let Partitioning { scheme, merged, .. } = self.partitioning(plan)?;
        let name =
            |key: &ExprId| if let Expr::Column { parts, .. } = &self.tree[*key] { parts.last().cloned() } else { None };
        let keys: Vec<String> = match scheme {
            _ if merged == 1 => Vec::new(),
            Scheme::RoundRobin => Vec::new(),
            Scheme::Hash(keys) => keys.iter().map(name).collect::<Option<_>>()?,
            _ => return None,
        };
        Some((merged.try_into().ok()?, keys))
    }

    /// Adds the number of its file to each row, if the program wants several.
    pub(crate) async fn number_files(&mut self, plan: PlanId) -> Result<PlanId, Fault> {
        let is_wanted = |found: &Partitioning| {
            (2..=MAX_FILES).contains(&found.merged) && self.client.warehouse.policy().follows_spark
        };
        let Some(partitioning) = self.partitioning(plan).filter(is_wanted) else { return Ok(plan) };
        let count = self.constant(Literal::Int(partitioning.merged));
        let number = match partitioning.scheme {
            Scheme::RoundRobin => Some(self.formula("monotonically_increasing_id() % $1", &[count])?),
            _ => self.partition_id(&partitioning).await?,
        };
        // One file keeps the rows of a key together, too.
        let Some(number) = number else { return Ok(plan) };
        let number = self.alias(number, FILE_NUMBER);
        let numbered = self.transform(plan, Transform::WithColumns(vec![number]));
        Ok(self.sort_stably(numbered, &[FILE_NUMBER.to_owned()]))
    }

    /// The partition of a row and the number of all rows, for a single partition and for the partitions of a range.
    pub(super) fn fixed_partitions(&mut self, plan: PlanId) -> Result<Option<[ExprId; 2]>, Fault> {
        let slices = match self.partitioning(plan) {
            Some(Partitioning { merged: 1, .. }) => {
                let partition = self.constant(Literal::Int(0));
                return Ok(Some([partition, self.formula("count(1) OVER ()", &[])?]));
            }
            Some(Partitioning { scheme: Scheme::Slices { start, end, step }, count, merged, new_columns, .. }) => {
                let has_id = new_columns.is_some_and(|names| names.iter().all(|name| name != "id"));
                (has_id && merged == count).then_some([start, end, step, i64::from(count)])
            }
            Some(_) => None,
            None => self.range_arguments(plan),
        };
        let Some([start, end, step, count]) = slices else { return Ok(None) };
        let [start, step, count, rows] =
            [start, step, count, range_length(start, end, step)].map(|number| self.constant(Literal::BigInt(number)));
        Ok(Some([self.formula(SLICE_OF_ID, &[start, step, count, rows])?, rows]))
    }

    /// Those of `range(start, end, step, partitions)` in SQL.
    fn range_arguments(&self, mut plan: PlanId) -> Option<[i64; 4]> {
        while let Plan::Alias { input, columns, .. } = &self.tree[plan]
            && columns.is_empty()
        {
            plan = *input;
        }
        let Plan::TableFunction(call) = &self.tree[plan] else { return None };
        let number = |id: &ExprId| match self.tree[*id] {
            Expr::Literal(Literal::Int(number)) => Some(i64::from(number)),
            Expr::Literal(Literal::BigInt(number)) => Some(number),
            _ => None,
        };
        let numbers: Vec<i64> = call.arguments.iter().map(number).collect::<Option<_>>()?;
        <[i64; 4]>::try_from(numbers).ok().filter(|_| call.name == "range")
    }

    fn partitioning(&self, mut plan: PlanId) -> Option<Partitioning> {
        let (mut merged, mut new_columns, mut is_filtered) = (i32::MAX, Some(Vec::new()), false);
        loop {
            let division = self.schemes.get(&plan).cloned().or_else(|| self.hinted_scheme(plan));
            if let Some((scheme, count)) = division.or((merged == 1).then_some((Scheme::RoundRobin, 1))) {
                return Some(Partitioning { plan, scheme, count, merged: merged.min(count), new_columns, is_filtered });
            }
            match &self.tree[plan] {
                Plan::Frame { .. } => {}
                Plan::Sort { order, .. } if !order.is_global => {}
                Plan::Filter { .. } => is_filtered = true,
                Plan::Alias { .. } => new_columns = None,
                Plan::Select(select)
                    if select.grouping.is_none() && select.distinct.is_none() && select.order.is_none() =>
                {
                    new_columns = None
                }
                Plan::Transform { transform, .. } => match &**transform {
                    Transform::Repartition { partitions, shuffles: false, .. } => {
                        merged = merged.min((*partitions)?.try_into().ok()?)
                    }
                    Transform::Hint { name, parameters } if name == "coalesce" => {
                        merged = merged.min(self.count_in(parameters)?)
                    }
                    Transform::Repartition { .. } | Transform::Deduplicate { .. } => return None,
                    Transform::WithColumns(items) => {
                        new_columns = new_columns.zip(self.plain_columns(items)).map(|(old, new)| [old, new].concat());
                    }
                    _ => new_columns = None,
                },
                _ => return None,
            }
            let NodeId::Plan(input) = *self.tree.children(plan).first()? else { return None };
            plan = input;
        }
    }

    /// `/*+ REPARTITION(4, key) */` and `df.hint("repartition", 4, "key")`.
    pub(super) fn hinted_scheme(&self, plan: PlanId) -> Option<(Scheme, i32)> {
        let Plan::Transform { transform, .. } = &self.tree[plan] else { return None };
        let Transform::Hint { name, parameters } = &**transform else { return None };
        let scheme = match (name.as_str(), parameters.get(1..)?) {
            ("repartition" | "rebalance", []) => Scheme::RoundRobin,
            ("repartition" | "rebalance", keys) => Scheme::Hash(keys.to_vec()),
            ("repartition_by_range", keys @ [_, ..]) => Scheme::Ranges(ascending(keys)),
            _ => return None,
        };
        Some((scheme, self.count_in(parameters)?))
    }

    pub(super) fn count_in(&self, parameters: &[ExprId]) -> Option<i32> {
        match self.tree[*parameters.first()?] {
            Expr::Literal(Literal::Int(count @ 1..)) => Some(count),
            _ => None,
        }
    }

    /// The names of new columns, unless one of them makes or moves rows.
    fn plain_columns(&self, items: &[ExprId]) -> Option<Vec<String>> {
        let mut found = Vec::new();
        for node in items.iter().flat_map(|item| self.tree.descendants(*item)) {
            let NodeId::Expr(id) = node else { return None };
            match &self.tree[id] {
                Expr::Call(call)
                    if (call.window.is_some() && !is_by_partition(call)) || MAKE_ROWS.contains(&call.name.as_str()) =>
                {
                    return None;
                }
                Expr::Call(call) if self.client.is_aggregate(&call.name) => return None,
                Expr::Alias { names, .. } => found.extend(names.iter().map(|name| name.to_lowercase())),
                _ => {}
            }
        }
        Some(found)
    }

    /// `None` when the columns or rows that decide it are not there any more.
    async fn partition_id(&mut self, partitioning: &Partitioning) -> Result<Option<ExprId>, Fault> {
        if partitioning.merged == 1 {
            return Ok(Some(self.constant(Literal::Int(0))));
        }
        let Some(new_columns) = &partitioning.new_columns else { return Ok(None) };
        let schema = Box::pin(self.columns(partitioning.plan)).await?;
        if schema.fields().iter().any(|field| new_columns.contains(&field.name().to_lowercase())) {
            return Ok(None);
        }
        let [count, merged] =
            [partitioning.count, partitioning.merged].map(|count| self.constant(Literal::BigInt(count.into())));
        let id = match partitioning.scheme.clone() {
            Scheme::RoundRobin | Scheme::Ranges(_) if partitioning.is_filtered => return Ok(None),
            Scheme::RoundRobin => {
                let keys = self.all_sort_keys(&schema)?;
                let number = self.ranking("row_number", keys);
                self.formula("($1 - 1) % $2", &[number, count])?
            }
            Scheme::Ranges(keys) => {
                let rank = self.ranking("rank", keys);
                self.formula("($1 - 1) * $2 DIV count(1) OVER ()", &[rank, count])?
            }
            Scheme::Hash(keys) => {
                let hash = self.call("hash", keys);
                self.formula("pmod($1, $2)", &[hash, count])?
            }
            Scheme::Number(number) => self.formula("pmod(coalesce($1, 0), $2)", &[number, count])?,
            Scheme::Slices { start, end, step } => {
                let rows = range_length(start, end, step);
                let [start, step, rows] = [start, step, rows].map(|number| self.constant(Literal::BigInt(number)));
                self.formula(SLICE_OF_ID, &[start, step, count, rows])?
            }
        };
        self.formula("CAST($1 * $2 DIV $3 AS INT)", &[id, merged, count]).map(Some)
    }

    pub(super) fn ranking(&mut self, function: &str, order_by: Vec<SortKey>) -> ExprId {
        let window = Some(Window { order_by, ..Window::default() });
        self.expr(Expr::Call(Box::new(Call { window, ..Call::new(function, Vec::new()) })))
    }
}

/// At least 1, so that it can be divided by.
fn range_length(start: i64, end: i64, step: i64) -> i64 {
    end.abs_diff(start).div_ceil(step.unsigned_abs().max(1)).max(1).cast_signed()
}
