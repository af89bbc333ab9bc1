//! Rows that go while their files stay: for which files that is better than to write the other rows again. Edge.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::logical_expr::{ident, lit};
use datafusion::prelude::DataFrame;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::log::stats;
use lake_engine_delta::operations::hide;
use lake_engine_delta::{FILE, LiveFile, ROW_NUMBER, Snapshot};
use lake_proto::quantity::counted;

use super::Writer;

/// Rows that a commit hides at most: the driver has their numbers in memory.
pub(super) const MOST_HIDDEN: u64 = 8 << 20;

/// The property that lets a table have deletion vectors.
const PROPERTY: &str = "delta.enableDeletionVectors";
/// Fewer rows are written again too quickly to be worth a hint.
const MANY_ROWS: u64 = 500_000;

/// Rows of a file that go.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Gone {
    pub(super) rows: u64,
    /// Those whose number in the file is known.
    pub(super) numbered: u64,
}

/// Which of these files stay with a deletion vector, by their numbers: those that lose few rows.
///
/// No more than `most` rows are hidden. Files that lose the fewest rows come first, because it is the file that costs time, not
/// the row.
pub(super) fn staying(files: &BTreeMap<usize, LiveFile>, gone: &BTreeMap<usize, Gone>, most: u64) -> BTreeSet<usize> {
    let mut few: Vec<(u64, usize)> = Vec::new();
    for (number, gone) in gone {
        let is_better = files.get(number).is_some_and(|file| hide::is_better(file, gone.rows));
        if is_better && gone.numbered == gone.rows {
            few.push((gone.rows, *number));
        }
    }
    few.sort_unstable();
    let (mut hidden, mut staying) = (0_u64, BTreeSet::new());
    for (rows, number) in few {
        hidden = hidden.saturating_add(rows);
        if hidden > most {
            break;
        }
        staying.insert(number);
    }
    staying
}

/// A hint for a table, called `name`, of which many rows are written again that deletion vectors would have left where they are.
/// A table that has the property needs none, whatever its value is.
pub(super) fn hint(table: &Snapshot, name: &str, files: &[LiveFile], gone: &BTreeMap<usize, Gone>) -> Option<String> {
    if table.properties().contains_key(PROPERTY) {
        return None;
    }
    let (mut count, mut changed, mut all) = (0_usize, 0_u64, 0_u64);
    for (number, gone) in gone {
        if let Some(file) = files.get(*number).filter(|file| hide::is_better(file, gone.rows)) {
            count += 1;
            changed += gone.rows;
            all += stats::live_rows(file).unwrap_or(0);
        }
    }
    (all >= MANY_ROWS).then(|| {
        format!(
            "{} in {} were written again for {}; deletion vectors spare that, if all readers of the table know them: ALTER TABLE \
             {name} SET TBLPROPERTIES ('{PROPERTY}' = 'true') in lake sql, or 'false' to end this hint",
            counted(all, "row"),
            counted(count, "data file"),
            counted(changed, "changed row")
        )
    })
}

/// The files that stay, with their new deletion vectors. `places` has the file and the number of each row that goes, among
/// other columns and rows of other files.
///
/// # Errors
/// Those of the query and of [`hide::hide`]; `internal` when it gives other rows than `gone` says.
pub(super) async fn hide(
    table: &Snapshot,
    files: &BTreeMap<usize, LiveFile>,
    gone: &BTreeMap<usize, Gone>,
    stays: &BTreeSet<usize>,
    places: DataFrame,
    writer: &Writer<'_>,
) -> Result<Vec<LiveFile>> {
    if stays.is_empty() {
        return Ok(Vec::new());
    }
    let numbers = stays.iter().filter_map(|number| i32::try_from(*number).ok()).map(lit);
    let places = places.filter(ident(FILE).in_list(numbers.collect(), false))?;
    let places = places.select(vec![ident(FILE), ident(ROW_NUMBER)])?;
    let returns = hide::hide(table, files, &writer.rows(&places).await?).await?;
    let before = stays.iter().filter_map(|number| files.get(number)).map(LiveFile::deleted_rows);
    let more = stays.iter().filter_map(|number| gone.get(number)).map(|gone| gone.rows);
    let expected: u64 = before.chain(more).sum();
    let hidden: u64 = returns.iter().map(LiveFile::deleted_rows).sum();
    if hidden != expected {
        let message = format!("the deletion vectors of a commit have {hidden} rows, not {expected}");
        return Err(EngineError::internal(message));
    }
    Ok(returns)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(rows: u64) -> LiveFile {
        LiveFile {
            path: "f.parquet".to_owned(),
            size: 1,
            modified_ms: 0,
            partition_values: BTreeMap::new(),
            stats: Some(format!("{{\"numRecords\":{rows}}}")),
            deletion_vector: None,
            tags: None,
            base_row_id: None,
            row_version: None,
        }
    }

    #[test]
    fn files_that_lose_few_rows_stay_as_far_as_the_numbers_of_the_rows_fit_into_memory() {
        let files = BTreeMap::from([(3, file(1000)), (4, file(1000)), (5, file(10)), (8, file(1000))]);
        let gone = |rows, numbered| Gone { rows, numbered };
        let gone = BTreeMap::from([(3, gone(50, 50)), (4, gone(20, 20)), (5, gone(5, 5)), (8, gone(1, 0))]);
        for (most, expected) in [(1000, vec![3, 4]), (70, vec![3, 4]), (69, vec![4]), (19, vec![])] {
            let found = staying(&files, &gone, most);
            assert_eq!(found.into_iter().collect::<Vec<_>>(), expected, "{most}");
        }
    }
}
