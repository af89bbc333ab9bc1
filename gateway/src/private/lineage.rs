//! A program as a run of OpenLineage, where the environment names a catalogue. Edge.

use chrono::Utc;
use lake_engine_warehouse::ProgramLineage;
use lake_proto::Fault;
use lake_telemetry::lineage::{Catalogue, DataSet, Event, Job, JobKind, Moment, Output, Run, of_url};
use uuid::Uuid;

use super::config::Config;

pub(super) struct ProgramRun {
    catalogue: Catalogue,
    event: Event,
}

impl ProgramRun {
    /// Reports that the program has begun.
    pub(super) fn start(config: &Config) -> Self {
        let event = Event {
            moment: Moment::Start,
            at: Utc::now(),
            run: Run { id: Uuid::now_v7(), parent: config.parent_run.clone(), error: None },
            job: Job { name: config.name.clone(), kind: JobKind::Pipeline, sql: None, documentation: String::new() },
            inputs: Vec::new(),
            outputs: Vec::new(),
        };
        let run = Self { catalogue: Catalogue::of_environment(), event };
        run.emit();
        run
    }

    /// Reports its end, with all that it has read and written.
    pub(super) async fn finish(mut self, lineage: &ProgramLineage, failure: Option<Fault>) {
        let output = |url: &String| Output { data_set: data_set(url), ..Output::default() };
        self.event.moment = if failure.is_some() { Moment::Fail } else { Moment::Complete };
        self.event.at = Utc::now();
        self.event.run.error = failure.map(|fault| fault.message);
        self.event.inputs = lineage.inputs.iter().map(|url| data_set(url)).collect();
        self.event.outputs = lineage.outputs().map(output).collect();
        self.emit();
        self.catalogue.close().await;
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
