//! `CACHE TABLE`, `UNCACHE TABLE` and `CLEAR CACHE`. Pure.

use lake_engine_sql::token_cursor::TokenCursor;

use crate::reader::Reader;
use crate::words::Word;

/// A statement about cached tables, which it names by their parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CacheCommand {
    /// With a query it makes a temporary view first.
    Cache {
        table: Vec<String>,
        is_lazy: bool,
        query: Option<String>,
    },
    Uncache {
        table: Vec<String>,
        if_exists: bool,
    },
    Clear,
}

impl CacheCommand {
    /// `None` for any other statement. `words` are those of `text`, without a semicolon at the end.
    pub(crate) fn parse(text: &str, words: &[Word<'_>]) -> Option<Self> {
        let mut statement = Reader(TokenCursor::new(words.iter().copied()));
        let command = if statement.take("cache") {
            return parse_cache(text, &mut statement);
        } else if statement.take_all(&["uncache", "table"]) {
            let if_exists = statement.take_all(&["if", "exists"]);
            Self::Uncache { table: statement.name()?, if_exists }
        } else if statement.take_all(&["clear", "cache"]) {
            Self::Clear
        } else {
            return None;
        };
        statement.is_at_end().then_some(command)
    }
}

fn parse_cache(text: &str, statement: &mut Reader<'_>) -> Option<CacheCommand> {
    let is_lazy = statement.take("lazy");
    if !statement.take("table") {
        return None;
    }
    let table = statement.name()?;
    // The only option is the storage level.
    if statement.take_all(&["options", "("]) {
        while !statement.take_next()?.is(")") {}
    }
    let query = if statement.is_at_end() {
        None
    } else {
        statement.take("as");
        Some(text.get(statement.peek()?.start..statement.rest().last()?.end())?.to_owned())
    };
    Some(CacheCommand::Cache { table, is_lazy, query })
}
