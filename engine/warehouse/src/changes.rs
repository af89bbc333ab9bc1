//! DELETE, UPDATE and MERGE as queries: each gives the rows that change, with their places in the table and their new values.
//! Pure.

mod assignments;
mod computed;
mod history;

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    self, Assignment, AssignmentTarget, Delete, Expr, FromTable, Ident, Join, JoinConstraint, JoinOperator, Merge,
    MergeAction, MergeClause, MergeClauseKind, MergeInsertExpr, MergeInsertKind, ObjectName, Query, SetExpr,
    TableFactor, TableWithJoins, Update, UpdateTableFromKind,
};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::keyed::decision::{OUTCOME, Outcome};
use lake_engine_delta::{FILE, ROW_NUMBER};
use lake_engine_tables::catalog::Right;
use lake_engine_tables::write::UNMATCHED;
use lake_job::walk::{Tree, each_expression_mut};
use lake_job::{EVERY_COLUMN, EVOLVING_MERGE, TableName};
use lake_proto::quantity::counted;

use super::statement::{PUBLIC, Reading, refused};
use super::trees::{both, chosen, expression, given, named, of, qualify, spelled, template};

/// The name under which the query finds the rows of the table with their places, in the schema [`PUBLIC`].
pub(super) const NUMBERED: &str = "_lake_numbered";
/// A column that every row of a source has a value in.
const GIVEN: &str = "_lake_given";

/// A statement that changes rows which are there.
#[derive(Debug, Clone)]
pub(super) struct RowChange {
    pub(super) table: TableName,
    /// `DELETE`, `UPDATE` or `MERGE`.
    pub(super) command: &'static str,
    /// What its columns are written after.
    alias: Ident,
    with: With,
    clauses: Vec<Clause>,
    /// The queries of a WITH before the statement.
    pub(super) ctes: Option<ast::With>,
    /// Whether it is a `MERGE WITH SCHEMA EVOLUTION`.
    pub(super) evolves_schema: bool,
}

/// A column, or a field inside one, perhaps behind the name of its table.
type ColumnPath = Vec<String>;

/// Which rows the table's are compared with.
#[derive(Debug, Clone)]
enum With {
    /// Those of other tables, if there are any; the condition chooses.
    Others { tables: Vec<TableWithJoins>, condition: Option<Expr> },
    /// Those of one source. Rows without a partner count too.
    Source { source: Box<TableFactor>, alias: Ident, on: Expr },
}

#[derive(Debug, Clone)]
struct Clause {
    /// `None` for all rows that are found.
    kind: Option<MergeClauseKind>,
    condition: Option<Expr>,
    deed: Deed,
}

#[derive(Debug, Clone)]
enum Deed {
    Delete,
    /// These columns get values; others keep theirs.
    Update(Vec<(ColumnPath, Expr)>),
    /// Values for these columns; for all when there are none.
    Insert(Vec<String>, Vec<Expr>),
    /// Every column gets the value that the source has under its name.
    UpdateAll,
    InsertAll,
}

/// A column of the table.
#[derive(Debug, Clone, Copy)]
pub(super) struct Column<'a> {
    pub(super) name: &'a str,
    /// Others compute a value where a new row has none.
    pub(super) is_computed: bool,
}

impl RowChange {
    pub(super) fn delete(reading: Reading<'_>, mut delete: Delete) -> Result<Self> {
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
            return Err(refused("DELETE FROM takes a table, USING and WHERE"));
        }
        let (table, alias) = target(reading, &from.relation)?;
        shorten(reading, &table, &alias, &mut delete);
        let with = With::Others { tables: delete.using.unwrap_or_default(), condition: delete.selection };
        let clauses = vec![Clause { kind: None, condition: None, deed: Deed::Delete }];
        Ok(Self { table, command: "DELETE", alias, with, clauses, ctes: None, evolves_schema: false })
    }

    pub(super) fn update(reading: Reading<'_>, mut update: Update) -> Result<Self> {
        let is_plain = update.returning.is_none()
            && update.output.is_none()
            && update.or.is_none()
            && update.order_by.is_empty()
            && update.limit.is_none();
        if !is_plain || !update.table.joins.is_empty() {
            return Err(refused("UPDATE takes a table, SET, FROM and WHERE"));
        }
        let (table, alias) = target(reading, &update.table.relation)?;
        shorten(reading, &table, &alias, &mut update);
        let tables = match update.from {
            Some(UpdateTableFromKind::BeforeSet(tables) | UpdateTableFromKind::AfterSet(tables)) => tables,
            None => Vec::new(),
        };
        let with = With::Others { tables, condition: update.selection };
        let deed = Deed::Update(assigned(reading, update.assignments)?);
        let clauses = vec![Clause { kind: None, condition: None, deed }];
        Ok(Self { table, command: "UPDATE", alias, with, clauses, ctes: None, evolves_schema: false })
    }

    pub(super) fn merge(reading: Reading<'_>, mut merge: Merge) -> Result<Self> {
        if merge.output.is_some() {
            return Err(refused("MERGE gives no rows back: leave out OUTPUT and RETURNING"));
        }
        let (table, alias) = target(reading, &merge.table)?;
        shorten(reading, &table, &alias, &mut merge);
        let Some(source) = name_of(&merge.source) else {
            return Err(refused("the source of MERGE has no name: write USING (…) AS source"));
        };
        let mut clauses = Vec::with_capacity(merge.clauses.len());
        for MergeClause { clause_kind, predicate, action, .. } in merge.clauses {
            clauses.push(Clause { kind: Some(clause_kind), condition: predicate, deed: deed(reading, action)? });
        }
        if clauses.is_empty() {
            return Err(refused("MERGE takes WHEN MATCHED THEN … or WHEN NOT MATCHED THEN …"));
        }
        let with = With::Source { source: Box::new(merge.source), alias: source, on: *merge.on };
        let evolves_schema = merge.merge_token.0.token.to_string() == EVOLVING_MERGE;
        Ok(Self { table, command: "MERGE", alias, with, clauses, ctes: None, evolves_schema })
    }

    /// Whether it deletes all rows, whatever is in them.
    pub(super) fn is_of_all_rows(&self) -> bool {
        let is_delete = self.clauses.iter().all(|clause| matches!(clause.deed, Deed::Delete));
        is_delete && matches!(&self.with, With::Others { tables, condition: None } if tables.is_empty())
    }

    /// The rights that it takes to its table. Which rows it finds says what is in them.
    pub(super) fn rights(&self) -> BTreeSet<Right> {
        let mut rights = BTreeSet::new();
        for clause in &self.clauses {
            rights.insert(match clause.deed {
                Deed::Delete => Right::Delete,
                Deed::Update(_) | Deed::UpdateAll => Right::Update,
                Deed::Insert(..) | Deed::InsertAll => Right::Insert,
            });
        }
        if !self.is_of_all_rows() {
            rights.insert(Right::Select);
        }
        rights
    }

    /// Whether rows that change have new values, which the query then gives.
    pub(super) fn has_values(&self) -> bool {
        self.command != "DELETE"
    }

    /// Columns with the values that they get.
    pub(super) fn assigned(&self) -> impl Iterator<Item = (&str, &Expr)> {
        let updates = self.clauses.iter().filter_map(|clause| match &clause.deed {
            Deed::Update(assigned) => Some(assigned),
            _ => None,
        });
        updates.flatten().map(|(path, value)| (last_name(path), value))
    }

    /// A clause of MERGE for rows without a partner has the columns of one side only. This is the statement with that side
    /// before the names that the table has; `None` where none of them stands alone.
    pub(super) fn qualified(&self, columns: &[Column<'_>]) -> Option<Self> {
        let With::Source { alias: source, .. } = &self.with else { return None };
        let names: Vec<&str> = columns.iter().map(|column| column.name).collect();
        let mut change = self.clone();
        let mut has_changed = false;
        for clause in &mut change.clauses {
            let side = match clause.kind {
                Some(MergeClauseKind::NotMatched | MergeClauseKind::NotMatchedByTarget) => source,
                Some(MergeClauseKind::NotMatchedBySource) => &self.alias,
                Some(MergeClauseKind::Matched) | None => continue,
            };
            let values: Vec<&mut Expr> = match &mut clause.deed {
                Deed::Update(assigned) => assigned.iter_mut().map(|(_, value)| value).collect(),
                Deed::Insert(_, values) => values.iter_mut().collect(),
                Deed::Delete | Deed::UpdateAll | Deed::InsertAll => Vec::new(),
            };
            for value in values.into_iter().chain(clause.condition.as_mut()) {
                has_changed |= qualify(value, side, &names);
            }
        }
        has_changed.then_some(change)
    }

    /// The query that finds the rows of a table with these columns. It gives what becomes of a row, then its new values where
    /// there are some, its file, its number there, and whether it lacks a partner in a source. Rows that stay have no outcome.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for columns that the table does not have.
    pub(super) fn query(&self, columns: &[Column<'_>]) -> Result<Box<Query>> {
        let mut clauses = Vec::with_capacity(self.clauses.len());
        for clause in &self.clauses {
            clauses.push((self.when(clause), clause.outcome()?, self.values(clause, columns)?));
        }
        let mut items = vec![named(chosen(clauses.iter().map(|(when, outcome, _)| (when, outcome))), OUTCOME)];
        for (at, column) in columns.iter().enumerate().filter(|_| self.has_values()) {
            let mut values = Vec::with_capacity(clauses.len());
            for (when, _, all) in &clauses {
                let value = all.get(at).ok_or_else(|| EngineError::internal("a clause lacks values"))?;
                values.push((when, value));
            }
            items.push(named(chosen(values.into_iter()), column.name));
        }
        items.extend([FILE, ROW_NUMBER].map(|name| named(self.column(name), name)));
        let is_unmatched = match &self.with {
            With::Source { alias, .. } if self.has_rows_of_table() => Expr::IsNull(Box::new(of(alias, GIVEN))),
            _ => expression("FALSE")?,
        };
        items.push(named(is_unmatched, UNMATCHED));
        let (mut query, mut select) = template(match &self.with {
            // A row is deleted once, however many others it matches.
            With::Others { tables, .. } if !self.has_values() && !tables.is_empty() => "SELECT DISTINCT 1 FROM a",
            _ => "SELECT 1 FROM a",
        })?;
        select.projection = items;
        (select.from, select.selection) = self.relations()?;
        query.body = Box::new(SetExpr::Select(select));
        query.with.clone_from(&self.ctes);
        Ok(query)
    }

    /// The query that gives `items` of the source of a MERGE; `None` for other statements.
    pub(super) fn source_query(&self, items: &str) -> Result<Option<Box<Query>>> {
        let With::Source { source, .. } = &self.with else { return Ok(None) };
        let (mut query, mut select) = template(&format!("SELECT {items} FROM a"))?;
        select.from = vec![TableWithJoins { relation: source.as_ref().clone(), joins: Vec::new() }];
        (query.with, *query.body) = (self.ctes.clone(), SetExpr::Select(select));
        Ok(Some(query))
    }

    /// Whether a MERGE deletes each row that has a partner, so that it does not matter how many it has.
    pub(super) fn deletes_all_matches(&self) -> bool {
        let first = self.clauses.iter().find(|clause| clause.kind == Some(MergeClauseKind::Matched));
        matches!(first, Some(Clause { condition: None, deed: Deed::Delete, .. }))
    }

    /// What the rows are read from, and the condition that they fulfil.
    fn relations(&self) -> Result<(Vec<TableWithJoins>, Option<Expr>)> {
        let (_, select) = template(&format!("SELECT 1 FROM {PUBLIC}.{NUMBERED} AS a"))?;
        let mut tables = select.from;
        if let Some(TableWithJoins { relation: TableFactor::Table { alias: Some(alias), .. }, .. }) = tables.first_mut()
        {
            alias.name = self.alias.clone();
        }
        match &self.with {
            With::Others { tables: others, condition } => {
                tables.extend(others.iter().cloned());
                Ok((tables, condition.clone()))
            }
            With::Source { source, alias, on } => {
                let table = tables.pop().ok_or_else(|| EngineError::internal("a query reads nothing"))?.relation;
                let on = JoinConstraint::On(on.clone());
                let join_operator = match (self.has_rows_of_source(), self.has_rows_of_table()) {
                    (true, true) => JoinOperator::FullOuter(on),
                    (true, false) => JoinOperator::LeftOuter(on),
                    (false, true) => JoinOperator::RightOuter(on),
                    (false, false) => JoinOperator::Inner(on),
                };
                let relation =
                    if self.has_rows_of_table() { given(source, alias, GIVEN)? } else { source.as_ref().clone() };
                let joins = vec![Join { relation: table, global: false, join_operator }];
                Ok((vec![TableWithJoins { relation, joins }], None))
            }
        }
    }

    /// Whether something is done with rows of the source that match none of the table.
    fn has_rows_of_source(&self) -> bool {
        let is_it = |kind| matches!(kind, Some(MergeClauseKind::NotMatched | MergeClauseKind::NotMatchedByTarget));
        self.clauses.iter().any(|clause| is_it(clause.kind))
    }

    /// Whether something is done with rows of the table that match none of the source.
    pub(super) fn has_rows_of_table(&self) -> bool {
        self.clauses.iter().any(|clause| clause.kind == Some(MergeClauseKind::NotMatchedBySource))
    }

    /// The condition of a clause; `None` for every row that is found.
    fn when(&self, clause: &Clause) -> Option<Expr> {
        let (Some(kind), With::Source { alias, .. }) = (clause.kind, &self.with) else { return None };
        let place = Box::new(self.column(FILE));
        let source = Box::new(of(alias, GIVEN));
        let partner = match kind {
            MergeClauseKind::Matched if self.has_rows_of_table() => {
                both(Expr::IsNotNull(place), Expr::IsNotNull(source))
            }
            MergeClauseKind::Matched => Expr::IsNotNull(place),
            MergeClauseKind::NotMatched | MergeClauseKind::NotMatchedByTarget => Expr::IsNull(place),
            MergeClauseKind::NotMatchedBySource => Expr::IsNull(source),
        };
        Some(match &clause.condition {
            Some(condition) => both(partner, Expr::Nested(Box::new(condition.clone()))),
            None => partner,
        })
    }

    /// What a row has in each of the columns after a clause was applied.
    fn values(&self, clause: &Clause, columns: &[Column<'_>]) -> Result<Vec<Expr>> {
        let of_source = |column: &Column<'_>| match &self.with {
            With::Source { alias, .. } => Ok(spelled(alias, column.name)),
            With::Others { .. } => Err(EngineError::internal("a statement without a source takes all of its columns")),
        };
        match &clause.deed {
            Deed::Delete => columns.iter().map(|_| expression("NULL")).collect(),
            Deed::UpdateAll | Deed::InsertAll => columns.iter().map(of_source).collect(),
            Deed::Update(assigned) => {
                check_columns(assigned.iter().map(|(path, _)| last_name(path)), columns)?;
                let value = |column: &Column<'_>| {
                    let found = assigned.iter().find(|(path, _)| last_name(path).eq_ignore_ascii_case(column.name));
                    found.map_or_else(|| self.column(column.name), |(_, value)| value.clone())
                };
                Ok(columns.iter().map(value).collect())
            }
            Deed::Insert(into, values) => {
                let into: Vec<&str> = match into.as_slice() {
                    [] => columns.iter().map(|column| column.name).collect(),
                    some => some.iter().map(String::as_str).collect(),
                };
                check_columns(into.iter().copied(), columns)?;
                if into.len() != values.len() {
                    let (values, into) = (counted(values.len(), "value"), counted(into.len(), "column"));
                    return Err(wrong_columns(format!("INSERT has {values} for {into}")));
                }
                let value = |column: &Column<'_>| {
                    let at = into.iter().position(|name| name.eq_ignore_ascii_case(column.name));
                    match at.and_then(|at| values.get(at)) {
                        Some(value) => Ok(value.clone()),
                        None if column.is_computed => Err(wrong_columns(format!(
                            "column '{}' has a default or a formula, which is not computed here: give it a value",
                            column.name
                        ))),
                        None => expression("NULL"),
                    }
                };
                columns.iter().map(value).collect()
            }
        }
    }

    fn column(&self, name: &str) -> Expr {
        of(&self.alias, name)
    }
}

impl Clause {
    fn outcome(&self) -> Result<Expr> {
        let outcome = match self.deed {
            Deed::Delete => Outcome::Deleted,
            Deed::Update(_) | Deed::UpdateAll => Outcome::Updated,
            Deed::Insert(..) | Deed::InsertAll => Outcome::Inserted,
        };
        expression(&outcome.code().to_string())
    }
}

/// The table that a statement changes, and what its columns are written after.
fn target(reading: Reading<'_>, factor: &TableFactor) -> Result<(TableName, Ident)> {
    match (factor, name_of(factor)) {
        (TableFactor::Table { name, args: None, .. }, Some(alias)) => Ok((reading.table(name)?, alias)),
        _ => Err(refused(&format!("'{factor}' is no table that can be changed"))),
    }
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

/// Columns may be written after the whole name of the table, which the query gives another one.
fn shorten(reading: Reading<'_>, table: &TableName, alias: &Ident, statement: &mut dyn Tree) {
    let _ = each_expression_mut(statement, |node| {
        if let Expr::CompoundIdentifier(parts) = node
            && let [above @ .., column] = parts.as_slice()
            && above.len() > 1
            && reading.table(&ObjectName::from(above.to_vec())).is_ok_and(|name| name == *table)
        {
            *node = Expr::CompoundIdentifier(vec![alias.clone(), column.clone()]);
        }
        ControlFlow::<()>::Continue(())
    });
}

fn assigned(reading: Reading<'_>, assignments: Vec<Assignment>) -> Result<Vec<(ColumnPath, Expr)>> {
    let mut columns = Vec::with_capacity(assignments.len());
    for Assignment { target, value } in assignments {
        let AssignmentTarget::ColumnName(name) = target else {
            return Err(refused("SET takes one column at a time: write a = 1, b = 2"));
        };
        let path = name.0.iter().filter_map(|part| part.as_ident()).map(|part| reading.folded(part));
        columns.push((path.collect(), value));
    }
    Ok(columns)
}

fn deed(reading: Reading<'_>, action: MergeAction) -> Result<Deed> {
    match action {
        MergeAction::Delete { .. } => Ok(Deed::Delete),
        MergeAction::Update(update) => {
            if update.update_predicate.is_some() || update.delete_predicate.is_some() {
                return Err(refused("a condition of MERGE stands before THEN: WHEN MATCHED AND … THEN UPDATE"));
            }
            let columns = assigned(reading, update.assignments)?;
            let is_all = matches!(columns.as_slice(), [(path, _)] if last_name(path) == EVERY_COLUMN);
            Ok(if is_all { Deed::UpdateAll } else { Deed::Update(columns) })
        }
        MergeAction::Insert(MergeInsertExpr { columns, kind, insert_predicate: None, .. }) => {
            let mut into = Vec::with_capacity(columns.len());
            for column in &columns {
                into.push(last(reading, column)?);
            }
            match kind {
                MergeInsertKind::Row => Ok(Deed::InsertAll),
                MergeInsertKind::Values(_) if into == [EVERY_COLUMN] => Ok(Deed::InsertAll),
                MergeInsertKind::Values(mut values) => match (values.rows.pop(), values.rows.is_empty()) {
                    (Some(row), true) => Ok(Deed::Insert(into, row.content)),
                    _ => Err(refused("INSERT in MERGE takes one row of VALUES")),
                },
            }
        }
        MergeAction::Insert(_) => {
            Err(refused("a condition of MERGE stands before THEN: WHEN NOT MATCHED AND … THEN INSERT"))
        }
    }
}

fn last_name(path: &[String]) -> &str {
    path.last().map_or("", String::as_str)
}

/// The column in `t.column`.
fn last(reading: Reading<'_>, name: &ObjectName) -> Result<String> {
    let column = name.0.last().and_then(|part| part.as_ident());
    column.map(|column| reading.folded(column)).ok_or_else(|| refused(&format!("'{name}' is no column")))
}

fn check_columns<'a>(names: impl Iterator<Item = &'a str>, columns: &[Column<'_>]) -> Result<()> {
    let mut seen: Vec<&str> = Vec::new();
    for name in names {
        if !columns.iter().any(|column| column.name.eq_ignore_ascii_case(name)) {
            let all: Vec<&str> = columns.iter().map(|column| column.name).collect();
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
