//! Reads a whole text by one rule of the grammar. Pure.

use super::cursor::Parser;
use crate::ColumnDefinition;
use crate::error::{ParseError, Result};
use crate::tree::{DataType, Expression, Query};

/// The one query in `text`, which is SQL or comes from [`Query::encode`].
///
/// # Errors
/// What is wrong with the text.
pub fn parse_query(text: &str) -> Result<Query> {
    if let Some(line) = Query::encoded_line(text) {
        return Query::decode(line);
    }
    whole_query(Parser::new(text))
}

/// The one query in `text`, which is PostgreSQL's SQL.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_postgres_query(text: &str) -> Result<Query> {
    whole_query(Parser::postgres(text))
}

fn whole_query(mut parser: Parser<'_>) -> Result<Query> {
    while parser.accept(";") {}
    if parser.is_at_end() {
        return Err(ParseError::new(parser.position(), ParseError::EMPTY, "expected a SELECT, found no statement"));
    }
    let root = parser.query()?;
    parser.expect_end()?;
    Ok(Query { tree: parser.finish(), root })
}

/// The one expression in `text`. It may have an alias, or be a star.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_expression(text: &str) -> Result<Expression> {
    let mut parser = Parser::new(text);
    let root = parser.node(Parser::named_expression)?;
    parser.expect_end_of("expression")?;
    Ok(Expression { tree: parser.finish(), root })
}

/// The type in `text`: `ARRAY<INT>`.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_data_type(text: &str) -> Result<DataType> {
    let mut parser = Parser::new(text);
    let data_type = parser.data_type()?;
    parser.expect_end_of("type").map(|()| data_type)
}

/// A type, or the fields of a struct without brackets: `id INT, tags ARRAY<STRING>`.
///
/// # Errors
/// What is wrong with the text as a list of fields.
pub fn parse_schema(text: &str) -> Result<DataType> {
    parse_data_type(text).or_else(|_| {
        let (mut parser, mut fields) = (Parser::new(text), Vec::new());
        while fields.is_empty() || parser.accept(",") {
            fields.push(parser.struct_field()?);
        }
        parser.expect_end_of("schema").map(|()| DataType::Struct(fields))
    })
}

/// The parts of the name in `text`: ``silver.`order items` ``.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_name(text: &str) -> Result<Vec<String>> {
    Parser::new(text).whole_name()
}

/// The columns of a sort order of Iceberg: `a DESC NULLS LAST, b`, or `zorder(a, b)`.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_sort_columns(text: &str) -> Result<Vec<String>> {
    let mut parser = Parser::new(text);
    let is_call = parser.accept("ZORDER (");
    let columns = parser.list(|parser| {
        let column = parser.identifier()?;
        parser.choose(&[("ASC", ()), ("DESC", ())]);
        parser.choose(&[("NULLS FIRST", ()), ("NULLS LAST", ())]);
        Ok(column)
    })?;
    if is_call {
        parser.expect(")")?;
    }
    parser.expect_end_of("order").map(|()| columns)
}

/// The parts of a name in PostgreSQL's SQL.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_postgres_name(text: &str) -> Result<Vec<String>> {
    Parser::postgres(text).whole_name()
}

/// The columns in `text`: `id INT NOT NULL, tags: ARRAY<STRING>`.
///
/// # Errors
/// What is wrong with the text.
pub fn parse_columns(text: &str) -> Result<Vec<ColumnDefinition>> {
    let mut parser = Parser::new(text);
    let columns = parser.list(Parser::named_column)?;
    parser.expect_end_of("columns").map(|()| columns)
}
