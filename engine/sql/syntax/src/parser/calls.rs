//! Calls of functions, also those with keywords between their arguments. Pure.

use super::cursor::Parser;
use super::operators::Precedence;
use crate::error::{ParseError, Result};
use crate::tree::{Call, Expr, ExprId, Literal, Plan, Position, SubqueryKind, Window};

const NULL_TREATMENTS: [(&str, bool); 2] = [("IGNORE NULLS", true), ("RESPECT NULLS", false)];

impl Parser<'_> {
    /// What follows the name of a function in an expression.
    pub(super) fn function(&mut self, start: Position, name: Vec<String>) -> Result<ExprId> {
        if let [name] = name.as_slice()
            && !self.is_at("( )")
            && !self.ahead(2).is("=>")
            && let Some(special) = self.special_function(&name.to_lowercase())?
        {
            return Ok(self.add_expr(start, special));
        }
        let mut call = self.call(name)?;
        self.read_unit(&mut call);
        self.call_clauses(start, call)
    }

    /// Adds a call, with what follows its brackets.
    pub(super) fn call_clauses(&mut self, start: Position, mut call: Box<Call>) -> Result<ExprId> {
        if self.accept("WITHIN GROUP") {
            self.expect("( ORDER BY")?;
            call.within_group = self.sort_keys()?;
            self.expect(")")?;
        }
        call.ignores_nulls = self.choose(&NULL_TREATMENTS).or(call.ignores_nulls);
        if self.accept("FILTER (") {
            self.expect("WHERE")?;
            call.filter = Some(self.expression()?);
            self.expect(")")?;
        }
        call.ignores_nulls = self.choose(&NULL_TREATMENTS).or(call.ignores_nulls);
        self.over(start, call)
    }

    /// The brackets after the name of a function.
    pub(super) fn call(&mut self, mut qualifier: Vec<String>) -> Result<Box<Call>> {
        let name = self.name_key(&qualifier.pop().unwrap_or_default());
        let mut call = Box::new(Call { qualifier, name, ..Call::default() });
        self.expect("(")?;
        call.is_distinct = self.accept_distinct();
        if !self.is_at(")") {
            self.list(|parser| parser.argument(&mut call))?;
        }
        call.ignores_nulls = self.choose(&NULL_TREATMENTS);
        call.order_by = self.clause("ORDER BY", Self::sort_keys)?.unwrap_or_default();
        self.expect(")").map(|()| call)
    }

    /// Reads DISTINCT or ALL, unless the word is a column.
    pub(super) fn accept_distinct(&mut self) -> bool {
        if self.is_at("ALL") && (self.is_operand_ahead(1) || self.ahead(1).is_any(&["*", "-", "+", "~"])) {
            self.advance();
            return false;
        }
        !self.ahead(1).is_any(&[",", ")", "."]) && self.accept("DISTINCT")
    }

    fn argument(&mut self, call: &mut Call) -> Result<()> {
        if self.ahead(1).is_any(&["=>", ":="]) {
            let name = self.identifier()?;
            self.advance();
            call.named_arguments.push((name, self.argument_value()?));
        } else if !call.named_arguments.is_empty() {
            let error = self.expected("name => value after a named argument");
            return Err(ParseError { condition: "UNEXPECTED_POSITIONAL_ARGUMENT", ..error });
        } else if self.is_postgres() && self.accept("VARIADIC") {
            call.arguments.extend(self.variadic_arguments()?);
        } else if call.name == "struct" {
            call.arguments.push(self.named_expression()?);
        } else {
            call.arguments.push(self.argument_value()?);
        }
        Ok(())
    }

    /// An expression, `TABLE(name)` or `TABLE(query)`. A table that is divided is the call `table(…) OVER (…)`.
    fn argument_value(&mut self) -> Result<ExprId> {
        let start = self.position();
        if !(self.is_at("TABLE") && self.is_operand_ahead(1)) {
            return self.expression();
        }
        self.advance();
        // PARTITION and ORDER would be taken for an alias.
        let plan = if self.is_at("(") && self.is_query_ahead(1) {
            let input = self.parenthesized(Self::query)?;
            self.add_plan(start, Plan::Alias { input, name: None, columns: Vec::new() })
        } else if self.is_at("(") {
            self.parenthesized(Self::relation)?
        } else {
            self.relation_primary()?
        };
        let rows = self.add_expr(start, Expr::Subquery { kind: SubqueryKind::Scalar, plan });
        let partition_by = if self.accept("WITH SINGLE PARTITION") {
            Vec::new()
        } else if self.accept("PARTITION BY") || self.accept("DISTRIBUTE BY") {
            self.one_or_list(Self::expression)?
        } else {
            return Ok(rows);
        };
        let is_sorted = self.accept("ORDER BY") || self.accept("SORT BY");
        let order_by = if is_sorted { self.one_or_list(Self::sort_key)? } else { Vec::new() };
        let window = Some(Window { partition_by, order_by, frame: None });
        Ok(self.add_expr(start, Expr::Call(Box::new(Call { window, ..Call::new("table", vec![rows]) }))))
    }

    /// Among arguments, a list needs brackets.
    fn one_or_list<T>(&mut self, rule: fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        if self.is_at("(") { self.parenthesized(|parser| parser.list(rule)) } else { Ok(vec![rule(self)?]) }
    }

    /// The first of three arguments of `timestampadd` and its like is a unit, and no column.
    fn read_unit(&mut self, call: &mut Call) {
        let name = match call.name.as_str() {
            "timestampadd" | "dateadd" | "date_add" => "timestampadd",
            "timestampdiff" | "datediff" | "date_diff" | "timediff" => "timestampdiff",
            _ => return,
        };
        let (&[unit, _, _], true) = (call.arguments.as_slice(), call.qualifier.is_empty()) else { return };
        name.clone_into(&mut call.name);
        if let Expr::Column { parts, .. } = &self.tree[unit] {
            let written = parts.join(".").to_uppercase();
            self.tree[unit] = Expr::Literal(Literal::String(written));
        }
    }

    fn special_function(&mut self, name: &str) -> Result<Option<Expr>> {
        let arguments = match name {
            "cast" | "try_cast" | "safe_cast" => {
                return self.parenthesized(|parser| {
                    let value = parser.expression()?;
                    parser.expect("AS")?;
                    parser.cast_to(value, name != "cast").map(Some)
                });
            }
            "trim" => return self.parenthesized(Self::trim).map(|call| Some(Expr::Call(Box::new(call)))),
            "extract" if self.ahead(2).is("FROM") => self.parenthesized(|parser| {
                let (start, field) = (parser.position(), parser.identifier()?);
                let field = parser.add_string(start, field);
                parser.expect("FROM")?;
                Ok(vec![field, parser.expression()?])
            }),
            "position" => self.parenthesized(|parser| parser.separated(Precedence::Predicate, &["IN"])),
            "overlay" => self.parenthesized(|parser| parser.separated(Precedence::Lowest, &["PLACING", "FROM", "FOR"])),
            "substr" | "substring" => self.parenthesized(Self::substring),
            _ => return Ok(None),
        };
        Ok(Some(Expr::Call(Box::new(Call::new(name, arguments?)))))
    }

    /// Arguments with commas or these keywords between them.
    fn separated(&mut self, floor: Precedence, keywords: &[&str]) -> Result<Vec<ExprId>> {
        let mut arguments = vec![self.operand(floor)?];
        while self.accept(",") || keywords.get(arguments.len() - 1).is_some_and(|word| self.accept(word)) {
            arguments.push(self.expression()?);
        }
        Ok(arguments)
    }

    fn substring(&mut self) -> Result<Vec<ExprId>> {
        let start = self.position();
        let mut arguments = self.separated(Precedence::Lowest, &["FROM", "FOR"])?;
        if arguments.len() == 1 {
            arguments.push(self.add_expr(start, Expr::Literal(Literal::Int(1))));
            arguments.extend(self.clause("FOR", Self::expression)?);
        }
        Ok(arguments)
    }

    fn trim(&mut self) -> Result<Call> {
        let has_side = self.is_operand_ahead(1) || self.ahead(1).is_name();
        let sides = [("BOTH", "trim"), ("LEADING", "ltrim"), ("TRAILING", "rtrim")];
        let name = if has_side { self.choose(&sides) } else { None };
        if !self.ahead(1).is(")") {
            self.accept("FROM");
        }
        Ok(Call::new(name.unwrap_or("trim"), self.separated(Precedence::Lowest, &["FROM"])?))
    }
}
