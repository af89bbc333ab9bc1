//! What an INSERT asks for, with Spark's `PARTITION (day = '2026-03-01', country)`. Pure.

use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::DFSchema;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr;
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, Insert, Query, SetExpr, Statement, TableObject, UnaryOperator, Value,
};
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_engine_sql::spark_sql;
use lake_job::Language;

use super::statement::{Asked, Reading, refused};
use super::trees::template;

/// The columns after PARTITION, each with its value as text. The query gives those without one.
#[derive(Debug, Clone)]
pub(super) struct Partition(Vec<(String, Option<Constant>)>);

#[derive(Debug, Clone)]
enum Constant {
    Null,
    Text(String),
}

impl Reading<'_> {
    /// What an INSERT asks for.
    ///
    /// # Errors
    /// `invalid-job` (code `sql-unsupported`).
    pub(super) fn more_rows(self, insert: Insert) -> Result<Asked> {
        let Insert { or, ignore, table, columns, overwrite, source, partitioned, on, returning, replace_into, .. } =
            insert;
        let (TableObject::TableName(name), Some(query)) = (table, source) else {
            return Err(refused("INSERT INTO takes a table, and VALUES or a SELECT"));
        };
        if or.is_some() || ignore || on.is_some() || returning.is_some() || replace_into {
            let what = "INSERT INTO only adds rows: MERGE INTO changes those with a key that is there";
            return Err(refused(what));
        }
        let mut into = Vec::with_capacity(columns.len());
        for column in &columns {
            match column.0.as_slice() {
                [part] if part.as_ident().is_some() => into.extend(part.as_ident().map(|name| self.named(name))),
                _ => return Err(refused(&format!("'{column}' is no column to insert into"))),
            }
        }
        let partition = partitioned.map(|items| self.partition(&items)).transpose()?;
        Ok(Asked::MoreRows { name: self.table(&name)?, query, columns: into, partition, is_overwrite: overwrite })
    }

    /// A query, or the INSERT, UPDATE, DELETE or MERGE behind its WITH.
    pub(super) fn query_or_change(self, query: Box<Query>, text: &str) -> Result<Asked> {
        let statement: Statement = match query.body.as_ref() {
            SetExpr::Insert(inner) | SetExpr::Update(inner) | SetExpr::Delete(inner) | SetExpr::Merge(inner) => {
                inner.clone()
            }
            _ => return Ok(Asked::Rows(query)),
        };
        let mut asked = self.asked(statement, text)?;
        match &mut asked {
            Asked::Rework(change) => change.ctes = query.with,
            Asked::MoreRows { query: rows, .. } => {
                let (mut outer, _) = template("SELECT 1")?;
                (outer.with, *outer.body) = (query.with, SetExpr::Query(rows.clone()));
                *rows = outer;
            }
            _ => return Err(refused("WITH takes a SELECT, INSERT, UPDATE, DELETE or MERGE")),
        }
        Ok(asked)
    }

    fn partition(self, items: &[Expr]) -> Result<Partition> {
        if self.language != Language::Spark {
            return Err(refused("PARTITION is Spark's SQL: give its columns their values in the query"));
        }
        let mut columns = Vec::with_capacity(items.len());
        for item in items {
            let wrong =
                || refused(&format!("PARTITION takes columns and constants, as in (day = '2026-03-01'), not {item}"));
            let (column, value) = match item {
                Expr::BinaryOp { left, op: BinaryOperator::Eq, right } => {
                    (left.as_ref(), Some(constant(right).ok_or_else(wrong)?))
                }
                column => (column, None),
            };
            let Expr::Identifier(column) = column else { return Err(wrong()) };
            columns.push((self.named(column), value));
        }
        Ok(Partition(columns))
    }
}

impl Partition {
    /// The columns of `table` that have a value here, with these values.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for a column that is named twice, or is no partition column.
    pub(super) fn values(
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
    pub(super) fn conditions(&self, table: &Snapshot) -> Result<Vec<String>> {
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
                    let text = text.replace('\\', r"\\").replace('\'', r"\'");
                    values.push((column.clone(), Some(format!("CAST('{text}' AS {kind})"))));
                }
                Some(Constant::Null) => values.push((column.clone(), None)),
                None => {}
            }
        }
        Ok(values)
    }
}

/// `None` for what has to be computed.
fn constant(value: &Expr) -> Option<Constant> {
    let (sign, value) = match value {
        Expr::UnaryOp { op: UnaryOperator::Minus, expr } => ("-", expr.as_ref()),
        value => ("", value),
    };
    let value = match value {
        Expr::Value(value) => &value.value,
        Expr::TypedString(typed) => &typed.value.value,
        _ => return None,
    };
    match value {
        Value::Number(digits, _) => Some(Constant::Text(format!("{sign}{digits}"))),
        _ if !sign.is_empty() => None,
        Value::Null => Some(Constant::Null),
        // Delta reads an empty value of a partition as NULL.
        Value::SingleQuotedString(text) if text.is_empty() => Some(Constant::Null),
        Value::SingleQuotedString(text) => Some(Constant::Text(text.clone())),
        Value::Boolean(flag) => Some(Constant::Text(flag.to_string())),
        _ => None,
    }
}
