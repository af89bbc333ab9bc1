//! Queries over changes: finds out what `retract` and the readers of logs have to know about them. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::Result;
use lake_engine_base::new_rows::plain_name;
use lake_engine_delta::Snapshot;
use lake_engine_session::session::local_config;
use lake_job::{OnChange, SourceInput, Table, TableInput};

use crate::inputs::retract::{self, Identity, Strategy};
use crate::inputs::{self, ChangeUsage, Needed, Pinned, Planned, register};
use crate::run::Run;

/// How the step uses the changes of databases. Its query is planned for that once, for all rounds.
///
/// # Errors
/// Those of planning.
pub(crate) async fn usage(run: &Run, table: &Table, target: Option<&Snapshot>) -> Result<Arc<ChangeUsage>> {
    let known = run.usages.by_table.lock().get(&table.name).cloned();
    if let Some(known) = known {
        return Ok(known);
    }
    if target.is_none() || !is_query_over_changes(table) || inputs::followed_source(&run.pipeline, table).is_none() {
        return Ok(Arc::default());
    }
    let planned = Planned::new();
    let planning = run.planning(&planned);
    let session = planning.session(local_config(1))?;
    let inputs = Box::pin(register(planning, table, &session, target, Needed::Columns)).await?;
    let frame = super::frame(table, &session, run.identity.moment, "").await?;
    let branches = retract::branches(frame.logical_plan(), &inputs.streams)?;
    // A query that cannot be optimized yet, such as one that asks a model, counts as using all columns.
    let unused = frame.into_optimized_plan().map_or_else(|_| Ok(BTreeMap::new()), |plan| unused_columns(&plan))?;
    let usage = Arc::new(ChangeUsage { branches, unused, must_copy: false });
    run.usages.by_table.lock().insert(table.name.clone(), usage.clone());
    Ok(usage)
}

/// The step's query with the deletes that it lacks, and warnings about those that cannot be found.
///
/// # Errors
/// Those of planning, and of reading the keys of a topic's records.
pub(crate) async fn with_deletes(
    run: &Run,
    table: &Table,
    frame: DataFrame,
    inputs: &Pinned,
    target: Option<&Snapshot>,
    session: &SessionContext,
) -> Result<(DataFrame, Vec<String>)> {
    let (mut incomplete, mut warnings) = (Vec::new(), Vec::new());
    if !is_query_over_changes(table) {
        return Ok((frame, warnings));
    }
    let target = target.filter(|_| !table.full_refresh);
    for branch in retract::branches(frame.logical_plan(), &inputs.streams)? {
        let identity = match inputs.identities.get(&branch.source) {
            Some(identity) => Some(identity.clone()),
            None => Box::pin(topic_identity(run, &branch.source)).await?,
        };
        // A copy has nothing but inserts.
        let Some(identity) = identity else { continue };
        match Box::pin(inputs::strategy(&run.pipeline, table, target, &branch, &identity)).await? {
            Strategy::Complete => {}
            Strategy::Unknown if inputs.recopied.is_some() => {}
            Strategy::Unknown => warnings.push(format!(
                "source {}: an update or delete that comes without its whole old row cannot be traced through this query, so \
                 that the table may keep a row that is gone: use REPLICA IDENTITY FULL, or the primary key as 'keys'",
                branch.source
            )),
            strategy @ (Strategy::ByKeys | Strategy::Lookup(_)) => incomplete.push((branch, identity, strategy)),
        }
    }
    Ok((retract::with_retractions(table, frame, &incomplete, target, session)?, warnings))
}

/// A note when the query computes its keys, so that the database cannot be asked whether they are unique.
pub(super) fn computed_keys(run: &Run, table: &Table) -> Option<String> {
    let keys = &table.mode.keyed()?.keys;
    let usage = run.usages.by_table.lock().get(&table.name).cloned()?;
    let branch = usage.branches.iter().find(|branch| branch.source_keys(keys, |_| true).is_none())?;
    Some(format!(
        "computed keys ({}) are not checked for uniqueness: rows of {} that share them replace and delete each other",
        keys.join(", "),
        branch.source
    ))
}

fn is_query_over_changes(table: &Table) -> bool {
    table.streams.on_change == OnChange::Apply && matches!(table.input, TableInput::Sql { .. })
}

/// `None` for a source that is no topic. Records do not say whether an old row is whole: Debezium makes up values for it.
async fn topic_identity(run: &Run, name: &str) -> Result<Option<Identity>> {
    let Some(source) = run.pipeline.sources.iter().find(|source| source.name.eq_ignore_ascii_case(name)) else {
        return Ok(None);
    };
    let SourceInput::Kafka(topic) = &source.input else { return Ok(None) };
    let mut columns = run.usages.record_keys.lock().get(name).cloned();
    if columns.is_none() {
        let opened = Box::pin(lake_engine_kafka::open(topic, &source.name, &run.stores)).await?;
        columns = Box::pin(opened.key_columns()).await?;
        run.usages.record_keys.lock().extend(columns.clone().map(|columns| (name.to_owned(), columns)));
    }
    // Debezium adds such a column where it routes several tables into one topic.
    let columns = columns.into_iter().flatten().filter(|column| !column.starts_with("__dbz__")).collect();
    Ok(Some(Identity { columns, is_full: false }))
}

/// For each input, the columns that no scan of an optimized plan reads.
fn unused_columns(plan: &LogicalPlan) -> Result<BTreeMap<String, BTreeSet<String>>> {
    let mut unused: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            let all: BTreeSet<String> =
                scan.source.schema().fields().iter().map(|field| field.name().clone()).collect();
            let columns = unused.entry(plain_name(&scan.table_name).to_lowercase()).or_insert(all);
            columns.retain(|name| !scan.projected_schema.has_column_with_unqualified_name(name));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(unused)
}
