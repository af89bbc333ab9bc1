//! A query block while it is planned: columns that have an id, and get their operator when they are needed. Pure.

use std::collections::{BTreeMap, HashSet};
use std::mem::take;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, NullHandling, RecursionUnnestOption, UnnestOptions, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{compare_sort_expr, generate_sort_key};
use datafusion::logical_expr::{Expr, Filter, LogicalPlan, SortExpr, Unnest, Window, expr};
use lake_engine_functions::sliding_windows;

use super::inspect::{contains, is_unnest, references};
use crate::resolver::state::Resolver;
use crate::spark::is_sliding;

#[derive(Default)]
pub(in crate::resolver) struct Block {
    pub(super) plan: LogicalPlan,
    /// The values of columns that the plan does not have yet, by id. They may refer to each other.
    pub(super) pending: BTreeMap<String, Expr>,
    /// Columns whose arrays are unnested side by side.
    pub(super) generators: Vec<Vec<Column>>,
    /// Calls that were taken out of expressions, with their columns.
    pub(super) hoisted: Vec<(Expr, Column)>,
    /// The generator of DataFusion's `unnest`, all calls of which go side by side.
    pub(super) zipped: Option<usize>,
}

/// The keys of a window, and for each whether it partitions.
type WindowKeys = Vec<(SortExpr, bool)>;

impl Block {
    pub(super) fn new(plan: LogicalPlan) -> Self {
        Self { plan, ..Self::default() }
    }

    /// The value of a pending column, or else the expression itself.
    pub(super) fn definition<'e>(&'e self, expr: &'e Expr) -> &'e Expr {
        expr.try_as_col().and_then(|column| self.pending.get(&column.name)).unwrap_or(expr)
    }

    /// The expression without pending columns.
    pub(super) fn inline(&self, expr: &Expr) -> Result<Expr> {
        let inlined = expr.clone().transform_down(|mut node| {
            while let Some(value) = node.try_as_col().and_then(|column| self.pending.get(&column.name)) {
                node = value.clone();
            }
            Ok(Transformed::yes(node))
        })?;
        Ok(inlined.data)
    }

    /// Whether the expression, or a pending column that it needs, has such a node.
    pub(super) fn reaches(&self, expr: &Expr, is_wanted: fn(&Expr) -> bool) -> bool {
        let has_it = |column: &Column| self.pending.get(&column.name).is_some_and(|value| contains(value, is_wanted));
        contains(expr, is_wanted) || self.needed(references(expr)).iter().any(has_it)
    }

    /// The pending ones of these columns, and all that they need.
    fn needed(&self, mut columns: Vec<Column>) -> Vec<Column> {
        let (mut needed, mut seen) = (Vec::new(), HashSet::new());
        columns.reverse();
        while let Some(column) = columns.pop() {
            if let Some((id, value)) = self.pending.get_key_value(&column.name)
                && seen.insert(id)
            {
                columns.extend(references(value));
                columns.extend(self.generators.iter().filter(|all| all.contains(&column)).flatten().cloned());
                needed.push(column);
            }
        }
        needed
    }

    fn take_values(&mut self, columns: &[Column]) -> Vec<(Column, Expr)> {
        columns.iter().filter_map(|column| Some((column.clone(), self.pending.remove(&column.name)?))).collect()
    }

    /// One operator for each order. One that extends another comes first, so that the rows are sorted once for both.
    fn append_windows(&mut self, calls: Vec<(Column, Expr)>) -> Result<()> {
        let mut windows: Vec<(WindowKeys, Vec<Expr>)> = Vec::new();
        for (column, call) in calls {
            let Expr::WindowFunction(function) = &call else { continue };
            let keys = generate_sort_key(&function.params.partition_by, &function.params.order_by)?;
            match windows.iter_mut().find(|(known, _)| *known == keys) {
                Some((_, calls)) => calls.push(call.alias(column.name)),
                None => windows.push((keys, vec![call.alias(column.name)])),
            }
        }
        windows.sort_by(|(one, _), (other, _)| {
            let mut orders =
                one.iter().zip(other).map(|(one, other)| compare_sort_expr(&one.0, &other.0, self.plan.schema()));
            orders.find(|order| order.is_ne()).unwrap_or(other.len().cmp(&one.len()))
        });
        for (_, calls) in windows {
            self.plan = LogicalPlan::Window(Window::try_new(calls, Arc::new(take(&mut self.plan)))?);
        }
        Ok(())
    }
}

pub(super) fn column_ids(plan: &LogicalPlan) -> HashSet<String> {
    plan.schema().fields().iter().map(|field| field.name().clone()).collect()
}

impl Resolver<'_> {
    /// An id for a value.
    pub(super) fn column_for(&mut self, name: &str, value: &Expr) -> Result<Column> {
        let field = self.field(value)?;
        Ok(self.columns.add_computed(name, &field))
    }

    pub(super) fn define(&mut self, block: &mut Block, name: &str, value: Expr) -> Result<Column> {
        let column = self.column_for(name, &value)?;
        block.pending.insert(column.name.clone(), value);
        Ok(column)
    }

    /// The value as a column, so that it is computed once.
    pub(in crate::resolver) fn define_once(&mut self, block: &mut Block, value: Expr) -> Result<Column> {
        match value {
            Expr::Column(column) => Ok(column),
            other => self.define(block, "expr", other),
        }
    }

    /// Replaces window functions by pending columns.
    pub(super) fn hoist_windows(&mut self, block: &mut Block, expr: Expr) -> Result<Expr> {
        self.hoist_calls(block, expr, |node| matches!(node, Expr::WindowFunction(_)))
    }

    pub(super) fn hoist_calls(&mut self, block: &mut Block, expr: Expr, is_wanted: fn(&Expr) -> bool) -> Result<Expr> {
        if !contains(&expr, is_wanted) {
            return Ok(expr);
        }
        let hoisted = expr.transform_up(|node| {
            if !is_wanted(&node) {
                return Ok(Transformed::no(node));
            }
            if let Some((_, column)) = block.hoisted.iter().find(|(known, _)| *known == node && !node.is_volatile()) {
                return Ok(Transformed::yes(Expr::Column(column.clone())));
            }
            let name = if let Expr::WindowFunction(call) = &node { call.fun.name() } else { "element" };
            let column = self.define(block, name, node.clone())?;
            if let Expr::Unnest(call) = &node {
                let next = block.generators.len();
                let index = if block.reaches(&call.expr, is_unnest) { next } else { *block.zipped.get_or_insert(next) };
                match block.generators.get_mut(index) {
                    Some(generator) => generator.push(column.clone()),
                    None => block.generators.push(vec![column.clone()]),
                }
            }
            block.hoisted.push((node, column.clone()));
            Ok(Transformed::yes(Expr::Column(column)))
        })?;
        Ok(hoisted.data)
    }

    /// Takes the window functions out of the values of these columns.
    fn hoist_pending(&mut self, block: &mut Block, columns: &[Column]) -> Result<()> {
        for column in columns {
            if block.hoisted.iter().all(|(call, known)| known != column || is_unnest(call))
                && let Some((id, value)) = block.pending.remove_entry(&column.name)
            {
                let value = self.hoist_windows(block, value)?;
                block.pending.insert(id, value);
            }
        }
        Ok(())
    }

    /// Plans all generators, and then all windows: those of `clauses` and those that `outputs` need.
    pub(super) fn compute_windows(
        &mut self,
        block: &mut Block,
        outputs: &[Column],
        mut clauses: Vec<&mut Expr>,
    ) -> Result<()> {
        self.hoist_sliding_window(block, &mut clauses)?;
        let generated = block.generators.concat();
        self.compute_columns(block, generated)?;
        let needed = block.needed(outputs.to_vec());
        self.hoist_pending(block, &needed)?;
        for clause in clauses {
            *clause = self.hoist_windows(block, take(clause))?;
        }
        let windows = block.hoisted.iter().map(|(_, column)| column.clone()).collect();
        self.compute_columns(block, windows)
    }

    /// A time window that overlaps others is a generator, however often it is called.
    fn hoist_sliding_window(&mut self, block: &mut Block, clauses: &mut [&mut Expr]) -> Result<()> {
        let mut windows = Block::default();
        for value in block.pending.values_mut().chain(clauses.iter_mut().map(|clause| &mut **clause)) {
            *value = self.hoist_calls(&mut windows, take(value), is_sliding)?;
        }
        let Some((Expr::ScalarFunction(call), column)) = windows.hoisted.pop() else { return Ok(()) };
        if !windows.hoisted.is_empty() {
            return plan_err!("a query has one window of a length and a slide, not several");
        }
        let all = Box::new(sliding_windows().call(call.args));
        block.pending.insert(column.name.clone(), Expr::Unnest(expr::Unnest { expr: all, outer: false }));
        block.generators.push(vec![column]);
        Ok(())
    }

    /// Adds the pending ones of these columns to the plan.
    pub(super) fn compute_columns(&mut self, block: &mut Block, columns: Vec<Column>) -> Result<()> {
        let needed = block.needed(columns);
        self.hoist_pending(block, &needed)?;
        let mut needed = block.needed(needed);
        while !needed.is_empty() {
            let (mut values, mut windows, mut arrays) = (Vec::new(), Vec::new(), Vec::new());
            let is_pending = |column: &Column| block.pending.contains_key(&column.name);
            for column in &needed {
                match block.pending.get(&column.name).filter(|value| !references(value).iter().any(is_pending)) {
                    Some(Expr::WindowFunction(_)) => windows.push(column.clone()),
                    Some(Expr::Unnest(_)) => arrays.push(column.clone()),
                    Some(_) => values.push(column.clone()),
                    None => {}
                }
            }
            let generator = block.generators.iter().find(|all| all.iter().all(|column| arrays.contains(column)));
            if !values.is_empty() {
                let values = block.take_values(&values);
                self.append_values(block, values)?;
            } else if !windows.is_empty() {
                let windows = block.take_values(&windows);
                block.append_windows(windows)?;
            } else if let Some(generator) = generator.cloned() {
                self.append_generator(block, &generator)?;
            } else {
                return internal_err!("columns of a SELECT depend on each other");
            }
            needed.retain(|column| block.pending.contains_key(&column.name));
        }
        Ok(())
    }

    fn append_values(&mut self, block: &mut Block, values: Vec<(Column, Expr)>) -> Result<()> {
        let mut items: Vec<Expr> = block.plan.schema().iter().map(Expr::from).collect();
        items.extend(values.into_iter().map(|(column, value)| value.alias_qualified(column.relation, column.name)));
        block.plan = self.projection(take(&mut block.plan), items)?;
        self.columns.update(block.plan.schema());
        Ok(())
    }

    fn append_generator(&mut self, block: &mut Block, elements: &[Column]) -> Result<()> {
        let mut options = UnnestOptions::new().with_null_handling(NullHandling::Drop);
        let (mut arrays, mut inputs) = (Vec::new(), Vec::new());
        for (output_column, value) in block.take_values(elements) {
            let Expr::Unnest(call) = value else { return internal_err!("a generator unnests arrays") };
            if call.outer {
                options = options.with_null_handling(NullHandling::PreserveAndExpandEmpty);
            }
            let input_column = self.column_for("elements", &call.expr)?;
            arrays.push((input_column.clone(), *call.expr));
            inputs.push(input_column.clone());
            options = options.with_recursions(RecursionUnnestOption { input_column, output_column, depth: 1 });
        }
        self.append_values(block, arrays)?;
        block.plan = LogicalPlan::Unnest(Unnest::try_new(Arc::new(take(&mut block.plan)), inputs, options)?);
        Ok(())
    }

    /// The expression over columns that the plan has afterwards.
    pub(super) fn compute_inputs(&mut self, block: &mut Block, expr: Expr) -> Result<Expr> {
        let expr = self.hoist_windows(block, expr)?;
        self.compute_columns(block, references(&expr))?;
        Ok(expr)
    }

    pub(super) fn filter_block(&mut self, block: &mut Block, condition: Expr) -> Result<()> {
        let condition = self.compute_inputs(block, condition)?;
        block.plan = LogicalPlan::Filter(Filter::try_new(condition, Arc::new(take(&mut block.plan)))?);
        Ok(())
    }

    /// Adds what the values of these columns refer to, so that one projection can compute the rest.
    pub(super) fn compute_dependencies(&mut self, block: &mut Block, columns: &[Column]) -> Result<()> {
        let inputs = columns.iter().filter_map(|column| block.pending.get(&column.name)).flat_map(references).collect();
        self.compute_columns(block, inputs)
    }

    /// The plan with just these columns, after [`Self::compute_windows`]. Those of outer queries are left out.
    pub(super) fn project_block(&mut self, mut block: Block, columns: Vec<Column>) -> Result<LogicalPlan> {
        self.compute_dependencies(&mut block, &columns)?;
        let mut unused = column_ids(&block.plan);
        let mut items = Vec::with_capacity(columns.len());
        for column in columns {
            match block.pending.remove(&column.name) {
                Some(value) => items.push(value.alias_qualified(column.relation, column.name)),
                None if unused.remove(&column.name) => items.push(Expr::Column(column)),
                None => {}
            }
        }
        let plan = self.projection(block.plan, items)?;
        // Grouping sets make a value nullable after its column has got its id.
        self.columns.update(plan.schema());
        Ok(plan)
    }
}
