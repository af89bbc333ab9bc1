//! Operands: columns, brackets, CASE, and what is written right after one. Pure.

use super::cursor::Parser;
use crate::error::Result;
use crate::lexer::Kind;
use crate::tree::{DataType, Expr, ExprId, Literal, Position, Star, SubqueryKind};

impl Parser<'_> {
    /// An operand with its fields, subscripts and casts.
    pub(super) fn postfixed(&mut self) -> Result<ExprId> {
        let start = self.position();
        let mut value = self.primary()?;
        while let Some(longer) = self.postfix(start, value)? {
            value = longer;
        }
        Ok(value)
    }

    /// A query in brackets.
    pub(super) fn subquery(&mut self, start: Position, kind: SubqueryKind) -> Result<ExprId> {
        let plan = self.parenthesized(Self::query)?;
        Ok(self.add_expr(start, Expr::Subquery { kind, plan }))
    }

    pub(super) fn column(&mut self) -> Result<ExprId> {
        let (start, parts) = (self.position(), self.name()?);
        Ok(self.add_expr(start, Expr::Column { parts, frame: None }))
    }

    /// Reads the type of a cast. The tree has no `TIMESTAMP(3)`, so that cuts its fraction by a function.
    pub(super) fn cast_to(&mut self, mut value: ExprId, is_try: bool) -> Result<Expr> {
        let units = [("TIMESTAMP ( 0 )", "SECOND"), ("TIMESTAMP ( 3 )", "MILLISECOND")];
        let (start, unit) = (self.position(), units.into_iter().find(|(words, _)| self.is_at(words)));
        let data_type = self.data_type()?;
        if let Some((_, unit)) = unit {
            let exact = self.add_expr(start, Expr::Cast { value, data_type: data_type.clone(), is_try });
            let unit = self.add_string(start, unit.to_owned());
            value = self.add_call(start, "date_trunc", vec![unit, exact]);
        }
        Ok(Expr::Cast { value, data_type, is_try })
    }

    fn primary(&mut self) -> Result<ExprId> {
        let start = self.position();
        if self.is_at("TIMESTAMP (")
            && self.ahead(2).kind == Kind::Number
            && self.ahead(3).is(")")
            && self.ahead(4).kind == Kind::String
        {
            let value = self.add_string(start, String::new());
            let cast = self.cast_to(value, false)?;
            self.tree[value] = Expr::Literal(Literal::String(self.string()?));
            return Ok(self.add_expr(start, cast));
        }
        if let Some(literal) = self.literal()? {
            return Ok(self.add_expr(start, Expr::Literal(literal)));
        }
        if self.after_brackets(0).is("->") {
            self.lambda(start)
        } else if self.is_at("(") {
            self.bracketed(start)
        } else if self.accept("[") || self.accept("ARRAY [") {
            let elements = if self.is_at("]") { Vec::new() } else { self.expressions()? };
            self.expect("]").map(|()| self.add_call(start, "array", elements))
        } else if self.ahead(0).is_name() {
            self.named(start)
        } else if self.accept("*") {
            self.star(start, Vec::new())
        } else if self.ahead(0).kind == Kind::Parameter || (self.ahead(1).is_name() && self.accept(":")) {
            self.advance();
            let written = self.text_since(start).to_owned();
            Ok(self.add_expr(start, Expr::Parameter(written)))
        } else {
            self.odbc_escape(start)
        }
    }

    fn lambda(&mut self, start: Position) -> Result<ExprId> {
        let parameters = if self.is_at("(") { self.identifier_list()? } else { vec![self.identifier()?] };
        self.expect("->")?;
        let body = self.expression()?;
        Ok(self.add_expr(start, Expr::Lambda { parameters, body }))
    }

    fn bracketed(&mut self, start: Position) -> Result<ExprId> {
        if self.is_query_ahead(1) {
            return self.subquery(start, SubqueryKind::Scalar);
        }
        self.expect("(")?;
        let fields = self.list(Self::named_expression)?;
        match fields[..] {
            // `(a b)` lacks an operator, and is no row.
            [only] if matches!(self.tree[only], Expr::Alias { .. }) => {
                self.next -= 1;
                Err(self.expected("an operator or )"))
            }
            [only] => self.expect(")").map(|()| only),
            _ => self.expect(")").map(|()| self.add_expr(start, Expr::Row(fields))),
        }
    }

    /// What begins with a word.
    fn named(&mut self, start: Position) -> Result<ExprId> {
        if self.is_at("CASE") && (self.is_operand_ahead(1) || self.ahead(1).is_any(&["-", "+", "~", "!"])) {
            return self.case(start);
        }
        if self.ahead(0).is_any(&["FROM", "SELECT", "WHERE"]) && (self.is_operand_ahead(1) || self.ahead(1).is("WHERE"))
        {
            return Err(self.expected("an expression"));
        }
        if self.is_at("EXISTS (") && self.is_query_ahead(2) {
            self.advance();
            return self.subquery(start, SubqueryKind::Exists);
        }
        let parts = self.name()?;
        if self.is_at("(") {
            self.function(start, parts)
        } else if self.accept(". *") {
            self.star(start, parts)
        } else {
            Ok(self.add_expr(start, Expr::Column { parts, frame: None }))
        }
    }

    pub(super) fn case(&mut self, start: Position) -> Result<ExprId> {
        self.expect("CASE")?;
        let operand = if self.is_at("WHEN") { None } else { Some(self.expression()?) };
        let mut branches = Vec::new();
        while branches.is_empty() || self.is_at("WHEN") {
            self.expect("WHEN")?;
            let when = self.expression()?;
            self.expect("THEN")?;
            branches.push((when, self.expression()?));
        }
        let otherwise = self.clause("ELSE", Self::expression)?;
        self.expect("END")?;
        Ok(self.add_expr(start, Expr::Case { operand, branches, otherwise }))
    }

    /// What follows `*`.
    pub(super) fn star(&mut self, start: Position, qualifier: Vec<String>) -> Result<ExprId> {
        let mut star = Star { qualifier, ..Star::default() };
        if self.is_postgres() && self.accept("EXCLUDE") {
            star.except = if self.is_at("(") { self.tuple(Self::name)? } else { vec![self.name()?] };
        } else if self.is_at("EXCEPT (") && !self.is_query_ahead(2) {
            self.advance();
            star.except = self.tuple(Self::name)?;
        } else if self.ahead(1).is_name() && self.ahead(2).is_any(&[",", "FROM"]) && self.accept("EXCEPT") {
            star.except = vec![self.name()?];
        }
        if self.accept("REPLACE") {
            star.replace = self.tuple(|parser| {
                let value = parser.expression()?;
                parser.accept("AS");
                Ok((parser.identifier()?, value))
            })?;
        }
        Ok(self.add_expr(start, Expr::Star(Box::new(star))))
    }

    /// `{d '2026-01-31'}` and `{fn upper(a)}`.
    pub(super) fn odbc_escape(&mut self, start: Position) -> Result<ExprId> {
        let types = [("{ d", DataType::Date), ("{ t", DataType::Time { precision: 6 }), ("{ ts", DataType::Timestamp)];
        let inner = if let Some((_, data_type)) = types.into_iter().find(|(words, _)| self.accept(words)) {
            let value = self.string()?;
            self.add_expr(start, Expr::Literal(Literal::Typed { data_type, value }))
        } else {
            self.clause("{ fn", Self::expression)?.ok_or_else(|| self.expected("an expression"))?
        };
        self.expect("}").map(|()| inner)
    }

    fn postfix(&mut self, start: Position, value: ExprId) -> Result<Option<ExprId>> {
        let expr = if self.accept("[") {
            return self.subscript(start, value).map(Some);
        } else if self.accept(".") {
            let (position, field) = (self.position(), self.identifier()?);
            Expr::Extract { value, key: self.add_string(position, field) }
        } else if self.accept("::") {
            self.cast_to(value, false)?
        } else if self.accept("COLLATE") {
            Expr::Collate { value, collation: self.collation()? }
        } else if self.accept("AT TIME ZONE") {
            Expr::AtTimeZone { value, zone: self.primary()? }
        } else if self.is_at_variant_path(value) {
            Expr::VariantPath { value, path: self.variant_path()? }
        } else {
            return Ok(None);
        };
        Ok(Some(self.add_expr(start, expr)))
    }

    /// What follows `[`: a key, or the bounds and the stride of a slice.
    fn subscript(&mut self, start: Position, value: ExprId) -> Result<ExprId> {
        let is_open = self.is_at(":") && !self.ahead(1).is_name();
        let key = if is_open { self.add_expr(start, Expr::Literal(Literal::Int(1))) } else { self.expression()? };
        if !self.accept(":") {
            return self.expect("]").map(|()| self.add_expr(start, Expr::Extract { value, key }));
        }
        let last = Expr::Literal(Literal::Int(i32::MAX));
        let end = if self.is_at("]") { self.add_expr(start, last) } else { self.expression()? };
        let arguments = [value, key, end].into_iter().chain(self.clause(":", Self::expression)?).collect();
        self.expect("]").map(|()| self.add_call(start, "array_slice", arguments))
    }

    /// The colons of `list[1:n + 1]` and `list[i:n]` begin none.
    fn is_at_variant_path(&self, value: ExprId) -> bool {
        self.is_at(":")
            && !matches!(self.tree[value], Expr::Literal(Literal::Int(_)))
            && (self.ahead(1).is("[") || (self.ahead(1).is_name() && !self.ahead(2).is_any(&["]", "("])))
    }

    fn variant_path(&mut self) -> Result<String> {
        self.expect(":")?;
        let mut path = "$".to_owned();
        loop {
            let step = if self.accept("[") {
                let key = match self.ahead(0).kind {
                    Kind::String => format!("'{}'", self.string()?),
                    _ => self.integer::<u32>()?.to_string(),
                };
                self.expect("]").map(|()| format!("[{key}]"))?
            } else if path == "$" || self.accept(".") {
                format!(".{}", self.identifier()?)
            } else {
                return Ok(path);
            };
            path.push_str(&step);
        }
    }
}
