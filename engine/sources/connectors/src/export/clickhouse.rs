//! Rows into a table of ClickHouse, by its HTTP interface. Edge.
//!
//! The rows go into a new table beside the target, and then both change places in one step. So readers see all rows of one
//! run. The comment of the table says which run has filled it (`marks`).
//!
//! Rooms: `columns`, `engines`, `marks` and `ranges` (pure); `replicated` (tables that cannot change places).

mod columns;
mod engines;
mod marks;
mod ranges;
mod replicated;

use std::sync::Arc;

use arrow::array::{Array, RecordBatch};
use arrow::datatypes::{Field, Schema, SchemaRef};
use bytes::Bytes;
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::StreamExt;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_engine_stores::http::retry::is_passing;
use lake_job::{ClickhouseTarget, ExportFormat};
use lake_proto::{ErrorClass, point};
use reqwest::header::HeaderMap;
use serde_json::Value;
use uuid::Uuid;

use self::columns::{Column, assign, definitions, identifier, literal};
use self::engines::Cluster;
use self::marks::Mark;
use self::ranges::Ranges;
use super::files::format::Encoder;
use super::web::{Reply, Server};
use super::{Permission, Run, Sent};

/// Memory of the rows that one request has.
const REQUEST_BYTES: usize = 64 << 20;
/// Between the name of the target and the rest of the name of a table that is to take its place.
const ASIDE: &str = "__lake_";
/// The header by which the server says what is wrong.
const CODE_HEADER: &str = "x-clickhouse-exception-code";

/// Looks whether the target takes rows with these columns.
///
/// # Errors
/// As [`send`], before its first row.
pub(super) async fn check(stores: &Stores, to: &ClickhouseTarget, run: &Run, columns: &Schema) -> Result<()> {
    let transfer = Transfer::new(stores, to, run).await?;
    let target = transfer.find().await?;
    transfer.check_engine(&to.table).await?;
    transfer.check_owner(target.as_ref())?;
    transfer.names(columns, target.as_ref()).map(drop)
}

/// Whether some run of the export has sent its rows.
///
/// # Errors
/// The server's class.
pub(super) async fn is_done(stores: &Stores, to: &ClickhouseTarget, run: &Run) -> Result<bool> {
    let transfer = Transfer::new(stores, to, run).await?;
    let mark = transfer.find().await?.and_then(|target| target.mark);
    Ok(mark.is_some_and(|mark| mark.export == transfer.mark.export))
}

/// Sends the rows, unless this run has done so before.
///
/// # Errors
/// See [`super::send`].
pub(super) async fn send(
    stores: &Stores,
    to: &ClickhouseTarget,
    run: &Run,
    rows: SendableRecordBatchStream,
    permission: Permission<'_>,
) -> Result<Sent> {
    let transfer = Transfer::new(stores, to, run).await?;
    let target = transfer.find().await?;
    transfer.check_engine(&to.table).await?;
    transfer.check_owner(target.as_ref())?;
    let last = target.as_ref().and_then(|target| target.mark.as_ref()).map(|mark| mark.number);
    if last == Some(run.number) {
        return Ok(Sent { is_repeat: true, ..Sent::default() });
    }
    if last.is_some_and(|last| last > run.number) {
        return Err(transfer.overtaken());
    }
    transfer.remove_leftovers().await?;
    let aside = format!("{}{ASIDE}{}", to.table, Uuid::new_v4().simple());
    let sent = Box::pin(transfer.replace(&aside, target.as_ref(), rows, permission)).await;
    // By now it has what the target had, or what nobody will read. What stays is removed by the next run.
    if let Err(error) = transfer.remove(&aside).await {
        tracing::warn!(%error, table = aside, "a table of an export could not be removed");
    }
    sent
}

/// The way of the rows of one run into their target.
struct Transfer<'a> {
    server: Server,
    to: &'a ClickhouseTarget,
    database: String,
    mark: Mark,
}

/// A target that is there.
struct Target {
    mark: Option<Mark>,
    has_rows: bool,
    columns: Vec<Column>,
}

impl<'a> Transfer<'a> {
    async fn new(stores: &Stores, to: &'a ClickhouseTarget, run: &Run) -> Result<Self> {
        let server = stores.clickhouse(&to.connection)?;
        let headers = [("x-clickhouse-user", server.user), ("x-clickhouse-key", server.password)];
        let headers: Vec<_> = headers.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        let server = Server::new(stores, &server.url, &headers)?;
        let database = to.database.clone().unwrap_or_default();
        let mut transfer = Self { server, to, database, mark: Mark::of(run) };
        if transfer.database.is_empty() {
            let found = transfer.rows("SELECT currentDatabase() AS name").await?;
            transfer.database = found.first().map(|row| text(row, "name")).unwrap_or_default();
        }
        Ok(transfer)
    }

    fn name(&self, table: &str) -> String {
        format!("{}.{}", identifier(&self.database), identifier(table))
    }

    /// The target's name, for people.
    fn shown(&self) -> String {
        format!("{}.{}", self.database, self.to.table)
    }

    async fn ask(&self, sql: &str, body: Bytes) -> Result<Reply> {
        // The answer comes when all is done, so that its status is that of the end.
        let query = [("query", sql), ("wait_end_of_query", "1")];
        let reply = self.server.post(&query, HeaderMap::new(), body).await?;
        if reply.status.is_success() { Ok(reply) } else { Err(self.refused(&reply)) }
    }

    async fn run(&self, sql: &str) -> Result<()> {
        self.ask(sql, Bytes::new()).await.map(drop)
    }

    async fn rows(&self, sql: &str) -> Result<Vec<Value>> {
        let reply = self.ask(&format!("{sql} FORMAT JSONEachRow"), Bytes::new()).await?;
        let lines = reply.body.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let rows: serde_json::Result<Vec<Value>> = lines.map(serde_json::from_slice).collect();
        rows.map_err(|_| {
            let message = format!("{} does not answer as ClickHouse does: check the URL", self.server.shown());
            EngineError::invalid("http-refused", message)
        })
    }

    /// The target; `None` when it is not there yet.
    async fn find(&self) -> Result<Option<Target>> {
        let (database, table) = (literal(&self.database), literal(&self.to.table));
        let sql = format!(
            "SELECT comment, ifNull(total_rows, 1) > 0 AS has_rows FROM system.tables WHERE database = {database} AND \
             name = {table}"
        );
        let found = self.rows(&sql).await?;
        let Some(found) = found.first() else { return Ok(None) };
        let columns = self.columns(&self.to.table).await?;
        let has_rows = found.get("has_rows").is_some_and(|value| value.as_u64() != Some(0));
        Ok(Some(Target { mark: Mark::read(&text(found, "comment")), has_rows, columns }))
    }

    /// The columns of a table that take values.
    async fn columns(&self, table: &str) -> Result<Vec<Column>> {
        let (database, table) = (literal(&self.database), literal(table));
        let sql = format!(
            "SELECT name, type FROM system.columns WHERE database = {database} AND table = {table} AND default_kind \
             NOT IN ('ALIAS', 'MATERIALIZED') ORDER BY position"
        );
        let columns = self.rows(&sql).await?;
        Ok(columns.iter().map(|row| Column { name: text(row, "name"), kind: text(row, "type") }).collect())
    }

    /// Refuses a table, if it is there, whose rows an exchange would not replace for all readers.
    async fn check_engine(&self, table: &str) -> Result<()> {
        let (database, table) = (literal(&self.database), literal(table));
        let sql = format!(
            "SELECT engine, (SELECT any(engine) FROM system.databases WHERE name = {database}) AS database_engine FROM \
             system.tables WHERE database = {database} AND name = {table}"
        );
        let Some(found) = self.rows(&sql).await?.pop() else { return Ok(()) };
        let (engine, mut cluster) = (text(&found, "engine"), None);
        if text(&found, "database_engine") == "Replicated" && !engine.starts_with("Shared") {
            let sql = format!(
                "SELECT toUInt32(count()) AS servers, max(shard_num) AS shards FROM system.clusters WHERE cluster = {database}"
            );
            let counts = self.rows(&sql).await?.pop().unwrap_or_default();
            cluster = Some(Cluster { servers: number(&counts, "servers"), shards: number(&counts, "shards") });
        }
        let Some(why) = engines::refusal(&engine, cluster) else { return Ok(()) };
        Err(EngineError::invalid("export-table", format!("table {} has the engine {engine}, so {why}", self.shown())))
    }

    /// Refuses a target that others fill.
    fn check_owner(&self, target: Option<&Target>) -> Result<()> {
        let Some(target) = target else { return Ok(()) };
        let why = match &target.mark {
            Some(mark) if mark.export == self.mark.export => return Ok(()),
            Some(mark) => format!("export {} fills it", mark.export),
            None if target.has_rows => "it has rows that this export has not sent".to_owned(),
            None => return Ok(()),
        };
        let message =
            format!("table {} would lose its rows, and {why}: empty it once, or name another one", self.shown());
        Err(EngineError::invalid("export-owner", message))
    }

    /// The columns of the target, or of a new table, that get those of the rows.
    fn names(&self, rows: &Schema, target: Option<&Target>) -> Result<Vec<String>> {
        match target {
            Some(target) => assign(rows, &self.shown(), &target.columns),
            None => {
                definitions(rows)?;
                Ok(rows.fields().iter().map(|field| field.name().clone()).collect())
            }
        }
    }

    /// Removes a table of this export, however large it is.
    async fn remove(&self, table: &str) -> Result<()> {
        self.run(&format!("DROP TABLE IF EXISTS {} SETTINGS max_table_size_to_drop = 0", self.name(table))).await
    }

    /// Removes what lost drivers of this run and of earlier ones have left.
    async fn remove_leftovers(&self) -> Result<()> {
        let sql = format!(
            "SELECT name, comment FROM system.tables WHERE database = {} AND startsWith(name, {})",
            literal(&self.database),
            literal(&format!("{}{ASIDE}", self.to.table))
        );
        for found in self.rows(&sql).await? {
            let mark = Mark::read(&text(&found, "comment"));
            if mark.is_some_and(|mark| mark.export == self.mark.export && mark.number <= self.mark.number) {
                self.remove(&text(&found, "name")).await?;
            }
        }
        Ok(())
    }

    /// Brings the rows into a table of this name, and that into the place of the target.
    async fn replace(
        &self,
        aside: &str,
        target: Option<&Target>,
        rows: SendableRecordBatchStream,
        permission: Permission<'_>,
    ) -> Result<Sent> {
        let names = self.names(&rows.schema(), target)?;
        let can_exchange = if target.is_some() {
            Box::pin(self.make_copy(aside)).await?
        } else {
            let definition = format!("({}) ENGINE = MergeTree ORDER BY tuple()", definitions(&rows.schema())?);
            self.make(aside, &definition).await?;
            self.check_engine(aside).await?;
            true
        };
        let known = self.columns(aside).await?;
        let mut sent = Box::pin(self.fill(aside, names, &known, rows)).await?;
        permission.await?;
        point::reached("export-before-commit");
        if can_exchange {
            Box::pin(self.show(aside, target.is_some())).await?;
        } else {
            sent.warnings.extend(Box::pin(self.replace_partitions(aside)).await?);
        }
        point::reached("export-after-commit");
        Ok(sent)
    }

    /// Makes the table for the rows.
    async fn make(&self, aside: &str, definition: &str) -> Result<()> {
        self.run(&format!("CREATE TABLE {} {definition} COMMENT {}", self.name(aside), literal(&self.mark.comment())))
            .await
    }

    /// Sends the rows. A request that fails is not repeated, because the server may have taken a part of it: the next attempt of
    /// the run begins with a new table. `known` are the columns of that table.
    async fn fill(
        &self,
        aside: &str,
        names: Vec<String>,
        known: &[Column],
        mut rows: SendableRecordBatchStream,
    ) -> Result<Sent> {
        let columns: Vec<String> = names.iter().map(|name| identifier(name)).collect();
        // A value that has no place is refused instead of changed.
        let insert = format!(
            "INSERT INTO {} ({}) SETTINGS input_format_null_as_default = 0, async_insert = 0, \
             max_partitions_per_insert_block = 0 FORMAT Parquet",
            self.name(aside),
            columns.join(", ")
        );
        let fields = rows
            .schema()
            .fields()
            .iter()
            .zip(names)
            .map(|(field, name)| field.as_ref().clone().with_name(name))
            .collect::<Vec<Field>>();
        let schema: SchemaRef = Arc::new(Schema::new(fields));
        let mut sent = Sent::default();
        let mut ranges = Ranges::default();
        let mut part = Part::new(&schema)?;
        while let Some(batch) = rows.next().await.transpose()? {
            sent.rows += u64::try_from(batch.num_rows()).unwrap_or(0);
            let batch = RecordBatch::try_new(schema.clone(), batch.columns().to_vec())?;
            for column in known {
                let Some(values) = batch.column_by_name(&column.name) else { continue };
                let probes = ranges.check(values.as_ref(), column)?;
                for probe in probes {
                    if number(&self.rows(&probe.sql).await?.pop().unwrap_or_default(), "fits") != 1 {
                        return Err(probe.error);
                    }
                }
                if values.data_type().is_nested() && values.null_count() > 0 {
                    sent.warnings
                        .insert(format!("column '{}' has NULL, which is an empty list in ClickHouse", column.name));
                }
            }
            part.write(&batch)?;
            if part.memory >= REQUEST_BYTES {
                let full = std::mem::replace(&mut part, Part::new(&schema)?);
                sent.bytes += self.insert(&insert, full).await?;
            }
        }
        sent.bytes += self.insert(&insert, part).await?;
        Ok(sent)
    }

    async fn insert(&self, insert: &str, part: Part) -> Result<u64> {
        if part.memory == 0 {
            return Ok(0);
        }
        let Part { encoder, mut bytes, .. } = part;
        encoder.finish(&mut bytes)?;
        let length = u64::try_from(bytes.len()).unwrap_or(0);
        self.ask(insert, bytes.into()).await?;
        Ok(length)
    }

    /// Puts the table in the place of the target.
    async fn show(&self, aside: &str, is_there: bool) -> Result<()> {
        let (name, target) = (self.name(aside), self.name(&self.to.table));
        let exchange = format!("EXCHANGE TABLES {name} AND {target}");
        let rename = format!("RENAME TABLE {name} TO {target}");
        if let Err(error) = self.run(if is_there { &exchange } else { &rename }).await {
            // When the answer is lost, the comment says what came of it.
            let is_unclear = error.class() == ErrorClass::Unavailable;
            let found = if is_unclear { self.find().await.unwrap_or_default() } else { None };
            if found.and_then(|target| target.mark).as_ref() != Some(&self.mark) {
                return Err(error);
            }
        }
        if !is_there {
            return Ok(());
        }
        // A later run may have been faster between the first look and the exchange.
        let sql = format!(
            "SELECT comment FROM system.tables WHERE database = {} AND name = {}",
            literal(&self.database),
            literal(aside)
        );
        let before = self.rows(&sql).await?.first().and_then(|row| Mark::read(&text(row, "comment")));
        if before.is_some_and(|before| before.export == self.mark.export && before.number > self.mark.number) {
            self.run(&exchange).await?;
            return Err(self.overtaken());
        }
        Ok(())
    }

    fn overtaken(&self) -> EngineError {
        let message =
            format!("a later run of the job has exported to table {}: the rows of this one are not sent", self.shown());
        EngineError::new(ErrorClass::Conflict, "export-overtaken", message)
    }

    fn refused(&self, reply: &Reply) -> EngineError {
        let code = reply.headers.get(CODE_HEADER).and_then(|code| code.to_str().ok()?.parse::<u32>().ok());
        let message = format!("{} answered {}{}", self.server.shown(), reply.status, self.server.said(reply));
        let (class, code) = class(reply.status.as_u16(), code);
        EngineError::new(class, code, message)
    }
}

/// Rows of one request.
struct Part {
    encoder: Encoder,
    bytes: Vec<u8>,
    /// What they take unpacked.
    memory: usize,
}

impl Part {
    fn new(columns: &SchemaRef) -> Result<Self> {
        Ok(Self { encoder: Encoder::new(ExportFormat::Parquet, columns)?, bytes: Vec::new(), memory: 0 })
    }

    fn write(&mut self, batch: &RecordBatch) -> Result<()> {
        self.memory += batch.get_array_memory_size();
        self.encoder.write(batch, &mut self.bytes)
    }
}

fn text(row: &Value, name: &str) -> String {
    row.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn number(row: &Value, name: &str) -> u64 {
    row.get(name).and_then(Value::as_u64).unwrap_or_default()
}

/// Who has to act after a refusal, by ClickHouse's number for it.
fn class(status: u16, code: Option<u32>) -> (ErrorClass, &'static str) {
    match code {
        // Wrong user or password, and rights that are missing.
        Some(192..=194 | 497 | 516) => (ErrorClass::Denied, "export-denied"),
        Some(81) => (ErrorClass::NotFound, "export-schema"),
        // Memory, disk, too many parts or queries.
        Some(202 | 241 | 243 | 252) => (ErrorClass::Resource, "source-resource"),
        // Time is over, or servers do not reach each other.
        Some(159 | 209 | 210 | 242 | 279 | 319 | 999) => (ErrorClass::Unavailable, "http-unavailable"),
        // Another driver has removed the table, or made the target.
        Some(57 | 60) => (ErrorClass::Conflict, "export-overtaken"),
        // The engine of the database or of the table cannot do it.
        Some(1 | 36 | 48 | 253) => (ErrorClass::InvalidJob, "export-table"),
        Some(_) => (ErrorClass::DataQuality, "export-value"),
        None if matches!(status, 401 | 403 | 407) => (ErrorClass::Denied, "http-denied"),
        None if is_passing(status) => (ErrorClass::Unavailable, "http-unavailable"),
        None => (ErrorClass::InvalidJob, "http-refused"),
    }
}
