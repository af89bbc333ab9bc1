//! The warehouse as PostgreSQL's catalogue: `pg_catalog`, `information_schema` and their functions. Edge: asks the warehouse.
//!
//! Rooms: [`listing`] (tables and views with their ids), [`backends`] (who is connected), [`facts`] (what a connection knows of
//! itself and of the warehouse), [`roles`] (users and owners), [`builtin`] and [`type_names`] (PostgreSQL's own objects),
//! [`columns`] and [`definitions`] (relations out of columns), [`pg_catalog`], [`relations`], [`activity`] and
//! [`information_schema`] (the relations), [`udf`], [`functions`], [`lookups`], [`privileges`], [`sizes`] and [`inventory`] (the
//! functions).

mod activity;
mod backends;
mod builtin;
mod columns;
mod definitions;
mod facts;
mod functions;
mod information_schema;
mod inventory;
mod listing;
mod lookups;
mod origins;
mod pg_catalog;
mod policies;
mod privileges;
mod relations;
mod roles;
mod sizes;
mod type_names;
mod udf;

use std::sync::Arc;

use datafusion::catalog::SchemaProvider;
use datafusion::error::DataFusionError;
use datafusion::prelude::SessionContext;
use lake_engine_base::EngineError;

use self::backends::Backends;
pub(crate) use self::backends::{Backend, Identity};
use self::builtin::Builtin;
pub(crate) use self::facts::Facts;
use self::information_schema::InformationSchema;
pub use self::listing::{Listing, Relation};
pub(crate) use self::origins::with_origins;
use self::pg_catalog::PgCatalog;

/// What is the same for all connections.
#[derive(Debug)]
pub struct Fixed {
    pub(crate) backends: Arc<Backends>,
    builtin: Arc<Builtin>,
    /// In microseconds since 1970.
    started: i64,
    port: u16,
}

impl Fixed {
    /// For a gateway that listens on this port. Takes some milliseconds.
    ///
    /// # Errors
    /// `internal` when the tables that were compiled in cannot be read.
    pub fn load(port: u16) -> Result<Self, EngineError> {
        Ok(Self { backends: Arc::default(), builtin: Arc::new(Builtin::load()?), started: backends::now(), port })
    }
}

/// Adds the catalogue to a session.
///
/// # Errors
/// `internal` when the session takes no further schemas.
pub(crate) fn register(context: &SessionContext, fixed: &Fixed, facts: &Arc<Facts>) -> Result<(), EngineError> {
    let name = context.state_ref().read().config_options().catalog.default_catalog.clone();
    let missing = || DataFusionError::Internal(format!("the session has no catalog '{name}'"));
    let catalog = context.catalog(&name).ok_or_else(missing)?;
    let schemas: [(&str, Arc<dyn SchemaProvider>); 2] = [
        ("pg_catalog", Arc::new(PgCatalog { facts: facts.clone(), builtin: fixed.builtin.clone() })),
        ("information_schema", Arc::new(InformationSchema::new(facts))),
    ];
    for (name, schema) in schemas {
        catalog.register_schema(name, schema)?;
    }

    let mut all = functions::all(facts, fixed.started, fixed.port);
    all.extend(lookups::functions(&fixed.builtin, facts));
    all.extend(privileges::functions(facts));
    all.extend(sizes::functions(facts));
    all.extend(activity::functions(facts));
    all.into_iter().for_each(|function| context.register_udf(function));
    context.register_udtf("pg_get_keywords", fixed.builtin.keywords.clone());
    let inventory = inventory::lake_functions(&context.state_ref().read());
    context.register_udf(inventory);
    Ok(())
}
