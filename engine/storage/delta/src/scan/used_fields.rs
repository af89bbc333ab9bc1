//! Tells scans which fields of their structs a plan uses. Pure.
//!
//! No type changes: a scan gives NULL for the fields that it does not read. So a node or a function that is not known here uses
//! all of its input.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Schema};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::functions::core::get_field;
use datafusion::physical_expr::expressions::{Column, Literal};
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateInputMode};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::limit::{GlobalLimitExec, LocalLimitExec};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::tree_node::PlanContext;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use lake_engine_base::variant::variant_type;
use lake_engine_optimizer::workarounds::struct_fields;

use super::exec::DeltaFilesScanExec;
use super::layout::Layout;

type Plan = Arc<dyn ExecutionPlan>;
/// The names that lead to the used fields of one value. An empty path is the whole value.
type Paths = BTreeSet<Vec<String>>;

/// Has Delta scans decode only the used fields of structs. No later rule may add a use of a column.
#[derive(Debug)]
pub struct UsedFields;

impl PhysicalOptimizerRule for UsedFields {
    fn name(&self) -> &'static str {
        "used_fields"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, _: &ConfigOptions) -> Result<Plan> {
        let is_struct = |field: &FieldRef| matches!(field.data_type(), DataType::Struct(_));
        if !plan.exists(|node| Ok(node.is::<DeltaFilesScanExec>() && node.schema().fields().iter().any(is_struct)))? {
            return Ok(plan);
        }
        // Each node has the paths of its output by column; `None` is all of every column.
        let narrowed = PlanContext::<Option<Vec<Paths>>>::new_default(plan).transform_down(|mut node| {
            let used = node.data.take().unwrap_or_else(|| vec![whole(); node.plan.schema().fields().len()]);
            if let Some(scan) = node.plan.downcast_ref::<DeltaFilesScanExec>() {
                node.plan = Arc::new(scan.with_layout(narrowed_layout(scan.layout(), &used)));
            } else if let [input] = node.children.as_mut_slice() {
                input.data = used_of_input(&node.plan, &input.plan.schema(), used);
            }
            Ok(Transformed::yes(node))
        })?;
        Ok(narrowed.data.plan)
    }
}

/// What a node uses of its only input, when `used` is used of its output.
fn used_of_input(node: &Plan, input: &Schema, used: Vec<Paths>) -> Option<Vec<Paths>> {
    let mut uses = Uses { input, columns: vec![Paths::new(); input.fields().len()] };
    if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        for (output, paths) in projection.expr().iter().zip(&used) {
            uses.add(&output.expr, paths)?;
        }
    } else if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
        for expression in aggregated(aggregate)? {
            uses.add(&expression, &whole())?;
        }
    } else {
        let keys = keys_of_passing(node)?;
        let places = node.downcast_ref::<FilterExec>().and_then(|filter| filter.projection().as_ref());
        for (output, paths) in used.into_iter().enumerate() {
            let place = places.map_or(Some(output), |places| places.get(output).copied())?;
            uses.columns.get_mut(place)?.extend(paths);
        }
        for key in keys {
            uses.add(&key, &whole())?;
        }
    }
    Some(uses.columns)
}

/// All that an aggregation evaluates; `None` when it reads states, which it finds by their places.
fn aggregated(aggregate: &AggregateExec) -> Option<Vec<PhysicalExprRef>> {
    if !matches!(aggregate.mode().input_mode(), AggregateInputMode::Raw) {
        return None;
    }
    let mut expressions = aggregate.group_expr().input_exprs();
    expressions.extend(aggregate.filter_expr().iter().flatten().cloned());
    for call in aggregate.aggr_expr() {
        expressions.extend(call.expressions());
        expressions.extend(call.order_bys().iter().map(|key| key.expr.clone()));
    }
    Some(expressions)
}

/// All that a node evaluates which passes rows on as they are; `None` for other nodes.
fn keys_of_passing(node: &Plan) -> Option<Vec<PhysicalExprRef>> {
    if let Some(filter) = node.downcast_ref::<FilterExec>() {
        return Some(vec![filter.predicate().clone()]);
    }
    let merged = node.downcast_ref::<SortPreservingMergeExec>().map(SortPreservingMergeExec::expr);
    if let Some(order) = node.downcast_ref::<SortExec>().map(SortExec::expr).or(merged) {
        return Some(order.iter().map(|key| key.expr.clone()).collect());
    }
    if let Some(repartition) = node.downcast_ref::<RepartitionExec>().filter(|node| !node.preserve_order()) {
        return match repartition.partitioning() {
            Partitioning::Hash(keys, _) => Some(keys.clone()),
            Partitioning::RoundRobinBatch(_) => Some(Vec::new()),
            Partitioning::Range(_) | Partitioning::UnknownPartitioning(_) => None,
        };
    }
    let is_limit = node.is::<GlobalLimitExec>() || node.is::<LocalLimitExec>();
    (is_limit || node.is::<CoalescePartitionsExec>() || node.is::<CooperativeExec>()).then(Vec::new)
}

/// What expressions use of the columns of `input`.
struct Uses<'a> {
    input: &'a Schema,
    columns: Vec<Paths>,
}

impl Uses<'_> {
    /// Notes an expression of whose value `paths` are used. `None` when it has a column that is not of the input.
    fn add(&mut self, expression: &PhysicalExprRef, paths: &Paths) -> Option<()> {
        let mut open = vec![(expression, paths.clone())];
        while let Some((expression, paths)) = open.pop() {
            if let Some(column) = expression.downcast_ref::<Column>() {
                self.input.fields().get(column.index()).filter(|field| field.name() == column.name())?;
                self.columns.get_mut(column.index())?.extend(paths);
            } else if let Some((value, names)) = field_access(expression) {
                open.push((value, paths.iter().map(|path| [names.as_slice(), path.as_slice()].concat()).collect()));
            } else {
                open.extend(expression.children().into_iter().map(|child| (child, whole())));
            }
        }
        Some(())
    }
}

/// The value and the names of `value.a.b`.
fn field_access(expression: &PhysicalExprRef) -> Option<(&PhysicalExprRef, Vec<String>)> {
    let call = expression.downcast_ref::<ScalarFunctionExpr>().filter(|call| call.name() == "get_field")?;
    if *call.fun() != *struct_fields::function() && *call.fun() != *get_field() {
        return None;
    }
    let (value, names) = call.args().split_first()?;
    let name = |name: &PhysicalExprRef| Some(name.downcast_ref::<Literal>()?.value().try_as_str()??.to_owned());
    Some((value, names.iter().map(name).collect::<Option<_>>()?))
}

fn whole() -> Paths {
    Paths::from([Vec::new()])
}

/// The layout that reads only `used` of each column of its output.
fn narrowed_layout(layout: &Layout, used: &[Paths]) -> Layout {
    let narrowed_column = |(index, field): (usize, &FieldRef)| {
        let outputs = layout.projection.iter().zip(layout.output.fields()).zip(used);
        let outputs: Vec<_> = outputs.filter(|((source, _), _)| **source == index).collect();
        let [((_, output), paths)] = outputs.as_slice() else { return field.clone() };
        let paths: Vec<&[String]> = paths.iter().map(Vec::as_slice).collect();
        narrowed(field, output.data_type(), &paths)
    };
    let fields: Vec<FieldRef> = layout.file.fields().iter().enumerate().map(narrowed_column).collect();
    let read = Arc::new(Schema::new(fields));
    Layout { narrowed: (read != layout.file).then_some(read), ..layout.clone() }
}

/// A field of the files with only what `paths` lead to. They have the names of `in_table`, which has its fields in the same places.
fn narrowed(field: &FieldRef, in_table: &DataType, paths: &[&[String]]) -> FieldRef {
    let (DataType::Struct(stored), DataType::Struct(named)) = (field.data_type(), in_table) else {
        return field.clone();
    };
    let leads_inside = |path: &&[String]| path.first().is_some_and(|name| named.find(name).is_some());
    if paths.is_empty() || *in_table == variant_type() || !paths.iter().all(leads_inside) {
        return field.clone();
    }
    let mut kept: Vec<FieldRef> = Vec::new();
    for (stored, named) in stored.iter().zip(named) {
        let below = paths.iter().filter_map(|path| path.split_first()).filter(|(name, _)| *name == named.name());
        let below: Vec<&[String]> = below.map(|(_, rest)| rest).collect();
        // NULL cannot stand in for a field that is declared without.
        if !below.is_empty() || !stored.is_nullable() {
            kept.push(narrowed(stored, named.data_type(), &below));
        }
    }
    Arc::new(field.as_ref().clone().with_data_type(DataType::Struct(kept.into())))
}
