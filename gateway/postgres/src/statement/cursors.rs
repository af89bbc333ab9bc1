//! `DECLARE … CURSOR`, `FETCH` and what is read by them. Pure.

use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};
use lake_gateway_base::problem::Problem;

use super::words::Words;

/// A cursor to open.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Declare {
    pub(crate) name: String,
    /// Whether it outlives its transaction.
    pub(crate) is_held: bool,
    pub(crate) query: Vec<TokenWithSpan>,
}

/// Rows to read from a cursor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fetch {
    pub(crate) cursor: String,
    /// All that are left without a number.
    pub(crate) rows: Option<usize>,
}

/// The cursor that a statement opens, if it opens one.
///
/// # Errors
/// When it goes on otherwise.
pub(crate) fn declare(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Declare>, Problem> {
    let mut words = Words::of(text, tokens);
    if !words.take("declare") {
        return Ok(None);
    }
    let name = words.name()?;
    loop {
        if words.take("binary") {
            return Err(Problem::unsupported("binary cursors are not supported")
                .with_hint("the client can ask for binary rows with each FETCH"));
        }
        if words.take("scroll") {
            return Err(Problem::unsupported("cursors that scroll are not supported: they only read forward"));
        }
        if !words.take_any(&["insensitive", "asensitive"]) && !words.take_all(&["no", "scroll"]) {
            break;
        }
    }
    if !words.take("cursor") {
        return Err(words.unexpected("CURSOR"));
    }
    let is_held = words.take_all(&["with", "hold"]);
    words.take_all(&["without", "hold"]);
    if !words.take("for") {
        return Err(words.unexpected("FOR"));
    }
    Ok(Some(Declare { name, is_held, query: words.remaining() }))
}

/// What a statement fetches, if it does.
///
/// # Errors
/// When it goes on otherwise, and for rows before the current one.
pub(crate) fn fetch(text: &str, tokens: &[TokenWithSpan]) -> Result<Option<Fetch>, Problem> {
    let mut words = Words::of(text, tokens);
    if words.is_next("move") {
        return Err(Problem::unsupported("MOVE is not supported: FETCH the rows and leave them out"));
    }
    if !words.take("fetch") {
        return Ok(None);
    }
    if words.take_any(&["prior", "first", "last", "absolute", "relative", "backward"]) {
        return Err(Problem::new("55000", "cursor can only scan forward"));
    }
    let is_one = !words.take("forward") && words.take("next");
    let rows = if words.take("all") {
        None
    } else {
        let mut ahead = words.clone();
        match ahead.take_next().map(|next| &next.token) {
            Some(Token::Number(number, _)) if !is_one => {
                let rows = number.parse().map_err(|_| words.unexpected("a number of rows"))?;
                words = ahead;
                Some(rows)
            }
            Some(Token::Minus) => return Err(Problem::new("55000", "cursor can only scan forward")),
            _ => Some(1),
        }
    };
    words.take_any(&["from", "in"]);
    let cursor = words.name()?;
    words.end()?;
    Ok(Some(Fetch { cursor, rows }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::tokens;

    fn fetched(text: &str) -> Result<Option<Fetch>, Problem> {
        fetch(text, &tokens(text).unwrap())
    }

    #[test]
    fn a_cursor_has_its_query() {
        let text = "DECLARE \"c-1\" NO SCROLL CURSOR WITH HOLD FOR SELECT 1;";
        let found = declare(text, &tokens(text).unwrap()).unwrap().unwrap();
        assert_eq!((found.name.as_str(), found.is_held, found.query.len()), ("c-1", true, 2));
        assert_eq!(declare("select 1", &tokens("select 1").unwrap()), Ok(None));
        let text = "declare c scroll cursor for select 1";
        assert_eq!(declare(text, &tokens(text).unwrap()).unwrap_err().state, "0A000");
    }

    #[test]
    fn rows_are_read_forward_only() {
        let rows = |rows| Ok(Some(Fetch { cursor: "c".to_owned(), rows }));
        for (text, expected) in [
            ("FETCH c", rows(Some(1))),
            ("fetch next from c", rows(Some(1))),
            ("FETCH 100 IN c", rows(Some(100))),
            ("FETCH FORWARD 7 FROM \"c\"", rows(Some(7))),
            ("FETCH FORWARD ALL FROM c", rows(None)),
        ] {
            assert_eq!(fetched(text), expected, "{text}");
        }
        for text in ["FETCH PRIOR FROM c", "FETCH BACKWARD 1 FROM c", "FETCH -1 FROM c"] {
            assert_eq!(fetched(text).unwrap_err().state, "55000", "{text}");
        }
    }
}
