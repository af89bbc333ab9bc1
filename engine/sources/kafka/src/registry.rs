//! Schemas of values, which a registry keeps by their ids. Edge.

use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_engine_stores::http::requests::{self, Outcome};
use serde::Deserialize;
use url::Url;

use super::record::Record;
use super::rows::Rows;
use super::schema_header;

/// By this a registry says that it has no such schema. A plain 404 is that of a proxy, or of a wrong path.
const SCHEMA_NOT_FOUND: u32 = 40403;

/// The registry of a connection.
pub(super) struct Registry {
    stores: Arc<Stores>,
    connection: String,
}

#[derive(Deserialize)]
struct Answer {
    schema: String,
}

#[derive(Deserialize)]
struct Refusal {
    error_code: u32,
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
            let path = schema_header::path(id, records);
            match Box::pin(self.schema(&path)).await {
                Ok(Some(schema)) => rows.learn(id, &schema)?,
                // The records are at fault: they begin like Avro by chance, or their schema was deleted.
                Ok(None) => rows.learn_none(id),
                Err(error) => return Err(error.within(format!("schema {path}"))),
            }
        }
        Ok(())
    }

    pub(super) async fn schema(&self, path: &str) -> Result<Option<String>> {
        // The address may have a password, so no message repeats it.
        let refused = |message: String| EngineError::invalid("source-registry", message);
        let address = self.stores.registry(&self.connection)?.ok_or_else(|| {
            refused(format!(
                "values name schemas of a registry: add registry = \"https://…\" to [connection.{}]",
                self.connection
            ))
        })?;
        let address = format!("{}/schemas/{path}", address.trim().trim_end_matches('/'));
        let url = Url::parse(&address)
            .map_err(|_| refused(format!("the registry of connection '{}' has no usable address", self.connection)))?;
        let body = match requests::get(&url, &self.stores).await? {
            Outcome::Success(answer) => answer.body,
            Outcome::Refusal { body, error, .. } => {
                let is_missing = serde_json::from_slice::<Refusal>(&body)
                    .is_ok_and(|refusal| refusal.error_code == SCHEMA_NOT_FOUND);
                return if is_missing { Ok(None) } else { Err(error) };
            }
        };
        let answer: Answer = serde_json::from_slice(&body)
            .map_err(|error| refused(format!("the registry's answer is no schema: {error}: check its address")))?;
        Ok(Some(answer.schema))
    }
}
