//! The branches of a warehouse, and how one differs from production. Pure.

use super::{Grid, Visitor, route, shown};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{Html, count, element, empty, facts, instant, link, moment, number, section, table, text};
use crate::pages::link::segment;
use crate::pages::navigation::Place;

/// A branch in the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedBranch {
    /// Its name.
    pub name: String,
    /// Whether it is open, being published or being dropped.
    pub state: String,
    /// When it was made.
    pub created_at_ms: u64,
    /// The time at which it begins; `None` for one that follows production.
    pub as_of_ms: Option<u64>,
    /// How many tables it has written.
    pub tables: u64,
}

/// How one table of a branch differs from production's.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BranchTable {
    /// Its name.
    pub name: String,
    /// `same`, `redefined`, `changed`, `new` or `dropped`.
    pub state: String,
    /// A sentence for each column or property that differs.
    pub columns: Vec<String>,
    /// How many rows only the branch has, only production has, and both have with other values.
    pub counts: [u64; 3],
    /// The first of these rows, each kind under its title.
    pub examples: Vec<(&'static str, Grid)>,
}

/// The page of all of them.
pub fn branches(visitor: &Visitor, all: &[ListedBranch]) -> String {
    let rows = all.iter().map(|branch| {
        vec![
            (Text("Branch"), link(&format!("{}/{}", route::BRANCHES, segment(&branch.name)), &branch.name)),
            (Text("State"), text(&branch.state)),
            (Instant("Created"), instant(branch.created_at_ms)),
            (Text("Begins at"), branch.as_of_ms.map_or_else(|| text("production"), moment)),
            (Number("Tables"), number(branch.tables)),
        ]
    });
    let list = table("Branches", rows.collect(), "There is no branch. lake submit --branch NAME makes one.");
    let body = [element("h1", &[], &[text("Branches")]), section("list", "Branches", count(all.len()), &[list])];
    visitor.document("Branches", Place::Branches, "off", &body)
}

/// The page of one. `objects` are the views, names and comments that it has changed.
pub fn branch(visitor: &Visitor, name: &str, tables: &[BranchTable], objects: &[String]) -> String {
    let title = format!("Branch {name}");
    let mut body = vec![element("h1", &[], &[text(&title)])];
    for (index, table) in tables.iter().enumerate() {
        body.push(section(&format!("table-{index}"), &table.name, &table.state, &difference(table)));
    }
    if !objects.is_empty() {
        body.push(section("objects", "Views and names", count(objects.len()), &[sentences(objects)]));
    } else if tables.is_empty() {
        body.push(empty("It has changed no table that you may read."));
    }
    visitor.document(&title, Place::Branches, "off", &body)
}

fn difference(table: &BranchTable) -> Vec<Html> {
    let counts = ["Rows added", "Rows removed", "Rows changed"].into_iter().zip(table.counts.map(number));
    let mut parts = Vec::from_iter((table.state != "dropped").then(|| facts(counts.collect())));
    parts.extend((!table.columns.is_empty()).then(|| sentences(&table.columns)));
    for (title, grid) in table.examples.iter().filter(|(_, grid)| !grid.rows.is_empty()) {
        parts.extend([element("h3", &[], &[text(title)]), shown(&format!("{title} of {}", table.name), grid)]);
    }
    parts
}

fn sentences(all: &[String]) -> Html {
    element("ul", &[], &[all.iter().map(|sentence| element("li", &[], &[text(sentence)])).collect()])
}
