//! Widens columns whose type was guessed from files, when later files do not fit it: `10.5` after `10`. Edge.
//!
//! Delta Lake cannot read the older files as the new type, so they are written again. That is a commit of its own, which says that
//! no row has changed: readers of new rows would stop at one that also has the rows of the step.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Schema};
use datafusion::logical_expr::{Expr, cast, ident, lit};
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::malformed::Malformed;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::schema::columns::Mapping;
use lake_engine_delta::{Change, CommitRequest, DeltaTableProvider, Shape, Snapshot, WriteSpec, Written, commit_while};
use lake_engine_session::planning::physical_plan;
use lake_engine_tables::maintain::next_transaction;
use lake_engine_tables::write::{Rows, Uncommitted, Writer};
use lake_job::{Evolution, Pipeline, Read, SourceInput, Table};
use lake_proto::ErrorClass;
use lake_proto::v1::StageProgress;

use crate::step::commit::Step;

/// Doubles have all whole numbers up to this one.
const MAX_EXACT: i64 = 1 << f64::MANTISSA_DIGITS;

/// The table with the types that it needs for the columns of the `query`; `None` when it has them, or may not get them.
///
/// # Errors
/// As [`Snapshot::reshaped`].
pub(super) fn planned(
    pipeline: &Pipeline,
    table: &Table,
    target: &Snapshot,
    query: &Schema,
) -> Result<Option<Snapshot>> {
    // Readers that are behind could follow neither a column with another id, nor a feed with two types.
    let is_possible = target.columns().mapping == Mapping::None && !target.has_change_feed() && !target.tracks_rows();
    let is_free = table.evolve == Evolution::AddColumns && table.contract.is_empty() && table.quarantine.is_none();
    if !is_free || table.streams.reads.is_empty() || !is_possible {
        return Ok(None);
    }
    let keys = table.mode.keyed().into_iter().flat_map(|keyed| keyed.keys.iter().chain(&keyed.sequence_by));
    let fixed: Vec<&String> = keys.chain(target.partition_columns()).chain(&table.omit).collect();
    let widen = |field: &FieldRef| {
        let is_it = |name: &String| name.eq_ignore_ascii_case(field.name());
        let is_wider = *field.data_type() == DataType::Int64
            && query.fields().iter().any(|given| is_it(given.name()) && *given.data_type() == DataType::Float64)
            && !fixed.iter().copied().any(is_it);
        if is_wider { Arc::new(field.as_ref().clone().with_data_type(DataType::Float64)) } else { field.clone() }
    };
    let schema = Arc::new(Schema::new(target.schema().fields().iter().map(widen).collect::<Vec<_>>()));
    if schema.fields() == target.schema().fields() || !has_guessed_types(pipeline, table) {
        return Ok(None);
    }
    let shape = Shape { schema, partition_by: target.partition_columns().to_vec(), properties: Vec::new() };
    target.reshaped(&shape).map(Some)
}

/// Writes the table again if it is [`planned`] with other types.
///
/// # Errors
/// `conflict` once that is done, so that the step is repeated on the new version; `invalid-job` (code `write-types`) when a stored
/// number would be rounded; those of writing.
pub(super) async fn apply(
    step: &Step<'_>,
    target: Option<&Snapshot>,
    query: &Schema,
    session: &SessionContext,
) -> Result<()> {
    let (run, table) = (step.run, step.table);
    let Some(target) = target else { return Ok(()) };
    let Some(wider) = planned(&run.pipeline, table, target, query)? else { return Ok(()) };
    let (progress, written) = (|_: &[StageProgress]| {}, |_: &[Malformed], _: &Written| {});
    let writer = Writer {
        table: table.name.to_string(),
        spec: WriteSpec::new(&wider, table.target_file_size_bytes)?,
        session,
        moment: run.identity.moment,
        run_number: run.identity.run_number,
        runner: &*run.runner,
        progress: &progress,
        written: &written,
    };
    let stored = session.read_table(Arc::new(DeltaTableProvider::new(target.clone())))?;
    let (mut columns, mut names): (Vec<Expr>, Vec<&str>) = (Vec::new(), Vec::new());
    for (old, new) in target.schema().fields().iter().zip(wider.schema().fields()) {
        if old.data_type() == new.data_type() {
            columns.push(ident(old.name()));
            continue;
        }
        Box::pin(refuse_rounding(&writer, stored.clone(), old.name())).await?;
        columns.push(cast(ident(old.name()), DataType::Float64).alias(old.name()));
        names.push(old.name());
    }
    let frame = stored.select(columns)?;
    let plan = physical_plan(session, frame.logical_plan()).await?;
    let files = Box::pin(writer.write(Rows { query: frame.logical_plan(), plan, checks: Vec::new() })).await?;
    let mut rows = Uncommitted::new(files, Change { operation: "CHANGE COLUMN", ..Change::overwrite() });
    rows.mark_rearranged();
    let request = CommitRequest {
        change: rows.change,
        adds: rows.written.adds,
        txn: next_transaction(target).await?,
        states: Vec::new(),
        metrics: BTreeMap::new(),
        user_metadata: None,
    };
    Box::pin(commit_while(&run.stores, &wider, request, &|| run.commits.check())).await?;
    let message =
        format!("table {} was written again, with double in the place of bigint for {}", table.name, names.join(", "));
    run.checks.warn(step.index, message.clone());
    Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message))
}

async fn refuse_rounding(writer: &Writer<'_>, stored: DataFrame, name: &str) -> Result<()> {
    let long = stored.select(vec![ident(name)])?.filter(ident(name).not_between(lit(-MAX_EXACT), lit(MAX_EXACT)))?;
    if writer.rows(&long.limit(0, Some(1))?).await?.iter().all(|batch| batch.num_rows() == 0) {
        return Ok(());
    }
    let message = format!(
        "column '{name}' of the query is double, and the table has numbers there that a double would round: declare its type in \
         the source's 'schema'"
    );
    Err(EngineError::invalid(ErrorCode::WriteTypes, message))
}

/// Whether its rows come from files without a `schema`, also by way of other tables of the job.
fn has_guessed_types(pipeline: &Pipeline, table: &Table) -> bool {
    table.reads.iter().any(|read| match read {
        Read::Source(name) => pipeline.sources.iter().any(|source| {
            source.name == *name && matches!(&source.input, SourceInput::Files(files) if files.schema.is_none())
        }),
        Read::Table(name) => {
            let mut earlier = pipeline.tables.iter().take_while(|other| other.name != table.name);
            earlier.any(|other| other.name == *name && has_guessed_types(pipeline, other))
        }
        Read::External(_) => false,
    })
}
