//! The statements of a session as the audit has them. Edge.

use std::sync::Arc;

use lake_engine_activity::audit::{Event, Kind};
use lake_engine_base::read_set::ReadSet;
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::Edit;
use lake_proto::{ErrorClass, Fault};

use super::Session;
use crate::Prepared;
use crate::statement::bound::BoundStatement;

impl Session {
    /// Plans a statement. One that is refused now never runs, so it is recorded here.
    pub(crate) async fn prepare_bound(&self, statement: BoundStatement, text: &str) -> Result<Prepared> {
        let (statement, reads) = (Arc::new(statement), ReadSet::default());
        let prepared = reads.clone().scope(Box::pin(self.plan_bound(statement.clone(), text))).await;
        prepared.inspect_err(|error| self.record_refusal(self.event(&statement, text), &reads, error))
    }

    /// Records a statement that has failed with `error`, if that is a refusal.
    pub(super) fn record_refusal(&self, event: Event, reads: &ReadSet, error: &EngineError) {
        if error.class() == ErrorClass::Denied {
            let event = Event { tables: reads.names(), ..event };
            self.warehouse.journal.record(event.with_fault(Some(&Fault::from(error.clone()))));
        }
    }

    /// For a statement that begins now.
    pub(crate) fn event(&self, statement: &BoundStatement, text: &str) -> Event {
        let (kind, target) = match statement {
            BoundStatement::EditCatalog { edit: Edit::Own { name, .. } | Edit::Rule { table: name, .. }, .. } => {
                (Kind::Grant, Some(name))
            }
            BoundStatement::Grant { .. } | BoundStatement::CreateRole { .. } => (Kind::Grant, None),
            _ => (Kind::Statement, statement.written_table()),
        };
        Event {
            statement: Some(text.to_owned()),
            branch: self.warehouse.branch().map(ToString::to_string),
            target: target.map(ToString::to_string),
            ..Event::by(kind, self.login.clone())
        }
    }
}
