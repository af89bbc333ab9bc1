//! Whether a job may run with the grants of its owner. Edge: looks for the tables that it would make.

use std::sync::Arc;

use futures::StreamExt as _;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Stores, parse_url};
use lake_job::{Pipeline, TableName, location_under};
use lake_proto::ErrorClass;
use lake_proto::places::{self, Places};

use super::folder_rights::folder;
use super::grants::{Right, Scope, User};
use super::objects::{Edit, Objects, Place};
use super::stored::Stored;
use super::tables::{Tables, fresh_path};

const LOG_FOLDERS: [&str; 2] = ["_delta_log", "_lake"];

impl Stored {
    /// The catalogue of these tables, with memory of its own.
    ///
    /// # Errors
    /// `internal` when that cannot be had.
    pub fn standalone(tables: Arc<Tables>) -> Result<Self> {
        Ok(Self::new(super::runtime()?, tables))
    }

    /// What is left of `places` to the runs of a user.
    pub fn places(&self, objects: &Objects, user: &User, places: Places) -> Places {
        let name = if let User::Named(name) = user { name.clone() } else { String::new() };
        places.with_warehouse(name, objects.folder_rights(self.tables.root(), user))
    }

    /// Refuses a job that names a folder which its owner may not use. Gives the edits that make its new tables the owner's.
    ///
    /// # Errors
    /// `denied` (code `no-right`); those of the store.
    pub async fn check_job(&self, objects: &Objects, user: &User, mut job: Pipeline) -> Result<Vec<Edit>> {
        let is_its_warehouse =
            parse_url(&job.warehouse_root).is_ok_and(|root| folder(&root) == folder(self.tables.root()));
        let mut edits = Vec::new();
        for table in job.tables.iter().filter(|_| is_its_warehouse) {
            let quarantine = table.quarantine.iter().map(|quarantine| (&quarantine.name, &quarantine.location));
            for (name, location) in quarantine.chain([(&table.name, &table.location)]) {
                if *location == location_under(&job.warehouse_root, name) {
                    edits.extend(self.claim(objects, user, name).await?);
                }
            }
        }
        if is_its_warehouse {
            edits.extend(super::quarantines::job_edits(&job, objects));
        }
        let objects = objects.after_all(&edits)?;
        if is_its_warehouse {
            job = super::relocated(job, &objects).0;
        }
        let places = self.places(&objects, user, Places::default());
        for (url, right) in job.places() {
            let url = parse_url(&url).map_or(url, |url| folder(&url));
            places.check(&url, right)?;
            // An entry of a log can name the files of any table, and the gateway would read them.
            if right == places::Right::Write
                && !places.are_all()
                && url.split('/').any(|part| LOG_FOLDERS.contains(&part))
            {
                let message =
                    format!("no run may write into '{url}', which belongs to the log of a table: use another folder");
                return Err(EngineError::new(ErrorClass::Denied, "no-right", message));
            }
        }
        Ok(edits)
    }

    /// Nothing for a table that is there, or that the user may not make.
    async fn claim(&self, objects: &Objects, user: &User, name: &TableName) -> Result<Vec<Edit>> {
        let grants = &objects.grants;
        // The folder of a table without a schema could become that of a schema.
        let may_create =
            !name.schema.is_empty() && grants.allows(user, Right::Create, &Scope::Schema(name.schema.clone()));
        // A name may have an owner whose run never made the table. An administrator's run takes it back.
        let is_unowned = grants.owner(name) == User::Administrator;
        let is_free = is_unowned != (*user == User::Administrator)
            && grants.rules(name).is_none()
            && !objects.views.contains_key(name);
        if *user == User::Unknown || !may_create || !is_free {
            return Ok(Vec::new());
        }
        let own = (!grants.is_open()).then(|| Edit::Own { name: name.clone(), owner: user.clone() });
        Ok(match (objects.places.get(name), self.tables.folder(name)) {
            (Some(Place::Gone), _) => {
                [Edit::PlaceTable { name: name.clone(), path: fresh_path(name) }].into_iter().chain(own).collect()
            }
            (None, Some(url)) if own.is_some() => {
                let (store, path) = (self.tables.stores.store(&url)?, Stores::path(&url)?);
                let is_empty = store.list(Some(&path)).next().await.transpose()?.is_none();
                own.filter(|_| is_empty).into_iter().collect()
            }
            _ => Vec::new(),
        })
    }
}
