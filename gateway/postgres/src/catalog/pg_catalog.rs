//! The schema `pg_catalog`: our own relations where they have something of the warehouse or of the connection, and those of
//! `datafusion-pg-catalog` for the rest. Edge: asks the warehouse.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, Int16Array, ListBuilder, StringBuilder};
use arrow::datatypes::Field;
use async_trait::async_trait;
use datafusion::catalog::{CatalogProviderList, SchemaProvider};
use datafusion::datasource::TableProvider;
use datafusion::error::Result;
use datafusion_pg_catalog::pg_catalog::context::EmptyContextProvider;
use datafusion_pg_catalog::pg_catalog::{PG_CATALOG_TABLES, PgCatalogSchemaProvider};
use lake_engine_warehouse::{EntryKind, Grants, Right, Scope};

use super::columns::{maybe_texts, numbers, relation, same, texts};
use super::facts::Facts;
use super::listing::{Listing, Relation, schema_scope};
use crate::types::kinds;

/// The id of the only owner, and of the relation that comments of tables belong to.
pub(super) const OWNER_ID: i32 = 10;
pub(super) const PG_CLASS_ID: i32 = 1_259;
/// Who owns everything, as clients are shown it.
pub(super) const OWNER: &str = "lake";
const HEAP: i32 = 2;

// In these definitions 10 is [`OWNER_ID`], 6 the number of the encoding UTF8, 11 the schema pg_catalog and 1663 the tablespace
// pg_default. The number of rows of a table, reltuples, is not known without reading it.
const PG_CLASS: &str = "oid:oid relname:name relnamespace:oid reltype:oid reloftype:oid relowner:oid=10 relam:oid \
    relfilenode:oid reltablespace:oid relpages:int4 reltuples:float4=-1 relallvisible:int4 reltoastrelid:oid relhasindex:bool \
    relisshared:bool relpersistence:char=p relkind:char relnatts:int2 relchecks:int2 relhasrules:bool relhastriggers:bool \
    relhassubclass:bool relrowsecurity:bool relforcerowsecurity:bool relispopulated:bool=true relreplident:char=n \
    relispartition:bool relrewrite:oid relfrozenxid:xid relminmxid:xid relacl:_aclitem reloptions:_text \
    relpartbound:pg_node_tree";
const PG_ATTRIBUTE: &str = "attrelid:oid attname:name atttypid:oid attstattarget:int4=-1 attlen:int2 attnum:int2 attndims:int4 \
    attcacheoff:int4=-1 atttypmod:int4 attbyval:bool attalign:char attstorage:char attcompression:char attnotnull:bool \
    atthasdef:bool atthasmissing:bool attidentity:char attgenerated:char attisdropped:bool attislocal:bool=true attinhcount:int4 \
    attcollation:oid attacl:_aclitem attoptions:_text attfdwoptions:_text attmissingval:anyarray";
const PG_NAMESPACE: &str = "oid:oid nspname:name nspowner:oid=10 nspacl:_aclitem";
const PG_DATABASE: &str = "oid:oid=5 datname:name datdba:oid=10 encoding:int4=6 datlocprovider:char=c datistemplate:bool \
    datallowconn:bool=true datconnlimit:int4=-1 datfrozenxid:xid datminmxid:xid dattablespace:oid=1663 datcollate:text=C \
    datctype:text=C daticulocale:text datcollversion:text datacl:_aclitem";
const PG_COLLATION: &str = "oid:oid collname:name collnamespace:oid=11 collowner:oid=10 collprovider:char=c \
    collisdeterministic:bool=true collencoding:int4=-1 collcollate:text=C collctype:text=C colliculocale:text colllocale:text \
    collicurules:text collversion:text";
const PG_ROLES: &str = "rolname:name rolsuper:bool rolinherit:bool=true rolcreaterole:bool rolcreatedb:bool rolcanlogin:bool \
    rolreplication:bool rolconnlimit:int4=-1 rolpassword:text rolvaliduntil:timestamptz rolbypassrls:bool rolconfig:_text \
    oid:oid";
const PG_USER: &str = "usename:name usesysid:oid usecreatedb:bool usesuper:bool userepl:bool usebypassrls:bool passwd:text \
    valuntil:timestamptz useconfig:_text";
const PG_TABLES: &str = "schemaname:name tablename:name tableowner:name tablespace:name hasindexes:bool hasrules:bool \
    hastriggers:bool rowsecurity:bool";
const PG_VIEWS: &str = "schemaname:name viewname:name viewowner:name definition:text";
const PG_DESCRIPTION: &str = "objoid:oid classoid:oid objsubid:int4 description:text";
const PG_SETTINGS: &str = "name:text setting:text unit:text category:text short_desc:text extra_desc:text context:text \
    vartype:text source:text min_val:text max_val:text enumvals:_text boot_val:text reset_val:text sourcefile:text \
    sourceline:int4 pending_restart:bool";
/// Relations that are always empty here, with the types that statements of clients need.
const EMPTY: [(&str, &str); 5] = [
    (
        "pg_constraint",
        "oid:oid conname:name connamespace:oid contype:char condeferrable:bool condeferred:bool convalidated:bool \
         conrelid:oid contypid:oid conindid:oid conparentid:oid confrelid:oid confupdtype:char confdeltype:char \
         confmatchtype:char conislocal:bool coninhcount:int4 connoinherit:bool conkey:_int2 confkey:_int2 conpfeqop:_oid \
         conppeqop:_oid conffeqop:_oid confdelsetcols:_int2 conexclop:_oid conbin:pg_node_tree",
    ),
    (
        "pg_index",
        "indexrelid:oid indrelid:oid indnatts:int2 indnkeyatts:int2 indisunique:bool indnullsnotdistinct:bool \
         indisprimary:bool indisexclusion:bool indimmediate:bool indisclustered:bool indisvalid:bool indcheckxmin:bool \
         indisready:bool indislive:bool indisreplident:bool indkey:_int2 indcollation:_oid indclass:_oid indoption:_int2 \
         indexprs:pg_node_tree indpred:pg_node_tree",
    ),
    ("pg_indexes", "schemaname:name tablename:name indexname:name tablespace:name indexdef:text"),
    (
        "pg_sequences",
        "schemaname:name sequencename:name sequenceowner:name data_type:regtype start_value:int8 min_value:int8 \
         max_value:int8 increment_by:int8 cycle:bool cache_size:int8 last_value:int8",
    ),
    ("pg_user_mappings", "umid:oid srvid:oid srvname:name umuser:oid usename:name umoptions:_text"),
];

/// The relations of `datafusion-pg-catalog`. Those that it fills from a catalogue are all ours, so it has an empty one.
pub(super) type Others = PgCatalogSchemaProvider<Arc<dyn CatalogProviderList>, EmptyContextProvider>;

#[derive(Debug)]
pub(super) struct PgCatalog {
    pub(super) facts: Arc<Facts>,
    pub(super) others: Arc<Others>,
}

#[async_trait]
impl SchemaProvider for PgCatalog {
    fn table_names(&self) -> Vec<String> {
        let ours = EMPTY.iter().map(|(name, _)| *name).chain(["pg_user"]);
        PG_CATALOG_TABLES.iter().copied().chain(ours).map(str::to_owned).collect()
    }

    async fn table(&self, name: &str) -> Result<Option<Arc<dyn TableProvider>>> {
        let listing = self.facts.listing().await?;
        match own(name, &listing, &self.facts) {
            Some(table) => table.map(Some),
            None => self.others.table(name).await,
        }
    }

    fn table_exist(&self, name: &str) -> bool {
        self.table_names().iter().any(|known| known == name)
    }
}

fn own(name: &str, listing: &Listing, facts: &Facts) -> Option<Result<Arc<dyn TableProvider>>> {
    Some(match name {
        "pg_class" => pg_class(listing, &facts.grants()),
        "pg_attribute" => pg_attribute(listing),
        "pg_namespace" => {
            let schemas: Vec<_> = listing.schemas().collect();
            let ids = numbers(schemas.iter().map(|(_, id)| *id));
            let names = texts(schemas.iter().map(|(name, _)| name));
            let rights = rights(&facts.grants(), schemas.iter().map(|(name, _)| schema_scope(name)));
            relation(PG_NAMESPACE, true, vec![("oid", ids), ("nspname", names), ("nspacl", rights)])
        }
        "pg_database" => relation(PG_DATABASE, true, vec![("datname", texts([&facts.identity.database]))]),
        // Texts are compared by their bytes, as these three do it.
        "pg_collation" => {
            let given = vec![("oid", numbers([100, 950, 951])), ("collname", texts(["default", "C", "POSIX"]))];
            relation(PG_COLLATION, true, given)
        }
        "pg_roles" => pg_roles(&roles(facts)),
        "pg_user" => {
            let users = roles(facts).into_iter().filter(|(_, _, can_login)| *can_login).collect::<Vec<_>>();
            let (ids, names) = (numbers(users.iter().map(|user| user.1)), texts(users.iter().map(|user| &user.0)));
            relation(PG_USER, true, vec![("usename", names), ("usesysid", ids)])
        }
        "pg_tables" => named(PG_TABLES, ["schemaname", "tablename", "tableowner"], listing, EntryKind::Table),
        "pg_views" => named(PG_VIEWS, ["schemaname", "viewname", "viewowner"], listing, EntryKind::View),
        "pg_description" => pg_description(listing),
        "pg_settings" => pg_settings(facts),
        _ => {
            let (_, definition) = EMPTY.iter().find(|(empty, _)| *empty == name)?;
            relation(definition, true, Vec::new())
        }
    })
}

fn pg_class(listing: &Listing, grants: &Grants) -> Result<Arc<dyn TableProvider>> {
    let relations: Vec<Relation<'_>> = listing.relations().collect();
    let each = |of: fn(&Relation<'_>) -> i32| numbers(relations.iter().map(of));
    let is_table = |relation: &Relation<'_>| relation.entry.kind == EntryKind::Table;
    let columns =
        relations.iter().map(|relation| i16::try_from(relation.entry.columns.fields().len()).unwrap_or(i16::MAX));
    let given: Vec<(&str, ArrayRef)> = vec![
        ("oid", each(|relation| relation.id)),
        ("relname", texts(relations.iter().map(|relation| &relation.entry.name.table))),
        ("relnamespace", each(|relation| relation.schema_id)),
        ("relam", numbers(relations.iter().map(|relation| if is_table(relation) { HEAP } else { 0 }))),
        ("relkind", texts(relations.iter().map(|relation| if is_table(relation) { "r" } else { "v" }))),
        ("relnatts", Arc::new(Int16Array::from_iter_values(columns))),
        ("relacl", rights(grants, relations.iter().map(|relation| Scope::Table(relation.entry.name.clone())))),
    ];
    relation(PG_CLASS, true, given)
}

/// Who may do what, as PostgreSQL writes it: `ann=ar/lake`, with a star behind what an owner can grant. It is null while
/// everybody may do everything.
fn rights(grants: &Grants, scopes: impl Iterator<Item = Scope>) -> ArrayRef {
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
                lists.values().append_value(format!("{}={held}/{OWNER}", grantee.unwrap_or_default()));
            }
        }
        lists.append(!grants.is_open());
    }
    Arc::new(lists.finish())
}

fn pg_attribute(listing: &Listing) -> Result<Arc<dyn TableProvider>> {
    let mut all: Vec<(i32, i16, &Field, kinds::Kind)> = Vec::new();
    for relation in listing.relations() {
        for (number, field) in (1_i16..).zip(relation.entry.columns.fields()) {
            all.push((relation.id, number, field, kinds::of(field.data_type())));
        }
    }
    let layouts: Vec<kinds::Layout> = all.iter().map(|(_, _, _, kind)| kinds::layout(&kind.wire)).collect();
    let type_id = |kind: &kinds::Kind| i32::try_from(kind.wire.oid()).unwrap_or_default();
    let not_null = all.iter().map(|(_, _, field, _)| Some(!field.is_nullable()));
    let by_value = layouts.iter().map(|layout| Some(layout.is_by_value));
    let given: Vec<(&str, ArrayRef)> = vec![
        ("attrelid", numbers(all.iter().map(|(relation, ..)| *relation))),
        ("attname", texts(all.iter().map(|(_, _, field, _)| field.name()))),
        ("atttypid", numbers(all.iter().map(|(_, _, _, kind)| type_id(kind)))),
        ("attlen", Arc::new(Int16Array::from_iter_values(layouts.iter().map(|layout| layout.size)))),
        ("attnum", Arc::new(Int16Array::from_iter_values(all.iter().map(|(_, number, ..)| *number)))),
        ("atttypmod", numbers(all.iter().map(|(_, _, _, kind)| kind.modifier))),
        ("attbyval", Arc::new(by_value.collect::<BooleanArray>())),
        ("attalign", texts(layouts.iter().map(|layout| layout.alignment))),
        ("attstorage", texts(layouts.iter().map(|layout| layout.storage))),
        ("attnotnull", Arc::new(not_null.collect::<BooleanArray>())),
    ];
    relation(PG_ATTRIBUTE, true, given)
}

/// Name, id and whether a client can be it: the owner of everything, and the client.
pub(super) fn roles(facts: &Facts) -> Vec<(String, i32, bool)> {
    let user = &facts.identity.user;
    let mut roles = vec![(OWNER.to_owned(), OWNER_ID, user == OWNER)];
    if user != OWNER {
        roles.push((user.clone(), OWNER_ID + 1, true));
    }
    roles
}

fn pg_roles(roles: &[(String, i32, bool)]) -> Result<Arc<dyn TableProvider>> {
    let can_login: BooleanArray = roles.iter().map(|(_, _, can_login)| Some(*can_login)).collect();
    let given: Vec<(&str, ArrayRef)> = vec![
        ("rolname", texts(roles.iter().map(|(name, ..)| name))),
        ("rolcanlogin", Arc::new(can_login)),
        ("oid", numbers(roles.iter().map(|(_, id, _)| *id))),
    ];
    relation(PG_ROLES, true, given)
}

/// Schema, name and owner of all tables or views.
fn named(definition: &str, names: [&str; 3], listing: &Listing, kind: EntryKind) -> Result<Arc<dyn TableProvider>> {
    let found: Vec<Relation<'_>> = listing.relations().filter(|relation| relation.entry.kind == kind).collect();
    let [schema, name, owner] = names;
    let given = vec![
        (schema, texts(found.iter().map(|relation| relation.schema))),
        (name, texts(found.iter().map(|relation| &relation.entry.name.table))),
        (owner, same(OWNER, found.len())),
        // Of tables there is no such column.
        ("definition", maybe_texts(found.iter().map(|relation| relation.entry.query()))),
    ];
    relation(definition, true, given)
}

/// Comments of tables and of their columns.
fn pg_description(listing: &Listing) -> Result<Arc<dyn TableProvider>> {
    let mut comments: Vec<(i32, i32, &str)> = Vec::new();
    for relation in listing.relations() {
        comments.extend(relation.entry.comment.as_deref().map(|comment| (relation.id, 0, comment)));
        for (number, field) in (1..).zip(relation.entry.columns.fields()) {
            comments.extend(comment(field).map(|comment| (relation.id, number, comment)));
        }
    }
    let given = vec![
        ("objoid", numbers(comments.iter().map(|(relation, ..)| *relation))),
        ("classoid", numbers(comments.iter().map(|_| PG_CLASS_ID))),
        ("objsubid", numbers(comments.iter().map(|(_, column, _)| *column))),
        ("description", texts(comments.iter().map(|(_, _, comment)| comment))),
    ];
    relation(PG_DESCRIPTION, true, given)
}

/// The comment of a column, where Delta tables keep it.
pub(super) fn comment(field: &Field) -> Option<&str> {
    field.metadata().get("comment").map(String::as_str)
}

fn pg_settings(facts: &Facts) -> Result<Arc<dyn TableProvider>> {
    let variables = facts.variables();
    let all: Vec<(&str, &str)> = variables.all().collect();
    let units = all.iter().map(|(name, _)| name.ends_with("_timeout").then_some("ms"));
    let given = vec![
        ("name", texts(all.iter().map(|(name, _)| name))),
        ("setting", texts(all.iter().map(|(_, value)| value))),
        ("unit", maybe_texts(units)),
    ];
    relation(PG_SETTINGS, true, given)
}

#[cfg(test)]
mod tests {
    use datafusion::prelude::SessionContext;

    use super::*;
    use crate::catalog::listing::tests::entries;

    async fn rows(table: Result<Arc<dyn TableProvider>>, columns: &str) -> Vec<String> {
        let context = SessionContext::new();
        context.register_table("t", table.unwrap()).unwrap();
        let batches = context.sql(&format!("SELECT {columns} FROM t")).await.unwrap().collect().await.unwrap();
        let text = arrow::util::pretty::pretty_format_batches(&batches).unwrap().to_string();
        let lines = text.lines().skip(3).filter(|line| !line.starts_with('+'));
        lines.map(|line| line.split_whitespace().filter(|word| *word != "|").collect::<Vec<_>>().join(" ")).collect()
    }

    #[tokio::test]
    async fn tables_and_columns_are_those_of_the_warehouse() {
        let listing = Listing::of(entries());
        let classes =
            rows(pg_class(&listing, &Grants::default()), "relname, relkind, relnatts, relam, reloftype").await;
        assert_eq!(classes, ["words r 2 2 0", "sales r 2 2 0", "v v 2 0 0"]);
        let attributes = rows(pg_attribute(&listing), "attname, atttypid, atttypmod, attlen, attnum, attnotnull").await;
        assert_eq!(attributes[..2], ["id 20 -1 8 1 true", "amount 1700 786438 -1 2 false"]);
        let tables = named(PG_TABLES, ["schemaname", "tablename", "tableowner"], &listing, EntryKind::Table);
        assert_eq!(rows(tables, "schemaname, tablename, tableowner").await, ["public words lake", "gold sales lake"]);
    }

    #[tokio::test]
    async fn columns_of_indexes_are_lists() {
        let (_, index) = EMPTY.iter().find(|(name, _)| *name == "pg_index").unwrap();
        assert!(rows(relation(index, true, Vec::new()), "unnest(indkey), unnest(indclass)").await.is_empty());
    }

    #[tokio::test]
    async fn comments_belong_to_tables_and_columns() {
        let listing = Listing::of(entries());
        let sales = listing.by_name(Some("gold"), "sales", &[]).unwrap().id;
        let comments = rows(pg_description(&listing), "objoid, objsubid, description").await;
        assert!(comments.contains(&format!("{sales} 0 all shops")), "{comments:?}");
        assert!(comments.contains(&format!("{sales} 2 in euros")), "{comments:?}");
    }
}
