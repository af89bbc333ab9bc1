//! Which table is made of which, across all jobs. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_record::table_history::{Runs, TableHistory, TableNames, without_slash};
use lake_record::{ApplicationSummary, ReadKind, StepRecord, StepState};

use super::has_table;
use crate::pages::asked::{Asked, Bad};
use crate::pages::draw::graph::{Arrow, MOST_BOXES, Node, Shape, with_legend};
use crate::pages::frame::{Page, Place};
use crate::pages::html::{Html, element, empty, heading, search, section, text};
use crate::pages::link::{self as to, route};
use crate::pages::state::{Marked, NONE};

/// Which part of the lineage is asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    /// Name or location of a table or source.
    table: String,
    text: String,
}

impl Wanted {
    /// As asked by `table`, a whole name or location, or `text`, a part of a name.
    ///
    /// # Errors
    /// When one of them is not valid, or something else is asked for.
    pub fn of(asked: &Asked) -> Result<Self, Bad> {
        asked.only(&["table", "text"])?;
        Ok(Self { table: asked.text("table")?, text: asked.text("text")? })
    }

    /// The table that is asked for; empty = none.
    pub fn table(&self) -> &str {
        &self.table
    }
}

/// What is made or read: a table or a source, at a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Thing<'a> {
    is_table: bool,
    name: &'a str,
    location: &'a str,
}

/// Who makes what of what, as the newest run of each job has done it.
#[derive(Default)]
struct Web<'a> {
    /// Jobs and the last state by what they make.
    things: BTreeMap<Thing<'a>, (BTreeSet<&'a str>, Option<&'a StepState>)>,
    /// The job that does it, by what is read and what is made of it.
    arrows: BTreeMap<(Thing<'a>, Thing<'a>), &'a str>,
}

impl<'a> Web<'a> {
    fn of(runs: &'a Runs) -> Self {
        let mut web = Self::default();
        let mut seen: BTreeSet<(&str, Thing<'_>)> = BTreeSet::new();
        let all = without_repeats(runs);
        let written: BTreeSet<Thing<'_>> =
            all.iter().map(|(_, step)| *step).filter(|step| has_table(step)).map(table_of).collect();
        let names = TableNames::new(written.iter().map(|table| (table.name, table.location)));
        let by_name = |thing: Thing<'a>| {
            let name = names.for_path(thing.name, thing.location).filter(|_| thing.is_table);
            Thing { name: name.unwrap_or(thing.name), ..thing }
        };
        for (run, step) in all.into_iter().filter(|(_, step)| step.has_begun()) {
            let made = by_name(table_of(step));
            // Runs come with the newest first: an older one shows what is no longer so.
            if !written.contains(&made) || !seen.insert((&run.job_name, made)) {
                continue;
            }
            let entry = web.things.entry(made).or_default();
            entry.0.insert(&run.job_name);
            entry.1 = entry.1.or(Some(&step.state));
            for read in &step.reads {
                let location = without_slash(&read.location);
                let thing = by_name(Thing { is_table: read.kind == ReadKind::Table, name: &read.name, location });
                web.things.entry(thing).or_default();
                web.arrows.entry((thing, made)).or_insert(&run.job_name);
            }
        }
        web
    }

    /// Only these, and what they are made of or make.
    fn near(&mut self, is_wanted: impl Fn(&Thing<'_>) -> bool) {
        let mut kept: BTreeSet<Thing<'_>> = self.things.keys().copied().filter(|thing| is_wanted(thing)).collect();
        for (from, to) in self.arrows.keys() {
            if is_wanted(from) || is_wanted(to) {
                kept.extend([*from, *to]);
            }
        }
        self.things.retain(|thing, _| kept.contains(thing));
        self.arrows.retain(|(from, to), _| kept.contains(from) && kept.contains(to));
    }

    fn drawn(&self, label: &str) -> Vec<Html> {
        if self.things.len() > MOST_BOXES {
            return vec![empty("There are too many tables for one picture. Search for one of them.")];
        }
        if self.things.is_empty() {
            return vec![empty("No table matches.")];
        }
        let places: BTreeMap<Thing<'_>, usize> =
            self.things.keys().enumerate().map(|(place, thing)| (*thing, place)).collect();
        let nodes: Vec<Node> = self.things.iter().map(|(thing, (jobs, state))| node(thing, jobs, *state)).collect();
        let mut arrows = Vec::new();
        for ((from, to), job) in &self.arrows {
            if let (Some(from), Some(to)) = (places.get(from), places.get(to)) {
                arrows.push(Arrow { from: *from, to: *to, hint: format!("by job {job}") });
            }
        }
        with_legend(label, &nodes, &arrows)
    }
}

fn table_of(step: &StepRecord) -> Thing<'_> {
    Thing { is_table: true, name: &step.table, location: without_slash(&step.location) }
}

fn node(thing: &Thing<'_>, jobs: &BTreeSet<&str>, state: Option<&StepState>) -> Node {
    if !thing.is_table {
        return Node {
            shape: Shape::Source,
            kind: "source".to_owned(),
            name: thing.name.to_owned(),
            lines: vec![end_of(thing.location)],
            href: Some(to::asked(route::LINEAGE, &[("table", thing.name.to_owned())])),
            state: NONE,
            footer: None,
            is_outside: false,
        };
    }
    let shape = Shape::of_table(thing.name);
    let footer = match jobs.iter().copied().collect::<Vec<_>>().as_slice() {
        [] => None,
        [job] => Some((format!("job {job}"), to::job(job))),
        [job, others @ ..] => Some((format!("jobs {job} and {} more", others.len()), to::job(job))),
    };
    Node {
        shape,
        kind: shape.name().to_owned(),
        name: thing.name.to_owned(),
        lines: if jobs.is_empty() { vec!["written outside Lake".to_owned()] } else { Vec::new() },
        href: Some(to::asked(&to::table(thing.name), &[("location", thing.location.to_owned())])),
        state: state.map_or(NONE, Marked::mark),
        footer,
        is_outside: jobs.is_empty(),
    }
}

/// The steps of all runs, without most of those that the newest run of their job has done, too: they are nearly all, and tell nothing.
fn without_repeats(runs: &Runs) -> Vec<(&ApplicationSummary, &StepRecord)> {
    let (mut newest, mut kept) = (BTreeMap::<&str, &[StepRecord]>::new(), Vec::new());
    for (run, steps) in runs {
        let later = newest.get(run.job_name.as_str()).copied().unwrap_or_default();
        for (index, step) in steps.iter().enumerate() {
            let is_same =
                |later: &StepRecord| later.has_begun() && has_table(later) && table_of(later) == table_of(step);
            if !later.get(index).is_some_and(is_same) {
                kept.push((run.as_ref(), step));
            }
        }
        newest.entry(&run.job_name).or_insert(steps);
    }
    kept
}

/// What tells places apart is at their end.
fn end_of(location: &str) -> String {
    const MOST: usize = 30;
    let letters = location.chars().count();
    if letters <= MOST {
        return location.to_owned();
    }
    let end: String = location.chars().skip(letters - MOST + 1).collect();
    format!("…{end}")
}

/// The page of all of it; `None` when a table is asked for that no step has read or written.
pub fn lineage(runs: &Runs, wanted: &Wanted) -> Option<Page> {
    let mut web = Web::of(runs);
    let words = wanted.text.to_lowercase();
    if !wanted.table.is_empty() {
        let location = without_slash(&wanted.table);
        let is_asked = |thing: &Thing<'_>| thing.name == wanted.table || thing.location == location;
        if !web.things.keys().any(is_asked) {
            return None;
        }
        web.near(is_asked);
    }
    if !words.is_empty() {
        web.near(|thing| thing.name.to_lowercase().contains(&words));
    }
    let remark = match words.is_empty() && wanted.table.is_empty() {
        true => "by the last run of each job",
        false => "the tables that match, with their direct inputs and outputs",
    };
    let mut parts = vec![heading("Tables and what they are made of", remark)];
    parts.extend(web.drawn("Lineage across jobs"));
    let searched = if wanted.text.is_empty() { &wanted.table } else { &wanted.text };
    let body = [
        element("h1", &[], &[text("Lineage")]),
        search(route::LINEAGE, "Name of a table or source", searched),
        element("section", &[("id", "lineage")], &parts),
    ];
    Some(Page::top("Lineage".to_owned(), Place::Lineage, body.into_iter().collect()))
}

/// One table with what it is made of and what is made of it.
pub(super) fn around(runs: &Runs, table_history: &TableHistory<'_>) -> Html {
    let mut web = Web::of(runs);
    web.near(|thing| thing.is_table && thing.name == table_history.name && thing.location == table_history.location);
    section("lineage", "Lineage", "direct inputs and outputs", &web.drawn("Lineage of this table"))
}
