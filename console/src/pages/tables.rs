//! Delta tables as the steps of all applications have left them. Pure.

mod lineage;
mod one;
mod rows;

use lake_proto::quantity::bytes;
use lake_record::table_history::{Runs, TableHistory, table_histories};
use lake_record::{StepRecord, StepState};

pub use self::lineage::{Wanted as WantedLineage, lineage};
pub use self::one::{Wanted as WantedTable, table};
use crate::pages::application::holding;
use crate::pages::asked::{Asked, Bad};
use crate::pages::draw::graph::Shape;
use crate::pages::frame::{Page, Place};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Cell, Html, count, dash, element, embedded, heading, instant, link, number, optional, quantity_of_bytes, search,
    span, table as table_of, text, tiles, under,
};
use crate::pages::link::{self as to, linked_job, route};
use crate::{Part, Window};

const LIMIT: usize = 50;
const MOST: usize = 1_000;

/// Which tables or jobs are listed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    pub(super) text: String,
    pub(super) window: Window,
}

impl Wanted {
    /// As asked by `text`, `offset` and `limit`.
    ///
    /// # Errors
    /// When one of them is not valid, or something else is asked for.
    pub fn of(asked: &Asked) -> Result<Self, Bad> {
        asked.only(&["text", "offset", "limit"])?;
        Ok(Self { text: asked.text("text")?, window: Window::of(asked, LIMIT, MOST)? })
    }
}

/// Whether a page has what the gateway knows, too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GatewayPart {
    /// The script fetches it.
    Embedded,
    /// The master has no gateway.
    Absent,
}

/// The page of all tables.
pub fn tables(runs: &Runs, wanted: &Wanted, gateway: GatewayPart) -> Page {
    let all = table_histories(runs);
    let words = wanted.text.to_lowercase();
    let found = all.iter().filter(|table_history| exists(table_history) && table_history.contains(&words));
    let Part { items: rows, total } = Part::of(found, wanted.window).map(|table_history| row(table_history, &all));
    let remark = wanted.window.remark(rows.len(), total);
    let list = table_of("Tables", rows, "No table matches.");
    let kept = [("text", wanted.text.clone())];
    let turns = wanted.window.turns("Pages of the list of tables", route::TABLES, &kept, total);
    let body = [
        element("h1", &[], &[text("Tables")]),
        figures(&all),
        search(route::TABLES, "Name or location", &wanted.text),
        element("section", &[("id", "list")], &[heading("Tables", remark), list, turns]),
        match gateway {
            GatewayPart::Embedded => embedded(&to::asked(route::WAREHOUSE, &kept), "Other tables of the warehouse"),
            GatewayPart::Absent => Html::default(),
        },
    ];
    Page::top("Tables".to_owned(), Place::Tables, body.into_iter().collect())
}

fn figures(all: &[TableHistory<'_>]) -> Html {
    let sum = |figure: fn(&TableHistory<'_>) -> u64| all.iter().map(figure).fold(0, u64::saturating_add);
    let written = all.iter().filter(|table_history| is_written(table_history)).count();
    let known = all.iter().filter(|table_history| exists(table_history)).count();
    tiles(vec![
        (count(written), "tables written".to_owned()),
        (count(known - written), "tables only read".to_owned()),
        (count(sum(|table_history| table_history.last().map_or(0, |table| table.files))), "data files".to_owned()),
        (bytes(sum(|table_history| table_history.last().map_or(0, |table| table.bytes))), "in data files".to_owned()),
    ])
}

/// Whether a step has found its table, has left one, or is making it now. An export leaves no version.
const fn has_table(step: &StepRecord) -> bool {
    let is_at_work = matches!(step.state, StepState::Running | StepState::Committing);
    is_at_work || step.version.is_some() || step.version_before.is_some()
}

fn is_written(table_history: &TableHistory<'_>) -> bool {
    table_history.writes.iter().any(|write| has_table(write.step))
}

/// Failed attempts to write or read a table do not make one.
pub(super) fn exists(table_history: &TableHistory<'_>) -> bool {
    is_written(table_history) || table_history.reads.iter().any(|reading| reading.read.version.is_some())
}

/// Where the page of this table is. A name alone may stand for tables of several warehouses. `all` is in the order of names.
pub(super) fn href(table_history: &TableHistory<'_>, all: &[TableHistory<'_>]) -> String {
    let first = all.partition_point(|other| other.name < table_history.name);
    let same_name = all.iter().skip(first).take_while(|other| other.name == table_history.name).count();
    let location = if same_name > 1 { table_history.location.to_owned() } else { String::new() };
    to::asked(&to::table(table_history.name), &[("location", location)])
}

fn row(table_history: &TableHistory<'_>, all: &[TableHistory<'_>]) -> Vec<Cell> {
    let mut name = link(&href(table_history, all), table_history.name);
    name.push(&under("mono soft small wrap", text(table_history.location)));
    let last = table_history.last();
    let newest = table_history.begun().next();
    // Between its rounds, a step that keeps running is unchanged.
    let has_rounds = |step: &StepRecord| step.rounds.as_ref().is_some_and(|rounds| rounds.commits > 0);
    let committed =
        table_history.begun().find(|write| write.step.state == StepState::Committed || has_rounds(write.step));
    let [files, size] = extent(table_history);
    let outside = || if table_history.writes.is_empty() { span("soft", "written outside Lake") } else { dash() };
    vec![
        (Text("Table"), name),
        (Text("Layer"), text(Shape::of_table(table_history.name).name())),
        (Number("Version"), optional(table_history.version(), |version| text(version.to_string()))),
        (Number("Rows"), optional(last.and_then(|table| table.rows), number)),
        (Number("Files"), files),
        (Number("Size"), size),
        (Instant("Last written"), instant(committed.map_or(0, |write| write.at_ms()))),
        (Text("By job"), committed.or(newest).map_or_else(outside, |write| linked_job(&write.run.job_name))),
        (Text("Last checks"), optional(newest, |write| checks(write.step))),
        (Number("Read by steps"), number(table_history.readers().len())),
    ]
}

/// Files and their bytes. Of a table that no step has left, a reader has counted them; that may have read only what was new.
fn extent(table_history: &TableHistory<'_>) -> [Html; 2] {
    if let Some(table) = table_history.last() {
        return [number(table.files), quantity_of_bytes(table.bytes)];
    }
    let counted = table_history.reads.iter().find_map(|reading| reading.read.files.zip(reading.read.bytes));
    let Some((files, size)) = counted else { return [dash(), dash()] };
    let remark = under("soft small nowrap", text("in the last read"));
    [number(files), [quantity_of_bytes(size), remark].into_iter().collect()]
}

/// How many expectations held, and how many did not.
fn checks(step: &StepRecord) -> Html {
    let violated = step.expectations.iter().filter(|found| found.violations > 0).count();
    match (step.expectations.len(), violated) {
        (0, _) => dash(),
        (all, 0) => holding(all),
        (all, some) => span("warn", format!("✕ {some} of {all} violated")),
    }
}

#[cfg(test)]
mod tests;
