//! The grammar of Spark's SQL and of PostgreSQL's, by recursive descent. Pure.
//!
//! Rules decide by looking ahead, and never read a nested part twice. Chains of operators, joins and pipes are loops. Few
//! keywords are reserved, so a word is a keyword only where the tokens after it fit.
//!
//! Forms that Spark does not have are here because stored views and jobs may use them.

mod calls;
mod constants;
mod cursor;
mod data_types;
mod entry;
mod functions;
mod joins;
mod names;
mod operators;
mod postgres;
mod primaries;
mod queries;
mod relations;
mod scripts;
mod select;
mod statement;
mod variables;
mod windows;

pub use self::cursor::Parser;
pub use self::entry::{
    parse_columns, parse_data_type, parse_expression, parse_name, parse_postgres_name, parse_postgres_query,
    parse_query, parse_schema, parse_sort_columns,
};
pub use self::statement::{parse_pipeline, parse_statement};
