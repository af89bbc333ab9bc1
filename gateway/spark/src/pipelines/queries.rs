//! The queries of a pipeline, as a job has them. Edge: asks the engine for columns.
//!
//! A program names tables that are not there yet. So each query is translated after those that it reads, and while that goes on
//! the session has empty tables with the columns that they will have.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::datasource::empty::EmptyTable;
use datafusion::execution::FunctionRegistry as _;
use datafusion::logical_expr::ScalarUDF;
use futures::future::BoxFuture;
use lake_engine_base::EngineError;
use lake_engine_kafka::spark::columns as record_columns;
use lake_engine_streaming::Options;
use lake_engine_warehouse::{EntryKind, Outside};
use lake_gateway_base::apart;
use lake_gateway_base::schemas::PUBLIC;
use lake_job::{FileFormat, FilesSource, ParseMode, RESCUED, TableName};
use lake_proto::Fault;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{Relation, Sql};
use lake_syntax::{self as ast, ColumnMatching, Cte, Origin, Plan, PlanId, SetOperator, Transform, Tree};

use super::auto_cdc::IS_DELETE;
use super::graph::{Flow, Graph, Kind, wrong};
use super::job::{self, Sources, Step};
use super::topics::Topic;
use crate::client::{Client, Lent};
use crate::files::Reading;
use crate::messages::encode;
use crate::part::{Lendable, Query};
use crate::problem::unsupported;
use crate::python::{self, Function};
use crate::translator::{JobCatalog, Streams, Translator};

/// Tables that wait for each other are translated by recursion.
const MAX_CHAIN: usize = 200;

/// The steps of a pipeline, each after those that it reads, and what they read besides.
///
/// # Errors
/// What is wrong with a query; `invalid-job` for what a pipeline cannot do.
pub(super) async fn written(client: &Client, graph: &Graph) -> Result<(Vec<Step>, Sources, Functions), Fault> {
    if let Some(target) = graph.unknown_target() {
        return Err(wrong(format!(
            "a query fills '{target}', which the pipeline does not have: define it, or correct the name"
        )));
    }
    let (steps, views, sources, lent) = (Vec::new(), BTreeMap::new(), Sources::default(), Vec::new());
    let mut queries =
        Queries { client, graph, steps, views, sources, lent, functions: Functions::default(), open: Vec::new() };
    for output in graph.outputs.keys() {
        queries.require(output.clone()).await?;
    }
    Ok((queries.steps, queries.sources, queries.functions))
}

/// The functions in Python that queries call. They run until this is dropped, and only in this process.
///
/// Their names are new in each run. So no step that calls one counts as unchanged, which nobody could know of its code.
#[derive(Default)]
pub(super) struct Functions {
    pub(super) all: Vec<ScalarUDF>,
    lent: Vec<Lent>,
}

struct Queries<'a> {
    client: &'a Client,
    graph: &'a Graph,
    steps: Vec<Step>,
    /// The queries of temporary views.
    views: BTreeMap<TableName, ast::Query>,
    sources: Sources,
    /// Empty tables in the place of those that the pipeline fills.
    lent: Vec<Lent>,
    functions: Functions,
    /// The tables and views that are being translated. Each waits for the next one.
    open: Vec<TableName>,
}

impl JobCatalog for Queries<'_> {
    fn columns(&mut self, query: Query) -> BoxFuture<'_, Result<SchemaRef, Fault>> {
        Box::pin(async move {
            let query = self.for_job(query).await?;
            self.columns_in_session(query).await
        })
    }
}

impl Queries<'_> {
    /// Translates a table or view, unless that is done.
    fn require(&mut self, target: TableName) -> BoxFuture<'_, Result<(), Fault>> {
        Box::pin(async move {
            if self.views.contains_key(&target) || self.steps.iter().any(|step| step.name == target) {
                return Ok(());
            }
            if let Some(reader) = self.open.last().filter(|_| self.open.contains(&target)) {
                return Err(wrong(format!("'{reader}' and '{target}' of the pipeline read each other in a circle")));
            }
            if self.open.len() >= MAX_CHAIN {
                return Err(wrong(format!(
                    "more than {MAX_CHAIN} tables of the pipeline follow each other: divide it"
                )));
            }
            self.open.push(target.clone());
            let outcome = self.add(&target).await;
            self.open.pop();
            outcome.map_err(|fault| fault.within(format!("'{target}' of the pipeline")))
        })
    }

    async fn add(&mut self, target: &TableName) -> Result<(), Fault> {
        let (graph, mut tree, mut roots) = (self.graph, Tree::default(), Vec::new());
        let Some(output) = graph.outputs.get(target) else { return Ok(()) };
        let flows: Vec<&Flow> = graph.flows_into(target).collect();
        let (mut descriptions, mut merge) = (Vec::new(), None);
        for flow in &flows {
            let mut query = Box::pin(self.translate(flow)).await?;
            if let Flow::Changes(changes) = flow {
                if flows.len() > 1 || output.kind != Kind::StreamingTable {
                    return Err(wrong("create_auto_cdc_flow() must be the only flow of a streaming table".to_owned()));
                }
                let (relation, keys) = changes.select(self.columns(query).await?.as_ref())?;
                (query, merge) = (Box::pin(self.translate(&Flow::Frame(relation))).await?, Some(keys));
            }
            descriptions.push(query.text.clone());
            let query = Box::pin(self.for_job(query)).await?;
            if output.kind == Kind::StreamingTable && !self.has_streams(&query) {
                let what = format!("the streaming table '{target}' over a query that reads no stream");
                let instead = "read with spark.readStream, or STREAM in SQL, or make it a materialized view";
                return Err(unsupported(&what, instead));
            }
            roots.push(tree.graft_plan(&query.tree, query.root));
        }
        let Some(root) = unite(&mut tree, roots) else {
            return Err(wrong(format!("no query fills '{target}' of the pipeline: add an append_flow, or remove it")));
        };
        let mut query = ast::Query { tree, root };
        let columns = self.columns_in_session(query.clone()).await?;
        if output.kind == Kind::TemporaryView {
            self.views.insert(target.clone(), query);
            return Ok(());
        }
        // A job takes no column without a name.
        let names = Transform::ToDf(columns.fields().iter().map(|field| field.name().clone()).collect());
        query.root = query.tree.add_plan(Plan::Transform { input: root, transform: Box::new(names) }, Origin::Unknown);
        let stored = columns.fields().iter().filter(|field| field.name() != IS_DELETE).cloned();
        let rows = EmptyTable::new(Arc::new(Schema::new(stored.collect::<Vec<_>>())));
        self.lent.push(self.client.lend_as(target, Arc::new(rows))?);
        let query = query.encode_with_comment(&descriptions.join("\nUNION ALL BY NAME\n"));
        self.steps.push(Step { name: target.clone(), output: output.clone(), query, merge });
        Ok(())
    }

    async fn translate(&mut self, flow: &Flow) -> Result<Query, Fault> {
        let (relation, streams) = match flow {
            Flow::Text(text) => {
                let sql = RelType::Sql(Sql { query: text.clone(), ..Sql::default() });
                (encode(&Relation { rel_type: Some(sql), common: None }), Streams::NewRows)
            }
            Flow::Frame(relation) => (relation.clone(), Streams::NewRows),
            Flow::Whole(relation) => (relation.clone(), Streams::AllRows),
            Flow::Changes(changes) => (changes.source(), Streams::NewRows),
        };
        let client = self.client;
        let query = Translator::with_streams(client, streams, Some(&mut *self)).translate(Some(&relation)).await?;
        client.check_job_query(&query.text)?;
        Ok(query)
    }

    /// The columns of a query of the job, whose names without a schema are not in the one that the client has chosen.
    async fn columns_in_session(&self, mut query: ast::Query) -> Result<SchemaRef, Fault> {
        for table in query.tree.tables(query.root) {
            if let Plan::Table { name, is_stream, .. } = &mut query.tree[table] {
                *is_stream = false;
                if name.len() == 1 {
                    name.insert(0, PUBLIC.to_owned());
                }
            }
        }
        self.client.query_columns(&Query { tree: Some(query), ..Query::default() }).await
    }

    /// The query with the names of a job, with sources for its files, and with the temporary views that it reads.
    async fn for_job(&mut self, query: Query) -> Result<ast::Query, Fault> {
        let ast::Query { mut tree, mut root } = query.to_tree()?;
        let (graph, mut files, mut views) = (self.graph, BTreeMap::new(), BTreeSet::new());
        // The order decides the numbers in the names of sources, by which tables remember what they have read.
        for (name, lendable) in query.lent.into_iter().rev() {
            let rows = match &lendable {
                Lendable::Files(reading) => Box::pin(self.add_sources(reading, &mut tree)).await?,
                Lendable::Stream(read) => self.add_topics(&read.options, &mut tree)?,
                Lendable::Function(function) => {
                    Box::pin(self.add_function(&name, function)).await?;
                    continue;
                }
                other => return Err(refused(other)),
            };
            files.insert(name, rows);
        }
        for id in tree.tables(root) {
            let Plan::Table { name, version, mut is_stream } = tree[id].clone() else { continue };
            let mut table = graph.name_of(&name)?;
            if let Some(rows) = files.get(&table.table) {
                tree[id] = tree[*rows].clone();
                continue;
            }
            match graph.outputs.contains_key(&table) {
                true => self.require(table.clone()).await?,
                false => self.find(&table).await?,
            }
            // What is new in a view is what its query gives.
            if self.views.contains_key(&table) {
                views.insert(table.clone());
                (table.schema, is_stream) = (String::new(), false);
            }
            let name = [table.schema, table.table].into_iter().filter(|part| !part.is_empty()).collect();
            tree[id] = Plan::Table { name, version, is_stream };
        }
        let mut ctes = Vec::new();
        for (name, view) in self.views.iter().filter(|(name, _)| views.contains(*name)) {
            let plan = tree.graft_plan(&view.tree, view.root);
            ctes.push(Cte::new(name.table.clone(), plan));
        }
        if !ctes.is_empty() {
            root = tree.add_plan(Plan::With { ctes, is_recursive: false, body: root }, Origin::Unknown);
        }
        Ok(ast::Query { tree, root })
    }

    /// Makes files sources of the job, and gives the plan that reads these.
    async fn add_sources(&mut self, reading: &Reading, tree: &mut Tree) -> Result<PlanId, Fault> {
        let target = self.open.last().cloned().ok_or_else(|| Fault::internal("a query of a pipeline fills nothing"))?;
        let (columns, mut plans) = (reading.declared_columns(self.client).await?, Vec::new());
        let sources = Box::pin(self.client.files.job_sources(reading, columns.as_deref())).await?;
        for source in sources {
            let name = self.name_of(&source, &target);
            let mut plan = tree
                .add_plan(Plan::Table { name: vec![name.clone()], version: None, is_stream: false }, Origin::Unknown);
            if source.mode == ParseMode::Permissive && source.format != FileFormat::Parquet {
                let transform = Box::new(Transform::Drop { names: vec![RESCUED.to_owned()], columns: Vec::new() });
                plan = tree.add_plan(Plan::Transform { input: plan, transform }, Origin::Unknown);
            }
            plans.push(plan);
            if !self.sources.files.contains_key(&name) {
                let table = self.client.files.table(source.clone()).await?;
                self.lent.push(self.client.lend(&name, Arc::new(table))?);
                self.sources.files.insert(name, source);
            }
        }
        unite(tree, plans).ok_or_else(|| Fault::internal("a reader has no path"))
    }

    /// Makes topics sources of the job, and gives the plan that reads these with Spark's columns.
    fn add_topics(&mut self, options: &Options, tree: &mut Tree) -> Result<PlanId, Fault> {
        let target = self.open.last().ok_or_else(|| Fault::internal("a query of a pipeline fills nothing"))?;
        let mut plans = Vec::new();
        for topic in Topic::subscribed(options)? {
            // Not by its brokers, whose addresses may change.
            let name = format!("topic_{}", job::name_of(&format!("{}/{target}", topic.name)));
            let name = free_name(&self.sources.topics, &name, &topic);
            let query = topic.query(&name, options)?;
            plans.push(tree.graft_plan(&query.tree, query.root));
            if self.sources.topics.insert(name.clone(), topic).is_none() {
                self.lent.push(self.client.lend(&name, Arc::new(EmptyTable::new(record_columns(true))))?);
            }
        }
        unite(tree, plans).ok_or_else(|| Fault::internal("a reader has no topic"))
    }

    async fn add_function(&mut self, name: &str, function: &Function) -> Result<(), Fault> {
        if self.functions.all.iter().all(|known| known.name() != name) {
            self.functions.lent.push(python::called(self.client, name, function).await?);
            let function = self.client.session.context().udf(name).map_err(EngineError::from)?;
            self.functions.all.push(Arc::unwrap_or_clone(function));
        }
        Ok(())
    }

    /// What the job calls files: the same in each run, because tables remember by this name which ones they have read.
    fn name_of(&self, source: &FilesSource, target: &TableName) -> String {
        // Neither another table nor a query that reads the same files whole must take the name away.
        let kind = if source.incremental { "new_files" } else { "files" };
        free_name(
            &self.sources.files,
            &format!("{kind}_{}", job::name_of(&format!("{}/{target}", source.path))),
            source,
        )
    }

    /// Whether a query reads something of which it gets only what is new.
    fn has_streams(&self, query: &ast::Query) -> bool {
        query.tree.tables(query.root).into_iter().any(|table| match &query.tree[table] {
            Plan::Table { name, is_stream, .. } => {
                let (Sources { files, topics, .. }, name) = (&self.sources, name.join("."));
                *is_stream || topics.contains_key(&name) || files.get(&name).is_some_and(|files| files.incremental)
            }
            _ => false,
        })
    }

    /// Notes where a table is that the pipeline does not fill. One that is not there is for the query to report.
    async fn find(&mut self, table: &TableName) -> Result<(), Fault> {
        if table.schema.is_empty() && self.client.views().contains(&table.table) {
            let what = format!("the temporary view '{table}' of the session in a pipeline");
            return Err(unsupported(&what, "make it a temporary view of the pipeline, or read the tables behind it"));
        }
        if let Some(url) = Outside::location(table).map(String::from) {
            let what = format!("the table at '{url}', outside the warehouse, in a pipeline or stream");
            return Err(unsupported(&what, "a job reads it as a [[source]] into a table of the warehouse"));
        }
        let entries = apart::entries(&self.client.warehouse).await?;
        let Some(entry) = entries.iter().find(|entry| entry.name == *table) else { return Ok(()) };
        if entry.kind == EntryKind::View {
            let instead = "read the tables behind it, or make it a temporary view of the pipeline";
            return Err(unsupported(&format!("the view '{table}' in a pipeline"), instead));
        }
        if table.schema.is_empty() {
            self.sources.tables.insert(table.table.clone(), entry.location.clone());
        }
        Ok(())
    }
}

/// A name that no other source has.
fn free_name<T: PartialEq>(sources: &BTreeMap<String, T>, wanted: &str, source: &T) -> String {
    let name = wanted.replace('-', "_").to_lowercase();
    let others = (2..).map(|number| format!("{name}_{number}"));
    let is_free = |name: &String| sources.get(name).is_none_or(|known| known == source);
    std::iter::once(name.clone()).chain(others).find(is_free).unwrap_or_default()
}

/// The refusal of what a query has from its program, which a job does not have.
fn refused(lent: &Lendable) -> Fault {
    let (what, instead) = match lent {
        Lendable::Rows(_) => ("rows of the program", "write them in SQL, with VALUES, or into a table before"),
        Lendable::Files(_) => ("files", "read them in a query of their own"),
        Lendable::Database(_) => ("a database", "a job brings its rows into a table, which the pipeline can read"),
        Lendable::Topics(_) | Lendable::Stream(_) | Lendable::Marker(_) => {
            ("spark.read of a topic", "read it with spark.readStream, into a streaming table")
        }
        Lendable::Cached(_) => ("a cached DataFrame", "leave out cache()"),
        Lendable::Known(_) | Lendable::Iceberg(_) => {
            ("the history or details of a table", "ask for them beside the pipeline")
        }
        Lendable::Function(_) | Lendable::Mapped(_) => {
            ("a function in Python over groups or tables", "use udf() or pandas_udf() for each row, or SQL")
        }
    };
    unsupported(&format!("{what} in a pipeline"), instead)
}

/// The rows of all plans, with the columns of all of them by their names.
fn unite(tree: &mut Tree, plans: Vec<PlanId>) -> Option<PlanId> {
    let (op, columns) = (SetOperator::Union, ColumnMatching::ByNameAllowingMissing);
    plans.into_iter().reduce(|left, right| {
        tree.add_plan(Plan::SetOperation { left, op, right, is_all: true, columns }, Origin::Unknown)
    })
}
