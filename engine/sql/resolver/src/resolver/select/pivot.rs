//! PIVOT as aggregates with filters, and UNPIVOT as a generator. Pure.

use std::collections::HashSet;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::utils::{conjunction, disjunction};
use datafusion::logical_expr::{Expr, lit, when};
use lake_engine_base::sql_type::sql_type;
use lake_proto::quantity::counted;
use lake_syntax::{self as ast, ExprId, PlanId};

use super::aggregate::Source;
use super::block::Block;
use super::inspect::references;
use super::items::columns_of;
use crate::resolver::relation::{Attribute, NamedExpr, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;
use crate::spark::NORMALIZE_NAN;

impl Resolver<'_> {
    pub(in crate::resolver) fn pivot(
        &mut self,
        at: PlanId,
        pivot: &ast::Pivot,
        input: Relation,
        outer: &Scope,
    ) -> Result<Relation> {
        let (mut block, input) = (Block::new(input.plan), input.attributes);
        let scope = outer.with_columns(&input);
        let column = self.expression(pivot.column, &scope)?;
        let aggregates = self.named_expressions(&pivot.aggregates, &scope)?;
        let mut outputs = match &pivot.keys {
            Some(keys) => {
                self.time_windows(&mut block, keys, &scope)?;
                self.select_items(&mut block, keys, &input, &[], outer)?
            }
            None => unused(&input, aggregates.iter().map(|aggregate| &aggregate.expr).chain([&column])),
        };
        let (group_by, _) = self.group_by_values(&mut block, outputs.iter().map(Attribute::expr).collect())?;
        // If all results are numbers or booleans, Spark has NULL for a value without rows, even as a count.
        let types = aggregates.iter().map(|aggregate| self.data_type(&aggregate.expr)).collect::<Result<Vec<_>>>()?;
        let is_null_without_rows = types.iter().all(|result| result.is_numeric() || *result == DataType::Boolean);
        for &id in &pivot.values {
            let (condition, label) = self.pivot_value(id, &column, &scope)?;
            for aggregate in &aggregates {
                let mut value = aggregate.expr.clone();
                if is_null_without_rows && !is_null_anyway(&value) {
                    value = when(count(lit(1_i64)).gt(lit(0_i64)), value).end()?;
                }
                let name = if aggregates.len() == 1 { label.clone() } else { format!("{label}_{}", aggregate.name) };
                outputs.push(Attribute::new(self.define(&mut block, &name, with_filter(value, &condition)?)?, &name));
            }
        }
        let (source, columns) =
            (Source { at: at.into(), clauses: &pivot.aggregates, input: &input }, columns_of(&outputs));
        self.aggregate_block(source, &mut block, group_by, &columns, Vec::new())?;
        self.compute_windows(&mut block, &columns, Vec::new())?;
        Ok(Relation::new(self.project_block(block, columns)?, outputs))
    }

    /// The condition for the rows of a value, and the name of its column.
    fn pivot_value(&mut self, id: ExprId, column: &Expr, scope: &Scope) -> Result<(Expr, String)> {
        let (value, column_type) = (self.expression(id, scope)?, self.data_type(column)?);
        let label = match &self.tree[id] {
            ast::Expr::Alias { names, .. } => names.concat(),
            _ => {
                let text = self.explicit_cast(id.into(), value.clone(), &DataType::Utf8)?;
                match self.evaluate(&text)? {
                    Some(text) => text.try_as_str().flatten().unwrap_or("null").to_owned(),
                    None => self.output_name(id, scope),
                }
            }
        };
        let value_type = self.data_type(&value)?;
        if !value_type.is_null() && value_type.is_nested() != column_type.is_nested() {
            let message = format!("the value {label} of PIVOT is no {}", sql_type(&column_type));
            return Err(self.error(id, "PIVOT_VALUE_DATA_TYPE_MISMATCH", message));
        }
        let value = self.explicit_cast(id.into(), value, &column_type)?;
        Ok((self.binary(id.into(), column.clone(), ast::BinaryOp::NullSafeEq, value)?, label))
    }

    pub(in crate::resolver) fn unpivot(
        &mut self,
        at: PlanId,
        unpivot: &ast::Unpivot,
        input: Relation,
        outer: &Scope,
    ) -> Result<Relation> {
        let (mut block, input) = (Block::new(input.plan), input.attributes);
        let mut outputs =
            self.select_items(&mut block, unpivot.ids.as_deref().unwrap_or_default(), &input, &[], outer)?;
        let width = unpivot.value_columns.len();
        let mut rows: Vec<(Vec<NamedExpr>, Option<String>)> = Vec::new();
        for (ids, label) in unpivot.values.iter().flatten() {
            let values = self.named_expressions(ids, &outer.with_columns(&input))?;
            if width == 1 && ids.len() == 1 {
                // A star has a row for each of its columns.
                rows.extend(values.into_iter().map(|value| (vec![value], label.clone())));
            } else if values.len() == width {
                rows.push((values, label.clone()));
            } else {
                let message = format!("each row of UNPIVOT has {}, not {}", counted(width, "value"), values.len());
                return Err(self.error(at, "UNPIVOT_VALUE_SIZE_MISMATCH", message));
            }
        }
        if unpivot.values.is_none() {
            let ids: Vec<Expr> = outputs.iter().map(|id| block.definition(&id.expr()).clone()).collect();
            rows.extend(unused(&input, &ids).iter().map(|column| (vec![NamedExpr::from(column)], None)));
        } else if unpivot.ids.is_none() {
            outputs = unused(&input, rows.iter().flat_map(|(values, _)| values).map(|value| &value.expr));
        }
        if rows.is_empty() {
            let message = "unpivot has no columns of values: name some, or leave out some of the ids";
            return Err(self.error(at, "UNPIVOT_REQUIRES_VALUE_COLUMNS", message));
        }
        let joined = |values: &[NamedExpr]| values.iter().map(|value| &*value.name).collect::<Vec<_>>().join("_");
        let labels = rows.iter().map(|(values, label)| lit(label.clone().unwrap_or_else(|| joined(values))));
        let mut arrays =
            vec![NamedExpr::new(self.function(at.into(), "array", labels.collect())?, &unpivot.name_column)];
        for (index, name) in unpivot.value_columns.iter().enumerate() {
            let values = rows.iter().filter_map(|(values, _)| values.get(index)).map(|value| value.expr.clone());
            arrays.push(NamedExpr::new(self.function(at.into(), "array", values.collect())?, name));
        }
        let elements = self.unnest_arrays(&mut block, arrays, false)?;
        let has_value = disjunction(elements.iter().skip(1).map(|element| element.expr.clone().is_not_null()));
        for element in elements {
            outputs.push(Attribute::new(self.define_once(&mut block, element.expr)?, &element.name));
        }
        let columns = columns_of(&outputs);
        self.compute_windows(&mut block, &columns, Vec::new())?;
        if let Some(has_value) = has_value.filter(|_| !unpivot.includes_nulls) {
            self.filter_block(&mut block, has_value)?;
        }
        Ok(Relation::new(self.project_block(block, columns)?, outputs))
    }
}

/// The visible columns that none of the expressions reads.
fn unused<'e>(input: &[Attribute], expressions: impl IntoIterator<Item = &'e Expr>) -> Vec<Attribute> {
    let used: HashSet<String> = expressions.into_iter().flat_map(references).map(|column| column.name).collect();
    let is_unused = |column: &&Attribute| column.is_visible() && !used.contains(&column.column.name);
    input.iter().filter(is_unused).cloned().collect()
}

/// The expression with aggregates of only those rows.
fn with_filter(value: Expr, condition: &Expr) -> Result<Expr> {
    let filtered = value.transform_up(|node| {
        let Expr::AggregateFunction(mut call) = node else { return Ok(Transformed::no(node)) };
        let own = call.params.filter.take().map(|own| *own);
        call.params.filter = conjunction([condition.clone()].into_iter().chain(own)).map(Box::new);
        Ok(Transformed::yes(Expr::AggregateFunction(call)))
    })?;
    Ok(filtered.data)
}

/// Whether the value is known to be NULL for no rows.
fn is_null_anyway(value: &Expr) -> bool {
    match value {
        Expr::ScalarFunction(call) => call.name() == NORMALIZE_NAN && call.args.iter().all(is_null_anyway),
        Expr::AggregateFunction(call) => matches!(call.func.name(), "sum" | "avg" | "min" | "max"),
        _ => false,
    }
}
