//! A ZIP archive whose bytes are taken away while its parts are written. Pure.

use std::io::{self, Write};

use lake_engine_base::{EngineError, Result};
use zip::write::{SimpleFileOptions, StreamWriter};
use zip::{CompressionMethod, DateTime, ZipWriter};

use crate::export::shared_buffer::SharedBuffer;

/// Larger parts need ZIP64, which some readers of workbooks do not know.
const MAX_PART_BYTES: usize = u32::MAX as usize - 1;

pub(super) struct Archive {
    writer: Box<ZipWriter<StreamWriter<SharedBuffer>>>,
    output: SharedBuffer,
    /// The size of the current part before compression.
    part_bytes: usize,
}

impl Archive {
    pub(super) fn new() -> Self {
        let output = SharedBuffer::default();
        Self { writer: Box::new(ZipWriter::new_stream(output.clone())), output, part_bytes: 0 }
    }

    /// Ends the current part and begins another. Its time is fixed, so that the same rows give the same bytes.
    pub(super) fn start_part(&mut self, name: &str) -> Result<()> {
        let options = SimpleFileOptions::default()
            .compression_method(CompressionMethod::Deflated)
            .compression_level(Some(1))
            .last_modified_time(DateTime::default());
        self.part_bytes = 0;
        Ok(self.writer.start_file(name, options).map_err(io::Error::from)?)
    }

    /// # Errors
    /// `invalid-job` (code `export-files`) when the part gets too large.
    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<()> {
        self.part_bytes += bytes.len();
        if self.part_bytes > MAX_PART_BYTES {
            let message = "a file of Excel would have more than 4 GiB: export fewer rows, or choose another format";
            return Err(EngineError::invalid("export-files", message));
        }
        Ok(self.writer.write_all(bytes)?)
    }

    /// Moves to `out` what is compressed by now.
    pub(super) fn take(&mut self, out: &mut Vec<u8>) {
        self.output.drain_into(out);
    }

    /// Appends the rest of the archive to `out`.
    pub(super) fn finish(self, out: &mut Vec<u8>) -> Result<()> {
        self.writer.finish().map_err(io::Error::from)?;
        self.output.drain_into(out);
        Ok(())
    }
}
