//! `ARRAY[…]`, `ARRAY(SELECT …)`, and ANY and ALL over arrays. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::functions_aggregate::array_agg::array_agg_udaf;
use datafusion::functions_nested::expr_fn::make_array;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, Operator, lit};
use lake_engine_pg_functions::to_scalar;
use lake_pg_values::{Type, Value, common_type};
use lake_syntax::{self as ast, ExprId, NodeId, PlanId};

use super::kernels::constant;
use super::operators::comparison;
use super::typed::Typed;
use super::unify::Scales;
use crate::balance::balanced;
use crate::resolver::expressions::negate_condition;
use crate::resolver::relation::{Attribute, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;
use crate::spark::with_sort_keys;

impl Resolver<'_> {
    /// A cast around it gives the type of the `elements`.
    pub(super) fn array_constructor(
        &mut self,
        at: NodeId,
        ids: &[ExprId],
        elements: Option<&Type>,
        scope: &Scope,
    ) -> Result<Typed> {
        let (tree, mut items) = (self.tree, Vec::with_capacity(ids.len()));
        for id in ids {
            let item = match &tree[*id] {
                ast::Expr::Call(inner) if inner.name == "array" => {
                    self.array_constructor(at, &inner.arguments, elements, scope)?
                }
                _ => self.typed_expression(*id, scope)?,
            };
            items.push(match elements.filter(|_| item.data_type().element().is_none()) {
                Some(element) => self.convert(at, item, element)?,
                None => item,
            });
        }
        if items.is_empty() {
            let element = elements.map_or(DataType::Null, lake_engine_pg_functions::arrow_type);
            return constant(Value::Array(Vec::new()), &DataType::new_list(element, true));
        }
        let array = self.array_of(at, items)?;
        if array.data_type().element().and_then(Type::element).is_none() {
            return Ok(array);
        }
        let layout = array.arrow.clone();
        self.builtin_as(at, "_check_rectangular", vec![array], Some(layout))
    }

    pub(super) fn array_of(&self, at: NodeId, items: Vec<Typed>) -> Result<Typed> {
        let items = self.unify_types(at, items, Scales::Kept)?;
        let layout = DataType::new_list(items.first().map_or(DataType::Null, |first| first.arrow.clone()), true);
        match items.iter().map(Typed::value).collect::<Option<Vec<_>>>() {
            Some(values) if !items.iter().any(|item| item.data_type() == Type::Any) => {
                constant(Value::Array(values), &layout)
            }
            _ => self.typed(make_array(items.into_iter().map(Typed::into_argument).collect())),
        }
    }

    pub(super) fn array_subquery(&mut self, at: ExprId, plan: PlanId, scope: &Scope) -> Result<Typed> {
        let rows = self.plan(plan, &scope.for_subquery())?;
        let values: Vec<Expr> = rows.visible().map(Attribute::expr).collect();
        if values.len() != 1 {
            return Err(self.error(at, "42601", "subquery must return only one column"));
        }
        let (input, order) = with_sort_keys(&rows.plan)?.unwrap_or((rows.plan, Vec::new()));
        let call =
            Expr::AggregateFunction(AggregateFunction::new_udf(array_agg_udaf(), values, false, None, order, None));
        let field = self.field(&call)?;
        let column = self.columns.add_computed("array", &field);
        let all = Aggregate::try_new(Arc::new(input), Vec::new(), vec![call.alias(&column.name)])?;
        let array = self
            .scalar_subquery(at, Relation::new(LogicalPlan::Aggregate(all), vec![Attribute::new(column, "array")]))?;
        let empty = Typed::constant(to_scalar(Value::Array(Vec::new()), field.data_type())?);
        self.coalesce(at.into(), vec![self.typed(array)?, empty])
    }

    pub(super) fn quantified(
        &mut self,
        at: NodeId,
        [value, array]: [ExprId; 2],
        symbol: &str,
        is_all: bool,
        scope: &Scope,
    ) -> Result<Typed> {
        let (value, mut array) = (self.typed_expression(value, scope)?, self.typed_expression(array, scope)?);
        if matches!(array.data_type(), Type::Unknown | Type::Text) {
            let element = Some(value.data_type()).filter(|own| *own != Type::Unknown).unwrap_or(Type::Text);
            array = self.convert(at, array, &element.array())?;
        }
        let Type::Array(_) = array.data_type() else {
            return Err(self.error(at, "42809", "ANY and ALL take an array or a subquery"));
        };
        let array = self.flatten(at, array)?;
        if let Some(items) = self.array_items(&array)? {
            return self.quantified_items(at, value, symbol, is_all, items);
        }
        let types = [value.data_type(), array.data_type().innermost().clone()];
        let common = match common_type(&types) {
            Some(Type::Object(_)) => Type::Int4,
            common => common.ok_or_else(|| self.no_operator(at, symbol, &types))?,
        };
        let (value, array) = (self.convert(at, value, &common)?, self.convert(at, array, &common.array())?);
        self.builtin(at, "_quantified", vec![Typed::constant(symbol), Typed::constant(is_all), value, array])
    }

    /// An array of one dimension.
    pub(super) fn flatten(&self, at: NodeId, array: Typed) -> Result<Typed> {
        let own = array.data_type();
        if own.element().and_then(Type::element).is_none() {
            return Ok(array);
        }
        let flat = lake_engine_pg_functions::arrow_type(&own.innermost().clone().array());
        self.builtin_as(at, "_flatten", vec![array], Some(flat))
    }

    /// The items of an array that is written out, or constant.
    fn array_items(&self, array: &Typed) -> Result<Option<Vec<Typed>>> {
        match (&array.expr, array.value(), &array.arrow) {
            (_, Some(Value::Array(values)), DataType::List(item)) => {
                values.into_iter().map(|value| constant(value, item.data_type())).collect::<Result<_>>().map(Some)
            }
            (Expr::ScalarFunction(call), ..) if call.name() == "make_array" => {
                self.typed_all(call.args.clone()).map(Some)
            }
            _ => Ok(None),
        }
    }

    fn quantified_items(
        &mut self,
        at: NodeId,
        value: Typed,
        symbol: &str,
        is_all: bool,
        items: Vec<Typed>,
    ) -> Result<Typed> {
        // IN would make the items `real`, too.
        match (comparison(symbol).filter(|_| value.data_type() != Type::Float4), is_all) {
            _ if items.is_empty() => Ok(Typed::boolean(lit(is_all))),
            (Some(Operator::Eq), false) => self.is_in(at, value, items),
            (Some(Operator::NotEq), true) => Ok(Typed::boolean(negate_condition(self.is_in(at, value, items)?.expr))),
            _ => {
                let mut each = Vec::with_capacity(items.len());
                for item in items {
                    let value = self.copy(&value)?;
                    each.push(self.operator(at, symbol, vec![value, item])?.expr);
                }
                Ok(Typed::boolean(balanced(each, if is_all { Operator::And } else { Operator::Or })))
            }
        }
    }
}
