//! The files of programs on all masters. Edge.
//!
//! They may have keys, so the replicated log has only their digests. A majority has them before a submission or a schedule is
//! proposed, and every master fetches what it lacks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use lake_master_core::State;
use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::v1::program_files_client::ProgramFilesClient;
use lake_proto::{ErrorClass, Fault, v1};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use crate::master::Master;

const PEER_TIMEOUT: Duration = Duration::from_secs(20);
const SYNC_INTERVAL: Duration = Duration::from_secs(15);

/// Stores a program here and on a majority of the masters.
///
/// # Errors
/// As [`crate::code_store::CodeStore::write`]; `unavailable` when too few masters take it.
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
    let stored = master.code.digests().await?;
    let (needed, named) = master.raft.read(digests);
    for digest in needed.iter().filter(|digest| !stored.contains(*digest)) {
        if let Err(fault) = Box::pin(fetch(master, digest)).await {
            tracing::debug!(digest, "the files of a program are missing: {fault}");
        }
    }
    if stored.is_subset(&named) {
        return Ok(());
    }
    // A master that has just started may not know all schedules.
    master.raft.catch_up().await?;
    let (_, named) = master.raft.read(digests);
    master.code.remove_unclaimed(named).await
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
