//! Logins with the token of a single sign-on, or with one of the cluster. Edge: asks the provider, or the masters.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_engine_warehouse::{Caller, Groups, Masters, User};
use lake_oidc::Subject;
use lake_proto::v1::security_client::SecurityClient;
use lake_proto::v1::{IdentifyRequest, IdentifyResponse};
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_security::token::Token;
use parking_lot::Mutex;
use tonic::transport::Channel;

use super::{Basis, Proof, Users};
use crate::apart::apart;
use crate::problem::Problem;
use crate::users::Account;

/// A token that was revoked counts for so long.
const VALID_FOR: Duration = Duration::from_secs(5);

/// It is never printed.
#[derive(Debug, Clone)]
pub struct ClusterToken(Token);

impl PartialEq for ClusterToken {
    fn eq(&self, other: &Self) -> bool {
        self.0.digest() == other.0.digest()
    }
}

impl Eq for ClusterToken {}

pub(super) struct ClusterTokens {
    masters: Masters,
    /// By the ids and digests of tokens that were right, and by tickets without an id.
    identified: Mutex<BTreeMap<(String, String), (Instant, IdentifyResponse)>>,
}

impl Users {
    /// The same with the holders of these masters' tokens, once the cluster has joined the warehouse.
    #[must_use]
    pub fn with_cluster(self, masters: Option<Masters>) -> Self {
        Self {
            cluster: masters.map(|masters| Arc::new(ClusterTokens { masters, identified: Mutex::default() })),
            ..self
        }
    }

    /// Whether a name that is not in the file can be proved.
    pub async fn takes_tokens(&self) -> bool {
        self.provider.is_some() || self.is_joined().await
    }

    /// Gives one who has signed on the roles that the provider has named.
    ///
    /// # Errors
    /// When these cannot be stored: the user would keep those that were taken away. `denied` (code `login`) for an account
    /// without a configured role while no grant protects the tables: an issuer also signs for guests and strangers.
    pub async fn admit(&self, subject: Subject) -> Result<Proof, Fault> {
        let is_administrator =
            self.provider.as_ref().is_some_and(|provider| subject.has_any(&provider.settings().admin_roles));
        let has_role = self
            .provider
            .iter()
            .map(|provider| provider.settings())
            .any(|settings| subject.has_any(&settings.submit_roles) || subject.has_any(&settings.view_roles));
        let warehouse = self.warehouse.clone();
        if !is_administrator && !has_role && apart(move || async move { warehouse.is_open().await }).await? {
            return Err(refused(format!(
                "{} has none of the roles in admin_roles, submit_roles and view_roles, which alone sign on while all tables are open \
                 to every user, and {}: ask an administrator for a role or a GRANT",
                subject.name,
                subject.describe_roles()
            )));
        }
        let Subject { name, roles, issued_at_s, expires_at_s } = subject;
        let (warehouse, member) = (self.warehouse.clone(), name.clone());
        apart(move || async move { warehouse.set_groups(member, Groups { roles, issued_at_s }).await }).await?;
        Ok(proof(name, is_administrator, Basis::SignOn(expires_at_s)))
    }

    /// Nobody guesses a token, so a wrong one delays no other login. `name` is empty with a bearer token.
    pub(super) async fn prove_token(&self, name: &str, token: &str, address: Option<IpAddr>) -> Result<Proof, Problem> {
        let proof = self.holder(token).await.and_then(|proof| match name.is_empty() || name == proof.name {
            true => Ok(proof),
            false => Err(refused(format!("the token is that of {0}: log in as {0}", proof.name))),
        });
        proof.map_err(|fault| {
            self.record_refusal(name, address, &fault);
            Problem::fatal("28000", fault.message)
        })
    }

    /// The visitor of the masters' pages for whom a master has made this ticket.
    ///
    /// # Errors
    /// `denied` (code `login`) for a ticket that does not count, or a cluster that has not joined the warehouse; `unavailable`.
    pub async fn ticket_holder(&self, ticket: &str, address: Option<IpAddr>) -> Result<Caller, Fault> {
        if !self.is_joined().await {
            return Err(no_cluster());
        }
        let request = IdentifyRequest { ticket: ticket.to_owned(), ..IdentifyRequest::default() };
        let holder = self.identify_cached((String::new(), ticket.to_owned()), request).await;
        let IdentifyResponse { name, is_administrator } =
            holder.inspect_err(|fault| self.record_refusal("", address, fault))?;
        Ok(Caller::new(user(&name, is_administrator), &name, address, self.protocol))
    }

    pub(super) async fn identify(&self, ClusterToken(token): &ClusterToken) -> Result<IdentifyResponse, Fault> {
        let request = IdentifyRequest { token: token.reveal(), ..IdentifyRequest::default() };
        self.identify_cached((token.id().to_owned(), token.digest()), request).await
    }

    async fn identify_cached(
        &self,
        key: (String, String),
        request: IdentifyRequest,
    ) -> Result<IdentifyResponse, Fault> {
        let cluster = self.cluster.as_ref().ok_or_else(no_cluster)?;
        let known = cluster.identified.lock().get(&key).cloned();
        if let Some((_, holder)) = known.filter(|(since, _)| since.elapsed() < VALID_FOR) {
            return Ok(holder);
        }
        let ask = |channel: Channel| {
            let request = request.clone();
            async move { SecurityClient::new(channel).identify(request).await }
        };
        let (asked, holder) = (Instant::now(), cluster.masters.call(ask).await?);
        let mut identified = cluster.identified.lock();
        identified.retain(|_, (since, _)| since.elapsed() < VALID_FOR);
        identified.insert(key, (asked, holder.clone()));
        Ok(holder)
    }

    async fn holder(&self, token: &str) -> Result<Proof, Fault> {
        match (token.parse().map(ClusterToken), &self.provider) {
            (Ok(token), _) if self.is_joined().await => {
                let IdentifyResponse { name, is_administrator } = self.identify(&token).await?;
                Ok(proof(name, is_administrator, Basis::ClusterToken(token)))
            }
            (Ok(_), _) => Err(no_cluster()),
            (Err(_), Some(provider)) => self.admit(provider.verify(token).await?).await,
            (Err(_), None) => Err(refused("this gateway has no single sign-on: give a password".to_owned())),
        }
    }

    async fn is_joined(&self) -> bool {
        let warehouse = self.warehouse.clone();
        self.cluster.is_some()
            && apart(move || async move { warehouse.catalog().await })
                .await
                .is_ok_and(|found| found.grants.binds_jobs())
    }
}

fn proof(name: String, is_administrator: bool, basis: Basis) -> Proof {
    Proof { account: Account { user: user(&name, is_administrator), salt: Vec::new() }, name, basis }
}

fn user(name: &str, is_administrator: bool) -> User {
    if is_administrator { User::Administrator } else { User::Named(name.to_owned()) }
}

fn no_cluster() -> Fault {
    refused(
        "tokens of a cluster count only at a gateway with --master, after 'lake submit token join-grants'".to_owned(),
    )
}

fn refused(message: String) -> Fault {
    Fault::new(ErrorClass::Denied, ErrorCode::Login, message)
}
