//! Several lists for one value: `id IN (1, 2) AND id NOT IN (parent, 9)`, `NOT (id = 1 OR id = 2) OR id NOT IN (3, 4)`. Pure.
//!
//! Where DataFusion simplifies a plan, it makes one list of two by comparing their items as they are written. That is wrong for
//! items that are columns or NULL. And where no item is left, a value that is NULL gets true or false. So such lists are calls
//! of a function while it does that.

use std::collections::{BTreeMap, BTreeSet};

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::utils::split_binary;
use datafusion::logical_expr::{
    BinaryExpr, ColumnarValue, Expr, Operator, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};

/// Hides the lists that have another one for the same columns beside them.
pub(crate) fn hide(expression: Expr) -> Result<Transformed<Expr>> {
    let mut counts: BTreeMap<BTreeSet<Column>, usize> = BTreeMap::new();
    expression.apply(|node| {
        let Some(columns) = listed(node) else { return Ok(TreeNodeRecursion::Continue) };
        *counts.entry(columns).or_default() += 1;
        Ok(TreeNodeRecursion::Jump)
    })?;
    counts.retain(|_, count| *count > 1);
    if counts.is_empty() {
        return Ok(Transformed::no(expression));
    }
    let hidden = expression.transform_down(|node| {
        let Some(columns) = listed(&node) else { return Ok(Transformed::no(node)) };
        if !counts.contains_key(&columns) {
            return Ok(Transformed::new(node, false, TreeNodeRecursion::Jump));
        }
        Ok(Transformed::new(opaque(node), true, TreeNodeRecursion::Jump))
    })?;
    Ok(Transformed::yes(hidden.data))
}

/// The value as the result of a call, which may be NULL.
pub(super) fn opaque(value: Expr) -> Expr {
    ScalarUDF::from(Hidden { signature: Signature::any(1, Volatility::Immutable) }).call(vec![value])
}

/// Takes back what [`opaque`] has done.
pub(crate) fn show(expression: Expr) -> Result<Transformed<Expr>> {
    expression.transform_up(|node| {
        let Expr::ScalarFunction(ScalarFunction { func, args }) = &node else { return Ok(Transformed::no(node)) };
        let (Some(_), [list]) = (func.inner().downcast_ref::<Hidden>(), args.as_slice()) else {
            return Ok(Transformed::no(node));
        };
        Ok(Transformed::yes(list.clone()))
    })
}

/// The columns of the value that is looked for in a list. DataFusion takes `id = 1 OR id = 2` for a list too.
fn listed(node: &Expr) -> Option<BTreeSet<Column>> {
    let columns = |value: &Expr| -> BTreeSet<Column> { value.column_refs().into_iter().cloned().collect() };
    match node {
        Expr::InList(list) => Some(columns(list.expr.as_ref())),
        Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. }) => {
            let mut values = split_binary(node, Operator::Or).into_iter().map(|part| looked_for(part).map(columns));
            let first = values.next()??;
            values.all(|other| other.as_ref() == Some(&first)).then_some(first)
        }
        _ => None,
    }
}

/// The value of `value IN (…)`, or of its comparison with a constant.
fn looked_for(part: &Expr) -> Option<&Expr> {
    match part {
        Expr::InList(list) if !list.negated => Some(list.expr.as_ref()),
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) => {
            match (left.any_column_refs(), right.any_column_refs()) {
                (true, false) => Some(left.as_ref()),
                (false, true) => Some(right.as_ref()),
                _ => None,
            }
        }
        _ => None,
    }
}

/// Gives its argument.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Hidden {
    signature: Signature,
}

impl ScalarUDFImpl for Hidden {
    fn name(&self) -> &'static str {
        "hidden_value"
    }

    /// Columns keep their names.
    fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
        Ok(arguments.first().map(|list| list.schema_name().to_string()).unwrap_or_default())
    }

    fn signature(&self) -> &Signature {
        &self.signature
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        Ok(types.first().filter(|data_type| !data_type.is_null()).cloned().unwrap_or(DataType::Boolean))
    }

    /// Constants are computed while a plan is simplified.
    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [answer] = arguments.args.as_slice() else { return internal_err!("a hidden value has 1 argument") };
        answer.cast_to(arguments.return_type(), None)
    }
}
