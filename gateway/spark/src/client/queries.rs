//! Has the engine check and run the statements of a session. Edge.

use std::borrow::Cow;

use arrow::datatypes::{FieldRef, SchemaRef};
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchReceiverStreamBuilder;
use futures::StreamExt as _;
use lake_engine_warehouse::{Answer, Prepared, TableWrite};
use lake_gateway_base::apart;
use lake_gateway_base::held::Held;
use lake_proto::{ErrorCode, Fault};
use lake_syntax::{
    DataType, Expr, Literal, Parser, PlanId, Statement, StatementKind, Tree, parse_data_type, split_name,
};

use super::Client;
use crate::columns::unreadable;
use crate::part::Query;
use crate::problem::syntax_error;

/// The last query whose columns were asked for.
pub(super) struct Checked {
    key: (String, String),
    query: Held<Prepared>,
}

/// The columns of a query.
pub(crate) struct QueryColumns {
    /// Those of its rows.
    pub(crate) stored: SchemaRef,
    /// With Spark's nullability, for `df.schema`.
    pub(crate) reported: SchemaRef,
}

impl QueryColumns {
    fn new(query: &Prepared) -> Self {
        Self { stored: query.columns().clone(), reported: query.spark_columns().clone() }
    }
}

impl Client {
    /// # Errors
    /// What is wrong with the text.
    pub(crate) fn parse(&self, text: &str) -> Result<Statement, Fault> {
        let text = self.settings().with_plain_strings(text.into());
        let mut statement = self.session.parse(&text)?;
        if matches!(statement.kind, StatementKind::Insert(_)) {
            replace_missing_values(&mut statement.tree);
        }
        Ok(statement)
    }

    /// The same where `FROM STREAM orders` reads a stream.
    pub(crate) fn parse_in_pipeline(&self, text: &str) -> Result<Statement, Fault> {
        let text = self.settings().with_plain_strings(text.into());
        Parser::pipeline(&self.session.expand_identifiers(&text)?).statement().map_err(syntax_error)
    }

    /// The columns of a query that the gateway asks itself.
    pub(crate) async fn columns(&self, text: &str) -> Result<SchemaRef, Fault> {
        Ok(Box::pin(self.statement_columns(self.parse(text)?)).await?.stored)
    }

    /// A column of the type that a client has written.
    pub(crate) async fn field_of_type(&self, text: &str) -> Result<FieldRef, Fault> {
        // Any other text could end the cast.
        parse_data_type(text).map_err(syntax_error)?;
        let columns = self.columns(&format!("SELECT CAST(NULL AS {text}\n) AS value")).await?;
        columns.fields().first().cloned().ok_or_else(|| unreadable(format!("'{text}' is no type")))
    }

    /// The columns of a query. A command has none, and is only checked.
    ///
    /// # Errors
    /// What is wrong with the statement.
    pub(crate) async fn statement_columns(&self, mut statement: Statement) -> Result<QueryColumns, Fault> {
        Box::pin(self.bind_tables(&mut statement)).await?;
        let key = self.query_key(&statement);
        let query = apart::prepare_statement(&self.session, statement).await?;
        let columns = QueryColumns::new(&query);
        *self.checked.lock() = key.map(|key| Checked { key, query });
        Ok(columns)
    }

    /// Runs a statement that the gateway writes itself.
    pub(crate) async fn run(&self, text: &str) -> Result<Answer, Fault> {
        Box::pin(self.run_statement(self.parse(text)?)).await
    }

    /// Runs a statement of the engine. A query that was just checked is not checked again, and reads the tables as they are now.
    ///
    /// # Errors
    /// What is wrong with the statement. What a query meets on its way is in its rows.
    pub(crate) async fn run_statement(&self, mut statement: Statement) -> Result<Answer, Fault> {
        self.check_statement(&statement.text)?;
        Box::pin(self.bind_tables(&mut statement)).await?;
        let key = self.query_key(&statement);
        let checked = self.checked.lock().take_if(|checked| Some(&checked.key) == key.as_ref());
        if let Some(checked) = checked {
            match self.start(&checked.query).await {
                Err(fault) if fault.kind() == ErrorCode::ColumnsChanged => {}
                outcome => return outcome,
            }
        }
        self.start(&Box::pin(apart::prepare_statement(&self.session, statement)).await?).await
    }

    /// Runs a statement over a data frame, whose tables have the names of the engine already.
    pub(crate) async fn run_frame(
        &self,
        query: &Query,
        kind: impl FnOnce(PlanId) -> StatementKind,
        description: &str,
    ) -> Result<Answer, Fault> {
        let lake_syntax::Query { tree, root } = query.to_tree()?;
        self.run_bound(Statement::new(kind(root), tree, description)).await
    }

    /// The same for any statement with such names.
    pub(crate) async fn run_bound(&self, statement: Statement) -> Result<Answer, Fault> {
        self.check_statement(&statement.text)?;
        self.start(&Box::pin(apart::prepare_statement(&self.session, statement)).await?).await
    }

    /// Runs a query whose tables and functions are lent.
    pub(crate) async fn run_query(&self, query: &Query) -> Result<Answer, Fault> {
        match &query.tree {
            Some(_) => self.run_frame(query, StatementKind::Query, &query.text).await,
            None => self.run(&query.text).await,
        }
    }

    /// The columns of such a query.
    pub(crate) async fn query_columns(&self, query: &Query) -> Result<SchemaRef, Fault> {
        Ok(Box::pin(self.check_query(query)).await?.stored)
    }

    /// The same in both forms.
    pub(crate) async fn check_query(&self, query: &Query) -> Result<QueryColumns, Fault> {
        let Some(tree) = query.tree.clone() else {
            return Box::pin(self.statement_columns(self.parse(&query.text)?)).await;
        };
        let prepared =
            Box::pin(apart::prepare_statement(&self.session, Statement::from_query(tree, &query.text))).await?;
        Ok(QueryColumns::new(&prepared))
    }

    /// The parts of the name that the engine has for a table with this name in SQL.
    pub(crate) async fn table_name(&self, name: &str) -> Result<Vec<String>, Fault> {
        self.bind_name(&split_name(name).ok_or_else(|| unreadable(format!("{name} is no name of a table")))?).await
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
        if self.catalogs().makes_iceberg(&split_name(table).unwrap_or_default()) {
            crate::iceberg::prepare_write(&mut write);
        } else if lake_engine_iceberg::properties::has_metadata(&write.properties) {
            self.check_statement("USING iceberg")?;
        }
        let description = format!("-- written into {table}\n{}", query.text);
        let table = self.table_name(table).await?;
        self.check_statement(&description)?;
        let session = self.session.clone();
        let rows = query.to_tree()?;
        let prepare =
            move || async move { session.prepare_write(&table, rows, write, &description).await.map(Held::new) };
        self.start(&Box::pin(apart::apart(prepare)).await?).await.map(drop)
    }

    pub(crate) async fn start(&self, prepared: &Held<Prepared>) -> Result<Answer, Fault> {
        let answer = Box::pin(apart::run(&self.session, prepared, Vec::new())).await;
        Ok(self.deliver(answer.inspect_err(|_| drop(self.session.take_warning()))?))
    }

    /// The schema of the session, and the SQL of a query with the names that its tables were bound to.
    fn query_key(&self, statement: &Statement) -> Option<(String, String)> {
        statement.is_query().then(|| (self.schema(), statement.bound_sql(0..statement.text.len())))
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

/// dbt writes a missing value of a seed as the string None, in a cast to the type of its column. Only a string or bytes can be None.
fn replace_missing_values(tree: &mut Tree) {
    for id in tree.expr_ids() {
        if let Expr::Cast { value, ref data_type, is_try: false } = tree[id]
            && !matches!(
                data_type,
                DataType::String { .. } | DataType::Char(_) | DataType::Varchar(_) | DataType::Binary
            )
            && matches!(&tree[value], Expr::Literal(Literal::String(string)) if string == "None")
        {
            tree[value] = Expr::Literal(Literal::Null);
        }
    }
}
