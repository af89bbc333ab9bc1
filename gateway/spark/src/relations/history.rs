//! `DeltaTable.history(n)`, which reads only so many entries of the log. Pure.

use lake_proto::Fault;
use lake_spark_proto::Limit;

use super::Writer;
use crate::depth::Depth;
use crate::part::{Asked, Lendable, Part};

impl Writer<'_> {
    /// A limit whose input is the history of a table.
    pub(super) fn last_commits(&mut self, limit: &Limit, depth: Depth) -> Result<Part, Fault> {
        let lent_before = self.lent.len();
        let part = self.over(limit.input.as_ref(), depth, &format!("LIMIT {}", limit.limit))?;
        if let Some((_, Lendable::Known(Asked::History { most, .. }))) = self.lent.get_mut(lent_before) {
            *most = usize::try_from(limit.limit).ok();
        }
        Ok(part)
    }
}
