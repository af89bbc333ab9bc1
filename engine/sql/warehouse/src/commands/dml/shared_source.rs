//! Gives each INSERT of `FROM source INSERT … INSERT …` the same rows, by caching a source that is nondeterministic. Edge.

use std::sync::Arc;

use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_sql::resolver::ALL_COLUMNS;
use lake_engine_unnest::determinism::is_deterministic;
use lake_job::TableName;
use lake_syntax::{self as ast, Ctes, Plan, PlanId, Transform};

use crate::planner::view;
use crate::session::Session;
use crate::statement::bound::PUBLIC;
use crate::statement::inserts::Insert;
use crate::statement::query::Query;

/// The cache of one statement, until this is dropped.
pub(super) struct SharedSource<'a> {
    session: &'a Session,
    name: TableName,
}

impl<'a> SharedSource<'a> {
    pub(super) fn new(session: &'a Session) -> Self {
        Self {
            session,
            name: TableName { schema: String::new(), table: format!("lake_source_{}", uuid::Uuid::new_v4().simple()) },
        }
    }

    /// The query of an INSERT, over the cache if its source needs one.
    pub(super) async fn bind(&self, insert: &Insert, query: &Query) -> Result<Query> {
        let (Some((source, ctes)), Query::Tree(written)) = (&insert.source, query) else { return Ok(query.clone()) };
        let ast::Query { mut tree, root } = Arc::unwrap_or_clone(written.clone());
        if !self.session.is_cached(&self.name) && !Box::pin(self.cache(tree.clone(), *source, ctes)).await? {
            return Ok(query.clone());
        }
        let rows = tree.new_plan(Plan::Table {
            name: vec![PUBLIC.to_owned(), self.name.table.clone()],
            version: None,
            is_stream: false,
        });
        let input = tree.new_plan(tree[*source].clone());
        tree[*source] = Plan::Transform { input, transform: Box::new(Transform::Cached(rows)) };
        Ok(Query::tree(tree, root))
    }

    async fn cache(&self, mut tree: ast::Tree, source: PlanId, ctes: &Ctes) -> Result<bool> {
        let hint = Transform::Hint { name: ALL_COLUMNS.to_owned(), parameters: Vec::new() };
        let all = tree.new_plan(Plan::Transform { input: source, transform: Box::new(hint) });
        let (root, context) = (tree.with(ctes, all), SessionContext::new_with_state(self.session.context.state()));
        let planned =
            Box::pin(view::plan(context, &self.session.names().await?, &Query::tree(tree.clone(), root))).await?;
        if is_deterministic(&planned.plan) {
            return Ok(false);
        }
        let names = (0..planned.plan.schema().fields().len()).map(|index| format!("c{index}")).collect();
        let numbered = tree.new_plan(Plan::Transform { input: all, transform: Box::new(Transform::ToDf(names)) });
        let root = tree.with(ctes, numbered);
        Box::pin(self.session.cache_query(self.name.clone(), ast::Query { tree, root })).await
    }
}

impl Drop for SharedSource<'_> {
    fn drop(&mut self) {
        self.session.uncache(&self.name);
    }
}
