//! A PySpark program as a run of OpenLineage. Edge.

use std::collections::BTreeMap;

use chrono::Utc;
use lake_proto::Fault;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{
    Catalogue, ColumnLineage, DataSet, Event, Job, JobKind, Moment, Origin, Output, Parent, Run, Transformation, of_url,
};

/// A column that a program has written, and one that it is made of. Tables are named by their URLs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColumnEdge {
    /// The table that is written.
    pub output: String,
    /// Its column.
    pub column: String,
    /// The table or files that are read.
    pub input: String,
    /// Their column.
    pub input_column: String,
    /// What is made of it.
    pub transformation: Transformation,
}

/// A program that has begun. Without a catalogue nothing is sent.
pub struct ProgramRun<'a> {
    catalogue: &'a Catalogue,
    event: Event,
}

impl<'a> ProgramRun<'a> {
    /// Reports that the program has begun.
    pub fn start(catalogue: &'a Catalogue, name: String, parent: Option<Parent>) -> Self {
        let event = Event {
            moment: Moment::Start,
            at: Utc::now(),
            run: Run { id: Uuid::now_v7(), parent, error: None },
            job: Job { name, kind: JobKind::Pipeline, sql: None, documentation: String::new() },
            inputs: Vec::new(),
            outputs: Vec::new(),
        };
        let run = Self { catalogue, event };
        run.emit();
        run
    }

    /// Reports its end, with the URLs of all that it has read and written.
    pub fn finish(mut self, inputs: &[String], outputs: &[String], edges: &[ColumnEdge], failure: Option<&Fault>) {
        let output =
            |url: &String| Output { data_set: data_set(url), columns: columns(url, edges), ..Output::default() };
        self.event.moment = if failure.is_some() { Moment::Fail } else { Moment::Complete };
        self.event.at = Utc::now();
        self.event.run.error = failure.map(|fault| fault.message.clone());
        self.event.inputs = inputs.iter().map(|url| data_set(url)).collect();
        self.event.outputs = outputs.iter().map(output).collect();
        self.emit();
    }

    fn emit(&self) {
        if let Some(lineage) = self.catalogue.lineage() {
            lineage.emit(&self.event);
        }
    }
}

fn columns(output: &str, edges: &[ColumnEdge]) -> Vec<ColumnLineage> {
    let mut columns: BTreeMap<&String, Vec<Origin>> = BTreeMap::new();
    for edge in edges.iter().filter(|edge| edge.output == output) {
        let (data_set, column) = (of_url(&edge.input), edge.input_column.clone());
        let (origin, known) = (
            Origin { data_set, column, transformation: edge.transformation },
            columns.entry(&edge.column).or_default(),
        );
        if !known.contains(&origin) {
            known.push(origin);
        }
    }
    columns.into_iter().map(|(column, origins)| ColumnLineage { column: column.clone(), origins }).collect()
}

fn data_set(url: &str) -> DataSet {
    let alias = url.rsplit('/').next().unwrap_or_default().to_owned();
    DataSet { name: of_url(url), alias, uri: url.to_owned(), ..DataSet::default() }
}
