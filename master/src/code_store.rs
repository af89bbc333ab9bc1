//! The files of the programs that jobs name, by their digests, in the data directory of each master. Edge.
//!
//! They may have keys, so the replicated log has only their digests. A majority has them before a submission or a schedule is
//! proposed, and every master fetches what it lacks.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use lake_engine_base::EngineError;
use lake_master_core::State;
use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::v1::program_files_client::ProgramFilesClient;
use lake_proto::{ErrorClass, Fault, quantity, v1};
use prost::Message as _;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use crate::master::Master;

/// Of all programs together.
const MAX_BYTES: u64 = 4 << 30;
/// Files are stored before their submission is in the log, which it may never reach.
const MAX_UNCLAIMED_AGE: Duration = Duration::from_secs(3_600);
const PEER_TIMEOUT: Duration = Duration::from_secs(20);
const SYNC_INTERVAL: Duration = Duration::from_secs(15);

/// A folder that only this user can read.
#[derive(Clone)]
pub(crate) struct CodeStore(PathBuf);

impl CodeStore {
    pub(crate) fn new(data_dir: &Path) -> Self {
        Self(data_dir.join("programs"))
    }

    /// Puts a program on this disk. A repeat keeps it from being removed as unclaimed.
    ///
    /// # Errors
    /// As [`v1::Program::check`]; `resource` when there is no room.
    pub(crate) async fn write(&self, program: v1::Program) -> Result<(), Fault> {
        program.check()?;
        let is_stored = self.on_disk(move |folder| write(folder, &program)).await?;
        let message = || {
            let limit = quantity::bytes(MAX_BYTES);
            format!(
                "the programs of schedules and recent runs have more than {limit}: remove schedules, or clear ended runs"
            )
        };
        if is_stored { Ok(()) } else { Err(Fault::new(ErrorClass::Resource, "program-files", message())) }
    }

    /// `None` when this disk does not have it whole.
    pub(crate) async fn read(&self, digest: &str) -> Result<Option<v1::Program>, Fault> {
        let digest = digest.to_owned();
        self.on_disk(move |folder| {
            let path = folder.join(&digest);
            if !digest.bytes().all(|digit| digit.is_ascii_hexdigit()) || !path.is_file() {
                return Ok(None);
            }
            let program = v1::Program::decode(fs::read(path)?.as_slice()).ok();
            Ok(program.filter(|program| program.digest() == digest))
        })
        .await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Fault> {
        let folder = self.0.clone();
        let done = tokio::task::spawn_blocking(move || work(&folder)).await;
        done.map_err(|error| Fault::internal(error.to_string()))?.map_err(|error| EngineError::from(error).into())
    }
}

/// Stores a program here and on a majority of the masters.
///
/// # Errors
/// As [`CodeStore::write`]; `unavailable` when too few masters take it.
pub(crate) async fn replicate(master: &Master, program: v1::Program) -> Result<(), Fault> {
    master.code.write(program.clone()).await?;
    let addresses = peers(master);
    let put = async |address: &String| -> Result<(), Fault> {
        connect(master, address).await?.put(program.clone()).await?;
        Ok(())
    };
    let mut puts: FuturesUnordered<_> =
        addresses.iter().map(|address| Box::pin(timeout(PEER_TIMEOUT, put(address)))).collect();
    let (mut missing, mut reason) = (addresses.len().div_ceil(2), "no answer".to_owned());
    while missing > 0 {
        match puts.next().await {
            Some(Ok(Ok(()))) => missing -= 1,
            Some(Ok(Err(fault))) => reason = fault.message,
            Some(Err(_)) => {}
            None => {
                let message = format!("no majority of the masters has stored the files of the program: {reason}");
                return Err(Fault::new(ErrorClass::Unavailable, "no-quorum", message));
            }
        }
    }
    Ok(())
}

/// A program from this disk, or from that of another master.
///
/// # Errors
/// `not-found` (code `program-lost`) when no master has it; `unavailable` when one that may have it does not answer.
pub(crate) async fn fetch(master: &Master, digest: &str) -> Result<v1::Program, Fault> {
    if let Some(program) = master.code.read(digest).await? {
        return Ok(program);
    }
    let mut class = ErrorClass::NotFound;
    for address in peers(master) {
        let get = async {
            let request = v1::ProgramDigest { digest: digest.to_owned() };
            Ok::<_, Fault>(connect(master, &address).await?.get(request).await?.into_inner())
        };
        match timeout(PEER_TIMEOUT, Box::pin(get)).await {
            Ok(Ok(program)) if program.digest() == digest => {
                master.code.write(program.clone()).await?;
                return Ok(program);
            }
            Ok(Err(Fault { class: ErrorClass::NotFound, .. })) => {}
            _ => class = ErrorClass::Unavailable,
        }
    }
    Err(lost(class))
}

/// The error for files that are not there.
pub(crate) fn lost(class: ErrorClass) -> Fault {
    Fault::new(class, "program-lost", "no master that answers has the files of the program: submit the job again")
}

/// Fetches what schedules and open runs need, and removes what nothing names. Runs until the master stops.
pub(crate) async fn synchronize(master: Arc<Master>) {
    let rounds = async {
        loop {
            if let Err(fault) = Box::pin(synchronize_once(&master)).await {
                tracing::debug!(error.code = fault.code, "the files of programs are not up to date: {fault}");
            }
            sleep(SYNC_INTERVAL).await;
        }
    };
    master.stop.run_until_cancelled(rounds).await;
}

async fn synchronize_once(master: &Master) -> Result<(), Fault> {
    let stored = master.code.on_disk(|folder| Ok(list(folder))).await?;
    let (needed, named) = master.raft.read(digests);
    for digest in needed.iter().filter(|digest| stored.iter().all(|(name, _)| name != *digest)) {
        if let Err(fault) = Box::pin(fetch(master, digest)).await {
            tracing::debug!(digest, "the files of a program are missing: {fault}");
        }
    }
    if stored.iter().all(|(name, _)| named.contains(name)) {
        return Ok(());
    }
    // A master that has just started may not know all schedules.
    master.raft.catch_up().await?;
    let (_, named) = master.raft.read(digests);
    master
        .code
        .on_disk(move |folder| {
            let is_old = |file: &fs::Metadata| {
                file.modified().is_ok_and(|at| at.elapsed().is_ok_and(|age| age > MAX_UNCLAIMED_AGE))
            };
            let unclaimed = list(folder).into_iter().filter(|(name, file)| !named.contains(name) && is_old(file));
            unclaimed.map(|(name, _)| folder.join(name)).try_for_each(fs::remove_file)
        })
        .await
}

/// Those of schedules and open runs; and these with those of the ended runs, which can be run again.
fn digests(state: &State) -> (BTreeSet<String>, BTreeSet<String>) {
    let scheduled = state.schedules().map(|schedule| &schedule.plan.job.options);
    let open = state.running().chain(state.waiting()).map(|run| &run.options);
    let needed: BTreeSet<String> =
        scheduled.chain(open).filter_map(|options| options.code.clone()).filter(|digest| !digest.is_empty()).collect();
    let ended = state.latest_ended().filter_map(|run| run.options.code.clone());
    let named = ended.chain(needed.iter().cloned()).collect();
    (needed, named)
}

fn peers(master: &Master) -> Vec<String> {
    master.raft.members().iter().filter(|member| member.id != master.id).map(|member| member.address.clone()).collect()
}

async fn connect(master: &Master, address: &str) -> Result<ProgramFilesClient<Channel>, Fault> {
    let client = ProgramFilesClient::new(master.security.keys.to_masters.connect(address).await?);
    Ok(client.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES))
}

fn list(folder: &Path) -> Vec<(String, fs::Metadata)> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().into_string().ok()?, entry.metadata().ok()?))).collect()
}

/// Returns whether there was room.
fn write(folder: &Path, program: &v1::Program) -> io::Result<bool> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let (path, bytes) = (folder.join(program.digest()), program.encode_to_vec());
    if fs::read(&path).is_ok_and(|found| found == bytes) {
        return File::options().write(true).open(&path)?.set_modified(SystemTime::now()).map(|()| true);
    }
    if list(folder).iter().map(|(_, file)| file.len()).sum::<u64>() + program.size_bytes() > MAX_BYTES {
        return Ok(false);
    }
    // What a crash leaves of it is removed as unclaimed.
    let unfinished = folder.join(uuid::Uuid::new_v4().to_string());
    let mut file = File::create_new(&unfinished)?;
    file.write_all(&bytes)?;
    file.sync_all()?;
    fs::rename(unfinished, path)?;
    File::open(folder)?.sync_all().map(|()| true)
}
