//! Keeps values of rows out of the errors of a step or statement. Pure, but for a task-local value.
//!
//! A message has a value in any form and at any place, so it is replaced as a whole. Only its kind stays
//! (docs/design/access-control.md#redacted-errors).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use datafusion::error::DataFusionError;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::TryStreamExt as _;
use lake_proto::{ErrorClass, ErrorCode};

use crate::EngineError;

/// The setting of a query whose tasks redact their errors.
pub const SETTING: &str = "lake_redact_errors";

const NOTICE: &str = "values are not shown, because they may be sensitive or hidden by a view";

/// Codes of `invalid-job` whose messages may quote rows, and what is said instead.
const ROW_ERRORS: [(ErrorCode, &str); 5] = [
    (ErrorCode::SqlRuntime, "an expression has failed on a row"),
    (ErrorCode::WriteCast, "a value does not fit the type of its column"),
    (ErrorCode::Script, "the script has failed"),
    (ErrorCode::PythonException, "a function in Python has raised an exception"),
    (ErrorCode::SourceQuery, "the query has failed in the database"),
];

/// Codes of `data-quality` whose messages have only names, counts and ages.
const COUNTING_ERRORS: [ErrorCode; 18] = [
    ErrorCode::BadFile,
    ErrorCode::ClockWentBack,
    ErrorCode::ColumnsChanged,
    ErrorCode::CommitLost,
    ErrorCode::Constraint,
    ErrorCode::Contract,
    ErrorCode::EmptySnapshot,
    ErrorCode::Expectation,
    ErrorCode::FileRewritten,
    ErrorCode::HttpIncomplete,
    ErrorCode::ModelQuality,
    ErrorCode::NoChangeFeed,
    ErrorCode::PublishIncomplete,
    ErrorCode::RowsChanged,
    ErrorCode::SourceDrift,
    ErrorCode::SourceTruncated,
    ErrorCode::Stale,
    ErrorCode::TableRestored,
];

/// A phrase of a message, and what is said instead. That has the phrase again, because clients get their exception by it.
const KINDS: [(&str, &str); 7] = [
    ("division by zero", "division by zero"),
    ("cannot cast string", "cannot cast string to another type; try_cast gives NULL for it"),
    ("invalid input syntax", "invalid input syntax"),
    ("can't cast value", "can't cast value to a smaller type; try_cast gives NULL for it"),
    ("to store in a decimal", "a number is too large to store in a decimal"),
    ("overflow", "arithmetic overflow"),
    ("more than one row", "a subquery gives more than one row"),
];

tokio::task_local! {
    static CURRENT: Redaction;
}

/// Whether the errors of one step or statement are redacted. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Redaction(Arc<AtomicBool>);

impl Redaction {
    /// That of the current task; outside of a scope, one that has no effect.
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    /// Runs `work` with this as the current one, and redacts its error.
    ///
    /// # Errors
    /// Those of `work`.
    pub async fn scope<T>(&self, work: impl Future<Output = crate::Result<T>>) -> crate::Result<T> {
        CURRENT.scope(self.clone(), work).await.map_err(|error| if self.is_enabled() { redact(error) } else { error })
    }

    /// From now on errors have no values.
    pub fn enable(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Whether errors have no values.
    pub fn is_enabled(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// The error of a plan that was running, redacted if this is enabled.
    pub fn apply(&self, error: EngineError) -> EngineError {
        if self.is_enabled() { redact_running(error) } else { error }
    }

    /// The same rows, whose error is redacted.
    pub fn stream(&self, rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
        if !self.is_enabled() {
            return rows;
        }
        let schema = rows.schema();
        let rows = rows.map_err(|error| DataFusionError::from(redact_running(error.into())));
        Box::pin(RecordBatchStreamAdapter::new(schema, rows))
    }
}

/// The error without values of rows. Class and code stay, and so does a message about the statement or its environment.
pub fn redact(error: EngineError) -> EngineError {
    let fallback = match (error.class(), error.kind()) {
        (ErrorClass::DataQuality, code) if COUNTING_ERRORS.contains(&code) => None,
        (ErrorClass::DataQuality, ErrorCode::BadRecord | ErrorCode::MalformedRecords) => {
            Some("records of a source do not parse")
        }
        (ErrorClass::DataQuality, ErrorCode::MergeNull) => {
            Some("rows have no value in a column of keys or sequence_by")
        }
        (ErrorClass::DataQuality, _) => Some("rows were refused: 'lake help errors' has the cause of this code"),
        (
            ErrorClass::Internal,
            ErrorCode::Engine | ErrorCode::Ballista | ErrorCode::ShuffleWrite | ErrorCode::TaskPanic,
        ) => Some("the engine has failed"),
        (_, code) => ROW_ERRORS.iter().find(|(known, _)| *known == code).map(|(_, text)| *text),
    };
    match fallback {
        Some(fallback) => replace_message(error, fallback),
        None => error,
    }
}

/// As [`redact`], for a plan that was running. Functions also report a bad argument from a row as a mistake in the statement.
pub fn redact_running(error: EngineError) -> EngineError {
    match error.kind() {
        ErrorCode::SqlPlan
        | ErrorCode::SqlSyntax
        | ErrorCode::SqlUnsupported
        | ErrorCode::Setting
        | ErrorCode::TimeZone => replace_message(error, "a function cannot take the arguments of a row"),
        _ => redact(error),
    }
}

fn replace_message(mut error: EngineError, fallback: &str) -> EngineError {
    let message = &error.0.message;
    let kind = KINDS.iter().find(|(phrase, _)| message.contains(phrase)).map_or(fallback, |(_, text)| *text);
    let state = condition(message).map(|state| format!(" [{state}]")).unwrap_or_default();
    error.0.message = format!("{kind} ({NOTICE}){state}");
    error
}

/// The SQLSTATE of a data exception, or Spark's error condition, at the end of a message.
fn condition(message: &str) -> Option<&str> {
    let (_, name) = message.strip_suffix(']')?.rsplit_once(" [")?;
    let is_state = name.len() == 5 && name.starts_with("22") && name.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let is_condition =
        name.contains('_') && name.bytes().all(|byte| byte.is_ascii_uppercase() || b"_.".contains(&byte));
    (is_state || is_condition).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redacted_error_keeps_its_kind_and_no_value() {
        for (class, code, message, start, end) in [
            (ErrorClass::InvalidJob, "sql-runtime", "cannot cast string 'CANARY' to int", "cannot cast string", ")"),
            (ErrorClass::InvalidJob, "sql-runtime", "CANARY", "an expression has failed", ")"),
            (ErrorClass::InvalidJob, "sql-runtime", "x [CANARY]", "an expression has failed", ")"),
            (ErrorClass::InvalidJob, "sql-runtime", "invalid input syntax: CANARY [22P02]", "invalid input", "[22P02]"),
            (ErrorClass::InvalidJob, "sql-plan", "no unit CANARY", "a function cannot take", ")"),
            (ErrorClass::DataQuality, "merge-ambiguous", "key CANARY has 2 rows", "rows were refused", ")"),
            (ErrorClass::Internal, "task-panic", "inside 'CANARY'", "the engine has failed", ")"),
        ] {
            let redacted = redact_running(EngineError::new(class, code, message));
            let text = redacted.to_string();
            assert!(!text.contains("CANARY") && text.starts_with(start) && text.ends_with(end), "{text}");
            assert_eq!((redacted.class(), redacted.code()), (class, code));
            assert_eq!(redact_running(redacted.clone()), redacted);
        }
    }

    #[test]
    fn mistakes_in_a_statement_and_faults_of_the_environment_keep_their_message() {
        for error in [
            EngineError::invalid("sql-plan", "there is no column 'snn'"),
            EngineError::unavailable("io", "the store does not answer"),
            EngineError::new(ErrorClass::DataQuality, "expectation", "3 rows violate 'positive'"),
        ] {
            assert_eq!(redact(error.clone()), error);
        }
    }
}
