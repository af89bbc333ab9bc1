//! Cached data frames: what the engine keeps of one, and how later ones read that. Edge: asks for columns.

use std::sync::Arc;

use bytes::Bytes;
use lake_engine_sql::resolver::ALL_COLUMNS;
use lake_job::TableName;
use lake_proto::Fault;
use lake_syntax::{self as ast, Expr, ExprId, NodeId, Plan, PlanId, Transform};

use super::sources::{LENT, numbered_names};
use super::{Translated, Translator};
use crate::answers::is_plain;
use crate::client::{CachedFrame, FrameKey};
use crate::part::{Lendable, Query};
use crate::rows::Rows;

impl Translator<'_> {
    /// The query for the engine to cache, and the data frame that reads it.
    pub(crate) async fn define_cache(&mut self, relation: &Bytes) -> Result<(Query, CachedFrame), Fault> {
        let Translated { plan, description } = self.relation(Some(relation)).await?;
        let all = self.transform(plan, Transform::Hint { name: ALL_COLUMNS.to_owned(), parameters: Vec::new() });
        let schema = self.columns(all).await?;
        let rows = self.transform(all, Transform::ToDf(numbered_names(schema.fields().len())));
        let (rows, uncached) = (self.subtree(rows).await?, self.subtree(plan).await?);
        let outline = Box::pin(self.outline(plan)).await?;
        let query = Query { tree: Some(rows), ..self.statement(description.clone())? };
        let frame = CachedFrame {
            name: TableName { schema: String::new(), table: format!("lake_cached_{}", self.id) },
            columns: schema.fields().iter().map(|field| field.name().to_lowercase()).collect(),
            outline,
            uncached,
            description,
            observed: self.observed.clone(),
            paths: self.paths.clone(),
            is_plain: is_plain(&query),
            session: self.client.session.clone(),
            lent: Vec::new(),
        };
        Ok((query, frame))
    }

    /// The data frame over its cached rows, if it has such.
    pub(super) fn read_cache(&mut self, key: FrameKey) -> Option<Translated> {
        let frame = self.client.cached_frame(key).filter(|_| self.job.is_none())?;
        self.paths.extend(frame.paths.iter().cloned());
        self.observed.extend(frame.observed.iter().cloned());
        let outline = self.tree.graft_plan(&frame.outline.tree, frame.outline.root);
        let mut rows = self.session_table(&frame.name.table);
        // Later steps know of an order only by a sort.
        if self.is_sorted(outline) {
            rows = self.sort_by_position(rows, Vec::new());
        }
        let (plan, description) = (self.transform(outline, Transform::Cached(rows)), frame.description.clone());
        self.frames.insert(key.0, plan);
        self.cached.insert(plan, Arc::clone(&frame));
        self.register(Lendable::Cached(frame));
        Some(Translated { plan, description })
    }

    /// `select("name").orderBy("age")` names a column that only the query has, and its cache has not.
    pub(super) fn input_with_columns(&mut self, input: PlanId, values: &[ExprId]) -> PlanId {
        let Some(frame) = self.cached.get(&input).cloned() else { return input };
        let (mut open, mut is_missing) = (values.iter().copied().map(NodeId::Expr).collect::<Vec<_>>(), false);
        while let Some(node) = open.pop() {
            let NodeId::Expr(id) = node else { continue };
            match &self.tree[id] {
                Expr::Column { parts, .. } => {
                    let mut parts = parts.iter().map(|part| part.to_lowercase());
                    is_missing |= !parts.any(|part| frame.columns.contains(&part) || part.starts_with("current_"));
                }
                Expr::Lambda { .. } => {}
                _ => open.extend(self.tree.children(node)),
            }
        }
        if is_missing && !self.step.is_correlated {
            self.tree.graft_plan(&frame.uncached.tree, frame.uncached.root)
        } else {
            input
        }
    }

    /// Makes a plan one with the same columns over empty tables, because its own may be gone when the cache is read.
    async fn outline(&mut self, root: PlanId) -> Result<ast::Query, Fault> {
        let mut qualified = Vec::new();
        for node in self.tree.descendants(root) {
            match node {
                NodeId::Plan(id) if self.cached.contains_key(&id) => {
                    if let Plan::Transform { input, .. } = self.tree[id] {
                        self.tree[id] = self.tree[input].clone();
                    }
                }
                NodeId::Plan(_) => {}
                NodeId::Expr(id) => match &self.tree[id] {
                    Expr::Column { parts, .. } => qualified.extend(parts.iter().skip(1).cloned()),
                    Expr::Star(star) => qualified.extend(star.qualifier.iter().skip(1).cloned()),
                    _ => {}
                },
            }
        }
        for table in self.tree.tables(root) {
            let Plan::Table { name, .. } = &self.tree[table] else { continue };
            // An alias would not be found by `schema.table.column`.
            let name = name.last().cloned().unwrap_or_default();
            if name.starts_with(LENT) || qualified.iter().any(|part| part.eq_ignore_ascii_case(&name)) {
                continue;
            }
            let query = Query { tree: Some(self.subtree(table).await?), ..Query::default() };
            let columns = self.client.query_columns(&query).await?;
            let input = self.lend_rows(Rows { columns, batches: Vec::new() })?;
            self.tree[table] = Plan::Alias { input, name: Some(name), columns: Vec::new() };
        }
        self.subtree(root).await
    }
}
