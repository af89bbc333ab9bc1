//! INSERT, DELETE, UPDATE and MERGE. Pure.

use lake_engine_base::Result;
use lake_syntax::{self as ast, ChangeClause, ChangeStatement, OnConflict, Plan, RowAction, Tree, When};

use super::Binder;
use crate::statement::bound::BoundStatement;
use crate::statement::changes::{RowChange, Upsert};
use crate::statement::inserts::{Insert, Partition};
use crate::statement::query::Query;
use crate::statement::write::{SaveMode, TableWrite};

impl Binder<'_> {
    pub(super) fn inserts(self, inserts: Vec<ast::Insert>, tree: Tree) -> Result<BoundStatement> {
        let trees = std::iter::repeat_n(tree, inserts.len());
        let bound = inserts.into_iter().zip(trees).map(|(insert, tree)| self.insert(insert, tree));
        Ok(<[_; 1]>::try_from(bound.collect::<Result<Vec<_>>>()?)
            .map_or_else(BoundStatement::MultiInsert, |[only]| only))
    }

    pub(super) fn change(self, change: ChangeStatement, tree: Tree) -> Result<BoundStatement> {
        Ok(BoundStatement::ChangeRows(Box::new(RowChange::new(self, change, tree)?)))
    }

    fn insert(self, insert: ast::Insert, mut tree: Tree) -> Result<BoundStatement> {
        let ast::Insert {
            table,
            alias,
            columns,
            is_overwrite,
            is_by_name,
            evolves_schema,
            partition,
            replace_where,
            ctes,
            rows,
            source,
            on_conflict,
        } = insert;
        if let Some(OnConflict { keys, update }) = on_conflict {
            let add = ChangeClause { when: When::NotMatched, condition: None, action: RowAction::InsertAll };
            let clauses = std::iter::once(add).chain(update).collect();
            let source = Some(tree.new_plan(Plan::Alias { input: rows, name: None, columns: Vec::new() }));
            let merge = ChangeStatement { ctes, table, alias, source, clauses, ..ChangeStatement::default() };
            let mut change = RowChange::new(self, merge, tree)?;
            change.upsert = Some(Upsert::new(columns, keys));
            return Ok(BoundStatement::ChangeRows(Box::new(change)));
        }
        let mode = if is_overwrite || replace_where.is_some() { SaveMode::Overwrite } else { SaveMode::Append };
        let write = TableWrite {
            replace_where,
            merge_schema: evolves_schema.then_some(true),
            ..TableWrite::insert(mode, columns)
        };
        let partition = partition.map(|columns| Partition::new(&tree, columns)).transpose()?;
        let insert = Box::new(Insert {
            table: self.table(&table)?,
            write,
            partition,
            is_by_name,
            source: source.map(|source| (source, ctes.clone())),
        });
        let root = tree.with(&ctes, rows);
        Ok(BoundStatement::Insert { insert, query: Query::tree(tree, root) })
    }
}
