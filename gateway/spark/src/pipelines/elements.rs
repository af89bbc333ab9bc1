//! The SQL files of a pipeline. Pure.

use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_syntax::{DatasetClauses, DatasetKind, ParseError, PipelineStatement, parse_pipeline};

use super::graph::{Flow, Graph, Kind, Output, wrong};

/// Adds what a file defines.
///
/// # Errors
/// `invalid-job` for what is not supported, and as [`Graph::add`].
pub(super) fn add(graph: &mut Graph, text: &str) -> Result<(), Fault> {
    let statements = parse_pipeline(text).map_err(|error| match error.condition {
        ParseError::REFUSED => Fault::new(ErrorClass::InvalidJob, ErrorCode::SparkUnsupported, error.message),
        _ => wrong(error.message),
    })?;
    for statement in statements {
        match statement {
            PipelineStatement::Flow { target, query } => graph.fill(graph.name_of(&target)?, Flow::Text(query)),
            PipelineStatement::Dataset { kind, name, clauses, query } => {
                let name = graph.name_of(&name)?;
                graph.add(name.clone(), output(kind, clauses))?;
                // A streaming table may have its queries elsewhere.
                if let Some(query) = query {
                    graph.fill(name, Flow::Text(query));
                }
            }
        }
    }
    Ok(())
}

fn output(
    kind: DatasetKind,
    DatasetClauses { format, comment, partition_by, cluster_by, properties }: DatasetClauses,
) -> Output {
    let kind = match kind {
        DatasetKind::MaterializedView => Kind::MaterializedView,
        DatasetKind::StreamingTable => Kind::StreamingTable,
        DatasetKind::TemporaryView => Kind::TemporaryView,
    };
    let mut output = Output { comment, partition_by, cluster_by, properties, ..Output::new(kind) };
    if let Some(format) = format {
        output.set_format(&format);
    }
    output
}

#[cfg(test)]
mod tests {
    use lake_job::TableName;

    use super::*;

    fn graph(text: &str) -> Result<Graph, Fault> {
        let mut graph = Graph::new("default");
        add(&mut graph, text).map(|()| graph)
    }

    fn name(schema: &str, table: &str) -> TableName {
        TableName { schema: schema.to_owned(), table: table.to_owned() }
    }

    #[test]
    fn a_file_defines_tables_views_and_flows() {
        let graph = graph(
            "-- all of it\nCREATE MATERIALIZED VIEW gold.totals COMMENT 'all; of it' PARTITIONED BY (day, `a b`)\n\
             TBLPROPERTIES ('team' = 'sales', delta.appendOnly = false) AS\nSELECT ';' AS a -- last\n;\n\
             create or refresh streaming table if not exists t;;\n\
             CREATE FLOW f AS INSERT INTO t BY NAME SELECT * FROM STREAM s;\nCREATE TEMP VIEW v AS (SELECT 1 AS a)",
        )
        .unwrap();
        let totals = &graph.outputs[&name("gold", "totals")];
        assert_eq!(
            (totals.kind, totals.partition_by.as_slice()),
            (Kind::MaterializedView, &["day".into(), "a b".into()][..])
        );
        assert_eq!(
            (totals.properties["delta.appendOnly"].as_str(), totals.comment.as_deref()),
            ("false", Some("all; of it"))
        );
        let kinds: Vec<Kind> = graph.outputs.values().map(|output| output.kind).collect();
        assert_eq!(kinds, [Kind::StreamingTable, Kind::TemporaryView, Kind::MaterializedView]);
        for (name, expected) in [
            (name("gold", "totals"), "SELECT ';' AS a"),
            (name("", "t"), "SELECT * FROM STREAM s"),
            (name("", "v"), "(SELECT 1 AS a)"),
        ] {
            let flows: Vec<&Flow> = graph.flows_into(&name).collect();
            assert_eq!(flows, [&Flow::Text(expected.to_owned())]);
        }
    }

    #[test]
    fn using_iceberg_asks_for_its_metadata() {
        for (format, expected) in [("Iceberg", Some("iceberg")), ("delta", None)] {
            let graph = graph(&format!("CREATE STREAMING TABLE t USING {format}")).unwrap();
            let found = graph.outputs[&name("", "t")].properties.get("delta.universalFormat.enabledFormats");
            assert_eq!(found.map(String::as_str), expected);
        }
    }

    #[test]
    fn a_table_of_another_catalogue_is_refused() {
        for text in ["CREATE STREAMING TABLE rest.db.t", "CREATE FLOW f AS INSERT INTO REST.db.t BY NAME SELECT 1"] {
            let mut graph = Graph::new("default");
            graph.foreign_catalogs.push("rest".to_owned());
            assert_eq!(add(&mut graph, text).unwrap_err().code, "spark-unsupported", "{text}");
        }
    }

    #[test]
    fn what_is_not_known_is_named() {
        for (text, words) in [
            ("SELECT 1", "expected CREATE MATERIALIZED VIEW"),
            ("CREATE TABLE t AS SELECT 1", "found 'CREATE TABLE t AS SELECT …'"),
            ("CREATE MATERIALIZED VIEW t (a INT) AS SELECT 1", "'(' after the name of 't'"),
            ("CREATE MATERIALIZED VIEW t PARTITIONED (a) AS SELECT 1", "'PARTITIONED' after"),
            ("CREATE FLOW f AS AUTO CDC INTO t FROM STREAM s KEYS (id)", "the flow 'f'"),
        ] {
            let fault = graph(text).unwrap_err();
            assert!(fault.message.contains(words), "{text}: {fault}");
        }
    }
}
