//! What a symbolic link to `lake` does, as a program: Cargo makes no links. Edge.
//!
//! Never here: a crate of ours, which each launcher would link.

use std::env;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

const NAME: &str = env!("CARGO_BIN_NAME");
/// The status of a shell whose command is not found.
const NOT_FOUND: u8 = 127;

/// Replaces this process by the `lake` in the same folder, and returns only when that fails.
///
/// `lake` acts by the name that it is started with. So the caller's name is passed on only when it is this program's own or
/// one of its `aliases`.
pub(crate) fn exec_lake(aliases: &[&str]) -> ExitCode {
    let mut arguments = env::args_os();
    let is_known = |called: &OsString| aliases.iter().chain([&NAME]).any(|name| Path::new(called).ends_with(name));
    let name = arguments.next().filter(is_known).unwrap_or_else(|| NAME.into());
    let error = match env::current_exe() {
        Ok(launcher) => Command::new(launcher.with_file_name("lake")).arg0(name).args(arguments).exec(),
        Err(error) => error,
    };
    eprintln!(
        "error: {NAME} cannot start the program 'lake' in its folder: {error}\n  \
         next: put 'lake' beside {NAME}; 'scripts/build' builds both"
    );
    ExitCode::from(NOT_FOUND)
}
