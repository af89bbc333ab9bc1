//! Gives the tables that a run has made to the user of the program, who can then fill them again. A job makes them for the
//! administrators. Edge.

use std::sync::Arc;

use futures::future::BoxFuture;
use lake_engine_warehouse::{User, Warehouse};
use lake_gateway_base::apart;
use lake_gateway_base::held::Held;
use lake_job::{Language, TableName};
use lake_proto::ErrorClass;
use tokio::sync::oneshot;
use tokio_util::task::TaskTracker;

use crate::tables::whole_name;

/// The tables that a run makes, and for whom.
#[derive(Clone)]
pub(super) struct NewTables {
    pub(super) warehouse: Held<Arc<Warehouse>>,
    pub(super) user: User,
    pub(super) names: Vec<TableName>,
}

/// Gives them away, also when it is dropped because its program was stopped.
pub(super) struct Handover {
    tables: NewTables,
    given: oneshot::Sender<()>,
}

impl Handover {
    /// When it is dropped, one of `tasks` waits for `end`, the end of the run, and gives the tables away then.
    pub(super) fn new(tables: NewTables, tasks: &TaskTracker, end: BoxFuture<'static, ()>) -> Self {
        let (given, waiting) = oneshot::channel();
        if !tables.names.is_empty() {
            let left = tables.clone();
            tasks.spawn(async move {
                if waiting.await.is_err() {
                    end.await;
                    Box::pin(left.give()).await;
                }
            });
        }
        Self { tables, given }
    }

    /// The run is over.
    pub(super) async fn finish(self) {
        Box::pin(self.tables.give()).await;
        // Without new tables no task waits.
        let _ = self.given.send(());
    }
}

impl NewTables {
    async fn give(&self) {
        let User::Named(user) = self.user.clone() else { return };
        for table in &self.names {
            let given = async {
                let session = Held::new(self.warehouse.session(Language::DataFusion)?);
                let text = format!("ALTER TABLE {} OWNER TO \"{}\"", whole_name(table), user.replace('"', "\"\""));
                let statement = apart::prepare(&session, &text).await?;
                apart::run(&session, &statement, Vec::new()).await.map(drop)
            };
            match given.await {
                Ok(()) => {}
                // The run has ended before it.
                Err(error) if error.class() == ErrorClass::NotFound => {}
                Err(error) => {
                    tracing::warn!(%table, user, "a table of a pipeline belongs to the administrators: {error}")
                }
            }
        }
    }
}
