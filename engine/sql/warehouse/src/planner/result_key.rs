//! The key of a query in the result cache: its plan, settings, and the versions that it reads. Pure.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalTableSource, Volatility};
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_delta::DeltaTableProvider;
use lake_engine_tables::catalog::User;
use lake_job::Language;

use super::view::{Planned, PlannedView};
use crate::warehouse::result_cache::{Question, Version};

impl Question {
    /// `None` when the rows may be others the next time.
    pub(crate) fn of(user: &User, language: Language, query: &Planned) -> Option<Self> {
        let Planned { context, plan, has_time } = query;
        // Its answer would take memory, and no later question would be equal to this one.
        if *has_time {
            return None;
        }
        let settings = settings(context);
        let mut question = Self { user: user.clone(), settings, plans: Vec::new(), tables: Vec::new() };
        let is_settled = question.take(language, plan.clone()).ok()?;
        is_settled.then_some(question)
    }

    /// Adds a plan; whether it gives the same rows again.
    fn take(&mut self, language: Language, plan: LogicalPlan) -> Result<bool> {
        let (mut is_settled, mut views) = (true, Vec::new());
        let plan = plan.transform_up_with_subqueries(|node| {
            node.apply_expressions(|expression| {
                expression.apply(|part| {
                    is_settled &= !may_change(part) && !is_model(part);
                    Ok(TreeNodeRecursion::Continue)
                })
            })?;
            let mut scan = match node {
                LogicalPlan::TableScan(scan) => scan,
                other => return Ok(Transformed::no(other)),
            };
            let rows = source_as_provider(&scan.source)?;
            if let Some(table) = rows.downcast_ref::<DeltaTableProvider>().and_then(DeltaTableProvider::table) {
                let (location, id, version) = (table.location().to_string(), table.id().to_owned(), table.version());
                self.tables.push(Version { location, id, version });
            } else if let Some(view) = rows.downcast_ref::<PlannedView>() {
                is_settled &= !view.has_time;
                views.push((view.language, view.plan.clone()));
            } else {
                is_settled = false;
            }
            // The table would keep the list of its files in memory.
            scan.source = Arc::new(LogicalTableSource::new(scan.source.schema()));
            Ok(Transformed::yes(LogicalPlan::TableScan(scan)))
        })?;
        self.plans.push((language, plan.data));
        for (language, plan) in views {
            is_settled = is_settled && self.take(language, plan)?;
        }
        Ok(is_settled)
    }
}

pub(crate) fn settings(context: &SessionContext) -> Vec<(String, Option<String>)> {
    let state = context.state_ref();
    let entries = state.read().config_options().entries();
    entries.into_iter().map(|entry| (entry.key, entry.value)).collect()
}

fn may_change(part: &Expr) -> bool {
    let volatility = match part {
        Expr::ScalarFunction(call) => call.func.signature().volatility,
        Expr::AggregateFunction(call) => call.func.signature().volatility,
        _ => return false,
    };
    volatility != Volatility::Immutable
}

/// Whether these are the bytes of a model that the query asks. They are more than what is kept of a question.
const fn is_model(part: &Expr) -> bool {
    matches!(part, Expr::Literal(ScalarValue::Binary(Some(_)) | ScalarValue::Dictionary(..), _))
}

/// Covers the columns of each table that is read, and not its version. It costs far less than finding the types of its columns.
pub(crate) fn fingerprint(planned: &Planned) -> u64 {
    let mut hasher = DefaultHasher::new();
    planned.plan.hash(&mut hasher);
    hasher.finish()
}
