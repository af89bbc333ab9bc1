//! Rights as PostgreSQL writes them, and the functions that ask for them. Pure, but for what [`Facts`] holds.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray as _, BooleanArray, ListBuilder, StringBuilder};
use arrow::datatypes::DataType;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_pg_functions::{arrow_type, build_array};
use lake_engine_warehouse::{Grants, Right, Scope};
use lake_job::TableName;
use lake_pg_values::{Type, Value};

use super::facts::Facts;
use super::listing::{Listing, schema_scope, split};
use super::roles::{SYSTEM_ROLE, role_id, role_names};
use super::udf::{argument, function, number, text};

/// Functions that say whether a user has a right, with the number of their last arguments, which begin with what the right is to.
/// Before these there may be a user.
const PRIVILEGES: [(&str, usize); 5] = [
    ("has_any_column_privilege", 2),
    ("has_column_privilege", 3),
    ("has_database_privilege", 2),
    ("has_schema_privilege", 2),
    ("has_table_privilege", 2),
];

/// The letters of rights in an `aclitem`.
const LETTERS: [(char, &str); 12] = [
    ('a', "INSERT"),
    ('r', "SELECT"),
    ('w', "UPDATE"),
    ('d', "DELETE"),
    ('D', "TRUNCATE"),
    ('x', "REFERENCES"),
    ('t', "TRIGGER"),
    ('X', "EXECUTE"),
    ('U', "USAGE"),
    ('C', "CREATE"),
    ('T', "TEMPORARY"),
    ('c', "CONNECT"),
];
/// By the letter of a kind of object, the rights that everybody has to a new one, and those of its owner.
const DEFAULTS: [(&str, &str, &str); 11] = [
    ("r", "", "arwdDxt"),
    ("s", "", "rwU"),
    ("n", "", "UC"),
    ("d", "Tc", "CTc"),
    ("f", "X", "X"),
    ("l", "U", "U"),
    ("T", "U", "U"),
    ("t", "", "C"),
    ("F", "", "U"),
    ("S", "", "U"),
    ("L", "", "rw"),
];

pub(super) fn functions(facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let mut functions = vec![acl_default(facts.clone()), acl_explode()];
    functions.extend(PRIVILEGES.map(|(name, last)| privilege(name, last, facts.clone())));
    functions
}

/// Who may do what, as PostgreSQL writes it: `ann=ar/lake`, with a star behind what an owner can grant. It is null while
/// everybody may do everything.
pub(super) fn acl(grants: &Grants, scopes: impl Iterator<Item = Scope>) -> ArrayRef {
    let mut lists = ListBuilder::new(StringBuilder::new());
    for scope in scopes {
        let is_table = matches!(scope, Scope::Table(_));
        let letters = Right::ALL.into_iter().zip(["a", "r", "w", "d", "C"]);
        let letters = letters.filter(|(right, _)| !is_table || *right != Right::Create);
        for (grantee, held) in grants.of(&scope) {
            let is_owner = held.contains(&Right::Own);
            let held = letters.clone().filter(|(right, _)| is_owner || held.contains(right));
            let held: String =
                held.map(|(_, letter)| if is_owner { format!("{letter}*") } else { letter.to_owned() }).collect();
            if !held.is_empty() {
                lists.values().append_value(format!("{}={held}/{SYSTEM_ROLE}", grantee.unwrap_or_default()));
            }
        }
        lists.append(!grants.is_open());
    }
    Arc::new(lists.finish())
}

fn acl_default(facts: Arc<Facts>) -> ScalarUDF {
    let returns = arrow_type(&Type::Text.array());
    function("acldefault", returns.clone(), move |arguments, rows| {
        let (kinds, owners, names) = (text(arguments, 0, rows)?, number(arguments, 1, rows)?, role_names(&facts));
        let items = |(kind, owner): (Option<&str>, Option<i32>)| {
            let (kind, owner) = (kind?, names.get(&owner?)?);
            let found = DEFAULTS.iter().find(|(known, ..)| *known == kind);
            let held = found.into_iter().flat_map(|(_, public, own)| [("", *public), (owner.as_str(), *own)]);
            let held = held.filter(|(_, letters)| !letters.is_empty());
            Some(held.map(|(grantee, letters)| format!("{grantee}={letters}/{owner}").into()).collect::<Vec<Value>>())
        };
        build_array(kinds.iter().zip(&owners).map(|row| items(row).into()).collect(), &returns)
    })
}

fn acl_explode() -> ScalarUDF {
    let fields = [
        ("grantor", Type::Int4),
        ("grantee", Type::Int4),
        ("privilege_type", Type::Text),
        ("is_grantable", Type::Bool),
    ];
    let returns = arrow_type(&Type::Record(fields.clone().map(|(name, of)| (name.to_owned(), of)).into()).array());
    function("aclexplode_rows", returns.clone(), move |arguments, rows| {
        let lists = argument(arguments, 0, rows, &DataType::new_list(DataType::Utf8, true))?;
        let record = |values| Value::Record(fields.iter().map(|(name, _)| (*name).to_owned()).zip(values).collect());
        let records = |items: ArrayRef| -> Vec<Value> {
            items.as_string::<i32>().iter().flatten().filter_map(exploded).flatten().map(record).collect()
        };
        build_array(lists.as_list::<i32>().iter().map(|items| items.map(records).into()).collect(), &returns)
    })
}

/// Grantor, grantee, right and whether it can be passed on, for each letter of `ann=ar*/lake`.
fn exploded(item: &str) -> Option<Vec<[Value; 4]>> {
    let (grantee, rest) = item.rsplit_once('=')?;
    let (held, grantor) = rest.split_once('/')?;
    let grantee = if grantee.is_empty() { 0 } else { role_id(grantee) };
    let rights = LETTERS.iter().filter(|(letter, _)| held.contains(*letter)).map(|(letter, right)| {
        [role_id(grantor).into(), grantee.into(), (*right).into(), held.contains(&format!("{letter}*")).into()]
    });
    Some(rights.collect())
}

fn privilege(name: &'static str, last: usize, facts: Arc<Facts>) -> ScalarUDF {
    function(name, DataType::Boolean, move |arguments, rows| {
        let first = arguments.len().saturating_sub(last);
        let (users, objects) = (text(arguments, 0, rows)?, text(arguments, first, rows)?);
        let rights = text(arguments, first + last - 1, rows)?;
        let (listing, path) = (facts.last_listing(), facts.path());
        let roles = if first > 0 { role_names(&facts) } else { BTreeMap::new() };
        let columns = text(arguments, first + 1, rows)?;
        let is_allowed = |row: usize, ((user, object), rights): ((Option<&str>, Option<&str>), Option<&str>)| {
            let (object, rights) = (object?, rights?);
            let scope = match name {
                "has_database_privilege" => Scope::Warehouse,
                "has_schema_privilege" => schema_of(&listing, object),
                _ => match listing.find(object, &path) {
                    Some(relation) => Scope::Table(relation.entry.name.clone()),
                    // What is no table of the warehouse belongs to the catalogue, which all may read.
                    None => return Some(true),
                },
            };
            let by_id = |user: &str| roles.get(&user.parse().ok()?).map(String::as_str);
            let user = user.filter(|_| first > 0).map(|user| by_id(user).unwrap_or(user));
            let by_column = |right: Right| match (&scope, name, right) {
                (Scope::Table(table), "has_any_column_privilege", Right::Select) => {
                    facts.allows_column(user, table, None)
                }
                (Scope::Table(table), "has_column_privilege", Right::Select) => {
                    facts.allows_column(user, table, Some(&column_name(&listing, table, columns.value(row))))
                }
                _ => false,
            };
            let is_held = |right: Right| facts.allows(user, right, &scope) || by_column(right);
            Some(rights.split(',').any(|right| wanted(right).is_none_or(is_held)))
        };
        let allowed = users.iter().zip(&objects).zip(&rights).enumerate().map(|(row, given)| is_allowed(row, given));
        Ok(Arc::new(allowed.collect::<BooleanArray>()))
    })
}

/// A column is given by its name, or by its number.
fn column_name(listing: &Listing, table: &TableName, column: &str) -> String {
    let by_number = column.parse::<usize>().ok().and_then(|number| {
        let relation = listing.relations().find(|relation| relation.entry.name == *table)?;
        Some(relation.entry.columns.fields().get(number.checked_sub(1)?)?.name().clone())
    });
    by_number.unwrap_or_else(|| column.to_owned())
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

fn schema_of(listing: &Listing, object: &str) -> Scope {
    let by_id = |id: i32| listing.schemas().find(|(_, known)| *known == id).map(|(name, _)| name);
    match object.parse().ok().and_then(by_id) {
        Some(name) => schema_scope(name),
        None => schema_scope(&split(object).1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn an_item_has_a_row_for_each_right() {
        let row = |right: &str, is_grantable: bool| [10.into(), 0.into(), right.into(), is_grantable.into()];
        assert_eq!(exploded("=ar*/lake").unwrap(), [row("INSERT", false), row("SELECT", true)]);
    }
}
