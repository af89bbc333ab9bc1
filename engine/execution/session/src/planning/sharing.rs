//! Finds the parts of a query that become subplans, also within its views. Pure.
//!
//! ```text
//! Union                                   Union                        subplan_0:
//!   Filter: n = 1, SharedRows, Window ─►    Filter: n = 1, subplan_0     Window
//!   Filter: n > 1, SharedRows, Window       Filter: n > 1, subplan_0
//! ```
//!
//! Besides what the resolver has marked, these are the nondeterministic views that are read twice, and the windows of row ids.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNodeRewriter};
use datafusion::datasource::cte_worktable::CteWorkTable;
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Subquery, TableScan};
use datafusion::prelude::SessionContext;
use lake_engine_base::config::is_for_cluster;
use lake_engine_base::dialect::{FILE_METADATA, FILE_NAME};
use lake_engine_unnest::determinism::is_deterministic;
use lake_engine_unnest::shared_rows::{SharedId, as_shared};
use lake_engine_unnest::{node_contains, plan_contains};

use super::row_ids::{self, row_id_column};
use super::subplan::{Subplan, SubplanKind, renamed, scanned};
use crate::planning::view::PlannedView;

/// The query with scans in the place of its subplans. Each of these comes before its readers.
pub(super) fn extract_subplans(
    session: &SessionContext,
    query: &LogicalPlan,
) -> Result<(LogicalPlan, Vec<Arc<Subplan>>)> {
    let mut extractor = Extractor {
        session: session.clone(),
        is_for_cluster: is_for_cluster(session.state_ref().read().config()),
        subplans: Vec::new(),
        scans: BTreeMap::new(),
        uses: BTreeMap::new(),
        originals: Vec::new(),
    };
    let query = if extractor.count_uses(query) { extractor.rewrite_query(query.clone())?.data } else { query.clone() };
    Ok((query, extractor.subplans))
}

pub(super) struct Extractor {
    /// That of the query or view at hand.
    pub(super) session: SessionContext,
    is_for_cluster: bool,
    subplans: Vec<Arc<Subplan>>,
    scans: BTreeMap<Identity, LogicalPlan>,
    uses: BTreeMap<Identity, usize>,
    /// The first occurrences of the plans that are identified by comparison.
    originals: Vec<LogicalPlan>,
}

/// What all uses of one relation have in common.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    Mark(SharedId),
    View {
        id: SharedId,
        is_barrier: bool,
    },
    /// A view or CTE that DataFusion's planner has copied into the query.
    Alias(usize),
    /// For a cluster the optimizer makes a join of each copy of a scalar subquery, and it makes copies itself.
    Subquery(usize),
}

impl Extractor {
    /// A scan of a new subplan, with the columns of `plan`.
    pub(super) fn add(&mut self, kind: SubplanKind, plan: LogicalPlan) -> Result<LogicalPlan> {
        let schema = plan.schema().clone();
        renamed(self.scan(kind, plan)?, &schema)
    }

    /// The scan of a view whose plan `change` has rewritten, in the session of the view.
    pub(super) fn within_view(
        &mut self,
        node: LogicalPlan,
        change: fn(&mut Self, LogicalPlan) -> Result<Transformed<LogicalPlan>>,
    ) -> Result<Transformed<LogicalPlan>> {
        let (Some(view), LogicalPlan::TableScan(scan)) = (scanned::<PlannedView>(&node), &node) else {
            return Ok(Transformed::no(node));
        };
        let session = view.session(&self.session.copied_config())?;
        let around = std::mem::replace(&mut self.session, session);
        let changed = change(self, view.plan.clone())?;
        self.session = around;
        if !changed.transformed {
            return Ok(Transformed::no(node));
        }
        let source = provider_as_source(Arc::new(view.with_subplans(changed.data)));
        Ok(Transformed::yes(LogicalPlan::TableScan(TableScan { source, ..scan.clone() })))
    }

    fn scan(&mut self, kind: SubplanKind, plan: LogicalPlan) -> Result<LogicalPlan> {
        let subplan = Arc::new(Subplan::new(kind, &self.session, plan)?);
        self.subplans.push(subplan.clone());
        LogicalPlanBuilder::scan(format!("subplan_{}", self.subplans.len() - 1), provider_as_source(subplan), None)?
            .build()
    }

    /// Returns whether there is anything to extract.
    fn count_uses(&mut self, plan: &LogicalPlan) -> bool {
        let mut is_found = false;
        plan_contains(plan, &mut |node| {
            if let Some(identity) = self.identify(node) {
                *self.uses.entry(identity).or_default() += 1;
                is_found |= self.is_shared(identity);
            }
            is_found |= self.ordered_column(node).is_some();
            is_found |=
                scanned::<PlannedView>(node).is_some_and(|view| !view.has_subplans && self.count_uses(&view.plan));
            false
        });
        is_found
    }

    /// The first column of the node whose values depend on the order of its rows. Only a cluster reads a cache in several partitions.
    fn ordered_column(&self, node: &LogicalPlan) -> Option<usize> {
        row_id_column(node).or_else(|| row_ids::seeded_column(node).filter(|_| self.is_for_cluster))
    }

    fn is_shared(&self, identity: Identity) -> bool {
        matches!(identity, Identity::Mark(_) | Identity::Subquery(_))
            || self.uses.get(&identity).is_some_and(|uses| *uses > 1)
    }

    fn identify(&mut self, node: &LogicalPlan) -> Option<Identity> {
        let identity = match node {
            LogicalPlan::Extension(_) => Identity::Mark(as_shared(node)?.id),
            LogicalPlan::TableScan(scan)
                if scan.projection.is_none() && scan.filters.is_empty() && scan.fetch.is_none() =>
            {
                let view = scanned::<PlannedView>(node)
                    .filter(|view| !is_deterministic(&view.plan) && !is_random(&view.plan))?;
                Identity::View { id: view.id, is_barrier: view.is_barrier() }
            }
            LogicalPlan::SubqueryAlias(alias)
                if !is_deterministic(node) && !is_random(node) && !is_correlated(node) =>
            {
                Identity::Alias(self.original(&alias.input))
            }
            LogicalPlan::Subquery(inner) if self.is_for_cluster && !is_deterministic(node) && !is_correlated(node) => {
                Identity::Subquery(self.original(&inner.subquery))
            }
            _ => return None,
        };
        (!reads_outer_recursion(node)).then_some(identity)
    }

    fn original(&mut self, plan: &LogicalPlan) -> usize {
        self.originals
            .iter()
            .position(|original| original == plan && sources(original) == sources(plan))
            .unwrap_or_else(|| {
                self.originals.push(plan.clone());
                self.originals.len() - 1
            })
    }

    /// `input_file_name()` needs the scan below it in sight, so it is resolved first.
    fn rewrite_query(&mut self, mut plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        let rule =
            self.session.state_ref().read().analyzer().rules.iter().find(|rule| rule.name() == FILE_NAME).cloned();
        if let Some(rule) = rule.filter(|_| calls(&plan, &[FILE_NAME, FILE_METADATA])) {
            plan = rule.analyze(plan, self.session.copied_config().options())?;
        }
        plan.rewrite_with_subqueries(self)
    }

    fn shared_scan(&mut self, identity: Identity, node: &LogicalPlan) -> Result<LogicalPlan> {
        if let Some(scan) = self.scans.get(&identity) {
            return Ok(scan.clone());
        }
        let plan = match node.inputs().pop() {
            Some(input) => input.clone().rewrite_with_subqueries(self)?,
            None => self.within_view(node.clone(), Self::rewrite_query)?,
        };
        let is_materialized = as_shared(node).is_some_and(|shared| shared.is_materialized);
        let scan =
            self.scan(if is_materialized { SubplanKind::Materialized } else { SubplanKind::Plain }, plan.data)?;
        self.scans.insert(identity, scan.clone());
        Ok(scan)
    }
}

impl TreeNodeRewriter for Extractor {
    type Node = LogicalPlan;

    fn f_down(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        let Some(identity) = self.identify(&node).filter(|identity| self.is_shared(*identity)) else {
            return self.within_view(node, Self::rewrite_query);
        };
        let scan = renamed(self.shared_scan(identity, &node)?, node.schema())?;
        Ok(Transformed::yes(match node {
            LogicalPlan::Subquery(inner) => LogicalPlan::Subquery(Subquery { subquery: Arc::new(scan), ..inner }),
            _ => scan,
        }))
    }

    fn f_up(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        match self.ordered_column(&node).filter(|_| !reads_outer_recursion(&node)) {
            Some(id) => row_ids::stabilize(self, node, id),
            None => Ok(Transformed::no(node)),
        }
    }
}

/// In Spark and PostgreSQL, each use of such a view draws values of its own.
fn is_random(view: &LogicalPlan) -> bool {
    calls(view, &["random", "randstr", "shuffle", "uuid"])
        || plan_contains(view, &mut |node| scanned::<PlannedView>(node).is_some_and(|view| is_random(&view.plan)))
}

fn calls(plan: &LogicalPlan, functions: &[&str]) -> bool {
    let mut is_call = |part: &Expr| match part {
        Expr::ScalarFunction(call) => {
            functions.contains(&call.name().trim_start_matches("spark_")) || functions.contains(&call.name())
        }
        _ => false,
    };
    plan_contains(plan, &mut |node| node_contains(node, &mut is_call))
}

fn is_correlated(plan: &LogicalPlan) -> bool {
    plan_contains(plan, &mut |node| node.contains_outer_reference())
}

/// The equality of plans leaves out what their scans read.
fn sources(plan: &LogicalPlan) -> Vec<*const ()> {
    let mut sources = Vec::new();
    plan_contains(plan, &mut |node| {
        if let LogicalPlan::TableScan(scan) = node {
            sources.push(Arc::as_ptr(&scan.source).cast());
        }
        false
    });
    sources
}

/// Such a plan has other rows in each level, and is extracted when that is planned.
fn reads_outer_recursion(plan: &LogicalPlan) -> bool {
    let mut own: Vec<String> = Vec::new();
    plan_contains(plan, &mut |node| {
        if let LogicalPlan::RecursiveQuery(query) = node {
            own.push(query.name.clone());
        }
        scanned::<CteWorkTable>(node).is_some_and(|table| !own.iter().any(|name| name == table.name()))
    })
}
