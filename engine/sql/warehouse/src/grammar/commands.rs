//! Statements of PostgreSQL's language that have neither a query nor a type, such as GRANT and COMMENT. sqlparser reads them. Pure.

use datafusion::sql::sqlparser::ast::Statement;
use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::parser::{Parser, ParserError};
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan, Tokenizer};
use lake_job::Language;

/// The one statement in `text`.
pub(super) fn parse_command(text: &str) -> Result<Statement, ParserError> {
    let mut tokens = Tokenizer::new(&PostgreSqlDialect {}, text).tokenize_with_location()?;
    lake_job_sql::check_depth(&tokens)?;
    for token in &mut tokens {
        if let Token::DollarQuotedString(text) = &mut token.token {
            token.token = Token::SingleQuotedString(std::mem::take(&mut text.value));
        }
    }
    let tokens = lake_job_sql::unchained(&PostgreSqlDialect {}, lake_job_sql::with_older(with_role(tokens))?);
    let mut parser = Parser::new(&PostgreSqlDialect {}).with_tokens_with_locations(tokens);
    let mut statement = lake_job_sql::parse_rest(Language::Postgres, &mut parser)?;
    // To PostgreSQL an empty comment is none.
    if let Statement::Comment { comment, .. } = &mut statement {
        comment.take_if(|text| text.is_empty());
    }
    Ok(statement)
}

/// PostgreSQL grants a role without saying that it is one: `GRANT staff TO ann`.
fn with_role(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let mut words = tokens.iter().enumerate().filter(|(_, token)| !matches!(token.token, Token::Whitespace(_)));
    let is_grant = |token: &Token| is_word(token, "GRANT") || is_word(token, "REVOKE");
    let is_granted = words.next().is_some_and(|(_, first)| is_grant(&first.token));
    let role = words.next().filter(|(_, second)| is_granted && !is_word(&second.token, "ROLE")).map(|(at, _)| at);
    if let Some(at) = role
        && !tokens.iter().any(|token| is_word(&token.token, "ON"))
    {
        tokens.insert(at, TokenWithSpan::wrap(Token::make_keyword("ROLE")));
    }
    tokens
}

fn is_word(token: &Token, word: &str) -> bool {
    let Token::Word(found) = token else { return false };
    found.quote_style.is_none() && found.value.eq_ignore_ascii_case(word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_sqlparser_does_not_know_is_written_otherwise() {
        for (text, expected) in [
            ("grant staff to ann", "GRANT ROLE staff TO ann"),
            ("revoke select on gold.t from ann", "REVOKE SELECT ON gold.t FROM ann"),
            ("comment on table gold.t is $a$all shops$a$", "COMMENT ON TABLE gold.t IS 'all shops'"),
            ("COMMENT ON COLUMN gold.t.id IS ''", "COMMENT ON COLUMN gold.t.id IS NULL"),
            ("COMMENT ON COLUMN gold.t.id IS $a$$a$", "COMMENT ON COLUMN gold.t.id IS NULL"),
        ] {
            assert_eq!(parse_command(text).unwrap().to_string(), expected);
        }
    }
}
