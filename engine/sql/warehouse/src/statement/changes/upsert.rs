//! `INSERT … ON CONFLICT` as a MERGE whose source is `excluded`. Pure.
//!
//! PostgreSQL takes the new rows one after the other, so one of them may meet an earlier one. Here they are ranked within their key.
//! DO NOTHING inserts the first. DO UPDATE fails if any but the last one would change the table.

use std::sync::Arc;

use arrow::datatypes::{FieldRef, Fields};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::ident;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{FILE, Snapshot};
use lake_engine_session::upsert_guard;
use lake_engine_tables::schema_merge::find;
use lake_syntax::{
    self as ast, BinaryOp, Call, Expr, ExprId, Literal, Plan, PlanId, Select, SortKey, Tree, UnaryOp, Window,
};

use super::{Predicate, RowAction, RowChange, SOURCE, TARGET, When, check_columns};
use crate::statement::assignment::{self, default_value};
use crate::statement::column_types::table_fields;
use crate::statement::query::Query;

const EXCLUDED: &str = "excluded";
/// The number of a new row among all of them.
const POSITION: &str = "_lake_position";
/// Whether a new row is the one of its key that may change the table. Keys with NULL equal no other.
const IS_CHOSEN: &str = "_lake_chosen";

/// What the statement says besides its clauses.
#[derive(Debug, Clone)]
pub(crate) struct Upsert {
    /// Those that the INSERT names; none for all.
    columns: Vec<String>,
    keys: Vec<String>,
    /// A condition over the joined rows that holds or fails.
    pub(super) guard: Option<ExprId>,
}

impl Upsert {
    pub(crate) const fn new(columns: Vec<String>, keys: Vec<String>) -> Self {
        Self { columns, keys, guard: None }
    }
}

impl RowChange {
    /// Gives the constants among the new rows the types of their columns.
    pub(crate) fn fit_new_rows(&mut self, table: &Snapshot) -> Result<()> {
        let (Some(upsert), Some(root)) = (&self.upsert, self.source) else { return Ok(()) };
        let query = ast::Query { tree: std::mem::take(&mut self.tree), root };
        if let Query::Tree(fitted) = assignment::fit_values(&query, &upsert.columns, table)? {
            self.tree = Arc::unwrap_or_clone(fitted).tree;
        }
        Ok(())
    }

    /// Completes the MERGE. `given` are the columns of the new rows.
    ///
    /// # Errors
    /// `invalid-job` for columns that the table lacks, and for values that do not fit theirs.
    pub(crate) fn merge_by_key(&mut self, given: &Fields, table: &Snapshot, state: &SessionState) -> Result<()> {
        let (Some(upsert), Some(source)) = (&mut self.upsert, self.source) else { return Ok(()) };
        let (fields, tree) = (table_fields(table), &mut self.tree);
        check_columns(upsert.keys.iter().map(String::as_str), &fields)?;
        let keys: Vec<&str> =
            upsert.keys.iter().filter_map(|key| find(&fields, key)).map(|key| key.name().as_str()).collect();
        let update = self.clauses.iter().find(|clause| clause.when == When::Matched);
        let rows = in_table_columns(tree, source, &placed(&upsert.columns, given, &fields)?, table, state)?;
        self.source = Some(ranked(tree, rows, &keys, update.is_none()));
        let is_chosen = tree.column_of(SOURCE, &[IS_CHOSEN]);
        upsert.guard = update.map(|update| guard(tree, is_chosen, update.condition.as_ref()));
        let equalities: Vec<ExprId> = keys
            .iter()
            .map(|key| {
                let (stored, new) = (tree.column_of(TARGET, &[key]), tree.column_of(SOURCE, &[key]));
                binary(tree, stored, BinaryOp::Eq, new)
            })
            .collect();
        let text: Vec<String> = keys.iter().map(|key| format!("{}.{key} = {EXCLUDED}.{key}", self.alias)).collect();
        let condition = equalities.into_iter().reduce(|left, right| binary(tree, left, BinaryOp::And, right));
        self.condition = condition.map(|expr| Predicate { expr, text: text.join(" AND ") });
        for clause in self.clauses.iter_mut().filter(|clause| clause.when == When::NotMatched) {
            let values =
                fields.iter().map(|field| (vec![field.name().clone()], tree.column_of(SOURCE, &[field.name()])));
            clause.action = RowAction::Insert(values.collect());
            let text = "the first row of its key".to_owned();
            clause.condition = upsert.guard.is_none().then_some(Predicate { expr: is_chosen, text });
        }
        Ok(())
    }
}

/// Each column of the new rows, with the name of the column that it goes into.
fn placed<'a>(listed: &'a [String], given: &'a Fields, fields: &'a Fields) -> Result<Vec<(&'a FieldRef, &'a String)>> {
    check_columns(listed.iter().map(String::as_str), fields)?;
    let names: Vec<&String> = if listed.is_empty() {
        fields.iter().map(|field| field.name()).take(given.len()).collect()
    } else {
        listed.iter().collect()
    };
    if names.len() != given.len() {
        let more = if names.len() < given.len() {
            "expressions than target columns"
        } else {
            "target columns than expressions"
        };
        return Err(EngineError::invalid("write-columns", format!("INSERT has more {more} [42601]")));
    }
    Ok(given.iter().zip(names).collect())
}

/// The new rows with the columns and types of the table, so that keys compare as they would be stored, and with [`POSITION`].
fn in_table_columns(
    tree: &mut Tree,
    input: PlanId,
    given: &[(&FieldRef, &String)],
    table: &Snapshot,
    state: &SessionState,
) -> Result<PlanId> {
    let mut items = Vec::new();
    for field in &table_fields(table) {
        let value = match given.iter().find(|(_, name)| name.eq_ignore_ascii_case(field.name())) {
            Some((from, name)) => {
                // A cast takes more than an assignment does.
                assignment::stored(ident(*name), from.data_type(), field, state)?;
                let value = column(tree, name);
                assignment::cast_to_column(tree, value, from.data_type(), field)
            }
            None => {
                let value = tree.new_expr(default_value(table, field)?);
                assignment::typed(tree, value, field)
            }
        };
        items.push(tree.aliased(value, field.name()));
    }
    let position = row_number(tree, Window::default());
    items.push(tree.aliased(position, POSITION));
    let columns = given.iter().map(|(_, name)| (*name).clone()).collect();
    let input = tree.new_plan(Plan::Alias { input, name: Some(EXCLUDED.to_owned()), columns });
    Ok(excluded(tree, input, items))
}

/// The rows with [`IS_CHOSEN`], which holds for the first of a key in ascending or descending order.
fn ranked(tree: &mut Tree, input: PlanId, keys: &[&str], is_ascending: bool) -> PlanId {
    let partition_by = keys.iter().map(|key| column(tree, key)).collect();
    let order_by = vec![SortKey { value: column(tree, POSITION), is_ascending, nulls_first: Some(false) }];
    let (rank, first) =
        (row_number(tree, Window { partition_by, order_by, frame: None }), tree.constant(Literal::Int(1)));
    let mut is_chosen = binary(tree, rank, BinaryOp::Eq, first);
    for key in keys {
        let value = column(tree, key);
        let is_null = unary(tree, UnaryOp::IsNull, value);
        is_chosen = binary(tree, is_chosen, BinaryOp::Or, is_null);
    }
    let items = vec![tree.new_expr(Expr::Star(Box::default())), tree.aliased(is_chosen, IS_CHOSEN)];
    excluded(tree, input, items)
}

/// Fails for a row that is not chosen, unless it meets a stored row and the `condition` of DO UPDATE leaves that alone.
fn guard(tree: &mut Tree, is_chosen: ExprId, condition: Option<&Predicate>) -> ExprId {
    let mut is_repeated = unary(tree, UnaryOp::Not, is_chosen);
    if let Some(condition) = condition {
        let (is_new, updates) =
            (tree.test_column(TARGET, &[FILE], UnaryOp::IsNull), unary(tree, UnaryOp::IsTrue, condition.expr));
        let changes = binary(tree, is_new, BinaryOp::Or, updates);
        is_repeated = binary(tree, is_repeated, BinaryOp::And, changes);
    }
    tree.new_expr(Expr::Call(Box::new(Call::new(upsert_guard::NAME, vec![is_repeated]))))
}

fn excluded(tree: &mut Tree, input: PlanId, items: Vec<ExprId>) -> PlanId {
    let input = tree.new_plan(Plan::Select(Box::new(Select::new(input, items))));
    tree.new_plan(Plan::Alias { input, name: Some(EXCLUDED.to_owned()), columns: Vec::new() })
}

fn row_number(tree: &mut Tree, window: Window) -> ExprId {
    tree.new_expr(Expr::Call(Box::new(Call { window: Some(window), ..Call::new("row_number", Vec::new()) })))
}

fn column(tree: &mut Tree, name: &str) -> ExprId {
    tree.new_expr(Expr::Column { parts: vec![name.to_owned()], frame: None })
}

fn unary(tree: &mut Tree, op: UnaryOp, value: ExprId) -> ExprId {
    tree.new_expr(Expr::Unary { op, value })
}

fn binary(tree: &mut Tree, left: ExprId, op: BinaryOp, right: ExprId) -> ExprId {
    tree.new_expr(Expr::Binary { left, op, right })
}
