//! Scripts: BEGIN … END, with branches, loops and handlers. Pure.

use super::cursor::Parser;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::statement::{Fragment, Handler, HandlerCondition, LoopKind, ScriptStatement};

/// The labels around a statement, and whether each is that of a loop.
type Labels = [(String, bool)];

/// What follows BEGIN in a transaction.
const TRANSACTION_WORDS: [&str; 6] = ["", ";", "ISOLATION", "READ", "TRANSACTION", "WORK"];
/// Spark's conditions whose errors have a more general one here, each with its SQLSTATE. Their handlers would never run.
const MERGED_CONDITIONS: [(&str, &str); 2] = [("BINARY_ARITHMETIC_OVERFLOW", "22003"), ("REMAINDER_BY_ZERO", "22012")];
const BODY_ENDS: [&str; 6] = ["", "ELSE", "ELSEIF", "END", "UNTIL", "WHEN"];

impl<'t> Parser<'t> {
    /// Whether a script is next.
    pub fn is_at_script(&self) -> bool {
        self.is_at("BEGIN") && (!self.ahead(1).is_any(&TRANSACTION_WORDS) || self.ahead(2).is(":"))
    }

    /// The script that is all of the text.
    pub fn script(&mut self) -> Result<ScriptStatement<'t>> {
        let script = self.script_statement(&[])?;
        self.expect_end().map(|()| script)
    }

    /// Whether the text is the beginning of a script, so that a semicolon after it ends nothing. One with a mistake goes on to
    /// an END, so that its statements do not run by themselves.
    pub fn is_unfinished_script(mut self) -> bool {
        let has_end =
            matches!(&self.tokens[..], [.., before, last, _] if last.is("END") && before.is_any(&[";", "BEGIN"]));
        let end = self.ahead(self.tokens.len()).span.end;
        self.is_at_script() && (!has_end || self.script().is_err_and(|error| error.position == end))
    }

    /// The text that a rule reads.
    pub(super) fn fragment<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<Fragment<'t>> {
        let start = self.position();
        rule(self).map(|_| Fragment { text: self.text_since(start), start })
    }

    fn script_statement(&mut self, outer: &Labels) -> Result<ScriptStatement<'t>> {
        self.nested(|parser| {
            if parser.is_at_label() || parser.ahead(0).is_any(&["BEGIN", "FOR", "LOOP", "REPEAT", "WHILE"]) {
                parser.labeled(outer)
            } else if parser.is_at("IF") {
                parser.branches(None, ["IF", "ELSEIF", "END IF"], outer)
            } else if parser.accept("CASE") {
                let operand = if parser.is_at("WHEN") { None } else { Some(parser.fragment(Self::expression)?) };
                parser.branches(operand, ["WHEN", "WHEN", "END CASE"], outer)
            } else if parser.accept("LEAVE") {
                parser.jump_target(outer.iter()).map(ScriptStatement::Leave)
            } else if parser.accept("ITERATE") {
                parser.jump_target(outer.iter().filter(|(_, is_loop)| *is_loop)).map(ScriptStatement::Iterate)
            } else {
                parser.fragment(Self::single_statement).map(ScriptStatement::Single)
            }
        })
    }

    fn is_at_label(&self) -> bool {
        self.ahead(1).is(":") && self.ahead(2).is_any(&["BEGIN", "FOR", "LOOP", "REPEAT", "WHILE"])
    }

    /// Reads up to a semicolon. What this crate has a grammar for is checked before the script runs.
    fn single_statement(&mut self) -> Result<()> {
        let rest = &self.tokens[self.next..];
        let length = rest.iter().take_while(|token| !token.is_any(&[";", ""]) && token.kind != Kind::Unclosed).count();
        let is_fixed = !rest.iter().take(length).any(|token| token.is("IDENTIFIER"));
        if length == 0 {
            Err(self.expected("a statement"))
        } else if is_fixed && self.is_at("SELECT") {
            self.query().map(drop)
        } else if is_fixed && self.is_at_variable_statement() {
            self.variable_statement().map(drop)
        } else {
            self.next += length;
            Ok(())
        }
    }

    fn script_body(&mut self, labels: &Labels) -> Result<Vec<ScriptStatement<'t>>> {
        let mut body = Vec::new();
        while !self.ahead(0).is_any(&BODY_ENDS) {
            if self.is_at("DECLARE") {
                let message = "expected DECLARE only at the beginning of BEGIN … END";
                return Err(ParseError::new(
                    self.position(),
                    "INVALID_VARIABLE_DECLARATION.ONLY_AT_BEGINNING",
                    message,
                ));
            }
            body.push(self.script_statement(labels)?);
            self.expect(";")?;
        }
        Ok(body)
    }

    /// A block or a loop.
    fn labeled(&mut self, outer: &Labels) -> Result<ScriptStatement<'t>> {
        let (start, mut labels) = (self.position(), outer.to_vec());
        let label = if self.is_at_label() { Some(self.identifier()?.to_lowercase()) } else { None };
        if let Some(label) = &label {
            self.advance();
            if outer.iter().any(|(other, _)| other == label)
                || matches!(label.as_str(), "builtin" | "session" | "system")
            {
                return Err(ParseError::new(start, "LABEL_ALREADY_EXISTS", format!("the label '{label}' is taken")));
            }
            labels.push((label.clone(), !self.is_at("BEGIN")));
        }
        let statement = if self.accept("BEGIN") {
            self.block(label.clone(), &labels)?
        } else {
            self.script_loop(label.clone(), &labels)?
        };
        let end = self.position();
        if self.ahead(0).is_name() && Some(self.identifier()?.to_lowercase()) != label {
            let message = format!("expected ; or the label of the beginning after END, found {}", self.text_since(end));
            return Err(ParseError::new(end, "LABELS_MISMATCH", message));
        }
        Ok(statement)
    }

    fn block(&mut self, label: Option<String>, labels: &Labels) -> Result<ScriptStatement<'t>> {
        let unsupported = |position, what: &str| ParseError::new(position, "UNSUPPORTED_FEATURE", what);
        if self.is_at("ATOMIC") {
            return Err(unsupported(self.position(), "ATOMIC is not supported: each statement commits by itself"));
        }
        self.accept("NOT ATOMIC");
        let (mut handlers, mut body) = (Vec::new(), Vec::new());
        while self.is_at("DECLARE") {
            if self.accept("DECLARE EXIT HANDLER FOR") {
                let handler = self.handler(&handlers, labels)?;
                handlers.push(handler);
            } else if self.is_at("DECLARE CONTINUE HANDLER") {
                return Err(unsupported(
                    self.position(),
                    "CONTINUE is not supported: write an inner block with an EXIT handler",
                ));
            } else if self.ahead(2).is("CURSOR") && self.ahead(3).is("FOR") {
                return Err(unsupported(self.position(), "cursors are not supported: write FOR row AS SELECT … DO"));
            } else if self.ahead(2).is("CONDITION") && self.ahead(3).is_any(&["FOR", ";"]) {
                // As in Spark, its handlers go by its name and not by its state.
                self.next += 3;
                self.clause("FOR SQLSTATE", Self::sql_state)?;
            } else {
                body.push(self.script_statement(labels)?);
            }
            self.expect(";")?;
        }
        body.extend(self.script_body(labels)?);
        self.expect("END").map(|()| ScriptStatement::Block { label, handlers, body })
    }

    fn handler(&mut self, earlier: &[Handler<'t>], labels: &Labels) -> Result<Handler<'t>> {
        let start = self.position();
        let conditions = self.list(|parser| {
            Ok(if parser.accept("SQLEXCEPTION") {
                HandlerCondition::SqlException
            } else if parser.accept("NOT FOUND") {
                HandlerCondition::NotFound
            } else if parser.accept("SQLSTATE") {
                HandlerCondition::SqlState(parser.sql_state()?)
            } else if let Some((name, state)) = MERGED_CONDITIONS.iter().find(|(name, _)| parser.is_at(name)) {
                let message = format!("no error has the condition {name} here: write SQLSTATE '{state}'");
                return Err(ParseError::new(parser.position(), "UNSUPPORTED_FEATURE", message));
            } else {
                HandlerCondition::Name(parser.name()?.join(".").to_uppercase())
            })
        })?;
        if earlier.iter().flat_map(|handler| &handler.conditions).any(|condition| conditions.contains(condition)) {
            return Err(ParseError::new(
                start,
                "DUPLICATE_EXCEPTION_HANDLER",
                "the block has two handlers for one condition",
            ));
        }
        Ok(Handler { conditions, action: self.script_statement(labels)? })
    }

    fn sql_state(&mut self) -> Result<String> {
        self.accept("VALUE");
        let error =
            ParseError { condition: "INVALID_SQLSTATE", ..self.expected("the five letters or digits of an error") };
        let state = self.string()?.to_uppercase();
        let is_valid = state.len() == 5 && state.bytes().all(|byte| byte.is_ascii_alphanumeric());
        if is_valid && !matches!(state.get(..2), Some("00" | "01" | "XX")) { Ok(state) } else { Err(error) }
    }

    fn script_loop(&mut self, label: Option<String>, labels: &Labels) -> Result<ScriptStatement<'t>> {
        let word = self.advance().to_ascii_uppercase();
        let mut kind = match word.as_str() {
            "WHILE" => LoopKind::While(self.fragment(Self::expression)?),
            "FOR" => {
                let row = if self.ahead(1).is("AS") { Some(self.identifier()?) } else { None };
                self.accept("AS");
                LoopKind::For { row, query: self.fragment(Self::skip_to_do)? }
            }
            _ => LoopKind::Endless,
        };
        if kind != LoopKind::Endless {
            self.expect("DO")?;
        }
        let body = self.script_body(labels)?;
        if body.is_empty() {
            return Err(self.expected("a statement"));
        }
        if word == "REPEAT" {
            self.expect("UNTIL")?;
            kind = LoopKind::RepeatUntil(self.fragment(Self::expression)?);
        }
        self.expect(&format!("END {word}")).map(|()| ScriptStatement::Loop { label, kind, body })
    }

    /// The grammar of queries would take DO for an alias.
    fn skip_to_do(&mut self) -> Result<()> {
        if !self.is_at_query() {
            return Err(self.expected("a query"));
        }
        while !self.ahead(0).is_any(&["DO", ";", ""]) {
            self.next += if self.is_at(". DO") || self.is_at("AS DO") { 2 } else { self.ahead(0).width };
        }
        Ok(())
    }

    fn branches(
        &mut self,
        operand: Option<Fragment<'t>>,
        [first, next, end]: [&str; 3],
        labels: &Labels,
    ) -> Result<ScriptStatement<'t>> {
        self.expect(first)?;
        let mut branches = Vec::new();
        while branches.is_empty() || self.accept(next) {
            let condition = self.fragment(Self::expression)?;
            self.expect("THEN")?;
            branches.push((condition, self.script_body(labels)?));
        }
        let otherwise = self.clause("ELSE", |parser| parser.script_body(labels))?.unwrap_or_default();
        self.expect(end).map(|()| ScriptStatement::Case { operand, branches, otherwise })
    }

    fn jump_target<'l>(&mut self, mut labels: impl Iterator<Item = &'l (String, bool)>) -> Result<String> {
        let error = ParseError { condition: "INVALID_LABEL_USAGE", ..self.expected("the label of a loop around it") };
        let wanted = self.identifier()?.to_lowercase();
        if labels.any(|(label, _)| *label == wanted) { Ok(wanted) } else { Err(error) }
    }
}
