//! Functions that find ids by names, names by ids, and comments. Pure, but for what [`Facts`] holds.

use std::sync::Arc;

use arrow::array::{Int32Array, StringArray};
use arrow::datatypes::DataType;
use datafusion::logical_expr::ScalarUDF;
use lake_pg_values::{Settings, Value, functions_named};

use super::builtin::Builtin;
use super::definitions::system_tables;
use super::facts::Facts;
use super::listing::{Listing, comment, split};
use super::roles::{role_id, role_names, roles};
use super::type_names;
use super::udf::{function, number, text};

pub(super) fn functions(builtin: &Arc<Builtin>, facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let mut functions = ids(builtin, facts);
    functions.extend(names(builtin, facts));
    functions.extend(descriptions(facts));
    functions
}

/// From names to ids. Digits are the id itself, as in `'1259'::regclass`.
fn ids(builtin: &Arc<Builtin>, facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let finds = |name: &'static str, id: fn(&Builtin, &Facts, &str) -> Option<i32>| {
        let (builtin, facts) = (builtin.clone(), facts.clone());
        function(name, DataType::Int32, move |arguments, rows| {
            let names = text(arguments, 0, rows)?;
            let find = |name: &str| match name {
                "-" => Some(0),
                _ => name.parse().ok().or_else(|| id(&builtin, &facts, name)),
            };
            Ok(Arc::new(names.iter().map(|name| name.and_then(find)).collect::<Int32Array>()))
        })
    };
    vec![
        finds("to_regclass", |_, facts, name| {
            let relation = facts.last_listing().find(name, &facts.path()).map(|relation| relation.id);
            let (schema, table) = split(name);
            let is_system = |known: &str| known == table && schema.as_ref().is_none_or(|schema| schema == "pg_catalog");
            relation.or_else(|| system_tables().find(|(known, _)| is_system(known)).map(|(_, id)| id))
        }),
        finds("to_regnamespace", |_, facts, name| facts.last_listing().schema_id(&split(name).1)),
        finds("to_regtype", |builtin, _, name| type_names::parse(&builtin.types, name)),
        finds("to_regproc", |builtin, _, name| builtin.functions.id(&split(name).1)),
        finds("to_regrole", |_, facts, name| roles(facts).get_key_value(&split(name).1).map(|(name, _)| role_id(name))),
    ]
}

/// From ids to names. What has no name is shown as its id.
fn names(builtin: &Arc<Builtin>, facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let shown =
        |id: i32, name: Option<String>| if id == 0 { "-".to_owned() } else { name.unwrap_or_else(|| id.to_string()) };
    let writes = |name: &'static str, text: fn(&Builtin, &Facts, i32) -> Option<String>| {
        let (builtin, facts) = (builtin.clone(), facts.clone());
        function(name, DataType::Utf8, move |arguments, rows| {
            let write = |id: i32| shown(id, text(&builtin, &facts, id));
            Ok(Arc::new(number(arguments, 0, rows)?.iter().map(|id| id.map(write)).collect::<StringArray>()))
        })
    };
    let writes_role = |name: &'static str, text: fn(i32, Option<&String>) -> Option<String>| {
        let facts = facts.clone();
        function(name, DataType::Utf8, move |arguments, rows| {
            let names = role_names(&facts);
            let write = |id: i32| shown(id, text(id, names.get(&id)));
            Ok(Arc::new(number(arguments, 0, rows)?.iter().map(|id| id.map(write)).collect::<StringArray>()))
        })
    };
    let of_types = builtin.clone();
    vec![
        writes("regclass_text", |_, facts, id| {
            let system = || system_tables().find(|(_, known)| *known == id).map(|(name, _)| name.to_owned());
            relation_name(&facts.last_listing(), id, &facts.path()).or_else(system)
        }),
        writes("regnamespace_text", |_, facts, id| {
            let listing = facts.last_listing();
            listing.schemas().find(|(_, known)| *known == id).and_then(|(name, _)| quoted(name))
        }),
        writes("regtype_text", |builtin, _, id| type_names::format(&builtin.types, id, None)),
        writes("regproc_text", |builtin, _, id| builtin.functions.name(id).map(str::to_owned)),
        writes_role("regrole_text", |_, name| quoted(name?)),
        writes_role("pg_get_userbyid", |id, name| name.cloned().or_else(|| Some(format!("unknown (OID={id})")))),
        function("format_type", DataType::Utf8, move |arguments, rows| {
            let (ids, modifiers) = (number(arguments, 0, rows)?, number(arguments, 1, rows)?);
            let names = ids.iter().zip(&modifiers).map(|(id, modifier)| {
                Some(shown(id?, type_names::format(&of_types.types, id?, modifier).or_else(|| Some("???".to_owned()))))
            });
            Ok(Arc::new(names.collect::<StringArray>()))
        }),
    ]
}

fn descriptions(facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let (of_objects, of_columns, of_views) = (facts.clone(), facts.clone(), facts.clone());
    vec![
        function("obj_description", DataType::Utf8, move |arguments, rows| {
            let listing = of_objects.last_listing();
            let (ids, catalogs) = (number(arguments, 0, rows)?, text(arguments, 1, rows)?);
            let comments = ids.iter().zip(&catalogs).map(|(id, catalog)| {
                let is_relation = catalog.is_none_or(|catalog| catalog == "pg_class");
                id.filter(|_| is_relation).and_then(|id| described(&listing, id, 0))
            });
            Ok(Arc::new(comments.collect::<StringArray>()))
        }),
        function("col_description", DataType::Utf8, move |arguments, rows| {
            let listing = of_columns.last_listing();
            let (ids, columns) = (number(arguments, 0, rows)?, number(arguments, 1, rows)?);
            let comments = ids.iter().zip(&columns).map(|(id, column)| {
                let column = column.and_then(|column| usize::try_from(column).ok()).filter(|column| *column > 0);
                described(&listing, id?, column?)
            });
            Ok(Arc::new(comments.collect::<StringArray>()))
        }),
        function("pg_get_viewdef", DataType::Utf8, move |arguments, rows| {
            let (listing, path) = (of_views.last_listing(), of_views.path());
            let query = |view: &str| listing.find(view, &path)?.entry.query();
            Ok(Arc::new(text(arguments, 0, rows)?.iter().map(|view| view.and_then(query)).collect::<StringArray>()))
        }),
    ]
}

/// The name of a relation, with its schema where the search path would not find it.
fn relation_name(listing: &Listing, id: i32, path: &[String]) -> Option<String> {
    let relation = listing.by_id(id)?;
    let name = &relation.entry.name.table;
    if listing.by_name(None, name, path).is_some_and(|found| found.id == id) {
        return quoted(name);
    }
    Some(format!("{}.{}", quoted(relation.schema)?, quoted(name)?))
}

fn quoted(name: &str) -> Option<String> {
    match functions_named("quote_ident").first()?.call(&[name.into()], &Settings::default()) {
        Ok(Value::Text(quoted)) => Some(quoted),
        _ => None,
    }
}

/// The comment of a relation, or of one of its columns, which are counted from 1.
fn described(listing: &Listing, id: i32, column: usize) -> Option<String> {
    let relation = listing.by_id(id)?;
    let found = match column.checked_sub(1) {
        None => relation.entry.comment.as_deref(),
        Some(at) => relation.entry.columns.fields().get(at).and_then(|field| comment(field)),
    };
    found.map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::listing::tests::entries;

    #[test]
    fn a_relation_has_its_schema_unless_that_is_on_the_path() {
        let listing = Listing::of(entries());
        let id = listing.by_name(Some("gold"), "sales", &[]).unwrap().id;
        assert_eq!(relation_name(&listing, id, &[]).as_deref(), Some("gold.sales"));
        assert_eq!(relation_name(&listing, id, &["gold".to_owned()]).as_deref(), Some("sales"));
    }

    #[test]
    fn comments_are_found_by_id_and_column() {
        let listing = Listing::of(entries());
        let id = listing.by_name(Some("gold"), "sales", &[]).unwrap().id;
        assert_eq!(described(&listing, id, 0).as_deref(), Some("all shops"));
        assert_eq!(described(&listing, id, 2).as_deref(), Some("in euros"));
        assert_eq!((described(&listing, id, 9), described(&listing, 1, 0)), (None, None));
    }
}
