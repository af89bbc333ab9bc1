//! Scripts and statements about variables, whose inner statements run as those of the client do. Edge.

use lake_engine_warehouse::ResultSet;
use lake_proto::Fault;

use super::views::keep_files;
use super::{lend, plain_statement};
use crate::client::Client;
use crate::rows::Rows;
use crate::statement::begins_query;
use crate::translator::Translator;

pub(super) async fn interpret(client: &Client, text: &str) -> Result<Rows, Fault> {
    let result = client.session.interpret(text).run(|text| inner_statement(client, text)).await?;
    Ok(result.map_or_else(Rows::none, |ResultSet { columns, batches }| Rows { columns, batches }))
}

async fn inner_statement(client: &Client, text: String) -> Result<Option<ResultSet>, Fault> {
    let query = {
        let mut translator = Translator::new(client);
        let text = translator.with_sources(&text).await?;
        translator.statement(text)?
    };
    let lent = Box::pin(lend(client, &query.lent)).await?;
    if begins_query(&query.text) {
        return ResultSet::collect(Box::pin(client.run(&query.text)).await?).await;
    }
    let Rows { columns, batches } =
        keep_files(client, &query.text, lent, Box::pin(plain_statement(client, &query.text))).await?;
    Ok((!columns.fields().is_empty()).then_some(ResultSet { columns, batches }))
}
