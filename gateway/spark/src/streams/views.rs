//! Temporary views of streams. Edge.
//!
//! The session keeps the data frame, which the query of a stream reads in the place of the name. For all other statements the view
//! has the columns, and refuses to be read.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use bytes::Bytes;
use datafusion::catalog::{Session, TableProvider};
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::ExecutionPlan;
use lake_gateway_base::schemas::PUBLIC;
use lake_macros::async_impl;
use lake_proto::Fault;
use lake_spark_proto::CreateDataFrameViewCommand;
use lake_syntax::Statement;

use crate::client::{Client, Lent};
use crate::lending::columns_of_query;
use crate::names::{GLOBAL, unquoted};
use crate::part::{Lendable, frame_view};
use crate::stream_sources::needs_start;
use crate::translator::{Streams, Translator, has_streams};

/// Whether a data frame reads a stream, itself or through a view.
///
/// # Errors
/// What is wrong with it.
pub(crate) async fn is_stream(client: &Client, relation: &Bytes) -> Result<bool, Fault> {
    if has_streams(relation.clone())? {
        return Ok(true);
    }
    if client.stream_views.lock().is_empty() {
        return Ok(false);
    }
    let query =
        Box::pin(Translator::with_streams(client, Streams::MicroBatches, None).translate(Some(relation))).await?;
    Ok(query.lent.iter().any(|(_, lent)| matches!(lent, Lendable::Stream(_))))
}

/// Makes the view if it is one of a stream, and says whether it is.
pub(super) async fn create(client: &Client, view: CreateDataFrameViewCommand) -> Result<bool, Fault> {
    let Some(relation) = view.input else { return Ok(false) };
    if !is_stream(client, &relation).await? {
        return Ok(false);
    }
    let query =
        Box::pin(Translator::with_streams(client, Streams::MicroBatches, None).translate(Some(&relation))).await?;
    let columns = Box::pin(columns_of_query(client, query)).await?;
    let parts: Vec<String> =
        view.is_global.then(|| GLOBAL.to_owned()).into_iter().chain([unquoted(&view.name)]).collect();
    let name = parts.join(".");
    let lent = view_of_table(client, parts, Arc::new(Unreadable(columns)), view.replace).await?;
    client.add_view(&name, vec![lent]);
    client.stream_views.lock().insert(name.to_lowercase(), relation);
    Ok(true)
}

/// Makes a temporary view of a table, which must stay lent.
pub(super) async fn view_of_table(
    client: &Client,
    parts: Vec<String>,
    table: Arc<dyn TableProvider>,
    replaces: bool,
) -> Result<Lent, Fault> {
    let name = format!("_lake_stream_{}", uuid::Uuid::new_v4().simple());
    let lent = client.lend(&name, table)?;
    let query =
        lake_syntax::parse_query(&format!("SELECT * FROM {PUBLIC}.{name}")).map_err(crate::problem::syntax_error)?;
    let view = parts.join(".");
    let kind = frame_view(parts, query.root, replaces);
    client.run_bound(Statement::new(kind, query.tree, &format!("CREATE TEMPORARY VIEW {view} of a stream"))).await?;
    Ok(lent)
}

#[derive(Debug)]
struct Unreadable(SchemaRef);

#[async_impl]
impl TableProvider for Unreadable {
    fn schema(&self) -> SchemaRef {
        self.0.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::View
    }

    async fn scan(
        &self,
        _: &dyn Session,
        _: Option<&Vec<usize>>,
        _: &[Expr],
        _: Option<usize>,
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        Err(needs_start().into())
    }
}
