//! Queries: WITH, set operations, order, limits and pipes. Pure.

use std::collections::BTreeSet;

use super::cursor::{COMMANDS, Parser};
use super::postgres::ctes::in_dependency_order;
use super::select::QueryTerm;
use crate::error::{ParseError, Result};
use crate::lexer::{Kind, Token};
use crate::tree::{ColumnMatching, Cte, ExprId, Order, Plan, PlanId, SetOperator, SortKey, Transform};

const UNIONS: [(&str, SetOperator); 3] =
    [("UNION", SetOperator::Union), ("EXCEPT", SetOperator::Except), ("MINUS", SetOperator::Except)];
const INTERSECT: [(&str, SetOperator); 1] = [("INTERSECT", SetOperator::Intersect)];

const PIPE_OPERATORS: [&str; 12] = [
    "AGGREGATE",
    "ANTI",
    "CROSS",
    "DROP",
    "EXTEND",
    "INNER",
    "NATURAL",
    "PIVOT",
    "SEMI",
    "SET",
    "TABLESAMPLE",
    "UNPIVOT",
];

/// What can follow a query in brackets within a larger query.
const AFTER_QUERY: [&str; 14] = [
    ")",
    ";",
    "",
    "|>",
    "CLUSTER",
    "DISTRIBUTE",
    "EXCEPT",
    "INTERSECT",
    "LIMIT",
    "MINUS",
    "OFFSET",
    "ORDER",
    "SORT",
    "UNION",
];

impl Parser<'_> {
    /// A whole query.
    pub fn query(&mut self) -> Result<PlanId> {
        self.node(|parser| {
            let (start, references) = (parser.position(), parser.window_references.len());
            let (ctes, is_recursive) = parser.ctes()?;
            let first = parser.intersections()?;
            let mut body = parser.query_rest(first, references)?;
            while parser.is_at_pipe() {
                parser.advance();
                let piped = parser.pipe_operator(body)?;
                body = parser.query_rest(piped, references)?;
            }
            parser.check_windows(references)?;
            Ok(if ctes.is_empty() { body } else { parser.add_plan(start, Plan::With { ctes, is_recursive, body }) })
        })
    }

    /// The definitions after WITH, if that is next, and whether they are recursive.
    pub fn ctes(&mut self) -> Result<(Vec<Cte>, bool)> {
        if !self.accept("WITH") {
            return Ok((Vec::new(), false));
        }
        let is_recursive = !self.ahead(1).is_any(&["AS", "("]) && self.accept("RECURSIVE");
        let mut names = BTreeSet::new();
        let ctes = self.list(|parser| {
            let (start, name) = (parser.position(), parser.identifier()?);
            if !names.insert(parser.name_key(&name)) {
                return Err(ParseError::new(start, "DUPLICATED_CTE_NAMES", format!("WITH has two queries '{name}'")));
            }
            let has_columns = parser.is_at("(") && !parser.is_query_ahead(1);
            let columns = if has_columns { parser.column_aliases()? } else { Vec::new() };
            let max_depth = parser.clause("MAX RECURSION LEVEL", Self::integer)?;
            parser.accept("AS");
            let is_materialized =
                parser.is_postgres() && !parser.accept("NOT MATERIALIZED") && parser.accept("MATERIALIZED");
            let plan =
                if parser.is_postgres() { parser.postgres_cte_body()? } else { parser.parenthesized(Self::query)? };
            Ok(Cte { name, columns, plan, max_depth, is_materialized })
        })?;
        Ok((
            if is_recursive && self.is_postgres() { in_dependency_order(&self.tree, ctes) } else { ctes },
            is_recursive,
        ))
    }

    /// Whether a query is next, perhaps in brackets.
    pub fn is_at_query(&self) -> bool {
        let brackets = self.tokens[self.next..].iter().take_while(|token| token.is("(")).count();
        self.is_query_ahead(brackets)
            || self.ahead(0).is_any(&["SELECT", "VALUES", "WITH"])
            || (self.is_at("FROM") && !self.is_postgres())
    }

    /// Whether a query begins at this distance: `(SELECT 1) UNION …` is one, and `(SELECT 1) + 1` is none.
    pub(super) fn is_query_ahead(&self, mut distance: usize) -> bool {
        let continues =
            |next: &Token<'_>| next.is_any(&AFTER_QUERY) || (self.is_postgres() && next.is_any(&["FETCH", "FOR"]));
        while self.ahead(distance).is("(") && continues(self.after_brackets(distance)) {
            distance += 1;
        }
        let word = self.ahead(distance);
        if self.is_postgres() {
            let next = self.ahead(distance + 1);
            return word.is("SELECT")
                || (word.is_any(&["TABLE", "WITH"]) && next.is_name())
                || (word.is("VALUES") && next.is_any(&["(", "ROW"]));
        }
        (word.is("SELECT") && !self.ahead(distance + 1).is_any(&[",", ")"]))
            || (word.is_any(&["FROM", "TABLE", "VALUES", "WITH"]) && self.is_operand_ahead(distance + 1))
    }

    /// Whether `|>` is next, or a `|` before what cannot be the operand of a bitwise OR.
    pub(super) fn is_at_pipe(&self) -> bool {
        if self.is_postgres() {
            return false;
        }
        if !self.is_at("|") {
            return self.is_at("|>");
        }
        let (word, next) = (self.ahead(1), self.ahead(2));
        word.is_any(&["AS", "EXCEPT", "INTERSECT", "JOIN", "SELECT", "UNION", "WHERE"])
            || next.is("BY")
            || (word.is_any(&PIPE_OPERATORS) && self.is_operand_ahead(2))
            || (word.is_any(&["LEFT", "RIGHT", "FULL"]) && next.is_any(&["ANTI", "JOIN", "OUTER", "SEMI"]))
            || (word.is_any(&["LIMIT", "OFFSET"]) && next.kind == Kind::Number)
    }

    /// The set operations, order and limits after `first`.
    fn query_rest(&mut self, first: QueryTerm, references: usize) -> Result<PlanId> {
        let first = self.set_operations(first, &INTERSECT, Self::query_primary)?;
        let mut term = self.set_operations(first, &UNIONS, Self::intersections)?;
        let ordered = self.order(&term)?;
        self.window_clause(&mut term.windows)?;
        self.bind_windows(references, &term.windows);
        self.limit(ordered)
    }

    fn intersections(&mut self) -> Result<QueryTerm> {
        let first = self.query_primary()?;
        self.set_operations(first, &INTERSECT, Self::query_primary)
    }

    fn set_operations(
        &mut self,
        mut term: QueryTerm,
        operators: &[(&str, SetOperator)],
        operand: fn(&mut Self) -> Result<QueryTerm>,
    ) -> Result<QueryTerm> {
        while let (start, Some(op)) = (self.position(), self.choose(operators)) {
            let is_piped = self.tokens[self.next.saturating_sub(2)].is_any(&["|>", "|"]);
            let is_all = self.choose(&[("ALL", true), ("DISTINCT", false)]).unwrap_or(false);
            let is_by_name = op == SetOperator::Union && self.accept("BY NAME");
            let columns = if is_by_name { ColumnMatching::ByNameAllowingMissing } else { ColumnMatching::ByPosition };
            let operands = if is_piped { self.list(Self::query_primary)? } else { vec![operand(self)?] };
            for QueryTerm { plan: right, .. } in operands {
                term = self.add_plan(start, Plan::SetOperation { left: term.plan, op, right, is_all, columns }).into();
            }
        }
        Ok(term)
    }

    fn query_primary(&mut self) -> Result<QueryTerm> {
        let plan = if self.is_at("SELECT") {
            return self.select(None);
        } else if !self.is_postgres() && self.accept("FROM") {
            let source = self.relations()?;
            return if self.is_at("SELECT") { self.selects_of(source) } else { Ok(source.into()) };
        } else if self.accept("TABLE") {
            if self.is_postgres() { self.postgres_table() } else { self.table() }
        } else if self.is_at("VALUES") {
            self.values()
        } else if self.is_at("(") {
            self.parenthesized(Self::query)
        } else if self.ahead(0).is_any(&COMMANDS) {
            Err(ParseError { condition: ParseError::MISPLACED, ..self.expected("a SELECT") })
        } else {
            Err(self.expected("a SELECT"))
        };
        plan.map(QueryTerm::from)
    }

    /// `FROM t SELECT a SELECT b` has the rows of both.
    fn selects_of(&mut self, source: PlanId) -> Result<QueryTerm> {
        let mut term = self.select(Some(source))?;
        while self.is_at("SELECT") {
            let (start, right) = (self.position(), self.select(Some(source))?.plan);
            let (left, op, columns) = (term.plan, SetOperator::Union, ColumnMatching::ByPosition);
            term = self.add_plan(start, Plan::SetOperation { left, op, right, is_all: true, columns }).into();
            // In Spark these would belong to the last SELECT alone.
            if self.ahead(1).is("BY") || self.ahead(0).is_any(&["LIMIT", "OFFSET"]) {
                return Err(self.expected("UNION ALL between SELECTs with an order or a limit"));
            }
        }
        Ok(term)
    }

    fn order(&mut self, term: &QueryTerm) -> Result<PlanId> {
        let (start, mut input) = (self.position(), term.plan);
        let mut order = None;
        if let Some(is_sorted) = self.choose(&[("CLUSTER BY", true), ("DISTRIBUTE BY", false)]) {
            let keys = self.expressions()?;
            let ascending = |value: &ExprId| SortKey { value: *value, is_ascending: true, nulls_first: None };
            order = is_sorted.then(|| Order { keys: keys.iter().map(ascending).collect(), is_global: false });
            input = self.add_transform(start, input, Transform::Repartition { partitions: None, keys, shuffles: true });
        }
        if order.is_none()
            && let Some(is_global) = self.choose(&[("ORDER BY", true), ("SORT BY", false)])
        {
            order = Some(Order { keys: self.sort_keys()?, is_global });
        }
        let Some(order) = order else { return Ok(input) };
        if let Some(id) = term.select.filter(|_| input == term.plan)
            && let Plan::Select(select) = &mut self.tree[id]
        {
            select.order = Some(order);
            return Ok(input);
        }
        Ok(self.add_plan(start, Plan::Sort { input, order }))
    }

    fn limit(&mut self, input: PlanId) -> Result<PlanId> {
        if self.is_postgres() {
            return self.postgres_limit(input);
        }
        let start = self.position();
        let early_offset = self.offset()?;
        let limit = if self.accept("LIMIT ALL") { None } else { self.clause("LIMIT", Self::expression)? };
        let offset = if early_offset.is_some() { early_offset } else { self.offset()? };
        // A query reads a snapshot, so there is nothing to lock.
        if self.accept("FOR UPDATE") || self.accept("FOR SHARE") {
            self.clause("OF", Self::name)?;
            self.choose(&[("NOWAIT", ()), ("SKIP LOCKED", ())]);
        }
        Ok(if offset.or(limit).is_some() { self.add_plan(start, Plan::Limit { input, offset, limit }) } else { input })
    }

    pub(super) fn offset(&mut self) -> Result<Option<ExprId>> {
        self.clause("OFFSET", |parser| {
            let count = parser.expression()?;
            parser.choose(&[("ROW", ()), ("ROWS", ())]);
            Ok(count)
        })
    }

    /// What follows `|>`. Set operations, order and limits are left for [`Self::query_rest`].
    fn pipe_operator(&mut self, mut input: PlanId) -> Result<QueryTerm> {
        let start = self.position();
        let plan = if self.is_at("SELECT") {
            return self.select(Some(input));
        } else if self.ahead(0).is_name() && self.ahead(0).is_any(&AFTER_QUERY) {
            input
        } else if self.accept("EXTEND") {
            let items = self.list(Self::named_expression)?;
            self.add_transform(start, input, Transform::PipeExtend(items))
        } else if self.accept("SET") {
            self.list(|parser| {
                let (start, column) = (parser.position(), parser.identifier()?);
                parser.expect("=")?;
                let value = parser.expression()?;
                input = parser.add_transform(start, input, Transform::PipeSet(column, value));
                Ok(())
            })?;
            input
        } else if self.accept("DROP") {
            let columns = self.list(Self::name)?;
            self.add_transform(start, input, Transform::PipeDrop(columns))
        } else if self.accept("AGGREGATE") {
            self.pipe_aggregate(start, input)?
        } else if self.is_at("AS") {
            self.aliased(input)?
        } else if self.is_at("WHERE") {
            self.filter(input)?
        } else if self.is_at("TABLESAMPLE") {
            self.sampled(input)?
        } else {
            self.extension(input)?.ok_or_else(|| self.expected("an operator such as SELECT or WHERE after |>"))?
        };
        Ok(plan.into())
    }
}
