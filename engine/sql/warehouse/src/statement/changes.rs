//! DELETE, UPDATE and MERGE as queries: each gives the rows that change, with their places in the table and their new values.
//! Pure.

mod assignments;
mod computed;
mod history;
mod sides;
mod upsert;
mod version1;

use std::collections::BTreeSet;

use arrow::datatypes::{DataType, Field, Fields};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{FILE, ROW_NUMBER, Snapshot};
use lake_engine_keyed::decision::{OUTCOME, Outcome};
use lake_engine_sql::trees::{add_cast, add_formula};
use lake_engine_tables::catalog::Right;
use lake_engine_tables::write::UNMATCHED;
use lake_job::{Language, TableName};
use lake_syntax::{
    self as ast, BinaryOp, Expr, ExprId, FrameId, Join, JoinConstraint, JoinKind, Literal, Plan, PlanId, Select,
    Transform, Tree, UnaryOp,
};
use lake_syntax::{ChangeClause, ChangeStatement, Ctes, Predicate, RowAction, When};

pub(crate) use self::upsert::Upsert;
use self::version1::Leaves;
use super::assignment::typed;
use super::bind::Binder;
use super::bound::{PUBLIC, refused};
use super::column_types::table_fields;
use super::query::Query;

/// The name under which the query finds the rows of the table with their places, in the schema [`PUBLIC`].
pub(crate) const NUMBERED: &str = "_lake_numbered";
const MERGE_USAGE: &str = "MERGE takes WHEN MATCHED THEN … or WHEN NOT MATCHED THEN …";
/// A column that every row of a source has a value in.
const GIVEN: &str = "_lake_given";
/// The two sides are marked as data frames, so that their columns are found whatever they are called.
const TARGET: FrameId = FrameId(i64::MIN);
const SOURCE: FrameId = FrameId(i64::MIN + 1);

/// A statement that changes rows which are there. Its parts are as in [`ChangeStatement`].
#[derive(Debug, Clone)]
pub(crate) struct RowChange {
    pub(crate) table: TableName,
    pub(crate) evolves_schema: bool,
    /// A WITH before the statement.
    pub(crate) ctes: Ctes,
    /// The tables after USING of a DELETE, or FROM of an UPDATE.
    pub(crate) others: Vec<PlanId>,
    /// What makes it an `INSERT … ON CONFLICT`.
    pub(crate) upsert: Option<Upsert>,
    tree: Tree,
    alias: String,
    frames: Vec<FrameId>,
    source: Option<PlanId>,
    condition: Option<Predicate>,
    clauses: Vec<ChangeClause>,
    language: Language,
    /// Only in the SQL of version 1.
    leaves: Option<Leaves>,
}

/// Where new values get the types of their columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValueCasts {
    InQuery,
    AfterQuery,
}

impl RowChange {
    /// One in Spark's or PostgreSQL's language.
    pub(crate) fn new(binder: Binder<'_>, statement: ChangeStatement, tree: Tree) -> Result<Self> {
        let ChangeStatement { ctes, others, table, alias, frames, source, condition, clauses, evolves_schema } =
            statement;
        if clauses.is_empty() {
            return Err(refused(MERGE_USAGE));
        }
        let alias = alias.unwrap_or_else(|| last_name(&table).to_owned());
        let target = Self::without_clauses(binder.table(&table)?, alias);
        let mut change = Self {
            language: binder.language,
            ctes,
            others,
            evolves_schema,
            tree,
            frames,
            source,
            condition,
            clauses,
            ..target
        };
        change.bind_whole_names(binder);
        Ok(change)
    }

    fn without_clauses(table: TableName, alias: String) -> Self {
        let (ctes, others, tree, frames, clauses) = Default::default();
        let (source, condition, leaves, language) = (None, None, None, Language::DataFusion);
        Self {
            table,
            evolves_schema: false,
            ctes,
            others,
            upsert: None,
            tree,
            alias,
            frames,
            source,
            condition,
            clauses,
            language,
            leaves,
        }
    }

    /// `DELETE`, `UPDATE` or `MERGE`.
    pub(crate) fn command(&self) -> &'static str {
        match (self.source, self.clauses.first()) {
            (Some(_), _) => "MERGE",
            (None, Some(ChangeClause { action: RowAction::Delete, .. })) => "DELETE",
            (None, _) => "UPDATE",
        }
    }

    /// Whether it deletes all rows, whatever is in them.
    pub(crate) fn is_of_all_rows(&self) -> bool {
        !self.has_values() && self.condition.is_none() && self.others.is_empty()
    }

    /// The rights that it takes to its table. Which rows it finds says what is in them.
    pub(crate) fn rights(&self) -> BTreeSet<Right> {
        let rights = self.clauses.iter().map(|clause| match clause.action {
            RowAction::Delete => Right::Delete,
            RowAction::Update(_) | RowAction::UpdateAll => Right::Update,
            RowAction::Insert(_) | RowAction::InsertAll => Right::Insert,
        });
        rights.chain((!self.is_of_all_rows()).then_some(Right::Select)).collect()
    }

    /// Whether rows that change have new values, which the query then gives.
    pub(crate) fn has_values(&self) -> bool {
        self.command() != "DELETE"
    }

    /// Whether a clause is about these rows.
    pub(crate) fn has_clause(&self, when: When) -> bool {
        self.clauses.iter().any(|clause| clause.when == when)
    }

    /// Whether a MERGE deletes each row that has a partner, so that it does not matter how many it has.
    pub(crate) fn deletes_all_matches(&self) -> bool {
        let first = self.clauses.iter().find(|clause| clause.when == When::Matched);
        self.source.is_some() && matches!(first, Some(ChangeClause { condition: None, action: RowAction::Delete, .. }))
    }

    /// Columns that are updated to a parameter, with its name.
    pub(crate) fn assigned_parameters(&self) -> impl Iterator<Item = (&str, &str)> {
        let updates = self.clauses.iter().filter(|clause| clause.when != When::NotMatched);
        updates.flat_map(|clause| clause.action.assignments()).filter_map(|(path, value)| match &self.tree[*value] {
            Expr::Parameter(name) => Some((last_name(path), name.as_str())),
            _ => None,
        })
    }

    /// How many values the query gives for a column of this type; all but one of them are NULL. Spark's CASE would pair the fields
    /// of structs by position, and they are stored by name. So each clause has its own value for these, for
    /// [`ValueCasts::AfterQuery`], and always in PostgreSQL's language, which assigns each by itself.
    pub(crate) fn value_count(&self, data_type: &DataType, casts: ValueCasts) -> usize {
        let is_apart = data_type.is_nested() || casts == ValueCasts::AfterQuery || self.language == Language::Postgres;
        if is_apart && self.leaves.is_none() { self.clauses.len() } else { 1 }
    }

    /// The query that finds the rows. It gives what becomes of a row, then its new values where there are some, its file, its
    /// number there, and whether it lacks a partner in a source. Rows that stay have no outcome.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for columns that the table does not have.
    pub(crate) fn query(&self, table: &Snapshot, casts: ValueCasts) -> Result<Query> {
        let mut tree = self.tree.clone();
        let (mut conditions, mut outcomes, mut rows) = (Vec::new(), Vec::new(), Vec::new());
        for clause in &self.clauses {
            conditions.extend(self.when(&mut tree, clause));
            outcomes.push(tree.constant(Literal::Int(outcome(&clause.action).code().into())));
            rows.push(values(&mut tree, &clause.action, table)?.into_iter());
        }
        let null = tree.constant(Literal::Null);
        let mut items = vec![chosen(&mut tree, &conditions, outcomes, OUTCOME)];
        for field in table_fields(table).iter().filter(|_| self.has_values()) {
            let mut values: Vec<ExprId> = rows.iter_mut().filter_map(Iterator::next).collect();
            if self.language == Language::Postgres {
                items.extend(assigned_alone(&mut tree, &conditions, values, field));
                continue;
            }
            if self.value_count(field.data_type(), casts) > 1 {
                for (index, value) in values.into_iter().enumerate() {
                    let alone = std::iter::repeat_n(null, index).chain([value]).collect();
                    items.push(chosen(&mut tree, &conditions, alone, &format!("{} of clause {index}", field.name())));
                }
                continue;
            }
            // The resolver would find one type for the values of all clauses, which may not hold them.
            if self.leaves.is_none() && values.len() > 1 {
                values = values.into_iter().map(|value| add_cast(&mut tree, value, field.data_type())).collect();
            }
            items.push(chosen(&mut tree, &conditions, values, field.name()));
        }
        for name in [FILE, ROW_NUMBER] {
            let column = tree.column_of(TARGET, &[name]);
            items.push(tree.aliased(column, name));
        }
        let is_unmatched = match self.has_clause(When::NotMatchedBySource) {
            true => tree.test_column(SOURCE, &[GIVEN], UnaryOp::IsNull),
            false => tree.constant(Literal::Boolean(false)),
        };
        items.push(tree.aliased(is_unmatched, UNMATCHED));
        // A row is deleted once, however many others it matches.
        let distinct = (!self.has_values() && !self.others.is_empty()).then(Vec::new);
        let select = Select { distinct, ..Select::new(self.input(&mut tree), items) };
        match &self.leaves {
            Some(leaves) => leaves.select(&tree, &select).map(Query::Version1),
            None => Ok(self.tree_query(tree, select)),
        }
    }

    /// A query that has all parts of the statement with the ids that they have here. It is not meant to be planned.
    pub(crate) fn outline(&self) -> ast::Query {
        let mut tree = self.tree.clone();
        let mut input = tree.new_plan(Plan::Values(vec![self.expressions()]));
        for right in self.others.iter().copied().chain(self.source) {
            let (kind, constraint) = (JoinKind::Inner, JoinConstraint::None);
            let join = Join { left: input, right, kind, constraint, is_lateral: false, as_of: None };
            input = tree.new_plan(Plan::Join(Box::new(join)));
        }
        let root = tree.with(&self.ctes, input);
        ast::Query { tree, root }
    }

    pub(crate) const fn tree_mut(&mut self) -> &mut Tree {
        &mut self.tree
    }

    /// The query that gives `item` of the source of a MERGE; `None` for other statements.
    pub(crate) fn source_query(&self, item: &str) -> Result<Option<Query>> {
        let Some(source) = self.source else { return Ok(None) };
        if let Some(leaves) = &self.leaves {
            return Ok(Some(Query::Version1(leaves.select_text(&self.tree, item, source)?)));
        }
        let mut tree = self.tree.clone();
        let select = Select::new(source, vec![add_formula(&mut tree, item)?]);
        Ok(Some(self.tree_query(tree, select)))
    }

    /// The source of a MERGE, with the tree that has it and the CTEs that it may read.
    pub(crate) fn source_mut(&mut self) -> Option<(&mut Tree, PlanId, &Ctes)> {
        Some((&mut self.tree, self.source?, &self.ctes))
    }

    fn tree_query(&self, mut tree: Tree, select: Select) -> Query {
        let body = tree.new_plan(Plan::Select(Box::new(select)));
        let root = tree.with(&self.ctes, body);
        Query::tree(tree, root)
    }

    /// The rows of the target, each beside its partners.
    fn input(&self, tree: &mut Tree) -> PlanId {
        let join = |left, right, kind, constraint| {
            Plan::Join(Box::new(Join { left, right, kind, constraint, is_lateral: false, as_of: None }))
        };
        let name = vec![PUBLIC.to_owned(), NUMBERED.to_owned()];
        let mut input = tree.new_plan(Plan::Table { name, version: None, is_stream: false });
        input = tree.new_plan(Plan::Alias { input, name: Some(self.alias.clone()), columns: Vec::new() });
        for id in self.frames.iter().copied().chain([TARGET]) {
            input = tree.new_plan(Plan::Frame { input, id, settings: None, columns: Vec::new() });
        }
        for other in &self.others {
            input = tree.new_plan(join(input, *other, JoinKind::Inner, JoinConstraint::None));
        }
        let condition = self.condition.as_ref().map(|condition| condition.expr);
        let Some(mut source) = self.source else {
            return condition.map_or(input, |condition| tree.new_plan(Plan::Filter { input, condition }));
        };
        if self.has_clause(When::NotMatchedBySource) {
            let mark = tree.constant(Literal::Boolean(true));
            let transform = Box::new(Transform::PipeExtend(vec![tree.aliased(mark, GIVEN)]));
            source = tree.new_plan(Plan::Transform { input: source, transform });
        }
        let source = tree.new_plan(Plan::Frame { input: source, id: SOURCE, settings: None, columns: Vec::new() });
        let kind = match (self.has_clause(When::NotMatched), self.has_clause(When::NotMatchedBySource)) {
            (true, true) => JoinKind::Full,
            (true, false) => JoinKind::Left,
            (false, true) => JoinKind::Right,
            (false, false) => JoinKind::Inner,
        };
        let input =
            tree.new_plan(join(source, input, kind, condition.map_or(JoinConstraint::None, JoinConstraint::On)));
        let guard = self.upsert.as_ref().and_then(|upsert| upsert.guard);
        guard.map_or(input, |condition| tree.new_plan(Plan::Filter { input, condition }))
    }

    /// The condition of a clause of MERGE; `None` for other statements, which change every row that is found.
    fn when(&self, tree: &mut Tree, clause: &ChangeClause) -> Option<ExprId> {
        self.source?;
        let mut conditions = vec![match clause.when {
            When::Matched => tree.test_column(TARGET, &[FILE], UnaryOp::IsNotNull),
            When::NotMatched => tree.test_column(TARGET, &[FILE], UnaryOp::IsNull),
            When::NotMatchedBySource => tree.test_column(SOURCE, &[GIVEN], UnaryOp::IsNull),
        }];
        if clause.when == When::Matched && self.has_clause(When::NotMatchedBySource) {
            conditions.push(tree.test_column(SOURCE, &[GIVEN], UnaryOp::IsNotNull));
        }
        conditions.extend(clause.condition.as_ref().map(|condition| condition.expr));
        conditions.into_iter().reduce(|left, right| tree.new_expr(Expr::Binary { left, op: BinaryOp::And, right }))
    }
}

/// The item that has the value of the first clause whose condition holds.
fn chosen(tree: &mut Tree, conditions: &[ExprId], values: Vec<ExprId>, name: &str) -> ExprId {
    if let ([], [only]) = (conditions, values.as_slice()) {
        return tree.aliased(*only, name);
    }
    let branches = conditions.iter().copied().zip(values).collect();
    let value = tree.new_expr(Expr::Case { operand: None, branches, otherwise: None });
    tree.aliased(value, name)
}

/// An item for each clause in PostgreSQL's language, which has its value where that clause applies, and else NULL.
fn assigned_alone(tree: &mut Tree, conditions: &[ExprId], values: Vec<ExprId>, column: &Field) -> Vec<ExprId> {
    let (null, mut items) = (tree.constant(Literal::Null), Vec::with_capacity(values.len()));
    for (index, value) in values.into_iter().enumerate() {
        let (is_null, name) =
            (tree[value] == Expr::Literal(Literal::Null), format!("{} of clause {index}", column.name()));
        let value = typed(tree, value, column);
        let alone = std::iter::repeat_n(null, index).chain([value]).collect();
        items.push(if is_null { tree.aliased(value, &name) } else { chosen(tree, conditions, alone, &name) });
    }
    items
}

fn outcome(action: &RowAction) -> Outcome {
    match action {
        RowAction::Delete => Outcome::Deleted,
        RowAction::Update(_) | RowAction::UpdateAll => Outcome::Updated,
        RowAction::Insert(_) | RowAction::InsertAll => Outcome::Inserted,
    }
}

/// What a row has in each column after an action.
fn values(tree: &mut Tree, action: &RowAction, table: &Snapshot) -> Result<Vec<ExprId>> {
    let columns = table.schema().fields();
    check_columns(action.assignments().iter().map(|(path, _)| last_name(path)), columns)?;
    let mut values = Vec::with_capacity(columns.len());
    for name in columns.iter().map(|column| column.name().as_str()) {
        values.push(match (assigned(action.assignments(), name), action) {
            (Some(value), _) => value,
            (None, RowAction::UpdateAll | RowAction::InsertAll) => tree.column_of(SOURCE, &[name]),
            (None, RowAction::Update(_)) => tree.column_of(TARGET, &[name]),
            (None, RowAction::Insert(_)) if table.computed_columns().any(|computed| computed == name) => {
                return Err(wrong_columns(format!(
                    "column '{name}' has a default or a formula, which is not computed here: give it a value"
                )));
            }
            (None, RowAction::Insert(_) | RowAction::Delete) => tree.constant(Literal::Null),
        });
    }
    Ok(values)
}

fn assigned(assignments: &[(Vec<String>, ExprId)], column: &str) -> Option<ExprId> {
    assignments.iter().find(|(path, _)| last_name(path).eq_ignore_ascii_case(column)).map(|(_, value)| *value)
}

fn last_name(path: &[String]) -> &str {
    path.last().map_or("", String::as_str)
}

fn check_columns<'a>(names: impl Iterator<Item = &'a str>, columns: &Fields) -> Result<()> {
    let mut seen: Vec<&str> = Vec::new();
    for name in names {
        if !columns.iter().any(|column| column.name().eq_ignore_ascii_case(name)) {
            let all: Vec<&str> = columns.iter().map(|column| column.name().as_str()).collect();
            return Err(wrong_columns(format!("column '{name}' is not there: the table has {}", all.join(", "))));
        }
        if seen.iter().any(|other| other.eq_ignore_ascii_case(name)) {
            return Err(wrong_columns(format!("column '{name}' gets two values: write it once")));
        }
        seen.push(name);
    }
    Ok(())
}

fn wrong_columns(message: String) -> EngineError {
    EngineError::invalid("write-columns", message)
}
