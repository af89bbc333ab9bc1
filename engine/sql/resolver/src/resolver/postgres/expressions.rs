//! The expressions that mean something else than in Spark's SQL. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Operator, lit};
use lake_engine_base::plan_limits::count_expressions;
use lake_pg_values::Type;
use lake_syntax::{self as ast, BinaryOp, ExprId, LikeKind, Literal, NodeId, SubqueryKind, UnaryOp};

use super::operators::symbol;
use super::typed::Typed;
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

/// Those that compare the bytes of strings, which is the only order here.
const COLLATIONS: [&str; 6] = ["c", "c.utf-8", "c.utf8", "default", "posix", "ucs_basic"];

impl Resolver<'_> {
    /// `None` for a node that all dialects resolve alike.
    pub(in crate::resolver) fn postgres_expression(&mut self, id: ExprId, scope: &Scope) -> Result<Option<Expr>> {
        let (tree, at) = (self.tree, NodeId::from(id));
        let value = match &tree[id] {
            ast::Expr::Literal(Literal::Typed { data_type, value }) => {
                let Some((to, _)) = self.written_type(at, data_type)? else { return Ok(None) };
                self.convert(at, Typed::new(lit(value.as_str()), DataType::Utf8), &to)?
            }
            ast::Expr::Parameter(name) => self.parameter(name),
            ast::Expr::Unary { op: op @ (UnaryOp::IsNull | UnaryOp::IsNotNull), value } => {
                self.null_test(*op, *value, scope)?
            }
            ast::Expr::Unary { op: op @ (UnaryOp::Plus | UnaryOp::Minus | UnaryOp::BitwiseNot), value } => {
                let sign = match op {
                    UnaryOp::Plus => "+",
                    UnaryOp::Minus => "-",
                    _ => "~",
                };
                let value = self.typed_expression(*value, scope)?;
                self.operator(at, sign, vec![value])?
            }
            ast::Expr::Binary { op: BinaryOp::And | BinaryOp::Or, .. } => return Ok(None),
            ast::Expr::Binary { .. } => self.operators(id, scope)?,
            ast::Expr::Between { value, low, high } => self.is_between(at, [*value, *low, *high], scope)?,
            ast::Expr::InList { value, list } => self.in_expression(at, *value, list, scope)?,
            ast::Expr::Like { kind, value, pattern, .. } => {
                let operands = self.typed_expressions(&[*value, *pattern], scope)?;
                self.operator(at, if *kind == LikeKind::ILike { "~~*" } else { "~~" }, operands)?
            }
            ast::Expr::Quantified { value, op, is_all, array } => {
                self.quantified(at, [*value, *array], op, *is_all, scope)?
            }
            ast::Expr::Cast { value, data_type, is_try } => {
                self.cast_expression(at, *value, (data_type, *is_try), scope)?
            }
            ast::Expr::Collate { value, collation } => {
                let name = collation.trim_start_matches("pg_catalog.").to_lowercase();
                if !COLLATIONS.contains(&name.as_str()) {
                    let message =
                        format!("the collation \"{collation}\" is not supported: strings are ordered as by \"C\"");
                    return Err(self.unsupported(at, message));
                }
                self.typed_expression(*value, scope)?
            }
            ast::Expr::Extract { value, key } => {
                let (value, key) = (self.typed_expression(*value, scope)?, self.typed_expression(*key, scope)?);
                self.subscript(at, value, key)?
            }
            ast::Expr::Row(fields) => self.row_constructor(at, fields, scope)?,
            ast::Expr::Star(star) if !star.qualifier.is_empty() => self.star_row(id, star, scope)?,
            ast::Expr::Call(call) => self.postgres_call(at, call, scope)?,
            ast::Expr::Subquery { kind: SubqueryKind::Array, plan } => self.array_subquery(id, *plan, scope)?,
            ast::Expr::Subquery { kind, plan } => return self.row_subquery(id, kind, *plan, scope),
            _ => return Ok(None),
        };
        Ok(Some(value.expr))
    }

    pub(super) fn typed_expression(&mut self, id: ExprId, scope: &Scope) -> Result<Typed> {
        let value = self.expression(id, scope)?;
        self.typed(value)
    }

    pub(super) fn typed_expressions(&mut self, ids: &[ExprId], scope: &Scope) -> Result<Vec<Typed>> {
        ids.iter().map(|id| self.typed_expression(*id, scope)).collect()
    }

    /// A copy of a value. Copies of copies grow exponentially, so they count against the limit.
    pub(super) fn copy(&mut self, value: &Typed) -> Result<Typed> {
        self.count_expressions(count_expressions(&value.expr))?;
        Ok(value.clone())
    }

    /// `a + b - c …` in a loop, because programs make long ones.
    fn operators(&mut self, mut id: ExprId, scope: &Scope) -> Result<Typed> {
        let (tree, mut steps) = (self.tree, Vec::new());
        while let ast::Expr::Binary { left, op, right } = tree[id]
            && !matches!(op, BinaryOp::And | BinaryOp::Or)
            && !matches!((&tree[left], &tree[right]), (ast::Expr::Row(_), ast::Expr::Row(_)))
        {
            steps.push((id, op, right));
            id = left;
        }
        let mut result = match tree[id] {
            ast::Expr::Binary { left, op, right } if steps.is_empty() => {
                self.compare_rows(id.into(), left, op, right, scope)?
            }
            _ => self.typed_expression(id, scope)?,
        };
        for (at, op, right) in steps.into_iter().rev() {
            let right = self.typed_expression(right, scope)?;
            result = self.operator(at.into(), symbol(op), vec![result, right])?;
        }
        Ok(result)
    }

    fn is_between(&mut self, at: NodeId, [value, low, high]: [ExprId; 3], scope: &Scope) -> Result<Typed> {
        let value = self.typed_expression(value, scope)?;
        let (again, low, high) =
            (self.copy(&value)?, self.typed_expression(low, scope)?, self.typed_expression(high, scope)?);
        let above = self.compare(at, again, Operator::GtEq, low)?.expr;
        Ok(Typed::boolean(above.and(self.compare(at, value, Operator::LtEq, high)?.expr)))
    }

    fn in_expression(&mut self, at: NodeId, value: ExprId, list: &[ExprId], scope: &Scope) -> Result<Typed> {
        if list.iter().chain([&value]).all(|id| matches!(self.tree[*id], ast::Expr::Row(_))) {
            return self.row_is_in(at, value, list, scope);
        }
        let (value, list) = (self.typed_expression(value, scope)?, self.typed_expressions(list, scope)?);
        self.is_in(at, value, list)
    }

    /// `value[key]`, and `(value).key`.
    fn subscript(&mut self, at: NodeId, value: Typed, key: Typed) -> Result<Typed> {
        match value.data_type() {
            Type::Array(element) if key.untyped_string().is_none() || !matches!(*element, Type::Record(_)) => {
                let layout =
                    if let DataType::List(item) = &value.arrow { Some(item.data_type().clone()) } else { None };
                let key = self.convert(at, key, &Type::Int4)?;
                self.builtin_as(at, "_element", vec![value, key], layout)
            }
            Type::Jsonb => {
                let steps = self.convert(at, key, &Type::Text)?;
                let path = self.array_of(at, vec![steps])?;
                self.operator(at, "#>", vec![value, path])
            }
            Type::Record(_) => {
                let field = self.extract(at, value.expr, key.into_argument())?;
                self.typed(field)
            }
            Type::Any if matches!(value.arrow, DataType::Map(..)) => {
                let values = self.session_function(at, "map_extract", vec![value, key])?;
                self.session_function(at, "array_element", vec![values, Typed::constant(1_i64)])
            }
            Type::Any if value.arrow.is_list() => self.session_function(at, "array_element", vec![value, key]),
            Type::Any => self.session_function(at, "get_field", vec![value, key]),
            other => Err(self.error(
                at,
                "42804",
                format!("cannot subscript type {other}: expected an array, a record or jsonb"),
            )),
        }
    }
}
