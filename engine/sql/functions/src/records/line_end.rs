//! The ends of lines, as Hadoop and Spark's parser of CSV find them. Pure.

use lake_engine_base::Result;
use memchr::{memchr2, memchr2_iter, memmem};

use super::Options;

/// What ends a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LineEnd {
    /// `\n`, `\r\n` or `\r`.
    Usual,
    /// `\n`, and the one kind that a CSV file with `multiLine` begins with.
    Detected(&'static [u8]),
    Custom(Vec<u8>),
    EndOfFile,
}

impl LineEnd {
    /// By the option `lineSep`.
    pub fn new(options: &Options) -> Result<Self> {
        Ok(match options.line_separator()? {
            // Files with carriage returns alone arrive with line feeds.
            None | Some("\r") => Self::Usual,
            Some(separator) => Self::Custom(separator.into()),
        })
    }

    /// The kind of the first line end, even if that is within quotes. `None` when more bytes must be seen.
    pub fn detect(bytes: &[u8], is_last: bool) -> Option<Self> {
        let (end, next) = Self::Usual.first_line(bytes, is_last)?;
        Some(Self::Detected(match bytes.get(end..next)? {
            b"\r\n" => b"\r\n",
            b"\r" => b"\r",
            _ => b"\n",
        }))
    }

    /// The length of the first line without and with its end. `None` when more bytes must be seen.
    pub fn first_line(&self, bytes: &[u8], is_last: bool) -> Option<(usize, usize)> {
        let end = match self {
            Self::Usual => memchr2(b'\n', b'\r', bytes),
            Self::Detected(_) => memchr2_iter(b'\n', b'\r', bytes)
                .find(|at| bytes.get(*at..).is_some_and(|rest| self.length_at(rest) > 0)),
            Self::Custom(separator) => memmem::find(bytes, separator),
            Self::EndOfFile => None,
        };
        let end = end.unwrap_or(bytes.len());
        let next = end + self.length_at(bytes.get(end..)?);
        (is_last || next < bytes.len()).then_some((end, next))
    }

    /// The length of the line end with which the bytes begin, or 0.
    pub fn length_at(&self, bytes: &[u8]) -> usize {
        match (self, bytes) {
            (Self::Usual, [b'\r', b'\n', ..]) => 2,
            (Self::Usual, [b'\r' | b'\n', ..]) => 1,
            (Self::Detected(separator), _) if bytes.starts_with(separator) => separator.len(),
            (Self::Detected(_), [b'\n', ..]) => 1,
            (Self::Custom(separator), _) if bytes.starts_with(separator) => separator.len(),
            _ => 0,
        }
    }
}
