//! The relations that describe PostgreSQL's own types, functions and operators. Pure, but for a cache.
//!
//! `datafusion-pg-catalog` has their rows, with strings in place of lists and of `regproc`.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray as _, RecordBatch, RecordBatchOptions};
use arrow::compute::concat_batches;
use arrow::datatypes::{Field, Int32Type, Schema};
use datafusion::catalog::{CatalogProviderList, MemoryCatalogProviderList, TableFunctionImpl};
use datafusion::error::Result;
use datafusion_pg_catalog::pg_catalog::context::EmptyContextProvider;
use datafusion_pg_catalog::pg_catalog::oid_field::{OID_ALIAS_KEY, kind};
use datafusion_pg_catalog::pg_catalog::{ArrowTable, PgCatalogSchemaProvider, PgCatalogStaticTables, PgCatalogTable};
use lake_engine_pg_functions::{arrow_type, build_array};
use lake_pg_values::{ObjectKind, Type, Value};
use parking_lot::Mutex;

/// Relations whose rows describe the server that they were exported from.
const WITHOUT_ROWS: [&str; 4] = ["pg_auth_members", "pg_init_privs", "pg_shdescription", "pg_statistic"];
/// How the names of columns end that are lists, by the type of their items. `proargtypes` stays a string, because drivers read
/// its text form, which has no braces.
const LISTS: [(Type, &str); 3] = [
    (
        Type::Text,
        "acl options initprivs evttags extcondition setconfig proconfig argmodes argnames stxkind subpublications",
    ),
    (Type::Int4, "proallargtypes protrftypes polroles extconfig partclass partcollation"),
    (Type::Int2, "partattrs prattrs stxkeys tgattr"),
];

#[derive(Debug)]
pub(super) struct Builtin {
    source: PgCatalogSchemaProvider<Arc<dyn CatalogProviderList>, EmptyContextProvider>,
    converted: Mutex<BTreeMap<String, RecordBatch>>,
    pub(super) keywords: Arc<dyn TableFunctionImpl>,
    pub(super) types: Names,
    pub(super) functions: Names,
}

/// Ids and names of one kind of object. Functions of one name have the id of the first.
#[derive(Debug, Default)]
pub(super) struct Names {
    ids: BTreeMap<String, i32>,
    names: BTreeMap<i32, String>,
}

impl Builtin {
    pub(super) fn load() -> Result<Self> {
        let tables = Arc::new(PgCatalogStaticTables::try_new()?);
        let (types, functions) = (Names::new(&tables.pg_type, "typname"), Names::new(&tables.pg_proc, "proname"));
        let keywords = tables.pg_get_keywords.clone();
        let nothing: Arc<dyn CatalogProviderList> = Arc::new(MemoryCatalogProviderList::new());
        let source = PgCatalogSchemaProvider::try_new(nothing, tables, EmptyContextProvider)?;
        Ok(Self { source, converted: Mutex::default(), keywords, types, functions })
    }

    pub(super) fn relation(&self, name: &str) -> Result<Option<RecordBatch>> {
        if let Some(rows) = self.converted.lock().get(name) {
            return Ok(Some(rows.clone()));
        }
        let Some(PgCatalogTable::Static(table)) = self.source.build_table_by_name(name)? else { return Ok(None) };
        let rows = concat_batches(&table.schema(), if WITHOUT_ROWS.contains(&name) { &[] } else { table.data() })?;
        let columns = rows.schema_ref().fields().iter().zip(rows.columns());
        let columns = columns.map(|(field, column)| self.typed(field, column));
        let (fields, columns): (Vec<Field>, Vec<ArrayRef>) = columns.collect::<Result<_>>()?;
        let options = RecordBatchOptions::new().with_row_count(Some(rows.num_rows()));
        let rows = RecordBatch::try_new_with_options(Arc::new(Schema::new(fields)), columns, &options)?;
        self.converted.lock().insert(name.to_owned(), rows.clone());
        Ok(Some(rows))
    }

    fn typed(&self, field: &Field, column: &ArrayRef) -> Result<(Field, ArrayRef)> {
        let is_function = field.metadata().get(OID_ALIAS_KEY).is_some_and(|alias| alias == kind::REGPROC);
        let list = LISTS.into_iter().find(|(_, ends)| ends.split(' ').any(|end| field.name().ends_with(end)));
        let (of, values): (Type, Vec<Value>) = match (column.as_string_opt::<i32>(), list) {
            (Some(names), _) if is_function => {
                let id = |name: &str| self.functions.id(name.trim_start_matches("pg_catalog.")).unwrap_or_default();
                (Type::Object(ObjectKind::Proc), names.iter().map(|name| name.map(id).into()).collect())
            }
            (Some(lists), Some((item, _))) => {
                let values = lists.iter().map(|list| list.map(|list| items(list, &item)).into()).collect();
                (item.array(), values)
            }
            _ => return Ok((field.clone().with_nullable(true), column.clone())),
        };
        let data_type = arrow_type(&of);
        Ok((Field::new(field.name(), data_type.clone(), true), build_array(values, &data_type)?))
    }
}

/// The items of `{a,b}` or `['a', 'b']`, none of which has a comma.
fn items(list: &str, of: &Type) -> Vec<Value> {
    let items =
        list.trim_matches(['[', ']', '{', '}']).split_terminator(',').map(|item| item.trim_matches([' ', '\'']));
    items.map(|item| if of.is_integer() { item.parse::<i32>().ok().into() } else { item.into() }).collect()
}

impl Names {
    fn new(table: &ArrowTable, column: &str) -> Self {
        let mut found = Self::default();
        for batch in table.data() {
            let ids = batch.column_by_name("oid").and_then(|ids| ids.as_primitive_opt::<Int32Type>());
            let names = batch.column_by_name(column).and_then(|names| names.as_string_opt::<i32>());
            for (id, name) in ids.into_iter().flatten().flatten().zip(names.into_iter().flatten().flatten()) {
                found.ids.entry(name.to_owned()).or_insert(id);
                found.names.insert(id, name.to_owned());
            }
        }
        found
    }

    pub(super) fn id(&self, name: &str) -> Option<i32> {
        self.ids.get(name).copied()
    }

    pub(super) fn name(&self, id: i32) -> Option<&str> {
        self.names.get(&id).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use datafusion_pg_catalog::pg_catalog::PG_CATALOG_TABLES;

    use super::*;

    #[test]
    fn lists_and_functions_have_their_types() {
        let builtin = Builtin::load().unwrap();
        for name in PG_CATALOG_TABLES {
            builtin.relation(name).unwrap();
        }
        let types = builtin.relation("pg_type").unwrap().unwrap();
        assert_eq!(types["typinput"].data_type(), &arrow_type(&Type::Object(ObjectKind::Proc)));
        assert_eq!(types["typacl"].data_type(), &arrow_type(&Type::Text.array()));
        assert_eq!(items("['a', '', 'b']", &Type::Text), ["a".into(), "".into(), "b".into()]);
    }
}
