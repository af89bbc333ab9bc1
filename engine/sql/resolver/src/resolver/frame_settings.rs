//! The steps of a data frame that were made before the time zone or the ANSI mode was changed. Pure.

use datafusion::common::tree_node::{TreeNode as _, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan};
use lake_engine_base::dialect::EvalMode;
use lake_syntax::{FrameSettings, Plan, PlanId};

use super::state::{Dialect, Resolver};
use crate::spark::{bind_time_zone, with_checked_sums};

impl Resolver<'_> {
    /// Takes on the settings of a node that has some, and returns those that held above it.
    pub(super) fn enter_settings(&mut self, at: PlanId) -> Option<Dialect> {
        let Plan::Frame { settings: Some(FrameSettings { time_zone, is_ansi }), .. } = &self.tree[at] else {
            return None;
        };
        let (time_zone, mode) = (time_zone.as_str().into(), EvalMode::from_ansi(*is_ansi));
        let own = Dialect { time_zone, mode, ..self.dialect.clone() };
        Some(std::mem::replace(&mut self.dialect, own))
    }

    /// Goes back to the settings `above`. The plan keeps those of its steps, which later rules would take from the session.
    pub(super) fn leave_settings(&mut self, mut plan: LogicalPlan, above: Dialect) -> Result<LogicalPlan> {
        let own = std::mem::replace(&mut self.dialect, above);
        if own.time_zone != self.dialect.time_zone {
            self.note_group_keys(&plan)?;
            plan = bind_time_zone(plan, &own.time_zone, self.session)?;
        }
        if (own.mode, self.dialect.mode) == (EvalMode::Ansi, EvalMode::Legacy) {
            plan = with_checked_sums(plan)?;
        }
        Ok(plan)
    }

    /// A later filter or sort may write the expression of a key again.
    fn note_group_keys(&mut self, plan: &LogicalPlan) -> Result<()> {
        plan.apply(|node| {
            let LogicalPlan::Aggregate(aggregate) = node else { return Ok(TreeNodeRecursion::Continue) };
            for key in &aggregate.group_expr {
                if let Expr::Alias(alias) = key {
                    self.provenance.unzoned_keys.entry(alias.name.clone()).or_insert_with(|| key.clone().unalias());
                }
            }
            Ok(TreeNodeRecursion::Jump)
        })?;
        Ok(())
    }

    /// A plan that is run while its step is resolved.
    pub(super) fn in_step_zone(&self, plan: LogicalPlan) -> Result<LogicalPlan> {
        let session_zone = self.session.config_options().execution.time_zone.as_deref();
        if session_zone.is_none_or(|zone| zone == &*self.dialect.time_zone) {
            return Ok(plan);
        }
        bind_time_zone(plan, &self.dialect.time_zone, self.session)
    }
}
