//! What a statement takes from the catalogue besides its relations. Pure.

use lake_syntax::{DataType, Expr, NodeId, Plan, Tree};
use pgwire::api::Type;

/// Functions that look into the list of tables and schemas, or into rights to them.
const OF_LISTING: [&str; 6] =
    ["col_description", "current_schema", "current_schemas", "obj_description", "regclass_text", "regnamespace_text"];
/// How the names of other such functions begin.
const PREFIXES: [&str; 3] = ["has_", "pg_", "to_reg"];

/// Whether a function or a cast looks into the list of tables, which nothing else in the statement may read before.
pub(crate) fn needs_listing(tree: &Tree) -> bool {
    let is_of_listing = |name: &str| OF_LISTING.contains(&name) || PREFIXES.iter().any(|start| name.starts_with(start));
    tree.plan_ids().map(NodeId::Plan).chain(tree.expr_ids().map(NodeId::Expr)).any(|node| match node {
        NodeId::Plan(id) => matches!(&tree[id], Plan::TableFunction(call) if is_of_listing(&call.name)),
        NodeId::Expr(id) => match &tree[id] {
            Expr::Call(call) => is_of_listing(&call.name),
            Expr::Cast { data_type, .. } => element_name(data_type).is_some_and(|name| name.starts_with("reg")),
            _ => false,
        },
    })
}

/// The types that the client has declared, and ids of the catalogue by their casts. To the engine these are integers.
pub(crate) fn parameter_types(tree: &Tree, declared: &[Option<Type>]) -> Vec<Option<Type>> {
    let mut types: Vec<_> = declared.iter().map(|wire| wire.clone().filter(|wire| *wire != Type::UNKNOWN)).collect();
    for id in tree.expr_ids() {
        if let Expr::Cast { value, data_type, .. } = &tree[id]
            && element_name(data_type) == Some("oid")
            && let Some(at) = parameter_position(&tree[*value])
        {
            types.resize(types.len().max(at + 1), None);
            if let Some(slot @ None) = types.get_mut(at) {
                *slot = Some(if matches!(data_type, DataType::Array(_)) { Type::OID_ARRAY } else { Type::OID });
            }
        }
    }
    types
}

/// 0 for `$1`, and so on.
pub(super) fn parameter_position(value: &Expr) -> Option<usize> {
    let Expr::Parameter(name) = value else { return None };
    usize::from(name.strip_prefix('$')?.parse::<u16>().ok()?).checked_sub(1)
}

fn element_name(mut data_type: &DataType) -> Option<&str> {
    while let DataType::Array(element) = data_type {
        data_type = element;
    }
    if let DataType::Named(named) = data_type { Some(&named.name) } else { None }
}

#[cfg(test)]
mod tests {
    use lake_syntax::parse_postgres_query;

    use super::*;

    #[test]
    fn a_function_that_finds_a_table_needs_the_list_of_them() {
        for (text, expected) in [
            ("SELECT to_regclass('gold.t')", true),
            ("SELECT 'gold.t'::regclass::oid", true),
            ("SELECT id FROM gold.t WHERE current_schema = 'gold'", true),
            ("SELECT (SELECT pg_catalog.has_table_privilege('t', 'select'))", true),
            ("SELECT lower(has_a) FROM gold.t", false),
        ] {
            assert_eq!(needs_listing(&parse_postgres_query(text).unwrap().tree), expected, "{text}");
        }
    }

    #[test]
    fn a_parameter_that_is_cast_to_an_id_is_sent_as_one() {
        let text = "SELECT oid FROM pg_type WHERE typelem IN ($2::oid, $3::oid) AND oid = ANY($1::oid[])";
        let types = parameter_types(&parse_postgres_query(text).unwrap().tree, &[None, None, Some(Type::INT8)]);
        assert_eq!(types, [Some(Type::OID_ARRAY), Some(Type::OID), Some(Type::INT8)]);
    }
}
