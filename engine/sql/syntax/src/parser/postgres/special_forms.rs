//! Functions with keywords between their arguments. Pure.

use super::operators::Level;
use crate::error::Result;
use crate::parser::cursor::Parser;
use crate::tree::{Call, DataType, Expr, ExprId, NamedType};

impl Parser<'_> {
    /// The call that is next, if it has a syntax of its own.
    pub(super) fn special_form(&mut self) -> Result<Option<Expr>> {
        if self.accept("COLLATION FOR") {
            let value = self.parenthesized(Self::expression)?;
            return Ok(Some(call("pg_collation_for", vec![value])));
        }
        if !self.ahead(1).is("(") || self.ahead(2).is(")") || self.ahead(3).is_any(&["=>", ":="]) {
            return Ok(None);
        }
        let name = self.ahead(0).text.to_ascii_lowercase();
        let rule: fn(&mut Self, &str) -> Result<Expr> = match name.as_str() {
            "cast" | "try_cast" | "safe_cast" => Self::cast_form,
            "extract" => Self::extract_form,
            "normalize" => Self::normalize_form,
            "overlay" => Self::overlay_form,
            "position" => Self::position_form,
            "substr" | "substring" => Self::substring_form,
            "trim" => Self::trim_form,
            _ => return Ok(None),
        };
        self.advance();
        self.parenthesized(|parser| rule(parser, &name)).map(Some)
    }

    /// `NFC` or its like as a string, if that is next.
    pub(super) fn normal_form(&mut self) -> Option<ExprId> {
        let start = self.position();
        let form = ["NFC", "NFD", "NFKC", "NFKD"].into_iter().find(|form| self.accept(form))?;
        Some(self.add_string(start, form.to_owned()))
    }

    /// The elements of the array after VARIADIC, as arguments.
    pub(in crate::parser) fn variadic_arguments(&mut self) -> Result<Vec<ExprId>> {
        let refusal = self.unsupported("VARIADIC is supported only before ARRAY[…]: pass the values one by one");
        let (start, array) = (self.position(), self.expression()?);
        let (array, element_type) = match &self.tree[array] {
            Expr::Cast { value, data_type: DataType::Array(element), is_try: false } => (*value, Some(element.clone())),
            _ => (array, None),
        };
        let elements_of = |id: ExprId| match &self.tree[id] {
            Expr::Call(call) if call.name == "array" => Some(call.arguments.clone()),
            _ => None,
        };
        let is_flat = |elements: &Vec<ExprId>| elements.iter().all(|element| elements_of(*element).is_none());
        let elements = elements_of(array).filter(is_flat).ok_or(refusal)?;
        let Some(element_type) = element_type else { return Ok(elements) };
        Ok(elements.into_iter().map(|element| self.add_cast(start, element, (*element_type).clone())).collect())
    }

    fn cast_form(&mut self, name: &str) -> Result<Expr> {
        let value = self.expression()?;
        self.expect("AS")?;
        Ok(Expr::Cast { value, data_type: self.data_type()?, is_try: name != "cast" })
    }

    fn extract_form(&mut self, name: &str) -> Result<Expr> {
        let (start, field) = (self.position(), self.identifier()?);
        let field = self.add_string(start, field);
        self.expect("FROM")?;
        Ok(call(name, vec![field, self.expression()?]))
    }

    fn normalize_form(&mut self, name: &str) -> Result<Expr> {
        let value = self.expression()?;
        let form =
            self.clause(",", |parser| parser.normal_form().ok_or_else(|| parser.expected("NFC, NFD, NFKC or NFKD")))?;
        Ok(call(name, [value].into_iter().chain(form).collect()))
    }

    fn overlay_form(&mut self, name: &str) -> Result<Expr> {
        let mut arguments = self.expressions()?;
        if arguments.len() == 1 && self.accept("PLACING") {
            arguments.push(self.expression()?);
            self.expect("FROM")?;
            arguments.push(self.expression()?);
            arguments.extend(self.clause("FOR", Self::expression)?);
        }
        Ok(call(name, arguments))
    }

    /// With a comma it is DataFusion's function, whose arguments are in the same order as PostgreSQL's.
    fn position_form(&mut self, name: &str) -> Result<Expr> {
        let first = self.above(Level::Membership)?;
        if self.accept(",") {
            return Ok(call(name, vec![first, self.expression()?]));
        }
        self.expect("IN")?;
        Ok(call(name, vec![self.expression()?, first]))
    }

    fn substring_form(&mut self, name: &str) -> Result<Expr> {
        let (start, mut arguments) = (self.position(), self.expressions()?);
        if arguments.len() > 1 {
            return Ok(call(name, arguments));
        }
        if self.accept("SIMILAR") {
            arguments.push(self.expression()?);
            self.expect("ESCAPE")?;
            arguments.push(self.expression()?);
            return Ok(call(name, arguments));
        }
        let early_count = self.clause("FOR", Self::expression)?;
        let from = self.clause("FROM", Self::expression)?;
        let count = if early_count.is_some() { early_count } else { self.clause("FOR", Self::expression)? };
        if let (None, Some(count)) = (from, count) {
            // Without the cast, a string would be taken for the escape of a pattern.
            arguments.extend([self.add_integer(start, 1), self.add_cast(start, count, NamedType::new("int4").into())]);
        } else {
            arguments.extend(from.into_iter().chain(count));
        }
        Ok(call(name, arguments))
    }

    fn trim_form(&mut self, _: &str) -> Result<Expr> {
        let name = self.choose(&[("BOTH", "btrim"), ("LEADING", "ltrim"), ("TRAILING", "rtrim")]).unwrap_or("btrim");
        self.accept("FROM");
        let first = self.expressions()?;
        let mut arguments = self.clause("FROM", Self::expressions)?.unwrap_or_default();
        arguments.extend(first);
        Ok(call(name, arguments))
    }
}

fn call(name: &str, arguments: Vec<ExprId>) -> Expr {
    Expr::Call(Box::new(Call::new(name, arguments)))
}
