//! Whether an event is news for its key, and what is refused when it is late. Pure.

use lake_engine_base::{EngineError, Result};
use lake_job::Late;
use lake_proto::ErrorClass;

use super::{FROM, Group, HistoryDecider, LAST, LATER, SETTLED, TO, TRACKED_EARLY};
use crate::batches::At;

/// What an event is to the versions that a key has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Arrival {
    /// It is newer than all that is known of the key.
    New,
    /// As old as the current version, with other values in columns that are not tracked.
    Tied,
    /// The versions are as if it had come already.
    Known,
    /// It changes versions that newer events have made.
    Late,
}

impl HistoryDecider {
    /// The newest time that the table has of the key.
    fn newest(&self, group: &Group) -> Result<Option<(usize, At)>> {
        let version = group.versions.last().into_iter().flat_map(|at| [(FROM, *at), (TO, *at), (LAST, *at)]);
        let mut newest: Option<(usize, At)> = None;
        for (list, at) in version.chain(group.deletion.map(|at| (FROM, at))) {
            let is_newer = match newest {
                Some((known, row)) => self.batches.value(list, at)? > self.batches.value(known, row)?,
                None => true,
            };
            if is_newer {
                newest = Some((list, at));
            }
        }
        Ok(newest)
    }

    /// Whether an event is newer than all that the table has of its key.
    pub(super) fn is_new(&self, group: &Group, event: At) -> Result<bool> {
        let Some((list, newest)) = self.newest(group)? else { return Ok(true) };
        let age = self.batches.value(FROM, event)?.cmp(&self.batches.value(list, newest)?);
        Ok(age.is_gt() || (age.is_eq() && self.overtakes(group, event)?))
    }

    /// Events must come in their order, the oldest first.
    pub(super) fn arrival(&self, group: &mut Group, event: At) -> Result<Arrival> {
        if self.is_new(group, event)? {
            return Ok(Arrival::New);
        }
        let at = self.batches.value(FROM, event)?;
        while let Some(version) = group.versions.get(group.passed).copied()
            && self.batches.value(FROM, version)? <= at
        {
            group.met += usize::from(self.batches.value(FROM, version)? == at);
            group.passed += 1;
        }
        let version = group.passed.checked_sub(1).and_then(|last| group.versions.get(last)).copied();
        if let Some(version) = version {
            group.ended += usize::from(self.batches.value(TO, version)? == at);
        }
        let is_delete = self.batches.is_delete(event)?;
        match version {
            Some(version) if self.is_current(version)? || self.batches.value(TO, version)? > at => {
                self.arrival_in(version, event, is_delete)
            }
            // Nothing was there at that time.
            _ => Ok(if is_delete { Arrival::Known } else { Arrival::Late }),
        }
    }

    /// What the event is to the version in whose time it lies.
    fn arrival_in(&self, version: At, event: At, is_delete: bool) -> Result<Arrival> {
        let (at, last) = (self.batches.value(FROM, event)?, self.batches.value(LAST, version)?);
        let age = self.batches.sequence(event)?.cmp(&self.batches.sequence(version)?);
        if at == last && age.is_lt() {
            // Another event of its time counts, the one whose values the version has.
            return Ok(Arrival::Known);
        }
        if is_delete {
            return Ok(Arrival::Late);
        }
        let is_current = self.is_current(version)?;
        if age.is_ne() {
            // Newer events have set the values that are not tracked.
            let is_known = at < last && self.are_alike(TRACKED_EARLY, &self.plan.tracked, version, event)?;
            return Ok(if is_known { Arrival::Known } else { Arrival::Late });
        }
        let is_same = if is_current {
            self.batches.content(version)? == self.batches.content(event)?
        } else {
            self.are_alike(SETTLED, &self.plan.common.compared, version, event)?
        };
        Ok(match (is_same, is_current && self.continues(version, event)?) {
            (true, _) => Arrival::Known,
            (false, true) => Arrival::Tied,
            (false, false) => Arrival::Late,
        })
    }

    /// Whether two rows are equal in a list of columns, and in those of `columns` that came later where both have a value.
    fn are_alike(&self, list: usize, columns: &[usize], one: At, other: At) -> Result<bool> {
        for (own, column) in (LATER..).zip(&self.plan.later).filter(|(_, column)| columns.contains(column)) {
            let has_values = !self.batches.is_null(*column, one)? && !self.batches.is_null(*column, other)?;
            if has_values && self.batches.value(own, one)? != self.batches.value(own, other)? {
                return Ok(false);
            }
        }
        Ok(self.batches.value(list, one)? == self.batches.value(list, other)?)
    }

    /// Whether the event counts more than all that is known of its time, which is the newest one. The version before it may
    /// then keep values that held for no time, so a rebuild is more exact where it is possible.
    fn overtakes(&self, group: &Group, event: At) -> Result<bool> {
        if self.plan.late == Late::Rebuild {
            return Ok(false);
        }
        let at = self.batches.value(FROM, event)?;
        let deletion = match group.deletion {
            Some(deletion) if self.batches.value(FROM, deletion)? == at => Some(deletion),
            _ => None,
        };
        let version = group.versions.last().copied();
        if let Some(version) = version
            && deletion.is_none()
            && self.batches.value(TO, version)? == at
        {
            // Nothing says how much the deletion counts that ended it.
            return Ok(false);
        }
        for known in version.into_iter().chain(deletion) {
            if self.batches.sequence(known)? >= self.batches.sequence(event)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) fn is_current(&self, version: At) -> Result<bool> {
        self.batches.is_null(self.plan.to, version)
    }

    /// Refuses a late event where the job says so, or where nothing else can be done.
    ///
    /// # Errors
    /// `data-quality` (code `scd2-late`), or `conflict` (code `scd2-moment`).
    pub(super) fn refuse_late(&self, event: At) -> Result<()> {
        let (common, key) = (&self.plan.common, self.batches.shown_key(event));
        let Some(sequence) = common.sequence.first() else {
            let message = format!(
                "table {} has a version for {key} that begins after the moment of this run: a later run has written it, or \
                 clocks differ; run the job again",
                common.table
            );
            return Err(EngineError::new(ErrorClass::Conflict, "scd2-moment", message));
        };
        if self.plan.late != Late::Fail {
            return Ok(());
        }
        let (column, value) = (self.batches.name(*sequence), self.batches.shown(*sequence, event));
        let message = format!(
            "the input has a row for {key} with {column} = {value}, and table {} has others of this key that are as new or \
             newer; this step committed nothing; late = \"ignore\" leaves such rows out",
            common.table
        );
        Err(EngineError::new(ErrorClass::DataQuality, "scd2-late", message))
    }

    /// How many versions the input must have ended by deletions. Where it is the whole truth, keys that it lacks end, too.
    fn deleted(&self, group: &Group) -> Result<usize> {
        if self.plan.common.is_whole {
            return Ok(group.ended);
        }
        let mut count = 0;
        for (number, version) in group.versions.iter().enumerate() {
            let goes_on = match group.versions.get(number + 1) {
                Some(next) => self.batches.value(FROM, *next)? == self.batches.value(TO, *version)?,
                None => self.is_current(*version)?,
            };
            count += usize::from(!goes_on);
        }
        Ok(count)
    }

    /// Refuses to make the versions of a key anew from an input that lacks events which they were made from.
    ///
    /// # Errors
    /// `data-quality` (code `scd2-incomplete`).
    pub(super) fn refuse_incomplete(&self, group: &Group) -> Result<()> {
        let is_deletion_met = self.plan.common.is_whole || group.deletion.is_none() || group.is_deletion_met;
        if group.met == group.versions.len() && group.ended == self.deleted(group)? && is_deletion_met {
            return Ok(());
        }
        let message = format!(
            "a row for {} arrived late, and the input lacks rows that its versions in table {} were made from: late = \
             \"rebuild\" needs an input that keeps all rows; late = \"ignore\" leaves late rows out",
            self.batches.shown_key(group.first),
            self.plan.common.table
        );
        Err(EngineError::new(ErrorClass::DataQuality, "scd2-incomplete", message))
    }
}
