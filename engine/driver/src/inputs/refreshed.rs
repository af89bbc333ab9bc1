//! The query that has made the rows of a table with `refresh = "incremental"`. Edge.
//!
//! Only rows whose input has changed are made anew, so all others would keep the values of an earlier query. Each commit
//! remembers a number for its query, beside the position of the input: `RESTORE` takes both back with the rows.

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::Snapshot;
use lake_job::{OnChange, Pipeline, Read, Source, Start, Table, TableInput, tokens};

use super::digest;
use crate::run::transaction;

/// Hexadecimal digits of a digest that fit into the version of a transaction, which is not negative.
const DIGITS: usize = 15;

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

fn of_query(pipeline: &Pipeline, table: &Table) -> Option<(String, i64)> {
    let TableInput::Sql { text, .. } = &table.input else { return None };
    let stream = table.streams.reads.first()?;
    // The key is not in the pipeline. Only with it are changes of a table applied that the query names without `stream(…)`.
    let is_followed =
        |source: &Source| source.input.has_changes() && table.reads.contains(&Read::Source(source.name.clone()));
    if table.streams.on_change != OnChange::Apply || pipeline.sources.iter().any(is_followed) {
        return None;
    }
    let mut words = tokens(pipeline.language(), text)?;
    if words.windows(2).any(|pair| matches!(pair, [name, open] if name.eq_ignore_ascii_case("stream") && open == "(")) {
        return None;
    }
    words.extend(crate::made_from::mode_marker(pipeline).map(str::to_owned));
    let digits = digest(words.iter().map(String::as_str));
    let number = i64::from_str_radix(digits.get(..DIGITS)?, 16).ok()?;
    let (step, _) = transaction(pipeline, table, 0);
    Some((format!("{step}/from/{}/query", stream.name), number))
}
