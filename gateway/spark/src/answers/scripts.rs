//! Scripts and statements about variables, whose inner statements run as those of the client do. Edge.

use lake_engine_warehouse::ResultSet;
use lake_proto::Fault;

use super::{lend, run_single};
use crate::client::Client;
use crate::rows::Rows;
use crate::translator::Translator;

pub(super) async fn interpret(client: &Client, text: &str) -> Result<Rows, Fault> {
    let result = client.session.interpret(text).run(|text| inner_statement(client, text)).await?;
    Ok(result.map_or_else(Rows::none, |ResultSet { columns, batches }| Rows { columns, batches }))
}

async fn inner_statement(client: &Client, text: String) -> Result<Option<ResultSet>, Fault> {
    let request = Box::pin(Translator::new(client).lend_sources(client.parse(&text)?)).await?;
    let lent = Box::pin(lend(client, &request.lent)).await?;
    if request.statement.is_query() {
        return ResultSet::collect(Box::pin(client.run_statement(request.statement)).await?).await;
    }
    let Rows { columns, batches } = Box::pin(run_single(client, request.statement, lent)).await?;
    Ok((!columns.fields().is_empty()).then_some(ResultSet { columns, batches }))
}
