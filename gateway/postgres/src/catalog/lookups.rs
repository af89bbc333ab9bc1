//! Functions that find ids by names, names by ids, comments and rights. Pure, but for what [`Facts`] holds.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{AsArray, BooleanArray, Int32Array, StringArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int32Type};
use datafusion::common::exec_err;
use datafusion::logical_expr::ScalarUDF;
use datafusion_pg_catalog::pg_catalog::{ArrowTable, PgCatalogStaticTables};
use lake_engine_warehouse::{Right, Scope};
use lake_gateway_base::schemas::PUBLIC;
use pgwire::api::Type;

use super::columns::same;
use super::facts::Facts;
use super::functions::{function, number, text};
use super::listing::{Listing, Relation, schema_scope};
use super::pg_catalog::{PG_CLASS_ID, comment};
use crate::types::kinds;

/// Relations of the catalogue that statements name by their id.
const CATALOG: [(&str, i32); 12] = [
    ("pg_attrdef", 2_604),
    ("pg_attribute", 1_249),
    ("pg_authid", 1_260),
    ("pg_class", PG_CLASS_ID),
    ("pg_constraint", 2_606),
    ("pg_database", 1_262),
    ("pg_namespace", 2_615),
    ("pg_proc", 1_255),
    ("pg_rewrite", 2_618),
    ("pg_tablespace", 1_213),
    ("pg_trigger", 2_620),
    ("pg_type", 1_247),
];

/// Functions that say whether a user has a right, with the number of their last arguments, which begin with what the right is to.
/// Before these there may be a user.
const PRIVILEGES: [(&str, usize); 5] = [
    ("has_any_column_privilege", 2),
    ("has_column_privilege", 3),
    ("has_database_privilege", 2),
    ("has_schema_privilege", 2),
    ("has_table_privilege", 2),
];

/// Types and functions of PostgreSQL by name.
#[derive(Debug)]
pub(super) struct Known {
    types: BTreeMap<String, i32>,
    functions: BTreeMap<String, i32>,
}

impl Known {
    pub(super) fn of(tables: &PgCatalogStaticTables) -> Self {
        let mut types = ids(&tables.pg_type, "typname");
        let names = types.values().filter_map(|id| {
            let wire = Type::from_oid(u32::try_from(*id).ok()?)?;
            // Those that are written as something else, such as `bigint`.
            let name = sql_name(&wire);
            (name != wire.name()).then_some((name, *id))
        });
        let names: Vec<(String, i32)> = names.collect();
        types.extend(names);
        Self { types, functions: ids(&tables.pg_proc, "proname") }
    }
}

/// Ids by the names in a column. Functions of one name have the first one's.
fn ids(table: &ArrowTable, column: &str) -> BTreeMap<String, i32> {
    let mut found = BTreeMap::new();
    for batch in table.data() {
        let (Some(ids), Some(names)) = (batch.column_by_name("oid"), batch.column_by_name(column)) else { continue };
        let (Ok(ids), Ok(names)) = (cast(ids, &DataType::Int32), cast(names, &DataType::Utf8)) else { continue };
        for (id, name) in ids.as_primitive::<Int32Type>().iter().zip(names.as_string::<i32>()) {
            if let (Some(id), Some(name)) = (id, name) {
                found.entry(name.to_owned()).or_insert(id);
            }
        }
    }
    found
}

/// As `format_type` writes it.
fn sql_name(wire: &Type) -> String {
    match kinds::element_of(wire) {
        Some(element) => format!("{}[]", sql_name(&element)),
        None if *wire == Type::TEXT || kinds::sql_name(wire) != "text" => kinds::sql_name(wire).to_owned(),
        None => wire.name().to_owned(),
    }
}

/// All functions of this file.
pub(super) fn all(known: &Arc<Known>, facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    // From names to ids. Digits are the id itself, as in `'1259'::regclass`.
    let finds = |name: &'static str, id: fn(&Known, &Facts, &str) -> Option<i32>| {
        let (known, facts) = (known.clone(), facts.clone());
        function(name, DataType::Int32, move |arguments, rows| {
            let names = text(arguments, 0, rows)?;
            let find = |name: &str| name.parse().ok().or_else(|| id(&known, &facts, name));
            Ok(Arc::new(names.iter().map(|name| name.and_then(find)).collect::<Int32Array>()))
        })
    };
    // From ids to names. What has no name is shown as its id.
    let writes = |name: &'static str, text: fn(&Known, &Facts, i32) -> Option<String>| {
        let (known, facts) = (known.clone(), facts.clone());
        function(name, DataType::Utf8, move |arguments, rows| {
            let write = |id: i32| text(&known, &facts, id).unwrap_or_else(|| id.to_string());
            Ok(Arc::new(number(arguments, 0, rows)?.iter().map(|id| id.map(write)).collect::<StringArray>()))
        })
    };
    let (of_objects, of_columns, of_views) = (facts.clone(), facts.clone(), facts.clone());
    let mut functions = vec![
        finds("to_regclass", |_, facts, name| {
            let (schema, table) = split(name);
            let listing = facts.last_listing();
            let relation = listing.by_name(schema.as_deref(), &table, &facts.path()).map(|relation| relation.id);
            relation.or_else(|| CATALOG.iter().find(|(known, _)| *known == table).map(|(_, id)| *id))
        }),
        finds("to_regnamespace", |_, facts, name| facts.last_listing().schema_id(&split(name).1)),
        finds("to_regtype", |known, _, name| known.types.get(&split(name).1).copied()),
        finds("to_regproc", |known, _, name| known.functions.get(&split(name).1).copied()),
        writes("regclass_text", |_, facts, id| {
            let listing = facts.last_listing();
            let relation = listing.by_id(id).map(|relation| qualified(&relation));
            relation.or_else(|| CATALOG.iter().find(|(_, known)| *known == id).map(|(name, _)| (*name).to_owned()))
        }),
        writes("regnamespace_text", |_, facts, id| {
            let listing = facts.last_listing();
            listing.schemas().find(|(_, known)| *known == id).map(|(name, _)| name.to_owned())
        }),
        writes("regtype_text", |_, _, id| Type::from_oid(u32::try_from(id).ok()?).map(|wire| sql_name(&wire))),
        writes("regproc_text", |known, _, id| {
            known.functions.iter().find(|(_, known)| **known == id).map(|(name, _)| name.clone())
        }),
        // The name and not the id, because a client shows the one and we have no column of the type `regtype`.
        function("pg_typeof", DataType::Utf8, |arguments, rows| {
            let [value] = arguments else { return exec_err!("pg_typeof takes one value") };
            Ok(match value.data_type() {
                DataType::Null => same("unknown", rows),
                kind => same(&sql_name(&kinds::of(kind).wire), rows),
            })
        }),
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
            let listing = of_views.last_listing();
            let query = |view: &str| found(&listing, &of_views, view)?.entry.query();
            Ok(Arc::new(text(arguments, 0, rows)?.iter().map(|view| view.and_then(query)).collect::<StringArray>()))
        }),
    ];
    functions.extend(PRIVILEGES.map(|(name, last)| privilege(name, last, facts.clone())));
    functions
}

fn privilege(name: &'static str, last: usize, facts: Arc<Facts>) -> ScalarUDF {
    function(name, DataType::Boolean, move |arguments, rows| {
        let first = arguments.len().saturating_sub(last);
        let (users, objects) = (text(arguments, 0, rows)?, text(arguments, first, rows)?);
        let rights = text(arguments, first + last - 1, rows)?;
        let listing = facts.last_listing();
        let is_allowed = |((user, object), rights): ((Option<&str>, Option<&str>), Option<&str>)| {
            let (object, rights) = (object?, rights?);
            let scope = match name {
                "has_database_privilege" => Scope::Warehouse,
                "has_schema_privilege" => schema_of(&listing, object),
                _ => match found(&listing, &facts, object) {
                    Some(relation) => Scope::Table(relation.entry.name.clone()),
                    // What is no table of the warehouse belongs to the catalogue, which all may read.
                    None => return Some(true),
                },
            };
            // An id stands for the client.
            let user = user.filter(|user| first > 0 && user.parse::<i32>().is_err());
            Some(rights.split(',').any(|right| wanted(right).is_none_or(|right| facts.allows(user, right, &scope))))
        };
        let allowed = users.iter().zip(&objects).zip(&rights).map(is_allowed);
        Ok(Arc::new(allowed.collect::<BooleanArray>()))
    })
}

/// The right that a word stands for; `None` for those that all have.
fn wanted(word: &str) -> Option<Right> {
    let word = word.trim().to_uppercase();
    let word = word.strip_suffix(" WITH GRANT OPTION").unwrap_or(&word);
    match word {
        "TRUNCATE" => Some(Right::Delete),
        word => Right::ALL.into_iter().find(|right| right.name() == word),
    }
}

/// A relation by its name or id.
fn found<'a>(listing: &'a Listing, facts: &Facts, object: &str) -> Option<Relation<'a>> {
    if let Ok(id) = object.parse() {
        return listing.by_id(id);
    }
    let (schema, table) = split(object);
    listing.by_name(schema.as_deref(), &table, &facts.path())
}

fn schema_of(listing: &Listing, object: &str) -> Scope {
    let by_id = |id: i32| listing.schemas().find(|(_, known)| *known == id).map(|(name, _)| name);
    match object.parse().ok().and_then(by_id) {
        Some(name) => schema_scope(name),
        None => schema_scope(&split(object).1),
    }
}

/// Schema and name, in lower case where they have no quotes.
fn split(name: &str) -> (Option<String>, String) {
    let (mut parts, mut part, mut is_quoted) = (Vec::new(), String::new(), false);
    for letter in name.trim().chars() {
        match letter {
            '"' => is_quoted = !is_quoted,
            '.' if !is_quoted => parts.push(std::mem::take(&mut part)),
            _ if is_quoted => part.push(letter),
            _ => part.extend(letter.to_lowercase()),
        }
    }
    (parts.pop(), part)
}

fn qualified(relation: &Relation<'_>) -> String {
    let name = &relation.entry.name.table;
    if relation.schema == PUBLIC { name.clone() } else { format!("{}.{name}", relation.schema) }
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
    fn types_are_found_by_both_of_their_names() {
        let known = Known::of(&PgCatalogStaticTables::try_new().unwrap());
        for (name, id) in
            [("int8", 20), ("bigint", 20), ("text", 25), ("timestamp with time zone", 1184), ("_text", 1009)]
        {
            assert_eq!(known.types.get(name), Some(&id), "{name}");
        }
        assert!(known.functions.contains_key("array_in"));
    }

    #[test]
    fn rights_are_known_by_their_words() {
        for (word, right) in [
            ("select", Some(Right::Select)),
            (" INSERT WITH GRANT OPTION", Some(Right::Insert)),
            ("truncate", Some(Right::Delete)),
            ("usage", None),
        ] {
            assert_eq!(wanted(word), right, "{word}");
        }
    }

    #[test]
    fn names_are_split_at_dots_outside_of_quotes() {
        assert_eq!(split("Gold.Sales"), (Some("gold".to_owned()), "sales".to_owned()));
        assert_eq!(split("\"A.b\""), (None, "A.b".to_owned()));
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
