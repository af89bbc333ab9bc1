//! The rows of one query in parts, for clients that read several at once. Edge.
//!
//! Each part has the rows of some files, so that every process over the warehouse can answer it, and a repeat gives the same rows.
//! Only queries have parts that take the rows of one table one by one: an order, a limit or a sum is of all rows together.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};
use datafusion::catalog::TableProvider;
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::datasource::{provider_as_source, source_as_provider};
use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{DeltaTableProvider, LiveFile, Snapshot, Wanted, as_it_was};
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_proto::ErrorClass;

use super::Session;
use crate::Prepared;
use crate::planner::names::Names;
use crate::planner::view::{Planned, plan};
use crate::statement::bound::BoundStatement;
use crate::statement::query::Query;

/// Each part is a query, which takes a moment to be planned.
const LEAST_BYTES: u64 = 32 << 20;
const MOST_PARTS: u32 = 8;

/// One of the parts of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Part {
    /// The version of the table, which all parts read.
    pub version: i64,
    /// Which part it is, from 0 on.
    pub number: u32,
    /// How many there are.
    pub count: u32,
}

impl Session {
    /// The parts that together have all rows of a query, for [`Prepared::part`]. None where they are to be read as a whole.
    ///
    /// # Errors
    /// As [`Session::run`].
    pub async fn parts(&self, prepared: &Prepared, parameters: Vec<ScalarValue>) -> Result<Vec<Part>> {
        let query = prepared.statement.query().filter(|_| matches!(*prepared.statement, BoundStatement::Query(_)));
        // What is wrong with the parameters is for the one who reads the rows. A limit is for all of them together.
        let may_have_parts = parameters.len() == prepared.parameters.len() && self.warehouse.most_rows().is_none();
        let Some(query) = query.filter(|_| may_have_parts) else { return Ok(Vec::new()) };
        let now = Utc::now();
        let Planned { context, plan, .. } = Box::pin(self.planned_at(now, query, &parameters)).await?;
        let Some(table) = only_table(&plan)? else { return Ok(Vec::new()) };
        let files = table.live_files().await?;
        if files.iter().map(|file| file.size).sum::<u64>() < LEAST_BYTES {
            return Ok(Vec::new());
        }
        // Without the files and columns that the query leaves out.
        let bytes = estimated_scan_bytes(&Box::pin(physical_plan(&context, &plan)).await?);
        let count = count(files.len(), bytes);
        if count < 2 {
            return Ok(Vec::new());
        }
        // Each part is planned by itself, and would have another `now()`.
        let later = Box::pin(self.planned_at(now + TimeDelta::hours(25), query, &parameters)).await?;
        if later.plan != plan {
            return Ok(Vec::new());
        }
        Ok((0..count).map(|number| Part { version: table.version(), number, count }).collect())
    }

    async fn planned_at(&self, moment: DateTime<Utc>, query: &Query, parameters: &[ScalarValue]) -> Result<Planned> {
        let (sight, caller) = (self.sight().await?, self.caller());
        let names = Names::new(self.warehouse.clone(), sight, caller, self.own(), moment);
        let context = self.query_context();
        let mut planned = Box::pin(plan(context, &names, query)).await?;
        if !parameters.is_empty() {
            planned.plan = planned.plan.with_param_values(parameters.to_vec())?;
        }
        Ok(planned)
    }
}

/// The query over the rows of one part.
///
/// # Errors
/// `conflict` (code `columns-changed`) when the query has no parts any more, or the table other columns than at the version of
/// the part; `not-found` when that version is gone.
pub(crate) async fn only(planned: &Planned, part: Part) -> Result<Planned> {
    let changed = || {
        let message = "the table has changed since the query was divided into parts: ask for them again";
        EngineError::new(ErrorClass::Conflict, ErrorCode::ColumnsChanged, message)
    };
    let newest = only_table(&planned.plan)?.ok_or_else(changed)?;
    let table = Box::pin(as_it_was(&newest, Wanted::Version(part.version))).await?;
    if table.scan_schema() != newest.scan_schema() {
        return Err(changed());
    }
    let files = share(&table.live_files().await?, part);
    let rows: Arc<dyn TableProvider> = Arc::new(DeltaTableProvider::over(table, files));
    let replaced = planned.plan.clone().transform_up(|node| match node {
        LogicalPlan::TableScan(mut scan) => {
            scan.source = provider_as_source(rows.clone());
            Ok(Transformed::yes(LogicalPlan::TableScan(scan)))
        }
        other => Ok(Transformed::no(other)),
    })?;
    Ok(Planned { context: planned.context.clone(), plan: replaced.data, has_time: planned.has_time })
}

/// The table whose rows a query takes one by one; `None` for other queries.
fn only_table(plan: &LogicalPlan) -> Result<Option<Snapshot>> {
    let (mut is_by_row, mut tables) = (true, Vec::new());
    plan.apply_with_subqueries(|node| {
        match node {
            LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) => {}
            LogicalPlan::TableScan(scan) if scan.fetch.is_none() => {
                let rows = source_as_provider(&scan.source)?;
                tables.push(rows.downcast_ref::<DeltaTableProvider>().and_then(DeltaTableProvider::table).cloned());
            }
            _ => is_by_row = false,
        }
        Ok(if is_by_row { TreeNodeRecursion::Continue } else { TreeNodeRecursion::Stop })
    })?;
    Ok(match tables.as_slice() {
        [table] if is_by_row => table.clone(),
        _ => None,
    })
}

/// How many parts an answer has that reads so much of so many files.
fn count(files: usize, bytes: u64) -> u32 {
    let at_most = |count: u64| u32::try_from(count).unwrap_or(MOST_PARTS).min(MOST_PARTS);
    at_most(files as u64).min(at_most(bytes / LEAST_BYTES))
}

/// The files of a part, which has about as many bytes as the others.
fn share(files: &[LiveFile], part: Part) -> Vec<LiveFile> {
    let mut files: Vec<&LiveFile> = files.iter().collect();
    files.sort_by(|one, other| (other.size, &one.path).cmp(&(one.size, &other.path)));
    let dealt = files.into_iter().zip((0..part.count).cycle());
    dealt.filter(|(_, number)| *number == part.number).map(|(file, _)| file.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_answers_have_one_part_and_large_ones_no_more_than_files() {
        for (files, bytes, expected) in [
            (9, 2 * LEAST_BYTES - 1, 1),
            (9, 3 * LEAST_BYTES, 3),
            (2, 3 * LEAST_BYTES, 2),
            (1_000, u64::MAX, MOST_PARTS),
        ] {
            assert_eq!(count(files, bytes), expected, "{files} {bytes}");
        }
    }

    #[test]
    fn each_file_is_in_one_part_and_large_ones_are_apart() {
        let file = |(path, size): (&str, u64)| LiveFile { path: path.to_owned(), size, ..LiveFile::default() };
        let files = [("a", 5), ("b", 90), ("c", 80), ("d", 5), ("e", 10)].map(file);
        let paths = |number| -> Vec<String> {
            share(&files, Part { version: 1, number, count: 2 }).into_iter().map(|file| file.path).collect()
        };
        assert_eq!([paths(0), paths(1)], [vec!["b", "e", "d"], vec!["c", "a"]]);
        assert!(paths(2).is_empty());
    }
}
