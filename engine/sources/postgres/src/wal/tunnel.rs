//! Encryption of replication connections. The crate that speaks there gets a socket of ours, and what it says goes on over a
//! connection that is made like every other one to the database. Edge.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use datafusion::common::runtime::SpawnedTask;
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinSet;
use uuid::Uuid;

use crate::connect::{Server, Way};

/// A socket in a folder that only this user can open, and the way from there to a server. It ends with all its connections when
/// this is dropped.
pub(super) struct Tunnel {
    folder: PathBuf,
    _listening: SpawnedTask<()>,
}

impl Tunnel {
    /// # Errors
    /// When there is no place for the socket.
    pub(super) fn new(way: Way, server: Server) -> io::Result<Self> {
        // The path of a socket has 107 bytes at most.
        let (name, _) = Uuid::new_v4().as_u64_pair();
        let folder = std::env::temp_dir().join(format!("lake-{name:x}"));
        DirBuilder::new().mode(0o700).create(&folder)?;
        let listener = UnixListener::bind(folder.join(format!(".s.PGSQL.{}", server.port)));
        let listener = listener.inspect_err(|_| remove(&folder))?;
        Ok(Self { folder, _listening: SpawnedTask::spawn(listen(listener, Arc::new(way), server)) })
    }

    /// What clients take for the host of the server.
    pub(super) fn host(&self) -> String {
        self.folder.display().to_string()
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        remove(&self.folder);
    }
}

fn remove(folder: &Path) {
    if let Err(error) = std::fs::remove_dir_all(folder) {
        tracing::debug!("the folder of a socket was not removed: {error}");
    }
}

async fn listen(listener: UnixListener, way: Arc<Way>, server: Server) {
    let mut connections = JoinSet::new();
    loop {
        match listener.accept().await {
            Ok((near, _)) => connections.spawn(pass(near, way.clone(), server.clone())),
            Err(error) => {
                tracing::warn!("connections to the log of a database are not taken any more: {error}");
                break;
            }
        };
        while connections.try_join_next().is_some() {}
    }
    while connections.join_next().await.is_some() {}
}

/// Passes on what both sides say until one of them ends. The client then finds its connection closed.
async fn pass(mut near: UnixStream, way: Arc<Way>, server: Server) {
    let passed = match Box::pin(way.encrypted(&server)).await {
        Ok(mut far) => tokio::io::copy_bidirectional(&mut near, &mut far).await,
        Err(error) => Err(error),
    };
    if let Err(error) = passed {
        tracing::warn!(host = server.host, "the encrypted connection to the log of a database has ended: {error}");
    }
}
