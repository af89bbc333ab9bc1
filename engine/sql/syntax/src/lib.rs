//! The unresolved tree that Spark's SQL, PostgreSQL's and data frames share, and the parser of both dialects. Pure.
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
mod statements;
#[cfg(test)]
mod tests;
mod tree;
mod walk;

pub use self::error::ParseError;
pub use self::intervals::{parse_calendar_interval, parse_interval};
pub use self::lexer::string_or_comment_length;
pub use self::literals::quote_name;
pub use self::parser::{
    Parser, SelectInto, parse_data_type, parse_expression, parse_name, parse_postgres_query, parse_query, parse_schema,
};
pub use self::portable::portable_sql;
pub use self::statements::*;
pub use self::tree::*;
