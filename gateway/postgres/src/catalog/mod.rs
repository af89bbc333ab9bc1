//! The warehouse as PostgreSQL's catalogue: `pg_catalog`, `information_schema` and their functions. Edge: asks the warehouse.
//!
//! Rooms: [`listing`] (tables and views with their ids), [`facts`] (what a connection knows of itself and of the warehouse),
//! [`columns`] (relations out of columns), [`pg_catalog`] and [`information_schema`] (the relations), [`functions`],
//! [`mod@format`] and [`lookups`] (the functions).

mod columns;
mod facts;
mod format;
mod functions;
mod information_schema;
mod listing;
mod lookups;
mod pg_catalog;

use std::sync::Arc;

use datafusion::catalog::{CatalogProviderList, MemoryCatalogProviderList, SchemaProvider};
use datafusion::error::DataFusionError;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::prelude::SessionContext;
use datafusion_pg_catalog::pg_catalog::context::EmptyContextProvider;
use datafusion_pg_catalog::pg_catalog::generate_series_arg_coercion::CoerceIntArgsToBigInt;
use datafusion_pg_catalog::pg_catalog::oid_type_planner::PgOidTypePlanner;
use datafusion_pg_catalog::pg_catalog::{PgCatalogSchemaProvider, PgCatalogStaticTables};
use lake_engine_base::EngineError;

pub(crate) use self::facts::{Facts, Identity};
use self::information_schema::InformationSchema;
pub use self::listing::{Listing, Relation};
use self::lookups::Known;
use self::pg_catalog::{Others, PgCatalog};

/// What is the same for all connections: relations without a table of the warehouse, types and functions by name.
#[derive(Debug)]
pub struct Fixed {
    tables: Arc<PgCatalogStaticTables>,
    others: Arc<Others>,
    known: Arc<Known>,
}

impl Fixed {
    /// Takes some milliseconds.
    ///
    /// # Errors
    /// `internal` when the tables that were compiled in cannot be read.
    pub fn load() -> Result<Self, EngineError> {
        let tables = Arc::new(PgCatalogStaticTables::try_new()?);
        let known = Arc::new(Known::of(&tables));
        let nothing: Arc<dyn CatalogProviderList> = Arc::new(MemoryCatalogProviderList::new());
        let others = Arc::new(PgCatalogSchemaProvider::try_new(nothing, tables.clone(), EmptyContextProvider)?);
        Ok(Self { tables, others, known })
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
        ("pg_catalog", Arc::new(PgCatalog { facts: facts.clone(), others: fixed.others.clone() })),
        ("information_schema", Arc::new(InformationSchema::new(facts))),
    ];
    for (name, schema) in schemas {
        catalog.register_schema(name, schema)?;
    }

    for function in functions::all(facts).into_iter().chain(lookups::all(&fixed.known, facts)) {
        context.register_udf(function);
    }
    context.register_udf(format::format_function(facts));
    context.register_udtf("pg_get_keywords", fixed.tables.pg_get_keywords.clone());
    let state = context.state_ref();
    let typed =
        SessionStateBuilder::new_from_existing(state.read().clone()).with_type_planner(Arc::new(PgOidTypePlanner));
    *state.write() = typed.build();
    CoerceIntArgsToBigInt::widen(context);
    Ok(())
}
