//! A snapshot as the next commit leaves its table, when that gives it another protocol or the metadata of another table. Pure.

use std::sync::Arc;

use delta_kernel::actions::Metadata;
use lake_engine_base::Result;

use super::{Inner, Snapshot};
use crate::schema::metadata::Reshaping;
use crate::schema::protocol::{Protocol, ProtocolChange};

impl Snapshot {
    /// The table with another protocol, which the next commit on top of it writes; `None` when it stays as it is.
    ///
    /// # Errors
    /// `invalid-job`, code `delta-feature` or `delta-protocol`.
    pub fn with_protocol(&self, change: &ProtocolChange) -> Result<Option<Self>> {
        self.check_writable()?;
        let protocol = self.inner.protocol.changed(change, self.properties())?;
        if protocol == self.inner.protocol {
            return Ok(None);
        }
        self.with_actions(self.next_metadata().clone(), protocol).map(Some)
    }

    /// The protocol that the table has after the next commit.
    pub fn next_protocol(&self) -> &Protocol {
        &self.inner.protocol
    }

    /// The metadata that the table has after the next commit.
    pub(crate) fn next_metadata(&self) -> &Metadata {
        self.reshaping().map_or_else(|| self.committed_metadata(), |reshaping| &reshaping.metadata)
    }

    /// The base of a commit that writes these two actions. Its columns stay the older ones, so no rows are written with it.
    pub(crate) fn with_actions(&self, metadata: Metadata, protocol: Protocol) -> Result<Self> {
        let reshaping = Some(Reshaping { metadata, protocol: Some(protocol.action()?) });
        Ok(Self { inner: Arc::new(Inner { protocol, reshaping, ..Inner::clone(&self.inner) }) })
    }
}
