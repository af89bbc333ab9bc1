//! The pages of a gateway, for people who ask: a statement and its rows, tables with their versions, branches, what runs. Pure.
//!
//! Never here: who may see what, and where rows come from.

mod branches;
pub(super) mod catalog;
mod chart;
mod editor;
mod older;
mod queries;
mod tables;
mod versions;

use serde::Serialize;

pub use self::branches::{BranchTable, ListedBranch, branch, branches};
pub use self::catalog::{Catalog, CatalogColumn, CatalogTable, search};
pub use self::editor::{Dialect, Editor, LIMITS, Outcome, editor};
pub use self::older::{Older, older};
pub use self::queries::{Statement, queries, query};
pub use self::tables::{Listed, Profile, Rights, Table, TableColumn, table, tables};
pub use self::versions::{Pinned, Proposal, Version, done, proposal, versions};
use crate::pages::TOKEN_FIELD;
use crate::pages::draw::cut;
use crate::pages::frame::document;
use crate::pages::html::{Html, element, scroll, span, text, void};
pub use crate::pages::link::gateway as route;
use crate::pages::link::{asked, segment};
use crate::pages::navigation::{Place, Site};
use crate::pages::sign_in::{sign_on_link, way_back};

/// Letters of a value on a page. Downloads have all of them.
const MOST_LETTERS: usize = 500;
/// Who looks at a page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Visitor {
    /// The user that has signed in; `None` where the gateway has no users.
    pub user: Option<String>,
    /// What the forms of this visitor have in the field [`TOKEN_FIELD`].
    pub token: String,
    /// Where the visitor has come in.
    pub site: Site,
}

/// Rows of an answer as text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Grid {
    /// Its columns.
    pub columns: Vec<Column>,
    /// A value for each column; `None` is NULL.
    pub rows: Vec<Vec<Option<String>>>,
    /// Whether the answer has more rows.
    pub is_cut: bool,
}

/// A column of an answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// Its type in SQL.
    pub data_type: String,
    /// Whether it has figures.
    pub is_number: bool,
}

/// Why a statement failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Failure {
    /// What is wrong.
    pub message: String,
    /// What to do.
    pub hint: Option<String>,
    /// The character of the statement that it is about, the first being 1.
    pub place: Option<usize>,
}

impl Visitor {
    /// The field that lets a form change something.
    fn seal(&self) -> Html {
        void("input", &[("type", "hidden"), ("name", TOKEN_FIELD), ("value", &self.token)])
    }

    /// The whole document of a page of the navigation, or of one below it.
    fn document(&self, title: &str, place: Place, live: &str, body: &[Html]) -> String {
        self.document_with(&Html::default(), title, place, live, body)
    }

    /// The same with further scripts and styles.
    fn document_with(&self, head: &Html, title: &str, place: Place, live: &str, body: &[Html]) -> String {
        let is_itself = place.label_and_path().0 == title;
        let mut header = vec![self.site.navigation(place, is_itself)];
        match (&self.user, self.site) {
            (Some(user), Site::Gateway) => {
                let button = element("button", &[], &[text("Sign out")]);
                let form = [("method", "post"), ("action", route::SIGN_OUT), ("class", "at")];
                header.push(element("form", &form, &[text(user), text(" "), self.seal(), button]));
            }
            (Some(user), Site::Master) => header.push(span("at", user)),
            (None, _) => {}
        }
        let tabs = if is_itself { self.site.tabs(place) } else { Html::default() };
        document(title, head, &header, live, &[tabs, body.iter().cloned().collect()])
    }

    /// The path of the page of a table: at a master, the one that also has its runs.
    fn table_page(&self, schema: &str, name: &str) -> String {
        match self.site {
            Site::Master => crate::pages::link::table(&format!("{schema}.{name}")),
            Site::Gateway => table_place(schema, name),
        }
    }

    /// The answer to a request that is refused, or to a path that is none of ours.
    pub fn trouble(&self, title: &str, message: &str) -> String {
        let body = [element("h1", &[], &[text(title)]), element("section", &[], &[text(message)])];
        self.document(title, Place::Search, "off", &body)
    }
}

/// The form in which a browser shows who uses it, in the fields `user` and `password`. `problem` says why the visitor sees it,
/// and `back` is the page that they have asked for, or empty.
pub fn sign_in(problem: &str, back: &str, sign_on: Option<&str>) -> String {
    let field = |label: &'static str, name: &str, kind: &str, filled: &str| {
        let attributes = [("type", kind), ("id", name), ("name", name), ("autocomplete", filled), ("required", "")];
        let label = element("label", &[("for", name)], &[text(label)]);
        element("p", &[], &[label, text(" "), void("input", &attributes)])
    };
    let parts = [
        field("Name", "user", "text", "username"),
        field("Password", "password", "password", "current-password"),
        element("button", &[], &[text("Sign in")]),
        way_back(back),
    ];
    let body = [
        element("h1", &[], &[text("Sign in")]),
        element("p", &[("class", "notice")], &[text(problem)]),
        sign_on_link(sign_on, back),
        element("section", &[], &[element("form", &[("method", "post"), ("action", route::SIGN_IN)], &parts)]),
    ];
    document("Sign in", &Html::default(), &[], "off", &body)
}

/// The path of the page of one table.
pub(super) fn table_place(schema: &str, name: &str) -> String {
    format!("{}/{}/{}", route::TABLES, segment(schema), segment(name))
}

/// The path of the page of its versions.
fn versions_place(schema: &str, name: &str) -> String {
    format!("{}/versions", table_place(schema, name))
}

/// The path of the page of one of them.
fn version_place(schema: &str, name: &str, version: i64) -> String {
    asked(&format!("{}/version", table_place(schema, name)), &[("version", version.to_string())])
}

/// Rows as a table.
fn shown(label: &str, grid: &Grid) -> Html {
    let attributes = |column: &Column| if column.is_number { vec![("class", "n")] } else { Vec::new() };
    let mut head = Html::default();
    for column in &grid.columns {
        let mut attributes = attributes(column);
        attributes.extend([("scope", "col"), ("title", column.data_type.as_str())]);
        head.push(&element("th", &attributes, &[text(&column.name)]));
    }
    let mut body = Html::default();
    for row in &grid.rows {
        let cells = grid.columns.iter().zip(row);
        let cells: Html = cells.map(|(column, value)| element("td", &attributes(column), &[cell(value)])).collect();
        body.push(&element("tr", &[], &[cells]));
    }
    let parts = [element("thead", &[], &[element("tr", &[], &[head])]), element("tbody", &[], &[body])];
    scroll(label, element("table", &[], &parts))
}

fn cell(value: &Option<String>) -> Html {
    value.as_ref().map_or_else(|| span("soft", "NULL"), |value| text(cut(value, MOST_LETTERS)))
}

/// What is wrong, with the line of the statement that it is about.
fn failed(failure: &Failure, sql: &str) -> Html {
    let mut words = failure.message.clone();
    if let Some(hint) = &failure.hint {
        words.push_str(&format!("\n{hint}"));
    }
    if let Some(place) = failure.place.filter(|place| (1..=sql.chars().count()).contains(place)) {
        let before: String = sql.chars().take(place - 1).collect();
        let (above, column) = before
            .rsplit_once('\n')
            .map_or((0, before.as_str()), |(above, rest)| (above.matches('\n').count() + 1, rest));
        let line = sql.lines().nth(above).unwrap_or_default();
        let mark = " ".repeat(column.chars().count());
        words.push_str(&format!("\n\nline {}:\n{line}\n{mark}^", above + 1));
    }
    element("div", &[("class", "failure"), ("role", "alert")], &[element("pre", &[], &[text(words)])])
}

#[cfg(test)]
mod tests;
