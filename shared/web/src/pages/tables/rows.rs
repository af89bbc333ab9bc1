//! Where the rows of a table can be seen. Masters know what steps report and never open a table. Pure.

use lake_record::table_history::TableHistory;

use crate::pages::application::quoted;
use crate::pages::html::{Html, element, section, span, text};

/// Nothing for a table that is not at its usual place in a warehouse.
pub(super) fn section_of(table_history: &TableHistory<'_>) -> Html {
    let name = table_history.name;
    let below = format!("/{}", name.replace('.', "/"));
    let Some(root) = table_history.location.strip_suffix(&below) else { return Html::default() };
    let root = quoted(root);
    let words = [
        text("A gateway shows the first rows and a profile of each column, at any version, on its page "),
        span("mono wrap", format!("/tables{below}")),
        text(". Start one, or ask in a terminal:"),
    ];
    let statement = quoted(&format!("SELECT * FROM {name} LIMIT 50"));
    let commands = format!("lake gateway --warehouse {root}\nlake sql --warehouse {root} {statement}");
    let code = element("pre", &[("class", "code"), ("tabindex", "0")], &[text(commands)]);
    section("rows", "Rows", "", &[element("p", &[("class", "empty")], &words), code])
}
