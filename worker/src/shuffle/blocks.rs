//! Blocks on this worker's disk, as chunks of bytes. Edge.
//!
//! Paths are built from numbers and a checked id, and nothing outside the shuffle directory is opened.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use ballista_core::JobId;
use ballista_core::execution_plans::create_shuffle_path;
use bytes::Bytes;
use datafusion::common::runtime::SpawnedTask;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_proto::v1::ShuffleBlock;
use lake_proto::v1::shuffle_block::Kind;
use lake_proto::{ErrorClass, ErrorCode, Fault, QueryId};
use rustix::io::Errno;
use tonic::Status;

use super::index::{self, Extent};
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
            Kind::SortedIndex => Ok(index::path(&data(true)?)),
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

    fn open(&self, block: &ShuffleBlock) -> io::Result<OpenBlock> {
        let path = workdir::beneath(&self.shuffle, &self.path(block)?).ok_or(io::ErrorKind::NotFound)?;
        OpenBlock::new(&path, block)
    }
}

/// A file, and the bytes of one block in it.
pub(crate) struct OpenBlock {
    file: File,
    extents: Vec<Extent>,
    /// Where each extent ends within the block.
    ends: Vec<u64>,
}

impl OpenBlock {
    /// Arrow's readers take a stream that ends early for a whole one, so the end of the block is checked here.
    pub(crate) fn new(path: &Path, block: &ShuffleBlock) -> io::Result<Self> {
        let file = File::open(path)?;
        let extents = match block.kind() {
            Kind::SortedPartition => index::extents(path, block.partition)?,
            _ => Vec::from_iter(Some(0..file.metadata()?.len())),
        };
        if let Some(end) = extents.iter().map(|extent| extent.end).max().filter(|_| block.kind() != Kind::SortedIndex) {
            let mut last = END_OF_STREAM;
            file.read_exact_at(&mut last, end.saturating_sub(END_OF_STREAM.len() as u64))?;
            if last != END_OF_STREAM {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        let ends = extents.iter().scan(0_u64, |end, extent| {
            *end = end.saturating_add(extent.end - extent.start);
            Some(*end)
        });
        Ok(Self { file, ends: ends.collect(), extents })
    }

    /// The bytes of one extent after the other.
    pub(crate) fn into_extents(self) -> impl Iterator<Item = io::Result<Bytes>> {
        self.extents.into_iter().map(move |extent| {
            let length = usize::try_from(extent.end - extent.start).map_err(io::Error::other)?;
            let (mut file, mut bytes) = (&self.file, Vec::with_capacity(length));
            file.seek(SeekFrom::Start(extent.start))?;
            let is_whole = file.take(extent.end - extent.start).read_to_end(&mut bytes)? == length;
            if is_whole && bytes.ends_with(&END_OF_STREAM) {
                Ok(bytes.into())
            } else {
                Err(io::ErrorKind::UnexpectedEof.into())
            }
        })
    }

    fn len(&self) -> u64 {
        self.ends.last().copied().unwrap_or(0)
    }

    /// `offset` counts within the block.
    fn read_exact_at(&self, mut bytes: &mut [u8], mut offset: u64) -> io::Result<()> {
        let first = self.ends.partition_point(|end| *end <= offset);
        for (extent, end) in self.extents.iter().zip(&self.ends).skip(first) {
            let left = end - offset;
            let (part, rest) = bytes.split_at_mut(bytes.len().min(usize::try_from(left).unwrap_or(usize::MAX)));
            self.file.read_exact_at(part, extent.end - left)?;
            (bytes, offset) = (rest, *end);
            if bytes.is_empty() {
                break;
            }
        }
        Ok(())
    }
}

/// The reader learns no path of this host. `not-found` discards outputs, so a shortage that passes has another class.
pub(crate) fn unreadable(error: &io::Error) -> Status {
    let (class, reason) = match Errno::from_io_error(error) {
        Some(errno @ (Errno::MFILE | Errno::NFILE | Errno::NOMEM)) => (ErrorClass::Unavailable, errno.to_string()),
        _ => (ErrorClass::NotFound, error.kind().to_string()),
    };
    Fault::new(class, ErrorCode::ShuffleFetch, format!("the worker cannot read the shuffle file: {reason}")).into()
}

struct Cursor {
    files: StageFiles,
    blocks: VecDeque<ShuffleBlock>,
    /// In the first block.
    offset: u64,
    open: Option<OpenBlock>,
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
            let open = match self.open.take() {
                Some(open) => open,
                None => self.files.open(block)?,
            };
            let left = open.len().checked_sub(self.offset).ok_or(io::ErrorKind::InvalidInput)?;
            let length = usize::try_from(left.min(CHUNK_BYTES)).map_err(io::Error::other)?;
            // With room for the mark at its end.
            let mut bytes = vec![0_u8; length + 1];
            bytes.truncate(length);
            open.read_exact_at(&mut bytes, self.offset)?;
            let is_last = left <= CHUNK_BYTES;
            chunks.push(Chunk::encode(bytes, is_last));
            if is_last {
                self.blocks.pop_front();
                self.offset = 0;
            } else {
                self.open = Some(open);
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
    async fn a_block_of_several_extents_is_read_from_any_offset() {
        let directory = tempfile::tempdir().unwrap();
        let files =
            StageFiles { shuffle: directory.path().canonicalize().unwrap(), query: "q1".parse().unwrap(), stage: 1 };
        let block = ShuffleBlock { attempt: 7, partition: 1, kind: Kind::SortedPartition.into() };
        let path = files.path(&block).unwrap();
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let data: Vec<u8> = (0..251_u8).cycle().take(200_000).chain(END_OF_STREAM).collect();
        fs::write(&path, &data).unwrap();
        fs::write(index::path(&path), index::encode(&[vec![], vec![150_000..200_008, 10..20, 30..100_000]])).unwrap();
        let content = [&data[150_000..], &data[10..20], &data[30..100_000]].concat();
        for offset in [0, 1, 50_008, 50_010, 50_018, 70_000, content.len()] {
            let expected = [&content[offset..], &content[..]].concat();
            assert!(read(&files, block, offset as u64).await.unwrap() == expected, "{offset}");
        }
        assert!(read(&files, ShuffleBlock { partition: 0, ..block }, 0).await.unwrap().is_empty());
        fs::write(&path, &data[..160_000]).unwrap();
        assert!(read(&files, block, 0).await.is_err());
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
