//! What a plan gives: rows as a stream, and the effects of commands. Edge.

mod checkpoints;
mod iceberg_procedures;
mod iceberg_statements;
mod scripts;
mod sending;
mod views;

use std::collections::VecDeque;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use bytes::Bytes;
use datafusion::error::DataFusionError;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt as _, stream};
use lake_engine_base::EngineError;
use lake_engine_warehouse::{Answer, show_intervals};
use lake_proto::v1::RowChanges;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::command::CommandType;
use lake_syntax::{
    AccessStatement, CacheCommand, CreateMode, CreateView, ExplainOptions, Expr, NodeId, Plan, Show, Statement,
    StatementKind, quote_name,
};

use self::sending::{send, send_relation};
use self::views::view_of_plan;
pub(super) use self::views::{make_again, run_in_engine};
use super::client::{Client, Lent, NamedFunction};
use super::columns::plain_columns;
use super::describe::{self, rows, texts};
use super::lending::{affected, collect, columns_of_query, lend};
use super::merges::Change;
use super::observed::{self, Observations};
use super::operation::Operation;
use super::part::{Query, SqlRequest};
use super::plan::{self, Form, Frame, Print, Source, Work};
use super::problem::unsupported;
use super::python::{self, Function, Kind};
use super::rows::Rows;
use super::{catalog, partitions, pipelines, writing};
use lake_engine_connectors::export::printed::Printed;

/// Rows that are on their way.
struct Found {
    columns: SchemaRef,
    rows: SendableRecordBatchStream,
    /// What the query reads of the client's.
    _lent: Vec<Lent>,
}

impl Found {
    fn new(answer: Answer, lent: Vec<Lent>) -> Self {
        match answer {
            Answer::Rows(rows) => Self { columns: rows.schema(), rows, _lent: lent },
            Answer::Done { .. } => Rows::none().into(),
        }
    }
}

impl From<Rows> for Found {
    fn from(Rows { columns, batches }: Rows) -> Self {
        let rows = RecordBatchStreamAdapter::new(
            columns.clone(),
            stream::iter(batches.into_iter().map(Ok::<_, DataFusionError>)),
        );
        Self { columns, rows: Box::pin(rows), _lent: Vec::new() }
    }
}

/// Runs a plan, and gives the client what comes of it.
///
/// # Errors
/// What is wrong with the plan; what the query meets on its way.
pub(super) async fn answer(client: &Client, operation: &Operation, plan: Option<Bytes>) -> Result<(), Fault> {
    let work = Box::pin(plan::work(client, plan.as_ref())).await?;
    if client.is_in_doubt(&operation.id) && is_change(&work) {
        let message = "the gateway was out of reach while this change was on its way, and may have made it: look at the table, and \
                       run it again if it is not there";
        return Err(Fault::new(ErrorClass::Unavailable, "spark-in-doubt", message));
    }
    Box::pin(check_role(client, &work)).await?;
    if matches!(work, Work::Pipeline(_) | Work::Stream(_)) {
        client.warehouse.stores().refuse_on_branch("a stream or a pipeline")?;
    }
    if let Some(program) = client.files.program.as_ref().filter(|_| is_change(&work)) {
        program.first_write.announce().await?;
    }
    match work {
        Work::Frame(frame) => {
            let observations = match &frame.source {
                Source::Query(query) => Observations::of(query),
                _ => Observations::default(),
            };
            let found = Box::pin(find(client, frame)).await?;
            send(operation, found).await?;
            observed::send(operation, Box::pin(observations.found(client)).await?).await;
            Ok(())
        }
        Work::Sql { request, relation, is_rewritten } => {
            let found = Box::pin(sql_command(client, *request, relation.clone())).await?;
            // Without an answer Python keeps the relation that it has sent. Other clients need it back.
            if found != relation || is_rewritten || !client.is_python() {
                send_relation(operation, found).await;
            }
            Ok(())
        }
        Work::Query { query, relation } => {
            columns_of_query(client, query).await?;
            send_relation(operation, relation).await;
            Ok(())
        }
        Work::View { name: view, is_global, replaces, query } => {
            Box::pin(view_of_plan(client, (&view, is_global), replaces, query, plan.unwrap_or_default())).await
        }
        Work::Save(save) => {
            // Afterwards the rows may be others: the table that is written may be one that they come from.
            let found = Box::pin(Observations::of(&save.query).found(client)).await?;
            Box::pin(writing::write(client, save)).await?;
            if let Some(path) = plan::written_path(plan.as_ref())? {
                Box::pin(client.refresh_path(&path)).await?;
            }
            observed::send(operation, found).await;
            Ok(())
        }
        Work::Merge(change) => {
            let found = Box::pin(Observations::of(&change.query).found(client)).await?;
            Box::pin(changed(client, change)).await?;
            observed::send(operation, found).await;
            Ok(())
        }
        Work::Forget(relation_id) => Box::pin(checkpoints::remove(client, &relation_id)).await,
        Work::Keep(query) => Box::pin(checkpoints::create(client, operation, query)).await,
        Work::Function(function) => name_function(client, &function).await,
        Work::Pipeline(asked) => Box::pin(pipelines::answer(client, operation, *asked)).await,
        Work::Stream(asked) => Box::pin(pipelines::answer_stream(client, operation, *asked)).await,
    }
}

/// As [`answer`] for the plan of a program that reads the files of a pipeline, in which queries are only written down.
///
/// # Errors
/// As [`answer`].
pub(super) async fn note(client: &Client, operation: &Operation, plan: Option<Bytes>) -> Result<(), Fault> {
    match plan::query_in(plan.as_ref())? {
        Some(relation) => {
            send_relation(operation, relation).await;
            Ok(())
        }
        None => Box::pin(answer(client, operation, plan)).await,
    }
}

/// A stream would outlive the membership, or change its rights between two batches.
pub(crate) fn stream_with_role() -> Fault {
    unsupported("a stream or a pipeline together with SET ROLE", "run it in a session without a role")
}

/// A membership can end at any time, so each request checks it.
async fn check_role(client: &Client, work: &Work) -> Result<(), Fault> {
    if let Work::Sql { request, .. } | Work::Frame(Frame { source: Source::Statement(request), .. }) = work
        && let StatementKind::Access(AccessStatement::SetRole(role)) = &request.statement.kind
    {
        return if role.is_some() && client.queries.has_active() { Err(stream_with_role()) } else { Ok(()) };
    }
    let Some(role) = client.session.role() else { return Ok(()) };
    if matches!(work, Work::Pipeline(_) | Work::Stream(_)) && is_change(work) {
        return Err(stream_with_role());
    }
    Ok(lake_gateway_base::apart::check_role(&client.session, role).await?)
}

/// Whether it may change what others see, so that it must not be done twice.
fn is_change(work: &Work) -> bool {
    match work {
        Work::Stream(command) => matches!(**command, CommandType::WriteStreamOperationStart(_)),
        Work::Pipeline(_) | Work::Merge(_) | Work::Save(_) | Work::Frame(Frame { source: Source::Change(_), .. }) => {
            true
        }
        Work::Sql { request, .. } | Work::Frame(Frame { source: Source::Statement(request), .. }) => {
            match &request.statement.kind {
                StatementKind::CreateView(view) => !view.is_temporary,
                StatementKind::Query(_)
                | StatementKind::Explain(..)
                | StatementKind::Show(_)
                | StatementKind::Setting(_)
                | StatementKind::Cache(_)
                | StatementKind::UseSchema(_) => false,
                _ => true,
            }
        }
        _ => false,
    }
}

/// `spark.udf.register(…)` and `spark.udtf.register(…)`
async fn name_function(client: &Client, function: &Function) -> Result<(), Fault> {
    let name = function.name.to_lowercase();
    if function.kind == Kind::Table {
        let older = client.table_functions.lock().insert(name.clone(), function.clone());
        if let Some(older) = older.filter(|older| older != function) {
            client.replaced_table_functions.insert(client.settings_history.lock().next_plan_id(), &name, older);
        }
        return Ok(());
    }
    // An older one of this name is taken away before there is a new one.
    let older = client.named_functions().remove(&name).map(|older| older.function);
    if let Some(older) = older.filter(|older| older != function) {
        client.replaced_functions.insert(client.settings_history.lock().next_plan_id(), &name, older);
    }
    let shadowing = lake_engine_sql::resolver::shadowing_name(&name);
    if shadowing.is_none() && client.is_reserved_function(&name) {
        return Err(unsupported(&format!("a Python function with the name {name}, which SQL has"), "give it another"));
    }
    let lent = Box::pin(python::called(client, shadowing.as_ref().unwrap_or(&function.name), function)).await?;
    let lent = (function.kind == Kind::Values).then_some(lent);
    client.named_functions().insert(name, NamedFunction { function: function.clone(), _lent: lent });
    Ok(())
}

/// The rows of a data frame.
async fn find(client: &Client, frame: Frame) -> Result<Found, Fault> {
    let found: Found = match frame.source {
        Source::Query(query) => Box::pin(found_by(client, query)).await?,
        Source::Statement(request) => {
            let lent = Box::pin(lend(client, &request.lent)).await?;
            if request.statement.is_query() {
                Found::new(Box::pin(client.run_statement(request.statement)).await?, lent)
            } else {
                Box::pin(run_command(client, request.statement, lent)).await?.into()
            }
        }
        Source::Change(change) => Box::pin(changed(client, change)).await?.into(),
        Source::Tail(query, most) => last(Box::pin(found_by(client, query)).await?, most).await?.into(),
        Source::Rows(rows) => rows.into(),
        Source::Catalog(asked, most) => Box::pin(catalog::answer(client, asked)).await?.first(most).into(),
    };
    match frame.print {
        Some(print) => {
            let (zone, is_spark_3) = (client.time_zone(), client.settings().is_spark_3);
            let (column, mut text) = printed(found, print, &zone).await?;
            // Since Spark 4 no line break follows "only showing top 1 row".
            if !is_spark_3 && print.form != Form::Html && (text.ends_with(" row\n") || text.ends_with(" rows\n")) {
                text.pop();
            }
            Ok(rows([(column, texts([Some(text)].into_iter()))])?.into())
        }
        None => Ok(found),
    }
}

/// The last rows, as they come.
async fn last(mut found: Found, most: usize) -> Result<Rows, Fault> {
    let (mut kept, mut count) = (VecDeque::<RecordBatch>::new(), 0);
    while let Some(batch) = found.rows.next().await {
        let batch = batch.map_err(EngineError::from)?;
        count += batch.num_rows();
        kept.push_back(batch);
        while let Some(first) = kept.front().map(RecordBatch::num_rows).filter(|first| count - first >= most) {
            kept.pop_front();
            count -= first;
        }
    }
    if let Some(first) = kept.front_mut() {
        let left_out = count.saturating_sub(most);
        *first = first.slice(left_out, first.num_rows() - left_out);
    }
    Ok(Rows { columns: found.columns, batches: kept.into() })
}

/// The name of the answer's column, and its text.
async fn printed(mut found: Found, print: Print, zone: &str) -> Result<(&'static str, String), Fault> {
    let Print { form, rows: most, truncate } = print;
    let (mut batches, mut count) = (Vec::new(), 0);
    // One row more shows whether there are more.
    while count <= most
        && let Some(batch) = found.rows.next().await
    {
        let batch = batch.map_err(EngineError::from)?;
        let batch = batch.slice(0, batch.num_rows().min(most + 1 - count));
        count += batch.num_rows();
        batches.push(batch);
    }
    let (columns, batches) = show_intervals(&found.columns, &batches)?;
    let plain = plain_columns(&columns);
    let Rows { columns, batches } = Rows { columns, batches }.with_columns(plain)?;
    let names = columns.fields().iter().map(|field| field.name().clone()).collect();
    let printed = Printed::of(names, &batches, most, truncate, zone).map_err(EngineError::from)?;
    Ok(match form {
        Form::Table => ("show_string", printed.table()),
        Form::Records => ("show_string", printed.records()),
        Form::Html => ("html_string", printed.html()),
    })
}

async fn found_by(client: &Client, query: Query) -> Result<Found, Fault> {
    let lent = lend(client, &query.lent).await?;
    Ok(Found::new(client.run_query(&query).await?, lent))
}

/// Changes rows of a table, and gives their number, as Delta Lake does.
async fn changed(client: &Client, Change { statement, tree, query }: Change) -> Result<Rows, Fault> {
    let _lent = lend(client, &query.lent).await?;
    collect(client.run_bound(Statement::new(StatementKind::Change(statement), tree, &query.text)).await?).await
}

/// The columns of a data frame. Only what is no query is run for them.
///
/// # Errors
/// What is wrong with it.
pub(super) async fn columns(client: &Client, plan: Option<Bytes>) -> Result<SchemaRef, Fault> {
    let frame = Box::pin(plan::frame_of(client, plan.as_ref())).await?;
    let query = match frame {
        Frame { source: Source::Query(query) | Source::Tail(query, _), print: None } => query,
        Frame { source: Source::Statement(request), print: None }
            if !matches!(request.statement.kind, StatementKind::Show(_)) =>
        {
            let _lent = lend(client, &request.lent).await?;
            return Ok(Box::pin(client.statement_columns(request.statement)).await?.reported);
        }
        // It would change the table.
        Frame { source: Source::Change(change), .. } => {
            let command = if change.statement.source.is_some() { "MERGE" } else { "UPDATE" };
            return Ok(affected(command, RowChanges::default())?.columns);
        }
        frame => return Ok(Box::pin(find(client, frame)).await?.columns),
    };
    let _lent = lend(client, &query.lent).await?;
    let columns = Box::pin(client.check_query(&query)).await?.reported;
    // `lake_spark` asks for the columns of each read when the program makes it.
    if let Some(plan_id) = plan::number_of_read(plan.as_ref())?.filter(|_| client.files.program.is_some()) {
        client.read_columns.insert(plan_id, columns.fields().iter().map(|field| field.name().clone()).collect());
    }
    Ok(columns)
}

/// A data frame as a text that is the same for two that do the same.
///
/// # Errors
/// What is wrong with it.
pub(super) async fn semantic_key(client: &Client, plan: Option<Bytes>) -> Result<String, Fault> {
    let query = plan::query_of(client, plan.as_ref()).await?;
    let (mut rows, lent) = (query.to_tree()?, query.lent.clone());
    let columns = columns_of_query(client, query).await?;
    // What the last step calls its columns does not count, only where they are.
    let last = if let Plan::Frame { input, .. } = rows.tree[rows.root] { input } else { rows.root };
    for node in rows.tree.children(last) {
        if let NodeId::Expr(id) = node
            && let Expr::Alias { names, .. } = &mut rows.tree[id]
        {
            names
                .iter_mut()
                .for_each(|name| *name = columns.index_of(name).map_or(name.clone(), |index| index.to_string()));
        }
    }
    let mut text = rows.encode();
    for (table, lendable) in &lent {
        text.push_str(&format!("\n{table}: {}", lendable.written()?));
    }
    for (at, (table, _)) in lent.iter().enumerate() {
        text = text.replace(table.as_str(), &format!("lent_{at}"));
    }
    Ok(text)
}

/// How the engine runs a data frame.
///
/// # Errors
/// What is wrong with it.
pub(super) async fn explanation(client: &Client, plan: Option<Bytes>) -> Result<Rows, Fault> {
    let query = plan::query_of(client, plan.as_ref()).await?;
    let _lent = lend(client, &query.lent).await?;
    let explain = |root| StatementKind::Explain(root, ExplainOptions { verbose: true, ..ExplainOptions::default() });
    collect(client.run_frame(&query, explain, &format!("EXPLAIN {}", query.text)).await?).await
}

/// `spark.sql(…)`: a query is only checked, and comes back as it is; all else is run at once.
async fn sql_command(
    client: &Client,
    SqlRequest { statement, lent }: SqlRequest,
    relation: Bytes,
) -> Result<Bytes, Fault> {
    let lent = Box::pin(lend(client, &lent)).await?;
    if statement.is_query() {
        return Box::pin(client.statement_columns(statement)).await.map(|_| relation);
    }
    Ok(plan::relation_of(Box::pin(run_command(client, statement, lent)).await?.encoded()?))
}

/// Runs a statement that is no query. A temporary view that it makes keeps what is `lent`.
async fn run_command(client: &Client, statement: Statement, lent: Vec<Lent>) -> Result<Rows, Fault> {
    if matches!(statement.kind, StatementKind::Script) {
        return Box::pin(scripts::interpret(client, &statement.text)).await;
    }
    Box::pin(run_single(client, statement, lent)).await
}

async fn run_single(client: &Client, mut statement: Statement, lent: Vec<Lent>) -> Result<Rows, Fault> {
    if let Some(rows) = Box::pin(iceberg_statements::run_statement(client, &mut statement)).await? {
        return Ok(rows);
    }
    match statement.kind.clone() {
        StatementKind::Show(Show::Partitions(table, wanted)) => {
            Box::pin(partitions::list(client, &table, &wanted)).await
        }
        StatementKind::Show(_) => Box::pin(describe::show(client, statement)).await,
        StatementKind::Setting(command) => client.run_setting_command(command),
        StatementKind::Cache(mut command) => {
            if let CacheCommand::Cache { table, query, is_lazy: _ } = &mut command
                && let Some(body) = query.take()
            {
                let view = Box::new(CreateView::temporary(CreateMode::Create, table.clone(), body));
                Box::pin(run_in_engine(client, statement.with_kind(StatementKind::CreateView(view)), lent)).await?;
            }
            Box::pin(client.run_cache_command(command)).await.map(|()| Rows::none())
        }
        StatementKind::UseSchema(mut name) => {
            let schema = name.pop().unwrap_or_default().to_lowercase();
            if let Err(fault) = catalog::known(client, &quote_name(&schema)).await {
                client.tolerate(fault)?;
            }
            client.set_schema(&schema).map(|()| Rows::none())
        }
        _ => {
            let rows = Box::pin(run_in_engine(client, statement, lent)).await?;
            client.adopt_engine_zone().map(|()| rows)
        }
    }
}

/// Runs a statement of the engine to its end.
///
/// # Errors
/// As [`answer`].
pub(super) async fn run(client: &Client, text: &str) -> Result<Rows, Fault> {
    collect(client.run(text).await?).await
}

#[cfg(test)]
mod frame_tests;
#[cfg(test)]
pub(crate) mod tests;
