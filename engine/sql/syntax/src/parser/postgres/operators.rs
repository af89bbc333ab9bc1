//! Operators and predicates, by precedence climbing. Pure.

use crate::error::Result;
use crate::lexer::Kind;
use crate::lexer::postgres::is_operator;
use crate::limits::check_size;
use crate::parser::cursor::Parser;
use crate::parser::operators::Precedence;
use crate::tree::{BinaryOp, Expr, ExprId, LikeKind, Position, SubqueryKind, UnaryOp};

/// From the loosest to the tightest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Lowest,
    Or,
    And,
    Is,
    Comparison,
    /// BETWEEN, IN, LIKE and SIMILAR TO.
    Membership,
    /// Every operator that has no level of its own.
    Other,
    Sum,
    Product,
    Power,
    TimeZone,
    Collate,
}

const BINARY: [(&str, BinaryOp, Level); 17] = [
    ("=", BinaryOp::Eq, Level::Comparison),
    ("<>", BinaryOp::NotEq, Level::Comparison),
    ("<", BinaryOp::Lt, Level::Comparison),
    ("<=", BinaryOp::LtEq, Level::Comparison),
    (">", BinaryOp::Gt, Level::Comparison),
    (">=", BinaryOp::GtEq, Level::Comparison),
    ("<=>", BinaryOp::NullSafeEq, Level::Comparison),
    ("+", BinaryOp::Plus, Level::Sum),
    ("-", BinaryOp::Minus, Level::Sum),
    ("*", BinaryOp::Multiply, Level::Product),
    ("/", BinaryOp::Divide, Level::Product),
    ("%", BinaryOp::Modulo, Level::Product),
    ("||", BinaryOp::Concat, Level::Other),
    ("&", BinaryOp::BitwiseAnd, Level::Other),
    ("|", BinaryOp::BitwiseOr, Level::Other),
    ("<<", BinaryOp::ShiftLeft, Level::Other),
    (">>", BinaryOp::ShiftRight, Level::Other),
];

/// An operator that is written with signs.
#[derive(Clone, Copy)]
struct Operator<'t> {
    symbol: &'t str,
    level: Level,
    tokens: usize,
}

impl<'t> Parser<'t> {
    pub(in crate::parser) fn postgres_operand(&mut self, floor: Precedence) -> Result<ExprId> {
        self.above(match floor {
            Precedence::Lowest => Level::Lowest,
            Precedence::Or => Level::Or,
            Precedence::And => Level::And,
            _ => Level::Membership,
        })
    }

    /// An expression whose operators bind more tightly than `floor`.
    pub(super) fn above(&mut self, floor: Level) -> Result<ExprId> {
        self.node(|parser| {
            let start = parser.position();
            let mut left = parser.prefix_operation(start)?;
            while let Some(longer) = parser.infix_operation(start, left, floor)? {
                left = longer;
            }
            Ok(left)
        })
    }

    pub(super) fn add_binary(&mut self, start: Position, left: ExprId, op: BinaryOp, right: ExprId) -> ExprId {
        self.add_expr(start, Expr::Binary { left, op, right })
    }

    fn prefix_operation(&mut self, start: Position) -> Result<ExprId> {
        if self.accept("NOT") {
            let value = self.above(Level::And)?;
            return Ok(self.negate_if(start, true, value));
        }
        let is_prefix = |found: &Operator<'_>| matches!(found.level, Level::Other | Level::Sum);
        let Some(Operator { symbol, level, tokens }) = self.operator_ahead(0).filter(is_prefix) else {
            return self.postgres_primary(start);
        };
        self.next += tokens;
        let value = self.above(if level == Level::Sum { Level::Collate } else { level })?;
        let expr = match symbol {
            "-" => self.negated_number(value).map_or(Expr::Unary { op: UnaryOp::Minus, value }, Expr::Literal),
            "+" => Expr::Unary { op: UnaryOp::Plus, value },
            _ => return Ok(self.add_call(start, symbol, vec![value])),
        };
        Ok(self.add_expr(start, expr))
    }

    fn infix_operation(&mut self, start: Position, left: ExprId, floor: Level) -> Result<Option<ExprId>> {
        if let Some(Operator { symbol, level, tokens }) = self.operator_ahead(0) {
            if level <= floor {
                return Ok(None);
            }
            self.next += tokens;
            return self.operation(start, left, symbol, level).map(Some);
        }
        // Only a predicate leaves this behind: `a IS NULL::int`.
        if self.accept("::") {
            return self.data_type().map(|data_type| Some(self.add_cast(start, left, data_type)));
        }
        if self.ahead(0).kind != Kind::Word {
            return Ok(None);
        }
        for (word, op, level) in [("OR", BinaryOp::Or, Level::Or), ("AND", BinaryOp::And, Level::And)] {
            if floor < level && self.accept(word) {
                return self.above(level).map(|right| Some(self.add_binary(start, left, op, right)));
            }
        }
        if floor < Level::TimeZone && self.accept("AT TIME ZONE") {
            return self.above(Level::TimeZone).map(|zone| Some(self.add_call(start, "timezone", vec![zone, left])));
        }
        if floor < Level::Collate && self.accept("COLLATE") {
            let collation = self.name()?.pop().unwrap_or_default();
            return Ok(Some(self.add_expr(start, Expr::Collate { value: left, collation })));
        }
        if floor < Level::Is
            && let Some(test) = self.test(start, left)?
        {
            return Ok(Some(test));
        }
        if floor < Level::Membership { self.postgres_predicate(start, left) } else { Ok(None) }
    }

    /// The operator at this distance, also as `OPERATOR(pg_catalog.+)`.
    fn operator_ahead(&self, distance: usize) -> Option<Operator<'t>> {
        if !(self.ahead(distance).is("OPERATOR") && self.ahead(distance + 1).is("(")) {
            return self.symbol_ahead(distance);
        }
        let has_schema =
            self.ahead(distance + 2).is_any(&["pg_catalog", "\"pg_catalog\""]) && self.ahead(distance + 3).is(".");
        let before = if has_schema { 4 } else { 2 };
        let Operator { symbol, tokens, .. } = self.symbol_ahead(distance + before)?;
        let is_closed = self.ahead(distance + before + tokens).is(")");
        is_closed.then_some(Operator { symbol, level: Level::Other, tokens: before + tokens + 1 })
    }

    fn symbol_ahead(&self, distance: usize) -> Option<Operator<'t>> {
        let (token, next) = (self.ahead(distance), self.ahead(distance + 1));
        if token.kind != Kind::Symbol || !token.text.starts_with(is_operator) {
            return None;
        }
        let (symbol, tokens) = match token.text {
            "=>" => return None,
            ">" if next.is(">") && token.span.end == next.span.start => (">>", 2),
            "!=" => ("<>", 1),
            "==" => ("=", 1),
            symbol => (symbol, 1),
        };
        let level = if symbol == "^" { Level::Power } else { binary(symbol).map_or(Level::Other, |(_, level)| level) };
        Some(Operator { symbol, level, tokens })
    }

    /// What follows an operator.
    fn operation(&mut self, start: Position, left: ExprId, symbol: &str, level: Level) -> Result<ExprId> {
        if self.is_at_quantifier() {
            return self.any_or_all(start, left, symbol);
        }
        let right = self.above(level)?;
        Ok(match binary(symbol) {
            Some((op, _)) => self.add_binary(start, left, op, right),
            None => self.add_call(start, symbol, vec![left, right]),
        })
    }

    /// ANY, SOME or ALL of a query or an array.
    fn any_or_all(&mut self, start: Position, value: ExprId, symbol: &str) -> Result<ExprId> {
        let is_all = self.advance().eq_ignore_ascii_case("ALL");
        let array = match (self.is_query_ahead(1), binary(symbol)) {
            (true, Some((op, Level::Comparison))) => {
                let kind = if is_all { SubqueryKind::All { value, op } } else { SubqueryKind::Any { value, op } };
                return self.subquery(start, kind);
            }
            (true, _) => self.subquery(self.position(), SubqueryKind::Array)?,
            (false, _) => self.parenthesized(Self::expression)?,
        };
        Ok(self.add_expr(start, Expr::Quantified { value, op: symbol.to_owned(), is_all, array }))
    }

    /// IS, ISNULL or NOTNULL, if one is next.
    fn test(&mut self, start: Position, value: ExprId) -> Result<Option<ExprId>> {
        // At the top, NOT NULL belongs to the definition of a column: `DEFAULT 0 NOT NULL`.
        let op = self.choose(&[("ISNULL", UnaryOp::IsNull), ("NOTNULL", UnaryOp::IsNotNull)]);
        if let Some(op) = op.or_else(|| (self.depth > 1 && self.accept("NOT NULL")).then_some(UnaryOp::IsNotNull)) {
            return Ok(Some(self.add_expr(start, Expr::Unary { op, value })));
        }
        if !self.accept("IS") {
            return Ok(None);
        }
        let mark = self.mark();
        let is_negated = self.accept("NOT");
        if self.accept("DISTINCT FROM") {
            let right = self.above(Level::Is)?;
            let same = self.add_binary(start, value, BinaryOp::NullSafeEq, right);
            return Ok(Some(self.negate_if(start, !is_negated, same)));
        }
        let form = self.normal_form();
        if self.accept("NORMALIZED") {
            let test = self.add_call(start, "is_normalized", [value].into_iter().chain(form).collect());
            return Ok(Some(self.negate_if(start, is_negated, test)));
        }
        self.reset(mark);
        self.truth_test(start, value).map(Some)
    }

    fn postgres_predicate(&mut self, start: Position, value: ExprId) -> Result<Option<ExprId>> {
        let mark = self.mark();
        let is_negated = self.accept("NOT");
        let likes = [("LIKE", (LikeKind::Like, "~~")), ("ILIKE", (LikeKind::ILike, "~~*"))];
        let plain = if let Some((kind, symbol)) = self.choose(&likes) {
            if self.is_at_quantifier() {
                let symbol = [if is_negated { "!" } else { "" }, symbol].concat();
                return self.any_or_all(start, value, &symbol).map(Some);
            }
            let pattern = match self.pattern()? {
                (pattern, Some(escape)) => self.add_call(start, "like_escape", vec![pattern, escape]),
                (pattern, None) => pattern,
            };
            self.add_expr(start, Expr::Like { kind, value, pattern, escape: None })
        } else if self.accept("SIMILAR TO") {
            let (pattern, escape) = self.pattern()?;
            let pattern = self.add_call(start, "similar_to_escape", [pattern].into_iter().chain(escape).collect());
            self.add_call(start, "~", vec![value, pattern])
        } else if self.accept("BETWEEN") {
            self.between(start, value)?
        } else if self.accept("IN") {
            self.membership(start, value)?
        } else {
            self.reset(mark);
            return Ok(None);
        };
        Ok(Some(self.negate_if(start, is_negated, plain)))
    }

    /// A pattern, and what follows its ESCAPE.
    fn pattern(&mut self) -> Result<(ExprId, Option<ExprId>)> {
        let pattern = self.above(Level::Membership)?;
        let has_escape = self.begins_operand(1) && self.accept("ESCAPE");
        Ok((pattern, has_escape.then(|| self.above(Level::Membership)).transpose()?))
    }

    fn between(&mut self, start: Position, value: ExprId) -> Result<ExprId> {
        let is_symmetric = self.choose(&[("SYMMETRIC", true), ("ASYMMETRIC", false)]).unwrap_or(false);
        let low = self.above(Level::And)?;
        self.expect("AND")?;
        let high = self.above(Level::Membership)?;
        let ascending = self.add_expr(start, Expr::Between { value, low, high });
        if !is_symmetric {
            return Ok(ascending);
        }
        let descending = self.add_expr(start, Expr::Between { value, low: high, high: low });
        let either = self.add_binary(start, ascending, BinaryOp::Or, descending);
        check_size(&self.tree, either.into(), start).map(|()| either)
    }
}

fn binary(symbol: &str) -> Option<(BinaryOp, Level)> {
    BINARY.into_iter().find(|(known, ..)| *known == symbol).map(|(_, op, level)| (op, level))
}
