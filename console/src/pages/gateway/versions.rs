//! The versions of a table, and what its owner can have done with it. Pure.
//!
//! A button leads to a page that says what would change. Only the button on that page changes it.

use super::{Visitor, version_place, versions_place};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{Html, count, element, instant, link, number, optional, section, table, text, void};
use crate::pages::navigation::Place;

/// A version of a table, by the commit that made it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Version {
    /// Its number.
    pub number: i64,
    /// When it was made.
    pub committed_ms: u64,
    /// What the commit did, by Delta's name.
    pub operation: String,
    /// The run that made it; empty for other writers.
    pub run: String,
    /// Rows that were written, where that is known.
    pub rows: Option<u64>,
}

/// A version that is kept under a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pinned {
    /// The name.
    pub name: String,
    /// The version.
    pub version: i64,
}

/// What is about to be done with a table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Proposal {
    /// What, as the button says it.
    pub label: &'static str,
    /// What would change.
    pub words: String,
    /// Names and values of the fields that ask for it.
    pub fields: Vec<(&'static str, String)>,
    /// Whether rows of others may be lost, if the visitor allows that.
    pub may_lose: bool,
}

/// The page of the last versions, the newest first, and of the pins, or why those are not known. `is_own` says whether the
/// visitor may change all of the table.
pub fn versions(
    visitor: &Visitor,
    schema: &str,
    name: &str,
    all: &[Version],
    pins: &Result<Vec<Pinned>, String>,
    is_own: bool,
) -> String {
    let (title, action) = (format!("Versions of {schema}.{name}"), versions_place(schema, name));
    let seen = all.first().map(|newest| newest.number.to_string()).unwrap_or_default();
    let ask = |label: &str, about: &str, fields: &[(&'static str, &str)]| {
        let mut parts = vec![visitor.seal()];
        parts.extend(fields.iter().map(|(name, value)| hidden(name, value)));
        parts.push(element("button", &[("aria-label", about)], &[text(label)]));
        element("form", &[("method", "post"), ("action", &action)], &parts)
    };
    let rows = all.iter().enumerate().map(|(place, version)| {
        let number_of = version.number.to_string();
        let mut row = vec![
            (Text("Version"), link(&version_place(schema, name, version.number), &number_of)),
            (Instant("Committed"), instant(version.committed_ms)),
            (Text("Operation"), text(&version.operation)),
            (Text("Run"), text(&version.run)),
            (Number("Rows"), optional(version.rows, number)),
        ];
        if !is_own {
            return row;
        }
        let mut actions = Html::default();
        if place > 0 {
            let fields = [("work", "restore"), ("version", number_of.as_str()), ("seen", seen.as_str())];
            actions.push(&ask("Go back", &format!("Go back to version {number_of}"), &fields));
        }
        if !version.run.is_empty() {
            let fields = [("work", "undo"), ("run", version.run.as_str())];
            actions.push(&ask("Take back run", &format!("Take back run {}", version.run), &fields));
        }
        row.push((Text("Action"), actions));
        row
    });
    let list = table("Versions", rows.collect(), "The log of the table has no commits any more.");
    let upkeep = [
        ask("Merge small files", "Merge small files", &[("work", "optimize")]),
        ask("Remove old files", "Remove old files", &[("work", "vacuum")]),
    ];
    let condition = [("type", "text"), ("name", "condition"), ("required", ""), ("placeholder", "amount > 0")];
    let search = [
        visitor.seal(),
        hidden("work", "bisect"),
        element("label", &[], &[text("Condition "), void("input", &condition)]),
        element("button", &[], &[text("Find the commit that broke it")]),
    ];
    let search = element("form", &[("method", "post"), ("action", &action), ("class", "tools")], &search);
    let mut body = vec![
        element("h1", &[], &[text(&title)]),
        element("p", &[], &[link(&visitor.table_page(schema, name), "Current table")]),
        section("list", "Versions", count(all.len()), &[list]),
    ];
    let mut kept = vec![match pins {
        Ok(pins) => pin_list(schema, name, pins, is_own.then_some(visitor)),
        Err(why) => element("p", &[("class", "empty")], &[text(why)]),
    }];
    kept.extend(is_own.then(|| pin_form(visitor, &action, &seen)));
    body.push(section("pins", "Pins", "", &kept));
    if is_own {
        body.push(section("upkeep", "Upkeep", "", &[element("div", &[("class", "tools")], &upkeep), search]));
    }
    visitor.document(&title, Place::Tables, "off", &body)
}

/// The pins, each with a button for its `owner`.
fn pin_list(schema: &str, name: &str, pins: &[Pinned], owner: Option<&Visitor>) -> Html {
    let action = versions_place(schema, name);
    let rows = pins.iter().map(|pin| {
        let mut row = vec![
            (Text("Pin"), text(&pin.name)),
            (Text("Version"), link(&version_place(schema, name, pin.version), pin.version.to_string())),
        ];
        if let Some(owner) = owner {
            let about = format!("Drop pin {}", pin.name);
            let button = element("button", &[("aria-label", about.as_str())], &[text("Drop pin")]);
            let parts = [owner.seal(), hidden("work", "unpin"), hidden("pin", &pin.name), button];
            row.push((Text("Action"), element("form", &[("method", "post"), ("action", action.as_str())], &parts)));
        }
        row
    });
    table("Pins", rows.collect(), "No version is kept under a name.")
}

fn pin_form(visitor: &Visitor, action: &str, newest: &str) -> Html {
    let version = [("type", "number"), ("name", "version"), ("min", "0"), ("required", ""), ("value", newest)];
    let name = [("type", "text"), ("name", "pin"), ("required", ""), ("placeholder", "close_2026")];
    let parts = [
        visitor.seal(),
        hidden("work", "pin"),
        element("label", &[], &[text("Version "), void("input", &version)]),
        element("label", &[], &[text("Name "), void("input", &name)]),
        element("button", &[], &[text("Pin version")]),
    ];
    element("form", &[("method", "post"), ("action", action), ("class", "tools")], &parts)
}

/// The page that asks whether something is to be done.
pub fn proposal(visitor: &Visitor, schema: &str, name: &str, proposal: &Proposal) -> String {
    let mut parts = vec![visitor.seal(), hidden("sure", "yes")];
    parts.extend(proposal.fields.iter().map(|(name, value)| hidden(name, value)));
    if proposal.may_lose {
        let tick = void("input", &[("type", "checkbox"), ("name", "loss"), ("value", "yes")]);
        parts.push(element("p", &[], &[element("label", &[], &[tick, text(" Also lose the rows of later commits")])]));
    }
    parts.push(element("button", &[("class", "danger")], &[text(proposal.label)]));
    let form = element("form", &[("method", "post"), ("action", &versions_place(schema, name))], &parts);
    let title = format!("{}: {schema}.{name}", proposal.label);
    answer(visitor, &title, &proposal.words, &[form, element("p", &[], &[leave(schema, name, "Change nothing")])])
}

/// The page that says what was done, or found. `label` is what the button says.
pub fn done(visitor: &Visitor, schema: &str, name: &str, label: &str, words: &str) -> String {
    let title = format!("{label}: {schema}.{name}");
    answer(visitor, &title, words, &[element("p", &[], &[leave(schema, name, "All versions")])])
}

fn answer(visitor: &Visitor, title: &str, words: &str, rest: &[Html]) -> String {
    let words = element("pre", &[("class", "code")], &[text(words)]);
    let body = [element("h1", &[], &[text(title)]), element("section", &[], &[&[words][..], rest].concat())];
    visitor.document(title, Place::Tables, "off", &body)
}

fn hidden(name: &str, value: &str) -> Html {
    void("input", &[("type", "hidden"), ("name", name), ("value", value)])
}

fn leave(schema: &str, name: &str, label: &str) -> Html {
    link(&versions_place(schema, name), label)
}
