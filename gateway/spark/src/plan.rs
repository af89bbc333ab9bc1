//! What a client wants to be done, in our own words: a plan becomes queries, names and rows. Edge: translates data frames.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::catalog::CatType;
use lake_spark_proto::command::CommandType;
use lake_spark_proto::plan::OpType;
use lake_spark_proto::read::ReadType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::write_operation::SaveType;
use lake_spark_proto::{
    Command, CreateDataFrameViewCommand, LocalRelation, PipelineCommand, Plan, Relation, Sql, SqlCommand,
    WriteOperation,
};
use lake_syntax::{Call, Expr, Parser, Statement};

use super::catalog::not_here;
use super::client::Client;
use super::delta::{self, Extension, extension};
use super::merges::{Change, ChangeRequest};
use super::messages::{decode, encode};
use super::names::unquoted;
use super::part::{Query, SqlRequest};
use super::problem::unsupported;
use super::python::{Function, Kind};
use super::rows::Rows;
use super::saved::{Save, saved, written_to};
use super::streams::is_stream;
use super::translator::{Streams, Translator};

const INSTEAD: &str = "write it in SQL, with spark.sql(…)";

/// What a plan wants.
#[derive(Debug)]
pub(super) enum Work {
    /// The rows of a data frame.
    Frame(Frame),
    /// `spark.sql(…)`, with the relation that the client has for it.
    Sql {
        request: Box<SqlRequest>,
        relation: Bytes,
        /// Whether the relation has values in place of `${…}`, which the client must keep from now on.
        is_rewritten: bool,
    },
    /// The same with data frames in the text, which is a query.
    Query { query: Query, relation: Bytes },
    /// A temporary view.
    View { name: String, is_global: bool, replaces: bool, query: Query },
    /// Rows are written into a table.
    Save(Save),
    /// `df.mergeInto(…)`
    Merge(Change),
    /// Rows are kept for the session.
    Keep(Query),
    /// Those with this id are dropped.
    Forget(String),
    /// SQL may call it by its name.
    Function(Box<Function>),
    /// A part of `spark-pipelines`.
    Pipeline(Box<PipelineCommand>),
    /// `df.writeStream`, or about what that has begun.
    Stream(Box<CommandType>),
}

/// A data frame, as rows or printed.
#[derive(Debug)]
pub(super) struct Frame {
    pub(super) source: Source,
    pub(super) print: Option<Print>,
}

/// Where the rows of a data frame are from.
#[derive(Debug)]
pub(super) enum Source {
    Query(Query),
    Statement(Box<SqlRequest>),
    /// A statement that changes rows of a table; their number is its answer.
    Change(Change),
    /// The last rows of a query.
    Tail(Query, usize),
    /// The client has sent them. They are not made a query, because answers of commands, which come back in this way, may have
    /// no columns.
    Rows(Rows),
    /// A question about the catalogue.
    /// With the most rows that are wanted.
    Catalog(CatType, usize),
}

/// How rows are printed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Print {
    pub(super) form: Form,
    pub(super) rows: usize,
    /// Longer values are cut; zero is no limit.
    pub(super) truncate: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Table,
    /// Each row below the other, with a line for each value.
    Records,
    Html,
}

/// What a plan wants to be done.
///
/// # Errors
/// `invalid-job` for what is not supported or cannot be read.
pub(super) async fn work(client: &Client, plan: Option<&Bytes>) -> Result<Work, Fault> {
    match kind(plan)? {
        Some(OpType::Root(relation)) => Box::pin(frame(client, Streams::Refused, &relation)).await.map(Work::Frame),
        Some(OpType::Command(bytes)) => Box::pin(command(client, &bytes)).await,
        Some(OpType::CompressedOperation(_)) => {
            Err(unsupported("a compressed plan", "unset spark.connect.session.planCompression.threshold"))
        }
        None => Err(unsupported("an empty plan", INSTEAD)),
    }
}

/// The data frame of a plan whose columns are asked for.
///
/// # Errors
/// As [`work`].
pub(super) async fn frame_of(client: &Client, plan: Option<&Bytes>) -> Result<Frame, Fault> {
    match kind(plan)? {
        Some(OpType::Root(relation)) => {
            let streams = if client.files.program.is_some() { Streams::MicroBatches } else { Streams::AllRows };
            Box::pin(frame(client, streams, &relation)).await
        }
        _ => Err(unsupported("the columns of a command", INSTEAD)),
    }
}

/// Whether a data frame gives only what is new.
///
/// # Errors
/// `invalid-job` for what cannot be read.
pub(super) async fn is_streaming(client: &Client, plan: Option<&Bytes>) -> Result<bool, Fault> {
    Ok(match kind(plan)? {
        Some(OpType::Root(relation)) => Box::pin(is_stream(client, &relation)).await?,
        _ => false,
    })
}

/// Whether a data frame has its rows in itself, as those of `createDataFrame` and the answers of commands do.
///
/// # Errors
/// `invalid-job` for what cannot be read.
pub(super) fn is_local(plan: Option<&Bytes>) -> Result<bool, Fault> {
    let Some(OpType::Root(relation)) = kind(plan)? else { return Ok(false) };
    let relation = decode::<Relation>(&relation)?;
    Ok(matches!(relation.rel_type, Some(RelType::LocalRelation(_))))
}

/// The client's number for the data frame of a plan, if that is `spark.read` or `spark.table()`. A database is left out, because
/// it may drop a column that the program does not use.
///
/// # Errors
/// `invalid-job` for what cannot be read.
pub(super) fn number_of_read(plan: Option<&Bytes>) -> Result<Option<i64>, Fault> {
    let Some(OpType::Root(relation)) = kind(plan)? else { return Ok(None) };
    let Relation { common, rel_type } = decode(&relation)?;
    let Some(RelType::Read(read)) = rel_type else { return Ok(None) };
    let is_database =
        matches!(&read.read_type, Some(ReadType::DataSource(source)) if source.format().eq_ignore_ascii_case("jdbc"));
    Ok(common.and_then(|common| common.plan_id).filter(|_| !read.is_streaming && !is_database))
}

/// The number that the client has for a data frame.
///
/// # Errors
/// `invalid-job` for what cannot be read.
pub(super) fn number_of(relation: Option<&Bytes>) -> Result<Option<i64>, Fault> {
    let Some(relation) = relation else { return Ok(None) };
    let relation = decode::<Relation>(relation)?;
    Ok(relation.common.and_then(|common| common.plan_id))
}

/// The data frame of a plan as a query, whatever it is.
///
/// # Errors
/// As [`work`].
pub(super) async fn query_of(client: &Client, plan: Option<&Bytes>) -> Result<Query, Fault> {
    match kind(plan)? {
        Some(OpType::Root(relation)) => Box::pin(Translator::new(client).translate(Some(&relation))).await,
        _ => Err(unsupported("the plan of a command", INSTEAD)),
    }
}

/// The path that a plan writes to.
///
/// # Errors
/// `invalid-job` for what cannot be read.
pub(super) fn written_path(plan: Option<&Bytes>) -> Result<Option<String>, Fault> {
    let Some(OpType::Command(bytes)) = kind(plan)? else { return Ok(None) };
    Ok(match decode::<Command>(&bytes)?.command_type {
        Some(CommandType::WriteOperation(write)) => path_in(&write),
        _ => None,
    })
}

fn path_in(write: &WriteOperation) -> Option<String> {
    match &write.save_type {
        Some(SaveType::Path(path)) => Some(path.clone()),
        _ => write.options.get("path").cloned(),
    }
}

/// Rows as the relation that a client has for the answer of a command.
pub(super) fn relation_of(data: Bytes) -> Bytes {
    let rows = LocalRelation { data: Some(data), schema: None };
    encode(&Relation { rel_type: Some(RelType::LocalRelation(rows)), ..Relation::default() })
}

fn kind(plan: Option<&Bytes>) -> Result<Option<OpType>, Fault> {
    let Some(plan) = plan else { return Ok(None) };
    let plan = decode::<Plan>(plan)?;
    Ok(plan.op_type)
}

async fn frame(client: &Client, streams: Streams, bytes: &Bytes) -> Result<Frame, Fault> {
    let relation = decode::<Relation>(bytes)?;
    let (input, form, rows, truncate) = match relation.rel_type {
        Some(RelType::ShowString(shown)) => {
            let form = if shown.vertical { Form::Records } else { Form::Table };
            (shown.input, form, shown.num_rows, shown.truncate)
        }
        Some(RelType::HtmlString(shown)) => (shown.input, Form::Html, shown.num_rows, shown.truncate),
        _ => return Ok(Frame { source: source(client, streams, bytes).await?, print: None }),
    };
    let Some(input) = input else { return Err(unsupported("an empty DataFrame", INSTEAD)) };
    let count = |number: i32| usize::try_from(number).unwrap_or(0);
    let print = Print { form, rows: count(rows), truncate: count(truncate) };
    Ok(Frame { source: source(client, streams, &input).await?, print: Some(print) })
}

async fn source(client: &Client, streams: Streams, bytes: &Bytes) -> Result<Source, Fault> {
    let mut translator = Translator::with_streams(client, streams, None);
    let relation = decode::<Relation>(bytes)?;
    let plan_id = number_of(Some(bytes))?;
    let is_cached = plan_id.is_some_and(|id| client.cached_frame((id, bytes.len())).is_some());
    match relation.rel_type {
        _ if is_cached => {}
        Some(RelType::Catalog(asked)) => {
            return asked.cat_type.map(|asked| Source::Catalog(asked, usize::MAX)).ok_or_else(not_here);
        }
        Some(RelType::LocalRelation(rows)) => return translator.local(&rows).map(Source::Rows),
        Some(RelType::Limit(limit)) => {
            let most = usize::try_from(limit.limit).unwrap_or(0);
            match limit.input.as_ref().map(decode::<Relation>).transpose()?.and_then(|input| input.rel_type) {
                Some(RelType::LocalRelation(rows)) => return Ok(Source::Rows(translator.local(&rows)?.first(most))),
                Some(RelType::Catalog(asked)) => {
                    return Ok(Source::Catalog(asked.cat_type.ok_or_else(not_here)?, most));
                }
                _ => {}
            }
        }
        Some(RelType::Tail(tail)) => {
            let most = usize::try_from(tail.limit).unwrap_or(0);
            return Ok(Source::Tail(translator.translate(tail.input.as_ref()).await?, most));
        }
        Some(RelType::Extension(bytes)) => match extension(&bytes)? {
            Extension::Change(change) => return Box::pin(change.translate(client)).await.map(Source::Change),
            Extension::Statement(statement) => return Ok(Source::Statement((*statement).into())),
            Extension::Table(_) | Extension::Known(_) => {}
        },
        Some(RelType::Sql(query)) => {
            let statement = translator.parse(&translator.substitute(&query)?)?;
            let plan_id = plan_id.filter(|_| statement.is_query());
            let has_own_settings = plan_id.is_some_and(|id| client.has_earlier_settings(id));
            if !needs_linking(client, &statement, plan_id)? && !has_own_settings {
                return Box::pin(translator.lend_sources(statement)).await.map(Source::Statement);
            }
        }
        _ => {}
    }
    translator.translate_for_client(bytes).await.map(Source::Query)
}

async fn command(client: &Client, bytes: &Bytes) -> Result<Work, Fault> {
    let mut translator = Translator::new(client);
    let command = decode::<Command>(bytes)?;
    if let Some(CommandType::WriteOperation(write)) = &command.command_type {
        translator.note_source("write", write.source.as_deref(), path_in(write).as_slice());
    }
    match command.command_type {
        Some(CommandType::SqlCommand(command)) => sql(client, &mut translator, command).await,
        Some(CommandType::CreateDataframeView(view)) => {
            let CreateDataFrameViewCommand { input, name, is_global, replace: replaces } = view;
            Ok(Work::View {
                name: unquoted(&name),
                is_global,
                replaces,
                query: translator.define_view(input.as_ref()).await?,
            })
        }
        // Python sends one at exit and ignores the error. After a success it would not wait for the end of the stream, and
        // could deadlock: the interpreter stops grpc's thread while that holds the call's lock.
        Some(CommandType::MlCommand(_)) => {
            Err(unsupported("pyspark.ml", "a plain Connect client has none, so start the program with lake submit"))
        }
        Some(CommandType::CheckpointCommand(wanted)) => {
            translator.translate(wanted.relation.as_ref()).await.map(Work::Keep)
        }
        Some(CommandType::RemoveCachedRemoteRelationCommand(gone)) => {
            Ok(Work::Forget(gone.relation.unwrap_or_default().relation_id))
        }
        Some(CommandType::WriteOperation(write)) => Box::pin(saved(&mut translator, &write)).await.map(Work::Save),
        Some(CommandType::WriteOperationV2(write)) => {
            Box::pin(written_to(&mut translator, &write)).await.map(Work::Save)
        }
        Some(CommandType::MergeIntoTableCommand(merge)) => {
            Box::pin(ChangeRequest::from_command(merge)?.translate(client)).await.map(Work::Merge)
        }
        Some(CommandType::Extension(bytes)) => {
            let statement = delta::command(&bytes, &client.settings())?;
            Ok(Work::Frame(Frame { source: Source::Statement(statement.into()), print: None }))
        }
        Some(CommandType::RegisterFunction(sent)) => {
            let function = Function::parse(&sent)?;
            if !matches!(function.kind, Kind::Values | Kind::Total) {
                let what = format!("the Python function {} of whole rows in SQL", function.name);
                return Err(unsupported(&what, "use it in a DataFrame"));
            }
            Ok(Work::Function(Box::new(function)))
        }
        Some(CommandType::PipelineCommand(asked)) => Ok(Work::Pipeline(Box::new(asked))),
        Some(
            asked @ (CommandType::WriteStreamOperationStart(_)
            | CommandType::StreamingQueryCommand(_)
            | CommandType::StreamingQueryManagerCommand(_)),
        ) => Ok(Work::Stream(Box::new(asked))),
        Some(CommandType::RegisterTableFunction(sent)) => {
            Ok(Work::Function(Box::new(Function::parse(&decode(&sent)?)?)))
        }
        _ => Err(unsupported("this command", INSTEAD)),
    }
}

/// The relation of `spark.sql(…)` in the file of a pipeline, when it is a query. What it reads need not be there yet.
///
/// # Errors
/// `invalid-job` for what cannot be read.
pub(super) fn query_in(plan: Option<&Bytes>) -> Result<Option<Bytes>, Fault> {
    let Some(OpType::Command(bytes)) = kind(plan)? else { return Ok(None) };
    let command = decode::<Command>(&bytes)?;
    let Some(CommandType::SqlCommand(command)) = command.command_type else { return Ok(None) };
    let relation = relation_in(command);
    let is_query = match decode::<Relation>(&relation)?.rel_type {
        Some(RelType::Sql(text)) => match Parser::pipeline(&text.query).statement() {
            Ok(statement) => statement.is_query(),
            // Its parameters have no values yet.
            Err(_) => Parser::head(&text.query).is_at_query(),
        },
        Some(RelType::WithRelations(_)) => true,
        _ => false,
    };
    Ok(is_query.then_some(relation))
}

fn relation_in(command: SqlCommand) -> Bytes {
    let SqlCommand { sql, args, pos_args, named_arguments, pos_arguments, input } = command;
    input.unwrap_or_else(|| {
        // So do clients before 4.0.
        let query = Sql { query: sql, args, pos_args, named_arguments, pos_arguments };
        encode(&Relation { rel_type: Some(RelType::Sql(query)), ..Relation::default() })
    })
}

async fn sql(client: &Client, translator: &mut Translator<'_>, command: SqlCommand) -> Result<Work, Fault> {
    let relation = relation_in(command);
    let opened = decode::<Relation>(&relation)?;
    if let Some(RelType::Sql(sent)) = opened.rel_type {
        let query = translator.substitute(&sent)?;
        let statement = translator.parse(&query)?;
        if !needs_linking(client, &statement, None)? {
            let is_rewritten = query.query != sent.query;
            let rewritten = Relation { rel_type: Some(RelType::Sql(query)), common: opened.common };
            let relation = if is_rewritten { encode(&rewritten) } else { relation };
            return Ok(Work::Sql {
                request: Box::pin(translator.lend_sources(statement)).await?,
                relation,
                is_rewritten,
            });
        }
    }
    translator.is_sql_command = true;
    Ok(Work::Query { query: translator.translate(Some(&relation)).await?, relation })
}

/// Whether a query has calls of functions in Python that only the translator can make. That takes no other statements.
fn needs_linking(client: &Client, statement: &Statement, plan_id: Option<i64>) -> Result<bool, Fault> {
    let tree = &statement.tree;
    let is_table = |call: &Call| call.qualifier.is_empty() && client.table_functions.lock().contains_key(&call.name);
    let has_table =
        tree.plan_ids().any(|id| matches!(&tree[id], lake_syntax::Plan::TableFunction(call) if is_table(call)));
    let is_linked = |call: &Call| client.function_to_link(call, plan_id).is_some();
    let has_call = has_table || tree.expr_ids().any(|id| matches!(&tree[id], Expr::Call(call) if is_linked(call)));
    if has_call && !statement.is_query() {
        return Err(unsupported(
            "outside a query, a Python function of a table or a group, with named arguments or with the name of a built-in,",
            "read a view: spark.sql(query).createTempView(…)",
        ));
    }
    Ok(has_call)
}

#[cfg(test)]
mod tests {

    use lake_spark_proto::{Catalog, CreateDatabase, Limit, ShowString};

    use super::super::catalog::statement;
    use super::*;
    use crate::answers::tests::client;

    fn relation(kind: RelType) -> Bytes {
        encode(&Relation { rel_type: Some(kind), ..Relation::default() })
    }

    fn text(query: &str) -> Bytes {
        relation(RelType::Sql(Sql { query: query.to_owned(), ..Sql::default() }))
    }

    async fn frame(relation: Bytes) -> Frame {
        let (_directory, client) = client().await;
        let plan = encode(&Plan { op_type: Some(OpType::Root(relation)) });
        frame_of(&client, Some(&plan)).await.unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn what_the_engine_has_no_query_for_is_kept_apart() {
        assert!(
            matches!(frame(text("SELECT 1")).await.source, Source::Statement(request) if matches!(request.statement.kind, lake_syntax::StatementKind::Query(_)))
        );
        assert!(
            matches!(frame(text("SHOW TABLES")).await.source, Source::Statement(request) if &*request.statement.text == "SHOW TABLES")
        );
        let sent = Rows::none().encoded().unwrap();
        let limit = Limit { input: Some(relation_of(sent)), limit: 3 };
        assert!(matches!(frame(relation(RelType::Limit(limit))).await.source, Source::Rows(_)));
        let made = CreateDatabase { db_name: "gold".to_owned(), if_not_exists: true, ..CreateDatabase::default() };
        let catalog = Catalog { cat_type: Some(CatType::CreateDatabase(made)) };
        let Source::Catalog(asked, _) = frame(relation(RelType::Catalog(catalog))).await.source else {
            panic!("no question")
        };
        assert!(
            matches!(statement(asked).unwrap().kind, lake_syntax::StatementKind::CreateSchema(schema) if schema.if_not_exists && schema.name == ["gold"])
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_printed_data_frame_has_its_source_and_its_form() {
        let shown = ShowString { input: Some(text("SELECT 1")), num_rows: 20, truncate: -1, vertical: true };
        let Frame { source, print } = frame(relation(RelType::ShowString(shown))).await;
        assert!(matches!(source, Source::Statement(request) if &*request.statement.text == "SELECT 1"));
        let print = print.unwrap();
        assert_eq!((print.form, print.rows, print.truncate), (Form::Records, 20, 0));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn bytes_that_are_no_plan_are_refused() {
        let (_directory, client) = client().await;
        assert_eq!(work(&client, Some(&Bytes::from_static(b"\xff"))).await.unwrap_err().code, "spark-data");
        assert_eq!(work(&client, None).await.unwrap_err().code, "spark-unsupported");
    }
}
