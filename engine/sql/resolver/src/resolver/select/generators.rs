//! Generators: `explode` and the other functions that make rows or several columns. Pure.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::{get_field, greatest};
use datafusion::functions_nested::expr_fn::{array_length, map_keys, map_values, range};
use datafusion::logical_expr::expr::Unnest;
use datafusion::logical_expr::{Expr, cast, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::variant_type;
use lake_job_sql::MAKE_ROWS;
use lake_proto::quantity::counted;
use lake_syntax::{self as ast, ExprId, NodeId, PlanId};

use super::block::Block;
use super::inspect::{contains, local_nodes};
use super::items::columns_of;
use crate::resolver::relation::{Attribute, NamedExpr, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::{Resolver, same_name};

const MAX_STACK_ROWS: usize = 10_000;
const WRONG_TYPE: &str = "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE";

impl<'a> Resolver<'a> {
    pub(in crate::resolver) fn is_generator(&self, call: &ast::Call) -> bool {
        if self.is_postgres() {
            return self.reads_columns(call);
        }
        MAKE_ROWS.contains(&call.name.as_str())
            || matches!(call.name.trim_end_matches("_outer"), "unnest" | "variant_explode")
    }

    /// The attributes of the input, and then the generated ones with their default names.
    pub(in crate::resolver) fn generate(
        &mut self,
        at: NodeId,
        input: Relation,
        call: &ast::Call,
        is_outer: bool,
        outer: &Scope,
    ) -> Result<Relation> {
        let (mut block, mut attributes) = (Block::new(input.plan), input.attributes);
        let generate = if self.is_postgres() { Self::function_columns } else { Self::generated_columns };
        let (kept, generated) =
            (attributes.len(), generate(self, at, &mut block, call, is_outer, &outer.with_columns(&attributes))?);
        if block.pending.values().any(|value| contains(value, |node| matches!(node, Expr::AggregateFunction(_)))) {
            return Err(self.error(at, "UNSUPPORTED_EXPR_FOR_OPERATOR", "aggregates are not allowed in FROM"));
        }
        for column in generated {
            attributes.push(Attribute::new(self.define_once(&mut block, column.expr)?, &column.name));
        }
        if self.is_postgres() {
            self.name_function_columns(call, attributes.get_mut(kept..).unwrap_or_default());
        }
        let columns = [block.generators.concat(), columns_of(&attributes)].concat();
        self.compute_columns(&mut block, columns)?;
        Ok(Relation::new(block.plan, attributes))
    }

    pub(super) fn generator_call(&self, mut item: ExprId) -> Option<&'a ast::Call> {
        let tree = self.tree;
        while let ast::Expr::Alias { value, .. } = tree[item] {
            item = value;
        }
        let ast::Expr::Call(call) = &tree[item] else { return None };
        // PostgreSQL's generators are expressions. `unnest` of a struct is DataFusion's.
        (if self.is_postgres() { call.name == "unnest" } else { self.is_generator(call) }).then_some(&**call)
    }

    /// `SELECT explode(prices) FROM t WHERE key = 'a'` with its condition after the generator. Spark refuses it, and stored queries
    /// may have it.
    pub(in crate::resolver) fn with_late_where(&self, filter: PlanId, select: PlanId) -> Option<ast::Select> {
        let tree = self.tree;
        let (ast::Plan::Filter { condition, .. }, ast::Plan::Select(select)) = (&tree[filter], &tree[select]) else {
            return None;
        };
        if self.is_postgres()
            || select.grouping.is_some()
            || select.having.or(select.qualify).is_some()
            || select.items.iter().all(|id| self.generator_call(*id).is_none())
        {
            return None;
        }
        let reads_other_rows = |id: &ExprId| matches!(&tree[*id], ast::Expr::Call(call) if call.window.is_some() || self.is_aggregate(call));
        let roots: Vec<ExprId> = select.items.iter().copied().chain([*condition]).collect();
        let is_by_row = !local_nodes(tree, &roots, &|_| false).iter().any(reads_other_rows);
        is_by_row.then(|| ast::Select { qualify: Some(*condition), ..(**select).clone() })
    }

    /// The columns of an item that is a generator.
    pub(super) fn generator_item(
        &mut self,
        block: &mut Block,
        id: ExprId,
        scope: &Scope,
    ) -> Result<Option<Vec<NamedExpr>>> {
        let Some(call) = self.generator_call(id) else { return Ok(None) };
        if call.name.starts_with("unnest") {
            // Of an array it is an expression.
            let [argument] = call.arguments.as_slice() else { return Ok(None) };
            let argument = self.expression(*argument, scope)?;
            return self.struct_columns(&argument);
        }
        let mut columns = self.generated_columns(id.into(), block, call, false, scope)?;
        if let ast::Expr::Alias { names, .. } = &self.tree[id] {
            if names.len() != columns.len() && call.name != "stack" {
                let message = format!("{} gives {}, not {}", call.name, counted(columns.len(), "column"), names.len());
                return Err(self.error(id, "UDTF_ALIAS_NUMBER_MISMATCH", message));
            }
            columns.iter_mut().zip(names).for_each(|(column, name)| column.name = name.as_str().into());
        }
        Ok(Some(columns))
    }

    /// DataFusion's `unnest`, which may stand within an expression.
    pub(in crate::resolver) fn unnest_call(&mut self, at: NodeId, call: &ast::Call, scope: &Scope) -> Result<Expr> {
        match self.generator_arguments(at, call, scope)?.as_slice() {
            [array] if self.data_type(array)?.is_list() => {
                Ok(Expr::Unnest(Unnest { expr: Box::new(array.clone()), outer: call.name.ends_with("_outer") }))
            }
            _ => Err(self.error(at, WRONG_TYPE, format!("{} takes one array", call.name))),
        }
    }

    fn generated_columns(
        &mut self,
        at: NodeId,
        block: &mut Block,
        call: &ast::Call,
        is_outer: bool,
        scope: &Scope,
    ) -> Result<Vec<NamedExpr>> {
        let (name, is_outer) = (call.name.trim_end_matches("_outer"), is_outer || call.name.ends_with("_outer"));
        let arguments = self.generator_arguments(at, call, scope)?;
        let types = arguments.iter().map(|argument| self.data_type(argument)).collect::<Result<Vec<_>>>()?;
        let mut arrays = match (name, arguments.as_slice(), types.as_slice()) {
            ("stack", ..) => self.stacked_arrays(at, &arguments)?,
            ("json_tuple", [_, _, ..], _) => {
                let fields = self.scalar_call(at, name, arguments.clone())?;
                let fields = Expr::Column(self.define_once(block, fields)?);
                return Ok(self.struct_columns(&fields)?.unwrap_or_default());
            }
            ("explode" | "posexplode", [map], [DataType::Map(..)]) => {
                let map = Expr::Column(self.define_once(block, map.clone())?);
                let keys = self.checked_call(at, map_keys(map.clone()))?;
                vec![NamedExpr::new(keys, "key"), NamedExpr::new(self.checked_call(at, map_values(map))?, "value")]
            }
            ("variant_explode", [variant], [given]) if *given == variant_type() => {
                let variant = Expr::Column(self.define_once(block, variant.clone())?);
                let json = self.function(at, "to_json", vec![variant.clone()])?;
                let keys = self.function(at, "json_object_keys", vec![json])?;
                let values = self.function(at, "variant_values", vec![variant])?;
                vec![NamedExpr::new(keys, "key"), NamedExpr::new(values, "value")]
            }
            ("explode" | "posexplode" | "inline", [_], _) | ("unnest", [_, ..], _)
                if types.iter().all(DataType::is_list) =>
            {
                arguments.iter().map(|array| NamedExpr::new(array.clone(), "col")).collect()
            }
            _ => {
                let condition = if types.len() == 1 && name != "json_tuple" {
                    WRONG_TYPE
                } else {
                    "WRONG_NUM_ARGS.WITHOUT_SUGGESTION"
                };
                let types = types.iter().map(sql_type).collect::<Vec<_>>().join(", ");
                let message = format!(
                    "cannot call '{}({types})': rows come from explode, posexplode, inline, stack or json_tuple of an array, a map or JSON",
                    call.name
                );
                return Err(self.error(at, condition, message));
            }
        };
        if let ("posexplode" | "variant_explode", Some(last)) = (name, arrays.last_mut()) {
            last.expr = Expr::Column(self.define_once(block, last.expr.clone())?);
            let positions = range(lit(0_i64), cast(array_length(last.expr.clone()), DataType::Int64), lit(1_i64));
            arrays.insert(0, NamedExpr::new(cast(positions, DataType::new_list(DataType::Int32, true)), "pos"));
        }
        let elements = self.unnest_arrays(block, arrays, is_outer)?;
        match (name, elements.as_slice()) {
            ("inline", [element]) => self
                .struct_columns(&element.expr)?
                .ok_or_else(|| self.error(at, WRONG_TYPE, "inline takes an array of structs")),
            _ => Ok(elements),
        }
    }

    /// The elements of one or more arrays, side by side. An `outer` generator has a row of NULLs where there are none.
    pub(in crate::resolver) fn unnest_arrays(
        &mut self,
        block: &mut Block,
        arrays: Vec<NamedExpr>,
        outer: bool,
    ) -> Result<Vec<NamedExpr>> {
        let (mut generator, mut elements) = (Vec::new(), Vec::new());
        for array in arrays {
            let units = self.type_metadata(&array.expr)?;
            let column = self.define(block, "element", Expr::Unnest(Unnest { expr: Box::new(array.expr), outer }))?;
            elements.push(NamedExpr::new(self.with_type_metadata(Expr::Column(column.clone()), units)?, &array.name));
            generator.push(column);
        }
        block.generators.push(generator);
        Ok(elements)
    }

    /// The position of the elements that functions of the list give. As the last key of a sort it keeps them in their order.
    pub(super) fn element_position(&mut self, block: &mut Block) -> Result<Option<Expr>> {
        let Some(index) = block.zipped else { return Ok(None) };
        let mut lengths = Vec::new();
        for column in block.generators.get(index).cloned().unwrap_or_default() {
            let Some(Expr::Unnest(call)) = block.pending.get(&column.name).cloned() else { return Ok(None) };
            let array = Expr::Column(self.define_once(block, *call.expr)?);
            lengths.push(cast(array_length(array.clone()), DataType::Int64));
            block.pending.insert(column.name, Expr::Unnest(Unnest { expr: Box::new(array), outer: call.outer }));
        }
        let positions = Box::new(range(lit(0_i64), greatest(lengths), lit(1_i64)));
        let position = self.define(block, "position", Expr::Unnest(Unnest { expr: positions, outer: false }))?;
        if let Some(generator) = block.generators.get_mut(index) {
            generator.push(position.clone());
        }
        Ok(Some(Expr::Column(position)))
    }

    fn generator_arguments(&mut self, at: NodeId, call: &ast::Call, scope: &Scope) -> Result<Vec<Expr>> {
        if call.window.is_some() || call.filter.is_some() || call.is_distinct {
            return Err(
                self.unsupported(at, format!("{} makes rows: leave out its OVER, FILTER or DISTINCT", call.name))
            );
        }
        let parameter = if matches!(call.name.trim_end_matches("_outer"), "explode" | "posexplode") {
            "collection"
        } else {
            "input"
        };
        let mut ids = call.arguments.clone();
        for (name, id) in &call.named_arguments {
            if !same_name(name, parameter) || !ids.is_empty() {
                return Err(self.error(
                    *id,
                    "UNRECOGNIZED_PARAMETER_NAME",
                    format!("{} takes no argument '{name}' here", call.name),
                ));
            }
            ids.push(*id);
        }
        Ok(self.named_expressions(&ids, scope)?.into_iter().map(|argument| argument.expr).collect())
    }

    /// `stack(2, 'a', a, 'b')` fills two rows, so its columns have the elements of `('a', 'b')` and `(a, NULL)`.
    fn stacked_arrays(&mut self, at: NodeId, arguments: &[Expr]) -> Result<Vec<NamedExpr>> {
        let (rows, values) = match arguments {
            [rows, values @ ..] if !values.is_empty() && self.data_type(rows)?.is_integer() => {
                (self.evaluate(rows)?, values)
            }
            _ => (None, arguments),
        };
        let rows = rows.and_then(|rows| rows.to_string().parse::<usize>().ok());
        let Some(rows) = rows.filter(|rows| (1..=MAX_STACK_ROWS).contains(rows)) else {
            let message =
                format!("stack takes how many rows it fills, a number up to {MAX_STACK_ROWS}, and their values");
            return Err(self.error(at, WRONG_TYPE, message));
        };
        let width = values.len().div_ceil(rows);
        let mut arrays = Vec::with_capacity(width);
        for index in 0..width {
            let elements =
                (0..rows).map(|row| values.get(row * width + index).cloned().unwrap_or(lit(ScalarValue::Null)));
            arrays.push(NamedExpr::new(self.function(at, "array", elements.collect())?, &format!("col{index}")));
        }
        Ok(arrays)
    }

    /// `None` for what is no struct.
    pub(in crate::resolver) fn struct_columns(&self, value: &Expr) -> Result<Option<Vec<NamedExpr>>> {
        let DataType::Struct(fields) = self.data_type(value)? else { return Ok(None) };
        let mut columns = Vec::with_capacity(fields.len());
        for field in &fields {
            let part = self.keep_units(get_field(value.clone(), field.name().as_str()), field.data_type())?;
            columns.push(NamedExpr::new(part, field.name()));
        }
        Ok(Some(columns))
    }
}
