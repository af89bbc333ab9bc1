//! Which rows a program expects in one task, where workers call its functions or write its files. Pure.

use lake_engine_base::partitioning::{PARTITION_KEY, RequestedPartitioning};
use lake_gateway_base::schemas::PUBLIC;
use lake_syntax::{Expr, ExprId, NodeId, Plan, PlanId, Transform};

use super::Translator;
use super::partitioning::Scheme;
use crate::names::view_key;

/// It keeps together whatever a program may rely on.
pub(crate) const ONE_TASK: RequestedPartitioning = RequestedPartitioning::AtMost(1);

impl Translator<'_> {
    /// The plan that workers divide, and how. Keys that are expressions become its last column.
    pub(crate) async fn with_partition_key(&mut self, plan: PlanId) -> (PlanId, RequestedPartitioning) {
        let requested = self.requested_partitioning(plan);
        let needs_key = requested == ONE_TASK && self.client.session.has_own_workers();
        let Some((keys, count)) = self.computable_keys(plan).filter(|_| needs_key) else { return (plan, requested) };
        let is_random = |node| matches!(node, NodeId::Expr(id) if self.is_random(id));
        // Such a key keeps no rows together, and a task that runs again would draw other ones.
        if keys.iter().flat_map(|key| self.tree.descendants(*key)).any(is_random) {
            return (plan, RequestedPartitioning::Hash { count, keys: Vec::new() });
        }
        let key = self.call("xxhash64", keys);
        let key = self.alias(key, PARTITION_KEY);
        let keyed = self.transform(plan, Transform::WithColumns(vec![key]));
        // A key may name a column that an earlier step has left out.
        match Box::pin(self.columns(keyed)).await {
            Ok(_) => (keyed, RequestedPartitioning::Hash { count, keys: vec![PARTITION_KEY.to_owned()] }),
            Err(_) => (plan, requested),
        }
    }

    /// By the last `repartition` or `coalesce` of a plan, unless a later step shuffles the rows.
    pub(crate) fn requested_partitioning(&self, mut plan: PlanId) -> RequestedPartitioning {
        let (mut max_count, mut later) = (None::<usize>, Vec::new());
        loop {
            let known = self.schemes.get(&plan).cloned().or_else(|| self.hinted_scheme(plan));
            let at_most = move |count: Option<usize>| count.into_iter().chain(max_count).min();
            match (&self.tree[plan], known) {
                (_, Some((Scheme::Hash(keys), count))) => {
                    return self.by_keys(&keys, at_most(count.try_into().ok()), &later);
                }
                (_, Some((Scheme::RoundRobin, count))) => {
                    return self.by_keys(&[], at_most(count.try_into().ok()), &later);
                }
                (_, Some(_)) => return ONE_TASK,
                (Plan::Transform { transform, .. }, None) => match &**transform {
                    Transform::Repartition { partitions, keys, shuffles } => {
                        max_count = at_most(*partitions);
                        if *shuffles {
                            return self.by_keys(keys, max_count, &later);
                        }
                    }
                    Transform::Hint { name, parameters } if name == "coalesce" => {
                        max_count = at_most(self.count_in(parameters).and_then(|count| count.try_into().ok()));
                    }
                    _ => {}
                },
                (Plan::Sort { order, .. }, None) if !order.is_global => {}
                (Plan::Select(select), None)
                    if select.grouping.is_none() && select.order.as_ref().is_none_or(|order| !order.is_global) => {}
                (Plan::Frame { .. } | Plan::Filter { .. } | Plan::Alias { .. } | Plan::Generate { .. }, None) => {}
                // A join with a broadcast keeps the partitions of its other side.
                (Plan::Join(_), None) => {}
                (Plan::Table { name, .. }, None) => match self.stored_partitioning(name) {
                    Some(RequestedPartitioning::Hash { count, keys }) => {
                        return self.by_names(keys, at_most(count), &later);
                    }
                    Some(RequestedPartitioning::AtMost(count)) => max_count = at_most(Some(count)),
                    _ => break,
                },
                _ => break,
            }
            let Some(NodeId::Plan(input)) = self.tree.children(plan).first().copied() else { break };
            later.push(std::mem::replace(&mut plan, input));
        }
        max_count.map_or(RequestedPartitioning::Any, RequestedPartitioning::AtMost)
    }

    /// The keys and the count of the last `repartition`, if the steps after it keep the columns that the keys read.
    fn computable_keys(&self, mut plan: PlanId) -> Option<(Vec<ExprId>, Option<usize>)> {
        let mut later = Vec::new();
        let (keys, count) = loop {
            let input = match &self.tree[plan] {
                Plan::Frame { input, .. } | Plan::Filter { input, .. } => input,
                Plan::Sort { input, order } if !order.is_global => input,
                Plan::Transform { input, transform } => match &**transform {
                    Transform::WithColumns(_) => input,
                    Transform::Repartition { partitions, keys, shuffles: true } => break (keys, *partitions),
                    _ => return None,
                },
                _ => return None,
            };
            later.push(std::mem::replace(&mut plan, *input));
        };
        let is_redefined = |node: NodeId| {
            let NodeId::Expr(id) = node else { return true };
            let Expr::Column { parts, .. } = &self.tree[id] else { return false };
            parts.iter().any(|part| later.iter().any(|step| self.may_define(*step, part)))
        };
        let is_kept = !keys.iter().flat_map(|key| self.tree.descendants(*key)).any(is_redefined);
        (is_kept && !keys.is_empty() && count != Some(1)).then(|| (keys.clone(), count))
    }

    /// That of a temporary view or a checkpoint. A table of another schema may have the same name.
    fn stored_partitioning(&self, name: &[String]) -> Option<RequestedPartitioning> {
        let key = match name {
            [schema, view] if schema == PUBLIC || *schema == self.client.schema() => view.clone(),
            _ => view_key(name)?,
        };
        self.client.partitionings.lock().get(&key.to_lowercase()).cloned()
    }

    fn by_keys(&self, keys: &[ExprId], count: Option<usize>, later: &[PlanId]) -> RequestedPartitioning {
        let name = |key: &ExprId| match &self.tree[*key] {
            Expr::Column { parts, .. } if parts.len() == 1 => parts.last().cloned(),
            _ => None,
        };
        keys.iter().map(name).collect::<Option<_>>().map_or(ONE_TASK, |keys| self.by_names(keys, count, later))
    }

    /// None of the `later` steps may give the name of a key another meaning.
    fn by_names(&self, keys: Vec<String>, count: Option<usize>, later: &[PlanId]) -> RequestedPartitioning {
        // After most joins Spark has another number, so only keys count.
        if keys.is_empty() && count > Some(1) && later.iter().any(|step| matches!(self.tree[*step], Plan::Join(_))) {
            return RequestedPartitioning::Any;
        }
        let is_redefined = keys.iter().any(|key| later.iter().any(|step| self.may_define(*step, key)));
        if is_redefined || (keys.is_empty() && count.is_none()) {
            ONE_TASK
        } else {
            RequestedPartitioning::Hash { count, keys }
        }
    }

    fn may_define(&self, step: PlanId, column: &str) -> bool {
        let renames = matches!(&self.tree[step], Plan::Transform { transform, .. } if matches!(**transform, Transform::ToDf(_) | Transform::Rename(_)));
        let is_alias = |node: NodeId| match node {
            NodeId::Expr(id) => {
                matches!(&self.tree[id], Expr::Alias { names, .. } if names.iter().any(|name| name.eq_ignore_ascii_case(column)))
            }
            NodeId::Plan(_) => false,
        };
        renames || self.tree.children(step).into_iter().any(is_alias)
    }
}
