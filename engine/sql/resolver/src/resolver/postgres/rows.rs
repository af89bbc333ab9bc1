//! Rows as values: `(a, b)`, their comparisons, and the whole row of a table. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::{get_field, named_struct};
use datafusion::logical_expr::{Expr, Operator, lit, when};
use lake_pg_values::Type;
use lake_syntax::{self as ast, BinaryOp, ExprId, NodeId, PlanId, SubqueryKind, UnaryOp};

use super::operators::{comparison, symbol};
use super::typed::Typed;
use crate::balance::balanced;
use crate::resolver::expressions::negate_condition;
use crate::resolver::relation::{Attribute, NamedExpr, Relation};
use crate::resolver::scope::{Layer, Scope};
use crate::resolver::state::Resolver;

/// As in PostgreSQL. A comparison is nested once for each field.
const MAX_ROW_FIELDS: usize = 1_664;

impl Resolver<'_> {
    pub(super) fn row_constructor(&mut self, at: NodeId, fields: &[ExprId], scope: &Scope) -> Result<Typed> {
        let fields = self.row_fields(fields, scope)?;
        self.record(at, fields.into_iter().zip(1..).map(|(value, number)| (format!("f{number}"), value)).collect())
    }

    pub(super) fn record(&self, at: NodeId, fields: Vec<(String, Typed)>) -> Result<Typed> {
        if fields.is_empty() {
            return Err(self.unsupported(at, "a row without fields is not supported: give it one"));
        }
        let mut arguments = Vec::with_capacity(fields.len() * 2);
        for (name, value) in fields {
            let value = if value.data_type() == Type::Unknown { self.convert(at, value, &Type::Text)? } else { value };
            arguments.extend([lit(name), value.into_argument()]);
        }
        self.typed(named_struct(arguments))
    }

    fn row_fields(&mut self, fields: &[ExprId], scope: &Scope) -> Result<Vec<Typed>> {
        let fields = self.named_expressions(fields, scope)?;
        self.typed_all(fields.into_iter().map(|field| field.expr).collect())
    }

    /// A row is NULL if all its fields are, and is not NULL if none is.
    pub(super) fn null_test(&mut self, op: UnaryOp, id: ExprId, scope: &Scope) -> Result<Typed> {
        let test = |value: Expr| if op == UnaryOp::IsNull { value.is_null() } else { value.is_not_null() };
        let value = self.typed_expression(id, scope)?;
        let (Type::Record(fields), false) = (value.data_type(), self.is_struct_column(&value)) else {
            return Ok(Typed::boolean(test(value.expr)));
        };
        let mut tests = Vec::with_capacity(fields.len());
        for (name, _) in fields {
            tests.push(test(get_field(self.copy(&value)?.expr, name)));
        }
        Ok(Typed::boolean(balanced(tests, Operator::And)))
    }

    /// Clients get a struct of a table as `jsonb`, which is NULL only as a whole.
    fn is_struct_column(&self, value: &Typed) -> bool {
        let is_row = matches!(&value.arrow, DataType::Struct(fields) if fields.find("f1").is_some());
        !is_row
            && !matches!(&value.expr, Expr::Case(_))
            && !matches!(&value.expr, Expr::ScalarFunction(call) if call.name() == "named_struct")
    }

    /// Field by field, so that the first pair that differs decides, and NULL counts only before it.
    pub(super) fn compare_rows(
        &mut self,
        at: NodeId,
        left: ExprId,
        op: BinaryOp,
        right: ExprId,
        scope: &Scope,
    ) -> Result<Typed> {
        let tree = self.tree;
        let (ast::Expr::Row(lefts), Some(op), ast::Expr::Row(rights)) =
            (&tree[left], comparison(symbol(op)), &tree[right])
        else {
            return Err(self.error(at, "42883", format!("operator does not exist: record {} record", symbol(op))));
        };
        let (lefts, rights) = (self.row_fields(lefts, scope)?, self.row_fields(rights, scope)?);
        if lefts.len() != rights.len() || lefts.is_empty() {
            return Err(self.error(at, "42601", "unequal number of entries in row expressions"));
        }
        if lefts.len() > MAX_ROW_FIELDS {
            return Err(self.error(at, "54011", format!("ROW expressions can have at most {MAX_ROW_FIELDS} entries")));
        }
        let pairs = lefts.into_iter().zip(rights);
        let strict = match op {
            Operator::Lt | Operator::LtEq => Operator::Lt,
            Operator::Gt | Operator::GtEq => Operator::Gt,
            _ => {
                let each =
                    pairs.map(|(left, right)| Ok(self.compare(at, left, op, right)?.expr)).collect::<Result<_>>()?;
                return Ok(Typed::boolean(balanced(
                    each,
                    if op == Operator::NotEq { Operator::Or } else { Operator::And },
                )));
            }
        };
        let mut result: Option<Expr> = None;
        for (left, right) in pairs.rev() {
            let Some(later) = result else {
                result = Some(self.compare(at, left, op, right)?.expr);
                continue;
            };
            let (one, other) = (self.copy(&left)?, self.copy(&right)?);
            let (decides, is_tie) =
                (self.compare(at, one, strict, other)?, self.compare(at, left, Operator::Eq, right)?);
            result = Some(decides.expr.or(is_tie.expr.and(later)));
        }
        Ok(Typed::boolean(result.unwrap_or_default()))
    }

    pub(super) fn row_is_in(&mut self, at: NodeId, value: ExprId, list: &[ExprId], scope: &Scope) -> Result<Typed> {
        let each = list.iter().map(|item| Ok(self.compare_rows(at, value, BinaryOp::Eq, *item, scope)?.expr));
        Ok(Typed::boolean(balanced(each.collect::<Result<_>>()?, Operator::Or)))
    }

    /// `= ANY` is IN, and `<> ALL` is NOT IN, also for a row.
    pub(super) fn row_subquery(
        &mut self,
        at: ExprId,
        kind: &SubqueryKind,
        plan: PlanId,
        scope: &Scope,
    ) -> Result<Option<Expr>> {
        let (SubqueryKind::Any { value, op: BinaryOp::Eq } | SubqueryKind::All { value, op: BinaryOp::NotEq }) = kind
        else {
            return Ok(None);
        };
        let values = if let ast::Expr::Row(fields) = &self.tree[*value] { fields.clone() } else { vec![*value] };
        let is_in = self.subquery(at, &SubqueryKind::In(values), plan, scope)?;
        Ok(Some(if matches!(kind, SubqueryKind::All { .. }) { negate_condition(is_in) } else { is_in }))
    }

    /// `t.*` as one value.
    pub(super) fn star_row(&mut self, at: ExprId, star: &ast::Star, scope: &Scope) -> Result<Typed> {
        match self.whole_row(at.into(), &star.qualifier, scope)? {
            Some(row) => self.typed(row.expr),
            None => Err(self.error(
                at,
                "42P01",
                format!("missing FROM-clause entry for table \"{}\"", star.qualifier.join(".")),
            )),
        }
    }

    /// The row of the relation that has this name.
    pub(in crate::resolver) fn whole_row(
        &mut self,
        at: NodeId,
        name: &[String],
        scope: &Scope,
    ) -> Result<Option<NamedExpr>> {
        let mut is_outer = false;
        for layer in scope.layers() {
            is_outer |= matches!(layer, Layer::Boundary);
            let Layer::Columns(attributes) = layer else { continue };
            let own: Vec<&Attribute> =
                attributes.iter().filter(|attribute| attribute.qualifier.ends_with(name)).collect();
            let Some(first) = own.first() else { continue };
            let mut row = first.expr();
            if own.len() > 1 || !self.postgres.scalar_relations.contains(&first.column.name) {
                let fields = own.iter().map(|field| Ok((field.name.to_string(), self.typed(field.expr())?)));
                row = self.record(at, fields.collect::<Result<_>>()?)?.expr;
                if let Some(marker) = self.postgres.row_markers.get(&first.column.name) {
                    row = when(Expr::Column(marker.clone()).is_not_null(), row).end()?;
                }
            }
            let row = if is_outer { self.as_outer_reference(row)? } else { row };
            return Ok(Some(NamedExpr::new(row, name.last().map_or("", String::as_str))));
        }
        Ok(None)
    }

    /// Gives the optional side of a join the column by which its whole rows are NULL.
    pub(in crate::resolver) fn mark_rows(&mut self, mut side: Relation) -> Result<Relation> {
        if !self.postgres.has_whole_rows {
            return Ok(side);
        }
        let field = self.field(&lit(true))?;
        let marker = self.columns.add_computed("row_marker", &field);
        let mut items: Vec<Expr> = side.plan.schema().iter().map(Expr::from).collect();
        items.push(lit(true).alias(&marker.name));
        side.plan = self.projection(side.plan, items)?;
        for attribute in &side.attributes {
            self.postgres.row_markers.entry(attribute.column.name.clone()).or_insert_with(|| marker.clone());
        }
        Ok(side)
    }

    /// Whether an expression has the name of a relation, or its star.
    pub(in crate::resolver) fn names_whole_rows(&self, root: PlanId) -> bool {
        let (tree, nodes) = (self.tree, self.tree.descendants(root));
        let relation = |node: &NodeId| match node {
            NodeId::Plan(id) => match &tree[*id] {
                ast::Plan::Alias { name, .. } => name.as_ref(),
                ast::Plan::Table { name, .. } => name.last(),
                _ => None,
            },
            NodeId::Expr(_) => None,
        };
        let relations: std::collections::HashSet<&String> = nodes.iter().filter_map(relation).collect();
        let is_star = |node: &NodeId| matches!(node, NodeId::Expr(id) if matches!(&tree[*id], ast::Expr::Star(star) if !star.qualifier.is_empty()));
        nodes.iter().any(|node| match node {
            NodeId::Expr(id) => match &tree[*id] {
                ast::Expr::Column { parts, .. } => matches!(parts.as_slice(), [name] if relations.contains(name)),
                _ => tree.children(*node).iter().any(is_star),
            },
            NodeId::Plan(_) => false,
        })
    }
}
