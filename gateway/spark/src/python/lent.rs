//! Functions of a program as functions and tables of its session. Edge.

use std::collections::BTreeMap;
use std::path::absolute;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use bytes::Bytes;
use datafusion::catalog::TableProvider;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::EngineError;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_operators::python::{Called, Pickled, Pool, Ready, table};
use lake_gateway_base::apart;
use lake_gateway_base::config::Config;
use lake_proto::Fault;
use lake_settings::invalid;
use rustix::process::{DumpableBehavior, set_dumpable_behavior};
use tokio_util::sync::CancellationToken;

use crate::client::{Client, Lent};
use crate::columns::{plain, plain_columns, refuse_collations, unreadable};
use crate::problem::unsupported;
use crate::python_function::{Conversions, Function, framed};

/// The processes of a gateway; `None` where the operator has named no Python.
///
/// # Errors
/// `invalid-job` (code `config`) when the system does not hide the gateway's environment from functions.
pub(crate) fn pool_of(config: &Config) -> Result<Option<Pool>, Fault> {
    let Some(program) = config.python.clone() else { return Ok(None) };
    // Its processes begin in other folders. A name alone is looked up in those for programs.
    let is_path = program.components().count() > 1;
    let program = if is_path { absolute(&program).unwrap_or(program) } else { program };
    if is_path && !program.is_file() {
        return Err(invalid(format!("python: there is no program {}", program.display())));
    }
    // Processes of the same user could read the environment and the memory of the gateway, with all its secrets.
    set_dumpable_behavior(DumpableBehavior::NotDumpable)
        .map_err(|error| invalid(format!("python: the gateway's memory cannot be hidden from functions: {error}")))?;
    Ok(Some(Pool::of_gateway(
        program,
        config.python_memory_bytes,
        config.python_timeout,
        config.work_dir.clone(),
        config.cores,
    )))
}

/// Makes a function one that SQL of a session calls by `name`, until what is returned is dropped.
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) where the operator has named no Python.
pub(crate) async fn called(client: &Client, name: &str, function: &Function) -> Result<Lent, Fault> {
    let pool = pool(client, function)?;
    let returns = returned(client, function).await?;
    let columns = Arc::new(Schema::new(vec![Field::new("value", plain(&returns), true)]));
    let ready = ready(client, function, columns, 0, pool)?;
    let ended = CancellationToken::new();
    let called = Called::new(name, returns, ready, ended.clone());
    let called = called.with_determinism(function.is_deterministic).with_chaining(function.chaining());
    Ok(client.lend_function(ScalarUDF::from(called), ended.drop_guard()))
}

/// A function over the rows of a query.
#[derive(Debug, Clone)]
pub(crate) struct Mapped {
    pub(crate) function: Function,
    pub(crate) query: lake_syntax::Query,
    /// Of groups: so many columns behind the first one, which is 1 in the first row of each group.
    pub(crate) keys: usize,
    pub(crate) partitioning: RequestedPartitioning,
}

impl Mapped {
    /// What the function gives, as a table.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) where the operator has named no Python; what is wrong with the query.
    pub(crate) async fn table(self, client: &Client) -> Result<Arc<dyn TableProvider>, Fault> {
        let pool = pool(client, &self.function)?;
        let DataType::Struct(fields) = returned(client, &self.function).await? else {
            return Err(unreadable(format!("{} gives no rows: name their columns", self.function.name)));
        };
        let columns = plain_columns(&Schema::new(fields));
        let ready = ready(client, &self.function, columns, self.keys, pool)?;
        Ok(table(apart::relation(&client.session, self.query).await?, ready, self.partitioning))
    }
}

/// The function, which gives rows with these columns, of groups with so many `keys`.
fn ready(client: &Client, function: &Function, columns: SchemaRef, keys: usize, pool: Pool) -> Result<Ready, Fault> {
    let message = function.message(&columns, keys, &conversions(client))?;
    let (name, version, owner) = (function.name.clone(), function.version.clone(), client.id.clone());
    Ok(Ready::new(Pickled { name, version, message, owner, environment: environment(client, &pool)? }, columns, pool))
}

fn conversions(client: &Client) -> Conversions {
    let (zone, host_zone) = (client.time_zone(), client.host_time_zone());
    let settings = client.settings();
    let is_before_4_1 = settings.is_before_4_1;
    let is_safe = settings.own().get(crate::settings::SAFE_PANDAS_CASTS);
    let converts_safely = is_safe.map_or(!is_before_4_1, |value| value.trim().eq_ignore_ascii_case("true"));
    let batch_rows = settings.get("spark.sql.execution.arrow.maxRecordsPerBatch");
    let batch_rows = batch_rows.and_then(|rows| rows.trim().parse().ok()).unwrap_or(0);
    Conversions { zone, host_zone, converts_safely, batch_rows, is_before_4_1 }
}

/// What a worker needs of a program: its `spark.executorEnv`, and the files that `lake_spark` has made: the archive of its
/// files, and the script that finds its Python.
fn environment(client: &Client, pool: &Pool) -> Result<Bytes, EngineError> {
    let Some(program) = &client.files.program else { return Ok(Bytes::new()) };
    let mut variables = pool.variables();
    variables.retain(|name, _| !matches!(name.as_str(), "PWD" | "PYTHONPATH"));
    // A function that asks for a variable of which it has only the name comes back to this host.
    let sends_values = client.warehouse.sends_secrets();
    let declared: BTreeMap<_, _> =
        variables.into_iter().map(|(name, value)| (name, sends_values.then_some(value))).collect();
    let inherited: Vec<String> = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok()).collect();
    let read = |name: &str| {
        let path = program.directory.join(name);
        if path.exists() { std::fs::read(path) } else { Ok(Vec::new()) }
    };
    let variables = serde_json::json!([declared, inherited]).to_string();
    framed(&[variables.as_bytes(), &read("files.zip")?, &read("interpreter.py")?])
}

/// The processes of the gateway.
///
/// # Errors
/// As [`called`].
fn pool(client: &Client, function: &Function) -> Result<Pool, Fault> {
    client.files.python.clone().ok_or_else(|| {
        let what = format!("the Python function {}", function.name);
        unsupported(&what, "the gateway runs none without --python; use functions of SQL, or apply it to toPandas()")
    })
}

/// The type of what a function gives.
///
/// # Errors
/// `invalid-job` for what is no type.
async fn returned(client: &Client, function: &Function) -> Result<DataType, Fault> {
    refuse_collations(&function.returns, "the type of a Python function")?;
    Ok(Box::pin(client.field_of_type(&function.returns)).await?.data_type().clone())
}
