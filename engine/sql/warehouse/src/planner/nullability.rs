//! Which columns of a query Spark calls NOT NULL, down to the elements of arrays. Pure.
//!
//! Programs compare schemas, so this follows Spark's rules and not DataFusion's. It is only reported: no plan relies on it.

mod calls;
mod expressions;

use std::collections::HashMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion, TreeNodeVisitor};
use datafusion::common::{Column, DFSchema, JoinType};
use datafusion::datasource::source_as_provider;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlan, TableScan, Unnest};
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::ml_vector::is_vector;
use lake_engine_sql::variant_type;

use self::expressions::infer;
use super::view::view_plan;

/// The `columns` of `plan` with Spark's nullability.
pub(crate) fn with_spark_nullability(columns: &SchemaRef, plan: &LogicalPlan, mode: EvalMode) -> SchemaRef {
    let found = output(plan, mode);
    if found.len() != columns.fields().len() {
        return columns.clone();
    }
    let fields: Vec<FieldRef> = columns.fields().iter().zip(&found).map(|(field, own)| own.apply(field)).collect();
    Arc::new(Schema::new_with_metadata(fields, columns.metadata().clone()))
}

/// Of a value and its parts. The default allows NULL everywhere.
#[derive(Debug, Clone, Default)]
struct Nullability {
    is_required: bool,
    /// The fields of a struct, the element of an array, or the key and the value of a map. Missing ones are the default.
    /// An array that a generator makes of a map has a second one: the element as the generator reports it.
    parts: Vec<Self>,
    /// It is the constant NULL, which has no parts that could be NULL.
    is_null: bool,
}

impl Nullability {
    const fn new(is_required: bool, parts: Vec<Self>) -> Self {
        Self { is_required, parts, is_null: false }
    }

    const fn scalar(is_required: bool) -> Self {
        Self::new(is_required, Vec::new())
    }

    fn from_field(field: &Field) -> Self {
        let parts = match field.data_type() {
            DataType::List(element) => vec![Self::from_field(element)],
            DataType::Map(entries, _) => Self::from_field(entries).parts,
            DataType::Struct(fields) => fields.iter().map(|field| Self::from_field(field)).collect(),
            _ => Vec::new(),
        };
        Self::new(!field.is_nullable(), parts)
    }

    /// That of a value which may be either.
    fn union(self, other: Self) -> Self {
        if self.is_null || other.is_null {
            return if self.is_null { other } else { self }.required_if(false);
        }
        let parts = self.parts.into_iter().zip(other.parts).map(|(one, other)| one.union(other));
        Self::new(self.is_required && other.is_required, parts.collect())
    }

    fn required_if(self, is_required: bool) -> Self {
        Self { is_required, ..self }
    }

    fn part(&self, index: usize) -> Self {
        self.parts.get(index).cloned().unwrap_or_default()
    }

    fn apply(&self, field: &Field) -> FieldRef {
        let data_type = match field.data_type() {
            own if is_vector(own) || *own == variant_type() => own.clone(),
            DataType::List(element) => DataType::List(self.part(0).apply(element)),
            DataType::Map(entries, is_sorted) => {
                let sides = Self::new(true, vec![self.part(0).required_if(true), self.part(1)]);
                DataType::Map(sides.apply(entries), *is_sorted)
            }
            DataType::Struct(fields) => {
                DataType::Struct(fields.iter().enumerate().map(|(index, own)| self.part(index).apply(own)).collect())
            }
            own => own.clone(),
        };
        Arc::new(field.clone().with_data_type(data_type).with_nullable(!self.is_required))
    }
}

/// The columns that the expressions of a node read.
struct Input<'a> {
    schema: &'a DFSchema,
    columns: &'a [Nullability],
    mode: EvalMode,
    /// The names that the resolver gives are unique, and a search in the schema is linear.
    positions: HashMap<&'a str, Option<usize>>,
}

impl<'a> Input<'a> {
    fn new(schema: &'a DFSchema, columns: &'a [Nullability], mode: EvalMode) -> Self {
        let mut positions = HashMap::new();
        for (index, field) in schema.fields().iter().enumerate() {
            positions.entry(field.name().as_str()).and_modify(|known| *known = None).or_insert(Some(index));
        }
        Self { schema, columns, mode, positions }
    }

    fn column(&self, column: &Column) -> Nullability {
        let position = self.positions.get(column.name.as_str());
        let position = position.and_then(|unique| unique.or_else(|| self.schema.maybe_index_of_column(column)));
        position.and_then(|position| self.columns.get(position)).cloned().unwrap_or_default()
    }

    fn data_type(&self, expression: &Expr) -> Option<DataType> {
        expression.get_type(self.schema).ok()
    }

    fn each(&self, expressions: &[Expr]) -> Vec<Nullability> {
        expressions.iter().map(|expression| infer(expression, self)).collect()
    }
}

fn output(plan: &LogicalPlan, mode: EvalMode) -> Vec<Nullability> {
    let mut outputs = Outputs(Vec::new(), mode);
    plan.visit(&mut outputs).ok().and_then(|_| outputs.0.pop()).unwrap_or_default()
}

/// The columns of the nodes whose parent has not been visited yet. DataFusion's walk has room for deep plans.
struct Outputs(Vec<Vec<Nullability>>, EvalMode);

impl TreeNodeVisitor<'_> for Outputs {
    type Node = LogicalPlan;

    fn f_up(&mut self, node: &LogicalPlan) -> Result<TreeNodeRecursion> {
        let inputs = self.0.split_off(self.0.len().saturating_sub(node.inputs().len()));
        let fields = node.schema().fields();
        let columns = node_output(node, inputs, self.1).filter(|columns| columns.len() == fields.len());
        self.0.push(columns.unwrap_or_else(|| fields.iter().map(|field| Nullability::from_field(field)).collect()));
        Ok(TreeNodeRecursion::Continue)
    }
}

/// `None` where the node's own schema decides.
fn node_output(node: &LogicalPlan, mut inputs: Vec<Vec<Nullability>>, mode: EvalMode) -> Option<Vec<Nullability>> {
    Some(match node {
        LogicalPlan::TableScan(scan) => return view_output(scan, mode),
        LogicalPlan::Values(values) => {
            let none = DFSchema::empty();
            let input = Input::new(&none, &[], mode);
            values.values.iter().map(|row| input.each(row)).reduce(union)?
        }
        LogicalPlan::Union(_) => inputs.into_iter().reduce(union)?,
        LogicalPlan::Join(join) => {
            let (right, left) = (inputs.pop()?, inputs.pop()?);
            match join.join_type {
                JoinType::Inner => [left, right].concat(),
                JoinType::Left => [left, optional(right)].concat(),
                JoinType::Right => [optional(left), right].concat(),
                JoinType::Full => optional([left, right].concat()),
                JoinType::LeftSemi | JoinType::LeftAnti => left,
                JoinType::RightSemi | JoinType::RightAnti => right,
                JoinType::LeftMark | JoinType::RightMark => return None,
            }
        }
        LogicalPlan::Projection(own) => Input::new(own.input.schema(), inputs.first()?, mode).each(&own.expr),
        LogicalPlan::Aggregate(own) if !matches!(own.group_expr.first(), Some(Expr::GroupingSet(_))) => {
            let input = Input::new(own.input.schema(), inputs.first()?, mode);
            [input.each(&own.group_expr), input.each(&own.aggr_expr)].concat()
        }
        LogicalPlan::Window(own) => {
            let added = Input::new(own.input.schema(), inputs.first()?, mode).each(&own.window_expr);
            [inputs.pop()?, added].concat()
        }
        LogicalPlan::Unnest(own) if own.struct_type_columns.is_empty() => {
            let mut columns = inputs.pop()?;
            let are_aligned = have_one_length(own, &columns);
            for (index, _) in &own.list_type_columns {
                let array = columns.get_mut(*index)?;
                // Other arrays that stand side by side are filled with NULL.
                let element = match array.parts.get(1) {
                    Some(generated) if own.list_type_columns.len() > 1 => generated.clone(),
                    _ if are_aligned => array.part(0),
                    _ => array.part(0).required_if(false),
                };
                *array = if own.options.preserve_nulls() { element.required_if(false) } else { element };
            }
            columns
        }
        LogicalPlan::Distinct(_)
        | LogicalPlan::Filter(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Repartition(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::SubqueryAlias(_) => inputs.pop()?,
        LogicalPlan::Extension(_) if node.inputs().first()?.schema() == node.schema() => inputs.into_iter().next()?,
        _ => return None,
    })
}

/// Whether the arrays of a generator are equally long: one array and what is generated from it, or the lists of `unpivot`.
fn have_one_length(unnest: &Unnest, columns: &[Nullability]) -> bool {
    let positions = || unnest.list_type_columns.iter().map(|(index, _)| *index);
    let written_length = |index: usize| {
        let LogicalPlan::Projection(arrays) = unnest.input.as_ref() else { return None };
        let Expr::Alias(array) = arrays.expr.get(index)? else { return None };
        let Expr::ScalarFunction(call) = array.expr.as_ref() else { return None };
        matches!(calls::plain_name(call.name()), "array" | "make_array").then_some(call.args.len())
    };
    let first = positions().next().and_then(written_length);
    positions().filter(|index| columns.get(*index).is_none_or(|array| array.parts.len() < 2)).count() <= 1
        || (first.is_some() && positions().all(|index| written_length(index) == first))
}

fn view_output(scan: &TableScan, mode: EvalMode) -> Option<Vec<Nullability>> {
    let provider = source_as_provider(&scan.source).ok().filter(|_| scan.projection.is_none())?;
    view_plan(provider.as_ref()).map(|plan| output(plan, mode))
}

fn union(one: Vec<Nullability>, other: Vec<Nullability>) -> Vec<Nullability> {
    one.into_iter().zip(other).map(|(one, other)| one.union(other)).collect()
}

fn optional(columns: Vec<Nullability>) -> Vec<Nullability> {
    columns.into_iter().map(|column| column.required_if(false)).collect()
}

fn are_required(values: &[Nullability]) -> bool {
    values.iter().all(|value| value.is_required)
}
