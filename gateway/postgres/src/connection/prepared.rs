//! Statements that were understood. Pure.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use lake_engine_warehouse::Prepared;
use lake_gateway_base::held::Held;
use lake_syntax::{ConnectionCommand, Fetch};
use pgwire::api::Type;

use crate::statement::copy;
use crate::statement::settings::Setting;
use crate::types::kinds;

/// A statement, cheap to clone.
#[derive(Debug, Clone)]
pub struct Statement {
    action: Arc<Action>,
    /// Of one that a client has prepared, for `pg_stat_activity`.
    pub(crate) text: Arc<str>,
}

#[derive(Debug)]
pub(crate) enum Action {
    Command(ConnectionCommand),
    Query(Query),
    Copy {
        query: Query,
        format: copy::Format,
    },
    /// Its rows follow in messages of their own.
    CopyFrom(Box<copy::CopyFrom>),
    Declare {
        name: String,
        is_held: bool,
        query: Query,
    },
    Fetch {
        fetch: Fetch,
        columns: SchemaRef,
    },
}

/// A statement of the engine.
#[derive(Debug)]
pub(crate) struct Query {
    pub(super) prepared: Held<Prepared>,
    parameters: Vec<Type>,
    /// Whether its functions look into the list of tables.
    pub(super) needs_listing: bool,
    /// The variables that are set before it runs.
    pub(super) settings: Vec<Setting>,
}

impl Statement {
    pub(super) fn new(action: Action) -> Self {
        Self { action: Arc::new(action), text: Arc::default() }
    }

    pub(crate) fn action(&self) -> &Action {
        &self.action
    }

    /// The columns of its rows; `None` when it gives none.
    pub fn columns(&self) -> Option<SchemaRef> {
        match self.action() {
            Action::Query(query) if !query.is_command() => Some(query.columns()),
            Action::Fetch { columns, .. } => Some(columns.clone()),
            Action::Command(ConnectionCommand::Show(name)) => Some(super::commands::shown_columns(name.as_deref())),
            _ => None,
        }
    }

    /// The query inside, which parameters belong to.
    pub(crate) fn query(&self) -> Option<&Query> {
        match self.action() {
            Action::Query(query) | Action::Copy { query, .. } | Action::Declare { query, .. } => Some(query),
            Action::Command(_) | Action::CopyFrom(_) | Action::Fetch { .. } => None,
        }
    }
}

impl Query {
    pub(super) fn new(
        prepared: Held<Prepared>,
        declared: &[Option<Type>],
        needs_listing: bool,
        settings: Vec<Setting>,
    ) -> Self {
        let inferred = prepared.parameters().iter().enumerate();
        let parameters = inferred.map(|(at, inferred)| {
            let declared = declared.get(at).cloned().flatten().filter(|declared| *declared != Type::UNKNOWN);
            let inferred = || inferred.as_ref().map_or(Type::TEXT, |inferred| kinds::of(inferred).wire);
            declared.unwrap_or_else(inferred)
        });
        let parameters = parameters.collect();
        Self { prepared, parameters, needs_listing, settings }
    }

    /// Several may have one name.
    pub(crate) fn columns(&self) -> SchemaRef {
        crate::catalog::with_origins(self.prepared.columns(), self.prepared.origins())
    }

    /// Whether it does something instead of giving rows.
    pub(crate) fn is_command(&self) -> bool {
        self.prepared.columns().fields().is_empty() && !self.prepared.is_query()
    }

    /// The types in which clients send its parameters.
    pub(crate) fn parameters(&self) -> &[Type] {
        &self.parameters
    }
}
