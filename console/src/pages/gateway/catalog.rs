//! The names in a warehouse, for the editor and for searches. Pure.

use serde::{Deserialize, Serialize};

use super::{Visitor, route};
use crate::pages::html::Column::Text;
use crate::pages::html::{Cell, Html, count, element, empty, link, search as form, section, span, table, text};
use crate::pages::navigation::Place;

/// Of each kind.
const MAX_FOUND: usize = 50;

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

/// Two sections: the tables whose names have the words, and the columns that `catalog` lists.
pub(crate) fn catalog_sections<'a>(
    catalog: impl Iterator<Item = &'a CatalogTable>,
    words: &str,
    titles: [&str; 2],
    path: impl Fn(&CatalogTable) -> String,
) -> Html {
    let (mut tables, mut columns, words) = (Vec::new(), Vec::new(), words.to_lowercase());
    for table in catalog {
        let (name, path) = (table.full_name(), path(table));
        if name.to_lowercase().contains(&words) {
            tables.push(vec![(Text("Table"), link(&path, &name)), (Text("Kind"), text(&table.kind))]);
        }
        columns.extend(table.columns.iter().map(|column| column_row(&column.name, &column.data_type, &name, &path)));
    }
    [found("other-tables", titles[0], tables), found("other-columns", titles[1], columns)].into_iter().collect()
}

pub(crate) fn column_row(name: &str, data_type: &str, table: &str, path: &str) -> Vec<Cell> {
    vec![
        (Text("Column"), link(&format!("{path}#columns"), name)),
        (Text("Type"), span("mono", data_type)),
        (Text("Table"), text(table)),
    ]
}

/// Nothing without rows.
pub(crate) fn found(id: &str, title: &str, mut rows: Vec<Vec<Cell>>) -> Html {
    let remark = match rows.len() {
        0 => return Html::default(),
        total @ ..=MAX_FOUND => count(total),
        total => format!("the first {MAX_FOUND} of {}: search for more of the name", count(total)),
    };
    rows.truncate(MAX_FOUND);
    section(id, title, remark, &[table(title, rows, "")])
}
