//! What the log has beside the metadata: the columns of clustering, the highest row id and the last timestamp. Edge: reads the log.

use std::sync::Arc;

use delta_kernel::actions::Metadata;
use lake_engine_base::{EngineError, Result};

use super::{Inner, Snapshot};
use crate::log::position::Position;
use crate::log::{clustering, entry};
use crate::schema::definition::CLUSTER_BY;
use crate::schema::metadata::{properties_of, with_properties};
use crate::schema::protocol::{COMMIT_TIMESTAMPS, is_true};

impl Snapshot {
    /// The same with the columns of liquid clustering among its properties.
    pub(super) async fn with_clustering(self) -> Result<Self> {
        if !self.is_clustered() {
            return Ok(self);
        }
        let domain = self.ask(|kernel, engine| kernel.get_domain_metadata_internal(entry::CLUSTERING_DOMAIN, engine));
        let list = Box::pin(domain).await?.and_then(|domain| clustering::column_list(&domain, self.columns()));
        let metadata = with_properties(self.committed_metadata(), [(CLUSTER_BY, list)])?;
        let (properties, clustered_metadata) = (properties_of(&metadata), Some(Arc::new(metadata)));
        Ok(Self { inner: Arc::new(Inner { properties, clustered_metadata, ..Arc::unwrap_or_clone(self.inner) }) })
    }

    /// The metadata of its version, whatever the next commit makes of it.
    pub(super) fn committed_metadata(&self) -> &Metadata {
        self.inner.clustered_metadata.as_deref().unwrap_or_else(|| self.inner.kernel.metadata())
    }

    /// Where the next entry of its log goes on.
    ///
    /// # Errors
    /// The store's class; `internal` when the log does not say what it has to.
    pub(crate) async fn position(&self) -> Result<Position> {
        let (numbers_rows, has_timestamps) = (self.numbers_rows(), is_true(self.properties(), COMMIT_TIMESTAMPS));
        if !numbers_rows && !has_timestamps {
            return Ok(Position::default());
        }
        let (last_ms, mark) = self
            .ask(move |kernel, engine| {
                let mark = numbers_rows.then(|| kernel.get_domain_metadata_internal(entry::ROW_TRACKING, engine));
                Ok((kernel.get_in_commit_timestamp(engine)?, mark.transpose()?))
            })
            .await?;
        let timestamp_ms = match last_ms {
            None if has_timestamps => {
                let last = entry::find(self.stores().rooted(self.location())?.as_ref(), self.version()).await?;
                Some(last.map_or(0, |last| last.written.timestamp_millis()))
            }
            last_ms => last_ms.filter(|_| has_timestamps),
        };
        let damaged =
            || EngineError::internal(format!("the log of table '{}' has lost count of rows", self.location()));
        let row_id = match mark {
            Some(Some(mark)) => Some(entry::highest_row_id(&mark).ok_or_else(damaged)?),
            // No row has a number yet.
            Some(None) => Some(-1),
            None => None,
        };
        Ok(Position { timestamp_ms, row_id })
    }
}
