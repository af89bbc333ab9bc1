//! The schema `information_schema`, with the names of types that PostgreSQL has there. Edge: asks the warehouse.

use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::Field;
use datafusion::catalog::SchemaProvider;
use datafusion::datasource::TableProvider;
use datafusion::error::Result;
use lake_engine_warehouse::{EntryKind, Right, Scope};
use lake_macros::async_impl;
use pgwire::api::Type;

use super::columns::{maybe_numbers, maybe_texts, numbers, provider, same, texts, view};
use super::facts::Facts;
use super::listing::{Listing, Relation};
use super::roles::{default_owner, owner};
use crate::types::kinds;

const PRIVILEGES: &str = "grantor:name grantee:name table_catalog:name table_schema:name table_name:name \
    privilege_type:varchar is_grantable:varchar=NO with_hierarchy:varchar=NO";

/// All relations with their columns. Those without a function below are always empty here.
const RELATIONS: [(&str, &str); 24] = [
    (
        "tables",
        "table_catalog:name table_schema:name table_name:name table_type:varchar self_referencing_column_name:name \
         reference_generation:varchar user_defined_type_catalog:name user_defined_type_schema:name \
         user_defined_type_name:name is_insertable_into:varchar=NO is_typed:varchar=NO commit_action:varchar",
    ),
    (
        "columns",
        "table_catalog:name table_schema:name table_name:name column_name:name ordinal_position:int4 column_default:varchar \
         is_nullable:varchar data_type:varchar character_maximum_length:int4 character_octet_length:int4 \
         numeric_precision:int4 numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 \
         interval_type:varchar interval_precision:int4 character_set_catalog:name character_set_schema:name \
         character_set_name:name collation_catalog:name collation_schema:name collation_name:name domain_catalog:name \
         domain_schema:name domain_name:name udt_catalog:name udt_schema:name=pg_catalog udt_name:name scope_catalog:name \
         scope_schema:name scope_name:name maximum_cardinality:int4 dtd_identifier:name is_self_referencing:varchar=NO \
         is_identity:varchar=NO identity_generation:varchar identity_start:varchar identity_increment:varchar \
         identity_maximum:varchar identity_minimum:varchar identity_cycle:varchar=NO is_generated:varchar=NEVER \
         generation_expression:varchar is_updatable:varchar=NO",
    ),
    (
        "schemata",
        "catalog_name:name schema_name:name schema_owner:name default_character_set_catalog:name \
         default_character_set_schema:name default_character_set_name:name sql_path:varchar",
    ),
    (
        "views",
        "table_catalog:name table_schema:name table_name:name view_definition:varchar check_option:varchar=NONE \
         is_updatable:varchar=NO is_insertable_into:varchar is_trigger_updatable:varchar is_trigger_deletable:varchar \
         is_trigger_insertable_into:varchar",
    ),
    (
        "character_sets",
        "character_set_catalog:name character_set_schema:name character_set_name:name=UTF8 character_repertoire:name=UCS \
         form_of_use:name=UTF8 default_collate_catalog:name default_collate_schema:name=pg_catalog \
         default_collate_name:name=C",
    ),
    (
        "table_constraints",
        "constraint_catalog:name constraint_schema:name constraint_name:name table_catalog:name table_schema:name \
         table_name:name constraint_type:varchar is_deferrable:varchar initially_deferred:varchar enforced:varchar \
         nulls_distinct:varchar",
    ),
    (
        "key_column_usage",
        "constraint_catalog:name constraint_schema:name constraint_name:name table_catalog:name table_schema:name \
         table_name:name column_name:name ordinal_position:int4 position_in_unique_constraint:int4",
    ),
    (
        "referential_constraints",
        "constraint_catalog:name constraint_schema:name constraint_name:name unique_constraint_catalog:name \
         unique_constraint_schema:name unique_constraint_name:name match_option:varchar update_rule:varchar \
         delete_rule:varchar",
    ),
    (
        "constraint_column_usage",
        "table_catalog:name table_schema:name table_name:name column_name:name constraint_catalog:name \
         constraint_schema:name constraint_name:name",
    ),
    ("table_privileges", PRIVILEGES),
    ("role_table_grants", PRIVILEGES),
    (
        "sequences",
        "sequence_catalog:name sequence_schema:name sequence_name:name data_type:varchar numeric_precision:int4 \
         numeric_precision_radix:int4 numeric_scale:int4 start_value:varchar minimum_value:varchar maximum_value:varchar \
         increment:varchar cycle_option:varchar",
    ),
    (
        "routines",
        "specific_catalog:name specific_schema:name specific_name:name routine_catalog:name routine_schema:name \
         routine_name:name routine_type:varchar data_type:varchar routine_body:varchar routine_definition:varchar \
         external_language:varchar is_deterministic:varchar security_type:varchar",
    ),
    (
        "triggers",
        "trigger_catalog:name trigger_schema:name trigger_name:name event_manipulation:varchar event_object_catalog:name \
         event_object_schema:name event_object_table:name action_order:int4 action_condition:varchar \
         action_statement:varchar action_orientation:varchar action_timing:varchar created:timestamptz",
    ),
    ("check_constraints", "constraint_catalog:name constraint_schema:name constraint_name:name check_clause:varchar"),
    ("collations", "collation_catalog:name collation_schema:name collation_name:name pad_attribute:varchar"),
    (
        "constraint_table_usage",
        "table_catalog:name table_schema:name table_name:name constraint_catalog:name constraint_schema:name \
         constraint_name:name",
    ),
    (
        "domains",
        "domain_catalog:name domain_schema:name domain_name:name data_type:varchar character_maximum_length:int4 \
         character_octet_length:int4 character_set_catalog:name character_set_schema:name character_set_name:name \
         collation_catalog:name collation_schema:name collation_name:name numeric_precision:int4 \
         numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 interval_type:varchar \
         interval_precision:int4 domain_default:varchar udt_catalog:name udt_schema:name udt_name:name scope_catalog:name \
         scope_schema:name scope_name:name maximum_cardinality:int4 dtd_identifier:name",
    ),
    ("enabled_roles", "role_name:name"),
    (
        "foreign_tables",
        "foreign_table_catalog:name foreign_table_schema:name foreign_table_name:name foreign_server_catalog:name \
         foreign_server_name:name",
    ),
    ("information_schema_catalog_name", "catalog_name:name"),
    (
        "parameters",
        "specific_catalog:name specific_schema:name specific_name:name ordinal_position:int4 parameter_mode:varchar \
         is_result:varchar as_locator:varchar parameter_name:name data_type:varchar character_maximum_length:int4 \
         character_octet_length:int4 character_set_catalog:name character_set_schema:name character_set_name:name \
         collation_catalog:name collation_schema:name collation_name:name numeric_precision:int4 \
         numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 interval_type:varchar \
         interval_precision:int4 udt_catalog:name udt_schema:name udt_name:name scope_catalog:name scope_schema:name \
         scope_name:name maximum_cardinality:int4 dtd_identifier:name parameter_default:varchar",
    ),
    (
        "user_defined_types",
        "user_defined_type_catalog:name user_defined_type_schema:name user_defined_type_name:name \
         user_defined_type_category:varchar is_instantiable:varchar is_final:varchar ordering_form:varchar \
         ordering_category:varchar ordering_routine_catalog:name ordering_routine_schema:name ordering_routine_name:name \
         reference_type:varchar data_type:varchar character_maximum_length:int4 character_octet_length:int4 \
         character_set_catalog:name character_set_schema:name character_set_name:name collation_catalog:name \
         collation_schema:name collation_name:name numeric_precision:int4 numeric_precision_radix:int4 numeric_scale:int4 \
         datetime_precision:int4 interval_type:varchar interval_precision:int4 source_dtd_identifier:name \
         ref_dtd_identifier:name",
    ),
    (
        "view_table_usage",
        "view_catalog:name view_schema:name view_name:name table_catalog:name table_schema:name table_name:name",
    ),
];

#[derive(Debug)]
pub(super) struct InformationSchema(Arc<Facts>);

impl InformationSchema {
    pub(super) fn new(facts: &Arc<Facts>) -> Self {
        Self(facts.clone())
    }
}

#[async_impl]
impl SchemaProvider for InformationSchema {
    fn table_names(&self) -> Vec<String> {
        RELATIONS.iter().map(|(name, _)| (*name).to_owned()).collect()
    }

    async fn table(&self, name: &str) -> Result<Option<Arc<dyn TableProvider>>> {
        let Some((_, definition)) = RELATIONS.iter().find(|(known, _)| *known == name) else { return Ok(None) };
        let listing = self.0.listing().await?;
        let given = match (name, *definition) {
            (_, PRIVILEGES) => privileges(&listing, &self.0),
            ("enabled_roles", _) => vec![("role_name", texts([&self.0.identity.user]))],
            _ => given(name, &listing, &self.0.identity.database, default_owner(&self.0)),
        };
        provider(view(definition, &given)?).map(Some)
    }

    fn table_exist(&self, name: &str) -> bool {
        RELATIONS.iter().any(|(known, _)| *known == name)
    }
}

type Given = Vec<(&'static str, ArrayRef)>;

fn given(name: &str, listing: &Listing, database: &str, owner: &str) -> Given {
    match name {
        "tables" => {
            let all: Vec<Relation<'_>> = standard(listing).collect();
            let kinds = all.iter().map(|relation| match relation.entry.kind {
                EntryKind::Table if relation.is_temporary() => "LOCAL TEMPORARY",
                EntryKind::Table => "BASE TABLE",
                EntryKind::View => "VIEW",
            });
            let mut given = names(&all, database);
            given.push(("table_type", texts(kinds)));
            given
        }
        "columns" => columns(listing, database),
        "schemata" => {
            let all: Vec<&str> = listing.schemas().map(|(name, _)| name).collect();
            let (database, owner) = (same(database, all.len()), same(owner, all.len()));
            vec![("catalog_name", database), ("schema_name", texts(&all)), ("schema_owner", owner)]
        }
        "views" => {
            let views = listing.relations().filter(|relation| relation.entry.kind == EntryKind::View);
            let views: Vec<Relation<'_>> = views.collect();
            let mut given = names(&views, database);
            given.push(("view_definition", maybe_texts(views.iter().map(|view| view.entry.query()))));
            given
        }
        "character_sets" => vec![("default_collate_catalog", texts([database]))],
        "collations" => vec![
            ("collation_catalog", same(database, 3)),
            ("collation_schema", same("pg_catalog", 3)),
            ("collation_name", texts(["default", "C", "POSIX"])),
            ("pad_attribute", same("NO PAD", 3)),
        ],
        "information_schema_catalog_name" => vec![("catalog_name", texts([database]))],
        "view_table_usage" => {
            let pairs = listing.relations().flat_map(|view| listing.read_by(&view).map(move |read| (view, read)));
            let (views, read): (Vec<Relation<'_>>, Vec<Relation<'_>>) = pairs.unzip();
            let of_views = ["view_catalog", "view_schema", "view_name"].into_iter().zip(names(&views, database));
            of_views.map(|(name, (_, values))| (name, values)).chain(names(&read, database)).collect()
        }
        _ => Vec::new(),
    }
}

/// The standard has no materialized views, and tools that add them from `pg_class` would list them twice.
fn standard(listing: &Listing) -> impl Iterator<Item = Relation<'_>> {
    listing.relations().filter(|relation| !relation.entry.is_materialized_view())
}

fn names(relations: &[Relation<'_>], database: &str) -> Given {
    vec![
        ("table_catalog", same(database, relations.len())),
        ("table_schema", texts(relations.iter().map(|relation| relation.schema))),
        ("table_name", texts(relations.iter().map(|relation| &relation.entry.name.table))),
    ]
}

/// Who may do what with each table. Who asks counts as the one who granted it: dbt looks for what it has granted itself.
fn privileges(listing: &Listing, facts: &Facts) -> Given {
    let (grants, client) = (facts.grants(), &facts.identity);
    let (mut relations, mut rights): (Vec<Relation<'_>>, Vec<(&str, &str)>) = (Vec::new(), Vec::new());
    for relation in listing.relations() {
        let mut all = grants.of(&Scope::Table(relation.entry.name.clone()));
        // Not those of another owner, which dbt would try to revoke.
        if owner(facts, &relation) == client.user {
            all.insert(Some(&client.user), Right::ALL.into());
        }
        for (grantee, held) in all {
            for right in held.into_iter().filter(|right| *right != Right::Own && *right != Right::Create) {
                relations.push(relation);
                rights.push((grantee.unwrap_or("PUBLIC"), right.name()));
            }
        }
    }
    let mut given = names(&relations, &client.database);
    given.extend([
        ("grantor", same(&client.user, rights.len())),
        ("grantee", texts(rights.iter().map(|(grantee, _)| grantee))),
        ("privilege_type", texts(rights.iter().map(|(_, right)| right))),
    ]);
    given
}

fn columns(listing: &Listing, database: &str) -> Given {
    let (mut relations, mut all): (Vec<Relation<'_>>, Vec<(i32, &Field, Type)>) = (Vec::new(), Vec::new());
    for relation in standard(listing) {
        for (number, field) in (1..).zip(relation.entry.columns.fields()) {
            relations.push(relation);
            all.push((number, field, kinds::of_field(field).wire));
        }
    }
    let each = |of: fn(&Field, &Type) -> Option<i32>| maybe_numbers(all.iter().map(|(_, field, wire)| of(field, wire)));
    let nullable = all.iter().map(|(_, field, _)| if field.is_nullable() { "YES" } else { "NO" });
    let mut given = names(&relations, database);
    given.extend([
        ("column_name", texts(all.iter().map(|(_, field, _)| field.name()))),
        ("ordinal_position", numbers(all.iter().map(|(number, ..)| *number))),
        ("is_nullable", texts(nullable)),
        ("data_type", texts(all.iter().map(|(_, _, wire)| kinds::sql_name(wire)))),
        ("character_octet_length", each(|_, wire| matches!(*wire, Type::TEXT | Type::BPCHAR).then_some(1 << 30))),
        ("numeric_precision", each(|field, wire| numeric(field, wire).and_then(|(precision, _, _)| precision))),
        ("numeric_precision_radix", each(|field, wire| numeric(field, wire).map(|(_, radix, _)| radix))),
        ("numeric_scale", each(|field, wire| numeric(field, wire).and_then(|(_, _, scale)| scale))),
        ("datetime_precision", each(seconds)),
        ("udt_catalog", same(database, all.len())),
        ("udt_name", texts(all.iter().map(|(_, _, wire)| wire.name()))),
        ("dtd_identifier", maybe_texts(all.iter().map(|(number, ..)| Some(number.to_string())))),
    ]);
    given
}

/// Precision, its radix and the scale.
fn numeric(field: &Field, wire: &Type) -> Option<(Option<i32>, i32, Option<i32>)> {
    match *wire {
        Type::INT2 => Some((Some(16), 2, Some(0))),
        Type::INT4 => Some((Some(32), 2, Some(0))),
        Type::INT8 => Some((Some(64), 2, Some(0))),
        Type::FLOAT4 => Some((Some(24), 2, None)),
        Type::FLOAT8 => Some((Some(53), 2, None)),
        Type::NUMERIC => {
            let (precision, scale) = kinds::precision_and_scale(kinds::of_field(field).modifier).unzip();
            Some((precision, 10, scale))
        }
        _ => None,
    }
}

/// Digits behind the seconds.
fn seconds(field: &Field, wire: &Type) -> Option<i32> {
    match *wire {
        Type::DATE => Some(0),
        Type::TIME | Type::TIMESTAMP | Type::TIMESTAMPTZ | Type::INTERVAL => {
            u8::try_from(kinds::of_field(field).modifier).map_or(Some(6), |digits| Some(digits.into()))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::AsArray;

    use super::*;
    use crate::catalog::listing::tests::entries;

    #[test]
    fn every_column_that_is_given_is_defined() {
        let listing = Listing::of(entries());
        for (name, definition) in RELATIONS {
            let given = given(name, &listing, "lake", "ann");
            for (column, values) in &given {
                assert!(
                    definition.split_whitespace().any(|known| known.starts_with(&format!("{column}:"))),
                    "{column}"
                );
                assert_eq!(values.len(), given[0].1.len(), "{name}.{column}");
            }
            view(definition, &given).unwrap();
        }
    }

    #[test]
    fn types_have_the_names_of_sql() {
        let given = columns(&Listing::of(entries()), "lake");
        let types = given.iter().find(|(name, _)| *name == "data_type").unwrap().1.as_string::<i32>().clone();
        assert_eq!((types.value(0), types.value(1)), ("bigint", "numeric"));
    }
}
