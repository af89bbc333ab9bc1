//! Tokens for those who have signed on. They count as any other, so a sign-on can be listed and revoked. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lake_master_core::Command;
use lake_proto::Fault;
use lake_proto::v1::CreateTokenRequest;
use lake_proto::v1::security_client::SecurityClient;
use lake_security::session::LENGTH;
use lake_security::token::{Role, Token};
use parking_lot::Mutex;
use tokio::time::timeout;

use super::keys::no_certificates;
use super::{KeptToken, Security, kept};

/// How long a follower waits for the token that its leader has made.
const REPLICATION_LIMIT: Duration = Duration::from_secs(5);

/// By name and roles: when the newest token of the provider was issued, and the token of the cluster.
type Logins = BTreeMap<(String, BTreeSet<String>), (u64, Token)>;

/// A service gets a new token of the provider every few minutes. Its token of the cluster stays, so it may end its own runs.
#[derive(Default)]
pub(crate) struct BearerLogins {
    pub(crate) known: Mutex<Logins>,
    /// Requests that come at once must not make a token each: a name keeps only a few.
    pub(crate) creating: tokio::sync::Mutex<()>,
}

impl Security {
    /// A token that counts as long as a session. A follower gets it from its leader.
    ///
    /// # Errors
    /// `unavailable` without a leader.
    pub(crate) async fn create_login(&self, role: Role, name: String) -> Result<Token, Fault> {
        let leader = self.raft.leader_address().filter(|_| self.raft.check_leader().is_err());
        let Some(leader) = leader else {
            let token = Token::create(role, self.keys.authority().ok_or_else(no_certificates)?.pin())?;
            self.raft
                .propose(Command::CreateToken(KeptToken { is_login: true, ..kept(&token, name, Some(LENGTH)) }))
                .await?;
            return Ok(token);
        };
        let request = CreateTokenRequest { role: role.name().to_owned(), name, lifetime_ms: 0, is_login: true };
        let created = SecurityClient::new(self.keys.to_masters.connect(&leader).await?).create_token(request).await?;
        let (token, mut status): (Token, _) = (created.into_inner().token.parse()?, self.raft.watch());
        let is_here = || self.raft.read(|state| state.security().token(token.id()).is_some());
        _ = timeout(REPLICATION_LIMIT, async { while !is_here() && status.changed().await.is_ok() {} }).await;
        Ok(token)
    }
}
