//! The bytes of blocks that another worker has. Edge.
//!
//! A fetch knows the block and the byte that come next. After a broken stream it asks for the rest, also of another
//! holder: the files of an attempt never change, and a handover copies them byte for byte. So no byte is repeated or left out.

use std::collections::VecDeque;
use std::error::Error;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use arrow_flight::Action;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::ErrorClass;
use lake_proto::v1::{FetchBlocks, Holder, ShuffleBlock};
use prost::Message;
use tonic::{Code, Status};

use super::blocks::{Chunk, Chunks, FETCH_BLOCKS, StageFiles};
use super::moves::Moves;
use super::peers::{self, Connection, Peers, Silence};

/// Requests in a row that may end without a chunk.
const MAX_FAILED_REQUESTS: u32 = 4;
const MAX_STALLED_REQUESTS: u32 = 2;
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The leader is asked so often while a holder is waited for.
const OUTAGE_POLL: Duration = Duration::from_millis(1_500);

/// Where the blocks of one stage are looked for.
#[derive(Debug, Clone)]
pub(crate) struct Sources {
    pub(crate) files: StageFiles,
    pub(crate) peers: Arc<Peers>,
    pub(crate) moves: Arc<Moves>,
}

/// An output of `stage` on the worker could not be read.
#[derive(Debug, Clone)]
pub(crate) struct FetchError {
    pub(crate) worker_id: String,
    pub(crate) stage: u32,
    pub(crate) cause: EngineError,
}

impl FetchError {
    /// `class` is `not-found` when the file is gone or damaged, and `unavailable` when it may be whole.
    pub(crate) fn new(class: ErrorClass, holder: &Holder, stage: u32, reason: &str) -> Self {
        let (worker_id, address) = (holder.worker_id.clone(), peers::address(holder));
        let message = format!("cannot fetch the output of stage {stage} from {worker_id} at {address}: {reason}");
        Self { worker_id, stage, cause: EngineError::new(class, ErrorCode::ShuffleFetch, message) }
    }
}

impl fmt::Display for FetchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.cause, f)
    }
}

impl Error for FetchError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&self.cause)
    }
}

/// Blocks in their order, chunk by chunk.
pub(crate) struct Fetch {
    sources: Sources,
    planned: Holder,
    blocks: VecDeque<ShuffleBlock>,
    /// In the first block.
    offset: u64,
    answer: Option<Answer>,
}

/// The open answer to a request.
struct Answer {
    holder: Holder,
    chunks: Chunks,
    blocks_left: usize,
    connection: Option<Connection>,
}

impl Fetch {
    /// Nothing is asked for yet. `planned` has the blocks, unless they were moved.
    pub(crate) fn new(sources: Sources, planned: Holder, blocks: Vec<ShuffleBlock>) -> Self {
        Self { sources, planned, blocks: blocks.into(), offset: 0, answer: None }
    }

    /// `None` after the last chunk of the last block.
    pub(crate) async fn next_chunk(&mut self) -> Result<Option<Chunk>, FetchError> {
        let Some(attempt) = self.blocks.front().map(|block| block.attempt) else { return Ok(None) };
        let mut failures = 0;
        loop {
            let holder = self.answer.as_ref().map_or_else(|| self.holder(attempt), |answer| answer.holder.clone());
            let (status, max_failures) = tokio::select! {
                biased;
                received = self.receive(&holder) => match received {
                    Ok(chunk) => return Ok(Some(chunk)),
                    Err(status) if status.code() == Code::NotFound => (status, 1),
                    Err(status) => (status, MAX_FAILED_REQUESTS),
                },
                silence = peers::silence(&holder) => match silence {
                    Silence::Unreachable => {
                        if Box::pin(outlast_outage(&self.sources, &holder, attempt)).await {
                            self.sources.peers.disconnect(&holder);
                            failures = 0;
                            continue;
                        }
                        (Status::unavailable("the port cannot be reached"), 1)
                    }
                    Silence::Stalled => (Status::unavailable("the worker sends nothing"), MAX_STALLED_REQUESTS),
                },
            };
            self.sources.peers.disconnect(&holder);
            failures = if self.holder(attempt) == holder { failures + 1 } else { 0 };
            if failures >= max_failures {
                self.sources.moves.forget(&holder);
                let class =
                    if status.code() == Code::NotFound { ErrorClass::NotFound } else { ErrorClass::Unavailable };
                return Err(FetchError::new(class, &holder, self.sources.files.stage, status.message()));
            }
            tracing::debug!(worker_id = holder.worker_id, error = status.message(), "a fetch is resumed");
            tokio::time::sleep(RETRY_PAUSE * failures).await;
        }
    }

    fn holder(&self, attempt: u64) -> Holder {
        self.sources.moves.holder(attempt, &self.planned)
    }

    /// The next block, and those after it that have the same holder.
    fn next_blocks_of(&self, holder: &Holder) -> Vec<ShuffleBlock> {
        let rest = self.blocks.iter().skip(1).take_while(|block| self.holder(block.attempt) == *holder);
        self.blocks.front().into_iter().chain(rest).copied().collect()
    }

    /// When this fails or is dropped, the position is unchanged and no answer is open.
    async fn receive(&mut self, holder: &Holder) -> Result<Chunk, Status> {
        let mut answer = match self.answer.take() {
            Some(answer) => answer,
            None => {
                let blocks = self.next_blocks_of(holder);
                // This worker may be the new holder, and need not reach itself at the address that others use.
                if *holder != self.planned && blocks.iter().all(|block| self.sources.files.has(block)) {
                    let blocks_left = blocks.len();
                    let chunks = self.sources.files.clone().read(blocks, self.offset);
                    Answer { holder: holder.clone(), chunks, blocks_left, connection: None }
                } else {
                    Box::pin(request(&self.sources, holder, blocks, self.offset)).await?
                }
            }
        };
        let chunk = answer.chunks.try_next().await?.and_then(Chunk::decode);
        let chunk = chunk.ok_or_else(|| Status::unavailable("the answer ends early"))?;
        answer.blocks_left -= usize::from(chunk.is_last);
        if answer.blocks_left > 0 {
            self.answer = Some(answer);
        } else if let Some(connection) = answer.connection.take() {
            // A stream that is dropped before its end is reset, and servers close connections with many resets.
            answer.chunks.try_next().await?;
            self.sources.peers.release(connection);
        }
        if chunk.is_last {
            self.blocks.pop_front();
            self.offset = 0;
        } else {
            self.offset += chunk.bytes.len() as u64;
        }
        Ok(chunk)
    }
}

/// Waits for an unreachable holder for as long as the leader advises it. Returns whether it can be reached again.
async fn outlast_outage(sources: &Sources, holder: &Holder, attempt: u64) -> bool {
    let outages = &sources.peers.outages;
    let reached = async { while !peers::is_reachable(holder).await {} };
    let given_up = async {
        if !outages.is_awaited(&holder.worker_id).await {
            return;
        }
        tracing::warn!(worker_id = holder.worker_id, "fetch paused: the network to its holder is down");
        let mut is_awaited = true;
        // A pause follows the last answer too, because the leader may hear the holder before a probe gets through.
        while is_awaited && sources.moves.holder(attempt, holder) == *holder {
            is_awaited = outages.is_awaited(&holder.worker_id).await;
            tokio::time::sleep(OUTAGE_POLL).await;
        }
    };
    tokio::select! {
        biased;
        () = reached => true,
        () = given_up => false,
    }
}

async fn request(sources: &Sources, holder: &Holder, blocks: Vec<ShuffleBlock>, offset: u64) -> Result<Answer, Status> {
    let blocks_left = blocks.len();
    let request =
        FetchBlocks { query_id: sources.files.query.to_string(), stage_id: sources.files.stage, blocks, offset };
    let mut connection = sources.peers.connect(holder).await?;
    let answer = connection.client.do_action(Action::new(FETCH_BLOCKS, request.encode_to_vec())).await?;
    let chunks = answer.into_inner().map_ok(|result| result.body).boxed();
    Ok(Answer { holder: holder.clone(), chunks, blocks_left, connection: Some(connection) })
}
