//! Numbers, strings, typed literals and intervals. Pure.

use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::parser::cursor::Parser;
use crate::tree::{DataType, Expr, ExprId, Literal, NamedType, Position};
use crate::{intervals, literals};

/// The second word of a type that has several.
const TYPE_WORDS: [&str; 6] = ["CHAR", "CHARACTER", "PRECISION", "VARYING", "WITH", "WITHOUT"];

impl Parser<'_> {
    /// The constant that is next, if one is.
    pub(super) fn postgres_constant(&mut self, start: Position) -> Result<Option<ExprId>> {
        let token = *self.ahead(0);
        let literal = match token.kind {
            Kind::Number => match token.text.strip_prefix("0x") {
                Some(digits) => self.hexadecimal(digits)?,
                None => number(&self.advance().replace('_', "")),
            },
            Kind::String if token.text.starts_with(['b', 'B']) => {
                return Err(self.unsupported("bit strings are not supported: use an integer or bytea"));
            }
            Kind::String if token.text.starts_with(['x', 'X']) => {
                self.hexadecimal(token.text[1..].trim_matches('\''))?
            }
            Kind::String => Literal::String(self.string()?),
            Kind::Word | Kind::QuotedName => {
                match self.choose(&[("NULL", None), ("TRUE", Some(true)), ("FALSE", Some(false))]) {
                    Some(value) => value.map_or(Literal::Null, Literal::Boolean),
                    None => return self.typed_literal(start),
                }
            }
            _ => return Ok(None),
        };
        Ok(Some(self.add_expr(start, Expr::Literal(literal))))
    }

    /// The negative of a number. Its type may be another one: 2147483648 is a `bigint`, and its negative an `integer`.
    pub(super) fn negated_number(&self, value: ExprId) -> Option<Literal> {
        let text = match &self.tree[value] {
            Expr::Literal(Literal::Int(value)) => value.to_string(),
            Expr::Literal(Literal::BigInt(value)) => value.to_string(),
            Expr::Literal(Literal::Typed { value, .. }) => value.clone(),
            _ => return None,
        };
        Some(text.strip_prefix('-').map_or_else(|| number(&format!("-{text}")), number))
    }

    pub(super) fn add_integer(&mut self, start: Position, value: i32) -> ExprId {
        self.add_expr(start, Expr::Literal(Literal::Int(value)))
    }

    pub(super) fn add_cast(&mut self, start: Position, value: ExprId, data_type: DataType) -> ExprId {
        self.add_expr(start, Expr::Cast { value, data_type, is_try: false })
    }

    fn hexadecimal(&mut self, digits: &str) -> Result<Literal> {
        let invalid = || ParseError { condition: "INVALID_TYPED_LITERAL", ..self.expected("hexadecimal digits") };
        let bytes = literals::bytes(digits).ok_or_else(invalid)?;
        self.advance();
        Ok(Literal::Binary(bytes))
    }

    /// `type 'text'`.
    fn typed_literal(&mut self, start: Position) -> Result<Option<ExprId>> {
        if self.is_at("INTERVAL")
            && let Some(interval) = self.interval_literal(start)?
        {
            return Ok(Some(interval));
        }
        let (mark, next) = (self.mark(), self.ahead(1));
        let may_be_type = next.kind == Kind::String
            || next.is_any(&TYPE_WORDS)
            || (next.is("(") && self.ahead(2).kind == Kind::Number)
            || (next.is(".") && self.ahead(3).kind == Kind::String);
        if !may_be_type || self.is_at("CASE") || self.is_at_reserved() {
            return Ok(None);
        }
        let (Ok(mut data_type), Kind::String) = (self.simple_type(), self.ahead(0).kind) else {
            self.reset(mark);
            return Ok(None);
        };
        // Here `char` without a length has any length, and not 1.
        if let DataType::Named(named) = &mut data_type
            && named.name == "bpchar"
            && !self.tokens[self.next - 1].is(")")
        {
            named.modifiers.clear();
        }
        let (position, text) = (self.position(), self.string()?);
        let value = self.add_string(position, text);
        Ok(Some(self.add_cast(start, value, data_type)))
    }

    /// `INTERVAL '1' DAY`, and DataFusion's `INTERVAL 1 DAY` and `INTERVAL '2' WEEKS`.
    fn interval_literal(&mut self, start: Position) -> Result<Option<ExprId>> {
        let is_signed = self.ahead(1).is_any(&["-", "+"])
            && self.ahead(2).kind == Kind::Number
            && intervals::unit(self.ahead(3).text).is_some();
        if !is_signed && !matches!(self.ahead(1).kind, Kind::Number | Kind::String) {
            return Ok(None);
        }
        self.advance();
        let (position, is_string) = (self.position(), self.ahead(0).kind == Kind::String);
        let sign = if is_signed { self.advance() } else { "" };
        let mut text = if is_string { self.string()? } else { [sign, self.advance()].concat() };
        let is_unit = intervals::unit(self.ahead(0).text).is_some() && !(is_string && self.is_at_interval_field());
        let named = if is_unit && intervals::amount(&text).is_some() {
            text = format!("{text} {}", self.advance().to_ascii_lowercase());
            NamedType::new("interval")
        } else {
            self.interval_type()?
        };
        let value = self.add_string(position, text);
        Ok(Some(self.add_cast(start, value, named.into())))
    }
}

fn number(text: &str) -> Literal {
    match text.parse::<i64>() {
        Ok(value) => i32::try_from(value).map_or(Literal::BigInt(value), Literal::Int),
        Err(_) => Literal::Typed { data_type: NamedType::new("numeric").into(), value: text.to_owned() },
    }
}
