//! The catalogue names that a session uses although nobody has configured them. Pure.
//!
//! Each is another name of the warehouse, so that `main.sales.orders` of Unity Catalog works. But `dev.sales.orders` would
//! then overwrite `prod.sales.orders`.

use std::collections::BTreeMap;

use lake_proto::Fault;

use crate::problem::unsupported;

/// For each schema and table, the catalogue by which the session has first named it. All names are in lower case.
#[derive(Debug, Default)]
pub(crate) struct CatalogAliases(BTreeMap<(String, String), String>);

impl CatalogAliases {
    /// Notes the use of a table, or without one that of all tables of a schema.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) when the session knows such a table in another catalogue.
    pub(crate) fn record(&mut self, catalog: &str, schema: &str, table: Option<&str>) -> Result<(), Fault> {
        let catalog = catalog.to_lowercase();
        let key = (schema.to_lowercase(), table.unwrap_or_default().to_lowercase());
        let mut known =
            self.0.range(&key..).take_while(|(other, _)| other.0 == key.0 && (table.is_none() || other.1 == key.1));
        if let Some(((schema, table), other)) = known.find(|(_, other)| **other != catalog) {
            let what = format!("{catalog}.{schema}.{table} beside {other}.{schema}.{table}");
            return Err(unsupported(
                &what,
                "both would be the same table of the warehouse, so give them different schemas",
            ));
        }
        self.0.extend(table.map(|_| (key, catalog)));
        Ok(())
    }
}
