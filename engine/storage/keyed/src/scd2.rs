//! What becomes of the versions of each key: rows sorted by key in, rows with their outcome out. Pure.
//!
//! Of one key the rows come in this order: its versions from the oldest on, its remembered deletion, then its events from
//! the oldest on, and of one time the one that counts first. `valid_from` has the time of an event, too. An event that leaves out
//! values waits until those of its time are seen, which may have them.
//!
//! `arrival` tells new events from those that the table has already and from late ones, `versions` what a key gets.

mod arrival;
mod versions;

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, Int8Array, RecordBatch, TimestampMicrosecondArray, new_null_array};
use arrow::compute::cast;
use arrow::datatypes::{FieldRef, Schema};
use lake_engine_base::{EngineError, Result};
use lake_job::Late;
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};

use self::arrival::Arrival;
use crate::batches::{At, Batches, FURTHER};
use crate::decision::{self, Answers, Origin, Outcome, Picked, SortedBy, width};
use crate::exec::{Decider, Decisions};
use crate::holes::Holes;

/// Lists of columns that rows are compared by, besides those that all modes have. The first three are times.
const FROM: usize = FURTHER;
const TO: usize = FURTHER + 1;
/// Of the last event in the time of a version, whose values it has.
const LAST: usize = FURTHER + 2;
const TRACKED: usize = FURTHER + 3;
/// What the table had before this run, without the columns of [`Plan::later`].
const SETTLED: usize = FURTHER + 4;
/// What is tracked, without those.
const TRACKED_EARLY: usize = FURTHER + 5;
/// The first of those, each in a list of its own.
const LATER: usize = FURTHER + 6;

/// Which columns decide, and how. Positions are those in the table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub common: decision::Plan,
    /// `valid_from`
    pub from: usize,
    /// `valid_to`
    pub to: usize,
    /// Columns whose change makes a new version.
    pub tracked: Vec<usize>,
    /// Columns that the table gets with this run. They are filled in where a version is current.
    pub fresh: Vec<usize>,
    /// Columns that earlier runs have filled in so. An event that comes again may have a value where its version has NULL, or
    /// the other way round, and is not late for that.
    #[serde(default)]
    pub later: Vec<usize>,
    pub late: Late,
    /// The moment of the run, in microseconds: versions end then whose keys the input lacks.
    pub moment: i64,
}

impl Decisions for Plan {
    const KIND: u8 = 6;
    const NAME: &'static str = "HistoryExec";
    type Decider = HistoryDecider;

    fn common(&self) -> &decision::Plan {
        &self.common
    }

    fn order(&self, width: usize) -> Vec<SortedBy> {
        let keys = self.common.keys.iter().copied().chain([width, self.from]).map(SortedBy::ascending);
        let ranks = self.common.sequence.iter().skip(1).copied().chain([width + 1]);
        keys.chain(ranks.map(SortedBy::descending)).collect()
    }

    fn decider(&self, rows: &Schema) -> Result<HistoryDecider> {
        let last: Vec<usize> = self.common.sequence.iter().take(1).copied().collect();
        let is_settled = |column: &usize| !self.fresh.contains(column) && !self.later.contains(column);
        let settled: Vec<usize> = self.common.compared.iter().copied().filter(is_settled).collect();
        let early: Vec<usize> = self.tracked.iter().copied().filter(is_settled).collect();
        let lists: [&[usize]; 6] = [&[self.from], &[self.to], &last, &self.tracked, &settled, &early];
        let compared: Vec<&[usize]> = lists.into_iter().chain(self.later.chunks(1)).collect();
        let mut batches = Batches::new(&self.common, rows, &compared)?;
        let end = if self.common.is_whole { batches.add_columns(self.end(rows)?, 1).next() } else { None };
        let answers = Answers::new(&self.common, rows);
        let (picked, times) = (Vec::new(), Vec::new());
        Ok(HistoryDecider { plan: self.clone(), batches, answers, end, group: None, picked, times })
    }
}

impl Plan {
    /// A row that deletes its key at the moment of the run.
    fn end(&self, rows: &Schema) -> Result<Vec<ArrayRef>> {
        let moment: ArrayRef = Arc::new(TimestampMicrosecondArray::from(vec![self.moment]).with_timezone("UTC"));
        let width = width(rows);
        let value = |(column, field): (usize, &FieldRef)| -> Result<ArrayRef> {
            Ok(if column == self.from {
                cast(&moment, field.data_type())?
            } else if column == width {
                Arc::new(Int8Array::from(vec![Origin::Change.code()]))
            } else if column == width + 1 {
                Arc::new(BooleanArray::from(vec![true]))
            } else {
                new_null_array(field.data_type(), 1)
            })
        };
        rows.fields().iter().enumerate().map(value).collect()
    }
}

/// What was seen of the key at hand.
#[derive(Default)]
struct Group {
    first: At,
    /// Its versions, the oldest first.
    versions: Vec<At>,
    /// A version that does not follow the one before it.
    overlapping: Option<At>,
    /// The newest deletion that is remembered.
    deletion: Option<At>,
    /// How many versions begin no later than the last event.
    passed: usize,
    /// How many versions begin with an event of the input.
    met: usize,
    /// How many versions end with an event of the input that begins no other.
    ended: usize,
    /// The input has an event of the time of [`Self::deletion`], or none before it.
    is_deletion_met: bool,
    /// The last event.
    last: Option<At>,
    /// Events that are no newer than what is known; only for [`Late::Rebuild`].
    old: Vec<At>,
    new: Vec<At>,
    /// An event of which not all values are known yet.
    waiting: Option<(At, Holes)>,
    /// An event was late.
    is_late: bool,
    /// An event of [`Self::new`] is as old as the current version.
    is_tied: bool,
    /// The last event deletes the key, which the table does not know yet.
    is_deleted: bool,
}

/// Decides about the versions of keys, batch by batch.
pub struct HistoryDecider {
    plan: Plan,
    batches: Batches,
    answers: Answers,
    /// Deletes a key that the input lacks; `None` = such keys stay.
    end: Option<At>,
    group: Option<Group>,
    picked: Vec<Picked>,
    /// Of each picked row the rows that `valid_from` and `valid_to` come from.
    times: Vec<(At, Option<At>)>,
}

impl Decider for HistoryDecider {
    /// # Errors
    /// `data-quality`: `merge-ambiguous` for different events of one key that nothing puts in order, `scd2-overlap` for
    /// versions of the table that do not follow each other, `scd2-late` and `scd2-incomplete` for late events,
    /// `source-incomplete` for a value that an event leaves out and nothing else has.
    fn take(&mut self, rows: RecordBatch) -> Result<RecordBatch> {
        for at in self.batches.add(&rows) {
            self.see(at)?;
        }
        let answer = self.answer()?;
        let mut needed = self.group.as_mut().map(Group::rows).unwrap_or_default();
        needed.extend(self.end.as_mut());
        self.batches.keep(needed)?;
        Ok(answer)
    }

    fn finish(&mut self) -> Result<RecordBatch> {
        self.close()?;
        let last = self.answer()?;
        self.answers.joined([last, self.answers.counted()?])
    }
}

impl HistoryDecider {
    fn see(&mut self, at: At) -> Result<()> {
        let is_same = match &self.group {
            Some(group) => self.batches.is_same_key(group.first, at)?,
            None => false,
        };
        if !is_same {
            self.close()?;
        }
        let mut group = self.group.take().unwrap_or_else(|| Group { first: at, ..Group::default() });
        match self.batches.origin(at)? {
            Origin::Table if self.follows(&group, at)? => group.versions.push(at),
            Origin::Table => group.overlapping = group.overlapping.or(Some(at)),
            Origin::Deletion => {
                let is_newer = match group.deletion {
                    Some(known) => self.batches.value(FROM, at)? > self.batches.value(FROM, known)?,
                    None => true,
                };
                group.deletion = if is_newer { Some(at) } else { group.deletion };
            }
            Origin::Change => self.take_event(&mut group, at)?,
        }
        self.group = Some(group);
        Ok(())
    }

    /// Whether a version follows those before it, and holds for some time.
    fn follows(&self, group: &Group, at: At) -> Result<bool> {
        let (from, to) = (self.batches.value(FROM, at)?, self.batches.value(TO, at)?);
        let is_empty = self.batches.is_null(self.plan.from, at)? || (!self.is_current(at)? && to <= from);
        let overlaps = match group.versions.last() {
            Some(before) => self.is_current(*before)? || self.batches.value(TO, *before)? > from,
            None => false,
        };
        Ok(!is_empty && !overlaps)
    }

    /// Refuses to change versions that do not follow each other. Others may have been read with them.
    fn refuse_overlapping(&self, group: &Group) -> Result<()> {
        let Some(at) = group.overlapping else { return Ok(()) };
        let shown = |column| self.batches.shown(column, at);
        let message = format!(
            "table {} has versions for {} that overlap or have no time, such as the one with valid_from = {} and \
             valid_to = {}; correct them first",
            self.plan.common.table,
            self.batches.shown_key(at),
            shown(self.plan.from),
            shown(self.plan.to)
        );
        Err(EngineError::new(ErrorClass::DataQuality, "scd2-overlap", message))
    }

    fn take_event(&mut self, group: &mut Group, at: At) -> Result<()> {
        if let Some((event, holes)) = &mut group.waiting
            && self.batches.value(FROM, *event)? == self.batches.value(FROM, at)?
        {
            self.batches.agree(*event, at)?;
            return holes.fill(&self.batches, at);
        }
        self.end_waiting(group)?;
        let holes = Holes::of(&self.batches, at)?;
        let is_first = match group.last {
            Some(last) => self.batches.value(FROM, last)? != self.batches.value(FROM, at)?,
            None => true,
        };
        if holes.are_none() || !is_first || self.batches.is_delete(at)? {
            return self.add_event(group, at);
        }
        group.waiting = Some((at, holes));
        Ok(())
    }

    /// Adds the event that waits, with the values that the row had before it.
    fn end_waiting(&mut self, group: &mut Group) -> Result<()> {
        let Some((event, holes)) = group.waiting.take() else { return Ok(()) };
        let before = self.before(group, event)?;
        if before.is_none() && self.plan.late != Late::Rebuild && !self.is_new(group, event)? {
            // No row was there for it to change, so it is late whatever its values are.
            self.refuse_overlapping(group)?;
            return self.count_late(group, event);
        }
        let event = holes.whole(&mut self.batches, event, before)?;
        self.add_event(group, event)
    }

    /// The row as it was when an event came; `None` when there was none.
    fn before(&self, group: &Group, event: At) -> Result<Option<At>> {
        let at = self.batches.value(FROM, event)?;
        let mut found = None;
        for version in &group.versions {
            let holds = self.is_current(*version)? || self.batches.value(TO, *version)? > at;
            if holds && self.batches.value(FROM, *version)? <= at {
                found = Some(*version);
            }
        }
        let Some(last) = group.last else { return Ok(found) };
        // The table may know of later events than the input.
        if let Some(version) = found
            && self.batches.value(LAST, version)? > self.batches.value(FROM, last)?
        {
            return Ok(found);
        }
        Ok(if self.batches.is_delete(last)? { None } else { Some(last) })
    }

    fn add_event(&mut self, group: &mut Group, at: At) -> Result<()> {
        self.refuse_overlapping(group)?;
        // Of one time the first event counts.
        if let Some(last) = group.last
            && self.batches.value(FROM, last)? == self.batches.value(FROM, at)?
        {
            return self.batches.agree(last, at);
        }
        if let Some(deletion) = group.deletion {
            let (deleted, time) = (self.batches.value(FROM, deletion)?, self.batches.value(FROM, at)?);
            group.is_deletion_met |= deleted == time || (group.last.is_none() && deleted < time);
        }
        group.last = Some(at);
        let arrival = self.arrival(group, at)?;
        match arrival {
            Arrival::New | Arrival::Known => {}
            Arrival::Tied => group.is_tied = true,
            Arrival::Late => self.count_late(group, at)?,
        }
        let (is_new, is_rebuilt) = (matches!(arrival, Arrival::New | Arrival::Tied), self.plan.late == Late::Rebuild);
        group.is_deleted = (is_new || (is_rebuilt && arrival == Arrival::Late)) && self.batches.is_delete(at)?;
        if is_new {
            self.push(&mut group.new, at)
        } else if is_rebuilt {
            self.push(&mut group.old, at)
        } else {
            Ok(())
        }
    }

    /// Counts an event that is late, unless the job refuses those.
    fn count_late(&mut self, group: &mut Group, at: At) -> Result<()> {
        self.refuse_late(at)?;
        self.answers.count(Outcome::Late);
        group.is_late = true;
        Ok(())
    }

    /// Adds an event. Of several with the same tracked values only the first and the last one matter.
    fn push(&self, events: &mut Vec<At>, at: At) -> Result<()> {
        let is_between = match events.as_slice() {
            [.., first, last] => self.continues(*first, *last)? && self.continues(*last, at)?,
            _ => false,
        };
        if is_between {
            events.pop();
        }
        events.push(at);
        Ok(())
    }

    /// Whether the version of one event goes on after the other.
    fn continues(&self, one: At, other: At) -> Result<bool> {
        let is_deleted = self.batches.is_delete(one)? || self.batches.is_delete(other)?;
        Ok(!is_deleted && self.batches.value(TRACKED, one)? == self.batches.value(TRACKED, other)?)
    }

    fn close(&mut self) -> Result<()> {
        let Some(mut group) = self.group.take() else { return Ok(()) };
        self.end_waiting(&mut group)?;
        if group.last.is_none() {
            // A late event that was left out shows that the input has the key.
            let Some(end) = self.end.filter(|_| !group.is_late) else { return Ok(()) };
            self.refuse_overlapping(&group)?;
            // A version that begins later than now ends in a later run.
            if !matches!(self.arrival(&mut group, end)?, Arrival::New) {
                return Ok(());
            }
            group.new.push(end);
        }
        let before = self.picked.len();
        self.pick(&group)?;
        if self.picked.len() == before && group.last.is_some() && !group.is_late {
            self.answers.count(Outcome::Unchanged);
        }
        Ok(())
    }

    fn answer(&mut self) -> Result<RecordBatch> {
        let (picked, times) = (std::mem::take(&mut self.picked), std::mem::take(&mut self.times));
        self.answers.batch(&self.batches, &picked, |column| {
            if column == self.plan.from {
                Some((self.plan.from, times.iter().map(|(from, _)| Some(*from)).collect()))
            } else if column == self.plan.to {
                // A version ends at the time of the event that ends it.
                Some((self.plan.from, times.iter().map(|(_, to)| *to).collect()))
            } else {
                None
            }
        })
    }
}

impl Group {
    fn rows(&mut self) -> Vec<&mut At> {
        let single = [Some(&mut self.first), self.overlapping.as_mut(), self.deletion.as_mut(), self.last.as_mut()];
        let several = self.versions.iter_mut().chain(&mut self.old).chain(&mut self.new);
        let waiting = self.waiting.iter_mut().flat_map(|(event, holes)| std::iter::once(event).chain(holes.rows()));
        single.into_iter().flatten().chain(several).chain(waiting).collect()
    }
}

#[cfg(test)]
mod tests;
