//! Has the engine check and run the statements of a session. Edge.

use std::borrow::Cow;
use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchReceiverStreamBuilder;
use futures::StreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_warehouse::{Answer, Prepared, TableWrite, TreeStatement};
use lake_gateway_base::apart;
use lake_gateway_base::held::Held;
use lake_proto::Fault;

use super::Client;
use crate::columns::unreadable;
use crate::delta::with_table_names;
use crate::part::Query;
use crate::statement::{begins_query, parts};
use crate::tables::{DATABASE_FOLDER, foreign, private_name, renamed, shared_name, versioned_paths};

/// The last query whose columns were asked for.
pub(super) struct Checked {
    text: String,
    /// Of names without one.
    schema: String,
    query: Held<Prepared>,
}

impl Client {
    /// The columns of a query. A command has none, and is only checked.
    ///
    /// # Errors
    /// What is wrong with the statement.
    pub(crate) async fn columns(&self, text: &str) -> Result<SchemaRef, Fault> {
        let text = self.named(text).await?;
        let schema = self.schema();
        let query = apart::prepare(&self.session, &text).await?;
        let columns = query.columns().clone();
        if !columns.fields().is_empty() && begins_query(&text) {
            *self.checked.lock() = Some(Checked { text: text.into_owned(), schema, query });
        }
        Ok(columns)
    }

    /// A text with names of tables that the engine has.
    ///
    /// # Errors
    /// `invalid-job` for a path where no table can be; those of the store.
    pub(crate) async fn named<'a>(&self, text: &'a str) -> Result<Cow<'a, str>, Fault> {
        let mut text = self.settings().with_plain_strings(with_table_names(text));
        if let Some(with_paths) = self.catalogs().with_paths(&text)? {
            text = Cow::Owned(with_paths);
        }
        for read in versioned_paths(&text) {
            // A table may have such a name.
            if Box::pin(self.files.has_delta_log(&read.path)).await != Some(true) {
                text.to_mut().replace_range(read.place, &read.sql);
            }
        }
        let foreign = foreign(&text);
        if foreign.is_empty() {
            return Ok(text);
        }
        let (root, is_private) = (self.warehouse.root(), self.warehouse.is_private());
        let mut paths: Vec<&str> = foreign.iter().filter_map(|name| name.path.as_deref()).collect();
        paths.retain(|path| !is_private || path.contains(DATABASE_FOLDER));
        let entries = if paths.is_empty() { Arc::default() } else { apart::entries(&self.warehouse).await? };
        if !is_private {
            return renamed(&text, &foreign, |path| shared_name(path, root, &entries)).map(Cow::Owned);
        }
        // Absolute paths still work after the program has removed its working directory.
        let here = std::env::current_dir().unwrap_or_default();
        let mut with_log = Vec::new();
        for path in paths {
            with_log.extend((Box::pin(self.files.has_delta_log(path)).await == Some(true)).then_some(path));
        }
        // A folder that has a log is that table, and never stands for a named one elsewhere.
        let aliased = |path: &str| if with_log.contains(&path) { &[] } else { &entries[..] };
        renamed(&text, &foreign, |path| private_name(path, &here, root, aliased(path))).map(Cow::Owned)
    }

    /// Runs a statement of the engine.
    ///
    /// # Errors
    /// What is wrong with the statement. What a query meets on its way is in its rows.
    pub(crate) async fn run(&self, text: &str) -> Result<Answer, Fault> {
        self.check_statement(text)?;
        let text = self.named(text).await?;
        let answer = Box::pin(self.start(&text)).await?;
        Ok(self.deliver(answer))
    }

    /// The same for a statement over trees.
    pub(crate) async fn run_tree(&self, statement: TreeStatement, description: &str) -> Result<Answer, Fault> {
        self.check_statement(description)?;
        let prepared = Box::pin(apart::prepare_tree(&self.session, statement, description)).await?;
        let answer = Box::pin(apart::run(&self.session, &prepared, Vec::new())).await;
        Ok(self.deliver(answer.inspect_err(|_| drop(self.session.take_warning()))?))
    }

    /// Runs a query whose tables and functions are lent.
    pub(crate) async fn run_query(&self, query: &Query) -> Result<Answer, Fault> {
        match &query.tree {
            Some(tree) => self.run_tree(TreeStatement::Query(tree.clone()), &query.text).await,
            None => self.run(&query.text).await,
        }
    }

    /// The columns of such a query.
    pub(crate) async fn query_columns(&self, query: &Query) -> Result<SchemaRef, Fault> {
        let Some(tree) = query.tree.clone() else { return self.columns(&query.text).await };
        Ok(Box::pin(apart::prepare_tree(&self.session, TreeStatement::Query(tree), &query.text))
            .await?
            .columns()
            .clone())
    }

    /// The parts of the name that the engine has for a table with this name in SQL.
    pub(crate) async fn table_name(&self, name: &str) -> Result<Vec<String>, Fault> {
        parts(&self.named(name).await?).ok_or_else(|| unreadable(format!("{name} is no name of a table")))
    }

    fn deliver(&self, answer: Answer) -> Answer {
        if let Some(warning) = self.session.take_warning() {
            self.warn(warning);
        }
        match answer {
            Answer::Rows(rows) if self.files.python.is_some() => Answer::Rows(in_own_task(rows)),
            answer => answer,
        }
    }

    /// Writes the rows of a query into a Delta table.
    ///
    /// # Errors
    /// What is wrong with the rows or the table; those of the store.
    pub(crate) async fn write(&self, table: &str, query: &Query, mut write: TableWrite) -> Result<(), Fault> {
        write.replace_where =
            write.replace_where.take().map(|sql| self.settings().with_plain_strings(Cow::Owned(sql)).into_owned());
        self.check_statement(&format!("INSERT INTO {table}"))?;
        if self.catalogs().makes_iceberg(&parts(table).unwrap_or_default()) {
            crate::iceberg::prepare_write(&mut write);
        } else if lake_engine_iceberg::properties::has_metadata(&write.properties) {
            self.check_statement("USING iceberg")?;
        }
        let description = format!("-- written into {table}\n{}", query.text);
        let table = self.table_name(table).await?;
        self.run_tree(TreeStatement::Write { table, query: query.to_tree()?, write: Box::new(write) }, &description)
            .await
            .map(drop)
    }

    /// A query that was just checked is not checked again. It reads the tables as they are now, as any other.
    async fn start(&self, text: &str) -> Result<Answer, EngineError> {
        if let Some(query) = self.take_checked(text) {
            match apart::run(&self.session, &query, Vec::new()).await {
                Err(error) if error.code() == "columns-changed" => {}
                outcome => return outcome,
            }
        }
        let prepared = apart::prepare(&self.session, text).await?;
        apart::run(&self.session, &prepared, Vec::new()).await
    }

    fn take_checked(&self, text: &str) -> Option<Held<Prepared>> {
        let schema = self.schema();
        let checked = self.checked.lock().take_if(|checked| checked.text == text && checked.schema == schema);
        checked.map(|checked| checked.query)
    }
}

/// Rows that another task makes. A function in Python stops the thread that asks for them, which could not end the query then.
fn in_own_task(mut rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let mut builder = RecordBatchReceiverStreamBuilder::new(rows.schema(), 1);
    let sender = builder.tx();
    builder.spawn(async move {
        while let Some(batch) = rows.next().await {
            if sender.send(batch).await.is_err() {
                break;
            }
        }
        Ok(())
    });
    builder.build()
}
