//! Tables and views as their readers see them: columns, what is in them, the first rows. Pure.

use lake_proto::quantity::counted;

use super::{Failure, Grid, Version, Visitor, cell, failed, route, shown, version_place, versions_place};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Html, count, element, instant, link, number, optional, section, span, table as table_of, text,
};
use crate::pages::link::asked;
use crate::pages::navigation::Place;

/// A table or view in the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// Its schema.
    pub schema: String,
    /// Its name there.
    pub name: String,
    /// What it is: a table or a view.
    pub kind: &'static str,
    /// How many columns it has.
    pub columns: usize,
    /// What people say of it.
    pub comment: String,
}

/// One of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// As in the list.
    pub listed: Listed,
    /// In their order.
    pub columns: Vec<TableColumn>,
    /// How many rows it has, or why that is not known.
    pub rows: Result<u64, Failure>,
    /// Of a quarantine: how many rows violate which expectation, or why that is not known.
    pub rules: Option<Result<Grid, Failure>>,
    /// The first rows, of a quarantine the newest, or why there are none.
    pub first: Result<Grid, Failure>,
    /// Its last versions, the newest first; none of a view, and for a visitor who may not see them.
    pub versions: Vec<Version>,
    /// Who may use it.
    pub rights: Rights,
}

/// Who may use a table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rights {
    /// Users and roles, each with the names of its rights.
    pub grants: Vec<(String, String)>,
    /// What else there is to know, in sentences.
    pub notes: Vec<String>,
}

/// A column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableColumn {
    /// Its name.
    pub name: String,
    /// Its type in SQL.
    pub data_type: String,
    /// What people say of it.
    pub comment: String,
    /// What is in it, if that is known.
    pub profile: Option<Profile>,
}

/// What is in a column.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Profile {
    /// How many rows have no value.
    pub nulls: u64,
    /// The smallest value.
    pub least: Option<String>,
    /// The largest one.
    pub most: Option<String>,
    /// About how many different values there are; `None` of types that are not compared.
    pub distinct: Option<u64>,
}

/// The page of all tables.
pub fn tables(visitor: &Visitor, all: &[Listed]) -> String {
    let rows = all.iter().map(|table| {
        let href = visitor.table_page(&table.schema, &table.name);
        vec![
            (Text("Table"), link(&href, format!("{}.{}", table.schema, table.name))),
            (Text("Kind"), text(table.kind)),
            (Number("Columns"), number(table.columns)),
            (Text("Comment"), text(&table.comment)),
        ]
    });
    let list = table_of("Tables", rows.collect(), "There are no tables yet. Run a job to fill the warehouse.");
    let body = [element("h1", &[], &[text("Tables")]), section("list", "Tables", count(all.len()), &[list])];
    visitor.document("Tables", Place::Tables, "off", &body)
}

/// The page of one table.
pub fn table(visitor: &Visitor, table: &Table) -> String {
    let Listed { schema, name, comment, .. } = &table.listed;
    let title = format!("{schema}.{name}");
    let quoted = |name: &str| format!("\"{}\"", name.replace('"', "\"\""));
    let statement = format!("SELECT * FROM {}.{}", quoted(schema), quoted(name));
    let mut links = vec![link(&asked(route::EDITOR, &[("sql", statement)]), "Query it in SQL")];
    if table.listed.kind == "table" {
        links.extend([text(" · "), link(&versions_place(schema, name), "Versions")]);
    }
    let rows = table.columns.iter().map(|column| {
        let profile = column.profile.as_ref();
        let value =
            |value: Option<&Option<String>>| value.filter(|value| value.is_some()).map(cell).unwrap_or_default();
        vec![
            (Text("Column"), span("mono", &column.name)),
            (Text("Type"), span("mono", &column.data_type)),
            (Text("Comment"), text(&column.comment)),
            (Number("NULLs"), profile.map(|profile| number(profile.nulls)).unwrap_or_default()),
            (Text("Smallest"), value(profile.map(|profile| &profile.least))),
            (Text("Largest"), value(profile.map(|profile| &profile.most))),
            (
                Number("Distinct (approx.)"),
                profile.and_then(|profile| profile.distinct).map(number).unwrap_or_default(),
            ),
        ]
    });
    let mut columns = vec![table_of("Columns", rows.collect(), "It has no columns.")];
    let remark = match &table.rows {
        Ok(rows) => format!("of a table with {}", counted(*rows, "row")),
        Err(failure) => {
            columns.insert(0, failed(failure, ""));
            "no profile".to_owned()
        }
    };
    let grid = |id: &str, title: &str, found: &Result<Grid, Failure>| match found {
        Ok(grid) => section(id, title, count(grid.rows.len()), &[shown(title, grid)]),
        Err(failure) => section(id, title, "", &[failed(failure, "")]),
    };
    let rules = table.rules.as_ref().map(|rules| grid("rules", "Violated expectations", rules)).unwrap_or_default();
    let first = grid("rows", if table.rules.is_some() { "Newest rows" } else { "First rows" }, &table.first);
    let comment = if comment.is_empty() { Html::default() } else { element("p", &[], &[text(comment)]) };
    let body = [
        element("h1", &[], &[text(&title)]),
        element("section", &[("id", "about")], &[comment, element("p", &[("class", "empty")], &links)]),
        rules,
        section("columns", "Columns", remark, &columns),
        first,
        last_versions(table),
        rights(&table.rights),
    ];
    visitor.document(&title, Place::Tables, "off", &body)
}

fn last_versions(Table { listed, versions, .. }: &Table) -> Html {
    let rows = versions.iter().map(|version| {
        let href = version_place(&listed.schema, &listed.name, version.number);
        vec![
            (Text("Version"), link(&href, version.number.to_string())),
            (Instant("Committed"), instant(version.committed_ms)),
            (Text("Operation"), text(&version.operation)),
            (Number("Rows"), optional(version.rows, number)),
        ]
    });
    if versions.is_empty() {
        return Html::default();
    }
    section("log", "Last commits", "of all writers", &[table_of("Last commits", rows.collect(), "")])
}

fn rights(Rights { grants, notes }: &Rights) -> Html {
    let row = |(grantee, rights): &(String, String)| {
        vec![(Text("User or role"), text(grantee)), (Text("Rights"), text(rights))]
    };
    let mut body: Vec<Html> = notes.iter().map(|note| element("p", &[("class", "empty")], &[text(note)])).collect();
    body.extend((!grants.is_empty()).then(|| table_of("Rights", grants.iter().map(row).collect(), "")));
    section("rights", "Rights", "", &body)
}
