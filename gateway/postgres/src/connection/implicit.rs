//! Statements that are sent together without BEGIN, as one transaction. Edge: asks the engine.
//!
//! At a statement that needs a commit of its own, the earlier ones are committed, the client gets a notice, and each further
//! statement has its own commit.

use datafusion::common::ScalarValue;
use lake_engine_warehouse::IsolationLevel;
use lake_gateway_base::apart::{self, apart};
use lake_gateway_base::problem::Problem;
use lake_syntax::ConnectionCommand;

use super::Connection;
use super::answer::Answer;
use super::prepared::{Action, Statement};
use crate::transaction::{Block, Transaction, isolation_level};
use crate::variables::Variables;

/// How the engine's refusals end when a statement needs a commit of its own.
const COMMIT_FIRST: &str = "COMMIT first";
/// Another writer has committed to the same table first, as class and code.
const LOST_RACE: &str = "conflict/delta-conflict";
const MAX_REPLAYS: usize = 50;
const MAX_REPLAYED_STATEMENTS: usize = 10_000;
const MAX_REPLAYED_BYTES: usize = 16 << 20;
const SPLIT: &str = "these statements are not one transaction, because one of them needs a commit of its own: each is \
                     committed by itself";

/// What is kept of an implicit transaction.
#[derive(Default)]
pub(super) struct Implicit {
    /// Its writes, while they can be run again after a lost race.
    writes: Option<Vec<Write>>,
    parameter_bytes: usize,
    /// Whether the client knows that there is no common commit.
    is_split: bool,
    pub(super) notice: Option<&'static str>,
}

struct Write {
    statement: Statement,
    parameters: Vec<ScalarValue>,
    /// What the client has been answered.
    rows: Option<u64>,
}

impl Connection {
    /// To be called before a statement that others may follow. Within BEGIN and COMMIT it does nothing.
    pub fn begin_implicit(&self) {
        let level = isolation_level(&self.facts.variables());
        match self.block() {
            None => {
                self.open_block(Block::Implicit);
                let writes = (level == IsolationLevel::ReadCommitted).then(Vec::new);
                self.state.lock().implicit = Implicit { writes, ..Implicit::default() };
            }
            // After a split the level still holds for each part.
            Some(Block::Implicit) if level != IsolationLevel::ReadCommitted => {}
            Some(_) => return,
        }
        self.session.begin_implicit();
        self.session.set_isolation(level);
    }

    /// To be called before the last statement. Alone, it needs a transaction only for its isolation level.
    pub fn begin_single(&self) {
        if self.is_in_block() {
            self.begin_implicit();
        } else if isolation_level(&self.facts.variables()) != IsolationLevel::ReadCommitted {
            self.begin_implicit();
            self.state.lock().implicit.is_split = true;
        }
    }

    pub(crate) fn is_implicit(&self) -> bool {
        self.block() == Some(Block::Implicit)
    }

    /// Commits the implicit transaction, if there is one.
    ///
    /// # Errors
    /// As COMMIT. The transaction is to be rolled back then.
    pub async fn commit_implicit(&self) -> Result<(), Problem> {
        if !self.is_implicit() {
            return Ok(());
        }
        Box::pin(self.commit_changes()).await?;
        self.end_implicit(Transaction::commit).await
    }

    /// Rolls the implicit transaction back, if there is one.
    ///
    /// # Errors
    /// Those of the store, when the search path changes with it.
    pub(crate) async fn roll_back_implicit(&self) -> Result<(), Problem> {
        if !self.is_implicit() {
            return Ok(());
        }
        self.session.roll_back();
        let is_split = self.state.lock().implicit.is_split;
        self.end_implicit(if is_split { Transaction::commit } else { Transaction::roll_back }).await
    }

    async fn end_implicit(&self, outcome: fn(Transaction) -> Variables) -> Result<(), Problem> {
        let before = self.facts.variables();
        self.end(outcome);
        let after = self.facts.variables();
        if before.role() == after.role()
            && before.search_path() == after.search_path()
            && before.show("timezone") == after.show("timezone")
        {
            return Ok(());
        }
        self.follow_variables().await
    }

    /// As [`Self::run`], for a statement that may be a part of an implicit transaction.
    ///
    /// # Errors
    /// Also those of the commit of earlier statements.
    pub async fn run_in_turn(
        &self,
        statement: &Statement,
        parameters: Vec<ScalarValue>,
        is_failed: bool,
    ) -> Result<Answer, Problem> {
        if is_failed || !self.may_split() {
            return Box::pin(self.run(statement, parameters, is_failed)).await;
        }
        if !self.fits(statement).await? {
            self.split().await?;
        }
        let answer = match Box::pin(self.run(statement, parameters.clone(), false)).await {
            Err(refusal) if refusal.state == "0A000" && refusal.message.ends_with(COMMIT_FIRST) && self.may_split() => {
                self.split().await?;
                Box::pin(self.run(statement, parameters.clone(), false)).await?
            }
            answer => answer?,
        };
        self.remember(statement, parameters, &answer);
        Ok(answer)
    }

    /// What the client is to know of its transaction.
    pub(crate) fn take_notice(&self) -> Option<&'static str> {
        self.state.lock().implicit.notice.take()
    }

    pub(super) fn may_split(&self) -> bool {
        matches!(self.block(), Some(Block::Implicit | Block::Adopted)) && self.session.is_in_transaction()
    }

    async fn fits(&self, statement: &Statement) -> Result<bool, Problem> {
        match statement.action() {
            Action::Query(query) if query.is_command() || self.session.has_changes() => {
                let (session, prepared) = (self.session.clone(), query.prepared.clone());
                let fits = apart(move || async move { session.fits_transaction(&prepared).await });
                Ok(self.interrupts.unless(fits).await??)
            }
            // Its modes would come too late for what was changed.
            Action::Command(ConnectionCommand::Begin(modes)) => Ok(modes.is_empty() || !self.session.has_changes()),
            _ => Ok(true),
        }
    }

    /// Commits what was changed so far.
    pub(super) async fn split(&self) -> Result<(), Problem> {
        Box::pin(self.commit_changes()).await?;
        if self.block() == Some(Block::Adopted) {
            self.open_block(Block::Explicit);
            self.session.begin();
        }
        let implicit = &mut self.state.lock().implicit;
        if !std::mem::replace(&mut implicit.is_split, true) {
            implicit.notice = Some(SPLIT);
        }
        Ok(())
    }

    fn remember(&self, statement: &Statement, parameters: Vec<ScalarValue>, answer: &Answer) {
        let rows = match (statement.action(), answer) {
            // A lost race brings temporary tables back.
            (Action::Command(ConnectionCommand::Discard(_)), _) => return self.forget_writes(),
            (Action::Command(_), _) if !self.session.has_changes() => return,
            (Action::Query(query), Answer::Done { rows, .. }) if self.session.changes_only_rows(&query.prepared) => {
                *rows
            }
            (Action::Query(query), _) if query.is_command() => return self.note_change(),
            _ => return self.forget_writes(),
        };
        if !self.is_implicit() {
            return self.note_change();
        }
        let implicit = &mut self.state.lock().implicit;
        let bytes: usize = parameters.iter().map(ScalarValue::size).sum();
        implicit.parameter_bytes = implicit.parameter_bytes.saturating_add(bytes);
        match &mut implicit.writes {
            Some(writes) if writes.len() < MAX_REPLAYED_STATEMENTS && implicit.parameter_bytes < MAX_REPLAYED_BYTES => {
                writes.push(Write { statement: statement.clone(), parameters, rows });
            }
            writes => *writes = None,
        }
    }

    /// A statement has made a change that cannot be run again, nor be committed before the end of its block.
    pub(super) fn note_change(&self) {
        self.forget_writes();
        if self.block() == Some(Block::Adopted) {
            self.open_block(Block::Explicit);
        }
    }

    pub(super) fn forget_writes(&self) {
        self.state.lock().implicit.writes = None;
    }

    /// Ends the engine's transaction. Writes that have lost a race are run again, as a single statement is, if they then give the
    /// answers that the client has got.
    pub(super) async fn commit_changes(&self) -> Result<(), Problem> {
        let writes = self.state.lock().implicit.writes.take().unwrap_or_default();
        let mut outcome = self.commit_once().await;
        for _ in 0..MAX_REPLAYS {
            if writes.is_empty() || !outcome.as_ref().is_err_and(|problem| problem.code.as_deref() == Some(LOST_RACE)) {
                break;
            }
            self.session.begin_implicit();
            if !self.replay(&writes).await {
                self.session.roll_back();
                break;
            }
            outcome = self.commit_once().await;
        }
        outcome
    }

    async fn commit_once(&self) -> Result<(), Problem> {
        if self.session.commit_unchanged() {
            return Ok(());
        }
        let committed = self.interrupts.unless_committing(apart::commit(&self.session)).await;
        Ok(committed.inspect_err(|_| self.session.roll_back())??)
    }

    /// Whether each has changed as many rows as before.
    async fn replay(&self, writes: &[Write]) -> bool {
        for write in writes {
            let answer = Box::pin(self.run(&write.statement, write.parameters.clone(), false)).await;
            if !matches!(answer, Ok(Answer::Done { rows, .. }) if rows == write.rows) {
                return false;
            }
        }
        true
    }
}
