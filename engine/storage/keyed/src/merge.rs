//! What becomes of each key: rows sorted by key in, rows with their outcome out. Pure.
//!
//! Of one key the rows come in this order: that of the table, its remembered deletion, then its changes from the newest to
//! the oldest, and deletions before other changes of the same moment. So one look at each row is enough, however many
//! changes a key has.

use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;

use crate::batches::{At, Batches};
use crate::decision::{Answers, Origin, Outcome, Picked, Plan, SortedBy};
use crate::exec::{Decider, Decisions};
use crate::holes::Holes;

impl Decisions for Plan {
    const KIND: u8 = 5;
    const NAME: &'static str = "MergeExec";
    type Decider = MergeDecider;

    fn common(&self) -> &Plan {
        self
    }

    fn order(&self, width: usize) -> Vec<SortedBy> {
        let keys = self.keys.iter().copied().map(SortedBy::ascending);
        let changes = self.sequence.iter().copied().chain([width + 1]).map(SortedBy::descending);
        keys.chain([SortedBy::ascending(width)]).chain(changes).collect()
    }

    fn decider(&self, rows: &Schema) -> Result<MergeDecider> {
        let (batches, answers) = (Batches::new(self, rows, &[])?, Answers::new(self, rows));
        Ok(MergeDecider { plan: self.clone(), batches, answers, group: None, picked: Vec::new() })
    }
}

/// What was seen of the key at hand.
#[derive(Debug, Clone)]
struct Group {
    first: At,
    row: Option<At>,
    /// A further row of the table, which there must not be.
    other: Option<At>,
    deletion: Option<At>,
    change: Option<At>,
    /// Of [`Self::change`].
    holes: Holes,
}

pub struct MergeDecider {
    plan: Plan,
    batches: Batches,
    answers: Answers,
    group: Option<Group>,
    picked: Vec<Picked>,
}

impl Decider for MergeDecider {
    /// # Errors
    /// `data-quality`: `merge-ambiguous` for two different changes of one key of which none is newer,
    /// `merge-duplicate-target` for a key that the table has twice, `source-incomplete` for a value that a change leaves out
    /// and nothing else has.
    fn take(&mut self, rows: RecordBatch) -> Result<RecordBatch> {
        for at in self.batches.add(&rows) {
            self.see(at)?;
        }
        let answer = self.answer()?;
        let needed = self.group.as_mut().map(Group::rows).unwrap_or_default();
        self.batches.keep(needed)?;
        Ok(answer)
    }

    fn finish(&mut self) -> Result<RecordBatch> {
        self.close()?;
        let last = self.answer()?;
        self.answers.joined([last, self.answers.counted()?])
    }
}

impl MergeDecider {
    fn see(&mut self, at: At) -> Result<()> {
        let is_same = match &self.group {
            Some(group) => self.batches.is_same_key(group.first, at)?,
            None => false,
        };
        if !is_same {
            self.close()?;
        }
        let mut group = self.group.take().unwrap_or_else(|| Group::new(at));
        match self.batches.origin(at)? {
            Origin::Table if group.row.is_some() => group.other = Some(at),
            Origin::Table => group.row = Some(at),
            // The newest comes first.
            Origin::Deletion => group.deletion = group.deletion.or(Some(at)),
            Origin::Change => match group.change {
                Some(newest) => {
                    self.batches.agree(newest, at)?;
                    self.fill(&mut group, at)?;
                }
                None => {
                    group.holes = Holes::of(&self.batches, at)?;
                    group.change = Some(at);
                }
            },
        }
        self.group = Some(group);
        Ok(())
    }

    /// Takes values that the newest change leaves out from an older one, the newest of those that are left.
    fn fill(&self, group: &mut Group, older: At) -> Result<()> {
        if !group.holes.are_open() {
            return Ok(());
        }
        // What the table knows may be newer.
        if let Some(known) = group.row.or(group.deletion)
            && self.batches.sequence(known)? >= self.batches.sequence(older)?
        {
            return Ok(());
        }
        group.holes.fill(&self.batches, older)
    }

    /// The newest change with the values that it leaves out.
    fn whole(&mut self, group: &Group, change: At) -> Result<At> {
        group.holes.whole(&mut self.batches, change, group.row)
    }

    fn close(&mut self) -> Result<()> {
        let Some(group) = self.group.take() else { return Ok(()) };
        // Keys that nothing is to be done about may have been read with the others.
        if let Some(other) = group.other
            && (group.change.is_some() || self.plan.is_whole)
        {
            return Err(self.twice(other));
        }
        match self.outcome(&group)? {
            // Nothing is to be done about them.
            Some((outcome @ (Outcome::Unchanged | Outcome::Late | Outcome::KnownDelete), _)) => {
                self.answers.count(outcome)
            }
            Some((outcome, values)) => self.picked.push(Picked { outcome, values, row: group.row }),
            None => {}
        }
        Ok(())
    }

    /// What becomes of the key, and the row that has its values.
    fn outcome(&mut self, group: &Group) -> Result<Option<(Outcome, At)>> {
        let Some(change) = group.change else {
            return Ok(group.row.filter(|_| self.plan.is_whole).map(|row| (Outcome::Deleted, row)));
        };
        let is_delete = self.batches.is_delete(change)?;
        let Some(row) = group.row else {
            let is_late = match group.deletion {
                Some(deletion) => self.batches.sequence(deletion)? >= self.batches.sequence(change)?,
                None => false,
            };
            let outcome = match (is_delete, is_late) {
                (true, true) => Outcome::KnownDelete,
                (true, false) => Outcome::UnmatchedDelete,
                (false, true) => Outcome::Late,
                (false, false) => Outcome::Inserted,
            };
            let values = if outcome == Outcome::Inserted { self.whole(group, change)? } else { change };
            return Ok(Some((outcome, values)));
        };
        // A row that has no sequence value is older than every change.
        let age = self.batches.sequence(row)?.cmp(&self.batches.sequence(change)?);
        if age.is_gt() {
            return Ok(Some((Outcome::Late, change)));
        }
        if is_delete {
            return Ok(Some((Outcome::Deleted, change)));
        }
        let change = self.whole(group, change)?;
        let outcome = if self.batches.content(row)? == self.batches.content(change)? {
            Outcome::Unchanged
        } else if age.is_eq() && !self.plan.sequence.is_empty() {
            Outcome::Tied
        } else {
            Outcome::Updated
        };
        Ok(Some((outcome, change)))
    }

    fn twice(&self, at: At) -> EngineError {
        let message = format!(
            "table {} has more than one row for {}: 'keys' must identify one row; delete the others, or name further columns in \
             'keys'",
            self.plan.table,
            self.batches.shown_key(at)
        );
        EngineError::new(ErrorClass::DataQuality, ErrorCode::MergeDuplicateTarget, message)
    }

    fn answer(&mut self) -> Result<RecordBatch> {
        let picked = std::mem::take(&mut self.picked);
        self.answers.batch(&self.batches, &picked, |_| None)
    }
}

impl Group {
    /// Of the key that this row has.
    fn new(first: At) -> Self {
        let (row, other, deletion, change) = (None, None, None, None);
        Self { first, row, other, deletion, change, holes: Holes::default() }
    }

    fn rows(&mut self) -> Vec<&mut At> {
        let others = [self.row.as_mut(), self.other.as_mut(), self.deletion.as_mut(), self.change.as_mut()];
        let values = self.holes.rows();
        [Some(&mut self.first)].into_iter().chain(others).flatten().chain(values).collect()
    }
}

#[cfg(test)]
mod tests;
