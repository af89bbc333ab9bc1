//! A Python function of rows whose only argument is the result of another one gets that object itself, as in Spark. Pure.
//!
//! Programs rely on it: `udf(len)` counts the words that `udf(str.split)` returns, although the declared type of that is a string.
//! Spark runs the inner function again for each such reader. Here it runs once, and gives a pair of its value and its object:
//!
//! ```text
//! Projection: words, size(words)            Projection: words, size(__pair_2)
//!   Projection: split(line) AS words          Projection: __pair_1.value AS words, __pair_1 AS __pair_2
//!                                               Projection: line, split(line) AS __pair_1
//! ```

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

use arrow::datatypes::{Field, Schema};
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRewriter};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::{get_field, named_struct};
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, ExprSchemable, Limit, LogicalPlan, Projection, ScalarUDF, Union, cast, lit};
use lake_engine_operators::python::Called;
use lake_engine_unnest::node_contains;
use lake_engine_unnest::shared_rows::{SharedId, as_shared};

use super::fallible::{is_random_or_join, project};

/// Begins the names of the columns with pairs.
const PAIR: &str = "__pair_";

/// The plan in which chained functions pass pairs. Its columns stay the same.
///
/// A limit without bounds marks a `repartition`, which ends a chain. These marks are removed.
///
/// # Errors
/// `internal` for a plan whose expressions do not fit its inputs.
pub fn chain_python_calls(mut plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut chains = Chains::default();
    loop {
        plan = plan.rewrite_with_subqueries(&mut chains)?.data;
        chains.to_expose = take(&mut chains.wanted);
        if chains.to_expose.is_empty() {
            break;
        }
    }
    let unmarked = plan.transform_up_with_subqueries(|node| match &node {
        LogicalPlan::Limit(mark) if is_mark(mark) => Ok(Transformed::yes(LogicalPlan::clone(&mark.input))),
        _ => Ok(Transformed::no(node)),
    });
    Ok(unmarked?.data)
}

/// Columns of shared rows by position, each with a function that takes its pairs.
type SharedColumns = BTreeMap<SharedId, BTreeMap<usize, ScalarUDF>>;

/// One pass over a plan. All uses of shared rows must have the same columns, so they get pairs in the pass after a reader has asked.
#[derive(Default)]
struct Chains {
    wanted: SharedColumns,
    to_expose: SharedColumns,
    /// For each node from the root to the one at hand, the positions of the input columns that it unnests.
    unnested: Vec<Vec<usize>>,
    pairs: usize,
}

impl TreeNodeRewriter for Chains {
    type Node = LogicalPlan;

    fn f_down(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        self.unnested.push(match &node {
            LogicalPlan::Unnest(unnest) => unnest.list_type_columns.iter().map(|(index, _)| *index).collect(),
            _ => Vec::new(),
        });
        Ok(Transformed::no(node))
    }

    fn f_up(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        self.unnested.pop();
        if let Some(columns) = as_shared(&node).and_then(|shared| self.to_expose.get(&shared.id)).cloned() {
            return self.expose_in_shared(node, &columns).map(Transformed::yes);
        }
        if !node_contains(&node, &mut |part| as_outer_call(part).is_some()) {
            return Ok(Transformed::no(node));
        }
        self.chain_in_node(node)
    }
}

impl Chains {
    fn chain_in_node(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        let mut input = match &node {
            LogicalPlan::Projection(projection) => Some(LogicalPlan::clone(&projection.input)),
            LogicalPlan::Filter(filter) => Some(LogicalPlan::clone(&filter.input)),
            _ => None,
        };
        let (names, columns) = (NamePreserver::new(&node), columns_of(&node));
        let (unnested, mut positions) = (self.unnested.last().cloned().unwrap_or_default(), 0..);
        let node = node.map_expressions(|expression| {
            // Spark computes the argument of a generator in that node, which it does not merge with a projection.
            let is_unnested = positions.next().is_some_and(|position| unnested.contains(&position));
            let name = names.save(&expression);
            let chained = expression.transform_up(|part| {
                let input = input.as_mut().filter(|_| !is_unnested);
                Ok(self.chain_call(&part, input)?.map_or(Transformed::no(part), Transformed::yes))
            })?;
            Ok(chained.update_data(|expression| name.restore(expression)))
        })?;
        let Some(input) = input.filter(|_| node.transformed) else { return Ok(node) };
        let node = with_input(node.data, &input)?;
        Ok(Transformed::yes(if node.schema().fields().len() == columns.len() { node } else { project(columns, node)? }))
    }

    /// No name repeats, because DataFusion takes two projections that read the same for one.
    fn new_pair_name(&mut self) -> String {
        self.pairs += 1;
        format!("{PAIR}{}", self.pairs)
    }

    /// `input` gets the column that the new call reads.
    fn chain_call(&mut self, call: &Expr, input: Option<&mut LogicalPlan>) -> Result<Option<Expr>> {
        let Some((outer, argument)) = as_outer_call(call) else { return Ok(None) };
        let pair = match (argument, input) {
            (Expr::ScalarFunction(inner), _) if Called::are_chained(outer, &inner.func) => pair_call(inner),
            (Expr::Column(column), Some(input)) => {
                let Some(index) = input.schema().maybe_index_of_column(column) else { return Ok(None) };
                self.expose(input, index, outer)?
            }
            _ => None,
        };
        Ok(pair.and_then(|pair| Some(Called::taking_pairs(outer)?.call(vec![pair]))))
    }

    /// Adds the pairs of the column `index` to a plan as its last column, if `outer` is chained to the function that computes it.
    ///
    /// Spark merges projections only across these nodes.
    fn expose(&mut self, plan: &mut LogicalPlan, index: usize, outer: &ScalarUDF) -> Result<Option<Expr>> {
        let input = match &*plan {
            LogicalPlan::Projection(projection) => {
                let Some(wider) = self.expose_in_projection(projection, index, outer)? else { return Ok(None) };
                *plan = wider;
                return Ok(last_column(plan));
            }
            LogicalPlan::Union(union) => {
                let Some(wider) = self.expose_in_union(union, index, outer)? else { return Ok(None) };
                *plan = wider;
                return Ok(last_column(plan));
            }
            LogicalPlan::Filter(filter) if !filter.predicate.exists(|part| Ok(is_random_or_join(part)))? => {
                &filter.input
            }
            LogicalPlan::Limit(limit) if !is_mark(limit) => &limit.input,
            LogicalPlan::SubqueryAlias(alias) => &alias.input,
            other => {
                if let Some(shared) = as_shared(other)
                    && self.expose(&mut shared.input.clone(), index, outer)?.is_some()
                {
                    self.wanted.entry(shared.id).or_default().insert(index, outer.clone());
                }
                return Ok(None);
            }
        };
        let mut input = LogicalPlan::clone(input);
        if self.expose(&mut input, index, outer)?.is_none() {
            return Ok(None);
        }
        *plan = with_input(plan.clone(), &input)?.recompute_schema()?;
        Ok(last_column(plan))
    }

    fn expose_in_projection(
        &mut self,
        node: &Projection,
        index: usize,
        outer: &ScalarUDF,
    ) -> Result<Option<LogicalPlan>> {
        let mut input = LogicalPlan::clone(&node.input);
        let (pair, is_new) = match node.expr.get(index).map(without_alias) {
            Some(Expr::Column(column)) => {
                let Some(below) = input.schema().maybe_index_of_column(column) else { return Ok(None) };
                (self.expose(&mut input, below, outer)?, false)
            }
            Some(Expr::ScalarFunction(inner)) if is_merged(outer, &inner.func) => {
                let call = pair_call(inner).map(|call| call.alias(self.new_pair_name()));
                input = project(columns_of(&input).into_iter().chain(call).collect(), input)?;
                (last_column(&input), true)
            }
            // An earlier reader has left the pairs.
            Some(Expr::ScalarFunction(field)) if field.name() == "get_field" => {
                let pair = field.args.first().and_then(Expr::try_as_col).filter(|column| column.name.starts_with(PAIR));
                let inner = pair.and_then(|pair| source_function(&input, input.schema().maybe_index_of_column(pair)?));
                (pair.cloned().map(Expr::Column).filter(|_| inner.is_some_and(|inner| is_merged(outer, inner))), false)
            }
            _ => return Ok(None),
        };
        let Some(pair) = pair else { return Ok(None) };
        let mut items = node.expr.clone();
        if is_new {
            read_from_pair(&mut items, &node.schema, index, pair.clone());
        }
        items.push(pair.alias(self.new_pair_name()));
        project(items, input).map(Some)
    }

    /// An input that has no such function gets pairs without objects.
    fn expose_in_union(&mut self, union: &Union, index: usize, outer: &ScalarUDF) -> Result<Option<LogicalPlan>> {
        let (mut inputs, mut pair_type) = (Vec::new(), None);
        for input in &union.inputs {
            let mut input = LogicalPlan::clone(input);
            let pair = self.expose(&mut input, index, outer)?;
            pair_type = pair.as_ref().map(|pair| pair.get_type(input.schema())).transpose()?.or(pair_type);
            inputs.push((input, pair.is_some()));
        }
        let Some(pair_type) = pair_type else { return Ok(None) };
        let mut wider = Vec::new();
        for (mut input, has_pairs) in inputs {
            if !has_pairs {
                let mut items = columns_of(&input);
                let value = items.get(index).cloned().unwrap_or_default();
                let pair =
                    named_struct(vec![lit(Called::VALUE), value, lit(Called::OBJECT), lit(ScalarValue::Binary(None))]);
                items.push(cast(pair, pair_type.clone()).alias(self.new_pair_name()));
                input = project(items, input)?;
            }
            wider.push(Arc::new(input));
        }
        let pairs = Field::new(self.new_pair_name(), pair_type, true);
        let schema = union.schema.join(&DFSchema::try_from(Schema::new(vec![pairs]))?)?;
        Ok(Some(LogicalPlan::Union(Union { inputs: wider, schema: Arc::new(schema) })))
    }

    /// The same columns, some of which are the values of shared pairs.
    fn expose_in_shared(&mut self, node: LogicalPlan, columns: &BTreeMap<usize, ScalarUDF>) -> Result<LogicalPlan> {
        let Some(mut input) = as_shared(&node).map(|shared| shared.input.clone()) else { return Ok(node) };
        let mut items = columns_of(&node);
        for (index, outer) in columns {
            if let Some(pair) = self.expose(&mut input, *index, outer)? {
                read_from_pair(&mut items, node.schema(), *index, pair);
            }
        }
        project(items, with_input(node, &input)?)
    }
}

const fn is_mark(limit: &Limit) -> bool {
    limit.skip.is_none() && limit.fetch.is_none()
}

/// The function and the argument of a call that may be the outer one of a chain.
fn as_outer_call(value: &Expr) -> Option<(&ScalarUDF, &Expr)> {
    let Expr::ScalarFunction(ScalarFunction { func, args }) = value else { return None };
    let [argument] = args.as_slice() else { return None };
    Called::may_take_pairs(func).then(|| (func.as_ref(), without_alias(argument)))
}

/// The function that computes a column, in any input of a union.
fn source_function(plan: &LogicalPlan, index: usize) -> Option<&ScalarUDF> {
    let LogicalPlan::Projection(Projection { expr, input, .. }) = plan else {
        return plan.inputs().into_iter().find_map(|input| source_function(input, index));
    };
    match without_alias(expr.get(index)?) {
        Expr::ScalarFunction(call) => Some(&call.func),
        other => source_function(input, input.schema().maybe_index_of_column(other.try_as_col()?)?),
    }
}

/// Spark keeps a nondeterministic function in its own projection, so its result is converted.
fn is_merged(outer: &ScalarUDF, inner: &ScalarUDF) -> bool {
    Called::are_chained(outer, inner) && !Called::is_nondeterministic(inner)
}

fn pair_call(inner: &ScalarFunction) -> Option<Expr> {
    Some(Called::giving_pairs(&inner.func)?.call(inner.args.clone()))
}

/// Makes one of the items that give these columns the value of a pair.
fn read_from_pair(items: &mut [Expr], columns: &DFSchema, index: usize, pair: Expr) {
    if let Some((item, (qualifier, field))) = items.iter_mut().zip(columns.iter()).nth(index) {
        let (value, metadata) = (get_field(pair, Called::VALUE), Some(field.as_ref().into()));
        *item = value.alias_qualified_with_metadata(qualifier.cloned(), field.name(), metadata);
    }
}

fn with_input(node: LogicalPlan, input: &LogicalPlan) -> Result<LogicalPlan> {
    Ok(node.map_children(|_| Ok(Transformed::yes(input.clone())))?.data)
}

fn columns_of(plan: &LogicalPlan) -> Vec<Expr> {
    plan.schema().iter().map(Expr::from).collect()
}

fn last_column(plan: &LogicalPlan) -> Option<Expr> {
    plan.schema().iter().last().map(Expr::from)
}

fn without_alias(mut value: &Expr) -> &Expr {
    while let Expr::Alias(alias) = value {
        value = &alias.expr;
    }
    value
}
