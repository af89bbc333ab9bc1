//! One item of FROM: a table, a function, a subquery or joins in brackets. Also VALUES. Pure.

use crate::error::{ParseError, Result};
use crate::parser::cursor::Parser;
use crate::tree::{Call, Plan, PlanId, Transform};

impl Parser<'_> {
    pub(in crate::parser) fn postgres_relation_primary(&mut self) -> Result<PlanId> {
        let start = self.position();
        let is_subquery = self.is_at("(") && self.is_query_ahead(1);
        let input = if is_subquery {
            self.parenthesized(Self::query)?
        } else if self.is_at("(") {
            self.parenthesized(Self::relation)?
        } else {
            self.table_or_function()?
        };
        let mut plan = self.aliased(input)?;
        if is_subquery && plan == input {
            plan = self.add_plan(start, Plan::Alias { input, name: None, columns: Vec::new() });
        }
        self.postgres_sample(plan)
    }

    /// No table inherits from another one, so ONLY and `*` mean the same.
    pub(in crate::parser) fn postgres_table(&mut self) -> Result<PlanId> {
        if self.begins_operand(1) && self.accept("ONLY") {
            return if self.is_at("(") { self.parenthesized(Self::table) } else { self.table() };
        }
        let table = self.table()?;
        self.accept("*");
        Ok(table)
    }

    /// `VALUES (1, 'a'), (2, 'b')`.
    pub(in crate::parser) fn postgres_values(&mut self) -> Result<PlanId> {
        let start = self.position();
        self.expect("VALUES")?;
        let rows = self.list(|parser| {
            parser.accept("ROW");
            parser.tuple(Self::expression)
        })?;
        Ok(self.add_plan(start, Plan::Values(rows)))
    }

    fn table_or_function(&mut self) -> Result<PlanId> {
        let (start, mark) = (self.position(), self.mark());
        if self.is_at_reserved() && !self.ahead(1).is(".") {
            return Err(self.expected("a table"));
        }
        let mut call = if self.accept("ROWS FROM (") {
            let call = self.name().and_then(|name| self.call(name))?;
            if self.ahead(0).is_any(&[",", "AS"]) {
                return Err(self.unsupported("ROWS FROM takes one function: join several by WITH ORDINALITY"));
            }
            self.expect(")").map(|()| call)?
        } else if self.is_at_value_function() && !self.is_at("USER") {
            Box::new(Call::new(self.advance(), Vec::new()))
        } else {
            let (is_only, name) = (self.is_at("ONLY"), self.name()?);
            if is_only || !self.is_at("(") {
                self.reset(mark);
                return self.postgres_table();
            }
            self.call(name)?
        };
        if call.is_distinct || call.ignores_nulls.is_some() || !call.order_by.is_empty() {
            let message = "expected a table function without DISTINCT, ORDER BY or IGNORE NULLS";
            return Err(ParseError::new(start, ParseError::SYNTAX, message));
        }
        call.has_ordinality = self.accept("WITH ORDINALITY");
        Ok(self.add_plan(start, Plan::TableFunction(call)))
    }

    /// Both methods draw each row by itself.
    fn postgres_sample(&mut self, input: PlanId) -> Result<PlanId> {
        let start = self.position();
        if !self.accept("TABLESAMPLE SYSTEM (") && !self.accept("TABLESAMPLE BERNOULLI (") {
            return self.sampled(input);
        }
        let percent: f64 = self.integer()?;
        if !(0.0..=100.0).contains(&percent) {
            return Err(ParseError::new(start, ParseError::SYNTAX, "sample percentage must be between 0 and 100"));
        }
        let (lower, upper, seed) = (0_f64.to_bits(), f64::to_bits(percent / 100.0), self.sample_end()?);
        Ok(self.add_transform(start, input, Transform::Sample { lower, upper, seed, with_replacement: false }))
    }
}
