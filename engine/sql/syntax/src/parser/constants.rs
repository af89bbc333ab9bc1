//! Numbers, strings, typed literals and intervals. Pure.

use std::str::FromStr;

use super::cursor::Parser;
use crate::Dialect;
use crate::error::{ParseError, Result};
use crate::intervals::{self, Unit};
use crate::lexer::Kind;
use crate::literals;
use crate::tree::{Literal, Position};

const INVALID_INTERVAL: &str = "INVALID_INTERVAL_FORMAT";

impl Parser<'_> {
    /// One or more strings, which are joined. In PostgreSQL's SQL only a line break joins them.
    pub fn string(&mut self) -> Result<String> {
        if self.ahead(0).kind != Kind::String {
            return Err(self.expected("a string"));
        }
        if self.dialect != Dialect::Spark {
            return self.postgres_quoted();
        }
        let mut value = literals::string(self.advance());
        while self.ahead(0).kind == Kind::String {
            value.push_str(&literals::string(self.advance()));
        }
        Ok(value)
    }

    /// A number in the range of `T`, perhaps with a minus.
    pub fn integer<T: FromStr>(&mut self) -> Result<T> {
        let sign = if self.accept("-") { "-" } else { "" };
        match format!("{sign}{}", self.ahead(0).text).parse() {
            Ok(value) if self.ahead(0).kind == Kind::Number => {
                self.advance();
                Ok(value)
            }
            _ => Err(self.expected("a number in the allowed range")),
        }
    }

    /// The literal that is next, if one is.
    pub(super) fn literal(&mut self) -> Result<Option<Literal>> {
        match (self.ahead(0).kind, self.ahead(1).kind) {
            (Kind::String, _) => Ok(Some(Literal::String(self.string()?))),
            (Kind::Number, _) => self.number("").map(Some),
            (Kind::Symbol, Kind::Number) => self.clause("-", |parser| parser.number("-")),
            (Kind::Word, _) if self.is_at("INTERVAL") => self.interval(),
            (Kind::Word, _) if !self.ahead(1).is(".") => self.word_literal(),
            _ => Ok(None),
        }
    }

    fn number(&mut self, sign: &str) -> Result<Literal> {
        let Some(number) = literals::number(&[sign, self.ahead(0).text].concat()) else {
            let error = self.expected("a number in the range of its type, or a decimal of at most 38 digits");
            return Err(ParseError { condition: "INVALID_NUMERIC_LITERAL_RANGE", ..error });
        };
        self.advance();
        Ok(number)
    }

    fn word_literal(&mut self) -> Result<Option<Literal>> {
        if let Some(value) = self.choose(&[("NULL", None), ("TRUE", Some(true)), ("FALSE", Some(false))]) {
            return Ok(Some(value.map_or(Literal::Null, Literal::Boolean)));
        }
        let (word, next, mark) = (*self.ahead(0), *self.ahead(1), self.mark());
        if let Some(bytes) = word.text.strip_prefix("0x").and_then(literals::bytes) {
            self.advance();
            return Ok(Some(Literal::Binary(bytes)));
        }
        if next.kind == Kind::String && self.accept("X") {
            let error = ParseError { condition: "INVALID_TYPED_LITERAL", ..self.expected("hexadecimal digits") };
            match literals::bytes(&self.string()?) {
                Some(bytes) => return Ok(Some(Literal::Binary(bytes))),
                None if word.span.end == next.span.start => return Err(error),
                // A column `x` with a string as its alias.
                None => {}
            }
        } else if (next.kind == Kind::String || next.is_any(&["(", "PRECISION", "WITH", "WITHOUT"]))
            && let Ok(Some(data_type)) = self.primitive_type()
            && self.ahead(0).kind == Kind::String
        {
            return Ok(Some(Literal::Typed { data_type, value: self.string()? }));
        }
        self.reset(mark);
        Ok(None)
    }

    /// `INTERVAL 1 MONTH -2 DAYS`. `None` where the word is a column, as in `interval - 1`.
    fn interval(&mut self) -> Result<Option<Literal>> {
        let is_signed_string = self.ahead(1).is("-") && self.ahead(2).kind == Kind::String;
        if !(matches!(self.ahead(1).kind, Kind::Number | Kind::String) || is_signed_string || self.is_quantity_ahead(1))
        {
            return Ok(None);
        }
        let start = self.position();
        self.advance();
        let mut quantities = self.quantities()?;
        while self.is_quantity_ahead(0) {
            quantities.extend(self.quantities()?);
        }
        intervals::sum(&quantities).map(Some).ok_or_else(|| {
            let message = format!("{} overflows the range of intervals", self.text_since(start));
            ParseError::new(start, INVALID_INTERVAL, message)
        })
    }

    fn is_quantity_ahead(&self, distance: usize) -> bool {
        let at = distance + usize::from(self.ahead(distance).is_any(&["+", "-"]));
        matches!(self.ahead(at).kind, Kind::Number | Kind::String) && intervals::unit(self.ahead(at + 1).text).is_some()
    }

    /// `-2 DAYS`, `'1-6' YEAR TO MONTH` or `'1 day 2 hours'`.
    fn quantities(&mut self) -> Result<Vec<(i128, Unit)>> {
        let sign: i128 = self.choose(&[("-", -1), ("+", 1)]).unwrap_or(1);
        let start = self.position();
        let value = if self.ahead(0).kind == Kind::String { self.string()? } else { self.advance().to_owned() };
        let units_start = self.position();
        let found = match intervals::unit(self.ahead(0).text) {
            Some(_) if self.ahead(1).is("TO") => {
                self.interval_fields()?.and_then(|fields| intervals::field_quantities(&value, fields))
            }
            Some(_) => intervals::quantities(&format!("{value} {}", self.advance())),
            None => intervals::quantities(&value).filter(|found| !found.is_empty()),
        };
        let found = found.ok_or_else(|| invalid_interval(start, value.trim(), self.text_since(units_start)))?;
        Ok(found.into_iter().map(|(amount, unit)| (sign * amount, unit)).collect())
    }
}

fn invalid_interval(position: Position, value: &str, units: &str) -> ParseError {
    let examples = "INTERVAL '1-2' YEAR TO MONTH or INTERVAL '1 02:03:04' DAY TO SECOND";
    let message = match units {
        "" if intervals::amount(value).is_some() => format!("an interval has a unit: write INTERVAL '{value}' DAY"),
        "" => format!("'{value}' is no interval: write one as in INTERVAL '1 day 2 hours'"),
        _ => format!("'{value}' is no interval of {}: write one as in {examples}", units.to_uppercase()),
    };
    ParseError::new(position, INVALID_INTERVAL, message)
}
