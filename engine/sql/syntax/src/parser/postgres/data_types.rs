//! Types, by their names in PostgreSQL's catalogue. Pure.

use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::parser::cursor::Parser;
use crate::tree::{DataType, NamedType};

/// SQL's names, each before those that it begins with.
const SYNONYMS: [(&str, &str); 20] = [
    ("BIGINT", "int8"),
    ("BIT VARYING", "varbit"),
    ("BOOLEAN", "bool"),
    ("CHAR VARYING", "varchar"),
    ("CHAR", "bpchar"),
    ("CHARACTER VARYING", "varchar"),
    ("CHARACTER", "bpchar"),
    ("DEC", "numeric"),
    ("DECIMAL", "numeric"),
    ("DOUBLE PRECISION", "float8"),
    ("INT", "int4"),
    ("INTEGER", "int4"),
    ("NATIONAL CHAR VARYING", "varchar"),
    ("NATIONAL CHAR", "bpchar"),
    ("NATIONAL CHARACTER VARYING", "varchar"),
    ("NATIONAL CHARACTER", "bpchar"),
    ("NCHAR VARYING", "varchar"),
    ("NCHAR", "bpchar"),
    ("REAL", "float4"),
    ("SMALLINT", "int2"),
];
const INTERVAL_FIELDS: [&str; 6] = ["YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND"];
/// The digits of a fraction of a second. More are read as this.
const MAX_SECONDS_PRECISION: i32 = 6;

impl Parser<'_> {
    pub(in crate::parser) fn postgres_type(&mut self) -> Result<DataType> {
        let is_nested = self.ahead(0).is_any(&["ARRAY", "MAP", "STRUCT"]) && self.ahead(1).is("<");
        let element = if is_nested { self.element_type()? } else { self.simple_type()? };
        if self.accept("ARRAY") {
            return self.array_bound().map(|_| DataType::Array(Box::new(element)));
        }
        self.dimensions(element)
    }

    /// One that has no other types in it.
    pub(super) fn simple_type(&mut self) -> Result<DataType> {
        let synonym = self.choose(&SYNONYMS);
        let name = match synonym {
            Some(name) => name.to_owned(),
            None if self.ahead(0).is_any(&["DOUBLE", "STRING", "TINYINT"]) => return self.element_type(),
            None if self.accept("FLOAT") => return self.float_type(),
            None if self.accept("INTERVAL") => return self.interval_type().map(DataType::from),
            None if self.ahead(0).is_any(&["TIME", "TIMESTAMP"]) => return self.datetime_type(),
            None if self.ahead(0).is_name() && !self.is_at_reserved() => {
                let parts = self.name()?;
                let is_builtin = parts.len() > 1 && parts.first().is_some_and(|schema| schema == "pg_catalog");
                parts[usize::from(is_builtin)..].join(".")
            }
            None => return Err(self.expected("a type")),
        };
        let mut modifiers =
            if !self.accept("( MAX )") && self.is_at("(") { self.tuple(Self::integer)? } else { Vec::new() };
        let bits = [("int2", 16), ("int4", 32), ("int8", 64)].into_iter().find(|(integer, _)| *integer == name);
        if let Some((_, bits)) = bits {
            // DataFusion takes a display width, as in `int(11)`.
            modifiers.clear();
            if self.accept("UNSIGNED") {
                return Ok(DataType::Unsigned { bits });
            }
        } else if synonym == Some("bpchar") && modifiers.is_empty() {
            modifiers.push(1);
        }
        Ok(NamedType { name, modifiers, fields: None }.into())
    }

    /// What follows INTERVAL.
    pub(super) fn interval_type(&mut self) -> Result<NamedType> {
        let fields = if self.is_at_interval_field() { self.interval_fields()? } else { None };
        Ok(NamedType { name: "interval".to_owned(), modifiers: self.seconds_precision()?, fields })
    }

    pub(super) fn is_at_interval_field(&self) -> bool {
        self.ahead(0).is_any(&INTERVAL_FIELDS)
    }

    fn float_type(&mut self) -> Result<DataType> {
        let start = self.position();
        let bits: i32 = if self.is_at("(") { self.parenthesized(Self::integer)? } else { 53 };
        match bits {
            1..=24 => Ok(NamedType::new("float4").into()),
            25..=53 => Ok(NamedType::new("float8").into()),
            _ => Err(ParseError::new(start, ParseError::SYNTAX, "precision for type float must be from 1 to 53 bits")),
        }
    }

    fn datetime_type(&mut self) -> Result<DataType> {
        let (mut name, modifiers) = (self.advance().to_ascii_lowercase(), self.seconds_precision()?);
        if self.choose(&[("WITH TIME ZONE", true), ("WITHOUT TIME ZONE", false)]) == Some(true) {
            name.push_str("tz");
        }
        Ok(NamedType { name, modifiers, fields: None }.into())
    }

    fn seconds_precision(&mut self) -> Result<Vec<i32>> {
        if !self.is_at("(") {
            return Ok(Vec::new());
        }
        let digits: u16 = self.parenthesized(Self::integer)?;
        Ok(vec![i32::from(digits).min(MAX_SECONDS_PRECISION)])
    }

    fn dimensions(&mut self, element: DataType) -> Result<DataType> {
        if !self.array_bound()? {
            return Ok(element);
        }
        self.nested(|parser| parser.dimensions(DataType::Array(Box::new(element))))
    }

    /// Reads `[]` or `[3]`, if that is next. The number has no effect in PostgreSQL.
    fn array_bound(&mut self) -> Result<bool> {
        if !self.accept("[") {
            return Ok(false);
        }
        if self.ahead(0).kind == Kind::Number {
            self.integer::<u32>()?;
        }
        self.expect("]").map(|()| true)
    }
}
