//! SQL of a client as the engine takes it. Pure.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Expr, Statement};
use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::parser::Parser;
use datafusion::sql::sqlparser::tokenizer::{Token, TokenWithSpan};
use lake_engine_base::EngineError;
use lake_engine_base::cancellation::checkpoint;
use lake_gateway_base::problem::Problem;
use lake_job::walk::each_expression;
use pgwire::api::Type;

use super::{
    alike_aggregates, catalog_rules, integers, long_numbers, naming, numerics, patterns, place, rewrite, row_lookups,
};

/// Functions that look into the list of tables and schemas, or into rights to them.
const OF_LISTING: [&str; 14] = [
    "col_description",
    "current_schema",
    "current_schemas",
    "has_any_column_privilege",
    "has_column_privilege",
    "has_database_privilege",
    "has_schema_privilege",
    "has_table_privilege",
    "obj_description",
    "pg_get_viewdef",
    "regclass_text",
    "regnamespace_text",
    "to_regclass",
    "to_regnamespace",
];

/// A statement for the engine.
#[derive(Debug, Clone)]
pub(crate) struct Sql {
    pub(crate) statement: Statement,
    /// What PostgreSQL calls the columns of the answer; `None` where that depends on tables.
    pub(crate) names: Option<Vec<String>>,
    /// The types of its parameters, where client or statement say more than the engine knows.
    pub(crate) types: Vec<Option<Type>>,
    /// Whether a function in it looks into the list of tables, which nothing else in it reads before.
    pub(crate) needs_listing: bool,
}

/// `tokens` are those of the statement, or of a part of it, in `text`; `types` are those that the client has declared for its
/// parameters.
///
/// # Errors
/// When it does not parse, with its place, and when there is not exactly one statement.
pub(crate) fn sql(text: &str, tokens: Vec<TokenWithSpan>, types: &[Option<Type>]) -> Result<Sql, Problem> {
    lake_job::check_depth(&tokens).map_err(|error| Problem { state: "54001", ..place::syntax(text, &error) })?;
    let tokens = lake_job::with_older(understood(with_role(tokens))).map_err(|error| place::syntax(text, &error))?;
    let tokens = lake_job::unchained(&PostgreSqlDialect {}, tokens);
    let mut parser = Parser::new(&PostgreSqlDialect {}).with_tokens_with_locations(tokens);
    let mut statements = parser.parse_statements().map_err(|error| place::syntax(text, &error))?;
    let mut statement =
        statements.pop().ok_or_else(|| Problem::new("42601", "syntax error: the statement is empty"))?;
    if !statements.is_empty() {
        return Err(Problem::new("42601", "cannot insert multiple commands into a prepared statement"));
    }
    lake_job::reassociate(&mut statement).map_err(|error| place::syntax(text, &error))?;
    checkpoint().map_err(EngineError::from)?;
    let names = naming::name(&mut statement);
    let parameters = rewrite::parameters(&statement, types);
    let is_of_catalog = catalog_rules::is_of_catalog(&statement);
    let mut statement = if is_of_catalog { catalog_rules::rewrite(text, statement) } else { statement };
    rewrite::rewrite(&mut statement);
    row_lookups::as_exists(&mut statement);
    patterns::translate(&mut statement)?;
    rewrite::with_types(&mut statement, types);
    numerics::keep_fractions(&mut statement, types);
    integers::cast(&mut statement);
    if !is_of_catalog {
        alike_aggregates::name_apart(&mut statement);
        integers::widen_sums(&mut statement);
        long_numbers::keep_digits(&mut statement);
    }
    let needs_listing = !is_of_catalog && looks_into_listing(&statement);
    Ok(Sql { statement: rewrite::with_rules(statement), names, types: parameters, needs_listing })
}

fn looks_into_listing(statement: &Statement) -> bool {
    let found = each_expression(statement, |node| match node {
        Expr::Function(function) if OF_LISTING.contains(&rewrite::function_name(function).as_str()) => {
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    });
    found.is_break()
}

/// The tokens with what the parser does not know written otherwise: `$tag$text$tag$` as a plain string, and `ALTER VIEW … RENAME`
/// as what is done to a table.
fn understood(mut tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let is_renamed = tokens.iter().any(|token| is_word(&token.token, "RENAME"));
    let mut words = tokens.iter_mut().filter(|token| !matches!(token.token, Token::Whitespace(_)));
    if let (Some(first), Some(second)) = (words.next(), words.next())
        && is_renamed
        && is_word(&first.token, "ALTER")
        && is_word(&second.token, "VIEW")
    {
        second.token = Token::make_keyword("TABLE");
    }
    for token in &mut tokens {
        if let Token::DollarQuotedString(text) = &mut token.token {
            token.token = Token::SingleQuotedString(std::mem::take(&mut text.value));
        }
    }
    tokens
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
    use crate::statement::tokens;

    fn rewritten(text: &str) -> String {
        sql(text, tokens(text).unwrap(), &[]).unwrap().statement.to_string()
    }

    #[test]
    fn sql_of_the_engine_stays_as_it_is() {
        let text = "SELECT a, avg(b) AS b FROM gold.t WHERE c = $1 GROUP BY a ORDER BY 2 DESC LIMIT 10";
        assert_eq!(rewritten(text), text);
        let text = "SELECT (SELECT max(x) FROM s WHERE s.id = t.id) AS x FROM t";
        assert_eq!(rewritten(text), text);
    }

    #[test]
    fn what_only_postgresql_writes_is_written_otherwise() {
        for (text, expected) in [
            ("SELECT pg_catalog.lower(a) AS x FROM t", "SELECT lower(a) AS x FROM t"),
            ("SELECT CAST($1 AS REGCLASS) AS x FROM t", "SELECT to_regclass($1) AS x FROM t"),
            ("SELECT '7'::pg_catalog.regtype AS x FROM t", "SELECT to_regtype('7') AS x FROM t"),
            ("SELECT current_role AS x FROM t", "SELECT session_user() AS x FROM t"),
            ("SELECT a::regclass::text AS x FROM t", "SELECT regclass_text(a) AS x FROM t"),
            ("SELECT mod(a, b + 1) AS x, every(c) AS y FROM t", "SELECT ((a) % (b + 1)) AS x, bool_and(c) AS y FROM t"),
            ("SELECT a FROM t OFFSET 1 FETCH NEXT 2 ROWS ONLY", "SELECT a FROM t LIMIT 2 OFFSET 1"),
            ("SELECT a FROM t FETCH FIRST ROW ONLY", "SELECT a FROM t LIMIT 1"),
            ("SELECT (f(a)).n AS x FROM t", "SELECT get_field((f(a)), 'n') AS x FROM t"),
            ("SELECT generate_subscripts(a, 1) AS x FROM t", "SELECT unnest(subscripts_of(a)) AS x FROM t"),
            (
                "SELECT ARRAY(SELECT x FROM s ORDER BY 1 DESC) AS x FROM t",
                "SELECT coalesce((SELECT array_agg(x ORDER BY x DESC) FROM s), make_array()) AS x FROM t",
            ),
            (
                "SELECT EXISTS (SELECT 1 FROM t) AS x",
                "SELECT (SELECT count(*) > 0 FROM (SELECT 1 FROM t) AS found) AS x",
            ),
        ] {
            assert_eq!(rewritten(text), expected);
        }
        let like = rewritten("SELECT a FROM t WHERE a LIKE $1 ESCAPE '/'");
        assert!(like.contains("replace($1, '\\', '\\\\')") && !like.contains("ESCAPE"), "{like}");
    }

    #[test]
    fn what_the_parser_does_not_know_is_written_otherwise() {
        for (text, expected) in [
            ("alter view gold.v rename to \"w\"", "ALTER TABLE gold.v RENAME TO \"w\""),
            ("grant staff to ann", "GRANT ROLE staff TO ann"),
            ("revoke select on gold.t from ann", "REVOKE SELECT ON gold.t FROM ann"),
            ("comment on table gold.t is $a$all shops$a$", "COMMENT ON TABLE gold.t IS 'all shops'"),
            ("select a from gold.t version as of 12 as t, s@v3", "SELECT a FROM gold.t@v12 AS t, s@v3"),
        ] {
            assert_eq!(rewritten(text), expected);
        }
    }

    #[test]
    fn a_number_keeps_its_name_when_it_gets_its_type() {
        assert_eq!(rewritten("SELECT 1"), "SELECT CAST(1 AS INTEGER) AS \"?column?\"");
    }

    #[test]
    fn many_columns_may_be_compared_in_one_condition() {
        let text = format!("SELECT a FROM t WHERE {}", ["a IS DISTINCT FROM b"; 30].join(" OR "));
        assert_eq!(rewritten(&text).replace(['(', ')'], ""), text);
    }

    #[test]
    fn an_empty_comment_is_none() {
        for empty in ["''", "$a$$a$"] {
            let text = format!("COMMENT ON COLUMN gold.t.id IS {empty}");
            assert_eq!(rewritten(&text), "COMMENT ON COLUMN gold.t.id IS NULL");
        }
    }

    #[test]
    fn parameters_have_the_types_that_were_declared() {
        let text = "SELECT $1 AS a, $2 AS b, $3 AS c FROM t WHERE a = ANY($4)";
        let types = [Some(Type::INT8), None, Some(Type::TEXT), Some(Type::INT4_ARRAY)];
        let typed = sql(text, tokens(text).unwrap(), &types).unwrap().statement.to_string();
        let expected =
            "SELECT CAST($1 AS BIGINT) AS a, $2 AS b, $3 AS c FROM t WHERE array_contains(CAST($4 AS INTEGER[]), a)";
        assert_eq!(typed, expected);
        let text = "SELECT oid FROM pg_type WHERE typelem = $2::oid AND oid = ANY($1::oid[])";
        assert_eq!(sql(text, tokens(text).unwrap(), &[]).unwrap().types, [Some(Type::OID_ARRAY), Some(Type::OID)]);
    }

    #[test]
    fn a_function_that_finds_a_table_needs_the_list_of_them() {
        for (text, expected) in [
            ("SELECT to_regclass('gold.t')", true),
            ("SELECT 'gold.t'::regclass::oid", true),
            ("SELECT id FROM gold.t WHERE current_schema() = 'gold'", true),
            ("SELECT lower(a) FROM gold.t", false),
            ("SELECT to_regclass(relname) FROM pg_class", false),
        ] {
            assert_eq!(sql(text, tokens(text).unwrap(), &[]).unwrap().needs_listing, expected, "{text}");
        }
    }

    #[test]
    fn mistakes_have_their_place() {
        let text = "select 1 +";
        assert_eq!(sql(text, tokens(text).unwrap(), &[]).unwrap_err().place, Some(11));
        let text = "select 1\nfrom t where";
        assert_eq!(sql(text, tokens(text).unwrap(), &[]).unwrap_err().state, "42601");
        assert_eq!(sql("a; b", tokens("select 1; select 2").unwrap(), &[]).unwrap_err().state, "42601");
    }
}
