//! DECLARE, SET VAR and EXECUTE IMMEDIATE, and the places in a text that take values. Pure.

use std::ops::Range;

use super::cursor::Parser;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::statement::VariableStatement;
use crate::tree::{Expr, Expression};

const VARIABLE: [&str; 2] = ["VAR", "VARIABLE"];

impl<'t> Parser<'t> {
    /// Whether such a statement is next. Within a script, every SET is one.
    pub fn is_at_variable_statement(&self) -> bool {
        self.is_at("DECLARE")
            || self.is_at("EXECUTE IMMEDIATE")
            || (self.is_at("SET")
                && self.ahead(1).is_any(&VARIABLE)
                && (self.ahead(2).is_name() || self.ahead(2).is("(")))
            || (self.is_at("DROP") && self.ahead(1).is_any(&["TEMP", "TEMPORARY"]) && self.ahead(2).is_any(&VARIABLE))
    }

    /// A statement about variables.
    pub fn variable_statement(&mut self) -> Result<VariableStatement<'t>> {
        if self.accept("DECLARE") {
            self.declaration()
        } else if self.accept("EXECUTE IMMEDIATE") {
            self.execute_immediate()
        } else if self.accept("DROP TEMPORARY") || self.accept("DROP TEMP") {
            self.advance();
            Ok(VariableStatement::Drop { if_exists: self.accept("IF EXISTS"), name: self.name()? })
        } else {
            self.assignments()
        }
    }

    /// The bytes of the next `IDENTIFIER(…)` that has no other one in it, and its argument.
    pub fn next_identifier_clause(&mut self) -> Option<(Range<usize>, Expression)> {
        while self.ahead(0).kind != Kind::End {
            let (start, mark) = (self.position(), self.mark());
            let is_clause = |at: usize| self.ahead(at).is("IDENTIFIER") && self.ahead(at + 1).is("(");
            let is_innermost = is_clause(0) && !(2..self.ahead(1).width).any(is_clause);
            self.advance();
            if is_innermost && let Ok(root) = self.parenthesized(Self::expression) {
                let bytes = start.offset..self.span_since(start).end.offset;
                return Some((bytes, Expression { tree: std::mem::take(&mut self.tree), root }));
            }
            self.reset(mark + 1);
        }
        None
    }

    /// The bytes of each `?`, and of each `:name` with that name.
    pub fn parameter_markers(&self) -> Vec<(Range<usize>, Option<&'t str>)> {
        let mut markers = Vec::new();
        for three in self.tokens.windows(3) {
            let [before, token, after] = three else { continue };
            // `payload:id` and `STRUCT<id: INT>` have none.
            let follows_value = before.span.end == token.span.start && (before.is_name() || before.is_any(&[")", "]"]));
            if token.is("?") {
                markers.push((token.span.start.offset..token.span.end.offset, None));
            } else if token.is(":") && !follows_value && after.is_name() && after.span.start == token.span.end {
                markers.push((token.span.start.offset..after.span.end.offset, Some(after.text.trim_matches('`'))));
            }
        }
        markers
    }

    fn declaration(&mut self) -> Result<VariableStatement<'t>> {
        let replaces = self.accept("OR REPLACE");
        // `DECLARE var INT` declares `var`.
        let is_only_type = self.ahead(2).is_any(&["", ";", "(", "<"]);
        if self.ahead(0).is_any(&VARIABLE) && self.ahead(1).is_name() && !self.ahead(1).is("DEFAULT") && !is_only_type {
            self.advance();
        }
        let names = self.list(Self::name)?;
        let has_type = !self.is_at("DEFAULT") && !self.is_at("=");
        if self.ahead(0).is_any(&["", ";"]) {
            let condition = "INVALID_SQL_SYNTAX.VARIABLE_TYPE_OR_DEFAULT_REQUIRED";
            return Err(ParseError { condition, ..self.expected("a type or DEFAULT") });
        }
        let data_type = if has_type { Some(self.fragment(Self::data_type)?.text) } else { None };
        let has_default = self.accept("DEFAULT") || self.accept("=");
        let default = if has_default { Some(self.fragment(Self::expression)?.text) } else { None };
        Ok(VariableStatement::Declare { names, data_type, default, replaces })
    }

    fn assignments(&mut self) -> Result<VariableStatement<'t>> {
        self.expect("SET")?;
        if self.ahead(0).is_any(&VARIABLE) && !self.ahead(1).is_any(&["=", "."]) {
            self.advance();
        }
        if self.is_at("(") {
            let targets = self.tuple(Self::name)?;
            self.expect("=")?;
            let query = self.parenthesized(|parser| parser.fragment(Self::query))?.text;
            return Ok(VariableStatement::SetFromQuery { targets, query });
        }
        let assignments = self.list(|parser| {
            let target = parser.name()?;
            parser.expect("=")?;
            Ok((target, parser.fragment(Self::expression)?.text))
        });
        assignments.map(VariableStatement::Set)
    }

    fn execute_immediate(&mut self) -> Result<VariableStatement<'t>> {
        let sql = self.fragment(Self::expression)?.text;
        let targets = self.clause("INTO", |parser| parser.list(Self::name))?.unwrap_or_default();
        let arguments = self.clause("USING", |parser| {
            let is_list = parser.is_at("(") && parser.after_brackets(0).is_any(&["", ";"]) && !parser.is_query_ahead(1);
            if is_list { parser.tuple(Self::using_argument) } else { parser.list(Self::using_argument) }
        })?;
        Ok(VariableStatement::ExecuteImmediate { sql, targets, arguments: arguments.unwrap_or_default() })
    }

    fn using_argument(&mut self) -> Result<(Option<String>, &'t str)> {
        let (start, value) = (self.position(), self.expression()?);
        let text = self.text_since(start);
        if self.accept("AS") || self.is_at_column_alias() {
            return Ok((Some(self.identifier()?), text));
        }
        Ok((if let Expr::Column { parts, .. } = &self.tree[value] { parts.last().cloned() } else { None }, text))
    }
}
