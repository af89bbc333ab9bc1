//! Opens a table, and first finishes what a publisher has left undone there. Edge.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_stores::Stores;
use url::Url;

use super::publication;
use crate::snapshot::branching;
use crate::snapshot::table::{DeltaTable, Snapshot};

impl DeltaTable {
    /// The table at `location` at its latest version; `None` when there is no Delta log. A publication that is decided and
    /// has not reached the table is finished first.
    ///
    /// # Errors
    /// `invalid-job` (code `delta-protocol`) for a table we cannot read, else the store's class.
    pub async fn open(stores: &Arc<Stores>, location: &Url) -> Result<Option<Snapshot>> {
        let found = match Self::open_log(stores, location).await? {
            Some(table) if table.may_be_prepared() => Box::pin(publication::catch_up(table)).await?,
            found => found,
        };
        if stores.branch().is_some() {
            Box::pin(branching::check_opened(stores, location, found.as_ref())).await?;
        }
        Ok(found)
    }
}
