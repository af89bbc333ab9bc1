//! What statements do that concern the connection alone. Edge: the engine's session follows the variables.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, StringArray};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use futures::StreamExt as _;
use lake_gateway_base::apart;
use lake_gateway_base::problem::Problem;

use super::Connection;
use super::answer::{Answer, Rows};
use crate::statement::commands::{Assignment, Command};
use crate::transaction::Transaction;
use crate::variables::Variables;

/// Whether a statement is heeded in a block that has failed.
pub(super) fn ends_failure(command: &Command) -> bool {
    matches!(command, Command::Commit | Command::Rollback | Command::RollbackTo(_))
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
    pub(super) async fn command(&self, command: &Command, is_failed: bool) -> Result<Answer, Problem> {
        let tag = match command {
            Command::Set { variables, is_local } => {
                self.set(variables, *is_local)?;
                "SET"
            }
            Command::Reset(name) => {
                self.change(|variables| variables.reset(name.as_deref()))?;
                "RESET"
            }
            Command::Show(name) => return self.show(name.as_deref()),
            Command::Begin(modes) => {
                self.begin(modes)?;
                self.session.begin();
                "BEGIN"
            }
            Command::Commit if is_failed => {
                self.session.roll_back();
                self.end(Transaction::roll_back);
                "ROLLBACK"
            }
            Command::Commit => {
                let committed = self.interrupts.unless_committing(apart::commit(&self.session)).await;
                let committed =
                    committed.inspect_err(|_| self.session.roll_back()).and_then(|done| done.map_err(Problem::from));
                self.end(if committed.is_ok() { Transaction::commit } else { Transaction::roll_back });
                committed?;
                "COMMIT"
            }
            Command::Rollback => {
                self.session.roll_back();
                self.end(Transaction::roll_back);
                "ROLLBACK"
            }
            Command::Savepoint(name) => {
                let variables = self.facts.variables();
                self.in_block("SAVEPOINT", |transaction| {
                    transaction.save(name.clone(), variables);
                    Ok(())
                })?;
                self.session.save(name);
                "SAVEPOINT"
            }
            Command::Release(name) => {
                self.in_block("RELEASE SAVEPOINT", |transaction| transaction.release(name))?;
                self.session.release(name);
                "RELEASE"
            }
            Command::RollbackTo(name) => {
                let variables = self.in_block("ROLLBACK TO SAVEPOINT", |transaction| transaction.roll_back_to(name))?;
                self.facts.set_variables(variables);
                self.session.roll_back_to(name);
                "ROLLBACK"
            }
            Command::Deallocate(None) => "DEALLOCATE ALL",
            Command::Deallocate(Some(name)) if self.forget_statement(name) => "DEALLOCATE",
            Command::Deallocate(Some(name)) => {
                return Err(Problem::new("26000", format!("prepared statement \"{name}\" does not exist")));
            }
            Command::Discard("ALL") => {
                if self.state.lock().transaction.is_some() {
                    return Err(Problem::new("25001", "DISCARD ALL cannot run inside a transaction block"));
                }
                self.close(None)?;
                self.session.drop_temporary();
                self.change(|variables| variables.reset(None))?;
                "DISCARD ALL"
            }
            Command::Discard("TEMP") => {
                self.session.drop_temporary();
                "DISCARD TEMP"
            }
            Command::Discard(what) => return Ok(Answer::done(&format!("DISCARD {what}"))),
            Command::Close(name) => {
                self.close(name.as_deref())?;
                if name.is_some() { "CLOSE CURSOR" } else { "CLOSE CURSOR ALL" }
            }
            Command::Unlisten => "UNLISTEN",
            Command::CreateIndex => "CREATE INDEX",
        };
        self.follow_variables().await?;
        Ok(Answer::done(tag))
    }

    /// Sets variables until the connection ends, or the transaction block.
    pub(super) fn set(&self, variables: &[Assignment], is_local: bool) -> Result<(), Problem> {
        let set = |all: &mut Variables| variables.iter().try_for_each(|(name, values)| all.set(name, values));
        if !is_local {
            return self.change(set);
        }
        let mut changed = self.facts.variables();
        set(&mut changed)?;
        // Outside of a block it ends with its own statement.
        if self.state.lock().transaction.is_some() {
            self.facts.set_variables(changed);
        }
        Ok(())
    }

    /// Changes variables for good, all or none of them.
    fn change(&self, change: impl Fn(&mut Variables) -> Result<(), Problem>) -> Result<(), Problem> {
        let mut changed = self.facts.variables();
        change(&mut changed)?;
        if let Some(transaction) = &mut self.state.lock().transaction {
            transaction.keep(&change)?;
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
        let variables = self.facts.variables();
        // A second BEGIN in one block changes nothing but its modes.
        self.state.lock().transaction.get_or_insert_with(|| Transaction::new(&variables));
        self.set(modes, true)
    }

    /// Ends the block, if there is one; `outcome` says which variables stay.
    fn end(&self, outcome: fn(Transaction) -> Variables) {
        let transaction = self.state.lock().transaction.take();
        if let Some(transaction) = transaction {
            self.facts.set_variables(outcome(transaction));
        }
        self.end_cursors();
    }

    fn in_block<T>(
        &self,
        command: &str,
        change: impl FnOnce(&mut Transaction) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        match &mut self.state.lock().transaction {
            Some(transaction) => change(transaction),
            None => Err(Problem::new("25P01", format!("{command} can only be used in transaction blocks"))),
        }
    }

    /// Gives the engine's session the time zone and the schema of the variables.
    pub(super) async fn follow_variables(&self) -> Result<(), Problem> {
        let variables = self.facts.variables();
        self.session.set_time_zone(&variables.time_zone()?.0)?;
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
