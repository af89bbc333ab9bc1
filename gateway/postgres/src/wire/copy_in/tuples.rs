//! The rows of COPY's binary format, from bytes that come in chunks of any size. Pure.

use lake_gateway_base::problem::Problem;
use lake_pg_values::binary::{COPY_TRAILER, read_copy_header, read_field, read_tuple};

use super::lines::{MAX_ROW_BYTES, malformed, too_long};
use crate::types::scalars::problem;

/// The fields of a row; `None` is NULL.
pub(super) type Tuple<'a> = Vec<Option<&'a [u8]>>;

#[derive(Debug, Default, PartialEq, Eq)]
enum Part {
    #[default]
    Header,
    Rows,
    End,
}

#[derive(Debug, Default)]
pub(super) struct Tuples {
    buffer: Vec<u8>,
    /// Bytes that were read.
    start: usize,
    part: Part,
}

impl Tuples {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.buffer.drain(..std::mem::take(&mut self.start));
        self.buffer.extend_from_slice(bytes);
    }

    /// The next row, which must have so many `columns`; `None` when more bytes are needed. `is_complete` says that none will come.
    pub(super) fn next(&mut self, columns: usize, is_complete: bool) -> Result<Option<Tuple<'_>>, Problem> {
        loop {
            let unread = self.buffer.get(self.start..).unwrap_or_default();
            let mut rest = unread;
            let next = match self.part {
                Part::Header => read_copy_header(&mut rest).map_err(problem)?.map(|()| Part::Rows),
                Part::Rows if rest.is_empty() => return Ok(None),
                Part::Rows if rest.starts_with(COPY_TRAILER) => rest.split_off(..2).map(|_| Part::End),
                Part::Rows => match read_tuple(&mut rest, columns).map_err(problem)? {
                    Some(mut fields) => {
                        self.start += unread.len() - rest.len();
                        return Ok(Some(std::iter::from_fn(|| read_field(&mut fields)).collect()));
                    }
                    None => None,
                },
                Part::End if rest.is_empty() => return Ok(None),
                Part::End => return Err(malformed("received copy data after EOF marker")),
            };
            match next {
                Some(part) => (self.part, self.start) = (part, self.start + (unread.len() - rest.len())),
                None if is_complete => return Err(malformed("unexpected EOF in COPY data")),
                None if unread.len() > MAX_ROW_BYTES => return Err(too_long()),
                None => return Ok(None),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\x01x\0\x02\0\0\0\x02ab\xff\xff\xff\xff\xff\xff";

    fn count(bytes: &[u8], columns: usize) -> Result<usize, String> {
        let (mut tuples, mut rows) = (Tuples::default(), 0);
        for chunk in bytes.chunks(1).map(Some).chain([None]) {
            tuples.push(chunk.unwrap_or_default());
            while let Some(tuple) = tuples.next(columns, chunk.is_none()).map_err(|problem| problem.message)? {
                assert_eq!(tuple, [Some(&b"ab"[..]), None]);
                rows += 1;
            }
        }
        Ok(rows)
    }

    #[test]
    fn a_file_is_read_byte_by_byte_and_refused_when_it_is_cut_or_goes_on() {
        assert_eq!(count(FILE, 2), Ok(1));
        assert_eq!(count(&FILE[..FILE.len() - 2], 2), Ok(1));
        assert_eq!(count(&FILE[..FILE.len() - 3], 2).unwrap_err(), "unexpected EOF in COPY data");
        assert_eq!(count(&[FILE, b"x"].concat(), 2).unwrap_err(), "received copy data after EOF marker");
        assert_eq!(count(FILE, 3).unwrap_err(), "row field count is 2, expected 3");
        assert_eq!(count(b"1,2\n", 2).unwrap_err(), "COPY file signature not recognized");
    }
}
