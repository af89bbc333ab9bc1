//! Compares `CHAR` columns with constants and with each other without their trailing blanks. Pure.

use datafusion::catalog::TableProvider;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema};
use datafusion::datasource::source_as_provider;
use datafusion::error::Result;
use datafusion::functions::string::rtrim;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Between, BinaryExpr, Case, Expr, ExprSchemable, LogicalPlan};
use datafusion::optimizer::AnalyzerRule;
use lake_engine_optimizer::comparisons::compares;

use super::column_origin::column_origin;
use crate::scan::DeltaTableProvider;
use crate::schema::char_type::{Operand, needs_trimming};

/// Runs before types are coerced. A repeat changes nothing.
#[derive(Debug)]
pub struct CharComparisons {
    /// The query behind a provider that is a view.
    pub view_plan: fn(&dyn TableProvider) -> Option<&LogicalPlan>,
}

impl AnalyzerRule for CharComparisons {
    fn name(&self) -> &str {
        "char_comparisons"
    }

    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        if !self.reads_char(&plan) {
            return Ok(plan);
        }
        let rewritten = plan.transform_up_with_subqueries(|node| {
            let (columns, names) = (self.char_inputs(&node), NamePreserver::new(&node));
            let rewrite = |expression: Expr| -> Result<Transformed<Expr>> {
                let name = names.save(&expression);
                let trimmed = expression.transform_up(|part| Ok(trim_operands(part, &columns)))?;
                Ok(trimmed.update_data(|expression| name.restore(expression)))
            };
            node.map_expressions(|expression| match &expression {
                // It cannot have a name. Its members are the columns.
                Expr::GroupingSet(_) => expression.map_children(&rewrite),
                _ => rewrite(expression),
            })
        })?;
        Ok(rewritten.data)
    }
}

impl CharComparisons {
    fn reads_char(&self, plan: &LogicalPlan) -> bool {
        let visited = plan.apply_with_subqueries(|node| {
            let is_scan = matches!(node, LogicalPlan::TableScan(_));
            let has_char =
                is_scan && (0..node.schema().fields().len()).any(|index| self.char_length(node, index).is_some());
            Ok(if has_char { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        });
        matches!(visited, Ok(TreeNodeRecursion::Stop))
    }

    /// The `CHAR` columns that the expressions of a node can name, with their lengths.
    fn char_inputs(&self, node: &LogicalPlan) -> Vec<(Column, u32)> {
        let mut found = Vec::new();
        for input in node.inputs() {
            let columns = input.schema().columns().into_iter().enumerate();
            found.extend(columns.filter_map(|(index, column)| Some((column, self.char_length(input, index)?))));
        }
        found
    }

    fn char_length(&self, plan: &LogicalPlan, index: usize) -> Option<u32> {
        plan.schema().fields().get(index).filter(|field| field.data_type().is_string())?;
        let (LogicalPlan::TableScan(scan), name) = column_origin(plan, index)? else { return None };
        let provider = source_as_provider(&scan.source).ok()?;
        if let Some(view) = (self.view_plan)(provider.as_ref()) {
            return self.char_length(view, view.schema().index_of_column_by_name(None, name)?);
        }
        let kind = provider.downcast_ref::<DeltaTableProvider>()?.columns().find(name)?.char_type?;
        kind.is_padded.then_some(kind.length)
    }
}

fn trim_operands(mut node: Expr, columns: &[(Column, u32)]) -> Transformed<Expr> {
    let values: Vec<&mut Expr> = match &mut node {
        Expr::BinaryExpr(BinaryExpr { left, op, right }) if compares(*op) => vec![left.as_mut(), right.as_mut()],
        Expr::Between(Between { expr, low, high, .. }) => vec![expr.as_mut(), low.as_mut(), high.as_mut()],
        Expr::InList(lookup) => lookup.list.iter_mut().chain([lookup.expr.as_mut()]).collect(),
        Expr::Case(Case { expr: Some(value), when_then_expr, .. }) => {
            when_then_expr.iter_mut().map(|(when, _)| when.as_mut()).chain([value.as_mut()]).collect()
        }
        _ => Vec::new(),
    };
    if !needs_trimming(&values.iter().map(|value| operand(value, columns)).collect::<Vec<_>>()) {
        return Transformed::no(node);
    }
    for value in values {
        *value = rtrim().call(vec![std::mem::take(value)]);
    }
    Transformed::yes(node)
}

fn operand<'a>(value: &'a Expr, columns: &[(Column, u32)]) -> Operand<'a> {
    match value {
        Expr::Column(column) => {
            let found = columns.iter().find(|(known, _)| known == column);
            found.map_or(Operand::Other, |(_, length)| Operand::Char(*length))
        }
        Expr::Literal(constant, _) if constant.is_null() => Operand::Constant(None),
        Expr::Literal(constant, _) => constant.try_as_str().map_or(Operand::Other, Operand::Constant),
        // A parameter or a computed constant may be as short as the empty string.
        _ if is_constant_string(value) => Operand::Constant(Some("")),
        _ => Operand::Other,
    }
}

fn is_constant_string(value: &Expr) -> bool {
    !value.any_column_refs()
        && !value.contains_outer()
        && !matches!(value, Expr::ScalarSubquery(_))
        && value.get_type(&DFSchema::empty()).is_ok_and(|kind| kind.is_string())
}
