//! A form for a statement, and its answer. Pure. It works without a script.

use super::chart::chart;
use super::{Column, Failure, Grid, Visitor, failed, route, shown};
use crate::pages::html::{Html, count, duration, element, heading, section, text};

const FORM: &str = "ask";

/// How many rows a page can show.
pub const LIMITS: [usize; 3] = [100, 1_000, 10_000];

/// What the page shows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Editor {
    /// The text in the form.
    pub sql: String,
    /// One of [`LIMITS`].
    pub limit: usize,
    /// Places of the columns with the names and with the figures of the chart that is wanted.
    pub chart: Option<(usize, usize)>,
    /// `None` before the statement was sent.
    pub outcome: Option<Outcome>,
    /// How long it took.
    pub duration_ms: u64,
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
    let tools = [
        element("button", &[], &[text("Run")]),
        element("label", &[], &[text("Rows "), element("select", &[("name", "limit")], &[limits])]),
        element("button", &[("formaction", route::DOWNLOAD)], &[text("Download all as CSV")]),
        element("span", &[], &[text("Dialect: PostgreSQL 15")]),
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
    visitor.document(
        "SQL",
        route::EDITOR,
        "off",
        &[element("h1", &[], &[text("SQL")]), element("section", &[("id", "statement")], &[form]), answer],
    )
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
    let value = value.to_string();
    let mut attributes = vec![("value", value.as_str())];
    if is_chosen {
        attributes.push(("selected", ""));
    }
    element("option", &attributes, &[text(label)])
}
