//! The connection to the masters, which is opened on another thread while the job is read. Edge.
//!
//! Its failure is reported only when the job is submitted: what is wrong with the job comes first, and at once.

use std::time::{Duration, Instant};

use lake_proto::Fault;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::client::Client;
use crate::command::client;
use crate::options::Options;

/// How long a person waits for a master before a note says so.
pub(super) const SILENCE: Duration = Duration::from_secs(5);
/// After a wait of this length the token of the host is looked for again.
const TOKEN_RECHECK: Duration = Duration::from_millis(200);

/// A client that is on its way to a master. It gives up when it is dropped.
pub(super) struct Connecting(JoinSet<Result<Client, Fault>>);

impl Connecting {
    /// Begins at once. No call is made.
    pub(super) fn begin(options: &Options) -> Self {
        let mut task = JoinSet::new();
        task.spawn(connected(options.clone()));
        Self(task)
    }

    /// Waits until the connection is open, and calls `tell` once when that takes longer than `silence`.
    ///
    /// # Errors
    /// Those of the masters' URL and of the token; as [`Client::connect`].
    pub(super) async fn client(mut self, silence: Duration, tell: impl FnOnce()) -> Result<Client, Fault> {
        let early = timeout(silence, self.0.join_next()).await;
        let ended = if let Ok(ended) = early {
            ended
        } else {
            tell();
            self.0.join_next().await
        };
        let ended = ended.and_then(Result::ok);
        ended.unwrap_or_else(|| Err(Fault::internal("the search for a master has ended without an answer")))
    }
}

async fn connected(options: Options) -> Result<Client, Fault> {
    let masters = client(&options)?;
    let started = Instant::now();
    masters.connect().await?;
    if started.elapsed() < TOKEN_RECHECK {
        return Ok(masters);
    }
    // A master that was started on this host meanwhile has left its token.
    let masters = client(&options)?;
    masters.connect().await?;
    Ok(masters)
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use tokio::net::TcpListener;

    use super::*;

    fn options(master: &str) -> Options {
        Options::try_parse_from(["lake-submit", "job.toml", "--master", master]).unwrap()
    }

    #[tokio::test]
    async fn a_master_is_reached_before_its_client_is_asked_for() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let _connecting = Connecting::begin(&options(&format!("lake://{}", listener.local_addr().unwrap())));
        timeout(Duration::from_secs(30), listener.accept()).await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn a_failure_is_kept_until_the_client_is_asked_for() {
        let failure =
            Connecting::begin(&options("no-url")).client(Duration::from_secs(60), || panic!("no wait")).await.err();
        assert_eq!(failure.unwrap().code, "master-url");
    }

    #[tokio::test]
    async fn a_long_wait_is_announced_and_goes_on() {
        let (tell, announced) = tokio::sync::oneshot::channel::<()>();
        let mut task = JoinSet::new();
        task.spawn(async move {
            announced.await.unwrap();
            connected(options("no-url")).await
        });
        let failure = Connecting(task).client(Duration::ZERO, move || tell.send(()).unwrap());
        let failure = timeout(Duration::from_secs(30), failure).await.unwrap().err();
        assert_eq!(failure.unwrap().code, "master-url");
    }
}
