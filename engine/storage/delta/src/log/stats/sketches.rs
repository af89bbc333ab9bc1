//! Sketches of the different values of columns, as a tag of a data file has them. Pure.
//!
//! They only feed estimates, so any program may drop them. `docs/operations.md` has the format.

use std::collections::BTreeMap;

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema};
use deltalake_core::kernel::Add;
use lake_kernels::distinct::Sketch;
use serde::{Deserialize, Serialize};

use super::null_count;
use super::parsed::parsed;
use crate::log::files::LiveFile;

/// Another format gets another name. It must not begin with `lake.`: no release merges a file with such a tag that it does not know.
pub(super) const TAG: &str = "lakeSketches.v1";
/// For fewer rows a sketch is not worth its place in the log.
const LEAST_ROWS: u64 = 1_000;
const MOST_COLUMNS: usize = 32;
/// So many files of one write keep their sketches.
const MOST_WRITTEN: usize = 256;
/// So many of a table's sketches are kept in memory.
const MOST_KEPT: usize = 4_096;

/// The value of the tag.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Stored {
    /// Rows that the sketches have seen.
    pub(super) rows: u64,
    /// Sketches by physical column name.
    pub(super) columns: BTreeMap<String, String>,
}

impl Stored {
    pub(super) fn of(file: &LiveFile) -> Option<Self> {
        serde_json::from_str(text(file)?).ok()
    }
}

pub(super) fn text(file: &LiveFile) -> Option<&str> {
    file.tags.as_ref()?.get(TAG)?.as_deref()
}

/// The sketches of one writer.
#[derive(Debug)]
pub(crate) struct Sketches {
    rows: u64,
    /// Position and name in files.
    columns: Vec<(usize, String, Sketch)>,
}

impl Sketches {
    /// For files with these columns. Those have statistics that are `wanted`, or else the first `indexed` ones; all for -1.
    pub(crate) fn new(file: &Schema, indexed: i64, wanted: Option<&[Vec<String>]>) -> Self {
        let has_statistics = |(index, field): &(usize, &FieldRef)| match wanted {
            Some(wanted) => wanted.iter().any(|path| path.first() == Some(field.name())),
            None => *index < usize::try_from(indexed).unwrap_or(usize::MAX),
        };
        let columns = file.fields().iter().enumerate().filter(has_statistics).take(MOST_COLUMNS);
        let columns = columns.map(|(index, field)| (index, field.name().clone(), Sketch::default()));
        Self { rows: 0, columns: columns.collect() }
    }

    /// Looks at rows that go into a file. A column that cannot be sketched is given up.
    pub(crate) fn look(&mut self, rows: &RecordBatch) {
        self.rows += rows.num_rows() as u64;
        let columns = rows.columns();
        self.columns
            .retain_mut(|(index, _, sketch)| columns.get(*index).is_some_and(|column| sketch.take(column.as_ref())));
    }

    /// Gives the sketches to the first of the `files` that the rows went into.
    pub(crate) fn tag(&self, files: &mut [Add]) {
        let Some(file) = files.first_mut().filter(|_| self.rows >= LEAST_ROWS) else { return };
        let names: Vec<&str> = self.columns.iter().map(|(_, name, _)| name.as_str()).collect();
        let Some(statistics) = file.stats.as_deref().and_then(|text| parsed(text, &names)) else { return };
        let known = self.columns.iter().filter(|(_, name, _)| null_count(&statistics, name).is_some());
        let columns = known.map(|(_, name, sketch)| (name.clone(), sketch.text())).collect();
        let stored = Stored { rows: self.rows, columns };
        if !stored.columns.is_empty()
            && let Ok(text) = serde_json::to_string(&stored)
        {
            file.tags.get_or_insert_default().insert(TAG.to_owned(), Some(text));
        }
    }
}

/// Leaves the sketches of a sample of new files, so that a write of many files adds little to the log.
pub(crate) fn thin_out(files: &mut [Add]) {
    let has_sketches = |file: &&mut Add| file.tags.as_ref().is_some_and(|tags| tags.contains_key(TAG));
    let sketched: Vec<&mut Add> = files.iter_mut().filter(has_sketches).collect();
    let step = sketched.len().div_ceil(MOST_WRITTEN).max(1);
    for (_, file) in sketched.into_iter().enumerate().filter(|(index, _)| !index.is_multiple_of(step)) {
        file.tags = file.tags.take().and_then(|mut tags| {
            tags.remove(TAG);
            (!tags.is_empty()).then_some(tags)
        });
    }
}

/// Takes the sketches out of the tags of a file.
pub(crate) fn forget(tags: &mut Option<BTreeMap<String, Option<String>>>) {
    if tags.as_mut().is_some_and(|tags| tags.remove(TAG).is_some() && tags.is_empty()) {
        *tags = None;
    }
}

/// Bounds the memory of sketches while the files of a table are read, the newest first.
#[derive(Debug, Default)]
pub(crate) struct Kept(usize);

impl Kept {
    /// The file, without its sketches when enough files have some.
    pub(crate) fn file(&mut self, mut file: LiveFile) -> LiveFile {
        self.0 += usize::from(text(&file).is_some());
        if self.0 > MOST_KEPT {
            forget(&mut file.tags);
        }
        file
    }
}
