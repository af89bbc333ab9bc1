//! What a program has said of its pipeline: tables and views, and the queries that fill them. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use lake_engine_iceberg::properties::UNIVERSAL_FORMAT;
use lake_job::TableName;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::OutputType;
use lake_spark_proto::pipeline_command::define_output::{Details, TableDetails};
use lake_spark_proto::pipeline_command::{DefineFlow, DefineOutput, define_flow};
use lake_syntax::split_name;

use super::auto_cdc::AutoCdc;
use crate::iceberg::FORMAT;
use crate::names::table;
use crate::problem::unsupported;

/// What a table or view of a pipeline is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Each run makes all of its rows.
    MaterializedView,
    /// Each run adds what is new.
    StreamingTable,
    /// Other queries read it, and it keeps no rows.
    TemporaryView,
}

/// A table or view of a pipeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Output {
    pub(super) kind: Kind,
    pub(super) comment: Option<String>,
    pub(super) partition_by: Vec<String>,
    pub(super) cluster_by: Vec<String>,
    pub(super) properties: BTreeMap<String, String>,
}

impl Output {
    /// One of which nothing else is said.
    pub(super) fn new(kind: Kind) -> Self {
        let (partition_by, cluster_by, properties) = (Vec::new(), Vec::new(), BTreeMap::new());
        Self { kind, comment: None, partition_by, cluster_by, properties }
    }

    /// Every format gives a Delta table, and `iceberg` adds its metadata.
    pub(super) fn set_format(&mut self, format: &str) {
        if format.eq_ignore_ascii_case(FORMAT) {
            self.properties.insert(UNIVERSAL_FORMAT.to_owned(), FORMAT.to_owned());
        }
    }
}

/// A query that fills a table, or is a view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Flow {
    /// The relation of a data frame.
    Frame(Bytes),
    /// The same, whose streams give all rows that they have had.
    Whole(Bytes),
    Text(String),
    /// `create_auto_cdc_flow`
    Changes(Box<AutoCdc>),
}

/// A pipeline as far as its program has described it.
#[derive(Debug, Clone)]
pub(crate) struct Graph {
    pub(super) id: String,
    /// That of names without one.
    schema: String,
    pub(super) outputs: BTreeMap<TableName, Output>,
    flows: Vec<(TableName, Flow)>,
    /// Whether its catalogue is one of Iceberg.
    pub(super) makes_iceberg: bool,
    /// Catalogues whose tables are not those of the warehouse, in lower case.
    pub(super) foreign_catalogs: Vec<String>,
}

impl Graph {
    pub(super) fn new(schema: &str) -> Self {
        let id = uuid::Uuid::new_v4().to_string();
        Self {
            id,
            schema: schema.to_lowercase(),
            outputs: BTreeMap::new(),
            flows: Vec::new(),
            makes_iceberg: false,
            foreign_catalogs: Vec::new(),
        }
    }

    /// The table that these parts of a name mean.
    ///
    /// # Errors
    /// As [`Self::check_catalog`].
    pub(super) fn name_of(&self, parts: &[String]) -> Result<TableName, Fault> {
        if let [catalog, _, _, ..] = parts {
            self.check_catalog(catalog)?;
        }
        Ok(table(parts, &self.schema))
    }

    /// The same for a name as a program writes it.
    ///
    /// # Errors
    /// `invalid-job` for what is no name.
    pub(super) fn named(&self, text: &str) -> Result<TableName, Fault> {
        let parts = split_name(text).ok_or_else(|| wrong(format!("'{text}' is no name of a table")))?;
        self.name_of(&parts)
    }

    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for a catalogue whose tables the pipeline would write elsewhere.
    pub(super) fn check_catalog(&self, catalog: &str) -> Result<(), Fault> {
        if self.foreign_catalogs.contains(&catalog.to_lowercase()) {
            let remedy = "a pipeline reads and writes the warehouse: name spark_catalog, or a default catalog of the type hadoop";
            return Err(unsupported(&format!("a pipeline in the catalog {catalog}"), remedy));
        }
        Ok(())
    }

    /// The queries that fill a table, or the one that is a view.
    pub(super) fn flows_into(&self, name: &TableName) -> impl Iterator<Item = &Flow> {
        self.flows.iter().filter(move |(target, _)| target == name).map(|(_, flow)| flow)
    }

    /// What a query fills although nothing defines it.
    pub(super) fn unknown_target(&self) -> Option<&TableName> {
        self.flows.iter().map(|(target, _)| target).find(|target| !self.outputs.contains_key(*target))
    }

    /// # Errors
    /// `invalid-job` when there is one of this name.
    pub(super) fn add(&mut self, name: TableName, mut output: Output) -> Result<(), Fault> {
        if self.makes_iceberg {
            output.set_format(FORMAT);
        }
        if self.outputs.contains_key(&name) {
            return Err(wrong(format!("two tables or views of the pipeline have the name '{name}': rename one")));
        }
        self.outputs.insert(name, output);
        Ok(())
    }

    pub(super) fn fill(&mut self, target: TableName, flow: Flow) {
        self.flows.push((target, flow));
    }

    /// `@dp.table`, `@dp.materialized_view` and their like
    ///
    /// # Errors
    /// `invalid-job` for what is not supported, and as [`Self::add`].
    pub(super) fn define(&mut self, asked: DefineOutput) -> Result<(), Fault> {
        let name = self.named(&asked.output_name.unwrap_or_default())?;
        let kind = match OutputType::try_from(asked.output_type.unwrap_or_default()) {
            Ok(OutputType::MaterializedView) => Kind::MaterializedView,
            Ok(OutputType::Table) => Kind::StreamingTable,
            Ok(OutputType::TemporaryView) => Kind::TemporaryView,
            Ok(OutputType::Sink) => {
                return Err(unsupported("a sink of a pipeline", "an [[export]] of a job sends rows elsewhere"));
            }
            Ok(OutputType::Unspecified) | Err(_) => {
                return Err(unsupported(&format!("what '{name}' of the pipeline is"), "make it a table or a view"));
            }
        };
        let mut output = Output { comment: asked.comment, ..Output::new(kind) };
        if let Some(Details::TableDetails(details)) = asked.details {
            let TableDetails { table_properties, partition_cols, clustering_columns, schema, format, .. } = details;
            if schema.is_some() {
                let what = format!("the schema of '{name}' in a pipeline");
                return Err(unsupported(&what, "leave it out, because the query has the columns: cast them there"));
            }
            output.partition_by = partition_cols;
            output.cluster_by = clustering_columns;
            output.properties = table_properties.into_iter().collect();
            output.set_format(&format.unwrap_or_default());
        }
        self.add(name, output)
    }

    /// The query behind `@dp.table`, `@dp.append_flow` and their like
    ///
    /// # Errors
    /// `invalid-job` for what is not supported.
    pub(super) fn flow(&mut self, asked: DefineFlow) -> Result<(), Fault> {
        let target = self.named(&asked.target_dataset_name.unwrap_or_default())?;
        if asked.once == Some(true) {
            let what = format!("a flow into '{target}' that runs once");
            return Err(unsupported(&what, "insert its rows with spark.sql(\"INSERT INTO …\"), beside the pipeline"));
        }
        let flow = match asked.details {
            Some(define_flow::Details::RelationFlowDetails(details)) => {
                Flow::Frame(details.relation.unwrap_or_default())
            }
            Some(define_flow::Details::AutoCdcFlowDetails(details)) => {
                let changes =
                    AutoCdc::parse(details).map_err(|fault| fault.within(format!("the flow into '{target}'")));
                Flow::Changes(Box::new(changes?))
            }
            _ => return Err(unsupported(&format!("this kind of flow into '{target}'"), "use append_flow")),
        };
        self.fill(target, flow);
        Ok(())
    }
}

pub(super) fn wrong(message: String) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "spark-pipeline", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_in_the_schema_of_the_pipeline_unless_they_say_another() {
        let graph = Graph::new("Gold");
        for (text, expected) in [("Sales", "gold.sales"), ("silver.t", "silver.t"), ("spark_catalog.default.t", "t")] {
            assert_eq!(graph.named(text).unwrap().to_string(), expected);
        }
        assert_eq!(graph.named("a b").unwrap_err().code, "spark-pipeline");
    }

    #[test]
    fn a_name_is_there_once_and_what_is_not_supported_is_refused() {
        let mut graph = Graph::new("default");
        let asked = |name: &str, kind: OutputType| DefineOutput {
            output_name: Some(name.to_owned()),
            output_type: Some(kind.into()),
            ..DefineOutput::default()
        };
        graph.define(asked("t", OutputType::Table)).unwrap();
        assert!(graph.define(asked("T", OutputType::MaterializedView)).unwrap_err().message.contains("'t'"));
        assert_eq!(graph.define(asked("s", OutputType::Sink)).unwrap_err().code, "spark-unsupported");
        let flow = DefineFlow { target_dataset_name: Some("t".to_owned()), ..DefineFlow::default() };
        assert!(graph.flow(flow).unwrap_err().message.contains("this kind of flow"));
    }
}
