//! The spare: one process that is started after a driver has ended, and becomes the next driver. Edge.
//!
//! It waits in a folder of its own, which is renamed to the driver's directory with the open `stdout` and `stderr` in
//! it. Its standard input is a socket, which no other process can open through `/proc` as it could a pipe. Whatever
//! fails here only costs time, because the driver is then started as a new process.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Write};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::process::Child;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::Drivers;
use super::process::{Process, command};
use crate::spare_mode;

/// How long a spare waits for a launch.
const WAITING_TIME: Duration = Duration::from_secs(300);

/// Asks the task that keeps a spare for it. Dropping this ends the spare.
pub(super) type Claim = oneshot::Sender<oneshot::Sender<Spare>>;

/// A process that waits for the arguments of a driver.
#[derive(Debug)]
pub(super) struct Spare {
    child: Child,
    input: UnixStream,
    folder: PathBuf,
}

impl Drivers {
    /// Starts a spare, unless one waits, the worker drains or stops, or `life` is over.
    pub(super) fn start_spare(&self, life: u64) {
        let Some(arguments) = &self.program.spare else { return };
        // Flags and life change before the claim is dropped under this lock, so no spare is left behind.
        let mut claim = self.spare.lock();
        let is_leaving = self.draining.load(Ordering::Acquire) || self.stopping.load(Ordering::Acquire);
        let is_waiting = claim.as_ref().is_some_and(|claim| !claim.is_closed());
        if is_leaving || is_waiting || life != self.life.load(Ordering::Acquire) {
            return;
        }
        // Among the spills, which are removed when this worker has ended, however it has.
        let folder = self.work.spill().join(format!("spare-{}", Uuid::new_v4()));
        match Spare::start(&self.program.executable, arguments, &folder) {
            Ok(spare) => {
                let (sender, claimed) = oneshot::channel();
                *claim = Some(sender);
                self.tracker.spawn_on(spare.keep(claimed, WAITING_TIME), &self.service);
            }
            Err(error) => {
                tracing::warn!(error = %error, "no spare driver was started");
                let _ = fs::remove_dir_all(&folder);
            }
        }
    }

    /// Makes the spare the driver with these arguments. `None` when there is none, or the directory is there already.
    pub(super) async fn take_spare(
        &self,
        arguments: &[OsString],
        credentials: &[u8],
        directory: &Path,
    ) -> Option<Process> {
        if directory.exists() {
            return None;
        }
        let claim = self.spare.lock().take()?;
        let (taker, given) = oneshot::channel();
        claim.send(taker).ok()?;
        let mut spare = given.await.ok()?;
        if let Err(error) = spare.assign(arguments, credentials, directory) {
            tracing::warn!(error = %error, "the spare driver was not used");
            spare.end().await;
            return None;
        }
        Process::of(spare.child)
    }

    /// Ends the spare, if one waits.
    pub(super) fn end_spare(&self) {
        *self.spare.lock() = None;
    }
}

impl Spare {
    fn start(executable: &Path, arguments: &[OsString], folder: &Path) -> io::Result<Self> {
        let (input, theirs) = UnixStream::pair()?;
        // A launch fits the socket's buffer. One that does not must fail instead of blocking a thread.
        input.set_nonblocking(true)?;
        let child = command(executable, arguments, folder)?.stdin(OwnedFd::from(theirs)).spawn()?;
        Ok(Self { child, input, folder: folder.to_owned() })
    }

    /// Hands it over when it is claimed. Ends it when it has died, has waited for `time`, or the claim is dropped.
    async fn keep(mut self, claimed: oneshot::Receiver<oneshot::Sender<Self>>, time: Duration) {
        let taker = tokio::select! {
            biased;
            _ = self.child.wait() => None,
            taker = claimed => taker.ok(),
            () = tokio::time::sleep(time) => None,
        };
        let left = match taker {
            Some(taker) => taker.send(self).err(),
            None => Some(self),
        };
        if let Some(spare) = left {
            spare.end().await;
        }
    }

    fn assign(&mut self, arguments: &[OsString], credentials: &[u8], directory: &Path) -> io::Result<()> {
        if let Some(application) = directory.parent() {
            fs::create_dir_all(application)?;
        }
        fs::rename(&self.folder, directory)?;
        self.input.write_all(&spare_mode::launch(arguments, credentials)?)?;
        self.input.shutdown(Shutdown::Write)
    }

    async fn end(mut self) {
        // It may be gone already, and its folder too.
        let _ = self.child.kill().await;
        let _ = fs::remove_dir_all(&self.folder);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_spare_that_is_not_claimed_in_time_is_ended_and_its_folder_removed() {
        let directory = tempfile::tempdir().unwrap();
        let folder = directory.path().join("spare");
        let spare = Spare::start(Path::new("/bin/sh"), &["-c".into(), "read launch".into()], &folder).unwrap();
        let process = PathBuf::from(format!("/proc/{}", spare.child.id().unwrap()));
        assert!(process.exists() && folder.join("stderr").is_file());
        let (claim, claimed) = oneshot::channel();
        tokio::time::timeout(Duration::from_secs(30), spare.keep(claimed, Duration::ZERO)).await.unwrap();
        assert!(claim.is_closed() && !process.exists() && !folder.exists());
    }
}
