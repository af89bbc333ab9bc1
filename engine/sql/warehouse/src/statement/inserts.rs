//! What an INSERT asks for, with Spark's `PARTITION (day = '2026-03-01', country)`. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::DFSchema;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_engine_sql::spark_sql;
use lake_engine_sql::trees::{add_cast, add_formula, is_default};
use lake_engine_tables::schema_merge::find;
use lake_job::TableName;
use lake_syntax as ast;
use lake_syntax::{Expr, ExprId, Literal, Plan, Predicate, Tree};

use super::bound::refused;
use super::query::Query;
use crate::{Matching, TableWrite};

/// What an INSERT says besides its query.
#[derive(Debug, Clone)]
pub(crate) struct Insert {
    pub(crate) table: TableName,
    pub(crate) write: TableWrite,
    pub(crate) partition: Option<Partition>,
    /// The columns of the query take the place of a list.
    pub(crate) is_by_name: bool,
    /// The node of its query that has the FROM before the statement, with the CTEs that this may read.
    pub(crate) source: Option<(lake_syntax::PlanId, lake_syntax::Ctes)>,
}

/// The columns after PARTITION, each with its value as text. The query gives those without one.
#[derive(Debug, Clone)]
pub(crate) struct Partition(Vec<(String, Option<Constant>)>);

#[derive(Debug, Clone)]
enum Constant {
    Null,
    Text(String),
}

impl Insert {
    /// The columns that it names; none for all.
    pub(crate) fn columns(&self) -> &[String] {
        if let Matching::ByPosition(columns) = &self.write.matching { columns } else { &[] }
    }

    /// The query with the default of its column in the place of each DEFAULT. That of a generated or identity column stays, and is refused.
    /// Where VALUES mixes strings with other values, each is cast by itself: their common type would make 7 of `'007'`.
    pub(crate) fn fit_values(&self, query: &ast::Query, table: &Snapshot) -> Result<Query> {
        let (mut tree, fields, mut columns) = (query.tree.clone(), table.schema().fields(), self.columns().to_vec());
        if columns.is_empty() && !self.is_by_name {
            columns.extend(fields.iter().map(|field| field.name().clone()));
            columns.retain(|name| {
                !self.partition.iter().flat_map(Partition::fixed).any(|fixed| fixed.eq_ignore_ascii_case(name))
            });
        }
        for (index, id) in written_values(query).filter(|(_, id)| is_default(&query.tree[*id])) {
            let column = columns.get(index).and_then(|name| find(fields, name));
            if let Some(column) = column.filter(|column| !table.generates(column.name())) {
                let value = match table.default_expression(column.name()) {
                    Some(text) => {
                        add_formula(&mut tree, text).map(|value| add_cast(&mut tree, value, column.data_type()))?
                    }
                    None => tree.constant(Literal::Null),
                };
                tree[id] = tree[value].clone();
            }
        }
        let mixed = mixed_columns(query);
        for (index, id) in written_values(query).filter(|(index, _)| mixed.contains(index)) {
            if let Some(column) =
                columns.get(index).and_then(|name| find(fields, name)).filter(|column| column.data_type().is_string())
            {
                let value = tree.add_expr(tree[id].clone(), query.tree.origin(id).clone());
                let value = add_cast(&mut tree, value, column.data_type());
                tree[id] = tree[value].clone();
            }
        }
        Ok(Query::tree(tree, query.root))
    }
}

/// Whether [`Insert::fit_values`] has something to do.
pub(crate) fn depends_on_table(query: &ast::Query) -> bool {
    written_values(query).any(|(_, value)| is_default(&query.tree[value])) || !mixed_columns(query).is_empty()
}

fn mixed_columns(query: &ast::Query) -> BTreeSet<usize> {
    let (mut strings, mut others) = (BTreeSet::new(), BTreeSet::new());
    for (index, id) in written_values(query) {
        match &query.tree[id] {
            Expr::Literal(Literal::String(_)) => strings.insert(index),
            Expr::Literal(Literal::Null) => continue,
            _ => others.insert(index),
        };
    }
    &strings & &others
}

/// The values of VALUES or of a SELECT without FROM, each with its position in its row.
pub(crate) fn written_values(query: &ast::Query) -> impl Iterator<Item = (usize, ExprId)> {
    let mut plan = query.root;
    while let Plan::With { body: input, .. } | Plan::Alias { input, .. } = &query.tree[plan] {
        plan = *input;
    }
    let rows: &[Vec<ExprId>] = match &query.tree[plan] {
        Plan::Values(rows) => rows,
        Plan::Select(select) if query.tree[select.input] == Plan::OneRow => std::slice::from_ref(&select.items),
        _ => &[],
    };
    rows.iter().flat_map(|row| row.iter().copied().enumerate())
}

impl Partition {
    /// # Errors
    /// `invalid-job` (code `sql-unsupported`) for a value that has to be computed.
    pub(crate) fn new(tree: &Tree, columns: Vec<(String, Option<Predicate>)>) -> Result<Self> {
        let mut constants = Vec::with_capacity(columns.len());
        for (column, value) in columns {
            let value = value.map(|Predicate { expr, text }| {
                let usage = "PARTITION takes columns and constants, as in (day = '2026-03-01')";
                constant(&tree[expr], &text).ok_or_else(|| refused(&format!("{usage}, not {column} = {text}")))
            });
            constants.push((column, value.transpose()?));
        }
        Ok(Self(constants))
    }

    /// The columns that have a value here.
    pub(crate) fn fixed(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, value)| value.is_some()).map(|(column, _)| column.as_str())
    }

    /// The columns of `table` that have a value here, with these values.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for a column that is named twice, or is no partition column.
    pub(crate) fn values(
        &self,
        table: &Schema,
        partition_by: &[String],
        state: &SessionState,
    ) -> Result<Vec<(String, logical_expr::Expr)>> {
        let mut values = Vec::with_capacity(self.0.len());
        // A value that its column cannot store is an error in both modes.
        let mut state = state.clone();
        state.config_mut().set_extension(Arc::new(EvalMode::Ansi));
        for (column, value) in self.written(table, partition_by)? {
            let value = spark_sql::expression(&state, value.as_deref().unwrap_or("NULL"), &DFSchema::empty())?;
            values.push((column, value));
        }
        Ok(values)
    }

    /// The conditions that the rows of this partition fulfil, one for each column with a value.
    ///
    /// # Errors
    /// As [`Self::values`].
    pub(crate) fn conditions(&self, table: &Snapshot) -> Result<Vec<String>> {
        let values = self.written(table.schema(), table.partition_columns())?;
        let mut conditions = Vec::with_capacity(values.len());
        for (column, value) in values {
            let column = column.replace('`', "``");
            conditions.push(match value {
                Some(value) => format!("`{column}` = {value}"),
                None => format!("`{column}` IS NULL"),
            });
        }
        Ok(conditions)
    }

    /// The columns with a value as the table spells them, and the values in Spark's SQL; `None` for NULL.
    fn written(&self, table: &Schema, all: &[String]) -> Result<Vec<(String, Option<String>)>> {
        let mut values = Vec::with_capacity(self.0.len());
        for (at, (name, value)) in self.0.iter().enumerate() {
            if self.0.iter().take(at).any(|(other, _)| other.eq_ignore_ascii_case(name)) {
                return Err(EngineError::invalid("write-columns", format!("column '{name}' is named twice")));
            }
            let Some(column) = all.iter().find(|column| column.eq_ignore_ascii_case(name)) else {
                let all = if all.is_empty() { "none".to_owned() } else { all.join(", ") };
                let message = format!("column '{name}' is no partition column: the table has {all}");
                return Err(EngineError::invalid("write-columns", message));
            };
            match value {
                Some(Constant::Text(text)) => {
                    let kind = sql_type(table.field_with_name(column)?.data_type());
                    values.push((column.clone(), Some(format!("CAST({} AS {kind})", ast::quote_string(text)))));
                }
                Some(Constant::Null) => values.push((column.clone(), None)),
                None => {}
            }
        }
        Ok(values)
    }
}

/// `None` for what has to be computed.
fn constant(value: &Expr, written: &str) -> Option<Constant> {
    let Expr::Literal(value) = value else { return None };
    Some(match value {
        Literal::Null => Constant::Null,
        // Delta reads an empty value of a partition as NULL.
        Literal::String(text) if text.is_empty() => Constant::Null,
        Literal::String(text) | Literal::Typed { value: text, .. } => Constant::Text(text.clone()),
        Literal::Boolean(flag) => Constant::Text(flag.to_string()),
        Literal::Binary(_) | Literal::Interval { .. } => return None,
        // In a column of strings, Spark makes '1' of 01 and keeps the zero of 1.50.
        _ => {
            let tokens =
                ast::token_ranges(ast::Dialect::Spark, written).into_iter().filter_map(|bytes| written.get(bytes));
            let number: String = tokens.filter(|token| !["(", ")"].contains(token)).collect();
            let digits = number.trim_start_matches(['-', '+', '0']).trim_end_matches(char::is_alphabetic);
            let sign = if number.starts_with('-') && !digits.is_empty() { "-" } else { "" };
            let zero = if digits.starts_with(|first: char| first.is_ascii_digit()) { "" } else { "0" };
            Constant::Text(format!("{sign}{zero}{digits}"))
        }
    })
}
