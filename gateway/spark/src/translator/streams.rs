//! The streams of a data frame, for a query that runs in batches: sources, views of streams, and watermarks. Edge: asks the session
//! for its views.

use bytes::Bytes;
use futures::future::BoxFuture;
use lake_engine_streaming::{Marker, parse_interval};
use lake_proto::Fault;
use lake_spark_proto::read::ReadType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{Relation, WithRelations};
use lake_syntax::{Cte, Expr, ExprId, Literal, Plan, PlanId};

use super::expressions::split_name;
use super::{Streams, Translated, Translator};
use crate::messages::decode;
use crate::names::view_key;
use crate::part::Lendable;
use crate::stream_sources::StreamRead;

impl Translator<'_> {
    /// `spark.readStream`
    pub(super) fn stream_source(&mut self, read: &ReadType) -> Result<Translated, Fault> {
        let format =
            if let ReadType::DataSource(source) = read { self.format(source.format.as_deref()) } else { String::new() };
        let table = if let ReadType::NamedTable(table) = read {
            lake_syntax::split_name(&table.unparsed_identifier)
        } else {
            None
        };
        let read = StreamRead::new(self.client, read, &format, self.step.plan_id)?;
        let description = format!("FROM STREAM {}", read.description);
        let is_same = |lent: &Lendable| matches!(lent, Lendable::Stream(known) if known.plan_id.is_some() && known.plan_id == read.plan_id);
        let known = self.lent.iter().find(|(_, lent)| is_same(lent)).map(|(name, _)| name.clone());
        let name = known.unwrap_or_else(|| self.register(Lendable::Stream(Box::new(read))));
        let input = self.session_table(&name);
        // Columns may be qualified by the name of their table.
        let name = table.and_then(|mut parts| parts.pop());
        let plan = if name.is_some() { self.plan(Plan::Alias { input, name, columns: Vec::new() }) } else { input };
        Ok(Translated { plan, description })
    }

    /// The input of a step, with the filter that tells the engine what the step means for a stream.
    pub(super) fn mark_stream(&mut self, kind: &RelType, input: PlanId) -> Result<PlanId, Fault> {
        let (marker, argument): (Marker, ExprId) = match kind {
            _ if self.streams != Streams::MicroBatches => return Ok(input),
            RelType::WithWatermark(step) => {
                let delay = parse_interval(&step.delay_threshold, "the delay of withWatermark()")?;
                (Marker::Watermark(delay), self.expr(Expr::Column { parts: split_name(&step.event_time), frame: None }))
            }
            RelType::Deduplicate(step) if step.within_watermark() => {
                (Marker::WithinWatermark, self.constant(Literal::Int(0)))
            }
            RelType::CollectMetrics(step) => (Marker::Observation, self.constant(Literal::String(step.name.clone()))),
            _ => return Ok(input),
        };
        let name = self.register(Lendable::Marker(marker));
        let condition = self.call(&name, vec![argument]);
        Ok(self.plan(Plan::Filter { input, condition }))
    }

    /// A query of SQL, or a table by its name, with the data frames of the streams' views that it names.
    pub(super) fn with_stream_views(&mut self, body: PlanId) -> BoxFuture<'_, Result<PlanId, Fault>> {
        Box::pin(async move {
            let mut ctes: Vec<Cte> = Vec::new();
            for table in self.tree.tables(body) {
                let Plan::Table { name, .. } = &self.tree[table] else { continue };
                let global_name = name.iter().skip(1).next_back().cloned();
                let Some(name) = view_key(name).map(|key| key.to_lowercase()) else { continue };
                let Some(relation) = self.stream_view(&name).filter(|_| ctes.iter().all(|cte| cte.name != name)) else {
                    continue;
                };
                let (step, origin) = (self.step, self.origin.clone());
                self.hidden_views.push(name.clone());
                let plan = self.relation(Some(&relation)).await?.plan;
                self.hidden_views.pop();
                (self.step, self.origin) = (step, origin);
                // The name of a CTE has no schema.
                match global_name {
                    Some(_) => self.tree[table] = Plan::Alias { input: plan, name: global_name, columns: Vec::new() },
                    None => ctes.push(Cte::new(name, plan)),
                }
            }
            Ok(if ctes.is_empty() { body } else { self.plan(Plan::With { ctes, is_recursive: false, body }) })
        })
    }

    /// The data frame of a stream's view, by its name in lower case.
    pub(super) fn stream_view(&self, name: &str) -> Option<Bytes> {
        let is_visible = self.streams == Streams::MicroBatches && self.hidden_views.iter().all(|hidden| hidden != name);
        self.client.stream_views.lock().get(name).filter(|_| is_visible).cloned()
    }
}

/// The names that a query gives to data frames, in lower case.
pub(super) fn reference_names(query: &WithRelations) -> impl Iterator<Item = String> {
    query.references.iter().filter_map(|reference| match decode::<Relation>(reference).ok()?.rel_type? {
        RelType::SubqueryAlias(alias) => Some(alias.alias.to_lowercase()),
        _ => None,
    })
}
