//! One message may have several statements. Pure.

use lake_engine_base::EngineError;
use lake_engine_base::plan_limits::ensure_room_to_parse;
use lake_gateway_base::problem::Problem;

/// A statement, where it stands in its message.
#[derive(Debug, PartialEq, Eq)]
pub struct Piece<'a> {
    pub text: &'a str,
    /// Characters before it.
    pub begin: usize,
}

/// The statements of a message, without empty ones.
///
/// # Errors
/// For a string or comment without an end; for a text whose tree would not fit the memory.
pub fn pieces(text: &str) -> Result<Vec<Piece<'_>>, Problem> {
    ensure_room_to_parse(text).map_err(EngineError::from)?;
    let statements = lake_syntax::split_statements(text)
        .map_err(|error| super::located(text, lake_engine_warehouse::parse_error(error).into()))?;
    let mut begin = 0;
    let mut counted = 0;
    let mut pieces = Vec::with_capacity(statements.len());
    for bytes in statements {
        begin += text.get(counted..bytes.start).unwrap_or_default().chars().count();
        counted = bytes.start;
        pieces.push(Piece { text: text.get(bytes).unwrap_or_default(), begin });
    }
    Ok(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn semicolons_separate_statements_but_not_in_strings_and_comments() {
        let text = "select ';'; -- a;\n select 'é' ;; /* ; */ ;commit";
        let found = pieces(text).unwrap();
        let texts: Vec<&str> = found.iter().map(|piece| piece.text).collect();
        assert_eq!(texts, ["select ';'", " -- a;\n select 'é' ", "commit"]);
        for piece in &found {
            let rest: String = text.chars().skip(piece.begin).collect();
            assert!(rest.starts_with(piece.text));
        }
        assert!(pieces(" ; ;").unwrap().is_empty());
        assert_eq!(pieces("select 'a").unwrap_err().state, "42601");
    }
}
