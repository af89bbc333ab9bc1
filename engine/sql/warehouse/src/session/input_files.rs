//! The files that a query would read, for `df.inputFiles()`. Edge: reads logs of tables.

use std::collections::BTreeSet;

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::expr_rewriter::unnormalize_cols;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use lake_engine_base::Result;
use lake_engine_delta::DeltaTableProvider;
use lake_engine_files::spark::FileTable;

use super::Session;
use crate::planner::view::PlannedView;
use crate::statement::bound::refused;

impl Session {
    /// The URLs of the files that the filters of a query leave. As in Spark, cached rows have none.
    ///
    /// # Errors
    /// As [`Self::relation`]; `invalid-job` for a view on a shared gateway, whose user may have no right to its tables.
    pub async fn input_files(&self, query: lake_syntax::Query) -> Result<BTreeSet<String>> {
        let (mut files, mut views) = (BTreeSet::new(), vec![(self.relation(query).await?, Vec::<Expr>::new())]);
        while let Some((view, filters)) = views.pop() {
            let Some(view) = view.downcast_ref::<PlannedView>() else { continue };
            let plan = filters
                .into_iter()
                .try_fold(LogicalPlanBuilder::from(view.plan.clone()), LogicalPlanBuilder::filter)?;
            let (state, mut scans) = (view.context.state(), Vec::new());
            state.optimize(&plan.build()?)?.apply_with_subqueries(|node| {
                if let LogicalPlan::TableScan(scan) = node {
                    scans.push((source_as_provider(&scan.source)?, unnormalize_cols(scan.filters.clone())));
                }
                Ok(TreeNodeRecursion::Continue)
            })?;
            for (table, filters) in scans {
                if let Some(table) = table.downcast_ref::<DeltaTableProvider>() {
                    files.extend(table.input_files(&state, &filters).await?);
                } else if let Some(table) = table.downcast_ref::<FileTable>() {
                    files.extend(table.input_files(&state, &filters)?);
                } else if table.is::<PlannedView>() && !self.warehouse.policy().has_process_rights {
                    return Err(refused(
                        "a shared gateway does not list the files behind a view: ask for those of a table",
                    ));
                } else {
                    views.push((table, filters));
                }
            }
        }
        Ok(files)
    }
}
