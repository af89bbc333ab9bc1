//! The names in a warehouse, for the editor and for searches. Pure.

use serde::{Deserialize, Serialize};

use super::{Visitor, route};
use crate::pages::html::{element, empty, search as form, text};
use crate::pages::navigation::Place;
use crate::pages::search::catalog_sections;

/// What a user sees of a warehouse.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Catalog {
    /// In the order of their names.
    pub tables: Vec<CatalogTable>,
    /// Those of the dialect that was asked for.
    pub functions: Vec<String>,
}

/// A table or view.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CatalogTable {
    /// Its schema.
    pub schema: String,
    /// Its name there.
    pub name: String,
    /// `table` or `view`.
    pub kind: String,
    /// Only those that were asked for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<CatalogColumn>,
}

/// A column of one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CatalogColumn {
    /// Its name.
    pub name: String,
    /// Its type in SQL.
    pub data_type: String,
}

impl CatalogTable {
    /// `schema.table`
    pub fn full_name(&self) -> String {
        format!("{}.{}", self.schema, self.name)
    }
}

/// The page of a search at a gateway's own address. `tables` are those that match `words`.
pub fn search(visitor: &Visitor, tables: &[CatalogTable], words: &str) -> String {
    let path = |table: &CatalogTable| visitor.table_page(&table.schema, &table.name);
    let mut found = catalog_sections(tables.iter(), words, ["Tables", "Columns"], path);
    if found.is_empty() {
        found = element("section", &[], &[empty("No table or column has this in its name.")]);
    }
    let body = [element("h1", &[], &[text("Search")]), form(route::SEARCH, "Part of a name", words), found];
    visitor.document("Search", Place::Search, "off", &body)
}
