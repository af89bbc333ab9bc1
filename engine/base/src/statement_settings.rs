//! Settings of Spark that hold for one statement, in front of those of its session. Edge: a task-local value.
//!
//! Spark gives each streaming query a session of its own. Here a function of `foreachBatch` shares that of its program, and sends
//! its own settings with each statement.

use std::collections::BTreeMap;

/// The tag of an operation continues with `KEY=VALUE`, or with `KEY` alone to unset it.
const TAG: &str = "lake-setting:";

tokio::task_local! {
    static CURRENT: StatementSettings;
}

/// By key; `None` hides the session's value.
#[derive(Debug, Clone, Default)]
pub struct StatementSettings(BTreeMap<String, Option<String>>);

impl StatementSettings {
    /// Those among the tags of an operation of Spark Connect.
    pub fn from_tags(tags: &[String]) -> Self {
        let settings =
            tags.iter().filter_map(|tag| tag.strip_prefix(TAG)).map(|setting| match setting.split_once('=') {
                Some((key, value)) => (key.to_owned(), Some(value.to_owned())),
                None => (setting.to_owned(), None),
            });
        Self(settings.collect())
    }

    /// Those of the current task.
    pub fn current() -> Self {
        CURRENT.try_with(Clone::clone).unwrap_or_default()
    }

    /// The value of a setting for the current task, whose session has `session_value`.
    pub fn resolve(key: &str, session_value: Option<String>) -> Option<String> {
        CURRENT.try_with(|settings| settings.0.get(key).cloned()).ok().flatten().unwrap_or(session_value)
    }

    /// Runs `work` with them. What moves a statement to another task must take them along.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }
}
