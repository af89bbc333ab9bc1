//! What a server's refusals mean to an export. By SQLSTATE, never by text. Pure.
//!
//! A server that cannot be reached, or refuses the log-in, answers to exports as to sources.

use lake_engine_base::EngineError;
use lake_engine_postgres::Session;
use lake_proto::ErrorClass;
use tokio_postgres::Error;

/// Code of a value that the target does not take.
pub(super) const REFUSED_VALUE: &str = "export-value";

/// The classed error of a statement.
pub(super) fn of(session: &Session, error: &Error) -> EngineError {
    let sqlstate = error.code().map(|code| code.code().to_owned()).unwrap_or_default();
    refused(&sqlstate, session.explain(error, None))
}

/// `found` says what it would mean to a source.
fn refused(sqlstate: &str, found: EngineError) -> EngineError {
    let message = &found.0.message;
    match (sqlstate, sqlstate.get(..2).unwrap_or_default()) {
        ("42501", _) => {
            let remedy = "the user of the connection needs INSERT in the table, DELETE to replace its rows or to apply \
                          changes, UPDATE and SELECT to upsert, SELECT to send only new rows, CREATE in its schema for \
                          lake_exports and new tables, and TEMPORARY in the database";
            EngineError::new(ErrorClass::Denied, "export-denied", format!("{message}; {remedy}"))
        }
        ("42P10", _) => {
            let remedy = "make a unique index over 'keys' for the table, so that rows are found by them";
            EngineError::invalid("export-keys", format!("{message}; {remedy}"))
        }
        ("21000", _) => {
            let remedy = "several rows have the same 'keys': export one row for each";
            EngineError::new(ErrorClass::DataQuality, "export-keys", format!("{message}; {remedy}"))
        }
        (_, "22" | "23") => {
            let remedy = "no row was exported: correct or filter the rows, or change the table";
            EngineError::new(ErrorClass::DataQuality, REFUSED_VALUE, format!("{message}; {remedy}"))
        }
        _ if found.class() == ErrorClass::InvalidJob => {
            EngineError::invalid("export-table", format!("{message}; the table does not take such rows"))
        }
        _ => found,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_say_who_must_act() {
        let found = || EngineError::invalid("source-query", "PostgreSQL: no");
        for (sqlstate, class, code) in [
            ("42501", ErrorClass::Denied, "export-denied"),
            ("42P10", ErrorClass::InvalidJob, "export-keys"),
            ("21000", ErrorClass::DataQuality, "export-keys"),
            ("23505", ErrorClass::DataQuality, "export-value"),
            ("22P02", ErrorClass::DataQuality, "export-value"),
            ("0A000", ErrorClass::InvalidJob, "export-table"),
        ] {
            let error = refused(sqlstate, found());
            assert_eq!((error.class(), error.code()), (class, code), "{sqlstate}");
            assert!(error.to_string().contains("PostgreSQL: no; "), "{error}");
        }
        let away = EngineError::unavailable("source-unavailable", "the server closed the connection");
        assert_eq!(refused("57P01", away.clone()), away);
        let full = EngineError::new(ErrorClass::Resource, "source-resource", "disk full");
        assert_eq!(refused("53100", full.clone()), full);
    }
}
