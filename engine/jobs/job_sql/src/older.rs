//! `orders VERSION AS OF 12`, `orders TIMESTAMP AS OF '…'`, `orders@v12`: older versions of tables. Pure.
//!
//! To the parser the version is a part of the table's name. DataFusion's language knows the last of these spellings only.

use lake_job::{AsOf, Language, TIME_RULE};
use sqlparser::ast::ObjectName;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

use super::{Problem, is_word, not_sql, parser};

/// The parts of a table's name and the version that the name asks for; `None` for a name without one.
pub fn older(name: &ObjectName) -> Option<(Vec<String>, AsOf)> {
    let mut idents: Vec<_> = name.0.iter().filter_map(|part| part.as_ident()).collect();
    let last = idents.pop().filter(|ident| ident.quote_style.is_none())?;
    let (table, as_of) = last.value.split_once('@')?;
    let as_of = AsOf::behind_name(as_of)?;
    let parts = idents.into_iter().map(|ident| ident.value.clone()).chain([table.to_owned()]);
    Some((parts.collect(), as_of))
}

/// The name and the version in `from`, which has them as Spark's SQL does; `None` for a plain name, and for what is none.
///
/// # Errors
/// When what follows `AS OF` is no version or no time.
pub fn older_of(from: &str) -> Result<Option<(String, AsOf)>, Problem> {
    if !from.contains(['@', ' ']) {
        return Ok(None);
    }
    let mut parser = parser(Language::Spark, from)?;
    let name = parser.parse_object_name(false).ok().filter(|_| parser.peek_token_ref().token == Token::EOF);
    Ok(name.as_ref().and_then(older).map(|(parts, as_of)| (parts.join("."), as_of)))
}

/// Tokens in which names have the versions that follow them: `orders VERSION AS OF 12` becomes `orders@v12`.
///
/// # Errors
/// When what follows `AS OF` is no version or no time.
pub(crate) fn in_names(tokens: Vec<TokenWithSpan>) -> Result<Vec<TokenWithSpan>, Problem> {
    if !tokens.iter().any(|token| token.token == Token::AtSign || is_word(token, &["OF"])) {
        return Ok(tokens);
    }
    let mut read: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    let mut rest = tokens.as_slice();
    while let Some((token, after)) = rest.split_first() {
        rest = after;
        // `SELECT version AS of FROM t` names a column.
        let is_part = read.last().is_some_and(|before| before.token == Token::Period);
        let is_name = |word: &Word| is_part || word.keyword == Keyword::NoKeyword;
        if let Token::Word(name) = &token.token
            && let Some((as_of, length)) = version(after, is_name(name))?
        {
            let value = format!("{}@{as_of}", name.value);
            let name = Word { value, quote_style: None, keyword: Keyword::NoKeyword };
            read.push(TokenWithSpan::new(Token::Word(name), token.span));
            rest = after.get(length..).unwrap_or_default();
        } else {
            read.push(token.clone());
        }
    }
    Ok(read)
}

/// The version that the tokens after a word ask for, and how many tokens do so. Unless the word is a name for sure, what is no
/// version may be something else.
fn version(after: &[TokenWithSpan], is_name: bool) -> Result<Option<(AsOf, usize)>, Problem> {
    if let [at, version, ..] = after
        && at.token == Token::AtSign
    {
        let version = match &version.token {
            Token::Word(word) => AsOf::behind_name(&word.value),
            Token::Number(digits, false) => AsOf::behind_name(digits),
            _ => None,
        };
        return Ok(version.map(|version| (version, 2)));
    }
    let Some((kind, begin)) = clause(after) else { return Ok(None) };
    let mut values = after.iter().enumerate().skip(begin).filter(|(_, token)| !is_space(token));
    let Some((mut index, mut value)) = values.next() else { return Ok(None) };
    if kind == Kind::Time
        && is_word(value, &["TIMESTAMP", "DATE"])
        && let Some(next) = values.next()
    {
        (index, value) = next;
    }
    let (found, expected) = match (&value.token, kind) {
        (Token::Number(text, false), Kind::Version) => (AsOf::version(text), "the number of a version"),
        (Token::SingleQuotedString(text), Kind::Version) => {
            let found = AsOf::version(text).or_else(|| text.parse().ok().map(AsOf::Pin));
            (found, "the number of a version or the name of a pin")
        }
        (Token::SingleQuotedString(text), Kind::Time) => (AsOf::time(text), TIME_RULE),
        _ if !is_name => return Ok(None),
        (_, Kind::Version) => (None, "the number of a version"),
        (_, Kind::Time) => (None, TIME_RULE),
    };
    match found {
        Some(found) => Ok(Some((found, index + 1))),
        None => Err(not_sql(format!("expected {expected} after AS OF, found {}", value.token), value.span.start)),
    }
}

/// What an older version is named by.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Version,
    Time,
}

/// Whether the tokens begin as `VERSION AS OF` does, and how many of them that are.
fn clause(tokens: &[TokenWithSpan]) -> Option<(Kind, usize)> {
    let mut words = tokens.iter().enumerate().filter(|(_, token)| !is_space(token));
    let (_, mut first) = words.next()?;
    if is_word(first, &["FOR"]) {
        (_, first) = words.next()?;
    }
    let kind = match first {
        word if is_word(word, &["VERSION", "SYSTEM_VERSION"]) => Kind::Version,
        word if is_word(word, &["TIMESTAMP", "SYSTEM_TIME"]) => Kind::Time,
        _ => return None,
    };
    words.next().filter(|(_, word)| is_word(word, &["AS"]))?;
    let (last, _) = words.next().filter(|(_, word)| is_word(word, &["OF"]))?;
    Some((kind, last + 1))
}

fn is_space(token: &TokenWithSpan) -> bool {
    matches!(token.token, Token::Whitespace(_))
}

#[cfg(test)]
mod tests {
    use super::super::query_reads;
    use super::*;
    use lake_job::Code;

    fn reads(language: Language, text: &str) -> Vec<String> {
        let shown = |read: &super::super::Reference| match read.as_of {
            Some(as_of) => format!("{} {as_of}", read.parts.join(".")),
            None => read.parts.join("."),
        };
        query_reads(language, text).unwrap_or_else(|problem| panic!("{text}: {problem:?}")).iter().map(shown).collect()
    }

    #[test]
    fn a_query_names_versions_of_tables_as_in_spark() {
        let text = "SELECT * FROM s.orders VERSION AS OF 12 o JOIN s.orders TIMESTAMP AS OF '2026-12-01 08:00' AS p ON \
                    o.id = p.id, s.orders FOR VERSION AS OF '3', `s`.`orders`\n FOR SYSTEM_TIME AS OF DATE '2026-12-02', \
                    s.orders@v4, s.orders@20261201080000000, s.orders, s.orders@v4 AS again";
        let expected = ["v12", "2026-12-01T08:00:00", "v3", "2026-12-02T00:00:00", "v4"];
        let expected: Vec<String> = expected.iter().map(|as_of| format!("s.orders {as_of}")).collect();
        assert_eq!(reads(Language::Spark, text), [expected, vec!["s.orders".to_owned()]].concat());
    }

    #[test]
    fn the_first_language_knows_the_short_form_and_expressions_of_such_a_name() {
        let text = "SELECT * FROM s.Orders@v12, orders@20261201080000000";
        assert_eq!(reads(Language::DataFusion, text), ["s.Orders v12", "orders 2026-12-01T08:00:00"]);
        assert_eq!(reads(Language::DataFusion, "WITH x@v1 AS (SELECT 1 AS a) SELECT a FROM x@v1"), [""; 0]);
    }

    #[test]
    fn columns_and_aliases_with_these_names_stay_what_they_are() {
        for text in [
            "SELECT version AS of, timestamp AS of FROM t",
            "SELECT timestamp AS of FROM t version",
            "SELECT DISTINCT version AS of FROM t AS timestamp",
        ] {
            assert_eq!(reads(Language::Spark, text), ["t"], "{text}");
        }
    }

    #[test]
    fn what_is_no_version_is_refused_at_its_place() {
        for (text, words) in [
            ("SELECT * FROM t VERSION AS OF x", "expected the number of a version after AS OF, found x"),
            (
                "SELECT * FROM t VERSION AS OF '1x'",
                "expected the number of a version or the name of a pin after AS OF, found '1x'",
            ),
            (
                "SELECT * FROM t TIMESTAMP AS OF now()",
                "expected a time such as '2026-12-01 08:00' after AS OF, found now()",
            ),
            (
                "SELECT * FROM t TIMESTAMP AS OF '8'",
                "expected a time such as '2026-12-01 08:00' after AS OF, found '8'",
            ),
        ] {
            let problem = query_reads(Language::Spark, text).unwrap_err();
            assert_eq!((problem.code, problem.message.as_str()), (Code::SqlSyntax, words));
            assert_eq!(problem.position, Some((1, if text.contains("VERSION") { 31 } else { 33 })), "{text}");
        }
    }

    #[test]
    fn a_table_can_be_filled_from_an_older_version() {
        let found = |from: &str| older_of(from).unwrap().map(|(name, as_of)| format!("{name} {as_of}"));
        assert_eq!(found("silver.orders VERSION AS OF 12").as_deref(), Some("silver.orders v12"));
        assert_eq!(found("orders@v12").as_deref(), Some("orders v12"));
        assert_eq!(found("orders VERSION AS OF 'Close'").as_deref(), Some("orders pin_close"));
        for other in ["silver.orders", "orders o", "orders@x", "a@v1, b", "a VERSION AS OF 1 WHERE x"] {
            assert_eq!(found(other), None, "{other}");
        }
        assert!(older_of("orders VERSION AS OF newest").is_err());
    }
}
