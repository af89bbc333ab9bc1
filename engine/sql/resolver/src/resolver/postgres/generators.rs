//! Functions that give rows, in a SELECT list and in FROM. Each computes an array, whose elements are the rows. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::{get_field, greatest};
use datafusion::functions_nested::expr_fn::{array_length, range};
use datafusion::logical_expr::expr::Unnest;
use datafusion::logical_expr::{Expr, cast, lit};
use lake_engine_pg_functions::is_wrapped;
use lake_pg_values::{Type, functions_named};
use lake_syntax::{self as ast, NodeId, PlanId};

use super::fallback::ROWS_SUFFIX;
use super::typed::{Typed, types};
use crate::resolver::relation::{Attribute, NamedExpr, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::select::Block;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    pub(super) fn gives_rows(&self, name: &str) -> bool {
        name == "unnest"
            || functions_named(name).first().is_some_and(|function| function.signature.gives_rows)
            || self.session.scalar_functions().contains_key(&format!("{name}{ROWS_SUFFIX}"))
    }

    /// Whether a function in FROM reads columns, so that it runs for each row on its left.
    pub(in crate::resolver) fn reads_columns(&self, call: &ast::Call) -> bool {
        let is_column =
            |node: &NodeId| matches!(node, NodeId::Expr(id) if matches!(self.tree[*id], ast::Expr::Column { .. }));
        call.arguments.iter().any(|argument| self.tree.descendants(*argument).iter().any(is_column))
    }

    pub(super) fn rows_in_expression(&mut self, at: NodeId, call: &ast::Call, scope: &Scope) -> Result<Typed> {
        let Ok([array]) = <[Typed; 1]>::try_from(self.row_arrays(at, call, scope)?) else {
            return Err(self.error(at, "42883", "unnest takes several arrays only in FROM"));
        };
        let row = self.typed(Expr::Unnest(Unnest { expr: Box::new(array.into_argument()), outer: false }))?;
        match row.data_type() {
            Type::Record(fields) if call.name != "unnest" && fields.len() == 1 => {
                self.typed(get_field(row.expr, fields.first().map_or("", |(name, _)| name.as_str())))
            }
            _ => {
                if let (NodeId::Expr(id), true) = (at, call.name != "unnest") {
                    self.postgres.row_names.insert(id);
                }
                Ok(row)
            }
        }
    }

    /// `None` for a table function of the session.
    pub(in crate::resolver) fn function_in_from(
        &mut self,
        at: PlanId,
        call: &ast::Call,
        outer: &Scope,
    ) -> Result<Option<Relation>> {
        if call.name == "generate_series"
            && !call.has_ordinality
            && !self.reads_columns(call)
            && let Some(rows) = self.streamed_series(at, call, outer)?
        {
            return Ok(Some(rows));
        }
        if call.name != "generate_series"
            && !call.has_ordinality
            && self.session.table_functions().contains_key(&call.name)
        {
            return Ok(None);
        }
        self.generate(at.into(), Relation::one_row(), call, false, outer).map(Some)
    }

    /// A series of integers between constants, which may be too long for an array.
    fn streamed_series(&mut self, at: PlanId, call: &ast::Call, outer: &Scope) -> Result<Option<Relation>> {
        let arguments = self.typed_expressions(&call.arguments, outer)?;
        let is_bound =
            |value: &Typed| value.data_type().is_integer() && value.scalar().is_some_and(|own| !own.is_null());
        let has_zero_step = arguments.get(2).and_then(Typed::value) == Some(0.into());
        if !arguments.iter().all(is_bound) || has_zero_step {
            return Ok(None);
        }
        let own = if types(&arguments).contains(&Type::Int8) { DataType::Int64 } else { DataType::Int32 };
        let rows = self.session_table_function(at, call, outer)?;
        let items = rows
            .visible()
            .map(|value| NamedExpr::new(Typed::new(value.expr(), DataType::Int64).relayout(&own).expr, &call.name));
        let items = items.collect();
        let mut rows = self.project(rows.plan, items)?;
        self.name_function_columns(call, &mut rows.attributes);
        Ok(Some(rows))
    }

    /// The columns of a function in FROM.
    pub(in crate::resolver) fn function_columns(
        &mut self,
        at: NodeId,
        block: &mut Block,
        call: &ast::Call,
        is_outer: bool,
        scope: &Scope,
    ) -> Result<Vec<NamedExpr>> {
        let arrays = if self.gives_rows(&call.name) {
            self.row_arrays(at, call, scope)?
        } else {
            let value = self.postgres_call(at, &ast::Call { has_ordinality: false, ..call.clone() }, scope)?;
            vec![self.array_of(at, vec![value])?]
        };
        let mut named = Vec::new();
        for array in arrays {
            named.push(NamedExpr::new(Expr::Column(self.define_once(block, array.into_argument())?), &call.name));
        }
        if call.has_ordinality {
            let lengths = named.iter().map(|array| cast(array_length(array.expr.clone()), DataType::Int64)).collect();
            named.push(NamedExpr::new(range(lit(1_i64), greatest(lengths) + lit(1_i64), lit(1_i64)), "ordinality"));
        }
        let mut columns = Vec::new();
        for column in self.unnest_arrays(block, named, is_outer)? {
            match self.data_type(&column.expr)? {
                own @ DataType::Struct(_) if !is_wrapped(&own) => {
                    columns.extend(self.struct_columns(&column.expr)?.unwrap_or_default())
                }
                _ => columns.push(column),
            }
        }
        Ok(columns)
    }

    /// Until they get an alias, the columns of a function in FROM belong to a relation of its name.
    pub(in crate::resolver) fn name_function_columns(&mut self, call: &ast::Call, attributes: &mut [Attribute]) {
        attributes.iter_mut().for_each(|attribute| attribute.qualifier = [call.name.clone()].into());
        if let Some(first) = attributes.first().filter(|_| attributes.len() == 1 + usize::from(call.has_ordinality)) {
            self.postgres.function_columns.insert(first.column.name.clone(), *first.name == *call.name);
        }
    }

    /// Programs for DataFusion call the column of `generate_series` in FROM `value`.
    pub(in crate::resolver) fn series_value(&self, parts: &[String], scope: &Scope) -> Option<NamedExpr> {
        let (name, table) = parts.split_last().filter(|(name, _)| *name == "value")?;
        let is_series = |own: &&Attribute| {
            (*own.name == *"generate_series" || self.postgres.scalar_relations.contains(&own.column.name))
                && own.qualifier.ends_with(table)
        };
        let mut series = scope.input().iter().filter(is_series);
        series.next().filter(|_| series.next().is_none()).map(|only| NamedExpr::new(only.expr(), name))
    }

    /// Several only for `unnest` of several arrays.
    fn row_arrays(&mut self, at: NodeId, call: &ast::Call, scope: &Scope) -> Result<Vec<Typed>> {
        let (name, (arguments, names)) = (call.name.as_str(), self.call_values(call, scope)?);
        if name == "unnest" {
            if arguments.is_empty() || !arguments.iter().all(|array| array.arrow.is_list()) {
                return Err(self.no_function(at, name, &types(&arguments)));
            }
            return arguments.into_iter().map(|array| self.flatten(at, array)).collect();
        }
        if functions_named(name).is_empty() {
            return Ok(vec![self.session_function(at, &format!("{name}{ROWS_SUFFIX}"), arguments)?]);
        }
        Ok(vec![self.overloaded_call(at, name, arguments, &names)?])
    }
}
