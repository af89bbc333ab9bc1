//! What PostgreSQL calls a column that a query does not name. Pure.

use lake_syntax::{self as ast, ExprId, PlanId, SubqueryKind, Tree};

use crate::resolver::state::Resolver;

/// A name of a type or of CASE gives way to the one of a cast around it.
enum Name<'t> {
    Strong(&'t str),
    Weak(&'t str),
    None,
}

impl Resolver<'_> {
    pub(in crate::resolver) fn postgres_output_name(&self, id: ExprId) -> String {
        match name(self.tree, id) {
            Name::Strong(name) | Name::Weak(name) => name.to_owned(),
            Name::None => "?column?".to_owned(),
        }
    }
}

fn name(tree: &Tree, id: ExprId) -> Name<'_> {
    let or_else = |inner: Option<ExprId>, weak| match inner.map(|inner| name(tree, inner)) {
        Some(strong @ Name::Strong(_)) => strong,
        _ => weak,
    };
    match &tree[id] {
        ast::Expr::Column { parts: names, .. } | ast::Expr::Alias { names, .. } => {
            names.last().map_or(Name::None, |last| Name::Strong(last))
        }
        ast::Expr::Call(call) if call.name == "_slice" => or_else(call.arguments.first().copied(), Name::None),
        ast::Expr::Call(call) if call.name.starts_with(|first: char| first.is_alphabetic() || first == '_') => {
            Name::Strong(&call.name)
        }
        ast::Expr::Cast { value, data_type, .. } => or_else(Some(*value), type_name(data_type)),
        ast::Expr::Case { otherwise, .. } => or_else(*otherwise, Name::Weak("case")),
        ast::Expr::Collate { value, .. } => name(tree, *value),
        ast::Expr::Extract { value, key } => match &tree[*key] {
            // A subscript has its bracket after the key.
            ast::Expr::Literal(ast::Literal::String(field))
                if tree.span(*key).map(|span| span.end) == tree.span(id).map(|span| span.end) =>
            {
                Name::Strong(field)
            }
            _ => name(tree, *value),
        },
        ast::Expr::Row(_) => Name::Strong("row"),
        ast::Expr::Subquery { kind: SubqueryKind::Exists, .. } => Name::Strong("exists"),
        ast::Expr::Subquery { kind: SubqueryKind::Array, .. } => Name::Strong("array"),
        ast::Expr::Subquery { kind: SubqueryKind::Scalar, plan } => first_column(tree, *plan),
        _ => Name::None,
    }
}

fn type_name(of: &ast::DataType) -> Name<'_> {
    match of {
        ast::DataType::Named(named) => Name::Weak(&named.name),
        ast::DataType::Array(element) => type_name(element),
        _ => Name::None,
    }
}

fn first_column(tree: &Tree, mut plan: PlanId) -> Name<'_> {
    loop {
        plan = match &tree[plan] {
            ast::Plan::Select(select) => return select.items.first().map_or(Name::None, |item| name(tree, *item)),
            ast::Plan::Values(_) => return Name::Strong("column1"),
            ast::Plan::Limit { input, .. }
            | ast::Plan::Sort { input, .. }
            | ast::Plan::SetOperation { left: input, .. }
            | ast::Plan::With { body: input, .. } => *input,
            _ => return Name::None,
        };
    }
}
