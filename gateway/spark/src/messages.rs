//! Messages within messages. What can contain others of its kind has them as bytes, and each is decoded where it is read. Pure.

use bytes::Bytes;
use lake_proto::{ErrorClass, Fault};
use prost::Message;

/// The message that these bytes are. Those within it share the bytes.
///
/// # Errors
/// `invalid-job` (code `spark-data`) for bytes that are no such message.
pub(super) fn decode<M: Message + Default>(bytes: &Bytes) -> Result<M, Fault> {
    M::decode(bytes.clone()).map_err(|error| {
        Fault::new(ErrorClass::InvalidJob, "spark-data", format!("a part of the plan cannot be read: {error}"))
    })
}

/// A message as others have it in their fields.
pub(super) fn encode(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}
