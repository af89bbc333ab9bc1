//! SQL of a job, as far as a job must understand it: one query, what it reads; an expression over a row. Parsed as the
//! engine parses it, in the language of the job's version. Pure.
//!
//! Never here: columns and types; the engine plans with real schemas.

#![warn(missing_docs)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

mod balance;
mod chains;
mod columns;
mod depth;
mod distinct;
mod endpoints;
mod models;
mod numeric_names;
mod older;
mod properties;
mod reads;
pub mod script;
mod spark;
mod spark_columns;
mod spark_dialect;
mod stars;
mod streams;
mod values;
pub mod walk;

use std::ops::ControlFlow;

use lake_job::{AsOf, Code, Language};
use sqlparser::ast::{Expr, Ident, ObjectName, Query, Spanned, Statement, Visitor};
use sqlparser::dialect::{Dialect, GenericDialect, PostgreSqlDialect};
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer};

pub use lake_syntax::drop_doubled_quotes;

pub use self::balance::{MAX_UNBALANCED_LINKS, reassociate};
pub use self::chains::unchained;
pub use self::columns::{MAKE_ROWS, Unnamed};
pub use self::depth::check_depth;
pub use self::endpoints::{sample_step, version_1_functions};
pub use self::older::{older, older_of};
pub use self::properties::check_property;
use self::reads::Reads;
pub use self::spark::{as_of, parser_error, spark_expression, spark_query};
pub use self::spark_columns::unnamed_columns_of;
pub use self::stars::{EVERY_COLUMN, EVOLVING_MERGE};
pub use self::streams::{stream_of, streamed};
pub use self::values::named_values;

const QUERY_IN_CONDITION: &str = "expected a condition over the columns of a row, found a query: make it a column of the \
                                  table's query, as in 'lake help quality#rules-across-rows-and-tables'";

/// Why a text is not what it should be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The kind of the mistake.
    pub code: Code,
    /// What was expected, and what was found.
    pub message: String,
    /// Line and column in the text, 1-based; `None` = the text as a whole.
    pub position: Option<(u64, u64)>,
}

impl Problem {
    /// As sqlparser writes it: what reads its errors finds the place.
    fn into_error(self) -> ParserError {
        ParserError::ParserError(match self.position {
            Some((line, column)) => format!("{} at Line: {line}, Column: {column}", self.message),
            None => self.message,
        })
    }
}

/// A table that a query names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    /// Parts of the name: `["bronze", "customers"]`.
    pub parts: Vec<String>,
    /// Line and column in the text, 1-based.
    pub position: (u64, u64),
    /// Only its new rows are read.
    pub is_stream: bool,
    /// The version that is read; `None` = the newest one.
    pub as_of: Option<AsOf>,
}

impl Reference {
    fn new(name: &ObjectName) -> Self {
        let start = name.span().start;
        let position = (start.line, start.column);
        if let Some((parts, as_of)) = older(name) {
            return Self { parts, position, is_stream: false, as_of: Some(as_of) };
        }
        let idents = name.0.iter().filter_map(|part| part.as_ident());
        let parts = idents.map(|ident: &Ident| ident.value.clone()).collect();
        Self { parts, position, is_stream: false, as_of: None }
    }

    /// What `stream(name)` reads.
    fn streamed(name: &[Ident]) -> Self {
        Self { is_stream: true, ..Self::new(&ObjectName::from(name.to_vec())) }
    }
}

/// The tables that the one query in `text` reads, each name once, in the order of the text.
///
/// # Errors
/// What is wrong with the text.
pub fn query_reads(language: Language, text: &str) -> Result<Vec<Reference>, Problem> {
    match language {
        Language::DataFusion => relations(query(text)?.as_ref()),
        Language::Spark => spark::reads(&lake_syntax::parse_query(text)?, text),
        Language::Postgres => spark::reads(&lake_syntax::parse_postgres_query(text)?, text),
    }
}

/// The columns of the query in `text` that have no name of their own, in the order of the text, each expression once.
/// None for a text that is not a query.
pub fn unnamed_columns(language: Language, text: &str) -> Vec<Unnamed> {
    match language {
        Language::DataFusion => columns::unnamed_columns(text),
        Language::Spark => {
            lake_syntax::parse_query(text).map(|query| unnamed_columns_of(&query, text)).unwrap_or_default()
        }
        Language::Postgres => {
            lake_syntax::parse_postgres_query(text).map(|query| unnamed_columns_of(&query, text)).unwrap_or_default()
        }
    }
}

/// The names of the functions that a query of version 1 calls, in lower case. Empty for a text that is not a query.
pub(crate) fn called_functions(text: &str) -> Vec<String> {
    let Ok(parsed) = query(text) else { return Vec::new() };
    let mut names = Vec::new();
    let _ = walk::each_expression::<()>(&*parsed, |expression| {
        if let Expr::Function(function) = expression {
            names.push(function.name.to_string().to_lowercase());
        }
        ControlFlow::Continue(())
    });
    names
}

fn relations(query: &Query) -> Result<Vec<Reference>, Problem> {
    let mut reads = Reads::default();
    match walk::walk(query, &mut reads) {
        ControlFlow::Continue(()) => Ok(reads.found),
        ControlFlow::Break(problem) => Err(problem),
    }
}

/// The one query in `text`, in version 1.
fn query(text: &str) -> Result<Box<Query>, Problem> {
    let mut parser = parser(Language::DataFusion, text)?;
    let (first, parsed) = first_statement(&mut parser, "a SELECT")?;
    let Statement::Query(query) = parsed else {
        return Err(statement(&format!("expected a SELECT, found {}", first.token), Some(first.span.start)));
    };
    expect_end(&mut parser)?;
    Ok(query)
}

/// The one statement in `text`, in version 1, with all forms of older versions. What it reads is checked by [`check_query`].
///
/// # Errors
/// What is wrong with the text, with its place.
pub fn parse_statement(text: &str) -> Result<Statement, ParserError> {
    let mut parser = statement_parser(text)?;
    let (_, parsed) = first_statement(&mut parser, "a statement").map_err(Problem::into_error)?;
    expect_end(&mut parser).map_err(Problem::into_error)?;
    Ok(parsed)
}

/// What the lexer and the parser of statements call a language.
pub const fn syntax_dialect(language: Language) -> lake_syntax::Dialect {
    match language {
        Language::DataFusion => lake_syntax::Dialect::Version1,
        Language::Spark => lake_syntax::Dialect::Spark,
        Language::Postgres => lake_syntax::Dialect::Postgres,
    }
}

/// A parser before the first token of `text`, in version 1.
///
/// # Errors
/// What is wrong with its tokens, with the place.
pub fn statement_parser(text: &str) -> Result<Parser<'static>, ParserError> {
    let language = Language::DataFusion;
    let tokens = located_tokens(language, text).and_then(older::in_names).map_err(Problem::into_error)?;
    Ok(parser_of(language, tokens))
}

/// Refuses a query that a job could not have either.
///
/// # Errors
/// What is not supported, with its place.
pub fn check_query(query: &Query) -> Result<(), ParserError> {
    relations(query).map(|_| ()).map_err(Problem::into_error)
}

/// The first statement with the token that it begins with.
fn first_statement(parser: &mut Parser<'_>, expected: &str) -> Result<(TokenWithSpan, Statement), Problem> {
    while parser.consume_token(&Token::SemiColon) {}
    if parser.peek_token().token == Token::EOF {
        return Err(statement(&format!("expected {expected}, found no statement"), None));
    }
    let first = parser.peek_token();
    let mut parsed = parser.parse_statement().map_err(|error| syntax(&error, parser))?;
    reassociate(&mut parsed).map_err(|error| syntax(&error, parser))?;
    Ok((first, parsed))
}

fn expect_end(parser: &mut Parser<'_>) -> Result<(), Problem> {
    while parser.consume_token(&Token::SemiColon) {}
    let after = parser.peek_token();
    if after.token == Token::EOF {
        return Ok(());
    }
    Err(match is_statement_start(&after) {
        true => statement("expected one statement, found another one", Some(after.span.start)),
        false => not_sql(format!("expected the end of the statement, found {}", after.token), after.span.start),
    })
}

/// Whether `text` is an expression over the columns of one row.
///
/// # Errors
/// What is wrong with the text.
pub fn check_expression(language: Language, text: &str) -> Result<(), Problem> {
    match language {
        Language::DataFusion | Language::Postgres => expression(text).map(|_| ()),
        Language::Spark => spark::expression(text).map(|_| ()),
    }
}

/// The expression in `text`, in version 1.
fn expression(text: &str) -> Result<Expr, Problem> {
    struct NoQueries;
    impl Visitor for NoQueries {
        type Break = ();

        fn pre_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
            ControlFlow::Break(())
        }
    }

    let mut parser = parser(Language::DataFusion, text)?;
    if parser.peek_token().token == Token::EOF {
        return Err(not_sql("expected a condition, found none", Location::empty()));
    }
    let mut expression: Expr = parser.parse_expr().map_err(|error| syntax(&error, &parser))?;
    reassociate(&mut expression).map_err(|error| syntax(&error, &parser))?;
    let after = parser.peek_token();
    if after.token != Token::EOF {
        return Err(not_sql(format!("expected one condition, found {} after it", after.token), after.span.start));
    }
    match walk::walk(&expression, &mut NoQueries) {
        ControlFlow::Continue(()) => Ok(expression),
        ControlFlow::Break(()) => Err(statement(QUERY_IN_CONDITION, None)),
    }
}

/// Whether `text` is one query in PostgreSQL's dialect, by its first word: the server parses the rest.
///
/// # Errors
/// What is wrong with the text.
pub fn check_postgres_query(text: &str) -> Result<(), Problem> {
    let dialect = PostgreSqlDialect {};
    let tokens = Tokenizer::new(&dialect, text).tokenize_with_location();
    let tokens = tokens.map_err(|error| not_sql(error.message, error.location))?;
    let mut tokens = tokens.into_iter().filter(|token| !matches!(token.token, Token::Whitespace(_)));
    let Some(first) = tokens.find(|token| token.token != Token::LParen) else {
        return Err(statement("expected a SELECT, found no statement", None));
    };
    if !is_word(&first, &["SELECT", "WITH", "VALUES", "TABLE"]) {
        return Err(statement(&format!("expected a SELECT, found {}", first.token), Some(first.span.start)));
    }
    let mut rest = tokens.skip_while(|token| token.token != Token::SemiColon);
    match rest.find(|token| !matches!(token.token, Token::SemiColon | Token::EOF)) {
        Some(token) => Err(statement("expected one statement, found another one", Some(token.span.start))),
        None => Ok(()),
    }
}

/// Line and column; `None` where the parser does not know them.
fn known(location: Location) -> Option<(u64, u64)> {
    (location.line > 0).then_some((location.line, location.column))
}

fn not_sql(message: impl Into<String>, location: Location) -> Problem {
    Problem { code: Code::SqlSyntax, message: message.into(), position: known(location) }
}

fn statement(message: &str, location: Option<Location>) -> Problem {
    Problem { code: Code::SqlStatement, message: message.to_owned(), position: location.and_then(known) }
}

fn is_word(token: &TokenWithSpan, words: &[&str]) -> bool {
    matches!(&token.token, Token::Word(word) if words.iter().any(|known| known.eq_ignore_ascii_case(&word.value)))
}

fn is_statement_start(token: &TokenWithSpan) -> bool {
    let starts = ["SELECT", "WITH", "INSERT", "UPDATE", "DELETE", "CREATE", "DROP", "ALTER", "MERGE", "SET", "COPY"];
    is_word(token, &starts)
}

/// The words and signs of a text, as they are written, without white space and comments: where they are the same, so is
/// the meaning. `None` for a text that the language cannot read.
pub fn tokens(language: Language, text: &str) -> Option<Vec<String>> {
    if let Some(line) = lake_syntax::Query::encoded_line(text) {
        return spark::encoded_tokens(line);
    }
    let tokens = Tokenizer::new(dialect(language), text).with_unescape(false).tokenize().ok()?;
    let tokens = tokens.iter().filter(|token| !matches!(token, Token::Whitespace(_)));
    Some(tokens.map(ToString::to_string).collect())
}

fn dialect(language: Language) -> &'static dyn Dialect {
    static DATAFUSION: GenericDialect = GenericDialect {};
    match language {
        Language::DataFusion => &DATAFUSION,
        Language::Spark => &spark_dialect::DIALECT,
        Language::Postgres => &PostgreSqlDialect {},
    }
}

fn parser(language: Language, text: &str) -> Result<Parser<'static>, Problem> {
    let tokens = located_tokens(language, text)?;
    let tokens = match language {
        Language::DataFusion | Language::Postgres => tokens,
        Language::Spark => older::in_names(tokens)?,
    };
    Ok(parser_of(language, tokens))
}

fn parser_of(language: Language, tokens: Vec<TokenWithSpan>) -> Parser<'static> {
    let tokens = match language {
        Language::DataFusion | Language::Postgres => unchained(dialect(language), tokens),
        Language::Spark => tokens,
    };
    Parser::new(dialect(language)).with_tokens_with_locations(stars::named(tokens))
}

fn located_tokens(language: Language, text: &str) -> Result<Vec<TokenWithSpan>, Problem> {
    let dialect = dialect(language);
    let mut tokenizer = Tokenizer::new(dialect, text).with_unescape(language != Language::Spark);
    let tokens = tokenizer.tokenize_with_location();
    let tokens = tokens.map_err(|error| not_sql(lower_first(&error.message), error.location))?;
    depth::check(&tokens)?;
    Ok(match language {
        Language::DataFusion | Language::Postgres => tokens,
        Language::Spark => numeric_names::join_numeric_names(spark_dialect::unescaped(tokens)),
    })
}

/// The parser tells the place of an error in its text only, in one fixed form.
fn syntax(error: &ParserError, parser: &Parser<'_>) -> Problem {
    let text = match error {
        ParserError::ParserError(text) | ParserError::TokenizerError(text) => text.as_str(),
        ParserError::RecursionLimitExceeded => "expected a statement that nests less deeply",
    };
    let (message, position) = match text.rsplit_once(" at Line: ") {
        Some((message, place)) => {
            let place = place.split_once(", Column: ");
            let numbers = place.and_then(|(line, column)| Some((line.parse().ok()?, column.parse().ok()?)));
            (message, numbers)
        }
        None => (text, None),
    };
    let position = position.or_else(|| known(parser.get_current_token().span.start));
    Problem { code: Code::SqlSyntax, message: lower_first(message), position }
}

fn lower_first(text: &str) -> String {
    let mut characters = text.chars();
    characters.next().map(|first| first.to_lowercase().chain(characters).collect()).unwrap_or_default()
}

#[cfg(test)]
mod tests;
