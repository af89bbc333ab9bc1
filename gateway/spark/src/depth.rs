//! Messages within messages. What can contain others of its kind has them as bytes, and each is decoded where it is read. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use prost::{DecodeError, Message};

use super::columns::unreadable;
use super::problem::unsupported;

/// Readers call themselves for what is within a message, and their stack has an end.
const MOST: usize = 50;

/// How many messages a message is within.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Depth(usize);

impl Depth {
    /// The message that these bytes are, and the depth of those within it.
    ///
    /// # Errors
    /// `invalid-job`: `spark-unsupported` for what is too deep, `spark-data` for bytes that are no such message.
    pub(super) fn open<M: Message + Default>(self, bytes: &Bytes) -> Result<(M, Self), Fault> {
        let Self(depth) = self;
        if depth >= MOST {
            let what = format!("a data frame or expression of more than {MOST} levels");
            return Err(unsupported(&what, "make a temporary view of a part of it"));
        }
        let wrong = |error: DecodeError| unreadable(format!("a part of the plan cannot be read: {error}"));
        Ok((M::decode(bytes.clone()).map_err(wrong)?, Self(depth + 1)))
    }
}

/// A message as others have it in their fields.
pub(super) fn closed(message: &impl Message) -> Bytes {
    message.encode_to_vec().into()
}
