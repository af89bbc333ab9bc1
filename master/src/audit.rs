//! The audit log of a master: a file for each day, with a line for each change that was asked of it. Edge; what a line is
//! stands in `lake_security::audit`.
//!
//! A line is written before the caller gets the answer. Never here: reads, and what drivers, workers and raft report.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chrono::{SecondsFormat, Utc};
use lake_proto::{ErrorClass, Fault};
use lake_security::audit::{Entry, digest_of, first_changed};
use parking_lot::Mutex;

/// gRPC calls that change something for people; of HTTP it is every POST but the sign-in.
const CHANGES: [&str; 18] = [
    "/lake.v1.Submissions/Submit",
    "/lake.v1.Submissions/Kill",
    "/lake.v1.Submissions/Pause",
    "/lake.v1.Submissions/DrainWorker",
    "/lake.v1.Submissions/KillAll",
    "/lake.v1.Submissions/ClearEnded",
    "/lake.v1.Submissions/PutSchedule",
    "/lake.v1.Submissions/ChangeSchedule",
    "/lake.v1.Members/Add",
    "/lake.v1.Members/Remove",
    "/lake.v1.Security/Enroll",
    "/lake.v1.Security/EnrollMaster",
    "/lake.v1.Security/CreateToken",
    "/lake.v1.Security/RevokeToken",
    "/lake.v1.Security/RotateAuthority",
    "/lake.v1.Security/Grant",
    "/lake.v1.Security/JoinGrants",
    "/lake.v1.Security/TransferJob",
];
const ENDING: &str = "jsonl";
/// Refusals of one day to callers that show nothing valid: a stranger must not be able to fill the disk.
const MOST_STRANGERS: u32 = 10_000;

/// Cheap to clone; clones write into the same files.
#[derive(Clone)]
pub(crate) struct Audit(Arc<Shared>);

struct Shared {
    folder: PathBuf,
    last: Mutex<Last>,
}

/// What the next line follows.
#[derive(Default)]
struct Last {
    /// `None` until it was looked for on the disk.
    digest: Option<String>,
    day: String,
    strangers: u32,
}

/// Whether a call has a line.
pub(crate) fn is_change(call: &str) -> bool {
    CHANGES.contains(&call) || (call.starts_with("POST ") && call != "POST /sign-in")
}

impl Audit {
    pub(crate) fn of(data_dir: &Path) -> Self {
        Self(Arc::new(Shared { folder: data_dir.join("audit"), last: Mutex::default() }))
    }

    /// Writes a line; time and digest are filled in. `is_stranger`: the caller has shown nothing that counts. A failure is
    /// logged, because what the line is about has happened.
    pub(crate) async fn add(&self, entry: Entry, is_stranger: bool) {
        let shared = Arc::clone(&self.0);
        let written = tokio::task::spawn_blocking(move || shared.write(entry, is_stranger)).await;
        if let Ok(Err(error)) = written {
            tracing::error!(folder = %self.0.folder.display(), "a line of the audit log cannot be written: {error}");
        }
    }
}

impl Shared {
    fn write(&self, entry: Entry, is_stranger: bool) -> io::Result<()> {
        let now = Utc::now();
        let day = now.format("%Y-%m-%d").to_string();
        let mut last = self.last.lock();
        if last.day != day {
            (last.day, last.strangers) = (day, 0);
        }
        if is_stranger {
            last.strangers = last.strangers.saturating_add(1);
            if last.strangers > MOST_STRANGERS {
                return Ok(());
            }
        }
        let previous = match last.digest.take() {
            Some(digest) => digest,
            None => last_digest(&self.folder)?,
        };
        let time = now.to_rfc3339_opts(SecondsFormat::Millis, true);
        let line = serde_json::to_string(&Entry { time, previous, ..entry })?;
        fs::create_dir_all(&self.folder)?;
        let file = self.folder.join(&last.day).with_extension(ENDING);
        let mut file = OpenOptions::new().append(true).create(true).mode(0o600).open(file)?;
        file.write_all(format!("{line}\n").as_bytes())?;
        last.digest = Some(digest_of(&line));
        Ok(())
    }
}

/// That of the last line on the disk; empty when there is none.
fn last_digest(folder: &Path) -> io::Result<String> {
    for file in files(folder)?.iter().rev() {
        if let Some(line) = whole_lines(file)?.lines().next_back() {
            return Ok(digest_of(line));
        }
    }
    Ok(String::new())
}

/// The lines of a file. When the disk was full or the host went down, the last one may lack its end: then it gets that, or
/// goes when more is missing. Otherwise the next line would be a part of it.
fn whole_lines(file: &Path) -> io::Result<String> {
    let mut text = fs::read(file)?;
    let last = text.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    if last < text.len() {
        let mut file = OpenOptions::new().append(true).open(file)?;
        if serde_json::from_slice::<Entry>(text.get(last..).unwrap_or_default()).is_ok() {
            file.write_all(b"\n")?;
        } else {
            file.set_len(u64::try_from(last).unwrap_or(u64::MAX))?;
            text.truncate(last);
        }
    }
    Ok(String::from_utf8_lossy(&text).into_owned())
}

/// The oldest first.
fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut files = Vec::new();
    for entry in entries {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == ENDING) {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Checks every line of the files in a folder, and says how many there are.
///
/// # Errors
/// `conflict` with the first line that does not follow from the one before; `resource` for a folder that cannot be read, or
/// that has no audit log.
pub(crate) fn check(folder: &Path) -> Result<String, Fault> {
    let unreadable = |error: io::Error| {
        let message = format!("the audit log in {} cannot be read: {error}", folder.display());
        Fault::new(ErrorClass::Resource, "audit-log", message)
    };
    let (mut previous, mut lines) = (None, 0);
    let files = files(folder).map_err(unreadable)?;
    if files.is_empty() {
        let message = format!("{} has no audit log; expected the folder audit of a data directory", folder.display());
        return Err(Fault::new(ErrorClass::Resource, "audit-log", message));
    }
    for file in &files {
        let text = fs::read_to_string(file).map_err(unreadable)?;
        if let Some(line) = first_changed(&text, &mut previous) {
            let message = format!(
                "line {line} of {} does not follow from the one before: that or an earlier line was changed or removed",
                file.display()
            );
            return Err(Fault::new(ErrorClass::Conflict, "audit-changed", message));
        }
        lines += text.lines().count();
    }
    Ok(format!("{lines} lines in {} files, none was changed\n", files.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(object: &str) -> Entry {
        Entry { object: object.to_owned(), ..Entry::default() }
    }

    #[tokio::test]
    async fn lines_follow_each_other_over_restarts_and_a_changed_one_is_found() {
        let directory = tempfile::tempdir().unwrap();
        let folder = directory.path().join("audit");
        Audit::of(directory.path()).add(entry("one"), false).await;
        let again = Audit::of(directory.path());
        again.add(entry("two"), false).await;
        again.add(entry("three"), true).await;
        assert!(check(&folder).unwrap().starts_with("3 lines in "));

        let file = files(&folder).unwrap().remove(0);
        let text = fs::read_to_string(&file).unwrap();
        fs::write(&file, text.replace("\"one\"", "\"other\"")).unwrap();
        assert_eq!(check(&folder).unwrap_err().code, "audit-changed");
    }

    #[tokio::test]
    async fn a_line_that_was_not_written_whole_leaves_the_next_one_alone() {
        let half = "{\"time\":\"2026-12-21\",\"actor\":\"\u{e4}".as_bytes();
        for (is_whole, left) in [(true, &b""[..]), (false, &half[..half.len() - 1])] {
            let directory = tempfile::tempdir().unwrap();
            let folder = directory.path().join("audit");
            Audit::of(directory.path()).add(entry("one"), false).await;
            let written = files(&folder).unwrap().remove(0);
            let (earlier, later) = (folder.join("2000-01-01.jsonl"), folder.join("2000-01-02.jsonl"));
            fs::rename(written, &earlier).unwrap();
            if is_whole {
                fs::write(&earlier, fs::read_to_string(&earlier).unwrap().trim_end()).unwrap();
            }
            fs::write(&later, left).unwrap();
            Audit::of(directory.path()).add(entry("two"), false).await;
            assert!(check(&folder).unwrap().starts_with("2 lines in 3 files"));
        }
    }

    #[test]
    fn a_folder_without_an_audit_log_does_not_pass_the_check() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(check(directory.path()).unwrap_err().code, "audit-log");
        assert_eq!(check(&directory.path().join("missing")).unwrap_err().code, "audit-log");
    }

    #[test]
    fn changes_have_lines_and_reads_and_reports_have_none() {
        for call in ["/lake.v1.Submissions/Kill", "POST /applications/{id}/kill", "POST /v1/submissions/create"] {
            assert!(is_change(call), "{call}");
        }
        for call in ["/lake.v1.Submissions/List", "/lake.v1.Drivers/Finish", "GET /", "POST /sign-in"] {
            assert!(!is_change(call), "{call}");
        }
    }
}
