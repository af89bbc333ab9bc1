//! Names and aliases, and which words cannot be one. Pure.

use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::parser::cursor::Parser;

/// These begin a clause, so they are no column and need AS to be an alias.
const CLAUSES: [&str; 11] =
    ["AS", "EXCEPT", "FOR", "FROM", "HAVING", "INTERSECT", "INTO", "ON", "SELECT", "UNION", "WHERE"];
/// These begin a clause, too, but are a column where an operand must stand.
const WEAK_CLAUSES: [&str; 11] =
    ["CREATE", "FETCH", "GRANT", "GROUP", "LIMIT", "OFFSET", "ORDER", "RETURNING", "TO", "WINDOW", "WITH"];
const AFTER_TABLES: [&str; 15] = [
    "CROSS",
    "DEFAULT",
    "DO",
    "FULL",
    "INNER",
    "JOIN",
    "LATERAL",
    "LEFT",
    "NATURAL",
    "OUTER",
    "RIGHT",
    "TABLE",
    "TABLESAMPLE",
    "USING",
    "WHEN",
];
const BETWEEN_OPERANDS: [&str; 6] = ["AND", "DISTINCT", "ELSE", "OR", "THEN", "WHEN"];

impl Parser<'_> {
    /// One part of a name. Only ASCII letters are folded.
    pub(in crate::parser) fn postgres_identifier(&mut self) -> Result<String> {
        match self.ahead(0).kind {
            Kind::Word => Ok(self.advance().to_ascii_lowercase()),
            Kind::QuotedName | Kind::String => {
                let (start, name) = (self.position(), self.postgres_quoted()?);
                if name.is_empty() {
                    return Err(ParseError::new(start, ParseError::SYNTAX, "zero-length delimited identifier"));
                }
                Ok(name)
            }
            _ => Err(self.expected("a name")),
        }
    }

    pub(in crate::parser) fn postgres_column_aliases(&mut self) -> Result<Vec<String>> {
        self.tuple(|parser| {
            let name = parser.identifier()?;
            if parser.ahead(0).is_name() {
                return Err(
                    parser.unsupported("column definition lists are not supported: cast the columns in the SELECT")
                );
            }
            Ok(name)
        })
    }

    pub(in crate::parser) fn is_at_postgres_column_alias(&self) -> bool {
        match self.ahead(0).kind {
            Kind::Word => !self.is_at_clause(),
            kind => matches!(kind, Kind::QuotedName | Kind::String),
        }
    }

    pub(in crate::parser) fn is_at_postgres_table_alias(&self) -> bool {
        let (token, next) = (self.ahead(0), self.ahead(1));
        if token.is_any(&["ANTI", "SEMI"]) {
            !next.is("JOIN")
        } else if token.is_any(&["OVERRIDING", "SET", "VALUES"]) {
            !next.is("(") && !self.begins_operand(1)
        } else {
            !token.is_any(&AFTER_TABLES) && self.is_at_postgres_column_alias()
        }
    }

    /// Whether the next word begins a clause of a query or of the statement around it.
    pub(super) fn is_at_clause(&self) -> bool {
        let token = self.ahead(0);
        token.is_any(&CLAUSES)
            || token.is_any(&WEAK_CLAUSES)
            || (token.is("QUALIFY") && self.begins_operand(1))
            || (token.is_any(&["CLUSTER", "DISTRIBUTE", "SORT"]) && self.ahead(1).is("BY"))
    }

    /// Whether the next word cannot be a column or a function.
    pub(super) fn is_at_reserved(&self) -> bool {
        let token = self.ahead(0);
        token.is_any(&CLAUSES) || token.is_any(&BETWEEN_OPERANDS) || (token.is_name() && self.is_at_clause_with_by())
    }

    /// Whether the token at this distance begins an operand, rather than ending a list.
    pub(super) fn begins_operand(&self, distance: usize) -> bool {
        let token = self.ahead(distance);
        match token.kind {
            Kind::Word => !token.is_any(&CLAUSES) && !token.is_any(&WEAK_CLAUSES),
            Kind::Symbol => token.is_any(&["(", "[", "-", "+"]),
            kind => kind != Kind::End,
        }
    }

    pub(super) fn is_at_clause_with_by(&self) -> bool {
        self.is_at("GROUP BY") || self.is_at("ORDER BY")
    }
}
