//! Cached data frames: what the engine keeps of one, and how later ones read that. Edge: asks for columns.

use std::sync::Arc;

use bytes::Bytes;
use lake_engine_sql::resolver::ALL_COLUMNS;
use lake_job::TableName;
use lake_proto::Fault;
use lake_syntax::{self as ast, Expr, ExprId, NodeId, Plan, PlanId, Transform};

use super::sources::{LENT, numbered_names};
use super::{Translated, Translator};
use crate::client::{CachedFrame, FrameKey};
use crate::part::{Lendable, Query};
use crate::rows::Rows;

impl Translator<'_> {
    /// The query for the engine to cache, and the data frame that reads it.
    pub(crate) async fn define_cache(&mut self, relation: &Bytes) -> Result<(Query, CachedFrame), Fault> {
        self.outlives_request = true;
        let Translated { plan, description } = self.relation(Some(relation)).await?;
        // Its trees become parts of later queries, which may have other settings.
        if let Plan::Frame { settings, .. } = &mut self.tree[plan] {
            settings.get_or_insert_with(|| self.client.frame_settings());
        }
        let all = self.with_hidden_columns(plan);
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
            is_plain: query.is_plain(),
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

    /// A filter or sort may name a column that an earlier step has left out, as `select("name").orderBy("age")` does. If a cache
    /// lacks it, this puts its query in its place.
    pub(super) async fn bypass_cache(&mut self, input: PlanId, values: &[ExprId]) -> Result<(), Fault> {
        let Some((plan, frame)) = self.cache_below(input).filter(|_| !self.step.is_correlated) else { return Ok(()) };
        let mut open: Vec<NodeId> = values.iter().copied().map(NodeId::Expr).collect();
        while let Some(node) = open.pop() {
            let NodeId::Expr(id) = node else { continue };
            let is_missing = match self.tree[id].clone() {
                // The steps within a cached data frame are not among `frames`.
                Expr::Column { parts, frame: Some(origin) }
                    if parts.len() == 1 && !self.frames.contains_key(&origin.0) =>
                {
                    let rest = self.transform(plan, Transform::Drop { names: Vec::new(), columns: vec![id] });
                    let rest = self.with_hidden_columns(rest);
                    Box::pin(self.columns(rest)).await?.fields().len() == frame.columns.len()
                }
                Expr::Column { parts, .. } => {
                    let is_there = |part: String| frame.columns.contains(&part) || part.starts_with("current_");
                    plan == input && !parts.iter().any(|part| is_there(part.to_lowercase()))
                }
                Expr::Lambda { .. } => false,
                _ => {
                    open.extend(self.tree.children(node));
                    false
                }
            };
            if is_missing {
                let uncached = self.tree.graft_plan(&frame.uncached.tree, frame.uncached.root);
                self.tree[plan] = self.tree[uncached].clone();
                self.cached.remove(&plan);
                break;
            }
        }
        Ok(())
    }

    /// The cache that a plan reads through steps with one input.
    fn cache_below(&self, mut plan: PlanId) -> Option<(PlanId, Arc<CachedFrame>)> {
        while !self.cached.is_empty()
            && !matches!(self.tree[plan], Plan::Join(_) | Plan::SetOperation { .. } | Plan::Alias { .. })
        {
            if let Some(frame) = self.cached.get(&plan) {
                return Some((plan, frame.clone()));
            }
            let NodeId::Plan(input) = *self.tree.children(plan).first()? else { break };
            plan = input;
        }
        None
    }

    fn with_hidden_columns(&mut self, plan: PlanId) -> PlanId {
        self.transform(plan, Transform::Hint { name: ALL_COLUMNS.to_owned(), parameters: Vec::new() })
    }

    /// Makes a plan one with the same columns over empty tables, because its own may be gone when the cache is read.
    async fn outline(&mut self, root: PlanId) -> Result<ast::Query, Fault> {
        let mut qualified = Vec::new();
        for node in self.tree.descendants(root) {
            match node {
                NodeId::Plan(id) => {
                    if let Plan::Transform { input, transform } = &self.tree[id]
                        && matches!(**transform, Transform::Cached(_))
                    {
                        self.tree[id] = self.tree[*input].clone();
                    }
                }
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
