//! Keeps the parsing of long statements off the threads that serve ports. Edge.

use lake_gateway_base::apart::apart;
use lake_gateway_base::interrupts::Interrupts;
use lake_gateway_base::problem::Problem;

use crate::statement::pieces::pieces;

/// A shorter text is parsed within milliseconds.
const LONG_TEXT_BYTES: usize = 8 << 10;

/// The statements of a message, each with the number of characters before it.
///
/// # Errors
/// As [`pieces`].
pub(crate) async fn split(interrupts: &Interrupts, message: &str) -> Result<Vec<(String, usize)>, Problem> {
    fn owned(text: &str) -> Result<Vec<(String, usize)>, Problem> {
        Ok(pieces(text)?.into_iter().map(|piece| (piece.text.to_owned(), piece.begin)).collect())
    }
    Box::pin(offload(interrupts, message, owned)).await
}

/// Applies `parse` to a text: to a long one on a thread of its own, so that a timeout or cancel request is answered at once.
///
/// # Errors
/// Those of `parse`; why the statement was interrupted.
pub(crate) async fn offload<T: Send + 'static>(
    interrupts: &Interrupts,
    text: &str,
    parse: impl FnOnce(&str) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    if text.len() < LONG_TEXT_BYTES {
        return parse(text);
    }
    let text = text.to_owned();
    interrupts.unless(apart(move || async move { Ok(parse(&text)) })).await??
}
