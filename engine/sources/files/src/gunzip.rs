//! A gzip file as a stream: all its members, without the zeros by which tapes and archivers fill up their last block.
//! Edge (reads).

use std::io::{self, BufRead, BufReader, Read};

use flate2::bufread::GzDecoder;

/// Reads the members of a file one after the other. Other bytes than zeros behind them are an error, because they may be a
/// damaged member.
pub(super) struct Gunzipped<R> {
    /// `None` at the end of the file.
    member: Option<GzDecoder<BufReader<R>>>,
}

impl<R: Read> Gunzipped<R> {
    /// A reader over a file from its first byte.
    pub(super) fn new(file: R) -> Self {
        Self { member: Some(GzDecoder::new(BufReader::with_capacity(64 * 1024, file))) }
    }
}

impl<R: Read> Read for Gunzipped<R> {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        while let Some(member) = &mut self.member {
            let read = member.read(target)?;
            if read > 0 || target.is_empty() {
                return Ok(read);
            }
            let has_more = pass_zeros(member.get_mut())?;
            self.member = self.member.take().filter(|_| has_more).map(|ended| GzDecoder::new(ended.into_inner()));
        }
        Ok(0)
    }
}

/// Consumes zeros, and says whether anything follows them.
fn pass_zeros(file: &mut impl BufRead) -> io::Result<bool> {
    loop {
        let bytes = file.fill_buf()?;
        let zeros = bytes.iter().take_while(|byte| **byte == 0).count();
        if zeros == 0 {
            return Ok(!bytes.is_empty());
        }
        file.consume(zeros);
    }
}
