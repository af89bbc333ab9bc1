//! `:name` in the SQL of a job: the value of a parameter, as a constant of its type. Pure.
//!
//! A marker is where the parser expects a value, so the same characters in a string, a comment or a path stay as they are.

use std::ops::Range;

use lake_job::ParamType;
use lake_syntax::{Expr, NodeId, Parser, Tree, parse_expression, parse_query};

use super::Params;
use crate::document::text::Text;
use crate::document::{Node, Value};

/// The keys that have SQL. An endpoint gets its values from each request.
const KEYS: [(&str, Syntax); 9] = [
    ("table.sql", Syntax::Query),
    ("table.replace_where", Syntax::Condition),
    ("table.delete_when", Syntax::Condition),
    ("table.expect.check", Syntax::Condition),
    ("program.table.expect.check", Syntax::Condition),
    ("export.sql", Syntax::Query),
    ("model.sql", Syntax::Query),
    ("source.query", Syntax::Postgres),
    ("mysql.source.query", Syntax::Mysql),
];

/// What a text is written in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    Query,
    Condition,
    Postgres,
    Mysql,
}

/// Binds the markers in all SQL of a job.
pub(crate) fn bind_job(root: &mut Node, params: &Params) {
    let connections = root.get("connection").cloned();
    bind_all(root, "", params, connections.as_ref());
}

/// `key` is the path of `node`.
fn bind_all(node: &mut Node, key: &str, params: &Params, connections: Option<&Node>) {
    let is_mysql = |source: &Node| {
        Some(connections?.get(&source.get("connection")?.text()?.text)?.get("kind")?.text()?.text == "mysql")
    };
    let is_mysql_source = key == "source" && is_mysql(node) == Some(true);
    match &mut node.value {
        Value::Text(text) => {
            let syntax = KEYS.iter().find(|(known, _)| *known == key);
            if let Some(bound) = syntax.and_then(|(_, syntax)| bind(text, *syntax, params)) {
                *text = bound;
            }
        }
        Value::List(items) => items.iter_mut().for_each(|item| bind_all(item, key, params, connections)),
        Value::Table(entries) => {
            for entry in entries {
                let path = if key.is_empty() { entry.key.clone() } else { format!("{key}.{}", entry.key) };
                let path = if is_mysql_source { format!("mysql.{path}") } else { path };
                bind_all(&mut entry.node, &path, params, connections);
            }
        }
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) => {}
    }
}

/// The text with constants in place of its markers; `None` when it has none, or does not parse.
pub(crate) fn bind(text: &Text, syntax: Syntax, params: &Params) -> Option<Text> {
    let sql = text.text.as_str();
    if !params.types.keys().any(|name| sql.contains(&format!(":{name}"))) {
        return None;
    }
    let markers = match syntax {
        Syntax::Query => parse_query(sql).ok().map(|query| markers(&query.tree, query.root.into()))?,
        Syntax::Condition => parse_expression(sql).ok().map(|check| markers(&check.tree, check.root.into()))?,
        Syntax::Postgres => server_markers(Parser::postgres(sql)),
        // MySQL quotes strings and names as Spark does.
        Syntax::Mysql => server_markers(Parser::new(sql)),
    };
    let bound = |marker: Range<usize>| {
        let name = sql.get(marker.clone())?.strip_prefix(':')?;
        Some((marker, constant(*params.types.get(name)?, params.values.get(name)?.as_deref()?, syntax)))
    };
    let pieces: Vec<(Range<usize>, String)> = markers.into_iter().filter_map(bound).collect();
    (!pieces.is_empty()).then(|| text.replaced(&pieces))
}

/// In the order of the text.
fn markers(tree: &Tree, root: NodeId) -> Vec<Range<usize>> {
    let is_marker = |node: &NodeId| matches!(node, NodeId::Expr(id) if matches!(tree[*id], Expr::Parameter(_)));
    let spans = tree.descendants(root).into_iter().filter(is_marker).filter_map(|node| tree.span(node));
    let mut markers: Vec<Range<usize>> = spans.map(|span| span.start.offset..span.end.offset).collect();
    markers.sort_by_key(|marker| marker.start);
    markers.dedup();
    markers
}

/// Only the server parses this SQL. A colon is its own in the slice of an array, and behind the key of a JSON object.
fn server_markers(mut parser: Parser<'_>) -> Vec<Range<usize>> {
    let mut markers = Vec::new();
    let (mut brackets, mut before) = (0_usize, "");
    while !parser.is_at_end() {
        let (start, token) = (parser.position().offset, parser.advance());
        match token {
            "[" => brackets += 1,
            "]" => brackets = brackets.saturating_sub(1),
            ":" if brackets == 0 && !before.ends_with('\'') => markers.push(start..start + 1 + parser.advance().len()),
            _ => {}
        }
        before = token;
    }
    markers
}

/// `value` is in the one spelling of its type. The space before a keyword keeps it apart from a word before the colon.
fn constant(kind: ParamType, value: &str, syntax: Syntax) -> String {
    let is_postgres = syntax == Syntax::Postgres;
    match kind {
        // Digits mean the same under every sql_mode.
        ParamType::String if syntax == Syntax::Mysql && !value.is_empty() => {
            format!(" _utf8mb4 0x{} ", value.bytes().map(|byte| format!("{byte:02x}")).collect::<String>())
        }
        ParamType::Int if syntax == Syntax::Mysql => format!(" {value} "),
        ParamType::Float if syntax == Syntax::Mysql => format!("({value} + 0e0)"),
        ParamType::String if is_postgres => format!(" E'{}'", value.replace('\\', r"\\").replace('\'', "''")),
        ParamType::String => format!("'{}'", value.replace('\\', r"\\").replace('\'', r"\'")),
        // A bare number in ORDER BY or GROUP BY would be a position. LIMIT and date_add take no BIGINT.
        ParamType::Int if value.parse::<i32>().is_ok() => format!(" CAST({value} AS INT)"),
        ParamType::Int => format!(" CAST({value} AS BIGINT)"),
        ParamType::Float if is_postgres => format!("('{value}'::float8)"),
        ParamType::Float => format!("({value}D)"),
        ParamType::Date => format!(" DATE '{value}'"),
        ParamType::Bool => format!(" {value}"),
    }
}
