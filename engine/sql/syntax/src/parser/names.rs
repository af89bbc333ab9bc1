//! Names and aliases, and which words cannot be one. Pure.

use super::cursor::Parser;
use crate::Dialect;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::literals;
use crate::tree::{Expr, ExprId};

/// These need AS to be an alias. Spark takes some of them without it, and so reads `DELETE FROM t WHERE` without a condition.
const RESERVED: [&str; 7] = ["EXCEPT", "FROM", "HAVING", "INTERSECT", "SELECT", "UNION", "WHERE"];
/// These begin a clause, and are the alias of a column only at the end of an item.
const CLAUSES: [&str; 15] = [
    "CLUSTER",
    "DISTRIBUTE",
    "FOR",
    "GROUP",
    "INTO",
    "LATERAL",
    "LIMIT",
    "MINUS",
    "OFFSET",
    "ORDER",
    "QUALIFY",
    "SORT",
    "VALUES",
    "WINDOW",
    "WITH",
];
const AFTER_TABLES: [&str; 15] = [
    "ANTI",
    "ASOF",
    "CROSS",
    "FULL",
    "INNER",
    "JOIN",
    "LEFT",
    "MATCH_CONDITION",
    "NATURAL",
    "ON",
    "OUTER",
    "RIGHT",
    "SEMI",
    "SET",
    "USING",
];
/// A keyword before one of these is a column.
const AFTER_OPERANDS: [&str; 15] =
    ["AND", "AS", "ASC", "BETWEEN", "DESC", "DIV", "ELSE", "END", "ILIKE", "IN", "IS", "LIKE", "OR", "RLIKE", "THEN"];

impl Parser<'_> {
    /// A name of one part. Where nothing else can stand, a string is a name, too.
    pub fn identifier(&mut self) -> Result<String> {
        let start = self.position();
        let mut parts = self.identifier_parts()?;
        parts.pop().filter(|_| parts.is_empty()).ok_or_else(|| {
            let message = format!("expected a name of one part, found {}", self.text_since(start));
            ParseError::new(start, "IDENTIFIER_TOO_MANY_NAME_PARTS", message)
        })
    }

    /// `catalog.schema.table`. It ends before `.*`.
    pub fn name(&mut self) -> Result<Vec<String>> {
        let mut parts = self.identifier_parts()?;
        while !self.is_at(". *") && self.accept(".") {
            parts.extend(self.identifier_parts()?);
        }
        Ok(parts)
    }

    /// `(a, b)`.
    pub fn identifier_list(&mut self) -> Result<Vec<String>> {
        self.tuple(Self::identifier)
    }

    /// An expression with its alias, if it has one.
    pub fn named_expression(&mut self) -> Result<ExprId> {
        let start = self.position();
        let value = self.expression()?;
        if matches!(self.tree[value], Expr::Star(_)) || !(self.accept("AS") || self.is_at_column_alias()) {
            return Ok(value);
        }
        let names =
            if self.is_at("(") && !self.is_postgres() { self.identifier_list()? } else { vec![self.identifier()?] };
        Ok(self.add_expr(start, Expr::Alias { value, names, metadata: None }))
    }

    /// `[AS] name [(columns)]`, if that is next.
    pub fn table_alias(&mut self) -> Result<Option<(String, Vec<String>)>> {
        // In `AS (a, b)`, Spark takes AS for the name.
        if !(self.is_at("AS (") || self.accept("AS") || self.is_at_table_alias()) {
            return Ok(None);
        }
        let name = self.identifier()?;
        let has_columns = self.is_at("(") && !self.is_query_ahead(1);
        Ok(Some((name, if has_columns { self.column_aliases()? } else { Vec::new() })))
    }

    /// Stored queries may have types after the names, which have no effect.
    pub(super) fn column_aliases(&mut self) -> Result<Vec<String>> {
        if self.is_postgres() {
            return self.postgres_column_aliases();
        }
        self.tuple(|parser| {
            let name = parser.identifier()?;
            parser.primitive_type().map(|_| name)
        })
    }

    /// What two names of CTEs, windows or functions have in common if they are the same.
    pub(super) fn name_key(&self, name: &str) -> String {
        if self.is_postgres() { name.to_owned() } else { name.to_lowercase() }
    }

    pub(super) fn is_at_column_alias(&self) -> bool {
        if self.is_postgres() {
            return self.is_at_postgres_column_alias();
        }
        let (token, next) = (self.ahead(0), self.ahead(1));
        match token.kind {
            Kind::Word if token.is("INSERT") => !next.is_any(&["INTO", "OVERWRITE"]),
            Kind::Word if token.is_any(&CLAUSES) => next.is_any(&[",", ")", ";", "", "FROM"]),
            Kind::Word => !token.is_any(&RESERVED),
            Kind::QuotedName | Kind::String => true,
            _ => token.is("(") && next.is_name() && self.ahead(2).is_any(&[",", ")"]),
        }
    }

    pub(super) fn is_at_table_alias(&self) -> bool {
        if self.is_postgres() {
            return self.is_at_postgres_table_alias();
        }
        let (token, next) = (self.ahead(0), self.ahead(1));
        match token.kind {
            Kind::Word if token.is_any(&["PIVOT", "TABLESAMPLE", "UNPIVOT", "INSERT"]) => {
                !next.is_any(&["(", "EXCLUDE", "INCLUDE", "BERNOULLI", "SYSTEM", "INTO", "OVERWRITE"])
            }
            Kind::Word if token.is_any(&["CLUSTER", "GROUP", "ORDER", "OUTER", "SORT"]) => {
                next.is_any(&[",", ")", "WHERE"])
                    || (next.is_any(&AFTER_TABLES) && !(token.is("OUTER") && next.is("JOIN")))
            }
            Kind::Word if token.is("WHEN") => !next.is_any(&["MATCHED", "NOT"]),
            Kind::Word if token.is("VALUES") => next.is_name() || next.is_any(&[",", ")", ";", ""]),
            Kind::Word => !token.is_any(&RESERVED) && !token.is_any(&CLAUSES) && !token.is_any(&AFTER_TABLES),
            kind => matches!(kind, Kind::QuotedName | Kind::String),
        }
    }

    /// Whether the token at this distance begins an operand, rather than continuing one.
    pub(super) fn is_operand_ahead(&self, distance: usize) -> bool {
        let (token, next) = (self.ahead(distance), self.ahead(distance + 1));
        match token.kind {
            // Columns often have these names.
            Kind::Word if token.is_any(&["DESC", "END"]) => {
                next.is_any(&["WHEN", ".", "[", "+", "-", "*", "/", "%", "||"])
            }
            Kind::Word if token.is("NOT") => !next.is_any(&AFTER_OPERANDS),
            Kind::Word => !token.is_any(&AFTER_OPERANDS) && !token.is_any(&RESERVED) && !next.is("BY"),
            Kind::Symbol => token.is_any(&["(", ":"]),
            kind => kind != Kind::End,
        }
    }

    /// A name that is all of the text.
    pub(super) fn whole_name(&mut self) -> Result<Vec<String>> {
        let mut parts = Vec::new();
        while parts.is_empty() || self.accept(".") {
            parts.push(self.plain_identifier()?);
        }
        self.expect_end_of("name").map(|()| parts)
    }

    pub(super) fn plain_identifier(&mut self) -> Result<String> {
        if self.is_postgres() {
            return self.postgres_identifier();
        }
        let is_version1 = self.dialect == Dialect::Version1;
        match self.ahead(0).kind {
            Kind::Word if is_version1 => Ok(self.advance().to_lowercase()),
            Kind::String | Kind::QuotedName if is_version1 && !self.ahead(0).text.starts_with('`') => {
                self.postgres_quoted()
            }
            Kind::Word => Ok(self.advance().to_owned()),
            Kind::String => Ok(literals::string(self.advance())),
            Kind::QuotedName => {
                let quoted = self.advance();
                Ok(quoted[1..quoted.len() - 1].replace("``", "`"))
            }
            _ => Err(self.expected("a name")),
        }
    }

    /// One name, or those in `IDENTIFIER('a' || '.b')`.
    fn identifier_parts(&mut self) -> Result<Vec<String>> {
        if self.dialect != Dialect::Spark || self.ahead(2).kind != Kind::String || !self.accept("IDENTIFIER (") {
            return Ok(vec![self.plain_identifier()?]);
        }
        let (position, mut name) = (self.position(), self.string()?);
        while self.accept("||") {
            name.push_str(&self.string()?);
        }
        self.expect(")")?;
        Parser::new(&name).whole_name().map_err(|error| ParseError { position, ..error })
    }
}
