//! Queries and conditions in Spark's SQL, and what they read. Pure.

use std::ops::ControlFlow;

use lake_job::{ASK_MODELS, AsOf, Code, TIME_RULE};
use lake_syntax::{DataType, Expr, Expression, Literal, NodeId, ParseError, Plan, Query, TableVersion, Tree};
use sqlparser::parser::ParserError;
use sqlparser::tokenizer::Location;

use super::models::{model_table, unnamed_model};
use super::reads::Reads;
use super::{Problem, QUERY_IN_CONDITION, Reference, not_sql, statement};

/// The one query in `text`, in the language of Spark.
///
/// # Errors
/// What is wrong with the text, with its place.
pub fn spark_query(text: &str) -> Result<Query, ParserError> {
    let query = lake_syntax::parse_query(text).map_err(parser_error)?;
    reads(&query, text).map_err(Problem::into_error)?;
    Ok(query)
}

/// The expression over the columns of one row in `text`, in the language of Spark. It has no alias and no subquery.
///
/// # Errors
/// What is wrong with the text, with its place.
pub fn spark_expression(text: &str) -> Result<Expression, ParserError> {
    expression(text).map_err(Problem::into_error)
}

/// The error as one that DataFusion carries, with its place.
pub fn parser_error(error: ParseError) -> ParserError {
    let ParseError { message, position, condition } = error;
    not_sql(format!("{message} [{condition}]"), Location::new(position.line, position.column)).into_error()
}

/// The version that a query asks for; `None` for a time that is computed, and for an invalid time or name.
pub fn as_of(tree: &Tree, version: &TableVersion) -> Option<AsOf> {
    match version {
        TableVersion::Version(number) => i64::try_from(*number).ok().map(AsOf::Version),
        TableVersion::Pin(name) => name.parse().ok().map(AsOf::Pin),
        TableVersion::Timestamp(time) => match &tree[*time] {
            Expr::Literal(Literal::String(value) | Literal::Typed { value, .. }) => AsOf::time(value),
            // PostgreSQL's `TIMESTAMP '…'` is a cast.
            Expr::Cast { value, data_type: DataType::Named(named), .. } => match (&tree[*value], named.name.as_str()) {
                (Expr::Literal(Literal::String(value)), "date" | "timestamp" | "timestamptz") => AsOf::time(value),
                _ => None,
            },
            Expr::Literal(Literal::Timestamp(micros)) => Some(AsOf::Instant(*micros)),
            Expr::Literal(Literal::TimestampNtz(micros)) => Some(AsOf::Time(*micros)),
            _ => None,
        },
    }
}

impl From<ParseError> for Problem {
    fn from(ParseError { message, position, condition }: ParseError) -> Self {
        let is_statement = matches!(condition, ParseError::MISPLACED | ParseError::EMPTY);
        let position = (condition != ParseError::EMPTY).then_some((position.line, position.column));
        Self { code: if is_statement { Code::SqlStatement } else { Code::SqlSyntax }, message, position }
    }
}

pub(crate) fn expression(text: &str) -> Result<Expression, Problem> {
    let mut parser = lake_syntax::Parser::new(text);
    if parser.is_at_end() {
        return Err(not_sql("expected a condition, found none", Location::empty()));
    }
    let root = parser.condition()?;
    let (position, after) = (parser.position(), parser.advance());
    if !after.is_empty() {
        let message = format!("expected one condition, found {after} after it");
        return Err(not_sql(message, Location::new(position.line, position.column)));
    }
    let tree = parser.finish();
    if tree.descendants(root).iter().any(|node| matches!(node, NodeId::Plan(_))) {
        return Err(statement(QUERY_IN_CONDITION, None));
    }
    Ok(Expression { tree, root })
}

/// The tables and models that a query reads, each once, in the order of its text.
pub(crate) fn reads(Query { tree, root }: &Query, text: &str) -> Result<Vec<Reference>, Problem> {
    let mut references = Vec::new();
    for id in tree.tables(*root) {
        let Plan::Table { name, version, is_stream } = &tree[id] else { continue };
        let checked = |version: &TableVersion| {
            as_of(tree, version).ok_or_else(|| invalid_version(tree, id.into(), version, text))
        };
        let as_of = version.as_ref().map(checked).transpose()?;
        let position = position(tree, id.into());
        references.push(Reference { parts: name.clone(), position, is_stream: *is_stream, as_of });
    }
    for node in tree.descendants(*root) {
        if let NodeId::Expr(id) = node
            && let Expr::Call(call) = &tree[id]
            && call.qualifier.is_empty()
            && ASK_MODELS.contains(&call.name.as_str())
        {
            let Some(Expr::Literal(Literal::String(model))) = call.arguments.first().map(|first| &tree[*first]) else {
                let (line, column) = position(tree, node);
                return Err(unnamed_model(&call.name, Location::new(line, column)));
            };
            references.push(model_table(model, position(tree, node)));
        }
    }
    references.sort_by_key(|reference| reference.position);
    let mut reads = Reads::default();
    match references.into_iter().try_for_each(|reference| reads.add(reference)) {
        ControlFlow::Continue(()) => Ok(reads.found),
        ControlFlow::Break(problem) => Err(problem),
    }
}

/// Tokens for an encoded query: all of it as one, and then the streams and the words of the filters, as SQL has them.
pub(crate) fn encoded_tokens(text: &str) -> Option<Vec<String>> {
    let Query { tree, root } = lake_syntax::parse_query(text).ok()?;
    let mut tokens = vec![text.trim().to_owned()];
    for node in tree.descendants(root) {
        let NodeId::Plan(id) = node else { continue };
        match &tree[id] {
            Plan::Table { is_stream: true, .. } => tokens.extend(["stream", "(", ")"].map(str::to_owned)),
            Plan::Filter { condition, .. } => {
                tokens.push("WHERE".to_owned());
                tokens.extend(tree.descendants(*condition).into_iter().flat_map(|node| words(&tree, node)));
            }
            _ => {}
        }
    }
    Some(tokens)
}

fn words(tree: &Tree, node: NodeId) -> Vec<String> {
    let NodeId::Expr(id) = node else { return Vec::new() };
    match &tree[id] {
        Expr::Column { parts, .. } => parts.clone(),
        Expr::Call(call) => [call.name.as_str(), "(", ")"].map(str::to_owned).into(),
        Expr::Literal(Literal::String(value) | Literal::Typed { value, .. }) => vec![format!("'{value}'")],
        _ => Vec::new(),
    }
}

fn invalid_version(tree: &Tree, table: NodeId, version: &TableVersion, text: &str) -> Problem {
    let (node, expected, found) = match version {
        TableVersion::Version(number) => (table, "the number of a version", number.to_string()),
        TableVersion::Pin(name) => (table, "the number of a version or the name of a pin", format!("'{name}'")),
        TableVersion::Timestamp(time) => {
            let written = tree.span(*time).and_then(|span| text.get(span.start.offset..span.end.offset));
            (NodeId::Expr(*time), TIME_RULE, written.unwrap_or("another value").to_owned())
        }
    };
    let (line, column) = position(tree, node);
    not_sql(format!("expected {expected} after AS OF, found {found}"), Location::new(line, column))
}

fn position(tree: &Tree, node: NodeId) -> (u64, u64) {
    tree.span(node).map_or((1, 1), |span| (span.start.line, span.start.column))
}
