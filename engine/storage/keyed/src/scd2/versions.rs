//! The versions of a key after this run, compared with those that the table has. Pure.

use lake_engine_base::Result;
use lake_job::Late;

use super::{FROM, Group, HistoryDecider, TO, TRACKED};
use crate::batches::{At, missing};
use crate::decision::{Outcome, Picked};
use crate::history::{Event, history};

impl HistoryDecider {
    /// Finds the versions of the key, and picks those that are not as the table has them.
    pub(super) fn pick(&mut self, group: &Group) -> Result<()> {
        let (known, rows) = if group.is_late && self.plan.late == Late::Rebuild {
            self.refuse_incomplete(group)?;
            (group.versions.clone(), [group.old.as_slice(), &group.new].concat())
        } else {
            let last = self.last_versions(group)?;
            let rows = [last.as_slice(), &group.new].concat();
            (last, rows)
        };
        let mut events = Vec::with_capacity(rows.len());
        for (rank, at) in rows.iter().enumerate() {
            let tracked = if self.batches.is_delete(*at)? { None } else { Some(self.batches.value(TRACKED, *at)?) };
            events.push(Event { at: self.batches.value(FROM, *at)?, rank, tracked });
        }
        let versions = history(&events);
        let row = |position: usize| rows.get(position).copied().ok_or_else(missing);
        let ends_version = versions.iter().any(|version| version.to.is_some_and(|to| to + 1 == rows.len()));
        let (mut picked, mut known) = (Vec::new(), known.into_iter().peekable());
        for version in versions {
            let (from, to, values) = (row(version.from)?, version.to.map(row).transpose()?, row(version.values)?);
            let begin = self.batches.value(FROM, from)?;
            while let Some(gone) = known.peek().copied()
                && self.batches.value(FROM, gone)? < begin
            {
                known.next();
                picked.push((Outcome::Deleted, gone, Some(gone), (gone, None)));
            }
            let same = match known.peek().copied() {
                Some(same) if self.batches.value(FROM, same)? == begin => known.next(),
                _ => None,
            };
            match same {
                None => picked.push((Outcome::Inserted, values, None, (from, to))),
                Some(same) if self.is_unchanged(same, values, to)? => {}
                Some(same) if group.is_tied && group.new.len() == 1 => {
                    picked.push((Outcome::Tied, values, Some(same), (from, to)));
                }
                Some(same) => picked.push((Outcome::Updated, values, Some(same), (from, to))),
            }
        }
        picked.extend(known.map(|gone| (Outcome::Deleted, gone, Some(gone), (gone, None))));
        if let Some(deletion) = group.last.filter(|_| group.is_deleted) {
            let outcome = if ends_version { Outcome::Remembered } else { Outcome::UnmatchedDelete };
            picked.push((outcome, deletion, None, (deletion, None)));
        }
        for (outcome, values, row, times) in picked {
            self.picked.push(Picked { outcome, values, row });
            self.times.push(times);
        }
        Ok(())
    }

    /// The versions that new events can change: the current one. An event that replaces it as a whole may continue the one
    /// before it.
    fn last_versions(&self, group: &Group) -> Result<Vec<At>> {
        let (Some(new), Some(last)) = (group.new.first(), group.versions.last()) else { return Ok(Vec::new()) };
        let at = self.batches.value(FROM, *new)?;
        if !self.is_current(*last)? && self.batches.value(TO, *last)? != at {
            return Ok(Vec::new());
        }
        let is_replaced = self.batches.value(FROM, *last)? == at && !self.continues(*last, *new)?;
        if let [.., before, _] = group.versions.as_slice()
            && is_replaced
            && self.batches.value(TO, *before)? == at
        {
            return Ok(vec![*before, *last]);
        }
        Ok(vec![*last])
    }

    /// Whether a version of the table has these values and this end.
    fn is_unchanged(&self, version: At, values: At, to: Option<At>) -> Result<bool> {
        let ends_alike = match to {
            Some(to) => self.batches.value(TO, version)? == self.batches.value(FROM, to)?,
            None => self.is_current(version)?,
        };
        Ok(ends_alike && self.batches.content(version)? == self.batches.content(values)?)
    }
}
