//! Runs a statement that consists of other statements. Edge.
//!
//! The session's door runs each of those as if its client had sent it: with the same rights, paths, settings and journal.

use std::future::Future;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::common::ScalarValue;
use datafusion::common::metadata::FieldMetadata;
use datafusion::physical_plan::memory::MemoryStream;
use futures::TryStreamExt as _;
use futures::future::BoxFuture;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_sql::resolver::Variable;
use lake_job::Language;
use lake_proto::{ErrorClass, Fault};
use lake_syntax::Parser;
use tokio::sync::{mpsc, oneshot};

use crate::Answer;
use crate::commands::done;
use crate::planner::routines::{Declaration, LocalVariables, invalid, syntax};
use crate::session::Session;

/// Of the rows of one statement, which are held in memory.
const MAX_RESULT_BYTES: usize = 256 << 20;

pub(super) type Result<T> = std::result::Result<T, Fault>;
type Request = (String, LocalVariables, oneshot::Sender<Result<Option<ResultSet>>>);

/// All rows of a statement.
#[derive(Debug)]
pub struct ResultSet {
    /// Those of each batch.
    pub columns: SchemaRef,
    /// In their order.
    pub batches: Vec<RecordBatch>,
}

/// A script or a statement about variables, before it runs.
pub struct Interpretation<'s> {
    work: BoxFuture<'s, Result<Option<ResultSet>>>,
    requests: mpsc::Receiver<Request>,
}

pub(super) struct Interpreter<'s> {
    pub(super) session: &'s Session,
    /// The blocks that are open, the innermost last. None outside a script.
    pub(super) frames: Vec<Frame>,
    /// Of the last statement that had rows.
    pub(super) result: Option<ResultSet>,
    requests: mpsc::Sender<Request>,
}

pub(super) struct Frame {
    pub(super) label: Option<String>,
    pub(super) variables: Vec<Declaration>,
}

impl Session {
    /// [`Self::interpret`] for a door that has no statements of its own.
    ///
    /// # Errors
    /// As [`Self::prepare`] and [`Self::run`].
    pub async fn run_script(&self, text: &str) -> Result<Answer> {
        let run = |text: String| async move { ResultSet::collect(Box::pin(self.prepare_and_run(&text)).await?).await };
        Ok(match self.interpret(text).run(run).await? {
            Some(ResultSet { columns, batches }) => {
                Answer::Rows(Box::pin(MemoryStream::try_new(batches, columns, None).map_err(EngineError::from)?))
            }
            None => done(&Parser::head(text).advance().to_uppercase().replace("BEGIN", "DO")),
        })
    }

    async fn prepare_and_run(&self, text: &str) -> Result<Answer> {
        let prepared = Box::pin(self.prepare(text)).await?;
        Ok(Box::pin(self.run(&prepared, Vec::new())).await?)
    }

    /// Whether a statement is for [`Self::interpret`], and not for [`Self::prepare`].
    pub fn is_interpreted(&self, text: &str) -> bool {
        let head = Parser::head(text);
        self.language == Language::Spark
            && (head.is_at_script() || head.is_at_variable_statement() || self.is_set_without_var(text))
    }

    /// Whether it is `SET name = …` with the name of a variable, which would change a setting instead.
    pub(super) fn is_set_without_var(&self, text: &str) -> bool {
        let mut head = Parser::head(text);
        let Ok(Some(name)) = head.clause("SET", Parser::name) else { return false };
        head.is_at("=") && self.routines.lock().variables.iter().any(|declared| declared.variable.is_named(&name))
    }

    /// A script, EXECUTE IMMEDIATE, or a statement about variables.
    pub fn interpret<'s>(&'s self, text: &'s str) -> Interpretation<'s> {
        let (sender, requests) = mpsc::channel(1);
        let mut interpreter = Interpreter { session: self, frames: Vec::new(), result: None, requests: sender };
        let work = async move {
            if Parser::head(text).is_at_script() {
                let script = Parser::new(text).script().map_err(syntax)?;
                interpreter.step(&script).await?;
            } else {
                interpreter.statement(text).await?;
            }
            Ok::<_, Fault>(interpreter.result)
        };
        Interpretation { work: Box::pin(work), requests }
    }

    /// Its variables and temporary functions, as messages name them.
    pub fn temporary_routines(&self) -> Vec<String> {
        let routines = Arc::clone(&self.routines.lock());
        let variables = routines.variables.iter().filter_map(|declared| declared.variable.name.last());
        let functions = routines.functions.keys().map(|name| format!("the temporary function {name}"));
        variables.map(|name| format!("the variable {name}")).chain(functions).collect()
    }
}

impl Interpretation<'_> {
    /// Has `run` run each plain statement to its end, and gives the last rows. Dropping the future ends the script.
    ///
    /// # Errors
    /// The first that no handler takes.
    pub async fn run<F>(self, run: impl Fn(String) -> F) -> Result<Option<ResultSet>>
    where
        F: Future<Output = Result<Option<ResultSet>>>,
    {
        let Self { mut work, mut requests } = self;
        loop {
            let (text, locals, reply) = tokio::select! {
                result = &mut work => return result,
                Some(request) = requests.recv() => request,
            };
            let running = Box::pin(run(text));
            drop(reply.send(locals.scope(running).await));
        }
    }
}

impl ResultSet {
    /// Reads an answer to its end; `None` for one without rows.
    ///
    /// # Errors
    /// Those of its query; `resource` (code `memory`) for too many rows.
    pub async fn collect(answer: Answer) -> Result<Option<Self>> {
        let Answer::Rows(mut rows) = answer else { return Ok(None) };
        let (mut batches, mut bytes) = (Vec::new(), 0);
        while let Some(batch) = rows.try_next().await.map_err(EngineError::from)? {
            bytes += batch.get_array_memory_size();
            if bytes > MAX_RESULT_BYTES {
                let limit = MAX_RESULT_BYTES >> 20;
                let message = format!(
                    "a query in a script or in EXECUTE IMMEDIATE gives more than {limit} MiB: write its rows into a table"
                );
                return Err(Fault::new(ErrorClass::Resource, ErrorCode::Memory, message));
            }
            batches.push(batch);
        }
        Ok(Some(Self { columns: rows.schema(), batches }))
    }

    /// The index of the batch of each row, and its index there.
    pub(super) fn positions(&self) -> Vec<(usize, usize)> {
        self.batches
            .iter()
            .enumerate()
            .flat_map(|(at, batch)| (0..batch.num_rows()).map(move |row| (at, row)))
            .collect()
    }

    /// The values of a row under the names of their columns; NULLs without a position.
    pub(super) fn row(&self, position: Option<(usize, usize)>) -> Result<Vec<Variable>> {
        let mut values = Vec::new();
        for (column, field) in self.columns.fields().iter().enumerate() {
            let value = match position {
                Some((batch, row)) => ScalarValue::try_from_array(self.batches[batch].column(column), row),
                None => ScalarValue::try_new_null(field.data_type()),
            };
            let metadata = Some(FieldMetadata::from(field.as_ref())).filter(|metadata| !metadata.is_empty());
            values.push(Variable {
                name: vec![field.name().clone()],
                value: value.map_err(EngineError::from)?,
                metadata,
            });
        }
        Ok(values)
    }
}

impl Interpreter<'_> {
    /// The variables of the open blocks.
    pub(super) fn locals(&self) -> LocalVariables {
        let declarations = self.frames.iter().flat_map(|frame| &frame.variables);
        LocalVariables(declarations.map(|declared| declared.variable.clone()).collect())
    }

    /// Has the door run a plain statement, which also sees the `extra` variables.
    pub(super) async fn submit(&self, text: &str, extra: Vec<Variable>) -> Result<Option<ResultSet>> {
        let (mut locals, (reply, answer)) = (self.locals(), oneshot::channel());
        locals.0.extend(extra);
        let text = self.session.expand_with(text, &locals)?.into_owned();
        drop(self.requests.send((text, locals, reply)).await);
        answer.await.map_err(|_| Fault::internal("a statement of a script was given up"))?
    }

    pub(super) async fn query(&self, text: &str, extra: Vec<Variable>) -> Result<ResultSet> {
        let rows = self.submit(text, extra).await?;
        Ok(rows.ok_or_else(|| invalid("INVALID_STATEMENT_OR_CLAUSE", "expected a query, found another statement"))?)
    }

    /// The values of a query with at most one row.
    pub(super) async fn single_row(&self, query: &str, extra: Vec<Variable>) -> Result<Vec<Variable>> {
        let rows = self.query(query, extra).await.map_err(without_place)?;
        let positions = rows.positions();
        if positions.len() > 1 {
            let message = "the query for variables gives more than one row [ROW_SUBQUERY_TOO_MANY_ROWS]";
            return Err(EngineError::invalid(ErrorCode::SqlRuntime, message).into());
        }
        rows.row(positions.first().copied())
    }

    pub(super) async fn evaluate(&self, expression: &str, extra: Vec<Variable>) -> Result<Variable> {
        let mut row = self.single_row(&format!("SELECT ({expression}) AS value"), extra).await?;
        row.pop().ok_or_else(|| Fault::internal("an expression has no value"))
    }
}

/// For an error whose place is in a text that the user did not write.
pub(super) fn without_place(mut fault: Fault) -> Fault {
    if let Some((_, message)) = crate::statement::diagnostics::place(&fault.message) {
        fault.message = message.to_owned();
    }
    fault
}
