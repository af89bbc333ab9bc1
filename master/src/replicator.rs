//! The task that gives the other masters the files of this one's history, so that pages are the same under each leader. Edge.
//!
//! Every master does so, leading or not. One that is away, or of a release that takes no files, is tried again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use lake_proto::v1::history_files_client::HistoryFilesClient;
use lake_proto::v1::{HistoryFile, HistoryFileList};
use lake_proto::{ErrorClass, Fault};
use tokio::time::{sleep, timeout};

use crate::master::Master;

const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Files that come within it share a round.
const ROUND_PAUSE: Duration = Duration::from_millis(200);
/// A master whose disk hangs keeps new files from the others no longer. The next round goes on from there.
const MAX_ROUND_TIME: Duration = Duration::from_secs(30);
const MAX_OFFERED_FILES: usize = 500;

/// Runs until the master stops.
pub(crate) async fn replicate(master: Arc<Master>) {
    master.stop.run_until_cancelled(rounds(&master)).await;
}

async fn rounds(master: &Master) {
    // By number and address of each other master, the files that it has or does not want.
    let mut settled: BTreeMap<(u64, String), BTreeSet<String>> = BTreeMap::new();
    let mut is_complete = true;
    loop {
        tokio::select! {
            () = master.history.has_grown() => {}
            () = sleep(RETRY_PAUSE), if !is_complete => {}
        }
        let members = master.raft.members();
        settled.retain(|(id, address), _| members.get(*id).is_some_and(|member| member.address == *address));
        for member in members.iter().filter(|member| member.id != master.id) {
            settled.entry((member.id, member.address.clone())).or_default();
        }
        let files = if settled.is_empty() { Vec::new() } else { master.history.files() };
        let names: BTreeSet<&str> = files.iter().map(|file| file.name.as_str()).collect();
        let mut sends = Vec::new();
        for ((_, address), known) in &mut settled {
            known.retain(|name| names.contains(name.as_str()));
            sends.push(timeout(MAX_ROUND_TIME, send(master, address, &files, known)));
        }
        // A master that has just started may not know its group yet.
        is_complete = !members.is_empty();
        for sent in join_all(sends).await {
            is_complete &= matches!(sent, Ok(Ok(())));
            if let Ok(Err(fault)) = sent {
                tracing::debug!(error.code = fault.code, "history files were not replicated: {fault}");
            }
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// A file that cannot be read does not hold back those behind it.
async fn send(
    master: &Master,
    address: &str,
    files: &[HistoryFile],
    settled: &mut BTreeSet<String>,
) -> Result<(), Fault> {
    let unsettled: Vec<HistoryFile> = files.iter().filter(|file| !settled.contains(&file.name)).cloned().collect();
    if unsettled.is_empty() {
        return Ok(());
    }
    let mut peer = HistoryFilesClient::new(master.security.keys.to_masters.connect(address).await?);
    let mut outcome = Ok(());
    for offered in unsettled.chunks(MAX_OFFERED_FILES) {
        let wanted = peer.offer(HistoryFileList { files: offered.to_vec() }).await?.into_inner().files;
        for file in offered {
            if wanted.contains(file) {
                match master.history.read_file(&file.name).await {
                    Ok(content) => _ = peer.put(HistoryFile { content: content.into(), ..file.clone() }).await?,
                    Err(fault) if fault.class == ErrorClass::NotFound => {}
                    Err(fault) => {
                        outcome = Err(fault);
                        continue;
                    }
                }
            }
            settled.insert(file.name.clone());
        }
    }
    outcome
}
