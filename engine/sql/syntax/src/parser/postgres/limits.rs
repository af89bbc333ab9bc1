//! LIMIT, OFFSET, FETCH and the clauses that lock rows. Pure.

use crate::error::{ParseError, Result};
use crate::parser::cursor::Parser;
use crate::tree::{BinaryOp, Call, Expr, ExprId, Literal, Order, Plan, PlanId, Position, Select, SortKey, Window};

const LOCKS: [(&str, ()); 4] =
    [("FOR UPDATE", ()), ("FOR NO KEY UPDATE", ()), ("FOR SHARE", ()), ("FOR KEY SHARE", ())];
const ROWS: [(&str, ()); 2] = [("ROW", ()), ("ROWS", ())];

impl Parser<'_> {
    pub(in crate::parser) fn postgres_limit(&mut self, mut input: PlanId) -> Result<PlanId> {
        self.locks()?;
        let (start, early_offset) = (self.position(), self.offset()?);
        let (mut limit, has_ties) = if self.accept("LIMIT ALL") {
            (None, false)
        } else if self.accept("FETCH FIRST") || self.accept("FETCH NEXT") {
            (Some(self.fetch_count()?), self.accept("WITH TIES") || self.expect("ONLY").map(|()| false)?)
        } else {
            (self.clause("LIMIT", Self::expression)?, false)
        };
        let offset = if early_offset.is_some() { early_offset } else { self.offset()? };
        self.locks()?;
        if let Some(count) = limit.take_if(|_| has_ties) {
            input = self.with_ties(start, input, count, offset)?;
        }
        Ok(if offset.or(limit).is_some() { self.add_plan(start, Plan::Limit { input, offset, limit }) } else { input })
    }

    fn fetch_count(&mut self) -> Result<ExprId> {
        let start = self.position();
        if self.choose(&ROWS).is_some() {
            return Ok(self.add_integer(start, 1));
        }
        let count = self.expression()?;
        self.choose(&ROWS).map(|()| count).ok_or_else(|| self.expected("ROW or ROWS"))
    }

    fn locks(&mut self) -> Result<()> {
        self.accept("FOR READ ONLY");
        while self.choose(&LOCKS).is_some() {
            self.tree.locks_rows = true;
            self.clause("OF", |parser| parser.list(Self::name))?;
            // Nothing waits for a lock: a conflict is found at the commit.
            self.choose(&[("NOWAIT", ()), ("SKIP LOCKED", ())]);
        }
        Ok(())
    }

    /// Keeps the rows whose rank is at most `offset + count`.
    fn with_ties(&mut self, start: Position, input: PlanId, count: ExprId, offset: Option<ExprId>) -> Result<PlanId> {
        let missing =
            || ParseError::new(start, ParseError::SYNTAX, "WITH TIES cannot be specified without ORDER BY clause");
        let (plan, order_by) = match self.tree[input].clone() {
            Plan::Select(select) => {
                let order = select.order.clone().ok_or_else(missing)?;
                match self.keys_of_input(&select, &order) {
                    Some(keys) => (input, keys),
                    None => self.select_all(start, input, order),
                }
            }
            Plan::Sort { input, order } => self.select_all(start, input, order),
            _ => return Err(missing()),
        };
        let window = Some(Window { order_by, ..Window::default() });
        let rank = self.add_expr(start, Expr::Call(Box::new(Call { window, ..Call::new("rank", Vec::new()) })));
        let last = offset.map_or(count, |offset| self.add_binary(start, offset, BinaryOp::Plus, count));
        let mut condition = self.add_binary(start, rank, BinaryOp::LtEq, last);
        if offset.is_some() {
            // Without a row that is fetched, the peers of the last skipped row are no ties.
            let zero = self.add_integer(start, 0);
            let has_rows = self.add_binary(start, count, BinaryOp::Gt, zero);
            condition = self.add_binary(start, condition, BinaryOp::And, has_rows);
        }
        if let Plan::Select(select) = &mut self.tree[plan] {
            select.qualify = Some(condition);
        }
        Ok(plan)
    }

    /// The keys of an order without positions and aliases, which a window does not see. `None` if the rows have to be ranked
    /// after the SELECT.
    fn keys_of_input(&self, select: &Select, order: &Order) -> Option<Vec<SortKey>> {
        if select.distinct.is_some() || select.qualify.is_some() {
            return None;
        }
        let item = |key: ExprId| match &self.tree[key] {
            Expr::Literal(Literal::Int(position)) => {
                let items = select.items.get(..usize::try_from(*position).ok()?)?;
                items.last().copied().filter(|_| !items.iter().any(|item| matches!(self.tree[*item], Expr::Star(_))))
            }
            Expr::Column { parts, .. } => {
                let is_named =
                    |item: &ExprId| self.output_name(*item).is_some_and(|name| std::slice::from_ref(name) == parts);
                Some(select.items.iter().copied().find(is_named).unwrap_or(key))
            }
            _ => Some(key),
        };
        let key_of_input = |key: &SortKey| {
            let item = item(key.value)?;
            let value = if let Expr::Alias { value, .. } = self.tree[item] { value } else { item };
            let has_window = matches!(&self.tree[value], Expr::Call(call) if call.window.is_some());
            (!has_window).then_some(SortKey { value, ..*key })
        };
        order.keys.iter().map(key_of_input).collect()
    }

    /// The alias of an item, or the name of the column that it casts.
    fn output_name(&self, mut item: ExprId) -> Option<&String> {
        while let Expr::Cast { value, .. } = self.tree[item] {
            item = value;
        }
        match &self.tree[item] {
            Expr::Alias { names: parts, .. } | Expr::Column { parts, .. } => parts.last(),
            _ => None,
        }
    }

    /// `SELECT * FROM (input) ORDER BY …`, and its keys as a window takes them.
    fn select_all(&mut self, start: Position, input: PlanId, order: Order) -> (PlanId, Vec<SortKey>) {
        let mut keys = order.keys.clone();
        for key in &mut keys {
            if let Expr::Literal(Literal::Int(position)) = self.tree[key.value]
                && let Ok(ordinal) = usize::try_from(position.saturating_sub(1))
            {
                key.value = self.add_expr(start, Expr::Ordinal(ordinal));
            }
        }
        let input = self.add_plan(start, Plan::Alias { input, name: None, columns: Vec::new() });
        let star = self.add_expr(start, Expr::Star(Box::default()));
        let select = Select { order: Some(order), ..Select::new(input, vec![star]) };
        (self.add_plan(start, Plan::Select(Box::new(select))), keys)
    }
}
