//! Blocks on this worker's disk, as chunks of bytes. Edge.
//!
//! Paths are built from numbers and a checked id, and nothing outside the shuffle directory is opened.

use std::collections::VecDeque;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use ballista_core::JobId;
use ballista_core::execution_plans::create_shuffle_path;
use ballista_core::execution_plans::sort_shuffle::{ShuffleIndex, get_index_path};
use bytes::Bytes;
use datafusion::common::runtime::SpawnedTask;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_proto::v1::ShuffleBlock;
use lake_proto::v1::shuffle_block::Kind;
use lake_proto::{ErrorClass, ErrorCode, Fault, QueryId};
use rustix::io::Errno;
use tonic::Status;

use crate::workdir;

/// The Flight action whose body is a `FetchBlocks`.
pub(crate) const FETCH_BLOCKS: &str = "lake-fetch-blocks";
/// Small, so that a reader on a slow link still sees progress.
const CHUNK_BYTES: u64 = 64 << 10;
/// Chunks for one turn of a file thread.
const CHUNKS_PER_READ: usize = 8;
/// The last bytes of an Arrow IPC stream.
const END_OF_STREAM: [u8; 8] = [0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0];

/// Encoded [`Chunk`]s.
pub(crate) type Chunks = BoxStream<'static, Result<Bytes, Status>>;

/// The next bytes of a block.
pub(crate) struct Chunk {
    pub(crate) bytes: Bytes,
    pub(crate) is_last: bool,
}

impl Chunk {
    pub(crate) fn encode(mut bytes: Vec<u8>, is_last: bool) -> Bytes {
        bytes.push(u8::from(is_last));
        bytes.into()
    }

    pub(crate) fn decode(mut bytes: Bytes) -> Option<Self> {
        let is_last = *bytes.last()? != 0;
        bytes.truncate(bytes.len() - 1);
        Some(Self { bytes, is_last })
    }
}

/// The files of one stage on this worker.
#[derive(Debug, Clone)]
pub(crate) struct StageFiles {
    /// Canonical.
    pub(crate) shuffle: PathBuf,
    pub(crate) query: QueryId,
    pub(crate) stage: u32,
}

impl StageFiles {
    /// The file that has the block, or would have it.
    pub(crate) fn path(&self, block: &ShuffleBlock) -> io::Result<PathBuf> {
        let partition = usize::try_from(block.partition).map_err(io::Error::other)?;
        let job = JobId::new(self.query.as_str());
        let data = |is_sorted: bool| {
            create_shuffle_path(&self.shuffle, &job, self.stage as usize, partition, Some(block.attempt), is_sorted)
                .map_err(io::Error::other)
        };
        match block.kind() {
            Kind::Passthrough => data(false),
            Kind::SortedPartition | Kind::SortedData => data(true),
            Kind::SortedIndex => Ok(get_index_path(&data(true)?)),
            Kind::ResultRows => Ok(workdir::result_file(&self.shuffle, &self.query, self.stage, block.attempt)),
            Kind::Unspecified | Kind::Report => Err(io::ErrorKind::NotFound.into()),
        }
    }

    pub(crate) fn has(&self, block: &ShuffleBlock) -> bool {
        self.path(block).is_ok_and(|path| path.exists())
    }

    /// The blocks in their order, without the first `offset` bytes of the first one.
    pub(crate) fn read(self, blocks: Vec<ShuffleBlock>, offset: u64) -> Chunks {
        let cursor = Cursor { files: self, blocks: blocks.into(), offset, open: None };
        let reads = stream::try_unfold(cursor, Cursor::next_chunks);
        reads.map_ok(|chunks| stream::iter(chunks).map(Ok::<Bytes, Status>)).try_flatten().boxed()
    }

    fn open(&self, block: &ShuffleBlock) -> io::Result<(File, Range<u64>)> {
        let path = workdir::beneath(&self.shuffle, &self.path(block)?).ok_or(io::ErrorKind::NotFound)?;
        open_block(&path, block)
    }
}

/// The file, and the bytes of the block in it. Arrow's readers take a stream that ends early for a whole one, so the end
/// of the block is checked here.
pub(crate) fn open_block(path: &Path, block: &ShuffleBlock) -> io::Result<(File, Range<u64>)> {
    let file = File::open(path)?;
    let is_part = block.kind() == Kind::SortedPartition;
    let range = if is_part { partition_range(path, block.partition)? } else { 0..file.metadata()?.len() };
    if block.kind() == Kind::SortedIndex || (is_part && range.is_empty()) {
        return Ok((file, range));
    }
    let mut end = END_OF_STREAM;
    file.read_exact_at(&mut end, range.end.saturating_sub(END_OF_STREAM.len() as u64))?;
    if end != END_OF_STREAM {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok((file, range))
}

/// The reader learns no path of this host. `not-found` discards outputs, so a shortage that passes has another class.
pub(crate) fn unreadable(error: &io::Error) -> Status {
    let (class, reason) = match Errno::from_io_error(error) {
        Some(errno @ (Errno::MFILE | Errno::NFILE | Errno::NOMEM)) => (ErrorClass::Unavailable, errno.to_string()),
        _ => (ErrorClass::NotFound, error.kind().to_string()),
    };
    Fault::new(class, ErrorCode::ShuffleFetch, format!("the worker cannot read the shuffle file: {reason}")).into()
}

fn partition_range(data: &Path, partition: u64) -> io::Result<Range<u64>> {
    let invalid = || io::Error::from(io::ErrorKind::InvalidData);
    let index = ShuffleIndex::read_from_file(&get_index_path(data)).map_err(|_| invalid())?;
    let partition = usize::try_from(partition).ok().filter(|partition| *partition < index.partition_count());
    let (start, end) = index.get_partition_range(partition.ok_or_else(invalid)?);
    match (u64::try_from(start), u64::try_from(end)) {
        // The file begins with its schema.
        (Ok(start @ 1..), Ok(end)) if start <= end => Ok(start..end),
        _ => Err(invalid()),
    }
}

struct Cursor {
    files: StageFiles,
    blocks: VecDeque<ShuffleBlock>,
    /// In the first block.
    offset: u64,
    open: Option<(File, Range<u64>)>,
}

impl Cursor {
    async fn next_chunks(mut self) -> Result<Option<(Vec<Bytes>, Self)>, Status> {
        if self.blocks.is_empty() {
            return Ok(None);
        }
        let read = SpawnedTask::spawn_blocking(move || (self.read(), self)).join().await;
        let (chunks, cursor) = read.map_err(|_| Status::unavailable("the worker is stopping"))?;
        Ok(Some((chunks.map_err(|error| unreadable(&error))?, cursor)))
    }

    fn read(&mut self) -> io::Result<Vec<Bytes>> {
        let mut chunks = Vec::new();
        while let Some(block) = self.blocks.front().filter(|_| chunks.len() < CHUNKS_PER_READ) {
            let (file, range) = match self.open.take() {
                Some(open) => open,
                None => self.files.open(block)?,
            };
            let left = (range.end - range.start).checked_sub(self.offset).ok_or(io::ErrorKind::InvalidInput)?;
            let length = usize::try_from(left.min(CHUNK_BYTES)).map_err(io::Error::other)?;
            // With room for the mark at its end.
            let mut bytes = vec![0_u8; length + 1];
            bytes.truncate(length);
            file.read_exact_at(&mut bytes, range.start + self.offset)?;
            let is_last = left <= CHUNK_BYTES;
            chunks.push(Chunk::encode(bytes, is_last));
            if is_last {
                self.blocks.pop_front();
                self.offset = 0;
            } else {
                self.open = Some((file, range));
                self.offset += CHUNK_BYTES;
            }
        }
        Ok(chunks)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    async fn read(files: &StageFiles, block: ShuffleBlock, offset: u64) -> Result<Vec<u8>, Status> {
        let chunks: Vec<Bytes> = files.clone().read(vec![block, block], offset).try_collect().await?;
        let chunks: Vec<Chunk> = chunks.into_iter().filter_map(Chunk::decode).collect();
        assert_eq!(chunks.iter().filter(|chunk| chunk.is_last).count(), 2);
        Ok(chunks.into_iter().flat_map(|chunk| chunk.bytes).collect())
    }

    #[test]
    fn a_worker_without_free_descriptors_has_not_lost_its_files() {
        let codes = [Errno::MFILE, Errno::NOENT].map(|errno| unreadable(&errno.into()).code());
        assert_eq!(codes, [tonic::Code::Unavailable, tonic::Code::NotFound]);
    }

    #[tokio::test]
    async fn a_block_is_read_from_any_offset_but_only_when_it_is_whole_and_in_the_directory() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().canonicalize().unwrap();
        let files = StageFiles { shuffle: root.join("shuffle"), query: "q1".parse().unwrap(), stage: 1 };
        let block = ShuffleBlock { attempt: 7, partition: 2, kind: Kind::Passthrough.into() };
        let path = files.path(&block).unwrap();
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let content: Vec<u8> = (0..251_u8).cycle().take(700_000).chain(END_OF_STREAM).collect();
        fs::write(&path, &content).unwrap();
        for offset in [0, 1, 65_536, content.len()] {
            let expected = [&content[offset..], &content[..]].concat();
            assert!(read(&files, block, offset as u64).await.unwrap() == expected, "{offset}");
        }
        assert!(read(&files, block, u64::MAX).await.is_err());
        fs::write(&path, &content[..1_000]).unwrap();
        assert!(read(&files, block, 0).await.is_err());
        fs::remove_file(&path).unwrap();
        fs::write(root.join("other"), &content).unwrap();
        std::os::unix::fs::symlink(root.join("other"), &path).unwrap();
        assert!(read(&files, block, 0).await.is_err());
    }
}
