//! The place of the parser among the tokens, and the tree that it builds. Pure.

use std::collections::BTreeMap;

use crate::error::{ParseError, Result};
use crate::lexer::{Dialect, Kind, Token, tokenize};
use crate::limits::{MAX_HEIGHT, check_size, too_complex};
use crate::tree::{Call, Expr, ExprId, Literal, NodeId, Origin, Plan, PlanId, Position, Span, Transform, Tree};

/// Levels of recursion: brackets, calls, subqueries.
const MAX_NESTING: usize = 200;
const HEAD_TOKENS: usize = 8;

/// Words that begin other statements than queries.
pub(super) const COMMANDS: [&str; 20] = [
    "ALTER", "ANALYZE", "BEGIN", "CACHE", "COPY", "CREATE", "DECLARE", "DELETE", "DESCRIBE", "DROP", "EXECUTE",
    "EXPLAIN", "GRANT", "INSERT", "MERGE", "SET", "SHOW", "TRUNCATE", "UPDATE", "USE",
];

/// Reads Spark's SQL or PostgreSQL's into a [`Tree`]. Grammars of statements are built from its rules.
///
/// An argument `words` has keywords in any case and symbols, with one space between them: `"IF NOT EXISTS"`, `"SET *"`.
/// A rule that fails gives what it expected, and leaves the parser anywhere.
#[derive(Debug)]
pub struct Parser<'t> {
    pub(super) dialect: Dialect,
    /// Whether `FROM STREAM orders` reads a stream. Elsewhere than in a pipeline that is a table with an alias.
    pub(super) is_pipeline: bool,
    pub(super) text: &'t str,
    pub(super) tokens: Vec<Token<'t>>,
    pub(super) next: usize,
    pub(super) depth: usize,
    pub(super) tree: Tree,
    /// Calls over a named window whose definition has not been read yet.
    pub(super) window_references: Vec<(ExprId, String, Position)>,
    pub(super) into: Option<SelectInto>,
    pub(super) version_ends: BTreeMap<PlanId, usize>,
}

/// The new table of PostgreSQL's `SELECT … INTO`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SelectInto {
    /// The parts of its name.
    pub(super) name: Vec<String>,
    /// Whether it is `INTO TEMP`.
    pub(super) is_temporary: bool,
    /// Where INTO stands.
    pub(super) position: Position,
}

impl<'t> Parser<'t> {
    /// A parser before the first token.
    pub fn new(text: &'t str) -> Self {
        Self::starting_at(text, 0)
    }

    /// A parser at a byte of `text`. Positions count from the beginning of the text.
    pub fn starting_at(text: &'t str, offset: usize) -> Self {
        Self::with_tokens(Dialect::Spark, text, Position::START.after(text.get(..offset).unwrap_or(text)), usize::MAX)
    }

    /// A parser of PostgreSQL's SQL before the first token.
    pub fn postgres(text: &'t str) -> Self {
        Self::with_tokens(Dialect::Postgres, text, Position::START, usize::MAX)
    }

    /// A parser of any dialect before the first token.
    pub fn for_dialect(dialect: Dialect, text: &'t str) -> Self {
        Self::with_tokens(dialect, text, Position::START, usize::MAX)
    }

    /// A parser of a query in a declarative pipeline.
    pub fn pipeline(text: &'t str) -> Self {
        Self { is_pipeline: true, ..Self::new(text) }
    }

    /// A parser of the first few tokens, which say what kind of statement a long text is.
    pub fn head(text: &'t str) -> Self {
        Self::with_tokens(Dialect::Spark, text, Position::START, HEAD_TOKENS)
    }

    fn with_tokens(dialect: Dialect, text: &'t str, start: Position, limit: usize) -> Self {
        let tokens = tokenize(dialect, text, start, limit);
        Self {
            dialect,
            is_pipeline: false,
            text,
            tokens,
            next: 0,
            depth: 0,
            tree: Tree::default(),
            window_references: Vec::new(),
            into: None,
            version_ends: BTreeMap::new(),
        }
    }

    /// Whether it reads PostgreSQL's SQL.
    pub fn is_postgres(&self) -> bool {
        self.dialect == Dialect::Postgres
    }

    /// The nodes that were read.
    pub fn finish(self) -> Tree {
        self.tree
    }

    /// The nodes so far.
    pub fn tree(&self) -> &Tree {
        &self.tree
    }

    /// Whether the next tokens are these.
    pub fn is_at(&self, words: &str) -> bool {
        self.count_words(words).is_some()
    }

    /// Reads these tokens if all of them are next.
    pub fn accept(&mut self, words: &str) -> bool {
        let count = self.count_words(words);
        self.next += count.unwrap_or_default();
        count.is_some()
    }

    /// Reads these tokens.
    pub fn expect(&mut self, words: &str) -> Result<()> {
        if self.accept(words) { Ok(()) } else { Err(self.expected(words)) }
    }

    /// Whether nothing but semicolons is left.
    pub fn is_at_end(&self) -> bool {
        self.tokens[self.next..].iter().all(|token| token.kind == Kind::End || token.is(";"))
    }

    /// Reads the semicolons that end the text.
    pub fn expect_end(&mut self) -> Result<()> {
        if let Some(into) = &self.into {
            return Err(ParseError::new(into.position, ParseError::MISPLACED, "SELECT … INTO is not allowed here"));
        }
        while self.accept(";") {}
        if self.ahead(0).is_any(&COMMANDS) || self.ahead(0).is_any(&["SELECT", "WITH"]) {
            let message = "expected one statement, found another one";
            return Err(ParseError::new(self.position(), ParseError::MISPLACED, message));
        }
        self.expect_end_of("statement")
    }

    pub(super) fn expect_end_of(&self, what: &str) -> Result<()> {
        if self.ahead(0).kind == Kind::End { Ok(()) } else { Err(self.expected(&format!("the end of the {what}"))) }
    }

    /// Passes over one token, and gives it as it is written.
    pub fn advance(&mut self) -> &'t str {
        let Token { kind, text, .. } = *self.ahead(0);
        self.next += usize::from(kind != Kind::End);
        text
    }

    /// The place among the tokens, for [`Self::reset`].
    pub fn mark(&self) -> usize {
        self.next
    }

    /// Goes back to a mark.
    pub fn reset(&mut self, mark: usize) {
        self.next = mark.min(self.tokens.len() - 1);
    }

    /// Where the next token begins.
    pub fn position(&self) -> Position {
        self.ahead(0).span.start
    }

    /// The text from `start` through the last token that was read.
    pub fn text_since(&self, start: Position) -> &'t str {
        self.text.get(start.offset..self.span_since(start).end.offset).unwrap_or_default()
    }

    /// The same part of the text as the origin of a node.
    pub fn origin_since(&self, start: Position) -> Origin {
        Origin::Sql(self.span_since(start))
    }

    pub(super) fn span_since(&self, start: Position) -> Span {
        Span { start, end: self.tokens[..self.next].last().map_or(start, |last| last.span.end.max(start)) }
    }

    /// The error that the next token is not `what`.
    pub fn expected(&self, what: &str) -> ParseError {
        let token = self.ahead(0);
        let shown = token.excerpt();
        let (condition, message) = match token.kind {
            Kind::Unclosed if shown.starts_with("/*") => {
                ("UNCLOSED_BRACKETED_COMMENT", "unterminated comment".to_owned())
            }
            Kind::Unclosed if shown.starts_with('`') => {
                (ParseError::SYNTAX, "unterminated name in backticks".to_owned())
            }
            Kind::Unclosed if self.is_postgres() && shown.starts_with('"') => {
                (ParseError::SYNTAX, "unterminated quoted identifier".to_owned())
            }
            Kind::Unclosed => (ParseError::SYNTAX, "unterminated string literal".to_owned()),
            Kind::End => (ParseError::SYNTAX, format!("expected {what}, found the end of the text")),
            _ => (ParseError::SYNTAX, format!("expected {what}, found {shown}")),
        };
        ParseError::new(token.span.start, condition, message)
    }

    /// The refusal of what begins with the next token.
    pub(super) fn unsupported(&self, message: &str) -> ParseError {
        ParseError::new(self.position(), ParseError::UNSUPPORTED, message)
    }

    /// One or more of a rule, with commas between them.
    pub fn list<T>(&mut self, mut rule: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![rule(self)?];
        while self.accept(",") {
            items.push(rule(self)?);
        }
        Ok(items)
    }

    /// A rule between `(` and `)`.
    pub fn parenthesized<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.expect("(")?;
        let inner = rule(self)?;
        self.expect(")").map(|()| inner)
    }

    /// A list between `(` and `)`.
    pub fn tuple<T>(&mut self, rule: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.parenthesized(|parser| parser.list(rule))
    }

    /// A rule after these tokens, if they are next.
    pub fn clause<T>(&mut self, words: &str, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<Option<T>> {
        if self.accept(words) { rule(self).map(Some) } else { Ok(None) }
    }

    /// Reads the first of the choices that is next, and gives its value.
    pub(super) fn choose<T: Copy>(&mut self, choices: &[(&str, T)]) -> Option<T> {
        choices.iter().find(|(words, _)| self.accept(words)).map(|(_, value)| *value)
    }

    pub(crate) fn ahead(&self, distance: usize) -> &Token<'t> {
        &self.tokens[(self.next + distance).min(self.tokens.len() - 1)]
    }

    /// The token after the brackets that open at this distance.
    pub(super) fn after_brackets(&self, distance: usize) -> &Token<'t> {
        self.ahead(distance + self.ahead(distance).width)
    }

    /// Every cycle of rules goes through this.
    pub(super) fn nested<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth == MAX_NESTING {
            let message = format!("expected a statement that nests less deeply: at most {MAX_NESTING} levels");
            return Err(too_complex(self.position(), message));
        }
        self.depth += 1;
        let result = rule(self);
        self.depth -= 1;
        result
    }

    /// A nested rule that gives a node. The outermost one is checked as a whole.
    pub(super) fn node<T: Copy + Into<NodeId>>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth > 0 {
            return self.nested(rule);
        }
        let (start, first) = (self.position(), self.next);
        self.window_references.clear();
        let node = self.nested(rule)?;
        self.check_windows(0)?;
        if self.next - first > MAX_HEIGHT {
            check_size(&self.tree, node.into(), start)?;
        }
        Ok(node)
    }

    pub(super) fn add_expr(&mut self, start: Position, expr: Expr) -> ExprId {
        let origin = self.origin_since(start);
        self.tree.add_expr(expr, origin)
    }

    pub(super) fn add_string(&mut self, start: Position, value: String) -> ExprId {
        self.add_expr(start, Expr::Literal(Literal::String(value)))
    }

    pub(super) fn add_call(&mut self, start: Position, name: &str, arguments: Vec<ExprId>) -> ExprId {
        self.add_expr(start, Expr::Call(Box::new(Call::new(name, arguments))))
    }

    pub(super) fn add_plan(&mut self, start: Position, plan: Plan) -> PlanId {
        let origin = self.origin_since(start);
        self.tree.add_plan(plan, origin)
    }

    pub(super) fn add_transform(&mut self, start: Position, input: PlanId, transform: Transform) -> PlanId {
        self.add_plan(start, Plan::Transform { input, transform: Box::new(transform) })
    }

    fn count_words(&self, words: &str) -> Option<usize> {
        // Most questions end at the first byte.
        match (self.tokens[self.next].text.as_bytes(), words.as_bytes()) {
            ([found, ..], [wanted, ..]) if found.eq_ignore_ascii_case(wanted) => {}
            _ => return None,
        }
        words.split(' ').try_fold(0, |count, word| self.ahead(count).is(word).then_some(count + 1))
    }
}
