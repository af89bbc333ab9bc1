//! Writes what a command has to show. Edge.

use std::io::{self, Write as _};
use std::process::ExitCode;

/// Writes `bytes` to standard output, and gives the command's exit code. `println!` would panic when the pipe is closed.
pub(crate) fn print(bytes: &[u8]) -> ExitCode {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(bytes).and_then(|()| stdout.flush()) {
        Ok(()) => ExitCode::SUCCESS,
        // The reader has ended, as `head` does.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error[resource/stdout]: cannot write to standard output: {error}");
            ExitCode::from(5)
        }
    }
}
