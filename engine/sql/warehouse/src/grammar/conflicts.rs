//! PostgreSQL's `INSERT … ON CONFLICT`. Pure.

use lake_engine_base::Result;
use lake_engine_sql::trees::Ctes;
use lake_syntax::{Plan, PlanId};

use super::cursor::Cursor;
use crate::SaveMode;
use crate::changes::{ChangeClause, ChangeStatement, RowAction, RowChange, Upsert, When};
use crate::inserts::Insert;
use crate::statement::{Asked, PUBLIC, refused};

const KEY_USAGE: &str = "ON CONFLICT takes the columns of the key: write ON CONFLICT (id)";

impl Cursor<'_> {
    /// What follows ON CONFLICT. `rows` is `None` for DEFAULT VALUES.
    pub(super) fn on_conflict(&mut self, insert: &Insert, rows: Option<PlanId>, ctes: &Ctes) -> Result<Asked> {
        if !self.take("(") || insert.write.mode != SaveMode::Append {
            return Err(refused(KEY_USAGE));
        }
        let keys = self.list(Self::identifier)?;
        if !self.take(")") || self.is_next("WHERE") {
            return Err(
                self.unsupported("ON CONFLICT takes plain columns, without an expression or the WHERE of an index")
            );
        }
        let mut clauses = vec![ChangeClause { when: When::NotMatched, condition: None, action: RowAction::InsertAll }];
        if !self.take("DO NOTHING") {
            self.expect("DO UPDATE SET")?;
            let action = RowAction::Update(self.assignments()?);
            clauses.push(ChangeClause { when: When::Matched, condition: self.predicate_after("WHERE")?, action });
        }
        if self.is_next("RETURNING") {
            return Err(refused("INSERT gives no rows back: leave out RETURNING"));
        }
        let mut tree = self.finish()?;
        let input = rows.unwrap_or_else(|| tree.new_plan(Plan::Values(vec![Vec::new()])));
        let source = Some(tree.new_plan(Plan::Alias { input, name: None, columns: Vec::new() }));
        let schema = if insert.table.schema.is_empty() { PUBLIC } else { &insert.table.schema };
        let (table, alias) = (vec![schema.to_owned(), insert.table.table.clone()], insert.alias.clone());
        let statement = ChangeStatement { tree, table, alias, source, clauses, ..ChangeStatement::default() };
        let mut change = RowChange::new(self.reading, statement)?;
        change.ctes.clone_from(ctes);
        change.upsert = Some(Upsert::new(insert.columns().to_vec(), keys));
        Ok(Asked::Rework(Box::new(change)))
    }
}
