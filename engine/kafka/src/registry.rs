//! Schemas of values, which a registry keeps by their ids. Edge.

use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_engine_stores::http::requests;
use serde::Deserialize;
use url::Url;

use super::record::Record;
use super::rows::Rows;

/// The registry of a connection.
pub(super) struct Registry {
    stores: Arc<Stores>,
    connection: String,
}

#[derive(Deserialize)]
struct Answer {
    schema: String,
}

impl Registry {
    pub(super) fn new(stores: &Arc<Stores>, connection: &str) -> Self {
        Self { stores: stores.clone(), connection: connection.to_owned() }
    }

    /// Gives `rows` the schemas that the records are written with. A schema never changes, so each is asked for once.
    ///
    /// # Errors
    /// `invalid-job` (code `source-registry`) when the connection names no registry, or one that does not answer with schemas; as
    /// [`requests::get`].
    pub(super) async fn teach(&self, rows: &mut Rows, records: &[Record]) -> Result<()> {
        for id in rows.unknown_schemas(records) {
            match Box::pin(self.schema(id)).await {
                Ok(schema) => rows.learn(id, &schema)?,
                // The records are at fault: they begin like Avro by chance, or their schema was deleted.
                Err(error) if error.code() == "http-not-found" => rows.learn_none(id),
                Err(error) => return Err(error.within(format!("schema {id}"))),
            }
        }
        Ok(())
    }

    async fn schema(&self, id: i32) -> Result<String> {
        // The address may have a password, so no message repeats it.
        let refused = |message: String| EngineError::invalid("source-registry", message);
        let address = self.stores.registry(&self.connection)?.ok_or_else(|| {
            refused(format!(
                "values name schemas of a registry: add registry = \"https://…\" to [connection.{}]",
                self.connection
            ))
        })?;
        let address = format!("{}/schemas/ids/{id}", address.trim().trim_end_matches('/'));
        let url = Url::parse(&address)
            .map_err(|_| refused(format!("the registry of connection '{}' has no usable address", self.connection)))?;
        let body = requests::get(&url, &self.stores).await?;
        let answer: Answer = serde_json::from_slice(&body)
            .map_err(|error| refused(format!("the registry's answer is no schema: {error}: check its address")))?;
        Ok(answer.schema)
    }
}
