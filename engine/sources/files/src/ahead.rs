//! Reads the row groups of Parquet files in an object store ahead. Edge.

use arrow::array::RecordBatch;
use datafusion::execution::TaskContext;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryFutureExt};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::read_ahead::{self, read_ahead};
use lake_engine_stores::requests::MAX_SMALL_FILE_BYTES;

use super::pieces::{Part, Piece};

/// A guess at the memory of a row group with its first batch, in times the stored bytes of all its columns.
const COPIES: usize = 3;

type Batches = BoxStream<'static, Result<RecordBatch>>;

/// The rows of the items of a work list, in their order. `piece_of` finds the piece in an item. Other formats than Parquet are opened
/// when it is their turn, because they count the malformed records that they meet.
pub(crate) fn rows<T, F>(
    items: BoxStream<'static, Result<T>>,
    piece_of: fn(&mut T) -> &mut Piece,
    open: impl Fn(T) -> F + Send + 'static,
    context: &TaskContext,
) -> Batches
where
    T: Clone + Send + 'static,
    F: Future<Output = Result<Batches>> + Send + 'static,
{
    let parts = items.flat_map(move |item| {
        let mut parts: Vec<read_ahead::Part<EngineError>> = Vec::new();
        match item {
            Ok(mut item) => {
                for piece in by_row_groups(piece_of(&mut item).clone()) {
                    let bytes = held_bytes(&piece);
                    *piece_of(&mut item) = piece;
                    parts.push(read_ahead::Part { rows: open(item.clone()).try_flatten_stream().boxed(), bytes });
                }
            }
            Err(error) => parts.push(read_ahead::Part { rows: stream::iter([Err(error)]).boxed(), bytes: None }),
        }
        stream::iter(parts)
    });
    read_ahead(parts.boxed(), context.memory_pool())
}

/// A piece for each row group, with an equal share of the bytes. A small file stays whole, because it is one request.
fn by_row_groups(piece: Piece) -> Vec<Piece> {
    let Part::RowGroups { groups, of, bytes } = &piece.part else { return vec![piece] };
    if piece.file.size <= MAX_SMALL_FILE_BYTES {
        return vec![piece];
    }
    let share = |index: u64| bytes * index / groups.len() as u64;
    let single = |(index, group): (u64, &usize)| {
        let part = Part::RowGroups { groups: vec![*group], of: *of, bytes: share(index + 1) - share(index) };
        Piece { file: piece.file.clone(), part }
    };
    (0..).zip(groups).map(single).collect()
}

fn held_bytes(piece: &Piece) -> Option<usize> {
    let bytes = usize::try_from(piece.bytes()).unwrap_or(usize::MAX);
    matches!(piece.part, Part::RowGroups { .. }).then_some(bytes.saturating_mul(COPIES))
}
