//! Keywords, names, lists and properties of a definition, read one after the other. Pure.

use std::collections::BTreeMap;

use datafusion::sql::sqlparser::ast::{DataType, ObjectName, Query, Statement};
use datafusion::sql::sqlparser::parser::{Parser, ParserError};
use datafusion::sql::sqlparser::tokenizer::{Location, Token};
use lake_engine_base::{EngineError, Result};
use lake_job::Language;

use crate::mistakes;
use crate::statement::{Reading, refused};

/// A position in a statement.
pub(super) struct Cursor<'a> {
    pub(super) reading: Reading<'a>,
    text: &'a str,
    parser: Parser<'static>,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(reading: Reading<'a>, text: &'a str) -> Result<Self> {
        Ok(Self { reading, text, parser: lake_job::statement_parser(reading.language, text).map_err(syntax)? })
    }

    /// Whether these keywords and marks, with spaces between them, come next.
    pub(super) fn is_next(&self, words: &str) -> bool {
        // Names and strings print with their quotes, so that they equal no keyword.
        let is_at =
            |(at, word): (usize, &str)| self.parser.peek_nth_token_ref(at).token.to_string().eq_ignore_ascii_case(word);
        words.split(' ').enumerate().all(is_at)
    }

    /// Takes all of these words, or none.
    pub(super) fn take(&mut self, words: &str) -> bool {
        let is_next = self.is_next(words);
        if is_next {
            words.split(' ').for_each(|_| self.parser.advance_token());
        }
        is_next
    }

    pub(super) fn take_any(&mut self, choices: &[&str]) -> bool {
        choices.iter().any(|words| self.take(words))
    }

    pub(super) fn expect(&mut self, words: &str) -> Result<()> {
        if self.take(words) { Ok(()) } else { self.expected(words) }
    }

    pub(super) fn is_at_end(&self) -> bool {
        matches!(self.parser.peek_token_ref().token, Token::EOF | Token::SemiColon)
    }

    pub(super) fn expect_end(&mut self) -> Result<()> {
        while self.take(";") {}
        if self.is_at_end() { Ok(()) } else { self.expected("the end of the statement") }
    }

    /// Passes over tokens until one of `ends` comes outside of parentheses.
    pub(super) fn skip_until(&mut self, ends: &[&str]) {
        let mut depth = 0_usize;
        while !self.is_at_end() && (depth > 0 || !ends.iter().any(|end| self.is_next(end))) {
            match self.parser.next_token().token {
                Token::LParen => depth += 1,
                Token::RParen => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
    }

    /// The refusal of what comes next. `usage` says what may stand there.
    pub(super) fn unsupported(&self, usage: &str) -> EngineError {
        refused(&format!("{usage}; found {}", self.parser.peek_token_ref().token))
    }

    pub(super) fn object_name(&mut self) -> Result<ObjectName> {
        self.parser.parse_object_name(false).map_err(syntax)
    }

    /// One name, in the case that its language gives to a column.
    pub(super) fn identifier(&mut self) -> Result<String> {
        let name = self.parser.parse_identifier().map_err(syntax)?;
        Ok(self.reading.named(&name))
    }

    /// A column, or a field inside one.
    pub(super) fn column_path(&mut self) -> Result<Vec<String>> {
        let mut path = vec![self.identifier()?];
        while self.take(".") {
            path.push(self.identifier()?);
        }
        Ok(path)
    }

    pub(super) fn data_type(&mut self) -> Result<DataType> {
        self.parser.parse_data_type().map_err(syntax)
    }

    pub(super) fn string(&mut self) -> Result<String> {
        let Token::SingleQuotedString(text) = self.parser.peek_token().token else {
            return self.expected("a string in quotes");
        };
        self.parser.advance_token();
        Ok(text)
    }

    /// An expression as it is written. Delta tables keep it in Spark's SQL.
    pub(super) fn expression(&mut self) -> Result<String> {
        self.check_language()?;
        let start = self.offset(self.parser.get_current_token().span.end);
        // The parser would take `DEFAULT 0 NOT NULL` for one expression.
        self.skip_until(&[",", ")", "NOT NULL", "COMMENT"]);
        let text =
            self.text.get(start..self.offset(self.parser.get_current_token().span.end)).unwrap_or_default().trim();
        lake_job::spark_expression(text).map_err(syntax)?;
        Ok(text.to_owned())
    }

    /// The same in parentheses, which are left out.
    pub(super) fn enclosed_expression(&mut self) -> Result<String> {
        self.check_language()?;
        let start = self.offset(self.parser.peek_token_ref().span.end);
        self.expect("(")?;
        self.parser.parse_expr().map_err(syntax)?;
        let end = self.offset(self.parser.peek_token_ref().span.start);
        self.expect(")")?;
        Ok(self.text.get(start..end).unwrap_or_default().trim().to_owned())
    }

    /// The query that the statement ends with.
    pub(super) fn query(&mut self) -> Result<Box<Query>> {
        match lake_job::parse_rest(self.reading.language, &mut self.parser).map_err(syntax)? {
            Statement::Query(query) => Ok(query),
            _ => Err(refused("CREATE TABLE … AS takes a SELECT")),
        }
    }

    /// Items with commas between them, in parentheses or not.
    pub(super) fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        if self.take("( )") {
            return Ok(Vec::new());
        }
        let is_enclosed = self.take("(");
        let mut items = vec![item(self)?];
        while self.take(",") {
            items.push(item(self)?);
        }
        if is_enclosed {
            self.expect(")")?;
        }
        Ok(items)
    }

    /// `('a.b' = 'c', delta.appendOnly = true, path '/data')`
    pub(super) fn properties(&mut self) -> Result<BTreeMap<String, String>> {
        let pairs = self.list(|cursor| {
            let key = cursor.property_word()?;
            cursor.take("=");
            Ok((key, cursor.property_word()?))
        })?;
        let mut properties = BTreeMap::new();
        for (key, value) in pairs {
            if properties.insert(key.clone(), value).is_some() {
                return Err(EngineError::invalid(
                    "sql-syntax",
                    format!("the key '{key}' is there twice: give it one value"),
                ));
            }
        }
        Ok(properties)
    }

    /// A key or a value: a string, a number, or names with dots, in their own case.
    pub(super) fn property_word(&mut self) -> Result<String> {
        if let Some(flag) = ["true", "false"].into_iter().find(|flag| self.take(flag)) {
            return Ok(flag.to_owned());
        }
        let mut text = String::from(if self.take("-") { "-" } else { "" });
        loop {
            match self.parser.peek_token().token {
                Token::SingleQuotedString(part) | Token::Number(part, _) => text.push_str(&part),
                Token::Word(word) => text.push_str(&word.value),
                _ => return self.expected("'key' = 'value'"),
            }
            self.parser.advance_token();
            if !self.take(".") {
                return Ok(text);
            }
            text.push('.');
        }
    }

    fn check_language(&self) -> Result<()> {
        if self.reading.language == Language::Spark {
            return Ok(());
        }
        Err(refused("a table keeps CHECK, DEFAULT and GENERATED in Spark's SQL: use `lake sql` or PySpark"))
    }

    fn expected<T>(&self, what: &str) -> Result<T> {
        self.parser.expected(what, self.parser.peek_token()).map_err(syntax)
    }

    /// The byte of a line and column, which both count from 1.
    fn offset(&self, location: Location) -> usize {
        let index = |number: u64| usize::try_from(number.saturating_sub(1)).unwrap_or(usize::MAX);
        let line: usize = self.text.split_inclusive('\n').take(index(location.line)).map(str::len).sum();
        let before = self.text.get(line..).unwrap_or_default().chars().take(index(location.column));
        line + before.map(char::len_utf8).sum::<usize>()
    }
}

fn syntax(error: ParserError) -> EngineError {
    mistakes::located(error.into())
}
