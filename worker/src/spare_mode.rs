//! `lake-worker spare`: a child process that warms up, and waits on standard input until it becomes a driver. Edge.
//!
//! A launch is one line with the driver's command line as a JSON array. The credentials follow, and the driver reads
//! them as any other does. Never here: anything of a submission.

use std::ffi::OsString;
use std::io;
use std::time::{SystemTime, UNIX_EPOCH};

use lake_engine_session::session;
use lake_proto::Fault;
use lake_security::authority::Authority;
use lake_security::bundle;
use lake_security::identity::Identity;

/// The argument of a spare whose worker runs scripts. It must be closed to them while it waits, too.
pub(crate) const HIDDEN: &str = "--hidden";
/// The name of the process once it is a driver, because its command line cannot change.
const DRIVER_NAME: &str = "lake-driver";

/// What a worker sends to make a spare the driver with this command line.
pub(crate) fn launch(arguments: &[OsString], credentials: &[u8]) -> io::Result<Vec<u8>> {
    let words: Vec<_> = arguments.iter().map(|word| word.to_string_lossy()).collect();
    let mut bytes = serde_json::to_vec(&words)?;
    bytes.push(b'\n');
    bytes.extend_from_slice(credentials);
    Ok(bytes)
}

/// Blocks the main thread until the driver's command line is there. `None` when the worker has ended before.
pub(crate) fn wait_for_launch() -> Result<Option<Vec<String>>, Fault> {
    let unreadable = |error: &dyn std::fmt::Display| Fault::internal(format!("the launch cannot be read: {error}"));
    let mut line = String::new();
    if io::stdin().read_line(&mut line).map_err(|error| unreadable(&error))? == 0 {
        return Ok(None);
    }
    // Unlike `/proc/self/comm`, this file stays writable for a hidden process. The driver runs without the name too.
    let _ = std::fs::write("/proc/thread-self/comm", DRIVER_NAME);
    serde_json::from_str(&line).map(Some).map_err(|error| unreadable(&error))
}

/// Brings the code of sessions, keys and certificates into memory. Blocks its thread.
pub(crate) fn warm_up() {
    session::warm_up();
    // The authority is made up and dropped. A failure only leaves the code cold.
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let _ = Authority::found("spare", now_s)
        .and_then(|authority| bundle::pack(&authority, Identity::Master(1), now_s, true))
        .and_then(|bytes| bundle::unpack(&bytes));
}
