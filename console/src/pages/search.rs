//! One search over jobs, runs, tables and columns. Pure.
//!
//! The masters know what runs have written. What else the gateway has is a page of its own, which the script embeds.

use std::collections::{BTreeMap, BTreeSet};

use lake_record::ApplicationSummary;
use lake_record::table_history::{Runs, table_histories};

use crate::pages::application::{named, state};
use crate::pages::asked::{Asked, Bad};
use crate::pages::frame::{Freshness, Page, Place};
use crate::pages::gateway::CatalogTable;
use crate::pages::gateway::catalog::{catalog_sections, column_row, found};
use crate::pages::html::Column::{Instant, Text};
use crate::pages::html::{
    Html, count, element, embedded, empty, instant, link, search as form, section, span, table, text, under,
};
use crate::pages::link::{self as to, linked_job, route};
use crate::pages::tables::{GatewayPart, exists, href};

/// The list of runs has the others.
pub const MAX_RUNS_FOUND: usize = 10;

/// What the page shows.
#[derive(Debug, Clone, Copy)]
pub struct Search<'a> {
    /// What is looked for.
    pub text: &'a str,
    /// All runs with their steps, the newest first.
    pub all: &'a Runs,
    /// The newest runs whose name or id has the text, and how many there are.
    pub runs: (&'a [ApplicationSummary], usize),
    /// Whether a gateway knows more.
    pub gateway: GatewayPart,
}

/// What is looked for, by `text`.
///
/// # Errors
/// When that is too long, or something else is asked for.
pub fn search_text(asked: &Asked) -> Result<String, Bad> {
    asked.only(&["text"])?;
    asked.text("text")
}

/// The page.
pub fn search(shown: &Search<'_>) -> Page {
    let mut body = vec![element("h1", &[], &[text("Search")]), form(route::SEARCH, "Part of a name or id", shown.text)];
    if !shown.text.is_empty() {
        let words = shown.text.to_lowercase();
        let [tables, columns] = tables_and_columns(shown.all, &words);
        let found: Html = [jobs(shown.all, &words), tables, columns, runs(shown)].into_iter().collect();
        let nothing = || {
            element(
                "section",
                &[],
                &[empty("Nothing was found among jobs and runs, and the tables that they have used.")],
            )
        };
        body.push(if found.is_empty() { nothing() } else { found });
        if shown.gateway == GatewayPart::Embedded {
            let path = to::asked(route::WAREHOUSE, &[("text", shown.text.to_owned())]);
            body.push(embedded(&path, "Search the other tables of the warehouse"));
        }
    }
    Page { freshness: Freshness::Still, ..Page::top("Search".to_owned(), Place::Search, body.into_iter().collect()) }
}

/// The tables of the gateway that no run knows, and their columns. `catalog` has those that match `words`.
pub fn warehouse(runs: &Runs, catalog: &[CatalogTable], words: &str) -> Page {
    let histories = table_histories(runs);
    let known: BTreeSet<String> =
        histories.iter().filter(|table| exists(table)).map(|table| to::dotted(table.name)).collect();
    let others = catalog.iter().filter(|table| !known.contains(&table.full_name()) && !known.contains(&table.name));
    let titles = ["Other tables and views of the warehouse", "Columns of other tables"];
    let found = catalog_sections(others, words, titles, |table| to::table(&table.full_name()));
    let body = [element("h1", &[], &[text("Tables that no run has used")]), found];
    Page::below(Place::Tables, "Warehouse", Freshness::Still, body)
}

fn jobs(all: &Runs, words: &str) -> Html {
    let mut last: BTreeMap<&str, &ApplicationSummary> = BTreeMap::new();
    for (run, _) in all.iter().filter(|(run, _)| !run.is_session()) {
        last.entry(&run.job_name).or_insert(run);
    }
    last.retain(|name, _| name.to_lowercase().contains(words));
    let row = |(name, run): (&str, &ApplicationSummary)| {
        vec![
            (Text("Job"), linked_job(name)),
            (Text("Last run"), state(run)),
            (Instant("Submitted"), instant(run.submitted_at_ms)),
        ]
    };
    found("jobs", "Jobs", last.into_iter().map(row).collect())
}

fn tables_and_columns(runs: &Runs, words: &str) -> [Html; 2] {
    let (all, mut tables, mut columns) = (table_histories(runs), Vec::new(), Vec::new());
    for table in all.iter().filter(|table| exists(table)) {
        let path = href(table, &all);
        if table.name.to_lowercase().contains(words) {
            tables.push(vec![
                (Text("Table"), link(&path, table.name)),
                (Text("Location"), span("mono wrap", table.location)),
            ]);
        }
        let known = table.last().into_iter().flat_map(|last| &last.columns);
        let matching = known.filter(|column| column.name.to_lowercase().contains(words));
        columns.extend(matching.map(|column| column_row(&column.name, &column.data_type, table.name, &path)));
    }
    [found("tables", "Tables", tables), found("columns", "Columns", columns)]
}

fn runs(shown: &Search<'_>) -> Html {
    let (runs, total) = shown.runs;
    if runs.is_empty() {
        return Html::default();
    }
    let row = |run| {
        vec![
            (Text("Run"), named(run)),
            (Text("State"), state(run)),
            (Instant("Submitted"), instant(run.submitted_at_ms)),
        ]
    };
    let all = to::asked(route::HISTORY, &[("text", shown.text.to_owned())]);
    let more = if total > runs.len() { under("more", link(&all, "All of them")) } else { Html::default() };
    section("runs", "Runs", count(total), &[table("Runs", runs.iter().map(row).collect(), ""), more])
}
