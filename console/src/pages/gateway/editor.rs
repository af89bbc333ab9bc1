//! A form for a statement, and its answer. Pure. It works without a script; `assets/editor` makes an editor of it.

use serde::Deserialize;

use super::chart::chart;
use super::{Column, Failure, Grid, Visitor, failed, route, shown};
use crate::pages::html::{Html, count, duration, element, heading, section, text};
use crate::pages::navigation::Place;

const FORM: &str = "ask";
const HEAD: &str = "<link rel=\"stylesheet\" href=\"/editor.css\"><script type=\"module\" src=\"/editor.js\"></script>";

/// How many rows a page can show.
pub const LIMITS: [usize; 3] = [100, 1_000, 10_000];

/// What the page shows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Editor {
    /// The text in the form.
    pub sql: String,
    /// In which it is written.
    pub dialect: Dialect,
    /// The branch that it runs on; empty for production.
    pub branch: String,
    /// Those that can be chosen.
    pub branches: Vec<String>,
    /// One of [`LIMITS`].
    pub limit: usize,
    /// Places of the columns with the names and with the figures of the chart that is wanted.
    pub chart: Option<(usize, usize)>,
    /// `None` before the statement was sent.
    pub outcome: Option<Outcome>,
    /// How long it took.
    pub duration_ms: u64,
}

/// A dialect of SQL.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Dialect {
    /// That of the gateway's port for PostgreSQL.
    #[default]
    Postgres,
    /// That of jobs and of `lake sql`.
    Spark,
}

/// What a statement has given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Its first rows.
    Rows(Grid),
    /// What it has done, in PostgreSQL's words.
    Done(String),
    /// Nothing.
    Failed(Failure),
}

/// The page.
pub fn editor(visitor: &Visitor, editor: &Editor) -> String {
    let statement = [("id", "sql"), ("name", "sql"), ("rows", "8"), ("required", ""), ("spellcheck", "false")];
    let limits: Html = LIMITS.iter().map(|limit| option(*limit, &count(*limit), *limit == editor.limit)).collect();
    let dialects = [("postgres", "PostgreSQL", Dialect::Postgres), ("spark", "Spark", Dialect::Spark)];
    let dialects = dialects.map(|(value, label, dialect)| named_option(value, label, dialect == editor.dialect));
    // One that is not there stays chosen: the statement must not reach production in its place.
    let unknown = Some(&editor.branch).filter(|branch| !branch.is_empty() && !editor.branches.contains(branch));
    let branches = editor.branches.iter().chain(unknown).map(|name| named_option(name, name, *name == editor.branch));
    let branches: Html = std::iter::once(named_option("", "production", false)).chain(branches).collect();
    let tools = [
        element("button", &[("id", "run"), ("class", "primary")], &[text("Run")]),
        element("label", &[], &[text("Dialect "), element("select", &[("name", "dialect")], &dialects)]),
        element("label", &[], &[text("Branch "), element("select", &[("name", "branch")], &[branches])]),
        element("label", &[("id", "limit")], &[text("Rows "), element("select", &[("name", "limit")], &[limits])]),
        element(
            "button",
            &[("formaction", route::DOWNLOAD), ("name", "read_only"), ("value", "1")],
            &[text("Download all as CSV")],
        ),
    ];
    let parts = [
        visitor.seal(),
        element("label", &[("for", "sql")], &[text("Statement")]),
        // Browsers leave out a line end at the beginning.
        element("textarea", &statement, &[text("\n"), text(&editor.sql)]),
        element("div", &[("class", "tools")], &tools),
    ];
    let form = element("form", &[("id", FORM), ("method", "post"), ("action", route::EDITOR)], &parts);
    let took = duration(editor.duration_ms);
    let answer = match &editor.outcome {
        None => Html::default(),
        Some(Outcome::Done(words)) => section("answer", words, took, &[]),
        Some(Outcome::Failed(failure)) => section("answer", "Failed", took, &[failed(failure, &editor.sql)]),
        Some(Outcome::Rows(grid)) => {
            let shown_rows = count(grid.rows.len());
            let remark = if grid.is_cut { format!("the first {shown_rows}") } else { shown_rows };
            let head = heading("Rows", format!("{remark} · {took}"));
            element("section", &[("id", "answer")], &[head, drawn(editor, grid), shown("Rows", grid)])
        }
    };
    let user = visitor.user.as_deref().unwrap_or_default();
    let work = element("div", &[("class", "work")], &[element("section", &[("id", "statement")], &[form]), answer]);
    let body = [element("h1", &[], &[text("SQL")]), element("div", &[("id", "editor"), ("data-user", user)], &[work])];
    visitor.document_with(&Html::raw(HEAD), "SQL", Place::Sql, "off", &body)
}

/// The chart, with the choice of its columns. A name beside a figure needs no choice.
fn drawn(editor: &Editor, grid: &Grid) -> Html {
    let figures = |column: &Column| column.is_number;
    if grid.columns.len() < 2 || grid.rows.is_empty() || !grid.columns.iter().any(figures) {
        return Html::default();
    }
    let is_pair = grid.columns.len() == 2 && grid.columns.last().is_some_and(figures);
    let chosen = editor.chart.or(is_pair.then_some((0, 1)));
    let choice = |label: &'static str, name: &str, is_wanted: fn(&Column) -> bool, chosen: Option<usize>| {
        let columns = grid.columns.iter().enumerate().filter(|(_, column)| is_wanted(column));
        let options: Html = columns.map(|(at, column)| option(at, &column.name, Some(at) == chosen)).collect();
        element("label", &[], &[text(label), element("select", &[("name", name), ("form", FORM)], &[options])])
    };
    let tools = [
        choice("Chart of ", "figures", |column| column.is_number, chosen.map(|(_, figures)| figures)),
        choice("by ", "names", |_| true, chosen.map(|(names, _)| names)),
        element("button", &[("name", "chart"), ("value", "1"), ("form", FORM)], &[text("Run and draw")]),
    ];
    let chart = chosen.and_then(|(names, figures)| chart(grid, names, figures)).unwrap_or_default();
    [element("div", &[("class", "tools")], &tools), chart].into_iter().collect()
}

fn option(value: usize, label: &str, is_chosen: bool) -> Html {
    named_option(&value.to_string(), label, is_chosen)
}

fn named_option(value: &str, label: &str, is_chosen: bool) -> Html {
    let mut attributes = vec![("value", value)];
    if is_chosen {
        attributes.push(("selected", ""));
    }
    element("option", &attributes, &[text(label)])
}
