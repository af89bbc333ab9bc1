//! What the run of a program asks of each of its commits. Pure.

use delta_kernel::actions::Metadata;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use serde_json::json;
use url::Url;

use crate::log::entry::Draft;
use crate::schema::protocol::{COMMIT_TIMESTAMPS, TRACKS_ROWS};

/// The key in `commitInfo`. `userMetadata` is the program's own.
const RUN_LABEL: &str = "lakeProgram";
/// Their entries are numbered or timed when they are written, so a branch cannot publish them.
const POSITIONED: [&str; 2] = [TRACKS_ROWS, COMMIT_TIMESTAMPS];

/// Names the run in an entry, if these are the stores of one.
///
/// # Errors
/// As [`check_publishable`], for the properties that the entry sets.
pub(crate) fn label(stores: &Stores, location: &Url, draft: &mut Draft) -> Result<()> {
    let configuration = draft.metadata.as_ref().map(Metadata::configuration);
    check_publishable(stores, location, |key| configuration?.get(key).map(String::as_str))?;
    draft.info.info.extend(stores.run().map(|run| (RUN_LABEL.to_owned(), json!(run))));
    Ok(())
}

/// Refuses the first write of a run to a table that it could not publish at its end.
///
/// # Errors
/// `invalid-job` (code `branch-refused`).
pub(crate) fn check_publishable<'a>(
    stores: &Stores,
    location: &Url,
    property: impl Fn(&str) -> Option<&'a str>,
) -> Result<()> {
    let is_staged = stores.branch().is_some_and(|branch| branch.record().run.is_some());
    let is_on = |key: &&str| is_staged && property(key).is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let Some(key) = POSITIONED.into_iter().find(is_on) else { return Ok(()) };
    let message = format!(
        "table '{location}' has {key}, so it cannot be published with the run: unset that, or publish each write"
    );
    Err(EngineError::invalid("branch-refused", message))
}

/// Refuses a commit that `enables` such a property and may get another version when it is published.
///
/// # Errors
/// `invalid-job` (code `delta-property`).
pub(crate) fn check_enabled_directly(stores: &Stores, enables: impl Fn(&str) -> bool) -> Result<()> {
    let is_deferred = stores.staged().is_some() || stores.branch().is_some();
    let Some(key) = POSITIONED.into_iter().find(|key| is_deferred && enables(key)) else { return Ok(()) };
    let message =
        format!("'{key}' cannot be switched on in a transaction or on a branch: set it in a statement of its own");
    Err(EngineError::invalid("delta-property", message))
}
