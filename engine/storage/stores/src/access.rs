//! The host that this process runs on, as far as jobs may use it: their settings, and the places that they name. Edge;
//! `guard` decides.

use std::fs::File;
use std::io::Read as _;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::Setting;
use lake_proto::ErrorClass;
use lake_proto::folders::{self, HEAD_BYTES, MAX_TOKEN_FILE_BYTES, REPLICATED_LOG, WORKERS_START};
use lake_proto::host::this_process;

use super::guard::{Guard, Place, Purpose, Reach, Refusal};

/// What jobs may use of this host. The default is everything: a process that a user starts has the user's own rights.
#[derive(Debug, Clone, Default)]
pub struct Access(Option<Arc<Guard>>);

impl Access {
    /// As a worker allows it.
    pub fn guarded(guard: &Guard) -> Self {
        Self(Some(Arc::new(guard.with_folders(|folder| followed(folder).0))))
    }

    /// The value of a setting in this process. `what` names the setting in messages.
    ///
    /// # Errors
    /// `denied` when jobs may not use the variable or file; `not-found` when it does not exist here. The message names
    /// it, the process and its host, never its value.
    pub fn resolve(&self, setting: &Setting, what: &str) -> Result<String> {
        match setting {
            Setting::Literal(text) => Ok(text.clone()),
            Setting::Env(name) => {
                self.check_variable(name).map_err(|error| error.within(what))?;
                std::env::var(name).map(without_line_end).map_err(|_| {
                    let process = this_process();
                    let message = format!("{what}: environment variable {name} is not set in {process}");
                    EngineError::not_found(ErrorCode::Secret, message)
                })
            }
            Setting::Cluster(name) => {
                let message =
                    format!("{what}: '{name}' of the cluster stands for a whole connection, and not for one value");
                Err(EngineError::not_found(ErrorCode::Secret, message))
            }
            Setting::File(path) => {
                let text = self.read_secret_file(path, what)?;
                // Such a value is sent to a server that the job names.
                if !self.is_free() && folders::has_private_key(&text) {
                    let message = format!(
                        "{what}: '{path}' has a private key, which a job may use only as the sslkey of a database"
                    );
                    return Err(Purpose::Secret.denied(message));
                }
                Ok(text)
            }
        }
    }

    /// As [`Self::resolve`], for a file whose content stays in this process, and so may have a private key.
    pub(crate) fn read_secret_file(&self, path: &str, what: &str) -> Result<String> {
        self.check(Purpose::Secret, Path::new(path)).map_err(|error| error.within(what))?;
        std::fs::read_to_string(path).map(|text| text.trim().to_owned()).map_err(|error| {
            let process = this_process();
            EngineError::not_found(
                ErrorCode::Secret,
                format!("{what}: secret file {path} cannot be read by {process}: {error}"),
            )
        })
    }

    /// Whether jobs may use what is at a path, be it there or not. Blocks on the file system.
    ///
    /// # Errors
    /// `denied` when they may not.
    pub fn check(&self, purpose: Purpose, path: &Path) -> Result<()> {
        let Some(guard) = &self.0 else { return Ok(()) };
        let (real, there) = followed(path);
        let is_of_daemon = there.ancestors().any(is_of_daemon) || has_credentials(&there, purpose);
        let place = Place { named: path, real, is_of_daemon };
        guard.place(purpose, &place).map_err(|refusal| {
            let path = path.display();
            let option = purpose.option();
            purpose.denied(match refusal {
                Refusal::Closed => format!(
                    "'{path}' leads into a folder of the cluster's own programs, to a token, a file of users or a key, or into \
                     /proc, which no job may use, whatever {option} of the worker names; put what the job needs into another folder"
                ),
                Refusal::NotNamed => format!(
                    "'{path}' is in no folder that {option} of {} names; add its folder there and restart the program, \
                     or use one that is named",
                    this_process()
                ),
            })
        })
    }

    /// Whether jobs may read from a web server at this address.
    ///
    /// # Errors
    /// `denied` when they may not.
    pub(crate) fn check_address(&self, address: IpAddr) -> Result<()> {
        let checked = match &self.0 {
            Some(guard) => guard.address(address),
            // A user may read from the own host, and has nothing to ask a cloud for either.
            None if Reach::of(address) == Reach::Closed => Err(Refusal::Closed),
            None => Ok(()),
        };
        checked.map_err(|refusal| {
            let message = match refusal {
                Refusal::Closed => format!(
                    "{address} is an address where a cloud or a network answers its own hosts, which no job may read; name \
                     the server that has the data"
                ),
                Refusal::NotNamed => format!(
                    "{address} is {} itself, and its option --allow-local does not name localhost; add localhost there and \
                     restart the worker, or read from another host",
                    this_process()
                ),
            };
            EngineError::new(ErrorClass::Denied, "address-denied", message)
        })
    }

    /// Whether every place may be used, so that none has to be looked at.
    pub(super) const fn is_free(&self) -> bool {
        self.0.is_none()
    }

    fn check_variable(&self, name: &str) -> Result<()> {
        let Some(guard) = &self.0 else { return Ok(()) };
        let option = Purpose::Secret.option();
        guard.variable(name).map_err(|refusal| {
            Purpose::Secret.denied(match refusal {
                Refusal::Closed => format!(
                    "environment variable {name} belongs to the cluster's own programs, and no job may use it, \
                     whatever {option} of the worker names; give the value a name that does not begin with LAKE_"
                ),
                Refusal::NotNamed => format!(
                    "environment variable {name} is not named by {option} of {}; add it there and restart the worker, \
                     or use one that is named",
                    this_process()
                ),
            })
        })
    }
}

impl Purpose {
    /// The worker's option that says what may be used.
    const fn option(self) -> &'static str {
        match self {
            Self::Data => "--allow-local",
            Self::Secret => "--allow-secret",
        }
    }

    fn denied(self, message: String) -> EngineError {
        match self {
            Self::Data => EngineError::new(ErrorClass::Denied, "local-denied", message),
            Self::Secret => EngineError::new(ErrorClass::Denied, ErrorCode::SecretDenied, message),
        }
    }
}

/// Where a path leads, absolute and without links and `..`; and the part of that which is there. What is missing below
/// it stays as it is written.
pub(crate) fn followed(path: &Path) -> (PathBuf, PathBuf) {
    if let Ok(real) = path.canonicalize() {
        return (real.clone(), real);
    }
    let mut there = PathBuf::new();
    let mut parts = path.components();
    while let Some(part) = parts.next() {
        let next = there.join(part);
        match next.canonicalize() {
            Ok(found) => there = found,
            Err(_) => return (next.join(parts.as_path()), there),
        }
    }
    (there.clone(), there)
}

/// Whether a folder is the data directory of a master or the work directory of workers. Their paths are settings of
/// other processes, so they are known by what is in them.
fn is_of_daemon(folder: &Path) -> bool {
    [REPLICATED_LOG, WORKERS_START].iter().any(|file| folder.join(file).is_file())
}

/// Whether a file has a token of the cluster, the users of a gateway or a private key: those lie where operators have put them.
/// A key may be a secret of the job, for TLS to a database.
fn has_credentials(file: &Path, purpose: Purpose) -> bool {
    let Some(size) = file.metadata().ok().filter(std::fs::Metadata::is_file).map(|found| found.len()) else {
        return false;
    };
    // Scans ask for each range of a data file.
    if size > MAX_TOKEN_FILE_BYTES && file.extension().is_some_and(|extension| extension == "parquet") {
        return false;
    }
    let mut head = Vec::new();
    if File::open(file).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head)).is_err() {
        return false;
    }
    let text = String::from_utf8_lossy(&head);
    (size <= MAX_TOKEN_FILE_BYTES && folders::has_token(&head))
        || folders::has_users(&text)
        || (purpose == Purpose::Data && folders::has_private_key(&text))
}

/// A variable without the line end that `echo` and files with CR LF leave in secrets.
fn without_line_end(mut value: String) -> String {
    value.truncate(value.trim_end_matches(['\r', '\n']).len());
    value
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_variable_has_no_line_end() {
        for (value, expected) in [("secret\n", "secret"), ("secret \r\n", "secret "), ("a\nb", "a\nb"), ("\n", "")] {
            assert_eq!(without_line_end(value.to_owned()), expected);
        }
    }

    /// `data` with `a.csv`, `database`, the folders `master` and `work` of daemons, and links between them.
    fn host() -> tempfile::TempDir {
        let host = tempfile::tempdir().unwrap();
        let at = |name: &str| host.path().join(name);
        for file in ["data/a.csv", "database/a.csv", "master/raft.redb", "master/security/key", "work/workers/start"] {
            fs::create_dir_all(at(file).parent().unwrap()).unwrap();
            fs::write(at(file), "x").unwrap();
        }
        symlink(at("master"), at("data/master")).unwrap();
        symlink("../master/security/key", at("data/key")).unwrap();
        symlink(at("data"), at("link")).unwrap();
        host
    }

    #[test]
    fn folders_of_daemons_are_closed_however_their_paths_are_written() {
        let host = host();
        let access = Access::guarded(&Guard::default());
        for (path, is_free) in [
            ("data/a.csv", true),
            ("data", true),
            ("data/new/table", true),
            ("", true),
            ("master", false),
            ("master/security/key", false),
            ("master/new/table", false),
            ("data/master/security/key", false),
            ("data/master/new", false),
            ("data/key", false),
            ("link/key", false),
            ("data/../work/app-1/stdout", false),
            ("data//.././work/x", false),
            ("work2/x", true),
        ] {
            let path = host.path().join(path);
            for purpose in [Purpose::Data, Purpose::Secret] {
                let checked = access.check(purpose, &path);
                assert_eq!(checked.is_ok(), is_free, "{}: {checked:?}", path.display());
                assert!(Access::default().check(purpose, &path).is_ok());
            }
        }
    }

    #[test]
    fn a_file_with_a_token_is_closed_wherever_it_is() {
        let host = host();
        let access = Access::guarded(&Guard::default());
        let file = host.path().join("data/worker.token");
        fs::write(&file, "lake1.worker.AAAA.1.BBBB\n").unwrap();
        symlink(&file, host.path().join("data/b.csv")).unwrap();
        for name in ["data/worker.token", "data/b.csv"] {
            assert!(access.check(Purpose::Data, &host.path().join(name)).is_err(), "{name}");
        }
        assert!(access.check(Purpose::Data, &host.path().join("data")).is_ok());
    }

    #[test]
    fn only_named_folders_are_free_also_when_links_lead_there() {
        let host = host();
        let at = |name: &str| host.path().join(name);
        let guard = Guard::new(&at("link").display().to_string(), "").unwrap();
        let access = Access::guarded(&guard);
        for (path, is_free) in [
            ("data/a.csv", true),
            ("link/a.csv", true),
            ("link/new/table", true),
            ("database/a.csv", false),
            ("data/key", false),
        ] {
            assert_eq!(access.check(Purpose::Data, &at(path)).is_ok(), is_free, "{path}");
            assert!(access.check(Purpose::Secret, &at(path)).is_err(), "{path}");
        }
        let refused = access.check(Purpose::Data, &at("database/a.csv")).unwrap_err();
        assert_eq!((refused.class(), refused.code()), (ErrorClass::Denied, "local-denied"));
        for text in ["database/a.csv", "--allow-local", " on host '"] {
            assert!(refused.to_string().contains(text), "{refused}");
        }
    }

    #[test]
    fn settings_of_jobs_are_resolved_as_far_as_jobs_may() {
        let host = host();
        let file = |name: &str| Setting::File(host.path().join(name).display().to_string());
        let access = Access::guarded(&Guard::new("*", &host.path().join("data").display().to_string()).unwrap());
        assert_eq!(access.resolve(&file("data/a.csv"), "connection 'crm'"), Ok("x".to_owned()));
        assert_eq!(access.resolve(&Setting::Literal("y".to_owned()), ""), Ok("y".to_owned()));
        for (setting, named) in [
            (file("data/key"), "data/key"),
            (file("database/a.csv"), "database/a.csv"),
            (Setting::Env("LAKE_TOKEN".to_owned()), "LAKE_TOKEN"),
            (Setting::Env("PATH".to_owned()), "PATH"),
        ] {
            let refused = access.resolve(&setting, "connection 'crm'").unwrap_err();
            assert_eq!((refused.class(), refused.code()), (ErrorClass::Denied, "secret-denied"));
            for text in ["connection 'crm': ", named, "--allow-secret"] {
                assert!(refused.to_string().contains(text), "{refused}");
            }
        }
        assert!(Access::default().resolve(&Setting::Env("PATH".to_owned()), "").is_ok());
    }
}
