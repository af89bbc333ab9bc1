//! What data frames read: SQL and tables, and what is lent to their queries: rows, files, tables of databases. Edge: finds tables
//! by their paths.

use std::collections::{BTreeSet, HashMap};

use lake_engine_base::dialect::COLLATION;
use lake_engine_delta::COLUMN_METADATA;
use lake_gateway_base::schemas::PUBLIC;
use lake_proto::Fault;
use lake_spark_proto::read::{DataSource, ReadType};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{ChunkedCachedLocalRelation, LocalRelation, Read};
use lake_syntax::{
    Call, Expr, Literal, ParseError, Parser, Plan, PlanId, Statement, StatementKind, Transform, quote_name,
    quote_parts, split_name,
};

use super::partitioning::Scheme;
use super::refused::refusal;
use super::{Streams, Translated, Translator};
use crate::client::Client;
use crate::columns::{described_with_metadata, plain_columns, unreadable};
use crate::databases::Database;
use crate::delta::{Extension, extension, read_source};
use crate::files::{Reading, default_format, path_option};
use crate::iceberg;
use crate::iceberg_reads::IcebergRead;
use crate::options::Direction;
use crate::part::Lendable;
use crate::problem::{syntax_error, unsupported};
use crate::rows::Rows;
use crate::settings::{PATH_WITHOUT_FORMAT, PATH_WITHOUT_SCHEME};
use crate::stream_limits::{check_table_option, source_refusal};
use crate::stream_sources::{StreamRead, needs_start};
use crate::tables::{by_path, dotted};
use crate::topics;

/// How the names of lent tables begin.
pub(super) const LENT: &str = "_lake_lent_";
/// Under which clients keep what they send in pieces.
const CACHE: &str = "cache/";

impl Translator<'_> {
    /// A step without inputs.
    pub(super) async fn source(&mut self, kind: &RelType) -> Result<Translated, Fault> {
        let (plan, source) = match kind {
            RelType::Sql(sent) => {
                let statement = self.parse(&self.substitute(sent)?)?;
                let text = statement.text.to_string();
                let statement = Box::pin(self.lend_sources(statement)).await?.statement;
                let query = self.bound_query(statement).await?;
                let plan = self.tree.graft_plan(&query.tree, query.root);
                self.link_functions(plan)?;
                Box::pin(self.link_table_functions(plan, &text)).await?;
                return Ok(Translated { plan: self.with_stream_views(plan).await?, description: text });
            }
            RelType::Read(read) => return self.read(read).await,
            RelType::LocalRelation(rows) => (self.lend_rows(self.local(rows)?)?, "createDataFrame()".to_owned()),
            RelType::ChunkedCachedLocalRelation(rows) => {
                (self.lend_rows(self.chunks(rows)?)?, "createDataFrame()".to_owned())
            }
            RelType::CachedRemoteRelation(kept) => (self.checkpoint(&kept.relation_id), "checkpoint()".to_owned()),
            RelType::Range(range) => {
                let (start, end, step) = (range.start(), range.end, range.step);
                let bounds = [start, end, step].map(|bound| self.constant(Literal::BigInt(bound)));
                let rows = self.plan(Plan::TableFunction(Box::new(Call::new("range", bounds.to_vec()))));
                if let Some(count @ 1..) = range.num_partitions {
                    self.schemes.insert(rows, (Scheme::Slices { start, end, step }, count));
                    self.has_partitions |= count > 1;
                }
                (rows, format!("range({start}, {end}, {step})"))
            }
            RelType::UnresolvedTableValuedFunction(function) => {
                let call = self.call_with(&function.function_name, &function.arguments)?;
                let shown = self.expr(Expr::Call(call.clone()));
                (self.plan(Plan::TableFunction(call)), self.describe(shown))
            }
            RelType::CommonInlineUserDefinedTableFunction(call) => Box::pin(self.python_table(call)).await?,
            RelType::Project(project) => {
                let (row, items) = (self.plan(Plan::OneRow), self.expressions(&project.expressions)?);
                let (plan, mut source) = (self.select(row, items), "range(1)".to_owned());
                self.describe_step(plan, None, &mut source);
                (plan, source)
            }
            RelType::Extension(bytes) => match extension(bytes)? {
                Extension::Table(table) => return self.table(&table).await,
                Extension::Known(asked) => (self.lend(Lendable::Known(asked)), "DeltaTable()".to_owned()),
                Extension::Change(_) | Extension::Statement(_) => {
                    return Err(unsupported("a query over a change of a DeltaTable", "make the change first"));
                }
            },
            other => return Err(refusal(other)),
        };
        Ok(Translated { plan, description: format!("FROM {source}") })
    }

    async fn bound_query(&mut self, mut statement: Statement) -> Result<lake_syntax::Query, Fault> {
        let StatementKind::Query(root) = statement.kind else {
            return Err(syntax_error(ParseError {
                condition: ParseError::MISPLACED,
                ..Parser::head(&statement.text).expected("a SELECT")
            }));
        };
        Box::pin(self.client.bind_tables(&mut statement)).await?;
        Ok(lake_syntax::Query { tree: statement.tree, root })
    }

    fn checkpoint(&mut self, relation_id: &str) -> PlanId {
        let names = self.client.local_checkpoints.lock().get(relation_id).map(|kept| kept.names.clone());
        let input = self.session_table(relation_id);
        // Errors would show the name of the table, which the program does not know.
        let table = self.plan(Plan::Alias { input, name: None, columns: Vec::new() });
        names.map_or(table, |names| self.transform(table, Transform::ToDf(names)))
    }

    /// A table by what stands for it in SQL. The program has not written that, so errors have no place in it.
    async fn table(&mut self, source: &str) -> Result<Translated, Fault> {
        let description = format!("FROM {source}");
        let query = self.bound_query(self.client.parse(&description)?).await?.canonical();
        Ok(Translated { plan: self.tree.graft_plan(&query.tree, query.root), description })
    }

    async fn read(&mut self, read: &Read) -> Result<Translated, Fault> {
        let streams = if read.is_streaming { self.streams } else { Streams::AllRows };
        let Some(read_type) = read.read_type.as_ref().filter(|_| streams != Streams::Refused) else {
            return Err(if self.client.warehouse.policy().is_single_program {
                needs_start().into()
            } else {
                unsupported("spark.readStream", "write what is new with df.writeStream.toTable(…)")
            });
        };
        let source = match read_type {
            ReadType::NamedTable(table) if self.stream_view(&table.unparsed_identifier.to_lowercase()).is_some() => {
                let frame = self.table(&dotted(&table.unparsed_identifier)).await?;
                return Ok(Translated { plan: self.with_stream_views(frame.plan).await?, ..frame });
            }
            _ if streams == Streams::MicroBatches => return self.stream_source(read_type),
            ReadType::NamedTable(table) => {
                return Box::pin(self.named_table(&dotted(&table.unparsed_identifier), &table.options, streams)).await;
            }
            ReadType::DataSource(source) if self.format(source.format.as_deref()) == iceberg::FORMAT => {
                let [name] = paths(source)
                    .try_into()
                    .map_err(|_| unsupported("this read of Iceberg", "name one table in load()"))?;
                return Box::pin(self.named_table(&iceberg::table_in_sql(&name), &source.options, streams)).await;
            }
            ReadType::DataSource(source) => source,
        };
        // A stream is read by a job, which knows no settings.
        if read.is_streaming {
            self.triggers.extend(source.options.keys().map(|option| format!("job:option:{}", option.to_lowercase())));
        }
        let (table, format) = (self.data_source(source, streams)?, self.format(source.format.as_deref()));
        let mut frame = self.table(&table).await?;
        if format != "delta" {
            frame.description = format!("FROM {format}.{}", quote_name(&paths(source).join(", ")));
        }
        Ok(frame)
    }

    /// A table by its name in SQL, with the options of its reader.
    async fn named_table(
        &mut self,
        name: &str,
        options: &HashMap<String, String>,
        streams: Streams,
    ) -> Result<Translated, Fault> {
        let is_batch = self.job.is_none() && streams != Streams::NewRows;
        let found = if is_batch { IcebergRead::from_reader(self.client, name, options).await? } else { None };
        let Some(read) = found else { return self.table(&delta_table(self.client, name, options, streams)?).await };
        let alias = split_name(name).and_then(|mut parts| parts.pop()).unwrap_or_default();
        let lent = format!("{} AS {}", quote_parts(&self.lend_iceberg(read)), quote_name(&alias));
        Ok(Translated { description: format!("FROM {name}"), ..self.table(&lent).await? })
    }

    /// What stands in SQL for a Delta table at a path, for a table of a database, or for files.
    pub(super) fn data_source(&mut self, source: &DataSource, streams: Streams) -> Result<String, Fault> {
        self.note_source("read", source.format.as_deref(), &source.paths);
        let (format, paths) = (self.format(source.format.as_deref()), paths(source));
        self.paths.extend(paths.iter().cloned());
        let is_stream = streams == Streams::NewRows;
        let lendable = match (format.as_str(), paths.as_slice()) {
            ("kafka", _) if is_stream && self.client.warehouse.policy().has_process_rights => {
                let read = ReadType::DataSource(source.clone());
                Lendable::Stream(Box::new(StreamRead::new(self.client, &read, &format, self.step.plan_id)?))
            }
            (_, [] | [_, _, ..]) if is_stream => return Err(source_refusal(&format)),
            ("kafka", _) => Lendable::Topics(topics::options(self.client, Direction::Read, &source.options)?),
            ("jdbc", _) => Lendable::Database(Box::new(Database::of(source, &crate::databases::Jvm::of(self.client))?)),
            (_, []) => {
                let what = format!("spark.read.load() without a path, in the format '{format}',");
                return Err(unsupported(&what, "name a path, or a table with spark.table(…)"));
            }
            ("delta", [path]) => return delta_table(self.client, &by_path(path), &source.options, streams),
            ("delta", _) => return Err(unsupported("spark.read of several Delta tables", "unite them, with union()")),
            (_, paths) => {
                let mut reading = Reading::new(&format, paths, source)?;
                (reading.plan_id, reading.is_incremental) = (self.step.plan_id, is_stream);
                Lendable::Files(Box::new(reading))
            }
        };
        Ok(format!("{PUBLIC}.{}", self.register(lendable)))
    }

    /// The format that a reader or writer names, or else that of the session, in lower case.
    pub(crate) fn format(&self, named: Option<&str>) -> String {
        match named.filter(|name| !name.is_empty()) {
            Some(name) => name.to_lowercase(),
            None if self.job.is_some() => "delta".to_owned(),
            None => default_format(self.client),
        }
    }

    /// `direction` is `read` or `write`.
    pub(crate) fn note_source(&mut self, direction: &str, format: Option<&str>, paths: &[String]) {
        self.triggers.insert(format!("{direction}:{}", format.unwrap_or_default().to_lowercase()));
        if !paths.is_empty() && format.is_none_or(str::is_empty) {
            self.triggers.insert(PATH_WITHOUT_FORMAT.to_owned());
        }
        if paths.iter().any(|path| !path.contains(":/")) {
            self.triggers.insert(PATH_WITHOUT_SCHEME.to_owned());
        }
    }

    /// Reads something that is a table of the session while the query runs.
    pub(super) fn lend(&mut self, lendable: Lendable) -> PlanId {
        let name = self.register(lendable);
        self.session_table(&name)
    }

    pub(super) fn register(&mut self, lendable: Lendable) -> String {
        let name = format!("{LENT}{}_{}", self.id, self.lent.len());
        self.lent.push((name.clone(), lendable));
        name
    }

    pub(super) fn session_table(&mut self, name: &str) -> PlanId {
        self.plan(Plan::Table { name: vec![PUBLIC.to_owned(), name.to_owned()], version: None, is_stream: false })
    }

    /// A table has no name twice, and the engine would compare the metadata of its fields. So aliases give both.
    pub(super) fn lend_rows(&mut self, rows: Rows) -> Result<PlanId, Fault> {
        let (schema, mut seen) = (rows.columns.clone(), BTreeSet::new());
        if schema
            .fields()
            .iter()
            .all(|field| seen.insert(field.name()) && !field.metadata().contains_key(COLUMN_METADATA))
        {
            return Ok(self.lend(Lendable::Rows(rows)));
        }
        let mut items = Vec::new();
        for (index, field) in schema.fields().iter().enumerate() {
            let (value, metadata) = (self.expr(Expr::Ordinal(index)), field.metadata().get(COLUMN_METADATA).cloned());
            let collation = field.metadata().get(COLLATION).cloned();
            let value = collation.map_or(value, |collation| self.expr(Expr::Collate { value, collation }));
            items.push(self.expr(Expr::Alias { value, names: vec![field.name().clone()], metadata }));
        }
        let rows = rows.with_columns(plain_columns(&schema))?.with_names(&numbered_names(items.len()))?;
        let table = self.lend(Lendable::Rows(rows));
        Ok(self.select(table, items))
    }

    /// The rows in a message.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-data`) for rows that cannot be read.
    pub(crate) fn local(&self, relation: &LocalRelation) -> Result<Rows, Fault> {
        let columns = relation.schema.as_deref().filter(|text| !text.is_empty());
        let columns = columns.map(|text| described_with_metadata(text, &self.client.time_zone())).transpose()?;
        match (relation.data.clone(), columns) {
            (Some(data), Some(columns)) => Rows::decoded(data)?.with_columns(columns),
            (Some(data), None) => Rows::decoded(data),
            (None, Some(columns)) => Ok(Rows { columns, batches: Vec::new() }),
            (None, None) => Ok(Rows::none()),
        }
    }

    /// The rows that a client has sent in pieces.
    fn chunks(&self, relation: &ChunkedCachedLocalRelation) -> Result<Rows, Fault> {
        let piece = |hash: &String| {
            let found = self.client.kept().get(&format!("{CACHE}{hash}")).cloned();
            found.ok_or_else(|| unreadable(format!("the rows {hash} are not here any more: make the DataFrame again")))
        };
        let schema = relation.schema_hash.as_ref().map(piece).transpose()?;
        let schema = schema.map(|text| String::from_utf8_lossy(&text).into_owned());
        let mut all: Option<Rows> = None;
        for hash in &relation.data_hashes {
            let part = self.local(&LocalRelation { data: Some(piece(hash)?), schema: schema.clone() })?;
            match &mut all {
                Some(all) => all.batches.extend(part.batches),
                None => all = Some(part),
            }
        }
        all.map_or_else(|| self.local(&LocalRelation { data: None, schema }), Ok)
    }
}

/// Names for the columns of a table whose own may repeat.
pub(crate) fn numbered_names(count: usize) -> Vec<String> {
    (0..count).map(|index| format!("_lake_column_{index}")).collect()
}

fn paths(source: &DataSource) -> Vec<String> {
    source.paths.iter().cloned().chain(path_option(&source.options).filter(|_| source.paths.is_empty())).collect()
}

fn delta_table(
    client: &Client,
    table: &str,
    options: &HashMap<String, String>,
    streams: Streams,
) -> Result<String, Fault> {
    if streams != Streams::NewRows {
        return read_source(table, options.iter(), |warning| client.warn(warning));
    }
    options.keys().try_for_each(|option| check_table_option(option))?;
    Ok(format!("stream({table})"))
}
