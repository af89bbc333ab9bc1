//! The SQL that a client chooses with a header. Pure.

use lake_job::Language;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_syntax::{AccessStatement, Expr, Statement, StatementKind};
use tonic::metadata::MetadataMap;

pub(super) const HEADER: &str = "lake-dialect";

/// # Errors
/// `invalid-job` (code `setting`) for another value than `spark` or `version1`.
pub(super) fn from_headers(headers: &MetadataMap) -> Result<Language, Fault> {
    match headers.get(HEADER).map(|value| value.as_bytes().to_ascii_lowercase()).as_deref() {
        None | Some(b"version1") => Ok(Language::DataFusion),
        Some(b"spark") => Ok(Language::Spark),
        Some(_) => Err(Fault::new(
            ErrorClass::InvalidJob,
            ErrorCode::Setting,
            format!("the header {HEADER} names no dialect: expected spark or version1"),
        )),
    }
}

/// Refuses what Spark's SQL has, and Flight SQL could not keep to.
///
/// A statement gets its columns before its parameters get their types, and its parts may be read in other sessions, without the role.
pub(super) fn check(Statement { kind, tree, .. }: &Statement) -> Result<(), Fault> {
    let message = if matches!(kind, StatementKind::Access(AccessStatement::SetRole(_))) {
        "SET ROLE is not supported in Flight SQL: use the PostgreSQL port or Spark Connect"
    } else if tree.expr_ids().any(|id| matches!(tree[id], Expr::Parameter(_))) {
        "parameters are not supported in the dialect spark: use version1, or Spark Connect"
    } else {
        return Ok(());
    };
    Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlUnsupported, message))
}
