//! Authorizes a prepared statement, and runs it as a query or a command. Edge.

pub(crate) mod parameters;
pub(crate) mod prepare;

use std::sync::Arc;

use datafusion::common::ScalarValue;
use lake_engine_activity::journal::Watch;
use lake_engine_activity::queue::Size;
use lake_engine_base::memory::Account;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_session::unread;
use lake_engine_sql::rounding::rounded;
use lake_job::Language;

use self::prepare::columns;
use crate::commands::dml::change_rows;
use crate::commands::writes::save::save_rows;
use crate::commands::{run_command, run_planned, writes};
use crate::planner::column_metadata::with_declared_types;
use crate::planner::result_key::fingerprint;
use crate::session::Session;
use crate::session::rows::check_columns;
use crate::statement::bound::BoundStatement;
use crate::{Answer, Prepared};

impl Session {
    /// Runs it over the tables as they are now. Dropping the answer's stream cancels the query and frees everything.
    ///
    /// # Errors
    /// What is wrong with the statement by now; `denied` (code `no-right`) when its user may not run it; those of the store. What
    /// a query meets on its way is in its stream.
    pub async fn run(&self, prepared: &Prepared, parameters: Vec<ScalarValue>) -> Result<Answer> {
        let running = self.warehouse.journal.begin(self.event(&prepared.statement, &prepared.text));
        let watch = running.watch();
        let changed = Box::pin(self.changed_location(&prepared.statement)).await;
        let account = Account::open().with_quota(self.warehouse.quota(&self.login.user));
        let start = account.scope(Box::pin(self.redacting(Box::pin(self.start(prepared, parameters, &watch)))));
        // The rows of other statements report a commit, which a kill must not turn into a failure.
        let is_query = matches!(*prepared.statement, BoundStatement::Query(_) | BoundStatement::Explain { .. });
        let answer = running.answer(start).await;
        self.end_statement();
        let answer = match answer? {
            Answer::Rows(rows) if is_query => Answer::Rows(account.stream(rows)),
            answer => answer,
        };
        self.invalidate_caches(&prepared.statement, changed.as_deref());
        Ok(match (answer, self.warehouse.longest_pause()) {
            (Answer::Rows(rows), Some(longest_pause)) => Answer::Rows(unread::limited(rows, longest_pause)),
            (answer, _) => answer,
        })
    }

    async fn start(&self, prepared: &Prepared, parameters: Vec<ScalarValue>, watch: &Watch) -> Result<Answer> {
        let (expected, found) = (prepared.parameters.len(), parameters.len());
        if expected != found {
            let message = format!("the statement has {expected} parameters, and there are {found} values");
            return Err(EngineError::invalid("parameters", message));
        }
        let bound;
        let (prepared, parameters) = if self.language == Language::Postgres && expected > 0 {
            let statement = Arc::new(parameters::bind(&prepared.statement, &prepared.parameters, &parameters)?);
            bound = Prepared { statement, ..prepared.clone() };
            (&bound, Vec::new())
        } else {
            (prepared, parameters)
        };
        Box::pin(self.permit(&prepared.statement)).await?;
        let reads_rows =
            prepared.statement.query().is_some() && !matches!(*prepared.statement, BoundStatement::DescribeQuery(_));
        if prepared.statement.is_work() || (reads_rows && self.has_pending_cache()) {
            self.take_place(watch, Size::Large, self.shared_place.get()).await?;
        }
        let _held = Box::pin(self.hold(&prepared.statement)).await?;
        if let BoundStatement::ChangeRows(change) = prepared.statement.as_ref() {
            return Box::pin(change_rows(self, change, &parameters)).await;
        }
        if let BoundStatement::Write { name, query, write } = prepared.statement.as_ref() {
            return Box::pin(save_rows(self, &prepared.statement, name, query, write)).await;
        }
        let is_write =
            matches!(*prepared.statement, BoundStatement::Insert { .. } | BoundStatement::CreateTable { .. });
        let mut attempt = 0;
        loop {
            attempt += 1;
            match Box::pin(self.plan_and_run(prepared, parameters.clone(), watch)).await {
                Err(error)
                    if (error.kind() == ErrorCode::PublishRace
                        || (is_write && error.kind() == ErrorCode::DeltaConflict))
                        && attempt < writes::ATTEMPTS => {}
                answer => return answer,
            }
        }
    }

    async fn plan_and_run(&self, prepared: &Prepared, parameters: Vec<ScalarValue>, watch: &Watch) -> Result<Answer> {
        let planned = match prepared.statement.query() {
            Some(query) => {
                let mut planned = Box::pin(self.plan_statement(&prepared.statement, query)).await?;
                if !parameters.is_empty() {
                    if prepared.fingerprint.is_some_and(|before| before != fingerprint(&planned)) {
                        // Before the values are in it, because these may give its columns other types.
                        let now = columns(&planned, &prepared.parameters)?;
                        check_columns(&prepared.columns, &now)?;
                    }
                    // Only its value says whether a parameter has a fraction.
                    planned.plan = rounded(planned.plan.with_param_values(parameters)?, &planned.context.state())?;
                }
                Some(planned)
            }
            None => None,
        };
        let is_bound = self.language == Language::Postgres && !prepared.parameters.is_empty();
        match planned {
            Some(planned) if prepared.is_query() => {
                if is_bound {
                    parameters::check_columns(&prepared.columns, planned.plan.schema().as_arrow())?;
                }
                Ok(match Box::pin(self.rows(prepared, &planned, watch)).await? {
                    Answer::Rows(rows) if is_bound => Answer::Rows(parameters::as_prepared(rows, &prepared.columns)),
                    Answer::Rows(rows) => Answer::Rows(with_declared_types(rows, &prepared.columns)),
                    other => other,
                })
            }
            Some(planned) => Box::pin(run_planned(self, &prepared.statement, planned)).await,
            None => Box::pin(run_command(self, &prepared.statement)).await,
        }
    }
}
