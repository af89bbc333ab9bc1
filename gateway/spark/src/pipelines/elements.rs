//! The SQL files of a pipeline. Pure.

use lake_proto::Fault;

use super::graph::{Flow, Graph, Kind, Output, wrong};
use crate::problem::unsupported;
use crate::reader::Reader;
use crate::words::words;

const EXPECTED: &str =
    "expected CREATE MATERIALIZED VIEW, CREATE STREAMING TABLE, CREATE TEMPORARY VIEW or CREATE FLOW";

/// Adds what a file defines.
///
/// # Errors
/// `invalid-job` for what is not supported, and as [`Graph::add`].
pub(super) fn add(graph: &mut Graph, text: &str) -> Result<(), Fault> {
    let words = words(text);
    for statement in words.split(|word| word.text == ";") {
        if let (Some(first), Some(last)) = (statement.first(), statement.last()) {
            element(graph, text.get(first.start..last.end()).unwrap_or_default())?;
        }
    }
    Ok(())
}

fn element(graph: &mut Graph, text: &str) -> Result<(), Fault> {
    let mut statement = Reader::of(text);
    if !statement.take("create") {
        return Err(other(text));
    }
    if statement.take("or") {
        let _ = statement.take("refresh") || statement.take("replace");
    }
    if statement.take("flow") {
        return flow(graph, text, statement);
    }
    let kind = if statement.take("materialized") {
        statement.take("view").then_some(Kind::MaterializedView)
    } else if statement.take("streaming") {
        statement.take("table").then_some(Kind::StreamingTable)
    } else if statement.take("temporary") || statement.take("temp") {
        statement.take("view").then_some(Kind::TemporaryView)
    } else {
        None
    };
    let Some(kind) = kind else { return Err(other(text)) };
    if statement.take("if") {
        let _ = statement.take("not") && statement.take("exists");
    }
    let name = statement.name().ok_or_else(|| other(text))?;
    let name = graph.name_of(&name)?;
    let output = described(&mut statement, kind).ok_or_else(|| {
        let found = statement.tokens.get(statement.at).map_or("its end", |word| word.text);
        let instead = "COMMENT, PARTITIONED BY, CLUSTER BY and TBLPROPERTIES may stand before AS and the query";
        unsupported(&format!("'{found}' after the name of '{name}'"), instead)
    })?;
    graph.add(name.clone(), output)?;
    // A streaming table may have its queries elsewhere.
    if let Some(query) = rest(text, &statement) {
        graph.fill(name, Flow::Text(query.to_owned()));
    }
    Ok(())
}

/// What stands between the name and the query; `None` for what is not known, where the reader then is.
fn described(statement: &mut Reader<'_>, kind: Kind) -> Option<Output> {
    let mut output = Output::new(kind);
    while !statement.is_at_end() && !statement.take("as") {
        let begin = statement.at;
        let is_known = if statement.take("comment") {
            output.comment = statement.text();
            output.comment.is_some()
        } else if statement.take("partitioned") {
            statement.take("by") && list(statement, &mut output.partition_by)
        } else if statement.take("cluster") {
            statement.take("by") && list(statement, &mut output.cluster_by)
        } else if statement.take("tblproperties") {
            properties(statement, &mut output)
        } else {
            statement.take("using") && statement.part().map(|format| output.set_format(&format)).is_some()
        };
        if !is_known {
            statement.at = begin;
            return None;
        }
    }
    Some(output)
}

/// `(a, b)`
fn list(statement: &mut Reader<'_>, found: &mut Vec<String>) -> bool {
    if !statement.take("(") {
        return false;
    }
    while let Some(column) = statement.part() {
        found.push(column);
        if !statement.take(",") {
            break;
        }
    }
    statement.take(")")
}

/// `('team' = 'sales', delta.appendOnly = true)`
fn properties(statement: &mut Reader<'_>, output: &mut Output) -> bool {
    if !statement.take("(") {
        return false;
    }
    while let Some(key) = statement.text().or_else(|| statement.name().map(|parts| parts.join("."))) {
        statement.take("=");
        let Some(value) = statement.text().or_else(|| statement.part()) else { return false };
        output.properties.insert(key, value);
        if !statement.take(",") {
            break;
        }
    }
    statement.take(")")
}

/// `CREATE FLOW f AS INSERT INTO t BY NAME SELECT …`
fn flow(graph: &mut Graph, text: &str, mut statement: Reader<'_>) -> Result<(), Fault> {
    let name = statement.name().ok_or_else(|| other(text))?.join(".");
    if statement.take("comment") {
        let _ = statement.text();
    }
    let is_insert = statement.take("as") && statement.take("insert") && statement.take("into");
    if !is_insert || statement.take("once") {
        let instead = "write CREATE FLOW … AS INSERT INTO … BY NAME SELECT …";
        return Err(unsupported(&format!("the flow '{name}' of a pipeline"), instead));
    }
    let target = statement.name().ok_or_else(|| other(text))?;
    if statement.take("by") {
        let _ = statement.take("name");
    }
    let query = rest(text, &statement).ok_or_else(|| other(text))?;
    graph.fill(graph.name_of(&target)?, Flow::Text(query.to_owned()));
    Ok(())
}

/// The text from the next word on.
fn rest<'a>(text: &'a str, statement: &Reader<'_>) -> Option<&'a str> {
    text.get(statement.tokens.get(statement.at)?.start..)
}

fn other(text: &str) -> Fault {
    let begin: Vec<&str> = text.split_whitespace().take(5).collect();
    wrong(format!("{EXPECTED}, found '{} …'", begin.join(" ")))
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
