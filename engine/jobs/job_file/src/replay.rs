//! `--replay`: one table of a job, filled from its quarantine instead of its query. Pure.

use std::collections::BTreeSet;

use lake_job::{Code, Late, Missing, Pipeline, Read, Replaced, Streams, Table, TableInput, Watermark, WriteMode};

use crate::LoadOptions;
use crate::document::Place;
use crate::errors::Report;
use crate::select;

/// The pipeline with the table that `written` names, which reads its quarantine.
pub(crate) fn replay(
    pipeline: Pipeline,
    written: &str,
    options: &LoadOptions,
    report: &mut Report,
) -> Option<Pipeline> {
    let place = Place::flag(format!("--replay {written}"));
    if !options.only.is_empty() || options.from.is_some() || options.full_refresh {
        let message = "--replay runs one table and does not go with --only, --from and --full-refresh";
        report.push(place.error(Code::Selection, "", message));
        return None;
    }
    let name = select::find(&pipeline, "--replay", written, report)?;
    if pipeline.exports.iter().any(|export| export.step.name == name) {
        report.push(place.error(Code::Selection, "", format!("{name} is an export, which has no quarantine")));
        return None;
    }
    let mut pipeline = lake_job::keep_steps(pipeline, &BTreeSet::from([name]));
    let replayed = pipeline.tables.iter_mut().try_for_each(read_quarantine);
    if let Err(message) = replayed {
        report.push(place.error(Code::Selection, "", message));
        return None;
    }
    pipeline.sources.clear();
    Some(pipeline)
}

/// Puts the quarantine in the place of the table's input, or says why that cannot be.
fn read_quarantine(table: &mut Table) -> Result<(), String> {
    let Some(quarantine) = &table.quarantine else {
        return Err(format!("table {} has no expectation with action = \"quarantine\"", table.name));
    };
    if table.mode.replaced() != Replaced::Nothing {
        return Err(format!(
            "table {} replaces its rows and those of its quarantine at each run: correct the data or the check, and run \
             the job without --replay",
            table.name
        ));
    }
    let is_snapshot = table.mode.missing() != Missing::Keep;
    if is_snapshot && table.mode.keyed().is_some_and(|keyed| keyed.sequence_by.is_empty()) {
        return Err(format!(
            "table {} is filled from full snapshots without 'sequence_by', so rows of older ones would replace newer rows: \
             correct the data or the check, and run the job without --replay",
            table.name
        ));
    }
    // The quarantine is no full snapshot.
    table.mode.keep_missing();
    // Nor has it the rows that versions could be made anew from.
    if let WriteMode::Scd2(scd2) = &mut table.mode
        && scd2.late == Late::Rebuild
    {
        scd2.late = Late::Ignore;
    }
    table.input = TableInput::Replay(quarantine.name.to_string());
    table.reads = vec![Read::External(quarantine.name.clone())];
    // The quarantine is read whole, and as it is now.
    table.streams = Streams::default();
    table.older = Vec::new();
    // Its age says nothing of the table's input.
    table.fresh_within = None;
    // Its rows have passed through the script already.
    table.script = None;
    // Rows that are tried again are late by now, whatever else was wrong with them.
    if table.watermark.take().is_some() {
        table.expectations.retain(|expectation| expectation.name != Watermark::LATE);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use chrono::NaiveDate;

    use super::*;
    use crate::{Errors, parse};
    use lake_job::TableName;

    const QUARANTINE: &str = "[[table.expect]]\nname = \"e\"\ncheck = \"id > 1\"\naction = \"quarantine\"\n";

    /// A job with a table `a.b` of this mode that reads a source, and another one that reads it.
    fn read(mode: &str, expect: &str, change: impl FnOnce(&mut LoadOptions)) -> Result<Pipeline, Errors> {
        let text = format!(
            "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n\
             [[source]]\nname = \"rows\"\nformat = \"csv\"\npath = \"rows/\"\n\
             [[table]]\nname = \"a.b\"\nfrom = \"rows\"\npath = \"/own/b\"\nmode = {mode}\n{expect}\
             [[table]]\nname = \"c\"\nfrom = \"a.b\"\nmode = \"append\"\n"
        );
        let mut options = LoadOptions::new(NaiveDate::default(), "/jobs");
        options.replay = Some("A.B".to_owned());
        change(&mut options);
        parse("job.toml", &text, &options, &|_| Err(String::new()))
    }

    #[test]
    fn a_replayed_table_reads_its_quarantine_and_nothing_else() {
        let quarantine = TableName { schema: "a".to_owned(), table: "b_quarantine".to_owned() };
        for mode in ["\"append\"", "\"merge\"\nkeys = [\"id\"]\nsequence_by = \"at\"\nmissing = \"delete\""] {
            let pipeline = read(mode, QUARANTINE, |_| {}).unwrap();
            assert!(pipeline.sources.is_empty());
            let [table] = pipeline.tables.as_slice() else { panic!("{:?}", pipeline.tables) };
            assert_eq!(table.input, TableInput::Replay("a.b_quarantine".to_owned()));
            assert_eq!(table.reads, [Read::External(quarantine.clone())]);
            assert_eq!(pipeline.table_location(&quarantine), "file:///own/b_quarantine");
            // Otherwise all rows that are not in the quarantine would be deleted.
            assert!(!matches!(&table.mode, WriteMode::Merge(merge) if merge.missing != Missing::Keep));
            let json = serde_json::to_string(&pipeline).unwrap();
            assert_eq!(serde_json::from_str::<Pipeline>(&json).unwrap(), pipeline);
        }
    }

    #[test]
    fn a_quarantine_is_read_whole_also_by_a_table_that_reads_only_new_rows() {
        let text = format!(
            "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n\
             [[table]]\nname = \"a.b\"\nfrom = \"stream(s.t)\"\nmode = \"append\"\n{QUARANTINE}"
        );
        let options = LoadOptions::new(NaiveDate::default(), "/jobs");
        let streams = |options: &LoadOptions| {
            let pipeline = parse("job.toml", &text, options, &|_| Err(String::new())).unwrap();
            pipeline.tables[0].streams.clone()
        };
        assert_eq!(streams(&options).reads.len(), 1);
        assert_eq!(streams(&LoadOptions { replay: Some("a.b".to_owned()), ..options }), Streams::default());
    }

    #[test]
    fn what_cannot_be_replayed_is_refused_with_the_reason() {
        let append = "\"append\"";
        let replace = "\"replace_where\"\nreplace_where = \"id > 0\"";
        for (refused, words) in [
            (read(append, "", |_| {}), "table a.b has no expectation with action = \"quarantine\""),
            (read("\"overwrite\"", QUARANTINE, |_| {}), "run the job without --replay"),
            (read("\"scd2\"\nkeys = [\"id\"]\nmissing = \"close\"", QUARANTINE, |_| {}), "would replace newer rows"),
            (read("\"merge\"\nkeys = [\"id\"]\nmissing = \"delete\"", QUARANTINE, |_| {}), "would replace newer rows"),
            (read(replace, QUARANTINE, |_| {}), "run the job without --replay"),
            (read(append, QUARANTINE, |options| options.replay = Some("a.x".to_owned())), "no table 'a.x'"),
            (read(append, QUARANTINE, |options| options.only = vec!["c".to_owned()]), "does not go with --only"),
            (read(append, QUARANTINE, |options| options.from = Some("c".to_owned())), "does not go with --only"),
            (read(append, QUARANTINE, |options| options.full_refresh = true), "does not go with --only"),
        ] {
            let errors = refused.unwrap_err();
            assert_eq!((errors.code(), errors.list().len()), ("selection", 1), "{errors}");
            let text = errors.to_string();
            assert!(text.starts_with("--replay ") && text.contains(words), "{text}");
        }
    }
}
