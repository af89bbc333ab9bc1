//! A table at one of its versions, beside the version before it. Pure.

use lake_proto::quantity::counted;

use super::{Column, Failure, Grid, TableColumn, Visitor, failed, shown, table_place, version_place, versions_place};
use crate::pages::html::{Html, count, element, link, section, text, void};
use crate::pages::navigation::Place;

/// What the page shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Older {
    /// The table's schema.
    pub schema: String,
    /// Its name there.
    pub name: String,
    /// The version.
    pub version: i64,
    /// The last one that the table has.
    pub newest: i64,
    /// Its rows; `None` where that is not known.
    pub rows: Option<u64>,
    /// Columns that the table still has, with what was in them; none where that is not known.
    pub columns: Vec<TableColumn>,
    /// The first rows, or why there are none.
    pub first: Result<Grid, Failure>,
    /// Rows that the version before lacks, and rows that only that one has; `None` for the first version.
    pub changes: Option<[Result<Grid, Failure>; 2]>,
}

/// The page.
pub fn older(visitor: &Visitor, older: &Older) -> String {
    let Older { schema, name, version, .. } = older;
    let title = format!("{schema}.{name}, version {version}");
    let remark = older.rows.map(|rows| format!("of a table with {}", counted(rows, "row"))).unwrap_or_default();
    let mut body = vec![element("h1", &[], &[text(&title)]), ways(visitor, older), choice(older)];
    if let Some([added, removed]) = &older.changes {
        body.push(rows("added", &format!("Rows that version {version} added"), added));
        body.push(rows("removed", &format!("Rows that version {version} removed"), removed));
    }
    let profiles = match older.columns.as_slice() {
        [] => element("p", &[("class", "empty")], &[text("There is no profile of the columns.")]),
        columns => shown("Columns", &profiles(columns)),
    };
    body.extend([section("columns", "Columns", remark, &[profiles]), rows("rows", "First rows", &older.first)]);
    visitor.document(&title, Place::Tables, "off", &body)
}

/// A form that leads to any version.
fn choice(older: &Older) -> Html {
    let (version, newest) = (older.version.to_string(), older.newest.to_string());
    let attributes =
        [("type", "number"), ("name", "version"), ("min", "0"), ("max", newest.as_str()), ("value", version.as_str())];
    let label = element("label", &[], &[text("Version "), void("input", &attributes)]);
    let action = format!("{}/version", table_place(&older.schema, &older.name));
    let form = [("method", "get"), ("action", action.as_str()), ("class", "search")];
    element("form", &form, &[label, element("button", &[], &[text("Show")])])
}

/// Links to the table as it is, to all versions, and to those beside this one.
fn ways(visitor: &Visitor, older: &Older) -> Html {
    let Older { schema, name, version, newest, .. } = older;
    let to = |version: i64, words: &str| link(&version_place(schema, name, version), words);
    let mut ways = vec![
        link(&visitor.table_page(schema, name), "Current table"),
        text(" · "),
        link(&versions_place(schema, name), "All versions"),
    ];
    if *version > 0 {
        ways.extend([text(" · "), to(version - 1, "‹ Previous version")]);
    }
    if version < newest {
        ways.extend([text(" · "), to(version + 1, "Next version ›")]);
    }
    element("p", &[], &ways)
}

fn rows(id: &str, title: &str, found: &Result<Grid, Failure>) -> Html {
    match found {
        Ok(grid) if grid.rows.is_empty() => {
            section(id, title, "", &[element("p", &[("class", "empty")], &[text("There are none.")])])
        }
        Ok(grid) => section(id, title, format!("the first {}", count(grid.rows.len())), &[shown(title, grid)]),
        Err(failure) => section(id, title, "", &[failed(failure, "")]),
    }
}

fn profiles(columns: &[TableColumn]) -> Grid {
    let column =
        |(name, is_number): (&str, bool)| Column { name: name.to_owned(), data_type: String::new(), is_number };
    let titles = [
        ("Column", false),
        ("Type", false),
        ("NULLs", true),
        ("Smallest", false),
        ("Largest", false),
        ("Distinct (approx.)", true),
    ];
    let row = |column: &TableColumn| {
        let profile = column.profile.clone().unwrap_or_default();
        let value = |value: Option<String>| Some(value.unwrap_or_default());
        vec![
            Some(column.name.clone()),
            Some(column.data_type.clone()),
            Some(count(profile.nulls)),
            value(profile.least),
            value(profile.most),
            value(profile.distinct.map(count)),
        ]
    };
    Grid { columns: titles.map(column).into(), rows: columns.iter().map(row).collect(), is_cut: false }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pages::gateway::Profile;
    use crate::pages::sound::HOSTILE;

    #[test]
    fn a_version_stands_beside_the_one_before_and_leads_to_others() {
        let visitor = Visitor { user: None, token: String::new(), site: crate::pages::Site::Gateway };
        let grid = Grid {
            columns: vec![Column { name: "id".to_owned(), data_type: "int".to_owned(), is_number: true }],
            rows: vec![vec![Some(HOSTILE.to_owned())]],
            is_cut: false,
        };
        let profile = Profile { least: Some(HOSTILE.to_owned()), distinct: Some(1_234), ..Profile::default() };
        let (name, data_type, comment) = ("id".to_owned(), "int".to_owned(), String::new());
        let shown = Older {
            schema: "gold".to_owned(),
            name: "a/b".to_owned(),
            version: 3,
            newest: 3,
            rows: Some(5_000),
            columns: vec![TableColumn { name, data_type, comment, profile: Some(profile) }],
            first: Ok(grid.clone()),
            changes: Some([Ok(grid), Ok(Grid::default())]),
        };
        let page = older(&visitor, &shown);
        for expected in [
            "Rows that version 3 added",
            "There are none.",
            "href=\"/tables/gold/a%2Fb/version?version=2\"",
            "href=\"/tables/gold/a%2Fb/versions\"",
            "5,000 rows",
            "1,234",
        ] {
            assert!(page.contains(expected), "{expected}: {page}");
        }
        assert!(!page.contains("<img") && !page.contains("Next version"), "{page}");
        let first = older(&visitor, &Older { version: 0, changes: None, ..shown });
        assert!(first.contains("Next version") && !first.contains("Previous version"), "{first}");
        assert!(!first.contains("Rows that"), "{first}");
    }
}
