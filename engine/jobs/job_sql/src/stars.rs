//! `UPDATE SET *` and `INSERT *` of MERGE, which the parser does not know: a column with a name of its own stands for all. Pure.

use sqlparser::tokenizer::{Token, TokenWithSpan};

/// The column that stands for all in `UPDATE SET *` and `INSERT *`, and the value that it gets.
pub const EVERY_COLUMN: &str = "*";
/// These words become the one token that a parsed MERGE begins with, because the parser does not know them either.
pub const EVOLVING_MERGE: &str = "MERGE WITH SCHEMA EVOLUTION";

/// The tokens of a MERGE with that column; those of other statements as they are.
pub(crate) fn named(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let is_word =
        |token: &Token, word: &str| matches!(token, Token::Word(found) if found.value.eq_ignore_ascii_case(word));
    let is_content = |token: &&TokenWithSpan| !matches!(token.token, Token::Whitespace(_) | Token::SemiColon);
    let begins_with = |word: &str| tokens.iter().find(is_content).is_some_and(|first| is_word(&first.token, word));
    if !begins_with("MERGE") && !begins_with("WITH") {
        return tokens;
    }
    let content: Vec<(usize, &TokenWithSpan)> =
        tokens.iter().enumerate().filter(|(_, token)| is_content(token)).collect();
    let find = |words: &[&str]| {
        let mut windows = content.windows(words.len());
        let found =
            windows.find(|found| found.iter().zip(words).all(|((_, token), word)| is_word(&token.token, word)))?;
        Some((found.first()?.0, found.last()?.0))
    };
    let evolving = find(&["MERGE", "WITH", "SCHEMA", "EVOLUTION"]);
    if evolving.is_none() && !begins_with("MERGE") && find(&["MERGE", "INTO"]).is_none() {
        return tokens;
    }
    if let Some((first, last)) = evolving {
        tokens.drain(first + 1..=last);
        if let Some(TokenWithSpan { token: Token::Word(word), .. }) = tokens.get_mut(first) {
            EVOLVING_MERGE.clone_into(&mut word.value);
        }
    }
    let every = || Token::make_word(EVERY_COLUMN, Some('"'));
    let mut named: Vec<TokenWithSpan> = Vec::with_capacity(tokens.len());
    for TokenWithSpan { token, span } in tokens {
        let before = named.iter().rev().find(is_content).map(|before| &before.token);
        let instead = match (&token, before) {
            (Token::Mul, Some(before)) if is_word(before, "SET") => vec![every(), Token::Eq, every()],
            (Token::Mul, Some(before)) if is_word(before, "INSERT") => {
                let one = || [Token::LParen, every(), Token::RParen];
                one().into_iter().chain([Token::make_keyword("VALUES")]).chain(one()).collect()
            }
            _ => vec![token],
        };
        named.extend(instead.into_iter().map(|token| TokenWithSpan { token, span }));
    }
    named
}

#[cfg(test)]
mod tests {
    use super::super::parse_statement;

    #[test]
    fn all_columns_of_a_merge_have_a_name() {
        let text = "MERGE INTO t USING s ON t.a = s.a WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *";
        let merge = parse_statement(text).unwrap().to_string();
        assert!(merge.contains("SET \"*\" = \"*\"") && merge.contains("(\"*\") VALUES (\"*\")"), "{merge}");
        assert_eq!(parse_statement("SELECT 2 * 3 FROM t").unwrap().to_string(), "SELECT 2 * 3 FROM t");
    }
}
