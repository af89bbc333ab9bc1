//! Rows are added, or replace all rows of the table: nothing that is there has to be read. Edge.

use lake_engine_base::Result;
use lake_engine_delta::Change;
use lake_macros::async_impl;

use super::target::Target;
use super::{Mode, Rows, Uncommitted, Writer};

/// A mode whose commit depends on the new rows alone.
pub(super) struct Plain {
    pub(super) verb: &'static str,
    /// What the commit does to the table.
    pub(super) change: fn() -> Change,
}

#[async_impl]
impl Mode for Plain {
    fn verb(&self) -> &'static str {
        self.verb
    }

    async fn write(&self, rows: Rows<'_>, _target: &Target, writer: &Writer<'_>) -> Result<Uncommitted> {
        let written = writer.write(rows).await?;
        Ok(Uncommitted::new(written, (self.change)()))
    }
}
