//! What statements do that concern the connection alone. Edge: the engine's session follows the variables.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, StringArray};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use futures::StreamExt as _;
use lake_engine_warehouse::IsolationLevel;
use lake_gateway_base::problem::Problem;
use lake_syntax::{Assignment, ConnectionCommand};

use super::Connection;
use super::answer::{Answer, Rows};
use crate::transaction::{Block, ISOLATION, Transaction, isolation_level};
use crate::variables::{NO_ROLE, ROLE, Variables};

/// Whether a statement is heeded in a block that has failed.
pub(super) fn ends_failure(command: &ConnectionCommand) -> bool {
    matches!(command, ConnectionCommand::Commit | ConnectionCommand::Rollback | ConnectionCommand::RollbackTo(_))
}

/// The columns of SHOW.
pub(super) fn shown_columns(name: Option<&str>) -> SchemaRef {
    let names = match name {
        Some(name) => {
            vec![Variables::default().show(name).map_or_else(|_| name.to_owned(), |(name, _)| name.to_owned())]
        }
        None => ["name", "setting", "description"].map(str::to_owned).to_vec(),
    };
    let fields: Vec<Field> = names.into_iter().map(|name| Field::new(name, DataType::Utf8, true)).collect();
    Arc::new(Schema::new(fields))
}

impl Connection {
    pub(super) async fn command(&self, command: &ConnectionCommand, is_failed: bool) -> Result<Answer, Problem> {
        let tag = match command {
            ConnectionCommand::Set { variables, is_local } => {
                if let [(name, values)] = variables.as_slice()
                    && name.eq_ignore_ascii_case(ROLE)
                    && values != &[NO_ROLE]
                {
                    lake_gateway_base::apart::check_role(&self.session, values.join(", ")).await?;
                }
                self.set(variables, *is_local)?;
                "SET"
            }
            ConnectionCommand::Reset(Some(name)) if name.eq_ignore_ascii_case(ISOLATION) => {
                let (_, level) = self.facts.variables().show("default_transaction_isolation")?;
                self.set(&[(ISOLATION.to_owned(), vec![level])], true)?;
                "RESET"
            }
            ConnectionCommand::Reset(name) => {
                self.change(|variables| variables.reset(name.as_deref()))?;
                "RESET"
            }
            ConnectionCommand::Show(name) => return self.show(name.as_deref()),
            ConnectionCommand::Begin(modes) => {
                self.begin(modes)?;
                "BEGIN"
            }
            ConnectionCommand::Commit if is_failed => {
                self.session.roll_back();
                self.end(Transaction::roll_back);
                "ROLLBACK"
            }
            ConnectionCommand::Commit => {
                let committed = Box::pin(self.commit_changes()).await;
                self.end(if committed.is_ok() { Transaction::commit } else { Transaction::roll_back });
                self.follow_variables().await?;
                committed?;
                "COMMIT"
            }
            ConnectionCommand::Rollback => {
                self.session.roll_back();
                self.end(Transaction::roll_back);
                "ROLLBACK"
            }
            ConnectionCommand::Savepoint(name) => {
                let variables = self.facts.variables();
                self.in_block("SAVEPOINT", |transaction| {
                    transaction.save(name.clone(), variables);
                    Ok(())
                })?;
                self.note_change();
                self.session.save(name);
                "SAVEPOINT"
            }
            ConnectionCommand::Release(name) => {
                self.in_block("RELEASE SAVEPOINT", |transaction| transaction.release(name))?;
                self.session.release(name);
                "RELEASE"
            }
            ConnectionCommand::RollbackTo(name) => {
                let variables = self.in_block("ROLLBACK TO SAVEPOINT", |transaction| transaction.roll_back_to(name))?;
                self.facts.set_variables(variables);
                self.session.roll_back_to(name);
                "ROLLBACK"
            }
            ConnectionCommand::Deallocate(None) => "DEALLOCATE ALL",
            ConnectionCommand::Deallocate(Some(name)) if self.forget_statement(name) => "DEALLOCATE",
            ConnectionCommand::Deallocate(Some(name)) => {
                return Err(Problem::new("26000", format!("prepared statement \"{name}\" does not exist")));
            }
            ConnectionCommand::Discard("ALL") => {
                if self.is_in_block() && !self.is_implicit() {
                    return Err(Problem::new("25001", "DISCARD ALL cannot run inside a transaction block"));
                }
                self.close(None)?;
                self.session.drop_temporary();
                self.change(|variables| variables.reset(None).and_then(|()| variables.reset(Some(ROLE))))?;
                "DISCARD ALL"
            }
            ConnectionCommand::Discard("TEMP") => {
                self.session.drop_temporary();
                "DISCARD TEMP"
            }
            ConnectionCommand::Discard(what) => return Ok(Answer::done(&format!("DISCARD {what}"))),
            ConnectionCommand::Close(name) => {
                self.close(name.as_deref())?;
                if name.is_some() { "CLOSE CURSOR" } else { "CLOSE CURSOR ALL" }
            }
            ConnectionCommand::Unlisten => "UNLISTEN",
            ConnectionCommand::CreateIndex => "CREATE INDEX",
        };
        self.follow_variables().await?;
        Ok(Answer::done(tag))
    }

    /// Sets variables until the connection ends, or the transaction block.
    pub(super) fn set(&self, variables: &[Assignment], is_local: bool) -> Result<(), Problem> {
        let set = |all: &mut Variables| variables.iter().try_for_each(|(name, values)| all.set(name, values));
        let has_level = variables.iter().any(|(name, _)| name.eq_ignore_ascii_case(ISOLATION));
        if !is_local && !has_level {
            return self.change(set);
        }
        let mut changed = self.facts.variables();
        set(&mut changed)?;
        if !self.is_in_block() {
            // It ends with its own statement.
            self.state.lock().implicit.notice =
                has_level.then_some("SET TRANSACTION can only be used in transaction blocks");
            return Ok(());
        }
        self.set_isolation(isolation_level(&changed))?;
        self.facts.set_variables(changed);
        Ok(())
    }

    fn set_isolation(&self, level: IsolationLevel) -> Result<(), Problem> {
        if level == isolation_level(&self.facts.variables()) {
            return Ok(());
        }
        if self.state.lock().transaction.as_ref().is_some_and(Transaction::has_savepoints) {
            return Err(Problem::new(
                "25001",
                "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction",
            ));
        }
        if !self.session.set_isolation(level) {
            return Err(Problem::new("25001", "SET TRANSACTION ISOLATION LEVEL must be called before any query"));
        }
        self.forget_writes();
        Ok(())
    }

    /// Changes variables for good, all or none of them.
    fn change(&self, change: impl Fn(&mut Variables) -> Result<(), Problem>) -> Result<(), Problem> {
        let mut changed = self.facts.variables();
        let (_, level) = changed.show(ISOLATION)?;
        change(&mut changed)?;
        if let Some(transaction) = &mut self.state.lock().transaction {
            transaction.keep(&change)?;
            // Neither a new default nor RESET ALL changes the level of a transaction that has begun.
            changed.set(ISOLATION, &[level])?;
        }
        self.facts.set_variables(changed);
        Ok(())
    }

    fn show(&self, name: Option<&str>) -> Result<Answer, Problem> {
        let variables = self.facts.variables();
        let values: Vec<ArrayRef> = match name {
            Some(name) => vec![Arc::new(StringArray::from(vec![variables.show(name)?.1]))],
            None => {
                let names = variables.all().map(|(name, _)| name);
                let settings = variables.all().map(|(_, value)| value);
                let descriptions: StringArray = variables.all().map(|_| None::<&str>).collect();
                vec![
                    Arc::new(StringArray::from_iter_values(names)),
                    Arc::new(StringArray::from_iter_values(settings)),
                    Arc::new(descriptions),
                ]
            }
        };
        let columns = shown_columns(name);
        let batch = RecordBatch::try_new(columns.clone(), values).map_err(lake_engine_base::EngineError::from)?;
        let batches = futures::stream::iter([Ok(batch)]).boxed();
        Ok(Answer::Rows(Rows { tag: "SHOW", columns, batches }))
    }

    fn begin(&self, modes: &[Assignment]) -> Result<(), Problem> {
        let level = isolation_level(&self.facts.variables());
        let block = match self.block() {
            Some(Block::Implicit) if self.session.has_changes() => {
                // What was made before BEGIN counts as committed, because it may be.
                self.session.save("");
                if level == IsolationLevel::ReadCommitted { Block::Adopted } else { Block::Explicit }
            }
            None | Some(Block::Implicit) => {
                self.session.reset_isolation();
                Block::Explicit
            }
            // A second BEGIN in one block changes nothing but its modes.
            Some(block) => block,
        };
        // The client may act on what it has been answered, so a block is never run again.
        self.forget_writes();
        self.open_block(block);
        self.session.begin();
        self.session.set_isolation(level);
        self.set(modes, true)
    }

    pub(super) fn block(&self) -> Option<Block> {
        self.state.lock().transaction.as_ref().map(|transaction| transaction.block)
    }

    /// Begins a block, or changes the kind of the open one.
    pub(super) fn open_block(&self, block: Block) {
        let variables = self.facts.variables();
        self.state.lock().transaction.get_or_insert_with(|| Transaction::new(&variables)).block = block;
    }

    /// Ends the block, if there is one; `outcome` says which variables stay.
    pub(super) fn end(&self, outcome: fn(Transaction) -> Variables) {
        let transaction = self.state.lock().transaction.take();
        if let Some(transaction) = transaction {
            self.facts.set_variables(outcome(transaction));
        }
        self.forget_writes();
        self.end_cursors();
    }

    fn in_block<T>(
        &self,
        command: &str,
        change: impl FnOnce(&mut Transaction) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        match &mut self.state.lock().transaction {
            Some(transaction) if transaction.block != Block::Implicit => change(transaction),
            _ => Err(Problem::new("25P01", format!("{command} can only be used in transaction blocks"))),
        }
    }

    /// Gives the engine's session the role, the time zone and the schema of the variables.
    pub(super) async fn follow_variables(&self) -> Result<(), Problem> {
        let variables = self.facts.variables();
        self.session.set_role(variables.role());
        self.session.set_time_zone(&variables.time_zone()?.0)?;
        self.session.set_switches(&variables.switches())?;
        let path = variables.search_path();
        let named: Vec<&String> = path.iter().filter(|schema| *schema != "$user" && *schema != "pg_catalog").collect();
        let schema = match named.as_slice() {
            // The usual case needs no look at the warehouse.
            [] => None,
            [only] => Some(only.as_str()),
            several => {
                let listing = self.facts.listing().await?;
                // `public` is always there, and often empty.
                let is_filled = |schema: &str| listing.relations().any(|relation| relation.schema == schema);
                let known = several.iter().find(|schema| is_filled(schema));
                known.or(several.first()).map(|schema| schema.as_str())
            }
        };
        if let Some(schema) = schema {
            self.session.set_schema(schema)?;
        }
        Ok(())
    }
}
