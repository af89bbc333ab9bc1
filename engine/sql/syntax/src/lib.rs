//! The statements and the unresolved tree that Spark's SQL, PostgreSQL's and data frames share, and their one lexer and parser. Pure.
//!
//! Never here: schemas, types of columns, functions. Those are the resolver's (`lake-engine-sql`).

mod encoding;
mod error;
mod intervals;
mod lexer;
mod limits;
mod literals;
mod parser;
mod portable;
mod statement;
#[cfg(test)]
mod tests;
mod text;
mod tree;
mod walk;

pub use self::error::ParseError;
pub use self::intervals::{parse_calendar_interval, parse_interval};
pub use self::lexer::{Dialect, token_length};
pub use self::literals::{quote_name, quote_parts, quote_string, split_name};
pub use self::parser::{
    Parser, parse_columns, parse_data_type, parse_expression, parse_name, parse_pipeline, parse_postgres_name,
    parse_postgres_query, parse_query, parse_schema, parse_sort_columns, parse_statement,
};
pub use self::portable::portable_sql;
pub use self::statement::*;
pub use self::text::*;
pub use self::tree::*;
