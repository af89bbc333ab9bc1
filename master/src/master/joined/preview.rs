//! What runs would lose if they obeyed the grants of a warehouse. Edge: lists its tables.

use std::collections::BTreeSet;

use lake_engine_tables::catalog::{Objects, Right, Scope, User};
use lake_job::{Pipeline, TableName};
use lake_master_core::security::Owner;
use lake_proto::places::{self, Places};
use lake_proto::{ErrorClass, Fault};
use lake_security::token::Role;

use super::{Catalog, user};
use crate::master::Master;

/// Of one list.
const MAX_NAMES: usize = 20;

impl Master {
    /// Lines for people. Nothing is changed.
    ///
    /// # Errors
    /// `not-found` when this master finds nothing there; those of the store.
    pub(crate) async fn preview_join(&self, root: &str) -> Result<Vec<String>, Fault> {
        let catalog = Catalog::open(self, root)?;
        let (objects, tables) = (catalog.read().await?, catalog.table_names().await?);
        if tables.is_empty() && *objects == Objects::default() {
            let message =
                format!("the master finds no table and no grant in {root}: expected the --warehouse of the gateway");
            return Err(Fault::new(ErrorClass::NotFound, "warehouse", message));
        }
        let (names, schedules) = self.raft.read(|state| {
            let submitters = state.security().tokens().filter(|token| token.role == Role::Submit.name());
            let schedules = state.schedules().map(|schedule| &schedule.plan.job);
            let schedules =
                schedules.map(|job| (state.security().owner(job.submitter.as_deref()), job.pipeline.clone()));
            (submitters.map(|token| token.name.clone()).collect::<BTreeSet<_>>(), schedules.collect::<Vec<_>>())
        });
        let mut lines = Vec::new();
        for name in names {
            let label = if name.is_empty() { "tokens without a name".to_owned() } else { name.clone() };
            lines.push(format!(
                "{label}: {}",
                losses(&catalog, &objects, &user(&Owner { name, is_administrator: false }), &tables)
            ));
        }
        for (owner, pipeline) in schedules {
            let Ok(job) = Pipeline::from_json(pipeline.as_bytes()) else { continue };
            let name = job.name.clone();
            if let Err(error) = catalog.check_job(objects.clone(), user(&owner), job).await {
                lines.push(format!("the schedule of {name} will fail: {error}"));
            }
        }
        lines.push("tokens with a name become passwords of that name at gateways with --master".to_owned());
        Ok(lines)
    }
}

fn losses(catalog: &Catalog, objects: &Objects, user: &User, tables: &[TableName]) -> String {
    let places = catalog.places(objects, user, Places::default());
    let may = |table: &TableName, right| {
        catalog.tables.location_by(objects, table).is_some_and(|url| places.check(url.as_str(), right).is_ok())
    };
    let (readable, closed): (Vec<_>, Vec<_>) = tables.iter().partition(|table| may(table, places::Right::Read));
    let read_only: Vec<_> = readable.into_iter().filter(|table| !may(table, places::Right::Write)).collect();
    let parts =
        [("cannot read", closed), ("cannot write", read_only)].into_iter().filter(|(_, tables)| !tables.is_empty());
    let mut parts: Vec<String> = parts.map(|(loss, tables)| format!("{loss} {}", listed(&tables))).collect();
    if !places.are_all() && !objects.grants.allows(user, Right::Create, &Scope::Warehouse) {
        parts.push("makes tables only in schemas with CREATE".to_owned());
    }
    if parts.is_empty() { "loses no table".to_owned() } else { parts.join("; ") }
}

fn listed(tables: &[&TableName]) -> String {
    let names = tables.iter().take(MAX_NAMES).map(ToString::to_string).collect::<Vec<_>>().join(", ");
    match tables.len().saturating_sub(MAX_NAMES) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}
