//! Caches a nondeterministic source that a statement reads in several queries: that of `FROM source INSERT … INSERT …`, or of a
//! MERGE. Edge.

use std::sync::Arc;

use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_operators::python::opened;
use lake_engine_session::effects::calls_python;
use lake_engine_session::planning::physical_plan;
use lake_engine_sql::resolver::ALL_COLUMNS;
use lake_engine_unnest::determinism::is_deterministic;
use lake_job::{Language, TableName};
use lake_syntax::{self as ast, Ctes, Plan, PlanId, Transform};
use parking_lot::Mutex;

use crate::planner::view::{self, Planned};
use crate::session::Session;
use crate::statement::bound::PUBLIC;
use crate::statement::changes::RowChange;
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
        Box::pin(self.share(&mut tree, *source, ctes)).await?;
        Ok(Query::tree(tree, root))
    }

    /// A MERGE over the cache, if the count of its source for the table's history would call a Python function again.
    pub(super) async fn bind_merge(&self, change: &RowChange) -> Result<Option<RowChange>> {
        let Some(count) = change.source_query("count(*)")?.filter(|_| self.session.language == Language::Spark) else {
            return Ok(None);
        };
        // The statement itself reports what is wrong with its source.
        let Ok(Planned { context, plan, .. }) = Box::pin(self.plan(&count)).await else { return Ok(None) };
        if is_deterministic(&plan) {
            return Ok(None);
        }
        let Some(plan) = Box::pin(physical_plan(&context, &plan)).await.ok().filter(calls_python) else {
            return Ok(None);
        };
        let warehouse = &self.session.warehouse;
        if warehouse.policy().is_single_program {
            // The plan of the MERGE shows only the cache.
            let target = warehouse.tables.location_by(&self.session.sight().await?.objects, &change.table);
            warehouse.program.record_write(&opened(plan)?, target.as_ref(), &Mutex::default());
        }
        let mut change = change.clone();
        if let Some((tree, source, ctes)) = change.source_mut() {
            Box::pin(self.share(tree, source, ctes)).await?;
        }
        Ok(Some(change))
    }

    async fn share(&self, tree: &mut ast::Tree, source: PlanId, ctes: &Ctes) -> Result<()> {
        if !self.session.is_cached(&self.name) && !Box::pin(self.cache(tree.clone(), source, ctes)).await? {
            return Ok(());
        }
        let rows = tree.new_plan(Plan::Table {
            name: vec![PUBLIC.to_owned(), self.name.table.clone()],
            version: None,
            is_stream: false,
        });
        let input = tree.new_plan(tree[source].clone());
        tree[source] = Plan::Transform { input, transform: Box::new(Transform::Cached(rows)) };
        Ok(())
    }

    async fn plan(&self, query: &Query) -> Result<Planned> {
        let context = SessionContext::new_with_state(self.session.context.state());
        Box::pin(view::plan(context, &self.session.names().await?, query)).await
    }

    async fn cache(&self, mut tree: ast::Tree, source: PlanId, ctes: &Ctes) -> Result<bool> {
        let hint = Transform::Hint { name: ALL_COLUMNS.to_owned(), parameters: Vec::new() };
        let all = tree.new_plan(Plan::Transform { input: source, transform: Box::new(hint) });
        let root = tree.with(ctes, all);
        let planned = Box::pin(self.plan(&Query::tree(tree.clone(), root))).await?;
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
