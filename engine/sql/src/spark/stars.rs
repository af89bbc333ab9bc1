//! `*` where DataFusion has none: `SELECT payload.*` of a struct, `concat_ws('|', *)`. Pure.
//!
//! What it stands for is known when the query is planned. The error of that has the names; they take the place of the
//! star, and the query is planned again.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::common::Column;
use datafusion::error::DataFusionError;
use datafusion::sql::sqlparser::ast::{
    Expr as Sql, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, Select, SelectItem,
    SelectItemQualifiedWildcardKind, VisitorMut,
};
use lake_engine_base::missing_columns::missing;
use lake_engine_functions::ALL_FIELDS;
use lake_job::walk::{Tree, walk_mut};

use super::expressions::{arguments, call, name, text};

/// The function that `payload.*` is a call of, until its fields are known.
const FIELDS: &str = "every_field";
/// What is among the arguments of a function until the columns are known.
const ALL_COLUMNS: &str = "*";

/// Marks the stars of a SELECT list that belong to no table.
pub(super) fn mark(select: &mut Select, tables: &BTreeSet<String>) {
    let is_table = |name: &Ident| tables.contains(&name.value.to_lowercase());
    for item in &mut select.projection {
        let SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(object), options) = item else {
            continue;
        };
        let mut names: Vec<Ident> = object.0.iter().filter_map(|part| part.as_ident().cloned()).collect();
        if options.opt_except.is_some() || names.last().is_none_or(is_table) {
            continue;
        }
        for name in &mut names {
            if is_table(name) {
                name.value = name.value.to_lowercase();
            }
        }
        *item = SelectItem::UnnamedExpr(call(FIELDS, vec![column(names)]));
    }
}

/// Marks a star among the arguments of a function.
pub(super) fn mark_argument(argument: &mut FunctionArg) {
    if let FunctionArg::Unnamed(value @ FunctionArgExpr::Wildcard) = argument {
        *value = FunctionArgExpr::Expr(Sql::Identifier(Ident::new(ALL_COLUMNS)));
    }
}

fn column(mut names: Vec<Ident>) -> Sql {
    match names.pop() {
        Some(name) if names.is_empty() => Sql::Identifier(name),
        last => {
            names.extend(last);
            Sql::CompoundIdentifier(names)
        }
    }
}

/// Whether a star of `sql` that the error is about has become columns.
pub(super) fn expand(sql: &mut dyn Tree, error: &DataFusionError) -> bool {
    let found = missing(error);
    let columns = |star: &str| found.iter().find(|missing| missing.wanted.name == star).map(|missing| missing.columns);
    walk_mut(sql, &mut Stars { fields: columns(ALL_FIELDS), columns: columns(ALL_COLUMNS) }).is_break()
}

/// Puts columns in the place of the first star: queries are planned from the inside out, too.
struct Stars<'a> {
    fields: Option<&'a [Column]>,
    columns: Option<&'a [Column]>,
}

impl VisitorMut for Stars<'_> {
    type Break = ();

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        let Some(fields) = self.fields else { return ControlFlow::Continue(()) };
        let structs = select.projection.iter().enumerate().find_map(|(at, item)| match item {
            SelectItem::UnnamedExpr(Sql::Function(function)) if name(function) == FIELDS => {
                Some((at, arguments(function)))
            }
            _ => None,
        });
        let Some((place, structs)) = structs else { return ControlFlow::Continue(()) };
        let above = match structs.first() {
            Some(Sql::Identifier(name)) => vec![name.clone()],
            Some(Sql::CompoundIdentifier(names)) => names.clone(),
            _ => Vec::new(),
        };
        select.projection.remove(place);
        for (at, field) in fields.iter().enumerate() {
            let alias = Ident::with_quote('`', field.name.as_str());
            let names = above.iter().cloned().chain([alias.clone()]).collect();
            select.projection.insert(place + at, SelectItem::ExprWithAlias { expr: column(names), alias });
        }
        ControlFlow::Break(())
    }

    fn post_visit_expr(&mut self, node: &mut Sql) -> ControlFlow<()> {
        let (Some(columns), Sql::Function(function)) = (self.columns, node) else { return ControlFlow::Continue(()) };
        let is_struct = name(function) == "named_struct";
        let FunctionArguments::List(list) = &mut function.args else { return ControlFlow::Continue(()) };
        let is_star = |argument: &FunctionArg| {
            matches!(argument, FunctionArg::Unnamed(FunctionArgExpr::Expr(Sql::Identifier(name)))
                if name.value == ALL_COLUMNS)
        };
        let Some(place) = list.args.iter().position(is_star) else { return ControlFlow::Continue(()) };
        let after = list.args.split_off(place);
        for Column { relation, name, .. } in columns {
            let tables = relation.iter().flat_map(|table| table.to_vec());
            let names = tables.chain([name.clone()]).map(|name| Ident::with_quote('`', name)).collect();
            let title = is_struct.then(|| text(name));
            let values = title.into_iter().chain([column(names)]);
            list.args.extend(values.map(|value| FunctionArg::Unnamed(FunctionArgExpr::Expr(value))));
        }
        list.args.extend(after.into_iter().skip(1));
        ControlFlow::Break(())
    }
}
