//! Which locations and files of tables a process and its users may use. Edge: reads the live files of tables outside the warehouse.

use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{Snapshot, elsewhere};
use lake_job::TableName;
use lake_proto::ErrorClass;
use lake_proto::places::Right as Use;
use url::Url;

use super::Tables;
use crate::catalog::grants::{Grants, Right, Scope, User};
use crate::catalog::outside::Outside;

impl Tables {
    /// Refuses a `LOCATION` that this process may not use. Outside the warehouse it must be writable, so that no way to write a
    /// table by its name needs a check of its own.
    ///
    /// # Errors
    /// `denied` (code `local-denied`).
    pub fn check_location(&self, url: &Url) -> Result<()> {
        let Some(path) = self.path_below_root(url) else { return self.check_outside(url, Use::Write) };
        let is_plain =
            |part: &str| part.starts_with(|first: char| first.is_ascii_alphanumeric()) && !part.contains('%');
        if self.allows_all_locations() || path.split('/').all(is_plain) {
            return Ok(());
        }
        let message =
            format!("'{url}' is no folder for a table of the warehouse: expected one such as {}/gold/sales", self.root);
        Err(EngineError::new(ErrorClass::Denied, "local-denied", message))
    }

    /// Refuses what a user may not do with a table. Outside the warehouse its folder decides, for all users alike.
    ///
    /// # Errors
    /// `denied` (code `no-right` or `local-denied`).
    pub fn check_right(&self, grants: &Grants, user: &User, right: Right, name: &TableName) -> Result<()> {
        match Outside::location(name) {
            Some(location) if right == Right::Select => self.check_outside(&location, Use::Read),
            Some(location) => self.check_outside(&location, Use::Write),
            None => grants.check(user, right, &Scope::Table(name.clone())),
        }
    }

    /// Refuses a table outside the warehouse with files that may not be read. Others write its log, which could name the files of
    /// any table.
    ///
    /// # Errors
    /// `denied` (code `local-denied`); those of the store.
    pub async fn check_files(&self, name: &TableName, table: &Snapshot) -> Result<()> {
        let is_inside = Outside::location(name).is_none() && self.path_below_root(table.location()).is_some();
        if is_inside || self.allows_all_locations() {
            return Ok(());
        }
        let files = Box::pin(table.live_files()).await?;
        for file in files.iter() {
            for url in elsewhere(table.location(), file)? {
                let checked = self.check_outside(&url, Use::Read);
                checked.map_err(|error| error.within(format!("a file of the table '{}'", table.location())))?;
            }
        }
        Ok(())
    }

    pub(super) fn check_outside(&self, url: &Url, right: Use) -> Result<()> {
        if self.allows_all_locations() {
            return Ok(());
        }
        // Links can lead out of a folder, and scans of tables open their files without a guard.
        if url.scheme() == "file" {
            let message = format!(
                "'{url}' is on the host of a shared gateway, whose tables are in its warehouse or in an object store: use one of these, or run \
                 the program with spark-submit"
            );
            return Err(EngineError::new(ErrorClass::Denied, "local-denied", message));
        }
        self.outside.get().unwrap_or(&Outside::default()).check(url.as_str(), right)
    }
}
