//! Names, lists and properties, which many statements have. Pure.

use super::Parser;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::{Dialect, Name, Predicate, Properties, literals, path_name};

impl Parser<'_> {
    pub(super) fn is_spark(&self) -> bool {
        self.dialect == Dialect::Spark
    }

    pub(super) fn accept_any(&mut self, choices: &[&str]) -> bool {
        choices.iter().any(|words| self.accept(words))
    }

    pub(super) fn is_at_any(&self, choices: &[&str]) -> bool {
        choices.iter().any(|words| self.is_at(words))
    }

    pub(super) fn is_at_statement_end(&self) -> bool {
        self.ahead(0).is_any(&["", ";"])
    }

    /// The byte at which the next token begins.
    pub(super) fn offset_bytes(&self) -> usize {
        self.position().offset
    }

    /// Passes over tokens until one of `ends` comes outside of parentheses.
    pub(super) fn skip_until(&mut self, ends: &[&str]) {
        while !self.is_at_statement_end() && self.ahead(0).kind != Kind::Unclosed && !self.is_at_any(ends) {
            self.next += self.ahead(0).width;
        }
    }

    /// A name that no version may follow.
    pub(super) fn table_name(&mut self) -> Result<Name> {
        let start = self.position();
        let name = self.name()?;
        // To the lexer of version 1, `t@v3` is one word.
        let suffix = self.text_since(start).rsplit_once("@v").map(|(_, suffix)| suffix);
        if suffix.is_some_and(|suffix| suffix.parse::<u64>().is_ok())
            || self.is_at_any(&["VERSION AS OF", "TIMESTAMP AS OF", "FOR", "@"])
        {
            let written = format!("{} {} …", name.join("."), self.ahead(0).text);
            return Err(
                self.refusal(format!("'{written}' is an older version, which only a query can read: name the table"))
            );
        }
        Ok(name)
    }

    /// Delta Lake takes a string for a path.
    pub(super) fn table_or_path(&mut self) -> Result<Name> {
        if self.is_spark() && self.ahead(0).kind == Kind::String && !self.ahead(1).is(".") {
            return Ok(path_name(&self.string()?));
        }
        self.name()
    }

    /// Items with commas between them, in parentheses or not.
    pub(super) fn items<T>(&mut self, rule: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        if self.accept("( )") {
            Ok(Vec::new())
        } else if self.is_at("(") {
            self.tuple(rule)
        } else {
            self.list(rule)
        }
    }

    /// `('a.b' = 'c', delta.appendOnly = true, path '/data')`
    pub(super) fn properties(&mut self) -> Result<Properties> {
        let mut properties = Properties::new();
        self.items(|parser| {
            let start = parser.position();
            let (key, value) = parser.property()?;
            match properties.insert(key.clone(), value) {
                Some(_) => Err(ParseError::new(
                    start,
                    "DUPLICATE_KEY",
                    format!("the key '{key}' is there twice: give it one value"),
                )),
                None => Ok(()),
            }
        })?;
        Ok(properties)
    }

    /// The same where the last value of a key counts.
    pub(super) fn options(&mut self) -> Result<Properties> {
        let mut options = Properties::new();
        self.expect("(")?;
        while !self.accept(")") {
            options.extend([self.property()?]);
            self.accept(",");
        }
        Ok(options)
    }

    fn property(&mut self) -> Result<(String, String)> {
        let key = self.property_word()?;
        self.accept("=");
        Ok((key, self.property_word()?))
    }

    /// A key or a value: a string, a number, or names with periods, in their own case.
    pub(super) fn property_word(&mut self) -> Result<String> {
        if let Some(flag) = ["true", "false"].into_iter().find(|flag| self.accept(flag)) {
            return Ok(flag.to_owned());
        }
        let sign = if self.accept("-") { "-" } else { "" };
        let mut parts = Vec::new();
        while parts.is_empty() || self.accept(".") {
            parts.push(self.token_value().map_err(|_| self.expected("'key' = 'value'"))?);
        }
        Ok(format!("{sign}{}", parts.join(".")))
    }

    /// One word or number as it is written, or what is in one pair of quotes. Spark would join the strings of `'key' 'value'`.
    pub(super) fn token_value(&mut self) -> Result<String> {
        match self.ahead(0).kind {
            Kind::Word | Kind::Number => Ok(self.advance().to_owned()),
            Kind::String if self.is_spark() => Ok(literals::string(self.advance())),
            Kind::String => self.string(),
            _ => self.plain_identifier(),
        }
    }

    pub(super) fn written_condition(&mut self) -> Result<Predicate> {
        let start = self.position();
        let expr = self.condition()?;
        Ok(Predicate { expr, text: self.text_since(start).to_owned() })
    }

    /// Whether CASCADE is next, and not RESTRICT.
    pub(super) fn cascades(&mut self) -> bool {
        !self.accept("RESTRICT") && self.accept("CASCADE")
    }

    /// `WITH [NO] DATA`
    pub(super) fn has_data(&mut self) -> bool {
        self.accept("WITH DATA") || !self.accept("WITH NO DATA")
    }
}
