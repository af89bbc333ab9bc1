//! Operators and predicates, by precedence climbing. Pure.

use super::cursor::Parser;
use crate::error::{ParseError, Result};
use crate::lexer::Kind;
use crate::limits::check_size;
use crate::tree::{BinaryOp, Expr, ExprId, LikeKind, Literal, Position, SubqueryKind, UnaryOp};

/// From the loosest to the tightest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Precedence {
    Lowest,
    Or,
    And,
    Predicate,
    Comparison,
    BitwiseOr,
    BitwiseXor,
    BitwiseAnd,
    Shift,
    Sum,
    Product,
}

/// A symbol stands before those that it begins with.
const BINARY: [(&str, BinaryOp, Precedence); 27] = [
    ("OR", BinaryOp::Or, Precedence::Or),
    ("AND", BinaryOp::And, Precedence::And),
    ("<<", BinaryOp::ShiftLeft, Precedence::Shift),
    (">>>", BinaryOp::ShiftRightUnsigned, Precedence::Shift),
    (">>", BinaryOp::ShiftRight, Precedence::Shift),
    ("==", BinaryOp::Eq, Precedence::Comparison),
    ("=", BinaryOp::Eq, Precedence::Comparison),
    ("<=>", BinaryOp::NullSafeEq, Precedence::Comparison),
    ("<>", BinaryOp::NotEq, Precedence::Comparison),
    ("!=", BinaryOp::NotEq, Precedence::Comparison),
    ("<=", BinaryOp::LtEq, Precedence::Comparison),
    ("!>", BinaryOp::LtEq, Precedence::Comparison),
    (">=", BinaryOp::GtEq, Precedence::Comparison),
    ("!<", BinaryOp::GtEq, Precedence::Comparison),
    ("<", BinaryOp::Lt, Precedence::Comparison),
    (">", BinaryOp::Gt, Precedence::Comparison),
    ("+", BinaryOp::Plus, Precedence::Sum),
    ("-", BinaryOp::Minus, Precedence::Sum),
    ("||", BinaryOp::Concat, Precedence::Sum),
    ("*", BinaryOp::Multiply, Precedence::Product),
    ("/", BinaryOp::Divide, Precedence::Product),
    ("%", BinaryOp::Modulo, Precedence::Product),
    ("DIV", BinaryOp::IntegerDivide, Precedence::Product),
    ("|", BinaryOp::BitwiseOr, Precedence::BitwiseOr),
    ("^", BinaryOp::BitwiseXor, Precedence::BitwiseXor),
    ("&", BinaryOp::BitwiseAnd, Precedence::BitwiseAnd),
    ("XOR", BinaryOp::BitwiseXor, Precedence::Shift),
];

const LIKES: [(&str, LikeKind); 5] = [
    ("LIKE", LikeKind::Like),
    ("ILIKE", LikeKind::ILike),
    ("SIMILAR TO", LikeKind::SimilarTo),
    ("~ ~ *", LikeKind::ILike),
    ("~ ~", LikeKind::Like),
];

impl Parser<'_> {
    /// An expression without an alias. It ends before the NOT NULL of a column's definition.
    pub fn expression(&mut self) -> Result<ExprId> {
        self.operand(Precedence::Lowest)
    }

    /// An expression in which `a NOT NULL` is a predicate.
    pub fn condition(&mut self) -> Result<ExprId> {
        self.node(Self::expression)
    }

    pub(super) fn expressions(&mut self) -> Result<Vec<ExprId>> {
        self.list(Self::expression)
    }

    /// An expression whose operators bind more tightly than `floor`.
    pub(super) fn operand(&mut self, floor: Precedence) -> Result<ExprId> {
        if self.is_postgres() {
            return self.postgres_operand(floor);
        }
        self.node(|parser| {
            let start = parser.position();
            let mut left = parser.prefixed()?;
            while let Some(longer) = parser.infix(start, left, floor)? {
                left = longer;
            }
            Ok(left)
        })
    }

    fn prefixed(&mut self) -> Result<ExprId> {
        let start = self.position();
        let (op, floor) = match self.ahead(0).text {
            "-" if self.ahead(1).kind != Kind::Number => (UnaryOp::Minus, Precedence::Product),
            "+" => (UnaryOp::Plus, Precedence::Product),
            "~" => (UnaryOp::BitwiseNot, Precedence::Product),
            "!" => (UnaryOp::Not, Precedence::And),
            _ if self.is_at("NOT") && !self.ahead(1).is_any(&[",", ")", "."]) => (UnaryOp::Not, Precedence::And),
            _ => return self.postfixed(),
        };
        self.advance();
        let value = self.operand(floor)?;
        Ok(self.add_expr(start, Expr::Unary { op, value }))
    }

    fn infix(&mut self, start: Position, left: ExprId, floor: Precedence) -> Result<Option<ExprId>> {
        if matches!(self.ahead(0).text, "," | ")" | "") || self.is_at_pipe() {
            return Ok(None);
        }
        // Only a predicate leaves this behind: `a IN (1, 2)::int`.
        if self.accept("::") {
            return self.cast_to(left, false).map(|cast| Some(self.add_expr(start, cast)));
        }
        let Some((symbol, op, precedence)) = self.binary_operator() else {
            return if floor < Precedence::Predicate { self.predicate(start, left) } else { Ok(None) };
        };
        if precedence <= floor {
            return Ok(None);
        }
        let end = self.position().offset + symbol.len();
        while self.position().offset < end {
            self.advance();
        }
        if precedence == Precedence::Comparison && self.is_at_quantifier() {
            return self.quantified(start, left, op).map(Some);
        }
        let right = self.operand(precedence)?;
        Ok(Some(self.add_expr(start, Expr::Binary { left, op, right })))
    }

    fn binary_operator(&self) -> Option<(&'static str, BinaryOp, Precedence)> {
        let token = self.ahead(0);
        let rest = &self.text[token.span.start.offset..];
        // A symbol may be several tokens, but never ends within one.
        let ends_token =
            |length: usize| (0..3).any(|at| self.ahead(at).span.end.offset == token.span.start.offset + length);
        match token.kind {
            Kind::Word if token.is_any(&["DIV", "XOR"]) && self.ahead(1).is_any(&[",", ")", "FROM"]) => None,
            Kind::Word => BINARY.into_iter().find(|(word, ..)| token.is(word)),
            Kind::Symbol if !rest.starts_with("<@") => {
                BINARY.into_iter().find(|(symbol, ..)| rest.starts_with(*symbol) && ends_token(symbol.len()))
            }
            _ => None,
        }
    }

    pub(super) fn is_at_quantifier(&self) -> bool {
        self.ahead(1).is("(") && self.ahead(0).is_any(&["ALL", "ANY", "SOME"])
    }

    /// `> ANY (…)` of a query or an array.
    fn quantified(&mut self, start: Position, value: ExprId, op: BinaryOp) -> Result<ExprId> {
        let is_all = self.advance().eq_ignore_ascii_case("ALL");
        if self.is_query_ahead(1) {
            let kind = if is_all { SubqueryKind::All { value, op } } else { SubqueryKind::Any { value, op } };
            return self.subquery(start, kind);
        }
        let array = self.parenthesized(Self::expression)?;
        if !is_all && matches!(self.tree[array], Expr::Binary { op, .. } if op != BinaryOp::Concat) {
            // It is no array, so the word is the aggregate function.
            let right = self.add_call(start, "any", vec![array]);
            return Ok(self.add_expr(start, Expr::Binary { left: value, op, right }));
        }
        // In stored queries, ANY passes over the NULLs of an array.
        let array = if is_all { array } else { self.add_call(start, "array_compact", vec![array]) };
        if op == BinaryOp::Eq && !is_all {
            return Ok(self.add_call(start, "array_contains", vec![array, value]));
        }
        let parameters = vec!["element of the array".to_owned()];
        let right = self.add_expr(start, Expr::Column { parts: parameters.clone(), frame: None });
        let body = self.add_expr(start, Expr::Binary { left: value, op, right });
        let test = self.add_expr(start, Expr::Lambda { parameters, body });
        Ok(self.add_call(start, if is_all { "forall" } else { "exists" }, vec![array, test]))
    }

    fn predicate(&mut self, start: Position, value: ExprId) -> Result<Option<ExprId>> {
        if self.accept("IS") {
            return self.truth_test(start, value).map(Some);
        }
        // At the top, these words belong to the definition of a column: `DEFAULT 0 NOT NULL`.
        if self.depth > 1 && self.accept("NOT NULL") {
            return Ok(Some(self.add_expr(start, Expr::Unary { op: UnaryOp::IsNotNull, value })));
        }
        let mark = self.mark();
        let is_negated = self.accept("NOT") || self.accept("!");
        let plain = if let Some(kind) = self.choose(&LIKES) {
            return self.like(start, value, kind, is_negated).map(Some);
        } else if self.accept("BETWEEN") {
            let low = self.operand(Precedence::Predicate)?;
            self.expect("AND")?;
            let high = self.operand(Precedence::Comparison)?;
            self.add_expr(start, Expr::Between { value, low, high })
        } else if self.accept("IN") {
            self.membership(start, value)?
        } else if let Some(folds_case) =
            self.choose(&[("RLIKE", false), ("REGEXP", false), ("~ *", true), ("~", false)])
        {
            let mut pattern = self.operand(Precedence::Comparison)?;
            if folds_case {
                let flag = self.add_string(start, "(?i)".to_owned());
                pattern = self.add_call(start, "concat", vec![flag, pattern]);
            }
            self.add_call(start, "rlike", vec![value, pattern])
        } else if let Some(is_superset) = self.choose(&[("@ >", true), ("< @", false)]) {
            let other = self.operand(Precedence::Comparison)?;
            self.add_call(start, "array_has_all", if is_superset { vec![value, other] } else { vec![other, value] })
        } else {
            self.reset(mark);
            return Ok(None);
        };
        Ok(Some(self.negate_if(start, is_negated, plain)))
    }

    /// What follows IS.
    pub(super) fn truth_test(&mut self, start: Position, value: ExprId) -> Result<ExprId> {
        let is_negated = self.accept("NOT") || self.accept("!");
        if self.accept("NULL") || self.accept("UNKNOWN") {
            let op = if is_negated { UnaryOp::IsNotNull } else { UnaryOp::IsNull };
            return Ok(self.add_expr(start, Expr::Unary { op, value }));
        }
        if self.accept("DISTINCT FROM") {
            let right = self.operand(Precedence::Predicate)?;
            let same = self.add_expr(start, Expr::Binary { left: value, op: BinaryOp::NullSafeEq, right });
            return Ok(self.negate_if(start, !is_negated, same));
        }
        let op = self.choose(&[("TRUE", UnaryOp::IsTrue), ("FALSE", UnaryOp::IsFalse)]);
        let op = op.ok_or_else(|| self.expected("NULL, TRUE, FALSE or DISTINCT FROM after IS"))?;
        let test = self.add_expr(start, Expr::Unary { op, value });
        Ok(self.negate_if(start, is_negated, test))
    }

    /// What follows IN.
    pub(super) fn membership(&mut self, start: Position, value: ExprId) -> Result<ExprId> {
        if !self.is_query_ahead(1) {
            let list = self.tuple(Self::expression)?;
            return Ok(self.add_expr(start, Expr::InList { value, list }));
        }
        let unaliased = |field: &ExprId| match self.tree[*field] {
            Expr::Alias { value, .. } => value,
            _ => *field,
        };
        let values = match &self.tree[value] {
            Expr::Row(fields) => fields.iter().map(unaliased).collect(),
            _ => vec![value],
        };
        self.subquery(start, SubqueryKind::In(values))
    }

    /// `NOT LIKE ANY (…)` negates each match, not the result.
    fn like(&mut self, start: Position, value: ExprId, kind: LikeKind, is_negated: bool) -> Result<ExprId> {
        let op = if self.is_at("ALL") { BinaryOp::And } else { BinaryOp::Or };
        let patterns = if self.is_at_quantifier() {
            self.advance();
            self.tuple(Self::expression)?
        } else {
            if self.ahead(1).kind == Kind::String {
                self.accept("ANY");
            }
            vec![self.operand(Precedence::Comparison)?]
        };
        let escape = self.clause("ESCAPE", Self::escape_character)?;
        let (mut all, is_shared) = (None, patterns.len() > 1);
        for pattern in patterns {
            let one = self.add_expr(start, Expr::Like { kind, value, pattern, escape });
            let right = self.negate_if(start, is_negated, one);
            all = Some(all.map_or(right, |left| self.add_expr(start, Expr::Binary { left, op, right })));
        }
        let all = all.ok_or_else(|| self.expected("a pattern"))?;
        if is_shared {
            check_size(&self.tree, all.into(), start)?;
        }
        Ok(all)
    }

    fn escape_character(&mut self) -> Result<char> {
        let error = ParseError { condition: "INVALID_ESC", ..self.expected("one character after ESCAPE") };
        match self.literal()? {
            Some(Literal::String(escape)) if escape.is_empty() => Ok('\0'),
            Some(Literal::String(escape)) => escape.parse().map_err(|_| error),
            _ => Err(error),
        }
    }

    pub(super) fn negate_if(&mut self, start: Position, is_negated: bool, value: ExprId) -> ExprId {
        if is_negated { self.add_expr(start, Expr::Unary { op: UnaryOp::Not, value }) } else { value }
    }
}
