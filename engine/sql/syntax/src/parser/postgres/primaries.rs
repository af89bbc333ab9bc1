//! Operands: columns, brackets, rows, arrays, and what is written right after one. Pure.

use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::parser::cursor::Parser;
use crate::tree::{Expr, ExprId, Position, SubqueryKind};

/// Functions that are called without brackets.
const VALUE_FUNCTIONS: [&str; 11] = [
    "CURRENT_CATALOG",
    "CURRENT_DATE",
    "CURRENT_ROLE",
    "CURRENT_SCHEMA",
    "CURRENT_TIME",
    "CURRENT_TIMESTAMP",
    "CURRENT_USER",
    "LOCALTIME",
    "LOCALTIMESTAMP",
    "SESSION_USER",
    "USER",
];

impl Parser<'_> {
    /// An operand with its fields, subscripts and casts.
    pub(super) fn postgres_primary(&mut self, start: Position) -> Result<ExprId> {
        let mut value = self.atom(start)?;
        loop {
            value = if self.accept("::") {
                let data_type = self.data_type()?;
                self.add_cast(start, value, data_type)
            } else if self.accept("[") {
                self.element_or_slice(start, value)?
            } else if self.accept(".") {
                self.field(start, value)?
            } else if self.accept("OVERLAPS") {
                self.overlaps(start, value)?
            } else {
                return Ok(value);
            };
        }
    }

    pub(super) fn is_at_value_function(&self) -> bool {
        self.ahead(0).is_any(&VALUE_FUNCTIONS) && !self.ahead(1).is_any(&["(", "."])
    }

    fn atom(&mut self, start: Position) -> Result<ExprId> {
        if let Some(constant) = self.postgres_constant(start)? {
            Ok(constant)
        } else if self.ahead(0).is_name() {
            self.word_operand(start)
        } else if self.is_at("(") {
            self.brackets(start)
        } else if self.is_at("[") {
            self.array(start)
        } else if self.accept("*") {
            self.star(start, Vec::new())
        } else if self.ahead(0).kind == Kind::Parameter {
            let written = self.advance().to_owned();
            Ok(self.add_expr(start, Expr::Parameter(written)))
        } else {
            self.odbc_escape(start)
        }
    }

    fn word_operand(&mut self, start: Position) -> Result<ExprId> {
        if self.is_at_reserved() {
            return Err(self.expected("an expression"));
        }
        if self.is_at("CASE") && !self.ahead(1).is_any(&[",", ")", ".", "FROM"]) {
            return self.case(start);
        }
        let is_subquery = self.ahead(1).is("(") && self.is_query_ahead(2);
        if is_subquery && let Some(is_array) = self.choose(&[("ARRAY", true), ("EXISTS", false)]) {
            return self.subquery(start, if is_array { SubqueryKind::Array } else { SubqueryKind::Exists });
        }
        if self.ahead(1).is("[") && self.accept("ARRAY") {
            return self.array(start);
        }
        if self.ahead(1).is("(") && self.accept("ROW") {
            let fields = if self.accept("( )") { Vec::new() } else { self.tuple(Self::expression)? };
            return Ok(self.add_expr(start, Expr::Row(fields)));
        }
        if self.is_at_value_function() {
            let name = self.advance();
            return Ok(self.add_call(start, name, Vec::new()));
        }
        if let Some(special) = self.special_form()? {
            return Ok(self.add_expr(start, special));
        }
        let parts = self.name()?;
        if self.is_at("(") {
            let call = self.call(parts)?;
            self.call_clauses(start, call)
        } else if self.accept(". *") {
            self.star(start, parts)
        } else {
            Ok(self.add_expr(start, Expr::Column { parts, frame: None }))
        }
    }

    fn brackets(&mut self, start: Position) -> Result<ExprId> {
        if self.is_query_ahead(1) {
            return self.subquery(start, SubqueryKind::Scalar);
        }
        let fields = self.tuple(Self::expression)?;
        Ok(if let [only] = fields[..] { only } else { self.add_expr(start, Expr::Row(fields)) })
    }

    fn array(&mut self, start: Position) -> Result<ExprId> {
        self.expect("[")?;
        let elements = if self.is_at("]") { Vec::new() } else { self.expressions()? };
        self.expect("]").map(|()| self.add_call(start, "array", elements))
    }

    /// What follows `[`. Only DataFusion has a stride.
    fn element_or_slice(&mut self, start: Position, value: ExprId) -> Result<ExprId> {
        let key = if self.is_at(":") { self.add_integer(start, i32::MIN) } else { self.expression()? };
        if !self.accept(":") {
            return self.expect("]").map(|()| self.add_expr(start, Expr::Extract { value, key }));
        }
        let upper = if self.is_at("]") { self.add_integer(start, i32::MAX) } else { self.expression()? };
        let stride = self.clause(":", Self::expression)?;
        let name = if stride.is_some() { "array_slice" } else { "_slice" };
        self.expect("]")?;
        if stride.is_none() && self.is_at("[") {
            return Err(
                self.unsupported("a slice of several dimensions is not supported: unnest the rows, and slice each")
            );
        }
        Ok(self.add_call(start, name, [value, key, upper].into_iter().chain(stride).collect()))
    }

    /// What follows the period after a value that is no plain name.
    fn field(&mut self, start: Position, value: ExprId) -> Result<ExprId> {
        if !self.is_at("*") {
            let (position, field) = (self.position(), self.identifier()?);
            let key = self.add_string(position, field);
            return Ok(self.add_expr(start, Expr::Extract { value, key }));
        }
        let Expr::Column { parts, .. } = self.tree[value].clone() else {
            return Err(
                self.unsupported("(…).* is supported only for a column: name the fields, or call the function in FROM")
            );
        };
        self.advance();
        self.star(start, parts)
    }

    /// What follows OVERLAPS.
    fn overlaps(&mut self, start: Position, left: ExprId) -> Result<ExprId> {
        let right = self.nested(|parser| parser.atom(parser.position()))?;
        match (&self.tree[left], &self.tree[right]) {
            (Expr::Row(left), Expr::Row(right)) if left.len() == 2 && right.len() == 2 => {
                let bounds = [left.as_slice(), right.as_slice()].concat();
                Ok(self.add_call(start, "overlaps", bounds))
            }
            _ => Err(ParseError::new(start, ParseError::SYNTAX, "expected two values on each side of OVERLAPS")),
        }
    }
}
