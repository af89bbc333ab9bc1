//! The query that has made the rows of a table whose step reads only what is new. Edge.
//!
//! Only rows whose input has changed are made anew, so all others would keep the values of an earlier query. Each commit
//! remembers a number for its query, beside the position of the input: `RESTORE` takes both back with the rows.

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_job::{OnChange, Pipeline, Read, Source, Start, Table, TableInput, WriteMode};
use lake_job_sql::tokens;

use super::{digest, transaction};

/// Hexadecimal digits of a digest that fit into the version of a transaction, which is not negative.
const DIGITS: usize = 15;
/// A shorter value of a parameter is too often a part of something else in the query.
const MIN_PARAMETER_LENGTH: usize = 4;

/// The transaction by which a commit remembers the query; `None` for a table that is not refreshed from changes. A table that
/// remembers none yet is taken to be made by this one.
///
/// # Errors
/// `invalid-job` (code `refresh-changed`) when another query has made the rows of `target`, and they stay; the store's class.
pub(crate) async fn same_query(
    pipeline: &Pipeline,
    table: &Table,
    target: Option<&Snapshot>,
) -> Result<Option<(String, i64)>> {
    let Some((id, number)) = of_query(pipeline, table) else { return Ok(None) };
    let known = match target.filter(|_| table.streams.start != Start::Anew) {
        Some(target) => target.txn_version(&id).await?,
        None => None,
    };
    if known.is_some_and(|known| known != number) {
        let name = &table.name;
        let message = format!(
            "the rows of table {name} were made by another query, and refresh = \"incremental\" would keep their values: run \
             the job once with --full-refresh --only {name}"
        );
        return Err(EngineError::invalid("refresh-changed", message));
    }
    Ok(Some((id, number)))
}

/// For the other steps that read only what is new: the transaction that remembers the query, and a warning when another one has
/// made the rows of `target`. Each commit repeats it, so that it is found without reading older ones.
///
/// # Errors
/// The store's class.
pub(crate) async fn changed_query(
    pipeline: &Pipeline,
    table: &Table,
    target: Option<&Snapshot>,
) -> Result<(Option<(String, i64)>, Option<String>)> {
    let TableInput::Sql { text, .. } = &table.input else { return Ok((None, None)) };
    if table.streams.reads.is_empty() || of_query(pipeline, table).is_some() {
        return Ok((None, None));
    }
    // The day of a run is no change of its query.
    let values = pipeline.params.values().filter(|value| value.len() >= MIN_PARAMETER_LENGTH);
    let template = values.fold(text.clone(), |text, value| text.replace(value.as_str(), "_"));
    let number = tokens(pipeline.language(), &template).and_then(|words| query_number(pipeline, words));
    let Some(number) = number else { return Ok((None, None)) };
    let id = format!("{}/query", transaction(pipeline, table, 0).0);
    let known = match target {
        Some(target) => target.txn_version(&id).await?,
        None => None,
    };
    let name = &table.name;
    let keeps_rows = table.streams.start != Start::Anew && table.mode != WriteMode::Overwrite;
    let warning = (known.is_some_and(|known| known != number) && keeps_rows).then(|| {
        format!("the query has changed, and rows that are in the table keep their values: --full-refresh --only {name} makes them anew")
    });
    Ok((Some((id, number)), warning))
}

fn of_query(pipeline: &Pipeline, table: &Table) -> Option<(String, i64)> {
    let TableInput::Sql { text, .. } = &table.input else { return None };
    let stream = table.streams.reads.first()?;
    // The key is not in the pipeline. Only with it are changes of a table applied that the query names without `stream(…)`.
    let is_followed =
        |source: &Source| source.input.has_changes() && table.reads.contains(&Read::Source(source.name.clone()));
    if table.streams.on_change != OnChange::Apply || pipeline.sources.iter().any(is_followed) {
        return None;
    }
    let words = tokens(pipeline.language(), text)?;
    if words.windows(2).any(|pair| matches!(pair, [name, open] if name.eq_ignore_ascii_case("stream") && open == "(")) {
        return None;
    }
    let number = query_number(pipeline, words)?;
    let (step, _) = transaction(pipeline, table, 0);
    Some((format!("{step}/from/{}/query", stream.name), number))
}

fn query_number(pipeline: &Pipeline, mut words: Vec<String>) -> Option<i64> {
    words.extend(super::mode_marker(pipeline).map(str::to_owned));
    i64::from_str_radix(digest(words.iter().map(String::as_str)).get(..DIGITS)?, 16).ok()
}
