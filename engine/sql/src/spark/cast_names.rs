//! Casts of a column beside the column itself: `sum(amount), sum(CAST(amount AS INT))`. Pure.
//!
//! DataFusion gives a cast the name of what is cast, and takes no two groups or aggregates with one name. So such casts are
//! written as calls, which have names of their own. The optimizer makes casts of them again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Expr as Sql, FunctionArguments, GroupByExpr, OrderBy, Select, SelectItem, Value,
};
use lake_job::walk::{Tree, each_expression, each_expression_mut};

use super::expressions::{call, expression, name, text, type_of};

/// The function, by its name in plans.
const TYPED: &str = "spark_typed";

/// Writes the casts of a SELECT so, where names would be there twice. `order` is that of its rows.
pub(super) fn write(select: &mut Select, order: &mut Option<OrderBy>) {
    let columns = cast_and_used(select);
    if columns.is_empty() {
        return;
    }
    let sides: [&mut dyn Tree; 2] = [select, order];
    for side in sides {
        let _ = each_expression_mut(side, |node| {
            if let Some((column, kind)) = cast_column(node)
                && !kind.is_empty()
                && columns.contains(&column)
            {
                let cast = std::mem::replace(node, Sql::Value(Value::Null.with_empty_span()));
                *node = call(TYPED, vec![cast, text(&kind)]);
            }
            ControlFlow::<()>::Continue(())
        });
    }
}

/// The columns that are groups, or arguments of one function, with more than one type.
fn cast_and_used(select: &Select) -> BTreeSet<String> {
    let mut types: BTreeMap<(String, String), BTreeSet<String>> = BTreeMap::new();
    let mut see = |place: &str, value: &Sql| {
        if let Some((column, kind)) = cast_column(value) {
            types.entry((place.to_owned(), column)).or_default().insert(kind);
        }
    };
    let keys = match &select.group_by {
        GroupByExpr::Expressions(keys, _) => keys.as_slice(),
        GroupByExpr::All(_) => &[],
    };
    keys.iter().for_each(|key| see("", key));
    if !keys.is_empty() || matches!(select.group_by, GroupByExpr::All(_)) {
        // A group may be named by its place or name in the list.
        for item in &select.projection {
            if let SelectItem::UnnamedExpr(value) | SelectItem::ExprWithAlias { expr: value, .. } = item {
                see("", value);
            }
        }
    }
    let _ = each_expression(select, |node| {
        if let Sql::Function(function) = node
            && let FunctionArguments::List(list) = &function.args
        {
            let name = name(function);
            if name != TYPED {
                list.args.iter().filter_map(expression).for_each(|argument| see(&name, argument));
            }
        }
        ControlFlow::<()>::Continue(())
    });
    types.into_iter().filter(|(_, kinds)| kinds.len() > 1).map(|((_, column), _)| column).collect()
}

/// The column that an expression is, or is a cast of, with the type that it is cast to.
fn cast_column(value: &Sql) -> Option<(String, String)> {
    match value {
        Sql::Identifier(column) => Some((column.value.to_lowercase(), String::new())),
        Sql::CompoundIdentifier(names) => Some((names.last()?.value.to_lowercase(), String::new())),
        Sql::Cast { expr, data_type, .. } => match cast_column(expr)? {
            (column, kind) if kind.is_empty() => Some((column, data_type.to_string())),
            _ => None,
        },
        Sql::Function(function) => {
            let name = name(function);
            type_of(&name)?;
            let FunctionArguments::List(list) = &function.args else { return None };
            match cast_column(list.args.first().and_then(expression)?)? {
                (column, kind) if kind.is_empty() => Some((column, name)),
                _ => None,
            }
        }
        _ => None,
    }
}
