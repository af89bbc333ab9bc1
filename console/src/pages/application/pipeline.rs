//! The pipeline as a graph: what is read on the left, what is made of it to the right. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_job::{Pipeline, Read, Source, SourceInput};
use lake_proto::quantity::{count, counted, noun};
use lake_record::{QueryRecord, QueryState, ReadKind, StepRecord, StepState};

use super::{Application, anchor, layers, steps};
use crate::pages::draw::graph::{Arrow, MOST_BOXES, Node, Shape, with_legend};
use crate::pages::html::{Html, duration, empty, search, section};
use crate::pages::job_text::word;
use crate::pages::link as to;
use crate::pages::state::{Marked, NONE};

/// A larger graph has one box for each layer, unless only a part of it is looked for.
const MOST_READ: usize = 40;

pub(super) fn graph_of_steps(application: &Application<'_>) -> Html {
    let record = application.record;
    let mut picture = Picture::default();
    match &record.pipeline {
        Some(pipeline) => picture.of_pipeline(pipeline, application),
        None => picture.of_steps(application),
    }
    picture.pin(&record.steps);
    let words = application.wanted.text.to_lowercase();
    let page = to::application(&record.summary.app_id);
    let mut remark = counted(record.steps.len(), "step");
    let mut body = Vec::new();
    if !words.is_empty() || record.steps.len() > steps::MOST_READ {
        body.push(search(&format!("{page}#pipeline"), "Part of a table's name", &application.wanted.text));
    }
    let (mut nodes, mut arrows) = (picture.nodes, picture.arrows);
    if !words.is_empty() {
        (nodes, arrows) = layers::near(&nodes, &arrows, &words);
    }
    if nodes.len() > if words.is_empty() { MOST_READ } else { MOST_BOXES } {
        remark.push_str(", by layer; choose a layer to see its tables");
        let of_layer = |name: &str| format!("{}#pipeline", to::asked(&page, &[("text", format!("{name}."))]));
        (nodes, arrows) = layers::folded(&nodes, &arrows, of_layer);
    } else if !words.is_empty() {
        remark = "the tables that match, with their direct inputs and outputs".to_owned();
    }
    match (nodes.is_empty(), words.is_empty()) {
        (false, _) => body.extend(with_legend("Steps and what they read", &nodes, &arrows)),
        (true, true) => body.push(empty("job.toml of this run was not kept.")),
        (true, false) => body.push(empty("No step has this in its name.")),
    }
    section("pipeline", "Pipeline", remark, &body)
}

/// Boxes by what they stand for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Source(String),
    Table(String),
}

#[derive(Default)]
struct Picture {
    nodes: Vec<Node>,
    arrows: Vec<Arrow>,
    places: BTreeMap<Key, usize>,
}

impl Picture {
    fn of_pipeline(&mut self, pipeline: &Pipeline, application: &Application<'_>) {
        let is_read = |name: &str| {
            pipeline.steps().flat_map(|table| &table.reads).any(|read| matches!(read, Read::Source(s) if s == name))
        };
        for source in pipeline.sources.iter().filter(|source| is_read(&source.name)) {
            self.add(Key::Source(source.name.clone()), source_node(&source.name, &kind_of(source)));
        }
        // Boxes keep this order where their arrows allow it.
        for name in pipeline.steps().map(|table| table.name.to_string()).collect::<BTreeSet<_>>() {
            self.add(Key::Table(name.clone()), step_node(application, &name));
        }
        for table in pipeline.steps() {
            for read in &table.reads {
                let key = match read {
                    Read::Source(name) => Key::Source(name.clone()),
                    Read::Table(name) | Read::External(name) => Key::Table(name.to_string()),
                };
                self.join(key, &table.name.to_string());
            }
        }
    }

    fn of_steps(&mut self, application: &Application<'_>) {
        let steps = &application.record.steps;
        for step in steps {
            self.add(Key::Table(step.table.clone()), step_node(application, &step.table));
        }
        for step in steps {
            for read in &step.reads {
                self.join(key_of(read.kind, &read.name), &step.table);
            }
        }
    }

    /// Says at the arrows which version was read.
    fn pin(&mut self, steps: &[StepRecord]) {
        for step in steps {
            for read in &step.reads {
                let from = self.places.get(&key_of(read.kind, &read.name));
                let to = self.places.get(&Key::Table(step.table.clone()));
                let (Some(version), Some(from), Some(to)) = (read.version, from, to) else { continue };
                let arrow = self.arrows.iter_mut().find(|arrow| arrow.from == *from && arrow.to == *to);
                if let Some(arrow) = arrow {
                    arrow.hint = format!("{} read version {version} of {}", step.table, read.name);
                }
            }
        }
    }

    fn add(&mut self, key: Key, node: Node) -> usize {
        let place = self.nodes.len();
        self.nodes.push(node);
        self.places.insert(key, place);
        place
    }

    fn join(&mut self, from: Key, table: &str) {
        let Some(to) = self.places.get(&Key::Table(table.to_owned())).copied() else { return };
        let from = match (self.places.get(&from).copied(), &from) {
            (Some(place), _) => place,
            (None, Key::Source(name)) => self.add(from.clone(), source_node(name, "source")),
            (None, Key::Table(name)) => self.add(from.clone(), outside_node(name)),
        };
        self.arrows.push(Arrow { from, to, hint: String::new() });
    }
}

fn key_of(kind: ReadKind, name: &str) -> Key {
    match kind {
        ReadKind::Source => Key::Source(name.to_owned()),
        ReadKind::Table => Key::Table(name.to_owned()),
    }
}

fn kind_of(source: &Source) -> String {
    match &source.input {
        SourceInput::Files(files) => format!("{} files", word(&files.format)),
        SourceInput::Mysql(mysql) => format!("mysql · {}", mysql.connection),
        SourceInput::Postgres(postgres) => format!("postgres · {}", postgres.connection),
        SourceInput::Kafka(kafka) => format!("kafka · {}", kafka.connection),
        SourceInput::Iceberg(_) => "iceberg table".to_owned(),
        other => other.noun().to_owned(),
    }
}

fn source_node(name: &str, kind: &str) -> Node {
    Node {
        shape: Shape::Source,
        kind: kind.to_owned(),
        name: name.to_owned(),
        lines: Vec::new(),
        href: Some("#reads".to_owned()),
        state: NONE,
        footer: None,
        is_outside: false,
    }
}

/// A table that no step of this run writes.
fn outside_node(name: &str) -> Node {
    let shape = Shape::of_table(name);
    let layer = if shape == Shape::Plain { String::new() } else { format!("{} · ", shape.name()) };
    Node {
        shape,
        kind: format!("{layer}existing table"),
        name: name.to_owned(),
        lines: Vec::new(),
        href: Some(to::table(name)),
        state: NONE,
        footer: None,
        is_outside: true,
    }
}

fn step_node(application: &Application<'_>, name: &str) -> Node {
    let record = application.record;
    let step = record.step(name);
    let shape = Shape::of_table(name);
    let mut lines = Vec::new();
    let state = step.map_or(StepState::Pending, |step| step.state.clone());
    if let Some(step) = step {
        if let Some(version) = step.version {
            lines.push(format!(
                "{} → v{version}",
                counted(step.rounds.as_ref().map_or(step.rows_out, |rounds| rounds.rows_out), "row")
            ));
        }
        let running = record.queries_of(name).filter(|query| query.state == QueryState::Running);
        let tasks = running.map(QueryRecord::tasks).fold((0, 0), |sum, more| (sum.0 + more.0, sum.1 + more.1));
        if tasks.1 > 0 {
            lines.push(format!("{} of {} {}", count(tasks.0), count(tasks.1), noun(tasks.1, "task", "tasks")));
        }
        let mut last = vec![state.name().to_lowercase().replace('_', " ")];
        if step.elapsed_ms(application.now_ms) > 0 {
            last.push(duration(step.elapsed_ms(application.now_ms)));
        }
        lines.push(last.join(" · "));
        if step.violations() > 0 {
            lines.push(counted(step.violations(), "violation"));
        }
    }
    Node {
        shape,
        kind: shape.name().to_owned(),
        name: name.to_owned(),
        lines,
        href: anchor(&record.steps, name).map(|id| format!("#{id}")),
        state: state.mark(),
        footer: None,
        is_outside: false,
    }
}
