//! Makes one call of `coalesce`, `nvl` and `ifnull` inside each other. Pure, but for the free memory.
//!
//! DataFusion makes a CASE of each call, with two copies of each argument but the last, so each level doubles the expression.
//! The copies of a random argument would also differ.

use datafusion::common::tree_node::{Transformed, TreeNode as _, TreeNodeRecursion};
use datafusion::common::{DFSchema, ExprSchema};
use datafusion::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::functions::core::coalesce::CoalesceFunc;
use datafusion::functions::core::expr_fn::coalesce;
use datafusion::functions::core::nvl::NVLFunc;
use datafusion::functions_nested::expr_fn::{array_any_value, make_array};
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use lake_engine_base::plan_limits::{MAX_EXPRESSIONS, PlanSize, too_large};

/// A call whose CASE has no more nodes keeps its plan.
const MAX_UNCHANGED_NODES: usize = 128;

/// Belongs after the coercion of types. An inner call of another type is then inside a cast, and stays.
#[derive(Debug)]
pub struct NestedCoalesce {
    /// Whether an expression can raise an error, and so must not be evaluated without need.
    pub may_fail: fn(&Expr, &dyn ExprSchema) -> bool,
}

impl FunctionRewrite for NestedCoalesce {
    fn name(&self) -> &str {
        "nested_coalesce"
    }

    fn rewrite(&self, expr: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        if let Some(arguments @ [copied @ .., _]) = coalesce_arguments(&expr)
            && copied.iter().any(is_random)
            && !arguments.iter().skip(1).any(|argument| (self.may_fail)(argument, schema))
        {
            return Ok(Transformed::yes(array_any_value(make_array(arguments.to_vec()))));
        }
        if coalesce_arguments(&expr).is_none() || expanded_nodes(&expr)? <= MAX_UNCHANGED_NODES {
            return Ok(Transformed::no(expr));
        }
        let (mut pending, mut values) = (vec![&expr], Vec::<Expr>::new());
        while let Some(value) = pending.pop() {
            match coalesce_arguments(value) {
                Some(arguments) => pending.extend(arguments.iter().rev()),
                None => values.push(value.clone()),
            }
        }
        let flat = coalesce(values);
        let expressions = expanded_nodes(&flat)?;
        if expressions > MAX_EXPRESSIONS {
            return Err(too_large(format_args!(
                "more than {MAX_EXPRESSIONS} expressions, where each argument of coalesce but the last counts twice"
            )));
        }
        PlanSize { operators: 0, expressions }.ensure_room()?;
        Ok(Transformed::yes(flat))
    }
}

fn is_random(value: &Expr) -> bool {
    let is_call = |part: &Expr| matches!(part, Expr::ScalarFunction(call) if matches!(call.name(), "random" | "uuid"));
    value.exists(|part| Ok(is_call(part))).unwrap_or(false)
}

fn coalesce_arguments(expr: &Expr) -> Option<&[Expr]> {
    let Expr::ScalarFunction(call) = expr else { return None };
    (call.func.inner().is::<CoalesceFunc>() || call.func.inner().is::<NVLFunc>()).then_some(call.args.as_slice())
}

/// The nodes of an expression with those copies.
fn expanded_nodes(root: &Expr) -> Result<usize> {
    let (mut pending, mut count) = (vec![(root, 1_usize)], 0_usize);
    while let Some((expr, copies)) = pending.pop() {
        count = count.saturating_add(copies);
        if let Some([tested @ .., last]) = coalesce_arguments(expr) {
            pending.extend(tested.iter().map(|value| (value, copies.saturating_mul(2))));
            pending.push((last, copies));
        } else {
            expr.apply_children(|child| {
                pending.push((child, copies));
                Ok(TreeNodeRecursion::Continue)
            })?;
        }
    }
    Ok(count)
}
