//! The schema `pg_catalog`: which relations it has, and those that describe the gateway. Edge: asks the warehouse.

use std::sync::Arc;

use arrow::array::{ArrayRef, DurationSecondArray, RecordBatch};
use datafusion::catalog::SchemaProvider;
use datafusion::datasource::TableProvider;
use datafusion::error::Result;
use datafusion_pg_catalog::pg_catalog::PG_CATALOG_TABLES;
use lake_macros::async_impl;
use lake_pg_values::zone_offsets;

use super::activity::pg_stat_activity;
use super::backends::now;
use super::builtin::Builtin;
use super::columns::{flags, maybe_texts, numbers, provider, table, texts, with_table_id};
use super::definitions::{EMPTY, system_tables};
use super::facts::Facts;
use super::listing::{Listing, schema_scope};
use super::privileges::acl;
use super::relations;
use super::roles::{SYSTEM_ROLE, default_owner, pg_authid, pg_roles, pg_user, role_id};

/// Relations with rows that `datafusion-pg-catalog` has no name for.
const FURTHER: [&str; 6] =
    ["pg_column_masks", "pg_policies", "pg_stat_activity", "pg_statio_user_tables", "pg_timezone_names", "pg_user"];

// In these definitions 10 is the system's role, 6 the encoding UTF8, 11 the schema pg_catalog and 1663 the tablespace pg_default.
const PG_NAMESPACE: &str = "oid:oid nspname:name nspowner:oid nspacl:_aclitem";
const PG_DATABASE: &str = "oid:oid=5 datname:name datdba:oid encoding:int4=6 datlocprovider:char=c datistemplate:bool \
    datallowconn:bool=true datconnlimit:int4=-1 datfrozenxid:xid datminmxid:xid dattablespace:oid=1663 datcollate:text=C.UTF-8 \
    datctype:text=C.UTF-8 daticulocale:text datcollversion:text datacl:_aclitem";
const PG_COLLATION: &str = "oid:oid collname:name collnamespace:oid=11 collowner:oid=10 collprovider:char=c \
    collisdeterministic:bool=true collencoding:int4=-1 collcollate:text=C collctype:text=C colliculocale:text colllocale:text \
    collicurules:text collversion:text";
const PG_SETTINGS: &str = "name:text setting:text unit:text category:text short_desc:text extra_desc:text context:text \
    vartype:text source:text min_val:text max_val:text enumvals:_text boot_val:text reset_val:text sourcefile:text \
    sourceline:int4 pending_restart:bool";
const PG_TIMEZONE_NAMES: &str = "name:text abbrev:text utc_offset:interval is_dst:bool";

#[derive(Debug)]
pub(super) struct PgCatalog {
    pub(super) facts: Arc<Facts>,
    pub(super) builtin: Arc<Builtin>,
}

/// The names of all relations.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    let own = EMPTY.iter().map(|(name, _)| *name).chain(FURTHER).filter(|name| !PG_CATALOG_TABLES.contains(name));
    PG_CATALOG_TABLES.iter().copied().chain(own)
}

#[async_impl]
impl SchemaProvider for PgCatalog {
    fn table_names(&self) -> Vec<String> {
        names().map(str::to_owned).collect()
    }

    async fn table(&self, name: &str) -> Result<Option<Arc<dyn TableProvider>>> {
        let listing = self.facts.listing().await?;
        let own = relations::rows(name, &listing, &self.facts).or_else(|| rows(name, &listing, &self.facts));
        let Some(rows) = own.map_or_else(|| self.builtin.relation(name), |rows| rows.map(Some))? else {
            return Ok(None);
        };
        match system_tables().find(|(known, _)| *known == name) {
            Some((_, id)) => provider(with_table_id(&rows, id)?).map(Some),
            None => provider(rows).map(Some),
        }
    }

    fn table_exist(&self, name: &str) -> bool {
        names().any(|known| known == name)
    }
}

fn rows(name: &str, listing: &Listing, facts: &Facts) -> Option<Result<RecordBatch>> {
    Some(match name {
        "pg_namespace" => pg_namespace(listing, facts),
        "pg_database" => {
            let owner = numbers([role_id(default_owner(facts))]);
            table(PG_DATABASE, &[("datname", texts([&facts.identity.database])), ("datdba", owner)])
        }
        // Strings are compared by their bytes, as these three do it.
        "pg_collation" => {
            table(PG_COLLATION, &[("oid", numbers([100, 950, 951])), ("collname", texts(["default", "C", "POSIX"]))])
        }
        "pg_authid" => pg_authid(facts),
        "pg_roles" => pg_roles(facts),
        "pg_user" => pg_user(facts),
        "pg_settings" => pg_settings(facts),
        "pg_stat_activity" => pg_stat_activity(facts),
        "pg_timezone_names" => pg_timezone_names(),
        _ => table(EMPTY.iter().find(|(empty, _)| *empty == name)?.1, &[]),
    })
}

fn pg_namespace(listing: &Listing, facts: &Facts) -> Result<RecordBatch> {
    let names = || listing.schemas().map(|(name, _)| name);
    let owner =
        |name| if matches!(name, "pg_catalog" | "information_schema") { SYSTEM_ROLE } else { default_owner(facts) };
    let given = [
        ("oid", numbers(listing.schemas().map(|(_, id)| id))),
        ("nspname", texts(names())),
        ("nspowner", numbers(names().map(owner).map(role_id))),
        ("nspacl", acl(&facts.grants(), names().map(schema_scope))),
    ];
    table(PG_NAMESPACE, &given)
}

fn pg_settings(facts: &Facts) -> Result<RecordBatch> {
    let variables = facts.variables();
    let all: Vec<(&str, &str)> = variables.all().collect();
    let units = all.iter().map(|(name, _)| name.ends_with("_timeout").then_some("ms"));
    let given = [
        ("name", texts(all.iter().map(|(name, _)| name))),
        ("setting", texts(all.iter().map(|(_, value)| value))),
        ("unit", maybe_texts(units)),
    ];
    table(PG_SETTINGS, &given)
}

fn pg_timezone_names() -> Result<RecordBatch> {
    let zones = zone_offsets(now());
    let offsets: ArrayRef =
        Arc::new(DurationSecondArray::from_iter_values(zones.iter().map(|zone| zone.seconds.into())));
    let given = [
        ("name", texts(zones.iter().map(|zone| zone.name))),
        ("abbrev", texts(zones.iter().map(|zone| &zone.abbreviation))),
        ("utc_offset", offsets),
        ("is_dst", flags(zones.iter().map(|zone| zone.is_daylight_saving))),
    ];
    table(PG_TIMEZONE_NAMES, &given)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relations_without_rows_can_be_made_and_their_keys_are_lists() {
        let all = EMPTY.map(|(_, definition)| table(definition, &[]).unwrap());
        let keys = all.iter().find_map(|rows| rows.column_by_name("indkey")).unwrap();
        assert!(keys.data_type().is_nested());
    }
}
