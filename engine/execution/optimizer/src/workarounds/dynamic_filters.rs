//! Keeps conditions, and the filters that joins and sorts fill in while they run, from reaching a wrong column. Pure.
//!
//! DataFusion hands both down to a scan by the names of their columns. Of two columns with one name, as `a.id` and
//! `b.id` behind a join, it takes the first. The scan of the wrong table would then leave out rows.
//!
//! It also hands them through a projection of a volatile value, which is then computed twice: the condition would test another
//! `random()` than its row shows.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::common::JoinType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::filter_pushdown::FilterPushdown;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use lake_engine_base::ml_vector::FUNCTION_PREFIX;

use super::merged_filters::OriginalFilters;

type Rule = Arc<dyn PhysicalOptimizerRule + Send + Sync>;

/// The plan with such filters in its scans, in its largest parts in which none could reach a wrong or a volatile column.
///
/// # Errors
/// Those of DataFusion's rule.
pub fn pushed_down(plan: Arc<dyn ExecutionPlan>, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
    in_safe_parts(plan, has_ambiguous_key, &FilterPushdown::new_post_optimization(), config)
}

/// The rules, with ours in the places of the two that hand filters down.
pub fn guarded(mut rules: Vec<Rule>) -> Vec<Rule> {
    let unguarded = FilterPushdown::new_post_optimization();
    if let Some(rule) = rules.iter_mut().rfind(|rule| rule.name() == unguarded.name()) {
        *rule = Arc::new(DynamicFilters);
    }
    let unguarded = FilterPushdown::new();
    if let Some(rule) = rules.iter_mut().find(|rule| rule.name() == unguarded.name()) {
        *rule = Arc::new(Conditions);
    }
    rules
}

/// Hands conditions down in the largest parts of a plan in which none could reach a wrong or a volatile column.
#[derive(Debug)]
struct Conditions;

impl PhysicalOptimizerRule for Conditions {
    fn name(&self) -> &'static str {
        "conditions"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        let filters = OriginalFilters::new(&plan)?;
        filters.separate(in_safe_parts(plan, has_ambiguous_condition, &FilterPushdown::new(), config)?)
    }
}

#[derive(Debug)]
struct DynamicFilters;

impl PhysicalOptimizerRule for DynamicFilters {
    fn name(&self) -> &'static str {
        "dynamic_filters"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        pushed_down(plan, config)
    }
}

fn in_safe_parts(
    plan: Arc<dyn ExecutionPlan>,
    is_unsafe: fn(&Arc<dyn ExecutionPlan>) -> bool,
    rule: &FilterPushdown,
    config: &ConfigOptions,
) -> Result<Arc<dyn ExecutionPlan>> {
    let changed = plan.transform_down(|part| {
        if part.exists(|node| Ok(is_unsafe(node)))? {
            return Ok(Transformed::no(part));
        }
        Ok(Transformed::new(rule.optimize(part, config)?, true, TreeNodeRecursion::Jump))
    });
    changed.data()
}

fn has_ambiguous_condition(node: &Arc<dyn ExecutionPlan>) -> bool {
    let filter = node.downcast_ref::<FilterExec>();
    filter.is_some_and(|filter| is_ambiguous(filter.input(), names(std::iter::once(filter.predicate()))))
}

fn has_ambiguous_key(node: &Arc<dyn ExecutionPlan>) -> bool {
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        return is_ambiguous(join.right(), names(join.on().iter().map(|(_, key)| key)));
    }
    let sort = node.downcast_ref::<SortExec>().filter(|_| node.fetch().is_some());
    sort.is_some_and(|sort| is_ambiguous(sort.input(), names(sort.expr().iter().map(|key| &key.expr))))
}

/// Whether the node computes one of these columns in a way that a condition must not repeat.
///
/// Further down, a model of `pyspark.ml` would also get the rows that `dropna()` has left out, and fail at them.
fn is_computed_once(node: &Arc<dyn ExecutionPlan>, wanted: &BTreeSet<String>) -> bool {
    let Some(projection) = node.downcast_ref::<ProjectionExec>() else { return false };
    let is_call = |part: &PhysicalExprRef| {
        part.is_volatile_node()
            || part.downcast_ref::<ScalarFunctionExpr>().is_some_and(|call| call.name().starts_with(FUNCTION_PREFIX))
    };
    let mut sources = projection.expr().iter().filter(|column| wanted.contains(&column.alias));
    sources.any(|column| column.expr.exists(|part| Ok(is_call(part))).unwrap_or(true))
}

/// Whether one of these names stands for two columns or for one that is computed once, in the node or on the way down from it.
fn is_ambiguous(node: &Arc<dyn ExecutionPlan>, mut wanted: BTreeSet<String>) -> bool {
    let schema = node.schema();
    let count = |name: &str| schema.fields().iter().filter(|field| field.name().as_str() == name).count();
    if wanted.iter().any(|name| count(name) > 1) || is_computed_once(node, &wanted) {
        return true;
    }
    wanted.retain(|name| count(name) == 1);
    let join = node.downcast_ref::<HashJoinExec>();
    if join.is_some_and(|join| wanted.iter().any(|name| is_taken_for_partner(join, name))) {
        return true;
    }
    if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        let chosen = projection.expr().iter().filter(|column| wanted.contains(&column.alias));
        return is_ambiguous(projection.input(), names(chosen.map(|column| &column.expr)));
    }
    !wanted.is_empty() && node.children().into_iter().any(|input| is_ambiguous(input, wanted.clone()))
}

/// A semi join hands a filter of its key to both sides. The column of that name on the other side may not be the key's partner.
fn is_taken_for_partner(join: &HashJoinExec, name: &str) -> bool {
    let is_named = |key: &PhysicalExprRef| key.downcast_ref::<Column>().is_some_and(|column| column.name() == name);
    matches!(join.join_type(), JoinType::LeftSemi | JoinType::RightSemi)
        && [join.left(), join.right()].iter().all(|side| side.schema().index_of(name).is_ok())
        && join.on().iter().any(|(left, right)| is_named(left) != is_named(right))
}

fn names<'a>(keys: impl Iterator<Item = &'a PhysicalExprRef>) -> BTreeSet<String> {
    keys.flat_map(collect_columns).map(|column| column.name().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use datafusion::physical_optimizer::optimizer::PhysicalOptimizer;
    use datafusion::prelude::SessionContext;

    use super::*;

    #[tokio::test]
    async fn a_key_is_ambiguous_when_another_column_has_its_name() {
        let session = SessionContext::new();
        for table in ["a", "b"] {
            let rows = format!("CREATE TABLE {table} AS SELECT value % 5 AS id, value % 3 AS k FROM range(9)");
            session.sql(&rows).await.unwrap().collect().await.unwrap();
        }
        for (sql, expected) in [
            ("SELECT a.id, b.id FROM a JOIN b ON a.k = b.k", false),
            ("SELECT a.id, b.id FROM a JOIN b ON a.k = b.k ORDER BY b.id LIMIT 1", true),
            ("SELECT a.k FROM a LEFT SEMI JOIN b ON a.k = b.k AND a.id < b.id ORDER BY a.k LIMIT 1", false),
            ("SELECT a.k FROM a LEFT SEMI JOIN b ON a.k = b.id AND a.id < b.k ORDER BY a.k LIMIT 1", true),
        ] {
            let plan = session.sql(sql).await.unwrap().create_physical_plan().await.unwrap();
            assert_eq!(plan.exists(|node| Ok(has_ambiguous_key(node))).unwrap(), expected, "{sql}");
        }
    }

    #[test]
    fn the_rule_of_datafusion_is_replaced() {
        assert!(guarded(PhysicalOptimizer::new().rules).iter().any(|rule| rule.name() == "dynamic_filters"));
    }
}
