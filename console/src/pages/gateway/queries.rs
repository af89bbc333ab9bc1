//! What runs and what has run, with who has asked. Pure.

use lake_proto::{Fault, QueryState};

use super::{Visitor, route};
use crate::pages::draw::cut;
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Html, badge, cause, count, elapsed, element, facts, folded, instant, link, moment, number, section, span, table,
    text,
};
use crate::pages::navigation::Place;
use crate::pages::plan;
use crate::pages::state::Marked as _;

/// Letters of a statement in the list.
const MOST_LETTERS: usize = 200;

/// A statement that somebody has sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    /// Its number.
    pub id: u64,
    /// Who has sent it.
    pub user: String,
    /// `None` when the visitor may not read it, nor end it.
    pub text: Option<String>,
    /// How it stands.
    pub state: QueryState,
    /// When it began.
    pub began_ms: u64,
    /// How long it took, or has taken, with the time in the queue.
    pub duration_ms: u64,
    /// Its number among those that wait in the queue; 0 when it does not wait.
    pub number: usize,
    /// How long it waited there.
    pub waited_ms: u64,
    /// Whether it got the remembered answer of an earlier one.
    pub is_remembered: bool,
    /// Rows that it has given or changed.
    pub rows: u64,
    /// Why it failed.
    pub fault: Option<Fault>,
    /// Its plan with what each operator has done; empty when there is none, and in the list.
    pub plan: String,
}

/// The page of all of them, the newest first.
pub fn queries(visitor: &Visitor, all: &[Statement]) -> String {
    let rows = all.iter().map(|statement| {
        let words = match &statement.text {
            Some(text) => link(&href(statement), cut(text, MOST_LETTERS)),
            None => span("soft", "of another user"),
        };
        vec![
            (Text("Statement"), words),
            (Text("User"), text(&statement.user)),
            (Text("State"), state(statement)),
            (Instant("Began"), instant(statement.began_ms)),
            (Number("Duration"), elapsed(statement.duration_ms)),
            (Number("Waited"), elapsed(statement.waited_ms)),
            (Number("Rows"), number(statement.rows)),
            (Text("Action"), cancel(visitor, statement)),
        ]
    });
    let list = table("Queries", rows.collect(), "No queries since the gateway started.");
    let body = [element("h1", &[], &[text("Queries")]), section("list", "Queries", count(all.len()), &[list])];
    visitor.document("Queries", Place::Queries, "", &body)
}

/// The page of one of them.
pub fn query(visitor: &Visitor, statement: &Statement) -> String {
    let title = format!("Query {}", statement.id);
    let figures = facts(vec![
        ("User", text(&statement.user)),
        ("Began", moment(statement.began_ms)),
        ("Duration", elapsed(statement.duration_ms)),
        ("Waited in the queue", elapsed(statement.waited_ms)),
        ("Rows", number(statement.rows)),
    ]);
    let code = |words: &str| element("pre", &[("class", "code")], &[text(words)]);
    let mut body = vec![
        element(
            "div",
            &[("class", "title")],
            &[element("h1", &[], &[text(&title), text(" "), state(statement)]), cancel(visitor, statement)],
        ),
        element("section", &[], &[figures, code(statement.text.as_deref().unwrap_or_default())]),
    ];
    body.extend(statement.fault.as_ref().map(cause));
    if !statement.plan.is_empty() {
        body.push(plan::section_of(&plan::parse(&statement.plan)));
        body.push(element("section", &[], &[folded("The plan as the engine has it", code(&statement.plan))]));
    }
    let live = if statement.state == QueryState::Running { "" } else { "off" };
    visitor.document(&title, Place::Queries, live, &body)
}

fn state(statement: &Statement) -> Html {
    match statement.number {
        0 if statement.is_remembered => {
            badge(&format!("{}, REMEMBERED", statement.state.name()), statement.state.mark())
        }
        0 => badge(statement.state.name(), statement.state.mark()),
        number => badge(&format!("WAITING, NUMBER {number}"), statement.state.mark()),
    }
}

fn href(statement: &Statement) -> String {
    format!("{}/{}", route::QUERIES, statement.id)
}

/// The button that ends a statement, where it runs and the visitor may.
fn cancel(visitor: &Visitor, statement: &Statement) -> Html {
    if statement.state != QueryState::Running || statement.text.is_none() {
        return Html::default();
    }
    let label = format!("Cancel query {}", statement.id);
    let button = element("button", &[("class", "danger"), ("aria-label", &label)], &[text("Cancel")]);
    let action = format!("{}/cancel", href(statement));
    element("form", &[("method", "post"), ("action", &action)], &[visitor.seal(), button])
}
