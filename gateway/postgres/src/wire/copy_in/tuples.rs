//! The rows of COPY's binary format, from bytes that come in chunks of any size. Pure.

use lake_gateway_base::problem::Problem;

use super::lines::{MAX_ROW_BYTES, malformed, too_long};

const SIGNATURE: &[u8] = b"PGCOPY\n\xff\r\n\0";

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
                Part::Header => take_header(&mut rest)?.then_some(Part::Rows),
                Part::Rows if rest.is_empty() => return Ok(None),
                Part::Rows if rest.starts_with(&[0xff, 0xff]) => rest.split_off(..2).map(|_| Part::End),
                Part::Rows => match take_tuple(&mut rest, columns)? {
                    Some(tuple) => {
                        self.start += unread.len() - rest.len();
                        return Ok(Some(tuple));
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

/// Whether all of it is there.
fn take_header(rest: &mut &[u8]) -> Result<bool, Problem> {
    if rest.iter().zip(SIGNATURE).any(|(found, expected)| found != expected) {
        return Err(malformed("COPY file signature not recognized"));
    }
    let (Some(_), Some(flags), Some(extension)) = (rest.split_off(..SIGNATURE.len()), int4(rest), int4(rest)) else {
        return Ok(false);
    };
    // A reader may ignore the lower half.
    if flags >> 16 != 0 {
        return Err(malformed("unrecognized critical flags in COPY file header"));
    }
    let extension = usize::try_from(extension).map_err(|_| malformed("invalid COPY file header"))?;
    Ok(rest.split_off(..extension).is_some())
}

/// `None` when it is not all there.
fn take_tuple<'a>(rest: &mut &'a [u8], columns: usize) -> Result<Option<Tuple<'a>>, Problem> {
    let Some(&[high, low]) = rest.split_off(..2) else { return Ok(None) };
    let count = i16::from_be_bytes([high, low]);
    if usize::try_from(count) != Ok(columns) {
        return Err(malformed(format!("row field count is {count}, expected {columns}")));
    }
    let mut tuple = Vec::with_capacity(columns);
    for _ in 0..columns {
        let field = match int4(rest) {
            None => return Ok(None),
            Some(-1) => None,
            Some(length) => {
                let length = usize::try_from(length).map_err(|_| malformed("invalid field size"))?;
                let Some(bytes) = rest.split_off(..length) else { return Ok(None) };
                Some(bytes)
            }
        };
        tuple.push(field);
    }
    Ok(Some(tuple))
}

fn int4(rest: &mut &[u8]) -> Option<i32> {
    rest.split_off(..4)?.try_into().ok().map(i32::from_be_bytes)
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
