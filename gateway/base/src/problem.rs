//! Why a statement or a connection is refused, as PostgreSQL's clients read it: SQLSTATE, message, hint, place. Pure.

use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_warehouse::conditions::postgres_state;
use lake_proto::{ErrorClass, Fault};
use pgwire::error::{ErrorInfo, PgWireError, SEVERITY_ERROR, SEVERITY_FATAL};

/// What stands between the problem and the remedy in the engine's messages.
const REMEDIES: [&str; 2] = [": expected ", "; did you mean "];
/// A prepared statement would give other columns, as class and code.
const OUTDATED: &str = "conflict/columns-changed";
/// PostgreSQL's routine that reports this. With it and `0A000`, JDBC and asyncpg prepare their statement again by themselves.
const OUTDATED_ROUTINE: &str = "RevalidateCachedQuery";

/// A refusal.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Problem {
    /// SQLSTATE, by which drivers decide.
    pub state: &'static str,
    pub message: String,
    pub hint: Option<String>,
    /// The character of the client's text that it is about, the first being 1.
    pub place: Option<usize>,
    /// Class and code of `docs/errors.md`. Clients show them with `\set VERBOSITY verbose`.
    pub code: Option<String>,
    /// Whether the connection ends with it.
    pub is_fatal: bool,
}

impl Problem {
    pub fn new(state: &'static str, message: impl Into<String>) -> Self {
        Self { state, message: message.into(), hint: None, place: None, code: None, is_fatal: false }
    }

    /// One that ends the connection.
    pub fn fatal(state: &'static str, message: impl Into<String>) -> Self {
        Self { is_fatal: true, ..Self::new(state, message) }
    }

    /// What this gateway does not do.
    pub fn unsupported(message: impl Into<String>) -> Self {
        Self::new("0A000", message)
    }

    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    #[must_use]
    pub fn at(mut self, place: Option<usize>) -> Self {
        self.place = self.place.or(place);
        self
    }
}

impl From<Fault> for Problem {
    fn from(mut fault: Fault) -> Self {
        let (message, named) = postgres_state(&fault.message);
        let (state, length) = (named.unwrap_or_else(|| state(&fault)), message.len());
        fault.message.truncate(length);
        let code = Some(format!("{}/{}", fault.class, fault.code));
        // A message may begin with its place, and have a remedy alone.
        let is_problem = |text: &str| text.contains(char::is_alphabetic);
        let cuts = REMEDIES.iter().filter_map(|remedy| Some((fault.message.find(remedy)?, *remedy)));
        let cut = cuts.filter(|(at, _)| fault.message.get(..*at).is_some_and(is_problem)).min();
        let (message, hint) = match cut {
            Some((at, _)) => {
                let (message, hint) = fault.message.split_at(at);
                (message.to_owned(), Some(hint.trim_start_matches([':', ';', ' ']).to_owned()))
            }
            None => (fault.message, None),
        };
        Self { state, message, hint, place: None, code, is_fatal: false }
    }
}

impl From<EngineError> for Problem {
    fn from(error: EngineError) -> Self {
        Fault::from(error).into()
    }
}

impl From<std::fmt::Error> for Problem {
    fn from(_: std::fmt::Error) -> Self {
        Self::new("XX000", "a value is too long to be written")
    }
}

impl From<Problem> for PgWireError {
    fn from(problem: Problem) -> Self {
        let severity = if problem.is_fatal { SEVERITY_FATAL } else { SEVERITY_ERROR };
        let reworded = (problem.state == "23502").then(|| null_violation(&problem.message)).flatten();
        let mut info = ErrorInfo::new(severity.to_owned(), problem.state.to_owned(), problem.message);
        info.detail = reworded.map(|message| std::mem::replace(&mut info.message, message));
        info.severity_nonlocalized = Some(severity.to_owned());
        info.hint = problem.hint;
        info.position = problem.place.map(|place| place.to_string());
        info.routine = problem.code.map(|code| if code == OUTDATED { OUTDATED_ROUTINE.to_owned() } else { code });
        Self::UserError(Box::new(info))
    }
}

/// PostgreSQL's words for the engine's message about NOT NULL. Programs look for them.
fn null_violation(message: &str) -> Option<String> {
    let (column, _) = message.split_once("constraint '")?.1.split_once(" NOT NULL'")?;
    Some(format!("null value in column \"{column}\" violates not-null constraint"))
}

/// The SQLSTATE of a failure in the engine. Drivers use it to choose an exception; nothing here decides by it.
fn state(fault: &Fault) -> &'static str {
    match (fault.class, fault.kind()) {
        (ErrorClass::InvalidJob, ErrorCode::SqlSyntax) => "42601",
        (ErrorClass::InvalidJob, ErrorCode::SqlTooLarge) => "54001",
        (ErrorClass::InvalidJob, ErrorCode::SqlUnsupported | ErrorCode::NotSupported) => "0A000",
        (ErrorClass::InvalidJob, ErrorCode::Setting | ErrorCode::TimeZone) => "22023",
        (ErrorClass::InvalidJob, ErrorCode::SqlRuntime) if fault.message.contains("division by zero") => "22012",
        (ErrorClass::InvalidJob, ErrorCode::SqlRuntime) if fault.message.to_lowercase().contains("overflow") => "22003",
        (ErrorClass::InvalidJob, ErrorCode::SqlRuntime) if fault.message.contains("more than one row") => "21000",
        (ErrorClass::InvalidJob, ErrorCode::SqlRuntime) => "22000",
        (ErrorClass::InvalidJob, _) if fault.message.contains("no column '") => "42703",
        (ErrorClass::InvalidJob, _) if fault.message.contains("nvalid function '") => "42883",
        (ErrorClass::InvalidJob, _) => "42000",
        (ErrorClass::NotFound, ErrorCode::Schema) => "3F000",
        (ErrorClass::NotFound, _) => "42P01",
        (ErrorClass::Conflict, ErrorCode::TableExists | ErrorCode::ViewExists) => "42P07",
        (ErrorClass::Conflict, ErrorCode::SchemaExists) => "42P06",
        (ErrorClass::Conflict, ErrorCode::ColumnsChanged) => "0A000",
        (ErrorClass::Conflict, _) => "40001",
        (ErrorClass::Resource, ErrorCode::Memory) => "53200",
        (ErrorClass::Resource, ErrorCode::DiskFull) => "53100",
        // Of PostgreSQL's states the one by which drivers know that a server is full.
        (ErrorClass::Resource, ErrorCode::QueryQueue) => "53300",
        (ErrorClass::Resource, ErrorCode::AnswerRows) => "54000",
        (ErrorClass::Resource, _) => "53000",
        (ErrorClass::Unavailable, _) => "08006",
        (ErrorClass::Cancelled, _) => "57014",
        (ErrorClass::DataQuality, _) if fault.message.contains("has at most that length") => "22001",
        (ErrorClass::DataQuality, _) if fault.message.contains("violates unique constraint") => "23505",
        (ErrorClass::DataQuality, _) if fault.message.contains("NOT NULL") => "23502",
        (ErrorClass::DataQuality, _) => "23514",
        (ErrorClass::Denied, _) => "42501",
        (ErrorClass::Internal, _) => "XX000",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_of_the_engine_has_its_sqlstate_and_its_remedy_apart() {
        let message = "there is no column 'amuont': expected one of id, amount; did you mean 'amount'?";
        let problem = Problem::from(Fault::new(ErrorClass::InvalidJob, "sql-plan", message));
        assert_eq!((problem.state, problem.message.as_str()), ("42703", "there is no column 'amuont'"));
        assert_eq!(problem.hint.as_deref(), Some("expected one of id, amount; did you mean 'amount'?"));
        assert_eq!(problem.code.as_deref(), Some("invalid-job/sql-plan"));
        let alone = "1:22: expected a table without TABLESAMPLE";
        let problem = Problem::from(Fault::new(ErrorClass::InvalidJob, "sql-plan", alone));
        assert_eq!((problem.message.as_str(), problem.hint), (alone, None));
        for (class, code, state) in [
            (ErrorClass::InvalidJob, "sql-syntax", "42601"),
            (ErrorClass::NotFound, "table", "42P01"),
            (ErrorClass::Resource, "memory", "53200"),
            (ErrorClass::Resource, "query-queue", "53300"),
            (ErrorClass::Resource, "answer-rows", "54000"),
            (ErrorClass::Cancelled, "query-cancelled", "57014"),
            (ErrorClass::Internal, "engine", "XX000"),
        ] {
            assert_eq!(Problem::from(Fault::new(class, code, "x")).state, state, "{class}/{code}");
        }
        let too_large = Fault::new(ErrorClass::InvalidJob, "sql-runtime", "Int32Array overflow on abs(-2147483648)");
        assert_eq!(Problem::from(too_large).state, "22003");
    }

    #[test]
    fn a_sqlstate_or_condition_at_the_end_of_a_message_decides_and_is_left_out() {
        for (message, state) in [
            ("wrong [22012]", "22012"),
            ("wrong [UNRESOLVED_COLUMN.WITH_SUGGESTION]", "42703"),
            ("wrong [AMBIGUOUS_REFERENCE]", "42702"),
            ("wrong [DATATYPE_MISMATCH.BINARY_OP_DIFF_TYPES]", "42804"),
            ("wrong [ONLY_IN_SPARK]", "42000"),
        ] {
            let problem = Problem::from(Fault::new(ErrorClass::InvalidJob, "sql-plan", message));
            assert_eq!((problem.state, problem.message.as_str()), (state, "wrong"));
        }
    }

    #[test]
    fn a_statement_whose_columns_have_changed_is_refused_so_that_drivers_prepare_it_again() {
        let problem = Problem::from(Fault::new(ErrorClass::Conflict, "columns-changed", "x"));
        let PgWireError::UserError(info) = PgWireError::from(problem) else { panic!("not for the client") };
        assert_eq!((info.code.as_str(), info.routine.as_deref()), ("0A000", Some("RevalidateCachedQuery")));
    }

    #[test]
    fn a_client_gets_place_and_hint() {
        let problem = Problem::new("42601", "wrong").with_hint("do this").at(Some(8)).at(Some(9));
        let PgWireError::UserError(info) = PgWireError::from(problem) else { panic!("not for the client") };
        assert_eq!((info.position.as_deref(), info.hint.as_deref()), (Some("8"), Some("do this")));
        assert!(!info.is_fatal());
        let PgWireError::UserError(info) = PgWireError::from(Problem::fatal("53300", "full")) else {
            panic!("as above")
        };
        assert!(info.is_fatal());
    }
}
