//! Where rows go: standard output, or a file that is there only when it is whole. Edge.

use std::fs::{self, File};
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use lake_proto::visible::lines;
use lake_proto::{ErrorCode, Fault};

use crate::report::class_of;

/// What rows are written to.
pub(super) struct Out {
    to: Box<dyn Write + Send>,
    /// The reader of a pipe has ended, as `head` does. Nothing more needs to be made, and nothing is wrong.
    is_over: Arc<AtomicBool>,
}

impl Out {
    /// Standard output. What a terminal would obey is shown there as what it is.
    pub(super) fn standard() -> Self {
        let out = io::stdout();
        if out.is_terminal() { Self::new(Seen { out, pending: Vec::new() }) } else { Self::new(BufWriter::new(out)) }
    }

    pub(super) fn new(to: impl Write + Send + 'static) -> Self {
        Self { to: Box::new(to), is_over: Arc::default() }
    }

    /// Becomes true when nothing more needs to be written.
    pub(super) fn is_over(&self) -> Arc<AtomicBool> {
        self.is_over.clone()
    }

    fn unless_over<T>(&self, outcome: io::Result<T>, done: T) -> io::Result<T> {
        match outcome {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                self.is_over.store(true, Ordering::Relaxed);
                Ok(done)
            }
            outcome => outcome,
        }
    }
}

impl Write for Out {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let outcome = self.to.write(bytes);
        self.unless_over(outcome, bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let outcome = self.to.flush();
        self.unless_over(outcome, ())
    }
}

/// Text on its way to a terminal.
struct Seen<W> {
    out: W,
    /// The beginning of a character whose end is still to come.
    pending: Vec<u8>,
}

impl<W: Write> Write for Seen<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.pending.extend_from_slice(bytes);
        let whole = match std::str::from_utf8(&self.pending) {
            Ok(text) => text.len(),
            // More than a part of one character is no text at all.
            Err(error) if self.pending.len() - error.valid_up_to() >= 4 => self.pending.len(),
            Err(error) => error.valid_up_to(),
        };
        let text: Vec<u8> = self.pending.drain(..whole).collect();
        self.out.write_all(lines(&String::from_utf8_lossy(&text)).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// A file that gets its name when it has all rows.
pub(super) struct Target {
    path: PathBuf,
    /// Where it is until then; `None` for a device or a pipe, which has no other place.
    partial: Option<PathBuf>,
}

impl Target {
    /// Begins the file.
    ///
    /// # Errors
    /// When it cannot be written.
    pub(super) fn create(path: &Path) -> Result<(Self, Out), Fault> {
        let is_device = fs::metadata(path).is_ok_and(|found| !found.is_file());
        let partial = path.file_name().filter(|_| !is_device).map(|name| {
            let name = format!(".{}.{}.partial", name.to_string_lossy(), std::process::id());
            path.with_file_name(name)
        });
        let file = File::create(partial.as_deref().unwrap_or(path)).map_err(|error| failed(path, &error))?;
        Ok((Self { path: path.to_owned(), partial }, Out::new(BufWriter::new(file))))
    }

    /// The file has all of its rows.
    ///
    /// # Errors
    /// When it cannot get its name.
    pub(super) fn finish(mut self) -> Result<(), Fault> {
        match self.partial.take() {
            Some(partial) => fs::rename(&partial, &self.path).map_err(|error| failed(&self.path, &error)),
            None => Ok(()),
        }
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        if let Some(partial) = &self.partial {
            // What is left has a name that says what it is.
            let _ = fs::remove_file(partial);
        }
    }
}

fn failed(path: &Path, error: &io::Error) -> Fault {
    Fault::new(class_of(error), ErrorCode::OutputFile, format!("cannot write {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_sees_characters_whole_and_obeys_none() {
        let mut seen = Seen { out: Vec::new(), pending: Vec::new() };
        for byte in "ü\u{1b}[2J\n東".bytes() {
            seen.write_all(&[byte]).unwrap();
        }
        assert_eq!(String::from_utf8(seen.out).unwrap(), "ü\\u{1b}[2J\n東");
    }

    #[test]
    fn a_file_has_its_name_only_when_it_is_whole() {
        let folder = std::env::temp_dir().join(format!("lake-out-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let path = folder.join("rows.csv");
        fs::write(&path, "older").unwrap();
        let (target, mut out) = Target::create(&path).unwrap();
        out.write_all(b"half").unwrap();
        drop((out, target));
        assert_eq!(fs::read_to_string(&path).unwrap(), "older");
        let (target, mut out) = Target::create(&path).unwrap();
        out.write_all(b"whole").unwrap();
        out.flush().unwrap();
        drop(out);
        target.finish().unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "whole");
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
        fs::remove_dir_all(&folder).unwrap();
    }
}
