//! A PySpark program as a run of OpenLineage. Edge.

use chrono::Utc;
use lake_proto::Fault;
use uuid::Uuid;

use super::{Catalogue, DataSet, Event, Job, JobKind, Moment, Output, Parent, Run, of_url};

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
    pub fn finish(mut self, inputs: &[String], outputs: &[String], failure: Option<&Fault>) {
        let output = |url: &String| Output { data_set: data_set(url), ..Output::default() };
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

fn data_set(url: &str) -> DataSet {
    let alias = url.rsplit('/').next().unwrap_or_default().to_owned();
    DataSet { name: of_url(url), alias, uri: url.to_owned(), ..DataSet::default() }
}
