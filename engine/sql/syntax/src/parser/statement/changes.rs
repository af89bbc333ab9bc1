//! DELETE, UPDATE and MERGE. Pure.

use super::Parser;
use crate::error::{ParseError, Result};
use crate::{
    BinaryOp, ChangeClause, ChangeStatement, Ctes, DELETE_USAGE, Expr, ExprId, Literal, PlanId, Predicate, RowAction,
    SET_USAGE, StatementKind, Tree, UPDATE_USAGE, UnaryOp, When,
};

/// Of a MERGE in PostgreSQL's SQL, whose query grows with the square of their number.
const MAX_CLAUSES: usize = 100;

impl Parser<'_> {
    /// One of these statements; `None` for any other.
    pub(super) fn row_change(&mut self, ctes: Ctes) -> Result<Option<StatementKind>> {
        let change = if self.accept("MERGE") {
            self.merge()?
        } else if self.accept("DELETE") {
            self.expect("FROM")?;
            let mut change = self.change_target()?;
            change.others = self.relations_after("USING")?;
            self.finish_change(change, RowAction::Delete, DELETE_USAGE)?
        } else if self.accept("UPDATE") {
            let mut change = self.change_target()?;
            change.others = self.relations_after("FROM")?;
            self.expect("SET")?;
            let action = RowAction::Update(self.column_assignments()?);
            change.others.extend(self.relations_after("FROM")?);
            self.finish_change(change, action, UPDATE_USAGE)?
        } else {
            return Ok(None);
        };
        Ok(Some(StatementKind::Change(Box::new(ChangeStatement { ctes, ..change }))))
    }

    fn finish_change(
        &mut self,
        mut change: ChangeStatement,
        action: RowAction,
        usage: &str,
    ) -> Result<ChangeStatement> {
        change.clauses.push(ChangeClause { when: When::Matched, condition: None, action });
        change.condition = self.clause("WHERE", Self::written_condition)?;
        if self.is_at_any(&["RETURNING", "ORDER BY", "LIMIT", "JOIN", ","]) {
            Err(self.refusal(usage))
        } else {
            Ok(change)
        }
    }

    fn merge(&mut self) -> Result<ChangeStatement> {
        let evolves_schema = self.accept("WITH SCHEMA EVOLUTION");
        self.accept("INTO");
        let mut merge = ChangeStatement { evolves_schema, ..self.change_target()? };
        self.expect("USING")?;
        merge.source = Some(self.relation_primary()?);
        self.expect("ON")?;
        merge.condition = Some(self.written_condition()?);
        let mut clauses = Vec::new();
        while self.accept("WHEN") {
            if self.is_postgres() && clauses.len() == MAX_CLAUSES {
                return Err(
                    self.refusal(format!("MERGE takes at most {MAX_CLAUSES} clauses: write several statements"))
                );
            }
            let when = if self.accept("NOT MATCHED BY SOURCE") {
                When::NotMatchedBySource
            } else if self.accept_any(&["NOT MATCHED BY TARGET", "NOT MATCHED"]) {
                When::NotMatched
            } else {
                self.expect("MATCHED").map(|()| When::Matched)?
            };
            let condition = self.clause("AND", Self::written_condition)?;
            self.expect("THEN")?;
            let is_idle = self.is_postgres() && self.accept("DO NOTHING");
            clauses.push((when, condition, if is_idle { None } else { Some(self.merge_action(when)?) }));
        }
        if self.is_at("WHERE") {
            return Err(self.refusal("a condition of MERGE stands before THEN: WHEN MATCHED AND … THEN UPDATE"));
        }
        if self.is_at("RETURNING") {
            return Err(self.refusal("MERGE gives no rows back: leave out RETURNING"));
        }
        Ok(ChangeStatement { clauses: acting_clauses(&mut self.tree, clauses), ..merge })
    }

    fn merge_action(&mut self, when: When) -> Result<RowAction> {
        if when != When::NotMatched {
            if self.accept("DELETE") {
                return Ok(RowAction::Delete);
            }
            self.expect("UPDATE SET")?;
            return if self.accept("*") {
                Ok(RowAction::UpdateAll)
            } else {
                self.column_assignments().map(RowAction::Update)
            };
        }
        let start = self.position();
        self.expect("INSERT")?;
        if self.accept_any(&["*", "ROW"]) {
            return Ok(RowAction::InsertAll);
        }
        let columns = if self.is_at("(") { self.items(Self::name)? } else { Vec::new() };
        self.expect("VALUES")?;
        RowAction::insert(columns, self.items(Self::expression)?, start)
    }

    /// A statement that has only its table so far.
    fn change_target(&mut self) -> Result<ChangeStatement> {
        if self.is_postgres() {
            self.accept("ONLY");
        }
        let table = self.table_name()?;
        let (alias, columns) = self.table_alias()?.unzip();
        if columns.is_some_and(|columns| !columns.is_empty()) {
            return Err(self.refusal("the columns of a table that is changed keep their names: leave out the list"));
        }
        Ok(ChangeStatement { table, alias, ..ChangeStatement::default() })
    }

    pub(super) fn column_assignments(&mut self) -> Result<Vec<(Vec<String>, ExprId)>> {
        let groups = self.list(|parser| {
            if parser.is_at("(") {
                return parser.row_assignment();
            }
            let path = parser.name()?;
            parser.expect("=")?;
            Ok(vec![(path, parser.expression()?)])
        })?;
        Ok(groups.concat())
    }

    /// PostgreSQL's `(a, b) = (1, 2)`.
    fn row_assignment(&mut self) -> Result<Vec<(Vec<String>, ExprId)>> {
        let start = self.position();
        let columns = self.tuple(Self::name)?;
        self.expect("=")?;
        self.accept("ROW");
        if self.is_spark() || !self.is_at("(") {
            return Err(self.refusal(SET_USAGE));
        }
        let values = if self.is_at_any(&["( SELECT", "( WITH"]) {
            self.subquery_columns()?
        } else {
            self.items(Self::expression)?
        };
        if values.len() != columns.len() {
            return Err(ParseError::new(
                start,
                ParseError::SYNTAX,
                "number of columns does not match number of values",
            ));
        }
        Ok(columns.into_iter().zip(values).collect())
    }

    fn relations_after(&mut self, word: &str) -> Result<Vec<PlanId>> {
        Ok(self.clause(word, |parser| parser.list(Self::relation))?.unwrap_or_default())
    }
}

/// The clauses of a MERGE that have an action. They pass over the rows that an earlier DO NOTHING has taken.
fn acting_clauses(tree: &mut Tree, written: Vec<(When, Option<Predicate>, Option<RowAction>)>) -> Vec<ChangeClause> {
    let (mut clauses, mut idle) = (Vec::new(), Vec::new());
    for (when, mut condition, action) in written {
        let Some(action) = action else {
            let always = || Predicate { expr: tree.constant(Literal::Boolean(true)), text: "true".to_owned() };
            idle.push((when, condition.unwrap_or_else(always)));
            continue;
        };
        for (_, taken) in idle.iter().filter(|(other, _)| *other == when) {
            let value = tree.new_expr(Expr::Unary { op: UnaryOp::IsTrue, value: taken.expr });
            let (left, text) =
                (tree.new_expr(Expr::Unary { op: UnaryOp::Not, value }), format!("({}) IS NOT TRUE", taken.text));
            condition = Some(match condition {
                Some(own) => Predicate {
                    expr: tree.new_expr(Expr::Binary { left, op: BinaryOp::And, right: own.expr }),
                    text: format!("{text} AND ({})", own.text),
                },
                None => Predicate { expr: left, text },
            });
        }
        clauses.push(ChangeClause { when, condition, action });
    }
    clauses
}
