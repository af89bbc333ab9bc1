//! `VALUES`. Pure.

use std::collections::HashMap;
use std::sync::Arc;

use datafusion::common::tree_node::TreeNode;
use datafusion::common::{DFSchema, ExprSchema};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Values};
use lake_syntax::{ExprId, PlanId};

use crate::resolver::relation::{Attribute, Relation};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

impl Resolver<'_> {
    pub(super) fn values(&mut self, at: PlanId, rows: &[Vec<ExprId>], outer: &Scope) -> Result<Relation> {
        let width = rows.first().map_or(0, Vec::len);
        let mut columns: Vec<Vec<Expr>> = vec![Vec::new(); width];
        for (number, row) in rows.iter().enumerate() {
            if row.len() != width {
                let message =
                    format!("row {} of VALUES has {} values, and the first has {width}", number + 1, row.len());
                return Err(self.error(at, "INVALID_INLINE_TABLE.NUM_COLUMNS_MISMATCH", message));
            }
            for (column, id) in columns.iter_mut().zip(row) {
                let value = self.expression(*id, outer)?;
                self.require_row_wise(*id, &value, "VALUES")?;
                column.push(value);
            }
        }
        let mut values: Vec<Vec<Expr>> = vec![Vec::new(); rows.len()];
        let (mut attributes, mut fields) = (Vec::new(), Vec::new());
        for (position, column) in columns.into_iter().enumerate() {
            let column =
                if self.is_postgres() { self.unify_rows(at.into(), column) } else { self.unify(at.into(), column) }?;
            let Some(first) = column.first() else { continue };
            let field = Arc::new(self.field(first)?.as_ref().clone().with_nullable(true));
            let name = self.dialect.naming.values_column(position + 1);
            let id = self.columns.add(&name, &field);
            if let Some(written) = rows.first().and_then(|row| row.get(position)).filter(|_| self.is_postgres()) {
                self.note_column(&id.name, *written, true);
                self.postgres.untyped.remove(&id.name);
            }
            fields.push((None, self.columns.field_from_column(&id)?.clone()));
            attributes.push(Attribute::new(id, &name));
            values.iter_mut().zip(column).for_each(|(row, value)| row.push(value));
        }
        let schema = Arc::new(DFSchema::new_with_metadata(fields, HashMap::new())?);
        Ok(Relation::new(LogicalPlan::Values(Values { schema, values }), attributes))
    }

    /// Refuses aggregates and window functions in a clause that looks at each row alone.
    pub(super) fn require_row_wise(&self, at: ExprId, value: &Expr, clause: &str) -> Result<()> {
        if !value.exists(|node| Ok(matches!(node, Expr::AggregateFunction(_) | Expr::WindowFunction(_))))? {
            return Ok(());
        }
        let message = format!("{clause} takes no aggregate, window function or seed: compute it in a SELECT");
        Err(self.error(at, "UNSUPPORTED_EXPR_FOR_OPERATOR", message))
    }
}
