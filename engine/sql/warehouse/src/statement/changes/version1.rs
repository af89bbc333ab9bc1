//! DELETE, UPDATE and MERGE in the SQL of version 1. Pure.
//!
//! What the client has written stays sqlparser's, and is a leaf of the tree. The query that is built over these leaves is turned
//! into sqlparser's at the end.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::helpers::attached_token::AttachedToken;
use datafusion::sql::sqlparser::ast::{
    Assignment, AssignmentTarget, BinaryOperator, CaseWhen, Delete, Distinct, Expr, FromTable, FunctionArg,
    FunctionArgExpr, FunctionArguments, Ident, Join, JoinConstraint, JoinOperator, Merge, MergeAction, MergeClause,
    MergeClauseKind, MergeInsertExpr, MergeInsertKind, ObjectName, Query, SetExpr, TableAlias, TableFactor,
    TableWithJoins, Update, UpdateTableFromKind, Value, VisitorMut,
};
use lake_engine_base::{EngineError, Result};
use lake_engine_version1::templates::{expression, named, template};
use lake_job_sql::walk::{each_expression_mut, walk_mut};
use lake_job_sql::{EVERY_COLUMN, EVOLVING_MERGE};
use lake_syntax::{self as ast, BinaryOp, ExprId, FrameId, JoinKind, Literal, Plan, PlanId, Tree, UnaryOp};
use lake_syntax::{DELETE_USAGE, Position, SET_USAGE, UPDATE_USAGE};

use super::{ChangeClause, GIVEN, MERGE_USAGE, NUMBERED, Predicate, RowAction, RowChange, SOURCE, When, last_name};
use crate::statement::bind::{Binder, folded, parse_error};
use crate::statement::bound::{PUBLIC, refused};

/// What the leaves of a tree stand for.
#[derive(Debug, Clone)]
pub(super) struct Leaves {
    target: Ident,
    source: Ident,
    expressions: BTreeMap<ExprId, Expr>,
    relations: BTreeMap<PlanId, TableWithJoins>,
}

impl Binder<'_> {
    pub(crate) fn delete(self, mut delete: Delete) -> Result<RowChange> {
        let is_plain = delete.tables.is_empty()
            && delete.returning.is_none()
            && delete.output.is_none()
            && delete.order_by.is_empty()
            && delete.limit.is_none();
        let from = match &mut delete.from {
            FromTable::WithFromKeyword(from) | FromTable::WithoutKeyword(from) => std::mem::take(from),
        };
        let [from] = from.as_slice() else { return Err(refused("DELETE takes one table after FROM")) };
        if !is_plain || !from.joins.is_empty() {
            return Err(refused(DELETE_USAGE));
        }
        let mut builder = Builder::new(self, &from.relation, &mut delete)?;
        builder.add_clause(When::Matched, None, RowAction::Delete);
        Ok(builder.finish(delete.using.unwrap_or_default(), delete.selection))
    }

    pub(crate) fn update(self, mut update: Update) -> Result<RowChange> {
        let is_plain = update.returning.is_none()
            && update.output.is_none()
            && update.or.is_none()
            && update.order_by.is_empty()
            && update.limit.is_none();
        if !is_plain || !update.table.joins.is_empty() {
            return Err(refused(UPDATE_USAGE));
        }
        let target = update.table.relation.clone();
        let mut builder = Builder::new(self, &target, &mut update)?;
        let tables = match update.from {
            Some(UpdateTableFromKind::BeforeSet(tables) | UpdateTableFromKind::AfterSet(tables)) => tables,
            None => Vec::new(),
        };
        let action = RowAction::Update(builder.assignments(update.assignments)?);
        builder.add_clause(When::Matched, None, action);
        Ok(builder.finish(tables, update.selection))
    }

    pub(crate) fn merge(self, mut merge: Merge) -> Result<RowChange> {
        if merge.output.is_some() {
            return Err(refused("MERGE gives no rows back: leave out OUTPUT and RETURNING"));
        }
        let target = merge.table.clone();
        let mut builder = Builder::new(self, &target, &mut merge)?;
        builder.leaves.source = name_of(&merge.source)
            .ok_or_else(|| refused("the source of MERGE has no name: write USING (…) AS source"))?;
        if merge.clauses.is_empty() {
            return Err(refused(MERGE_USAGE));
        }
        for MergeClause { clause_kind, predicate, action, .. } in merge.clauses {
            let when = match clause_kind {
                MergeClauseKind::Matched => When::Matched,
                MergeClauseKind::NotMatched | MergeClauseKind::NotMatchedByTarget => When::NotMatched,
                MergeClauseKind::NotMatchedBySource => When::NotMatchedBySource,
            };
            let action = builder.action(action)?;
            builder.add_clause(when, predicate, action);
        }
        builder.change.source = Some(builder.relation(TableWithJoins { relation: merge.source, joins: Vec::new() }));
        builder.change.evolves_schema = merge.merge_token.0.token.to_string() == EVOLVING_MERGE;
        Ok(builder.finish(Vec::new(), Some(*merge.on)))
    }
}

struct Builder {
    change: RowChange,
    leaves: Leaves,
}

impl Builder {
    /// Columns of the statement may be written after the whole name of the target. They get its alias.
    fn new(binder: Binder<'_>, target: &TableFactor, statement: &mut dyn lake_job_sql::walk::Tree) -> Result<Self> {
        let (TableFactor::Table { name, args: None, .. }, Some(alias)) = (target, name_of(target)) else {
            return Err(refused(&format!("'{target}' is no table that can be changed")));
        };
        let table = binder.object_table(name)?;
        let _ = each_expression_mut(statement, |node| {
            if let Expr::CompoundIdentifier(parts) = node
                && let [above @ .., column] = parts.as_slice()
                && above.len() > 1
                && binder.object_table(&ObjectName::from(above.to_vec())).is_ok_and(|name| name == table)
            {
                *node = Expr::CompoundIdentifier(vec![alias.clone(), column.clone()]);
            }
            ControlFlow::<()>::Continue(())
        });
        let change = RowChange::without_clauses(table, alias.value.clone());
        let (expressions, relations) = (BTreeMap::new(), BTreeMap::new());
        Ok(Self { change, leaves: Leaves { source: alias.clone(), target: alias, expressions, relations } })
    }

    fn finish(mut self, others: Vec<TableWithJoins>, condition: Option<Expr>) -> RowChange {
        let others = others.into_iter().map(|table| self.relation(table)).collect();
        let condition = condition.map(|condition| self.predicate(condition));
        RowChange { others, condition, leaves: Some(self.leaves), ..self.change }
    }

    fn add_clause(&mut self, when: When, condition: Option<Expr>, action: RowAction) {
        let condition = condition.map(|condition| self.predicate(condition));
        self.change.clauses.push(ChangeClause { when, condition, action });
    }

    fn action(&mut self, action: MergeAction) -> Result<RowAction> {
        match action {
            MergeAction::Delete { .. } => Ok(RowAction::Delete),
            MergeAction::Update(update) => {
                if update.update_predicate.is_some() || update.delete_predicate.is_some() {
                    return Err(refused("a condition of MERGE stands before THEN: WHEN MATCHED AND … THEN UPDATE"));
                }
                let columns = self.assignments(update.assignments)?;
                let is_all = matches!(columns.as_slice(), [(path, _)] if last_name(path) == EVERY_COLUMN);
                Ok(if is_all { RowAction::UpdateAll } else { RowAction::Update(columns) })
            }
            MergeAction::Insert(MergeInsertExpr { columns, kind, insert_predicate: None, .. }) => {
                let columns: Vec<Vec<String>> = columns.iter().map(|column| self.path(column)).collect();
                let is_all = matches!(columns.as_slice(), [path] if last_name(path) == EVERY_COLUMN);
                let (MergeInsertKind::Values(mut values), false) = (kind, is_all) else {
                    return Ok(RowAction::InsertAll);
                };
                let (Some(row), true) = (values.rows.pop(), values.rows.is_empty()) else {
                    return Err(refused("INSERT in MERGE takes one row of VALUES"));
                };
                RowAction::insert(
                    columns,
                    row.content.into_iter().map(|value| self.expression(value)).collect(),
                    Position::START,
                )
                .map_err(parse_error)
            }
            MergeAction::Insert(_) => {
                Err(refused("a condition of MERGE stands before THEN: WHEN NOT MATCHED AND … THEN INSERT"))
            }
        }
    }

    fn assignments(&mut self, assignments: Vec<Assignment>) -> Result<Vec<(Vec<String>, ExprId)>> {
        let mut columns = Vec::with_capacity(assignments.len());
        for Assignment { target, value } in assignments {
            let AssignmentTarget::ColumnName(name) = target else { return Err(refused(SET_USAGE)) };
            columns.push((self.path(&name), self.expression(value)));
        }
        Ok(columns)
    }

    fn path(&self, name: &ObjectName) -> Vec<String> {
        name.0.iter().filter_map(|part| part.as_ident()).map(folded).collect()
    }

    fn predicate(&mut self, condition: Expr) -> Predicate {
        Predicate { text: condition.to_string(), expr: self.expression(Expr::Nested(Box::new(condition))) }
    }

    /// The leaf is a parameter named by the text, so that `$1` is the same node in both languages.
    fn expression(&mut self, written: Expr) -> ExprId {
        let id = self.change.tree.new_expr(ast::Expr::Parameter(written.to_string()));
        self.leaves.expressions.insert(id, written);
        id
    }

    fn relation(&mut self, written: TableWithJoins) -> PlanId {
        let id = self.change.tree.new_plan(Plan::OneRow);
        self.leaves.relations.insert(id, written);
        id
    }
}

impl Leaves {
    /// As [`RowChange::qualify`].
    pub(super) fn qualify(&mut self, value: ExprId, side: FrameId, columns: &[&str]) -> bool {
        let alias = if side == SOURCE { &self.source } else { &self.target };
        let mut visitor = Qualified { alias, columns, depth: 0, has_changed: false };
        if let Some(value) = self.expressions.get_mut(&value) {
            let _ = walk_mut(value, &mut visitor);
        }
        visitor.has_changed
    }

    /// The query that has `items` in SQL over a plan.
    pub(super) fn select_text(&self, tree: &Tree, items: &str, input: PlanId) -> Result<Box<Query>> {
        let (mut query, mut select) = template(&format!("SELECT {items} FROM a"))?;
        select.from = self.tables(tree, input)?;
        *query.body = SetExpr::Select(select);
        Ok(query)
    }

    pub(super) fn select(&self, tree: &Tree, built: &ast::Select) -> Result<Box<Query>> {
        let (mut query, mut select) = template("SELECT 1 FROM a")?;
        select.projection.clear();
        for item in &built.items {
            let ast::Expr::Alias { value, names, .. } = &tree[*item] else { return Err(unknown_node()) };
            select.projection.push(named(self.expression(tree, *value)?, last_name(names)));
        }
        select.distinct = built.distinct.is_some().then_some(Distinct::Distinct);
        if let Plan::Filter { condition, .. } = &tree[built.input] {
            select.selection = Some(self.expression(tree, *condition)?);
        }
        select.from = self.tables(tree, built.input)?;
        *query.body = SetExpr::Select(select);
        Ok(query)
    }

    fn tables(&self, tree: &Tree, id: PlanId) -> Result<Vec<TableWithJoins>> {
        let alias =
            |name: &Ident| Some(TableAlias { explicit: true, name: name.clone(), columns: Vec::new(), at: None });
        Ok(match &tree[id] {
            Plan::Frame { input, .. } | Plan::Filter { input, .. } => self.tables(tree, *input)?,
            Plan::Alias { .. } => {
                let mut tables = template(&format!("SELECT 1 FROM {PUBLIC}.{NUMBERED}"))?.1.from;
                if let Some(TableWithJoins { relation: TableFactor::Table { alias: name, .. }, .. }) =
                    tables.first_mut()
                {
                    *name = alias(&self.target);
                }
                tables
            }
            Plan::Transform { input, .. } => {
                let subquery = self.select_text(tree, &format!("*, TRUE AS {GIVEN}"), *input)?;
                let relation =
                    TableFactor::Derived { lateral: false, subquery, alias: alias(&self.source), sample: None };
                vec![TableWithJoins { relation, joins: Vec::new() }]
            }
            Plan::Join(join) => {
                let (mut left, mut right) = (self.tables(tree, join.left)?, self.tables(tree, join.right)?);
                let ast::JoinConstraint::On(on) = join.constraint else { return Ok([left, right].concat()) };
                let on = JoinConstraint::On(self.expression(tree, on)?);
                let join_operator = match join.kind {
                    JoinKind::Full => JoinOperator::FullOuter(on),
                    JoinKind::Left => JoinOperator::LeftOuter(on),
                    JoinKind::Right => JoinOperator::RightOuter(on),
                    _ => JoinOperator::Inner(on),
                };
                let (source, target) = left.last_mut().zip(right.pop()).ok_or_else(unknown_node)?;
                source.joins.push(Join { relation: target.relation, global: false, join_operator });
                left
            }
            _ => vec![self.relations.get(&id).cloned().ok_or_else(unknown_node)?],
        })
    }

    fn expression(&self, tree: &Tree, id: ExprId) -> Result<Expr> {
        let boxed = |id: &ExprId| self.expression(tree, *id).map(Box::new);
        Ok(match &tree[id] {
            ast::Expr::Literal(Literal::Null) => Expr::value(Value::Null),
            ast::Expr::Literal(Literal::Boolean(flag)) => Expr::value(Value::Boolean(*flag)),
            ast::Expr::Literal(Literal::Int(number)) => expression(&number.to_string())?,
            ast::Expr::Literal(Literal::String(text)) => Expr::value(Value::SingleQuotedString(text.clone())),
            ast::Expr::Column { parts, frame } => self.column(parts, *frame),
            ast::Expr::Unary { op: UnaryOp::IsNull, value } => Expr::IsNull(boxed(value)?),
            ast::Expr::Unary { op: UnaryOp::IsNotNull, value } => Expr::IsNotNull(boxed(value)?),
            ast::Expr::Binary { left, op: op @ (BinaryOp::And | BinaryOp::Or), right } => {
                let op = if *op == BinaryOp::And { BinaryOperator::And } else { BinaryOperator::Or };
                Expr::BinaryOp { left: boxed(left)?, op, right: boxed(right)? }
            }
            ast::Expr::Case { operand: None, branches, otherwise: None } => {
                let mut conditions = Vec::with_capacity(branches.len());
                for (when, then) in branches {
                    conditions.push(CaseWhen { condition: *boxed(when)?, result: *boxed(then)? });
                }
                let (case_token, end_token) = (AttachedToken::empty(), AttachedToken::empty());
                Expr::Case { case_token, end_token, operand: None, conditions, else_result: None }
            }
            ast::Expr::Call(built) => {
                let Expr::Function(mut call) = expression(&format!("{}()", built.name))? else {
                    return Err(unknown_node());
                };
                let FunctionArguments::List(list) = &mut call.args else { return Err(unknown_node()) };
                for argument in &built.arguments {
                    list.args.push(FunctionArg::Unnamed(FunctionArgExpr::Expr(*boxed(argument)?)));
                }
                Expr::Function(call)
            }
            _ => self.expressions.get(&id).cloned().ok_or_else(unknown_node)?,
        })
    }

    /// A whole column of the source has no quotes, so that it is found in any spelling.
    fn column(&self, parts: &[String], side: Option<FrameId>) -> Expr {
        let is_word = |name: &str| {
            name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
                && !name.starts_with(|first: char| first.is_ascii_digit())
        };
        let mut path = vec![if side == Some(SOURCE) { self.source.clone() } else { self.target.clone() }];
        match parts {
            [name] if side == Some(SOURCE) && is_word(name) => path.push(Ident::new(name)),
            _ => path.extend(parts.iter().map(|part| Ident::with_quote('"', part))),
        }
        Expr::CompoundIdentifier(path)
    }
}

fn unknown_node() -> EngineError {
    EngineError::internal("the query of a change has a node that the SQL of version 1 lacks")
}

/// What the columns of a relation are written after.
fn name_of(factor: &TableFactor) -> Option<Ident> {
    match factor {
        TableFactor::Table { alias: Some(alias), .. } | TableFactor::Derived { alias: Some(alias), .. } => {
            Some(alias.name.clone())
        }
        TableFactor::Table { name, .. } => name.0.last().and_then(|part| part.as_ident()).cloned(),
        _ => None,
    }
}

struct Qualified<'a> {
    alias: &'a Ident,
    columns: &'a [&'a str],
    /// The subqueries and lambdas around what is visited.
    depth: usize,
    has_changed: bool,
}

impl VisitorMut for Qualified<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, node: &mut Expr) -> ControlFlow<()> {
        self.depth += usize::from(matches!(node, Expr::Lambda(_)));
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, node: &mut Expr) -> ControlFlow<()> {
        self.depth -= usize::from(matches!(node, Expr::Lambda(_)));
        if let Expr::Identifier(name) = node
            && self.depth == 0
            && self.columns.iter().any(|column| column.eq_ignore_ascii_case(&name.value))
        {
            *node = Expr::CompoundIdentifier(vec![self.alias.clone(), name.clone()]);
            self.has_changed = true;
        }
        ControlFlow::Continue(())
    }
}
