//! One SELECT, with its hints and groups. Pure.

use super::cursor::Parser;
use super::windows::NamedWindows;
use crate::error::{ParseError, Result};
use crate::lexer::{Dialect, Kind, tokenize};
use crate::tree::{Expr, ExprId, Grouping, GroupingElement, Literal, Plan, PlanId, Position, Select, Transform};

/// A query before its ORDER BY.
pub(super) struct QueryTerm {
    pub(super) plan: PlanId,
    /// The SELECT that an order would be a part of.
    pub(super) select: Option<PlanId>,
    pub(super) windows: NamedWindows,
}

impl From<PlanId> for QueryTerm {
    fn from(plan: PlanId) -> Self {
        Self { plan, select: None, windows: NamedWindows::new() }
    }
}

impl Parser<'_> {
    /// From SELECT through QUALIFY. `source` is the FROM or the pipe before it.
    pub(super) fn select(&mut self, source: Option<PlanId>) -> Result<QueryTerm> {
        let (start, references) = (self.position(), self.window_references.len());
        self.expect("SELECT")?;
        if self.is_at("TRANSFORM (") && self.after_brackets(1).is("USING") {
            let message = "SELECT TRANSFORM … USING is not supported: call a Python UDF or mapInPandas";
            return Err(ParseError::new(self.position(), ParseError::REFUSED, message));
        }
        let hints = self.hints();
        let distinct = match self.clause("DISTINCT ON", |parser| parser.tuple(Self::expression))? {
            None => self.accept_distinct().then(Vec::new),
            keys => keys,
        };
        let items = if self.is_postgres() { self.postgres_items()? } else { self.list(Self::named_expression)? };
        let input = self.select_input(source)?;
        let mut select = Box::new(Select { distinct, ..Select::new(input, items) });
        select.grouping = self.clause("GROUP BY", |parser| parser.grouping(Self::expression))?;
        select.having = self.clause("HAVING", Self::expression)?;
        let mut windows = NamedWindows::new();
        self.window_clause(&mut windows)?;
        select.qualify = self.clause("QUALIFY", Self::expression)?;
        self.window_clause(&mut windows)?;
        self.bind_windows(references, &windows);
        let select = self.add_plan(start, Plan::Select(select));
        let plan = hints.into_iter().rev().fold(select, |input, (start, hint)| self.add_transform(start, input, hint));
        Ok(QueryTerm { plan, select: Some(select), windows })
    }

    fn select_input(&mut self, source: Option<PlanId>) -> Result<PlanId> {
        let start = self.position();
        if self.is_postgres() {
            self.select_into()?;
        } else if self.accept("INTO") {
            let message = "expected a SELECT without INTO: the step's table is filled by its rows";
            return Err(ParseError::new(self.position(), ParseError::MISPLACED, message));
        }
        let input = match source {
            Some(source) => source,
            None => self.clause("FROM", Self::relations)?.unwrap_or_else(|| self.add_plan(start, Plan::OneRow)),
        };
        let input = if self.is_at("LATERAL VIEW") { self.extensions(input)? } else { input };
        self.filter(input)
    }

    /// Reads WHERE, if that is next.
    pub(super) fn filter(&mut self, input: PlanId) -> Result<PlanId> {
        let start = self.position();
        let condition = self.clause("WHERE", Self::expression)?;
        Ok(condition.map_or(input, |condition| self.add_plan(start, Plan::Filter { input, condition })))
    }

    /// What follows `|> AGGREGATE`. A number among its keys is a position in the input.
    pub(super) fn pipe_aggregate(&mut self, start: Position, input: PlanId) -> Result<PlanId> {
        let items = if self.is_at("GROUP BY") { Vec::new() } else { self.list(Self::named_expression)? };
        let grouping = self.clause("GROUP BY", |parser| parser.grouping(Self::pipe_key))?.unwrap_or_default();
        let grouping = Some(Grouping { outputs_keys: true, ..grouping });
        Ok(self.add_plan(start, Plan::Select(Box::new(Select { grouping, ..Select::new(input, items) }))))
    }

    fn pipe_key(&mut self) -> Result<ExprId> {
        let (start, key) = (self.position(), self.named_expression()?);
        if self.tokens[self.next - 1].is_any(&["ASC", "DESC"]) && matches!(self.tree[key], Expr::Alias { .. }) {
            let message = "expected no order in AGGREGATE: write |> ORDER BY behind it";
            return Err(ParseError::new(start, ParseError::MISPLACED, message));
        }
        if let Expr::Literal(Literal::Int(position)) = self.tree[key] {
            let invalid = |_| ParseError::new(start, "GROUP_BY_POS_OUT_OF_RANGE", "expected a position from 1");
            self.tree[key] = Expr::Ordinal(usize::try_from(position.saturating_sub(1)).map_err(invalid)?);
        }
        Ok(key)
    }

    /// What follows GROUP BY.
    fn grouping(&mut self, key: fn(&mut Self) -> Result<ExprId>) -> Result<Grouping> {
        if self.is_postgres() {
            return self.postgres_grouping();
        }
        let mut keys = Vec::new();
        let mut elements = self.list(|parser| {
            if let Some(element) = parser.grouping_analytics()? {
                return Ok(element);
            }
            let id = key(parser)?;
            keys.push(id);
            Ok(GroupingElement::Keys(vec![id]))
        })?;
        let mut declared_keys = Vec::new();
        if keys.len() == elements.len() {
            let sets: Vec<Vec<ExprId>> = keys.iter().map(|key| vec![*key]).collect();
            if self.accept("WITH ROLLUP") {
                elements = vec![GroupingElement::Rollup(sets)];
            } else if self.accept("WITH CUBE") {
                elements = vec![GroupingElement::Cube(sets)];
            } else if self.is_at("GROUPING SETS") {
                elements = self.grouping_analytics()?.into_iter().collect();
                declared_keys = keys;
            } else if self.is_at("WITH TOTALS") {
                let message = "WITH TOTALS is not supported: write WITH ROLLUP";
                return Err(ParseError::new(self.position(), ParseError::SYNTAX, message));
            }
        }
        Ok(Grouping { elements, declared_keys, outputs_keys: false })
    }

    /// ROLLUP, CUBE, GROUPING SETS or `()`, if one is next.
    pub(super) fn grouping_analytics(&mut self) -> Result<Option<GroupingElement>> {
        let has_list = self.ahead(1).is("(");
        Ok(Some(if has_list && self.accept("ROLLUP") {
            GroupingElement::Rollup(self.tuple(Self::grouping_set)?)
        } else if has_list && self.accept("CUBE") {
            GroupingElement::Cube(self.tuple(Self::grouping_set)?)
        } else if self.accept("GROUPING SETS") {
            GroupingElement::Sets(self.tuple(|parser| match parser.nested(Self::grouping_analytics)? {
                Some(element) => Ok(element),
                None => parser.grouping_set().map(GroupingElement::Keys),
            })?)
        } else if self.accept("( )") {
            GroupingElement::Keys(Vec::new())
        } else {
            return Ok(None);
        }))
    }

    pub(super) fn grouping_set(&mut self) -> Result<Vec<ExprId>> {
        if self.accept("( )") {
            return Ok(Vec::new());
        }
        let key = self.expression()?;
        Ok(match &self.tree[key] {
            Expr::Row(keys) => keys.clone(),
            _ => vec![key],
        })
    }

    /// From where it is not in Spark's grammar, a hint is a comment: stored queries may have those of other databases.
    fn hints(&mut self) -> Vec<(Position, Transform)> {
        let mut hints = Vec::new();
        while self.ahead(0).kind == Kind::Hint {
            let (text, span, after) = (self.text, self.ahead(0).span, self.next + 1);
            let inner =
                tokenize(Dialect::Spark, &text[..span.end.offset - "*/".len()], span.start.after("/*+"), usize::MAX);
            let outer = std::mem::replace(&mut self.tokens, inner);
            self.next = 0;
            while let (start, Ok(hint)) = (self.position(), self.hint()) {
                hints.push((start, hint));
                self.accept(",");
            }
            (self.tokens, self.next) = (outer, after);
        }
        hints
    }

    fn hint(&mut self) -> Result<Transform> {
        let name = self.plain_identifier()?.to_lowercase();
        let parameters =
            if !self.accept("( )") && self.is_at("(") { self.tuple(Self::expression)? } else { Vec::new() };
        Ok(Transform::Hint { name, parameters })
    }
}
