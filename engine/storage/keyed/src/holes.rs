//! Large values that a change leaves out because they stay as they were: they are those of the change before it, or of the
//! table's row. This holds where the changes of a key arrive in their order, as those of a database do. Pure.

use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;

use super::batches::{At, Batches};

/// What a change leaves out.
#[derive(Debug, Clone, Default)]
pub(crate) struct Holes {
    list: Vec<Hole>,
    /// The key was deleted before the change: what is older says nothing about its values.
    is_anew: bool,
}

#[derive(Debug, Clone, Copy)]
struct Hole {
    column: usize,
    /// The older change that has the value.
    value: Option<At>,
}

impl Holes {
    /// # Errors
    /// Never for rows at hand.
    pub(crate) fn of(batches: &Batches, change: At) -> Result<Self> {
        let hole = |column| Hole { column, value: None };
        Ok(Self { list: batches.left_out(change)?.into_iter().map(hole).collect(), is_anew: false })
    }

    pub(crate) fn are_none(&self) -> bool {
        self.list.is_empty()
    }

    /// Whether an older change may have a value.
    pub(crate) fn are_open(&self) -> bool {
        !self.is_anew && self.list.iter().any(|hole| hole.value.is_none())
    }

    /// Takes values from an older change, the newest of those that are left.
    ///
    /// # Errors
    /// Never for rows at hand.
    pub(crate) fn fill(&mut self, batches: &Batches, older: At) -> Result<()> {
        if !self.are_open() {
            return Ok(());
        }
        if batches.is_delete(older)? {
            self.is_anew = true;
            return Ok(());
        }
        let left_out = batches.left_out(older)?;
        for hole in self.list.iter_mut().filter(|hole| hole.value.is_none() && !left_out.contains(&hole.column)) {
            hole.value = Some(older);
        }
        Ok(())
    }

    /// The change with all its values. `before` is the row that was there.
    ///
    /// # Errors
    /// `data-quality` (code `source-incomplete`) for a value that nothing has.
    pub(crate) fn whole(&self, batches: &mut Batches, change: At, before: Option<At>) -> Result<At> {
        if self.are_none() {
            return Ok(change);
        }
        let before = before.filter(|_| !self.is_anew);
        let mut values = Vec::with_capacity(self.list.len());
        for hole in &self.list {
            match hole.value.or(before) {
                Some(value) => values.push((hole.column, value)),
                None if batches.has_absent_columns() => {}
                None => return Err(unknown(batches, change, hole.column)),
            }
        }
        if values.is_empty() { Ok(change) } else { batches.with_values(change, &values) }
    }

    /// The changes that have values.
    pub(crate) fn rows(&mut self) -> impl Iterator<Item = &mut At> {
        self.list.iter_mut().filter_map(|hole| hole.value.as_mut())
    }
}

fn unknown(batches: &Batches, change: At, column: usize) -> EngineError {
    let message = format!(
        "a change for {} leaves out {}, which it did not change, and neither table {} nor an earlier change has it: let the \
         database log whole rows (ALTER TABLE … REPLICA IDENTITY FULL), and leave out the changes that are there already, with \
         mode = \"drop\" in the source where it is a topic",
        batches.shown_key(change),
        batches.name(column),
        batches.table()
    );
    EngineError::new(ErrorClass::DataQuality, "source-incomplete", message)
}
