//! The session of a client with the statements that it has prepared lately. Edge: asks the engine.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::common::ScalarValue;
use lake_engine_warehouse::{Answer, Caller, Part, Prepared, Session, Warehouse};
use lake_gateway_base::held::Held;
use lake_gateway_base::{apart, branch};
use lake_job::{BranchName, Language};
use lake_proto::{ErrorClass, Fault};
use parking_lot::Mutex;

use super::{dialect, parameters};

/// Plans that are kept between the calls of a statement: one asks for its columns, the next one for its rows.
const MOST_KNOWN: usize = 64;

pub(super) struct Client {
    pub(super) warehouse: Held<Arc<Warehouse>>,
    session: Held<Session>,
    /// Its session on the branch that a call has named last.
    on_branch: Mutex<Option<Arc<Self>>>,
    pub(super) language: Language,
    /// Its session in Spark's SQL, once a call has asked for that.
    in_spark: Mutex<Option<Arc<Self>>>,
    /// By their text.
    known: Mutex<BTreeMap<String, Held<Prepared>>>,
}

impl Client {
    pub(super) fn new(warehouse: &Held<Arc<Warehouse>>, caller: Caller) -> Result<Self, Fault> {
        Self::with_language(warehouse, caller, Language::DataFusion)
    }

    fn with_language(warehouse: &Held<Arc<Warehouse>>, caller: Caller, language: Language) -> Result<Self, Fault> {
        let session = Held::new(warehouse.session_of(caller, language)?);
        Ok(Self {
            warehouse: warehouse.clone(),
            session,
            on_branch: Mutex::default(),
            language,
            in_spark: Mutex::default(),
            known: Mutex::default(),
        })
    }

    /// The same client in Spark's SQL.
    pub(super) fn in_spark(&self) -> Result<Arc<Self>, Fault> {
        let mut known = self.in_spark.lock();
        if let Some(known) = &*known {
            return Ok(known.clone());
        }
        Ok(known.insert(Arc::new(Self::with_language(&self.warehouse, self.caller(), Language::Spark)?)).clone())
    }

    /// The same client on a branch.
    ///
    /// # Errors
    /// As [`branch::open`].
    pub(super) async fn on_branch(&self, name: BranchName) -> Result<Arc<Self>, Fault> {
        let known = self.on_branch.lock().clone();
        if let Some(known) = known.filter(|known| known.warehouse.branch() == Some(&name)) {
            return Ok(known);
        }
        let warehouse = branch::open(&self.warehouse, Some(name), &self.session.user()).await?;
        let client = Arc::new(Self::new(&warehouse, self.caller())?);
        *self.on_branch.lock() = Some(client.clone());
        Ok(client)
    }

    /// For whom its statements run.
    pub(super) fn caller(&self) -> Caller {
        Caller::clone(self.session.login())
    }

    /// The schema of names without one.
    pub(super) fn schema(&self) -> String {
        let state = self.session.context().state_ref();
        state.read().config_options().catalog.default_schema.clone()
    }

    /// Understands a statement, over the tables as they are now.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(super) async fn prepare(&self, text: &str) -> Result<Held<Prepared>, Fault> {
        let session = self.session.clone();
        let sql = text.to_owned();
        let prepared = apart::apart(move || async move {
            let statement = session.parse(&sql)?;
            dialect::check(&statement)?;
            session.prepare_statement(statement).await.map(Held::new)
        })
        .await?;
        let mut known = self.known.lock();
        if known.len() >= MOST_KNOWN {
            known.clear();
        }
        known.insert(text.to_owned(), prepared.clone());
        Ok(prepared)
    }

    /// The parts in which the rows of a statement can be read at once; none where they are read as a whole.
    ///
    /// # Errors
    /// As [`Self::run`].
    pub(super) async fn parts(&self, text: &str, values: &[ScalarValue]) -> Result<Vec<Part>, Fault> {
        let known = self.known.lock().get(text).cloned();
        let prepared = match known {
            Some(prepared) => prepared,
            None => self.prepare(text).await?,
        };
        let values = parameters::fitted(values, prepared.parameters())?;
        Ok(apart::parts(&self.session, &prepared, values).await?)
    }

    /// Runs a statement with these values for its parameters, for all of its rows or for a part of them.
    ///
    /// # Errors
    /// What is wrong with it or with the values. What a query meets on its way is in its rows.
    pub(super) async fn run(&self, text: &str, values: &[ScalarValue], part: Option<Part>) -> Result<Answer, Fault> {
        let known = self.known.lock().get(text).cloned();
        let answer = match known {
            None => {
                let prepared = self.prepare(text).await?;
                self.run_prepared(&prepared, values, part).await?
            }
            Some(prepared) => match self.run_prepared(&prepared, values, part).await {
                // The tables have other columns by now. Only queries have columns, and those may run twice.
                Err(fault) if fault.class == ErrorClass::Conflict && !prepared.columns().fields().is_empty() => {
                    let prepared = self.prepare(text).await?;
                    self.run_prepared(&prepared, values, part).await?
                }
                answer => answer?,
            },
        };
        // It may have changed what names mean.
        if matches!(answer, Answer::Done { .. }) {
            self.known.lock().clear();
        }
        Ok(answer)
    }

    async fn run_prepared(
        &self,
        prepared: &Held<Prepared>,
        values: &[ScalarValue],
        part: Option<Part>,
    ) -> Result<Answer, Fault> {
        let values = parameters::fitted(values, prepared.parameters())?;
        let of_part = part.map(|part| Held::new(prepared.part(part)));
        Ok(apart::run(&self.session, of_part.as_ref().unwrap_or(prepared), values).await?)
    }
}
