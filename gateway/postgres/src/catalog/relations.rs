//! The relations of `pg_catalog` that describe the tables and views of the warehouse. Pure, but for what [`Facts`] holds.

use arrow::array::RecordBatch;
use arrow::datatypes::Field;
use datafusion::error::Result;
use lake_engine_warehouse::{EntryKind, Scope};

use super::columns::{flags, maybe_texts, numbers, table, texts, view};
use super::definitions::{PG_CLASS_ID, PG_REWRITE_ID};
use super::facts::Facts;
use super::listing::{Listing, Relation, comment};
use super::privileges::acl;
use super::roles::{owner, role_id};
use crate::types::kinds;

const HEAP: i32 = 2;

// The number of rows of a table, reltuples, is not known without reading it.
const PG_CLASS: &str = "oid:oid relname:name relnamespace:oid reltype:oid reloftype:oid relowner:oid relam:oid \
    relfilenode:oid reltablespace:oid relpages:int4 reltuples:float4=-1 relallvisible:int4 reltoastrelid:oid relhasindex:bool \
    relisshared:bool relpersistence:char relkind:char relnatts:int2 relchecks:int2 relhasrules:bool relhastriggers:bool \
    relhassubclass:bool relrowsecurity:bool relforcerowsecurity:bool relispopulated:bool relreplident:char=n \
    relispartition:bool relrewrite:oid relfrozenxid:xid relminmxid:xid relacl:_aclitem reloptions:_text \
    relpartbound:pg_node_tree";
const PG_ATTRIBUTE: &str = "attrelid:oid attname:name atttypid:oid attstattarget:int4=-1 attlen:int2 attnum:int2 attndims:int4 \
    attcacheoff:int4=-1 atttypmod:int4 attbyval:bool attalign:char attstorage:char attcompression:char attnotnull:bool \
    atthasdef:bool atthasmissing:bool attidentity:char attgenerated:char attisdropped:bool attislocal:bool=true attinhcount:int4 \
    attcollation:oid attacl:_aclitem attoptions:_text attfdwoptions:_text attmissingval:anyarray";
const PG_TABLES: &str = "schemaname:name tablename:name tableowner:name tablespace:name hasindexes:bool hasrules:bool \
    hastriggers:bool rowsecurity:bool";
const PG_VIEWS: &str = "schemaname:name viewname:name viewowner:name definition:text";
const PG_DESCRIPTION: &str = "objoid:oid classoid:oid objsubid:int4 description:text";
const PG_MATVIEWS: &str = "schemaname:name matviewname:name matviewowner:name tablespace:name hasindexes:bool ispopulated:bool \
    definition:text";
const PG_STAT_USER_TABLES: &str = "relid:oid schemaname:name relname:name seq_scan:int8 seq_tup_read:int8 idx_scan:int8 idx_tup_fetch:int8 \
    n_tup_ins:int8 n_tup_upd:int8 n_tup_del:int8 n_tup_hot_upd:int8 n_live_tup:int8 n_dead_tup:int8 \
    n_mod_since_analyze:int8 n_ins_since_vacuum:int8 last_vacuum:timestamptz last_autovacuum:timestamptz \
    last_analyze:timestamptz last_autoanalyze:timestamptz vacuum_count:int8 autovacuum_count:int8 analyze_count:int8 \
    autoanalyze_count:int8";
const PG_STATIO_USER_TABLES: &str = "relid:oid schemaname:name relname:name heap_blks_read:int8 heap_blks_hit:int8 idx_blks_read:int8 \
    idx_blks_hit:int8 toast_blks_read:int8 toast_blks_hit:int8 tidx_blks_read:int8 tidx_blks_hit:int8";
const PG_REWRITE: &str = "oid:oid rulename:name=_RETURN ev_class:oid ev_type:char=1 ev_enabled:char=O is_instead:bool=true \
    ev_qual:pg_node_tree=<> ev_action:pg_node_tree";
const PG_DEPEND: &str =
    "classid:oid objid:oid objsubid:int4 refclassid:oid refobjid:oid refobjsubid:int4 deptype:char=i";

/// The rows of one of them; `None` for another name.
pub(super) fn rows(name: &str, listing: &Listing, facts: &Facts) -> Option<Result<RecordBatch>> {
    let of_kind = |kind| listing.relations().filter(|relation| relation.entry.kind == kind).collect::<Vec<_>>();
    let those = |is_one: fn(&Relation<'_>) -> bool| listing.relations().filter(is_one).collect::<Vec<_>>();
    Some(match name {
        "pg_class" => pg_class(listing, facts),
        "pg_attribute" => pg_attribute(listing),
        "pg_policies" => super::policies::pg_policies(listing, facts),
        "pg_column_masks" => super::policies::masks(listing, facts),
        "pg_policy" => super::policies::pg_policy(listing, facts),
        "pg_description" => pg_description(listing),
        "pg_tables" => named(PG_TABLES, ["tablename", "tableowner"], &those(|relation| relation.kind() == "r"), facts),
        "pg_views" => named(PG_VIEWS, ["viewname", "viewowner"], &of_kind(EntryKind::View), facts),
        "pg_matviews" => {
            named(PG_MATVIEWS, ["matviewname", "matviewowner"], &those(|relation| relation.kind() == "m"), facts)
        }
        "pg_stat_user_tables" => uncounted(PG_STAT_USER_TABLES, &of_kind(EntryKind::Table)),
        "pg_statio_user_tables" => uncounted(PG_STATIO_USER_TABLES, &of_kind(EntryKind::Table)),
        "pg_rewrite" => {
            // The only rule of a view has its id.
            let ids = numbers(those(|relation| relation.kind() != "r").iter().map(|view| view.id));
            table(PG_REWRITE, &[("oid", ids.clone()), ("ev_class", ids)])
        }
        "pg_depend" => pg_depend(&those(|relation| relation.kind() != "r")),
        _ => return None,
    })
}

fn pg_class(listing: &Listing, facts: &Facts) -> Result<RecordBatch> {
    let relations: Vec<Relation<'_>> = listing.relations().collect();
    let each = |of: fn(&Relation<'_>) -> i32| numbers(relations.iter().map(of));
    let is_view = || relations.iter().map(|relation| relation.entry.kind == EntryKind::View);
    let scopes = relations.iter().map(|relation| Scope::Table(relation.entry.name.clone()));
    let given = [
        ("oid", each(|relation| relation.id)),
        ("relname", texts(relations.iter().map(|relation| &relation.entry.name.table))),
        ("relnamespace", each(|relation| relation.schema_id)),
        ("relowner", numbers(relations.iter().map(|relation| role_id(&owner(facts, relation))))),
        ("relam", numbers(is_view().map(|is_view| if is_view { 0 } else { HEAP }))),
        ("relpersistence", texts(relations.iter().map(|relation| if relation.is_temporary() { "t" } else { "p" }))),
        ("relkind", texts(relations.iter().map(Relation::kind))),
        ("relispopulated", flags(relations.iter().map(|relation| relation.entry.is_populated()))),
        ("relnatts", each(|relation| i16::try_from(relation.entry.columns.fields().len()).unwrap_or(i16::MAX).into())),
        ("relreplident", texts(is_view().map(|is_view| if is_view { "n" } else { "d" }))),
        ("relrowsecurity", flags(relations.iter().map(|relation| has_row_security(facts, relation)))),
        ("relacl", acl(&facts.grants(), scopes)),
    ];
    table(PG_CLASS, &given)
}

fn pg_attribute(listing: &Listing) -> Result<RecordBatch> {
    let mut all: Vec<(i32, i32, &Field, kinds::Kind)> = Vec::new();
    for relation in listing.relations() {
        for (number, field) in (1..).zip(relation.entry.columns.fields()) {
            all.push((relation.id, number, field, kinds::of_field(field)));
        }
    }
    let layouts: Vec<kinds::Layout> = all.iter().map(|(.., kind)| kinds::layout(&kind.wire)).collect();
    let given = [
        ("attrelid", numbers(all.iter().map(|(relation, ..)| *relation))),
        ("attname", texts(all.iter().map(|(_, _, field, _)| field.name()))),
        ("atttypid", numbers(all.iter().map(|(.., kind)| kind.wire.oid().cast_signed()))),
        ("attlen", numbers(layouts.iter().map(|layout| layout.size.into()))),
        ("attnum", numbers(all.iter().map(|(_, number, ..)| *number))),
        ("attndims", numbers(all.iter().map(|(.., kind)| kinds::element_of(&kind.wire).is_some().into()))),
        ("atttypmod", numbers(all.iter().map(|(.., kind)| kind.modifier))),
        ("attbyval", flags(layouts.iter().map(|layout| layout.is_by_value))),
        ("attalign", texts(layouts.iter().map(|layout| layout.alignment))),
        ("attstorage", texts(layouts.iter().map(|layout| layout.storage))),
        ("attnotnull", flags(all.iter().map(|(_, _, field, _)| !field.is_nullable()))),
    ];
    table(PG_ATTRIBUTE, &given)
}

/// Schema, name and owner of relations, and the queries of views.
fn named(definition: &str, columns: [&str; 2], found: &[Relation<'_>], facts: &Facts) -> Result<RecordBatch> {
    let [name, owner_name] = columns;
    let given = [
        ("schemaname", texts(found.iter().map(|relation| relation.schema))),
        (name, texts(found.iter().map(|relation| &relation.entry.name.table))),
        (owner_name, texts(found.iter().map(|relation| owner(facts, relation)))),
        ("rowsecurity", flags(found.iter().map(|relation| has_row_security(facts, relation)))),
        ("ispopulated", flags(found.iter().map(|relation| relation.entry.is_populated()))),
        ("definition", maybe_texts(found.iter().map(|relation| relation.entry.query()))),
    ];
    table(definition, &given)
}

fn has_row_security(facts: &Facts, relation: &Relation<'_>) -> bool {
    facts.grants().rules(&relation.entry.name).is_some_and(|rules| rules.hides_rows())
}

/// A row for each table, whose counters are null.
fn uncounted(definition: &str, tables: &[Relation<'_>]) -> Result<RecordBatch> {
    let given = [
        ("relid", numbers(tables.iter().map(|relation| relation.id))),
        ("schemaname", texts(tables.iter().map(|relation| relation.schema))),
        ("relname", texts(tables.iter().map(|relation| &relation.entry.name.table))),
    ];
    view(definition, &given)
}

/// The rule of a view is a part of it. What it reads is in `view_table_usage` only: a view stays when its table is renamed and
/// then dropped with CASCADE. dbt, which replaces tables in this way, would conclude from a row here that the view is gone.
fn pg_depend(views: &[Relation<'_>]) -> Result<RecordBatch> {
    let ids = numbers(views.iter().map(|view| view.id));
    let given = [
        ("classid", numbers(views.iter().map(|_| PG_REWRITE_ID))),
        ("objid", ids.clone()),
        ("refclassid", numbers(views.iter().map(|_| PG_CLASS_ID))),
        ("refobjid", ids),
    ];
    table(PG_DEPEND, &given)
}

/// Comments of tables and of their columns.
fn pg_description(listing: &Listing) -> Result<RecordBatch> {
    let mut comments: Vec<(i32, i32, &str)> = Vec::new();
    for relation in listing.relations() {
        comments.extend(relation.entry.comment.as_deref().map(|comment| (relation.id, 0, comment)));
        for (number, field) in (1..).zip(relation.entry.columns.fields()) {
            comments.extend(comment(field).map(|comment| (relation.id, number, comment)));
        }
    }
    let given = [
        ("objoid", numbers(comments.iter().map(|(relation, ..)| *relation))),
        ("classoid", numbers(comments.iter().map(|_| PG_CLASS_ID))),
        ("objsubid", numbers(comments.iter().map(|(_, column, _)| *column))),
        ("description", texts(comments.iter().map(|(_, _, comment)| comment))),
    ];
    table(PG_DESCRIPTION, &given)
}

#[cfg(test)]
mod tests {
    use arrow::util::display::array_value_to_string;

    use super::*;
    use crate::catalog::listing::tests::entries;

    fn lines(rows: &RecordBatch, columns: &str) -> Vec<String> {
        let line =
            |row| columns.split(' ').map(|name| array_value_to_string(&rows[name], row).unwrap()).collect::<Vec<_>>();
        (0..rows.num_rows()).map(|row| line(row).join(" ")).collect()
    }

    #[test]
    fn columns_are_those_of_the_warehouse() {
        let attributes = pg_attribute(&Listing::of(entries())).unwrap();
        let attributes = lines(&attributes, "attname atttypid atttypmod attlen attnum attnotnull");
        assert_eq!(attributes[..2], ["id 20 -1 8 1 true", "amount 1700 786438 -1 2 false"]);
    }

    #[test]
    fn comments_belong_to_tables_and_columns() {
        let listing = Listing::of(entries());
        let sales = listing.by_name(Some("gold"), "sales", &[]).unwrap().id;
        let comments = lines(&pg_description(&listing).unwrap(), "objoid objsubid description");
        assert!(comments.contains(&format!("{sales} 0 all shops")), "{comments:?}");
        assert!(comments.contains(&format!("{sales} 2 in euros")), "{comments:?}");
    }
}
