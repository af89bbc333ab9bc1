//! Where the rows of a table can be seen. Masters know what steps report and never open a table. Pure.

use lake_record::table_history::TableHistory;

use crate::pages::application::quoted;
use crate::pages::gateway::table_place;
use crate::pages::html::{Html, element, embedded, section, text};
use crate::pages::link::{asked, dotted};

/// The gateway's sections about a table. With a `location` it shows no other table of that name.
pub(super) fn from_gateway(name: &str, location: &str) -> Html {
    let name = dotted(name);
    let (schema, table) = name.split_once('.').unwrap_or(("public", &name));
    let path = asked(&table_place(schema, table), &[("location", location.to_owned())]);
    embedded(&path, "Rows, columns, versions and rights")
}

/// Nothing for a table that is not at its usual place in a warehouse.
pub(super) fn section_of(table_history: &TableHistory<'_>) -> Html {
    let name = table_history.name;
    let below = format!("/{}", name.replace('.', "/"));
    let Some(root) = table_history.location.strip_suffix(&below) else { return Html::default() };
    let root = quoted(root);
    let words = [text(
        "This page has the rows, their profile and the rights when the master is started with --gateway, as by lake up. Or ask \
         in a terminal:",
    )];
    let statement = quoted(&format!("SELECT * FROM {name} LIMIT 50"));
    let commands = format!("lake sql --warehouse {root} {statement}");
    let code = element("pre", &[("class", "code"), ("tabindex", "0")], &[text(commands)]);
    section("rows", "Rows", "", &[element("p", &[("class", "empty")], &words), code])
}
