//! The work on rows that `pyspark.ml` needs. The Python package `lake_spark.ml` calls these functions in its data frames. Pure.
//!
//! The first argument of each is a constant that says what to do, as compressed JSON. It is no stable interface, but any client can
//! send one, so sizes are bounded here.

mod aggregate;
mod decision_tree;
mod random_forest;
mod scalar;
mod transform;
mod vector;

use std::io::Read as _;

use datafusion::common::ScalarValue;
use datafusion::error::Result;
use flate2::read::ZlibDecoder;
use lake_engine_base::EngineError;
use serde::de::DeserializeOwned;

pub use self::aggregate::aggregate_function;
pub use self::scalar::scalar_functions;

/// Of the first argument, as JSON.
const MAX_SPEC_BYTES: u64 = 256 << 20;
/// Of an aggregate's state, and of the vectors of one batch: 256 MiB, which is what one message of a shuffle takes.
const MAX_NUMBERS: usize = 32 << 20;

fn spec_bytes(spec: &ScalarValue) -> Result<&[u8]> {
    match spec {
        ScalarValue::Binary(Some(bytes))
        | ScalarValue::BinaryView(Some(bytes))
        | ScalarValue::LargeBinary(Some(bytes)) => Ok(bytes.as_slice()),
        _ => Err(malformed_call().into()),
    }
}

fn parse_spec<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    let mut text = Vec::new();
    ZlibDecoder::new(bytes).take(MAX_SPEC_BYTES).read_to_end(&mut text).map_err(|_| malformed_call())?;
    Ok(serde_json::from_slice(&text).map_err(|_| malformed_call())?)
}

fn malformed_call() -> EngineError {
    let message = "the model of pyspark.ml cannot be read: fit it again, with the lake_spark of this release";
    EngineError::invalid("model-format", message)
}

fn too_large(message: String) -> EngineError {
    EngineError::invalid("model-size", message)
}
