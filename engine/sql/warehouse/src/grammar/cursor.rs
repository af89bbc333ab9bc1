//! Keywords, names, lists and properties of a statement, read one after the other. Pure.

use std::collections::BTreeMap;

use datafusion::sql::sqlparser::ast::{DataType, ObjectName, Statement};
use datafusion::sql::sqlparser::parser::{Parser, ParserError};
use datafusion::sql::sqlparser::tokenizer::Token;
use lake_engine_base::{EngineError, Result};
use lake_job::Language;
use lake_syntax::{self as ast, ParseError};

use crate::mistakes;
use crate::query::Query;
use crate::statement::{Reading, older_version, refused};

const STORED_EXPRESSIONS: &str = "a table keeps CHECK, DEFAULT and GENERATED in Spark's SQL: use `lake sql` or PySpark";

/// A position in a statement.
pub(super) struct Cursor<'a> {
    pub(super) reading: Reading<'a>,
    pub(super) text: &'a str,
    tokens: Tokens<'a>,
}

enum Tokens<'a> {
    Version1(Box<Parser<'static>>),
    Tree(Box<ast::Parser<'a>>),
}

/// The type of a new column.
#[derive(Debug, Clone)]
pub(crate) enum ColumnType {
    Version1(DataType),
    /// With its text.
    Tree(ast::DataType, String),
}

impl<'a> Cursor<'a> {
    pub(super) fn new(reading: Reading<'a>, text: &'a str) -> Result<Self> {
        let tokens = match reading.language {
            Language::Spark => Tokens::Tree(Box::new(ast::Parser::new(text))),
            Language::Postgres => Tokens::Tree(Box::new(ast::Parser::postgres(text))),
            language @ Language::DataFusion => {
                Tokens::Version1(Box::new(lake_job_sql::statement_parser(language, text).map_err(syntax)?))
            }
        };
        let mut cursor = Self { reading, text, tokens };
        while cursor.take(";") {}
        Ok(cursor)
    }

    /// Our own parser. In the SQL of version 1 only expressions that a table would keep lead here.
    pub(super) fn parser(&mut self) -> Result<&mut ast::Parser<'a>> {
        match &mut self.tokens {
            Tokens::Tree(parser) => Ok(&mut **parser),
            Tokens::Version1(_) => Err(refused(STORED_EXPRESSIONS)),
        }
    }

    /// Applies a rule of that parser.
    pub(super) fn read<T>(&mut self, rule: impl FnOnce(&mut ast::Parser<'a>) -> Result<T, ParseError>) -> Result<T> {
        rule(self.parser()?).map_err(tree_syntax)
    }

    pub(super) fn read_with_text<T>(
        &mut self,
        rule: impl FnOnce(&mut ast::Parser<'a>) -> Result<T, ParseError>,
    ) -> Result<(T, String)> {
        let start = self.parser()?.position();
        Ok((self.read(rule)?, self.parser()?.text_since(start).to_owned()))
    }

    /// The byte at which the next token begins.
    pub(super) fn offset(&mut self) -> Result<usize> {
        Ok(self.parser()?.position().offset)
    }

    /// The nodes of a statement that has been read to its end.
    pub(super) fn finish(&mut self) -> Result<ast::Tree> {
        self.expect_end()?;
        Ok(std::mem::replace(self.parser()?, ast::Parser::new("")).finish())
    }

    /// Whether these keywords and marks, with spaces between them, come next.
    pub(super) fn is_next(&self, words: &str) -> bool {
        match &self.tokens {
            Tokens::Tree(parser) => parser.is_at(words),
            // Names and strings print with their quotes, so that they equal no keyword.
            Tokens::Version1(parser) => {
                let mut words = words.split(' ').enumerate();
                words.all(|(at, word)| parser.peek_nth_token_ref(at).token.to_string().eq_ignore_ascii_case(word))
            }
        }
    }

    pub(super) fn is_at_query(&self) -> bool {
        match &self.tokens {
            Tokens::Tree(parser) => parser.is_at_query(),
            Tokens::Version1(_) => ["SELECT", "( SELECT", "VALUES"].iter().any(|words| self.is_next(words)),
        }
    }

    fn advance(&mut self) {
        match &mut self.tokens {
            Tokens::Version1(parser) => parser.advance_token(),
            Tokens::Tree(parser) => {
                parser.advance();
            }
        }
    }

    /// The next token as it is written.
    pub(super) fn peek(&mut self) -> String {
        match &mut self.tokens {
            Tokens::Version1(parser) => parser.peek_token_ref().token.to_string(),
            Tokens::Tree(parser) if parser.is_at_end() => Token::EOF.to_string(),
            Tokens::Tree(parser) => {
                let (mark, token) = (parser.mark(), parser.advance().to_owned());
                parser.reset(mark);
                token
            }
        }
    }

    /// Takes all of these words, or none.
    pub(super) fn take(&mut self, words: &str) -> bool {
        let is_next = self.is_next(words);
        if is_next {
            words.split(' ').for_each(|_| self.advance());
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
        match &self.tokens {
            Tokens::Version1(parser) => matches!(parser.peek_token_ref().token, Token::EOF | Token::SemiColon),
            Tokens::Tree(parser) => parser.is_at_end() || parser.is_at(";"),
        }
    }

    pub(super) fn expect_end(&mut self) -> Result<()> {
        if matches!(self.tokens, Tokens::Tree(_)) {
            return self.read(ast::Parser::expect_end);
        }
        while self.take(";") {}
        if self.is_at_end() { Ok(()) } else { self.expected("the end of the statement") }
    }

    /// Passes over tokens until one of `ends` comes outside of parentheses.
    pub(super) fn skip_until(&mut self, ends: &[&str]) {
        let mut depth = 0_usize;
        while !self.is_at_end() && (depth > 0 || !ends.iter().any(|end| self.is_next(end))) {
            depth = (depth + usize::from(self.is_next("("))).saturating_sub(usize::from(self.is_next(")")));
            self.advance();
        }
    }

    /// The refusal of what comes next. `usage` says what may stand there.
    pub(super) fn unsupported(&mut self, usage: &str) -> EngineError {
        refused(&format!("{usage}; found {}", self.peek()))
    }

    pub(super) fn object_name(&mut self) -> Result<ObjectName> {
        let Tokens::Version1(parser) = &mut self.tokens else {
            return Ok(self.reading.object_name(&self.table_name()?));
        };
        parser.parse_object_name(false).map_err(syntax)
    }

    /// The parts of a name, which no version may follow.
    pub(super) fn table_name(&mut self) -> Result<Vec<String>> {
        let name = self.read(ast::Parser::name)?;
        if ["VERSION AS OF", "TIMESTAMP AS OF", "FOR", "@"].iter().any(|words| self.is_next(words)) {
            return Err(older_version(&format!("{} {} …", name.join("."), self.peek())));
        }
        Ok(name)
    }

    /// One name, in the case that its language gives to a column.
    pub(super) fn identifier(&mut self) -> Result<String> {
        let Tokens::Version1(parser) = &mut self.tokens else { return self.read(ast::Parser::identifier) };
        Ok(self.reading.named(&parser.parse_identifier().map_err(syntax)?))
    }

    /// A column, or a field inside one.
    pub(super) fn column_path(&mut self) -> Result<Vec<String>> {
        let mut path = vec![self.identifier()?];
        while self.take(".") {
            path.push(self.identifier()?);
        }
        Ok(path)
    }

    pub(super) fn data_type(&mut self) -> Result<ColumnType> {
        if let Tokens::Version1(parser) = &mut self.tokens {
            return parser.parse_data_type().map(ColumnType::Version1).map_err(syntax);
        }
        self.read_with_text(ast::Parser::data_type).map(|(data_type, text)| ColumnType::Tree(data_type, text))
    }

    pub(super) fn string(&mut self) -> Result<String> {
        let Tokens::Version1(parser) = &mut self.tokens else { return self.read(ast::Parser::string) };
        let Token::SingleQuotedString(text) = parser.peek_token().token else {
            return self.expected("a string in quotes");
        };
        self.advance();
        Ok(text)
    }

    /// An expression as it is written. Delta tables keep it in Spark's SQL.
    pub(super) fn expression(&mut self) -> Result<String> {
        self.require_spark()?;
        let (_, text) = self.read_with_text(ast::Parser::expression)?;
        lake_job_sql::spark_expression(&text).map_err(syntax)?;
        Ok(text)
    }

    /// The same in parentheses, which are left out.
    pub(super) fn enclosed_expression(&mut self) -> Result<String> {
        self.require_spark()?;
        self.expect("(")?;
        let (_, text) = self.read_with_text(ast::Parser::condition)?;
        self.expect(")")?;
        Ok(text)
    }

    pub(super) fn is_postgres(&self) -> bool {
        self.reading.language == Language::Postgres
    }

    fn require_spark(&self) -> Result<()> {
        if self.reading.language == Language::Spark { Ok(()) } else { Err(refused(STORED_EXPRESSIONS)) }
    }

    /// The query that the statement ends with.
    pub(super) fn query(&mut self) -> Result<Query> {
        let Tokens::Version1(parser) = &mut self.tokens else {
            let root = self.read(ast::Parser::query)?;
            return Ok(Query::tree(self.finish()?, root));
        };
        match lake_job_sql::parse_rest(self.reading.language, parser).map_err(syntax)? {
            Statement::Query(query) => Ok(Query::Version1(query)),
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
            // Read alone, because Spark would join the two strings of `'key' 'value'`.
            let token = match &self.tokens {
                Tokens::Version1(parser) => parser.peek_token().token,
                Tokens::Tree(_) => {
                    // Only Spark's strings have escapes.
                    let language =
                        if self.reading.language == Language::Spark { Language::Spark } else { Language::DataFusion };
                    lake_job_sql::statement_parser(language, &self.peek()).map_err(syntax)?.peek_token().token
                }
            };
            match token {
                Token::SingleQuotedString(part) | Token::Number(part, _) => text.push_str(&part),
                Token::Word(word) if !self.is_at_end() => text.push_str(&word.value),
                _ => return self.expected("'key' = 'value'"),
            }
            self.advance();
            if !self.take(".") {
                return Ok(text);
            }
            text.push('.');
        }
    }

    fn expected<T>(&self, what: &str) -> Result<T> {
        match &self.tokens {
            Tokens::Version1(parser) => parser.expected(what, parser.peek_token()).map_err(syntax),
            Tokens::Tree(parser) => Err(tree_syntax(parser.expected(what))),
        }
    }
}

fn tree_syntax(error: ParseError) -> EngineError {
    syntax(lake_job_sql::parser_error(error))
}

pub(super) fn syntax(error: ParserError) -> EngineError {
    mistakes::located(error.into())
}
