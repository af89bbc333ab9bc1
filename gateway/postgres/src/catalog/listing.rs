//! Tables and views of the warehouse with the ids that clients know them by. Pure.
//!
//! Clients keep ids for as long as a pool lives, over several gateways. So an id comes from the name alone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::datatypes::Field;
use lake_engine_warehouse::{Entry, EntryKind, Scope};
use lake_gateway_base::schemas::PUBLIC;

/// Schemas that PostgreSQL always has, with their ids there.
const KNOWN: [(&str, i32); 3] = [("pg_catalog", 11), (PUBLIC, 2_200), ("information_schema", 13_207)];
/// The first id that PostgreSQL gives to what users create.
const FIRST: i32 = 16_384;

/// What there is at one moment.
#[derive(Debug, Default)]
pub struct Listing {
    entries: Arc<Vec<Entry>>,
    /// In the order of the entries.
    ids: Vec<i32>,
    schemas: BTreeMap<String, i32>,
}

/// A table or view.
#[derive(Debug, Clone, Copy)]
pub struct Relation<'a> {
    pub id: i32,
    pub schema: &'a str,
    pub(crate) schema_id: i32,
    pub entry: &'a Entry,
}

impl Relation<'_> {
    /// Its letter in `pg_class`.
    pub(super) fn kind(&self) -> &'static str {
        match self.entry.kind {
            EntryKind::Table if self.entry.is_materialized_view() => "m",
            EntryKind::Table => "r",
            EntryKind::View => "v",
        }
    }

    pub(super) fn is_temporary(&self) -> bool {
        self.entry.kind == EntryKind::Table && self.entry.location.is_empty()
    }
}

impl Listing {
    pub fn of(entries: Arc<Vec<Entry>>) -> Self {
        let mut taken = BTreeSet::new();
        let ids =
            entries.iter().map(|entry| id(&format!("{}.{}", schema(entry), entry.name.table), &mut taken)).collect();
        let mut schemas: BTreeMap<String, i32> = KNOWN.map(|(name, id)| (name.to_owned(), id)).into();
        let mut taken = BTreeSet::new();
        for entry in entries.iter() {
            let name = schema(entry);
            if !schemas.contains_key(name) {
                schemas.insert(name.to_owned(), id(name, &mut taken));
            }
        }
        Self { entries, ids, schemas }
    }

    /// Whether it was made of these entries.
    pub(crate) fn is_of(&self, entries: &Arc<Vec<Entry>>) -> bool {
        Arc::ptr_eq(&self.entries, entries)
    }

    /// Names of all schemas with their ids.
    pub(crate) fn schemas(&self) -> impl Iterator<Item = (&str, i32)> {
        self.schemas.iter().map(|(name, id)| (name.as_str(), *id))
    }

    pub(crate) fn schema_id(&self, name: &str) -> Option<i32> {
        self.schemas.get(name).copied()
    }

    /// All tables and views, in order of schema and name.
    pub fn relations(&self) -> impl Iterator<Item = Relation<'_>> {
        self.entries.iter().zip(&self.ids).map(|(entry, id)| {
            let schema = schema(entry);
            Relation { id: *id, schema, schema_id: self.schema_id(schema).unwrap_or_default(), entry }
        })
    }

    pub(crate) fn by_id(&self, id: i32) -> Option<Relation<'_>> {
        self.relations().find(|relation| relation.id == id)
    }

    /// The relation of that name, in the first of the schemas that has it where the name has none.
    pub fn by_name(&self, schema: Option<&str>, name: &str, path: &[String]) -> Option<Relation<'_>> {
        let mut schemas: Vec<&str> = path.iter().map(String::as_str).collect();
        if let Some(schema) = schema {
            schemas = vec![schema];
        }
        let find = |schema: &&str| {
            self.relations().find(|relation| relation.schema == *schema && relation.entry.name.table == name)
        };
        schemas.iter().find_map(find)
    }

    /// The relations that the query of a view names.
    pub(super) fn read_by<'a>(&'a self, view: &Relation<'_>) -> impl Iterator<Item = Relation<'a>> + use<'a> {
        let names = view.entry.reads();
        let count = names.len();
        self.relations().filter(move |relation| names.contains(&relation.entry.name)).take(count)
    }

    /// A relation by its id, or by its name as SQL writes it.
    pub(super) fn find(&self, object: &str, path: &[String]) -> Option<Relation<'_>> {
        if let Ok(id) = object.parse() {
            return self.by_id(id);
        }
        let (schema, table) = split(object);
        self.by_name(schema.as_deref(), &table, path)
    }
}

/// Schema and name, in lower case where they have no quotes.
pub(super) fn split(name: &str) -> (Option<String>, String) {
    let (mut parts, mut part, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut letters = name.trim().chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '"' if is_quoted && letters.next_if_eq(&'"').is_some() => part.push('"'),
            '"' => is_quoted = !is_quoted,
            '.' if !is_quoted => parts.push(std::mem::take(&mut part)),
            _ if is_quoted => part.push(letter),
            _ => part.extend(letter.to_lowercase()),
        }
    }
    (parts.pop(), part)
}

/// The comment of a column, where Delta tables keep it.
pub(super) fn comment(field: &Field) -> Option<&str> {
    field.metadata().get("comment").map(String::as_str)
}

/// What rights to a schema are to.
pub(crate) fn schema_scope(name: &str) -> Scope {
    Scope::Schema(if name == PUBLIC { String::new() } else { name.to_owned() })
}

fn schema(entry: &Entry) -> &str {
    if entry.name.schema.is_empty() { PUBLIC } else { &entry.name.schema }
}

pub(crate) fn hashed_id(name: &str) -> i32 {
    // FNV-1a: the same on every host and in every release.
    let hash = name
        .bytes()
        .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
    let span = u64::from(i32::MAX.abs_diff(FIRST));
    i32::try_from(hash % span).unwrap_or_default() + FIRST
}

/// A number of the name, or the next one that is free.
fn id(name: &str, taken: &mut BTreeSet<i32>) -> i32 {
    let mut id = hashed_id(name);
    while !taken.insert(id) {
        id = if id == i32::MAX { FIRST } else { id + 1 };
    }
    id
}

#[cfg(test)]
pub(super) mod tests {
    use arrow::datatypes::{DataType, Schema};
    use lake_job::TableName;

    use super::*;

    /// `gold.sales` (a table with a comment), `gold.v` (a view) and `words`, a table without a schema.
    pub(in crate::catalog) fn entries() -> Arc<Vec<Entry>> {
        let entry = |schema: &str, table: &str, kind, comment: Option<&str>| Entry {
            name: TableName { schema: schema.to_owned(), table: table.to_owned() },
            kind,
            columns: Arc::new(Schema::new(vec![
                Field::new("id", DataType::Int64, false),
                Field::new("amount", DataType::Decimal128(12, 2), true)
                    .with_metadata([("comment".to_owned(), "in euros".to_owned())].into()),
            ])),
            comment: comment.map(str::to_owned),
            location: format!("file:///w/{schema}/{table}"),
        };
        Arc::new(vec![
            entry("", "words", EntryKind::Table, None),
            entry("gold", "sales", EntryKind::Table, Some("all shops")),
            entry("gold", "v", EntryKind::View, None),
        ])
    }

    #[test]
    fn ids_come_from_names_whatever_else_there_is() {
        let all = Listing::of(entries());
        let one = Listing::of(Arc::new(vec![entries()[1].clone()]));
        let id = |listing: &Listing| listing.by_name(Some("gold"), "sales", &[]).map(|relation| relation.id);
        assert!(id(&all).is_some_and(|id| id >= FIRST));
        assert_eq!(id(&all), id(&one));
        assert_eq!(all.schema_id("gold"), one.schema_id("gold"));
        assert_eq!((all.schema_id("pg_catalog"), all.schema_id(PUBLIC)), (Some(11), Some(2_200)));
        let ids: BTreeSet<i32> = all.relations().map(|relation| relation.id).collect();
        assert_eq!(ids.len(), 3);
    }

    #[test]
    fn names_are_split_at_dots_outside_of_quotes() {
        assert_eq!(split("Gold.Sales"), (Some("gold".to_owned()), "sales".to_owned()));
        assert_eq!(split("\"A.\"\"b\""), (None, "A.\"b".to_owned()));
    }

    #[test]
    fn a_name_that_is_taken_gets_the_next_id() {
        let mut taken = BTreeSet::new();
        let first = id("a", &mut taken);
        assert_eq!(id("a", &mut taken), first + 1);
    }

    #[test]
    fn names_without_a_schema_are_looked_up_along_the_path() {
        let listing = Listing::of(entries());
        let path = ["gold".to_owned(), PUBLIC.to_owned()];
        assert_eq!(listing.by_name(None, "words", &path).map(|relation| relation.schema), Some(PUBLIC));
        assert!(listing.by_name(None, "sales", &path).is_some());
        assert!(listing.by_name(None, "sales", &path[1..]).is_none());
    }
}
