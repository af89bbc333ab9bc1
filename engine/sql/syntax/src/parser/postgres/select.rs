//! The parts of WITH, SELECT, ORDER BY and windows that only PostgreSQL has. Pure.

use crate::error::{ParseError, Result};
use crate::parser::cursor::{Parser, SelectInto};
use crate::tree::{Expr, ExprId, Plan, PlanId, Select, SortKey, SubqueryKind};

impl Parser<'_> {
    /// There may be none.
    pub(in crate::parser) fn postgres_items(&mut self) -> Result<Vec<ExprId>> {
        let has_none = self.ahead(0).is_any(&["", ";", ")"])
            || self.is_at_clause_with_by()
            || (self.is_at_clause() && (self.is_at_reserved() || self.begins_operand(1)));
        if has_none {
            return Ok(Vec::new());
        }
        self.list(|parser| {
            let item = parser.named_expression()?;
            // PostgreSQL takes an alias after `t.*`, to no effect.
            if matches!(&parser.tree[item], Expr::Star(star) if !star.qualifier.is_empty()) {
                parser.clause("AS", Self::identifier)?;
            }
            Ok(item)
        })
    }

    /// Reads `INTO [TEMP] [TABLE] name`, if that is next.
    pub(in crate::parser) fn select_into(&mut self) -> Result<()> {
        let position = self.position();
        if !self.accept("INTO") {
            return Ok(());
        }
        if self.depth > 1 || self.into.is_some() {
            return Err(ParseError::new(position, ParseError::MISPLACED, "SELECT … INTO is not allowed here"));
        }
        if self.ahead(1).is_any(&["TEMP", "TEMPORARY"]) {
            self.choose(&[("GLOBAL", ()), ("LOCAL", ())]);
        }
        let kinds = [("TEMP", true), ("TEMPORARY", true), ("UNLOGGED", false)];
        let is_temporary = self.ahead(1).is_name() && self.begins_operand(1) && self.choose(&kinds) == Some(true);
        self.accept("TABLE");
        self.into = Some(SelectInto { name: self.name()?, is_temporary, position });
        Ok(())
    }

    /// The query in brackets of `SET (a, b) = (SELECT …)`, as a scalar subquery for each of its columns.
    pub fn subquery_columns(&mut self) -> Result<Vec<ExprId>> {
        let (start, input) = (self.position(), self.parenthesized(Self::query)?);
        let mut top = input;
        while let Plan::With { body: inner, .. }
        | Plan::Limit { input: inner, .. }
        | Plan::SetOperation { left: inner, .. } = self.tree[top]
        {
            top = inner;
        }
        let count = match &self.tree[top] {
            Plan::Select(select) if !select.items.iter().any(|item| matches!(self.tree[*item], Expr::Star(_))) => {
                select.items.len()
            }
            _ => {
                return Err(ParseError::new(
                    start,
                    ParseError::UNSUPPORTED,
                    "expected a SELECT that lists its columns",
                ));
            }
        };
        let columns: Vec<String> = (1..=count).map(|number| format!("column{number}")).collect();
        let input =
            self.add_plan(start, Plan::Alias { input, name: Some("assigned".to_owned()), columns: columns.clone() });
        let subquery = |name: String| {
            let item = self.add_expr(start, Expr::Column { parts: vec![name], frame: None });
            let plan = self.add_plan(start, Plan::Select(Box::new(Select::new(input, vec![item]))));
            self.add_expr(start, Expr::Subquery { kind: SubqueryKind::Scalar, plan })
        };
        Ok(columns.into_iter().map(subquery).collect())
    }

    /// What follows AS in WITH.
    pub(in crate::parser) fn postgres_cte_body(&mut self) -> Result<PlanId> {
        if self.is_at("(") && self.ahead(1).is_any(&["DELETE", "INSERT", "MERGE", "UPDATE"]) {
            return Err(self.unsupported("WITH takes only queries: run the statement that changes rows by itself"));
        }
        let plan = self.parenthesized(Self::query)?;
        if self.ahead(0).is_any(&["CYCLE", "SEARCH"]) {
            return Err(self.unsupported("SEARCH and CYCLE are not supported: keep the path in an array column"));
        }
        Ok(plan)
    }

    /// NULL is greater than any value.
    pub(in crate::parser) fn postgres_sort_key(&mut self, value: ExprId) -> Result<SortKey> {
        let direction = self.choose(&[("ASC", true), ("DESC", false), ("USING <", true), ("USING >", false)]);
        if direction.is_none() && self.is_at("USING") {
            return Err(self.unsupported("ORDER BY … USING takes < or >: write ASC or DESC"));
        }
        let is_ascending = direction.unwrap_or(true);
        let nulls_first = self.choose(&[("NULLS FIRST", true), ("NULLS LAST", false)]).unwrap_or(!is_ascending);
        Ok(SortKey { value, is_ascending, nulls_first: Some(nulls_first) })
    }

    pub(in crate::parser) fn frame_exclusion(&mut self) -> Result<()> {
        if !self.accept("EXCLUDE NO OTHERS") && self.is_at("EXCLUDE") {
            return Err(self.unsupported(
                "EXCLUDE in a window frame is not supported: combine the frames before and after the row",
            ));
        }
        Ok(())
    }
}
