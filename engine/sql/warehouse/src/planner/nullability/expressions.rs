//! Spark's nullability of a resolved expression. Pure.

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion, TreeNodeVisitor};
use datafusion::error::Result;
use datafusion::logical_expr::{Case, Expr, Operator};
use lake_engine_base::dialect::EvalMode;
use lake_engine_sql::cast_nullability::try_may_give_null;

use super::calls::{call, cast, lambda_parameters};
use super::{Input, Nullability, are_required};

pub(super) fn infer(expression: &Expr, input: &Input<'_>) -> Nullability {
    let mut walk = Walk { input, levels: vec![(None, Vec::new())], variables: Vec::new() };
    expression.visit(&mut walk).ok().and_then(|_| walk.levels.pop()?.1.pop()).unwrap_or_default()
}

struct Walk<'a> {
    input: &'a Input<'a>,
    /// Each node on the way down, and the results of its children that are done.
    levels: Vec<(Option<&'a Expr>, Vec<Nullability>)>,
    /// The parameters of the lambda functions on that way.
    variables: Vec<(&'a str, Nullability)>,
}

impl<'a> TreeNodeVisitor<'a> for Walk<'a> {
    type Node = Expr;

    fn f_down(&mut self, node: &'a Expr) -> Result<TreeNodeRecursion> {
        if let Expr::Lambda(lambda) = node {
            let known = match self.levels.last() {
                Some((Some(Expr::HigherOrderFunction(call)), values)) => lambda_parameters(call.func.name(), values),
                _ => Vec::new(),
            };
            let parameters = known.into_iter().chain(std::iter::repeat_with(Nullability::default));
            self.variables.extend(lambda.params.iter().map(String::as_str).zip(parameters));
        }
        self.levels.push((Some(node), Vec::new()));
        Ok(TreeNodeRecursion::Continue)
    }

    fn f_up(&mut self, node: &'a Expr) -> Result<TreeNodeRecursion> {
        let (_, children) = self.levels.pop().unwrap_or_default();
        let own = self.node(node, children).unwrap_or_default();
        if let Expr::Lambda(lambda) = node {
            self.variables.truncate(self.variables.len().saturating_sub(lambda.params.len()));
        }
        if let Some((_, siblings)) = self.levels.last_mut() {
            siblings.push(own);
        }
        Ok(TreeNodeRecursion::Continue)
    }
}

impl Walk<'_> {
    fn node(&self, node: &Expr, mut children: Vec<Nullability>) -> Option<Nullability> {
        let (required, input) = (Nullability::scalar, self.input);
        Some(match node {
            Expr::Column(column) => input.column(column),
            Expr::LambdaVariable(variable) => {
                self.variables.iter().rfind(|(name, _)| *name == variable.name)?.1.clone()
            }
            Expr::Literal(value, _) => Nullability { is_null: value.is_null(), ..required(!value.is_null()) },
            Expr::Alias(_) | Expr::Lambda(_) => children.pop()?,
            Expr::IsNull(_) | Expr::IsNotNull(_) | Expr::IsTrue(_) | Expr::IsFalse(_) | Expr::IsUnknown(_) => {
                required(true)
            }
            Expr::IsNotTrue(_) | Expr::IsNotFalse(_) | Expr::IsNotUnknown(_) | Expr::Exists(_) => required(true),
            Expr::BinaryExpr(both) => match both.op {
                Operator::IsDistinctFrom | Operator::IsNotDistinctFrom => required(true),
                Operator::Divide | Operator::IntegerDivide | Operator::Modulo => required(false),
                Operator::Plus | Operator::Minus | Operator::Multiply if input.mode == EvalMode::Legacy => {
                    required(are_required(&children) && !input.data_type(&both.right)?.is_decimal())
                }
                _ => required(are_required(&children)),
            },
            Expr::Between(_) | Expr::InList(_) | Expr::Like(_) | Expr::Negative(_) | Expr::Not(_) => {
                required(are_required(&children))
            }
            Expr::Cast(own) => {
                let (value, to) = (children.pop()?, own.field.data_type());
                if !value.is_required && !to.is_nested() {
                    return Some(value);
                }
                let from = input.data_type(&own.expr)?;
                if from == *to { required(value.is_required) } else { cast(value, &from, to) }
            }
            Expr::TryCast(own) if are_required(&children) => {
                let (from, to) = (input.data_type(&own.expr)?, own.field.data_type());
                required(from != *to && !try_may_give_null(&from, to))
            }
            Expr::Case(case) => case_results(case, children)?,
            Expr::ScalarFunction(own) => call(own.func.name(), &own.args, children, input)?,
            Expr::HigherOrderFunction(own) => call(own.func.name(), &own.args, children, input)?,
            Expr::AggregateFunction(own) => call(own.func.name(), &own.params.args, children, input)?,
            Expr::WindowFunction(own) => call(own.fun.name(), &own.params.args, children, input)?,
            _ => return None,
        })
    }
}

fn case_results(case: &Case, mut children: Vec<Nullability>) -> Option<Nullability> {
    let otherwise = case.else_expr.as_ref().and_then(|_| children.pop());
    let results = children.into_iter().skip(usize::from(case.expr.is_some()) + 1).step_by(2);
    let has_otherwise = otherwise.is_some();
    let all = results.chain(otherwise).reduce(Nullability::union)?;
    Some(if has_otherwise { all } else { all.required_if(false) })
}
