//! A function with all that its processes need, and the same as a part of a plan. Edge.

use std::fmt::Display;
use std::io;
use std::time::Duration;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::SchemaRef;
use arrow::ipc::reader::StreamReader;
use bytes::Bytes;
use lake_engine_base::batches::stream;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use tokio::time::timeout;

use super::pool::Pool;
use super::process::{Output, Process, decoded, encoded, read, write};
use super::{Task, refusal};

/// A process forgets its functions when it has so many.
const MAX_LEARNED: usize = 32;
/// Of the accumulator updates of one task, which pass through the leader.
const MAX_UPDATE_BYTES: usize = 16 << 20;

/// A function as a session has sent it.
#[derive(Debug)]
pub struct Pickled {
    /// For messages.
    pub name: String,
    /// The Python that has made it, such as `3.11`.
    pub version: String,
    /// By which a process learns it, as `worker.py` describes.
    pub message: Bytes,
    /// The id of the session.
    pub owner: String,
    /// The variables and files of its program, for workers. It is empty on a shared gateway.
    pub environment: Bytes,
}

/// A function with all that its processes need.
#[derive(Debug, Clone)]
pub struct Ready {
    pub(super) name: String,
    /// By which a process knows that it has learned it.
    pub(super) id: String,
    version: String,
    message: Bytes,
    /// What it gives.
    pub(super) columns: SchemaRef,
    owner: String,
    memory_bytes: usize,
    /// Zero is no limit.
    time_limit: Duration,
    /// `None` on a master, and on a worker without a Python.
    pub(super) pool: Option<Pool>,
    environment: Bytes,
    task: Option<Task>,
}

/// A [`Ready`] in a plan.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Wire {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    id: String,
    #[prost(string, tag = "3")]
    version: String,
    #[prost(bytes = "vec", tag = "4")]
    message: Vec<u8>,
    /// A stream of Arrow without rows.
    #[prost(bytes = "vec", tag = "5")]
    columns: Vec<u8>,
    #[prost(string, tag = "6")]
    owner: String,
    #[prost(uint64, tag = "7")]
    memory_bytes: u64,
    #[prost(uint64, tag = "8")]
    time_limit_ms: u64,
    #[prost(bytes = "bytes", tag = "9")]
    environment: Bytes,
}

impl Ready {
    /// It gives rows with these columns, and has the limits of the gateway's pool wherever it runs.
    pub fn new(function: Pickled, columns: SchemaRef, pool: Pool) -> Self {
        let Pickled { name, version, message, owner, environment } = function;
        let (id, memory_bytes, time_limit) =
            (uuid::Uuid::new_v4().to_string(), pool.memory_bytes(), pool.longest_call());
        Self {
            name,
            id,
            version,
            message,
            columns,
            owner,
            memory_bytes,
            time_limit,
            pool: Some(pool),
            environment,
            task: None,
        }
    }

    /// Another function for processes, whose message has this word as a further part.
    pub(super) fn with_flag(&self, flag: &'static str) -> Self {
        let length = u32::try_from(flag.len()).unwrap_or_default().to_le_bytes();
        let message = [self.message.as_ref(), &length, flag.as_bytes()].concat().into();
        Self { id: format!("{}+{flag}", self.id), message, ..self.clone() }
    }

    /// # Errors
    /// `internal` when its columns cannot be written.
    pub(super) fn to_wire(&self) -> Result<Wire> {
        Ok(Wire {
            name: self.name.clone(),
            id: self.id.clone(),
            version: self.version.clone(),
            message: self.message.to_vec(),
            columns: stream(&self.columns, &[])?.to_vec(),
            owner: self.owner.clone(),
            environment: self.environment.clone(),
            memory_bytes: u64::try_from(self.memory_bytes).unwrap_or(u64::MAX),
            time_limit_ms: u64::try_from(self.time_limit.as_millis()).unwrap_or(u64::MAX),
        })
    }

    /// # Errors
    /// `internal` for what is not of [`Self::to_wire`].
    pub(super) fn from_wire(wire: Option<Wire>, task: Option<&Task>) -> Result<Self> {
        let wire = wire.ok_or_else(|| damaged("it is missing"))?;
        Ok(Self {
            columns: columns_of(&wire.columns)?,
            name: wire.name,
            id: wire.id,
            version: wire.version,
            message: wire.message.into(),
            owner: task.map(|task| task.application.clone()).unwrap_or_default() + &wire.owner,
            environment: wire.environment,
            task: task.cloned(),
            memory_bytes: usize::try_from(wire.memory_bytes).unwrap_or(usize::MAX),
            time_limit: Duration::from_millis(wire.time_limit_ms),
            pool: task.map(|task| task.pool.clone()),
        })
    }

    /// The longest that it may take for a batch of rows or a group.
    pub(super) fn longest_call(&self) -> Duration {
        if self.time_limit.is_zero() { Duration::MAX } else { self.time_limit }
    }

    /// A process that knows the function.
    ///
    /// # Errors
    /// `invalid-job` (code `python-version`) when another Python has made it; a [`refusal`] where there is no Python; as
    /// [`Pool::take`].
    pub(super) async fn process(&self, partition: usize) -> Result<Process> {
        let Some(pool) = &self.pool else {
            return Err(refusal(format!(
                "the function {} may not run on this worker: it needs --python there, and a token without limits",
                self.name
            )));
        };
        let mut process = pool.take(&self.owner, &self.id, self.memory_bytes, &self.environment).await?;
        if process.version != self.version {
            let message = format!(
                "the function {} was made by Python {}, and {} has Python {}: run the program with that version",
                self.name,
                self.version,
                pool.host(),
                process.version
            );
            pool.give_back(process);
            // The gateway may have the right one.
            return Err(if self.task.is_none() {
                EngineError::invalid("python-version", message)
            } else {
                refusal(message)
            });
        }
        if self.instruct(&mut process, partition).await.is_err() {
            return Err(self.lost(&process.ends().1.cause_of_end().await));
        }
        Ok(process)
    }

    async fn instruct(&self, process: &mut Process, partition: usize) -> io::Result<()> {
        let is_new = !process.functions.contains(&self.id);
        if is_new && process.functions.len() >= MAX_LEARNED {
            process.functions.clear();
        }
        let context = match &self.task {
            Some(task) => {
                format!("{} {} {} {}", task.stage, task.index as usize + partition, task.attempt, task.earlier_attempts)
            }
            None => format!("0 {partition} 0 0"),
        };
        let call = format!("{} {} {context}", self.id, process.functions.len());
        write(process.ends().0, b'C', call.as_bytes()).await?;
        if !is_new {
            return Ok(());
        }
        if self.task.is_some() && process.environment != self.environment {
            write(process.ends().0, b'A', &self.environment).await?;
            process.environment = self.environment.clone();
        }
        process.functions.insert(self.id.clone());
        write(process.ends().0, b'F', &self.message).await
    }

    /// The next rows that a process gives; `None` behind the last ones.
    pub(super) async fn answer(&self, output: &mut Output) -> Result<Option<RecordBatch>> {
        loop {
            let Ok(message) = read(output).await else { return Err(self.lost(&output.cause_of_end().await)) };
            match message {
                (b'B', body) => return decoded(&body, &self.columns).map(Some),
                (b'E', _) => return Ok(None),
                (b'U', updates) => self.add_accumulator_updates(&updates)?,
                (b'M', text) if self.task.is_some() => {
                    let problem = String::from_utf8_lossy(&text).lines().last().unwrap_or_default().to_owned();
                    let remedy = "install it there, or send it with --py-files, --files or spark.executorEnv (which needs TLS or spark.lake.sendKeysInClear)";
                    return Err(refusal(format!(
                        "the function {} lacks something on a worker ({problem}): {remedy}",
                        self.name
                    )));
                }
                (_, text) => return Err(self.exception(&text)),
            }
        }
    }

    fn add_accumulator_updates(&self, updates: &[u8]) -> Result<()> {
        let Some(task) = &self.task else {
            return self.pool.as_ref().map_or(Ok(()), |pool| pool.record_accumulator_updates(updates));
        };
        let mut all = task.accumulator_updates.lock();
        if all.len() + updates.len() > MAX_UPDATE_BYTES {
            return Err(refusal(format!(
                "a task adds more than {} MiB to accumulators: return these values as rows",
                MAX_UPDATE_BYTES >> 20
            )));
        }
        all.extend_from_slice(updates);
        Ok(())
    }

    /// What it adds to the plan of each task.
    pub(super) const fn bytes(&self) -> usize {
        self.message.len() + self.environment.len()
    }

    /// As [`Pool::give_back`].
    pub(super) fn give_back(&self, process: Process) {
        if let Some(pool) = &self.pool {
            pool.give_back(process);
        }
    }

    /// The values for some rows.
    ///
    /// # Errors
    /// `invalid-job` (code `python-exception`) with what the function has raised; `resource` when it takes too long or its
    /// process ends.
    pub(super) async fn values(&self, rows: &RecordBatch) -> Result<ArrayRef> {
        let mut process = self.process(0).await?;
        let (input, output) = process.ends();
        let body = encoded(rows)?;
        let exchange = async {
            // Why it did not take the rows stands in its answer.
            let _ = write(input, b'B', &body).await;
            self.answer(output).await
        };
        let answer = timeout(self.longest_call(), exchange).await.map_err(|_| self.too_long())?;
        let found = answer?.ok_or_else(|| self.lost("it gave no values"))?;
        self.give_back(process);
        match found.columns() {
            [values] if values.len() == rows.num_rows() => Ok(values.clone()),
            _ => Err(EngineError::invalid("spark-data", format!("{} gave too many or too few values", self.name))),
        }
    }

    fn exception(&self, text: &[u8]) -> EngineError {
        let message = format!("the function {} failed: {}", self.name, String::from_utf8_lossy(text));
        EngineError::invalid(ErrorCode::PythonException, message)
    }

    fn lost(&self, cause: &str) -> EngineError {
        let message = format!("the Python process of the function {} has ended while it ran: {cause}", self.name);
        EngineError::new(ErrorClass::Resource, "python-lost", message)
    }

    pub(super) fn too_long(&self) -> EngineError {
        let message = format!(
            "the function {} took longer than {} s for some rows, which is the gateway's --python-timeout",
            self.name,
            self.longest_call().as_secs()
        );
        EngineError::new(ErrorClass::Resource, "python-timeout", message)
    }
}

/// The columns of a stream of Arrow in a plan.
///
/// # Errors
/// `internal` when it is none.
pub(super) fn columns_of(bytes: &[u8]) -> Result<SchemaRef> {
    Ok(StreamReader::try_new(bytes, None).map_err(damaged)?.schema())
}

pub(super) fn damaged(why: impl Display) -> EngineError {
    EngineError::internal(format!("a Python function in a plan does not decode: {why}"))
}
