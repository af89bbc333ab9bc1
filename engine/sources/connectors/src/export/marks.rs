//! What a database remembers beside its targets: for each export of each job, the last run that has sent its rows. Pure.

use lake_engine_base::EngineError;
use lake_job::ExportMode;
use lake_proto::ErrorClass;

use crate::export::Run;

pub(super) const TABLE: &str = "lake_exports";
/// Rows of a run that was lost before it has sent them: it never will.
pub(super) const FENCED: i64 = -1;

/// One row of the table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mark {
    pub(super) job: String,
    pub(super) export: String,
    pub(super) mode: String,
    pub(super) number: i64,
    pub(super) rows: i64,
    /// Its rows went to the target that was asked for.
    pub(super) is_here: bool,
}

/// What became of the wish to leave the mark of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Claim {
    /// It is there when the transaction is committed.
    Granted,
    /// The run has sent its rows before.
    Done,
    /// A later run has, or this one was given up: its rows must not appear any more.
    Overtaken,
}

/// The error of [`Claim::Overtaken`].
pub(super) fn overtaken(table: &str) -> EngineError {
    let message = format!(
        "a later run of the job has exported to table {table}, or this one was given up: its rows are not sent"
    );
    EngineError::new(ErrorClass::Conflict, "export-overtaken", message)
}

/// Why the export must not send rows to a table with these marks; `has_rows` says that it has some and no mark of ours.
pub(super) fn owner(marks: &[Mark], run: &Run, mode: ExportMode, has_rows: bool) -> Option<String> {
    let forget = format!("when that is over, delete its row in {TABLE}");
    let replaces = |mark: &&Mark| mode == ExportMode::Replace || mark.mode == ExportMode::Replace.name();
    if let Some(other) = marks.iter().filter(|mark| !is_same(mark, run)).find(replaces) {
        return Some(format!(
            "also gets the rows of export '{}' of job {}, and one would delete those of the other: export to a table of \
             its own; {forget}",
            other.export, other.job
        ));
    }
    has_rows.then(|| {
        "has rows that this export has not sent, and mode = \"replace\" would delete them: empty the table once, or name \
         another one"
            .to_owned()
    })
}

/// Whether the mark is of the same export. Runs of one backfill are jobs with names of their own.
pub(super) fn is_same(mark: &Mark, run: &Run) -> bool {
    mark.export == run.export && family(&mark.job) == family(&run.job)
}

/// The name of a job without what a backfill puts behind it: a point and 16 hexadecimal digits.
fn family(job: &str) -> &str {
    let is_identity = |text: &str| text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    job.rsplit_once('.').filter(|(_, last)| is_identity(last)).map_or(job, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(job: &str, export: &str, mode: ExportMode) -> Mark {
        let (job, export, mode) = (job.to_owned(), export.to_owned(), mode.name().to_owned());
        Mark { job, export, mode, number: 1, rows: 1, is_here: true }
    }

    #[test]
    fn a_table_has_one_export_when_its_rows_are_replaced() {
        use ExportMode::{Append, Replace, Upsert};
        let run = Run { job: "daily".to_owned(), export: "crm".to_owned(), number: 2, id: String::new() };
        for (marks, mode, has_rows, words) in [
            (vec![], Replace, false, None),
            (vec![], Replace, true, Some("has rows that this export has not sent")),
            (vec![mark("daily", "crm", Append)], Replace, false, None),
            (vec![mark("daily.0123456789abcdef", "crm", Replace)], Replace, false, None),
            (vec![mark("daily", "other", Append)], Replace, false, Some("export 'other' of job daily")),
            (vec![mark("weekly", "crm", Replace)], Append, false, Some("export 'crm' of job weekly")),
            (vec![mark("weekly", "crm", Append)], Upsert, false, None),
        ] {
            let found = owner(&marks, &run, mode, has_rows);
            match words {
                Some(words) => assert!(found.as_ref().is_some_and(|found| found.contains(words)), "{found:?}"),
                None => assert_eq!(found, None, "{marks:?}"),
            }
        }
    }
}
