//! Whether a history could be made anew from what its table reads: from inputs that have only the newest rows, or only the
//! new ones, it would lose all others. Pure.

use std::collections::BTreeMap;

use lake_job::{Code, Late, Read, Replaced, Table, TableName, WriteMode};

use super::Lowering;
use super::sources::Draft as Source;
use crate::document::Place;
use crate::errors::Error;

/// Refuses `late = "rebuild"` over such inputs. What `--full-refresh` must not touch comes into `refusals`. `tables` come
/// after those that they read, and `modes` are the places of their modes.
pub(crate) fn check(
    tables: &[Table],
    sources: &[Source],
    modes: &BTreeMap<TableName, Place>,
    refusals: &mut BTreeMap<TableName, Error>,
    lowering: &mut Lowering<'_>,
) {
    // Tables that have only the newest rows, and why.
    let mut newest: BTreeMap<&TableName, String> = BTreeMap::new();
    for table in tables {
        let name = &table.name;
        let why = table.reads.iter().find_map(|read| match read {
            Read::Source(name) => has_only_newest(name, sources),
            Read::Table(name) => newest.get(name).cloned(),
            Read::External(_) => None,
        });
        match (&table.mode, why) {
            (mode, _) if mode.updates_rows() => {
                newest.insert(name, format!("table {name} has only the newest row of each key"));
            }
            (mode, Some(why)) if mode.replaced() == Replaced::Everything => {
                newest.insert(name, why);
            }
            (WriteMode::Scd2(scd2), why) if !scd2.keyed.sequence_by.is_empty() => {
                let Some(why) = why.or_else(|| lacks_earlier_rows(table, lowering)) else { continue };
                let Some(place) = modes.get(name) else { continue };
                if lowering.options.full_refresh {
                    let message = format!(
                        "--full-refresh would lose the history of table {name}: {why}; leave the table out with --only"
                    );
                    let refusal = place.error(Code::HistoryLost, "table.mode", message);
                    refusals.entry(name.clone()).or_insert(refusal);
                } else if scd2.late == Late::Rebuild {
                    let message = format!(
                        "late = \"rebuild\", the default, needs inputs that keep all rows, and {why}: write late = \
                         \"ignore\" or \"fail\", or read a table with mode = \"append\" that collects them"
                    );
                    lowering.error(place, Code::KeyCombination, "table.late", message);
                }
            }
            _ => {}
        }
    }
}

/// Why earlier rows are missing where the table reads only new ones. `--full-refresh` reads all.
fn lacks_earlier_rows(table: &Table, lowering: &Lowering<'_>) -> Option<String> {
    let stream = table.streams.reads.first().filter(|_| !lowering.options.full_refresh)?;
    Some(format!("only the new rows of '{}' are read", stream.name))
}

/// Why a source cannot give rows again that it once had.
fn has_only_newest(name: &str, sources: &[Source]) -> Option<String> {
    let source = sources.iter().find(|source| source.source.name == name)?;
    let input = &source.source.input;
    input.forgets().map(|why| format!("source {name} is a {}, which {why}", input.noun()))
}
