//! Encodes the rows of an answer on the compute threads, a chunk at a time. Edge.

use std::iter;
use std::sync::Arc;

use arrow::array::RecordBatch;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use lake_gateway_base::compute;
use lake_gateway_base::interrupts::{Interrupts, interruptible};
use lake_gateway_base::problem::Problem;

use crate::connection::answer::Batches;

/// Large enough to outweigh the change of threads, and made within milliseconds.
const CHUNK_BYTES: usize = 256 << 10;

/// One message for each row, until the running statement is interrupted. `size` gives the bytes of one.
pub(super) fn messages<T, I>(
    batches: Batches,
    encode: impl Fn(&RecordBatch) -> Result<I, Problem> + Send + 'static,
    size: fn(&T) -> usize,
    interrupts: Arc<Interrupts>,
) -> BoxStream<'static, Result<T, Problem>>
where
    T: Send + 'static,
    I: Iterator<Item = Result<T, Problem>> + Send + 'static,
{
    let chunks = batches.map(move |batch| {
        let mut rows = encode(&batch?)?;
        Ok::<_, Problem>(stream::iter(iter::from_fn(move || next_chunk(&mut rows, size).transpose())))
    });
    let chunks = interruptible(compute::offload(chunks.try_flatten().boxed()), move || interrupts.interrupted());
    chunks.map_ok(|chunk| stream::iter(chunk.into_iter().map(Ok::<T, Problem>))).try_flatten().boxed()
}

fn next_chunk<T>(
    rows: &mut impl Iterator<Item = Result<T, Problem>>,
    size: fn(&T) -> usize,
) -> Result<Option<Vec<T>>, Problem> {
    let (mut chunk, mut bytes) = (Vec::new(), 0);
    while bytes < CHUNK_BYTES {
        let Some(row) = rows.next().transpose()? else { break };
        bytes += size(&row);
        chunk.push(row);
    }
    Ok((!chunk.is_empty()).then_some(chunk))
}
