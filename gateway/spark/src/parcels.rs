//! What clients send ahead of a query: rows of large data frames, whole or in pieces. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::add_artifacts_request::{ArtifactChunk, Payload};
use lake_spark_proto::add_artifacts_response::ArtifactSummary;

use super::problem::unsupported;

/// Names of rows begin with it. All else that clients can send is code.
const ROWS: &str = "cache/";

/// One that is not whole yet.
#[derive(Debug, Default)]
pub(super) struct Parcels {
    open: Option<Open>,
}

#[derive(Debug)]
struct Open {
    name: String,
    missing: i64,
    bytes: Vec<u8>,
    is_intact: bool,
}

/// One that is here, with its checksum right or wrong.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Parcel {
    pub(super) summary: ArtifactSummary,
    pub(super) bytes: Bytes,
}

impl Parcels {
    /// What is whole after this message.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for what are no rows.
    pub(super) fn take(&mut self, payload: Payload) -> Result<Vec<Parcel>, Fault> {
        match payload {
            Payload::Batch(batch) => {
                let mut whole = Vec::with_capacity(batch.artifacts.len());
                for artifact in batch.artifacts {
                    let chunk = artifact.data.unwrap_or_default();
                    let name = checked(artifact.name)?;
                    whole.push(parcel(name, is_intact(&chunk), chunk.data));
                }
                Ok(whole)
            }
            Payload::BeginChunk(begin) => {
                let (name, missing) = (checked(begin.name)?, begin.num_chunks);
                self.open = Some(Open { name, missing, bytes: Vec::new(), is_intact: true });
                Ok(self.add(&begin.initial_chunk.unwrap_or_default()))
            }
            Payload::Chunk(chunk) => Ok(self.add(&chunk)),
        }
    }

    fn add(&mut self, chunk: &ArtifactChunk) -> Vec<Parcel> {
        let Some(mut open) = self.open.take() else { return Vec::new() };
        open.bytes.extend_from_slice(&chunk.data);
        open.is_intact &= is_intact(chunk);
        open.missing -= 1;
        if open.missing > 0 {
            self.open = Some(open);
            return Vec::new();
        }
        vec![parcel(open.name, open.is_intact, open.bytes.into())]
    }

    /// Bytes that wait for the rest of theirs.
    pub(super) fn waiting(&self) -> usize {
        self.open.as_ref().map_or(0, |open| open.bytes.len())
    }
}

fn parcel(name: String, is_crc_successful: bool, bytes: Bytes) -> Parcel {
    Parcel { summary: ArtifactSummary { name, is_crc_successful }, bytes }
}

fn checked(name: String) -> Result<String, Fault> {
    if name.starts_with(ROWS) {
        return Ok(name);
    }
    Err(unsupported(&format!("the file '{name}' of a client"), "only functions of a DataFrame are run here"))
}

fn is_intact(chunk: &ArtifactChunk) -> bool {
    i64::from(crc32fast::hash(&chunk.data)) == chunk.crc
}

#[cfg(test)]
mod tests {
    use lake_spark_proto::add_artifacts_request::{Batch, BeginChunkedArtifact, SingleChunkArtifact};

    use super::*;

    fn chunk(text: &'static str) -> ArtifactChunk {
        ArtifactChunk { data: Bytes::from_static(text.as_bytes()), crc: crc32fast::hash(text.as_bytes()).into() }
    }

    #[test]
    fn rows_in_pieces_are_whole_with_the_last_one() {
        let mut parcels = Parcels::default();
        let name = "cache/1".to_owned();
        let begin = BeginChunkedArtifact { name, total_bytes: 4, num_chunks: 2, initial_chunk: Some(chunk("ab")) };
        assert!(parcels.take(Payload::BeginChunk(begin)).unwrap().is_empty());
        assert_eq!(parcels.waiting(), 2);
        let whole = parcels.take(Payload::Chunk(chunk("cd"))).unwrap();
        assert_eq!(whole, [parcel("cache/1".to_owned(), true, Bytes::from_static(b"abcd"))]);
    }

    #[test]
    fn a_damaged_piece_is_reported_and_code_is_refused() {
        let artifact = |name: &str, data| SingleChunkArtifact { name: name.to_owned(), data: Some(data) };
        let take = |artifact| Parcels::default().take(Payload::Batch(Batch { artifacts: vec![artifact] }));
        let damaged = ArtifactChunk { crc: 1, ..chunk("ab") };
        assert!(!take(artifact("cache/1", damaged)).unwrap()[0].summary.is_crc_successful);
        assert_eq!(take(artifact("pyfiles/a.py", chunk("ab"))).unwrap_err().code, "spark-unsupported");
    }
}
