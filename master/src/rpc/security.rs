//! Certificates of processes, and tokens. Edge.

use std::time::Duration;

use lake_proto::host::is_same_host;
use lake_proto::places::{Right, normal};
use lake_proto::v1::security_server::Security;
use lake_proto::{ErrorClass, ErrorCode, Fault, v1};
use lake_security::access::Caller;
use lake_security::listener::{Link, Peer};
use lake_security::token::Role;
use tonic::{Extensions, Request, Response, Status};

use super::Service;
use crate::rotation;
use crate::security::{Admitted, Shown};

/// Names are in every list.
const MAX_NAME_BYTES: usize = 200;

impl Service {
    fn certify(&self, request: Request<v1::KeyRequest>) -> Result<Response<v1::Certified>, Fault> {
        self.master.raft.check_leader()?;
        let (_, extensions, request) = request.into_parts();
        Ok(Response::new(self.master.security.certify(&extensions, request)?))
    }
}

#[lake_macros::async_impl]
impl Security for Service {
    async fn enroll(&self, request: Request<v1::KeyRequest>) -> Result<Response<v1::Certified>, Status> {
        Ok(self.certify(request)?)
    }

    async fn enroll_master(
        &self,
        request: Request<v1::EnrollMasterRequest>,
    ) -> Result<Response<v1::MasterSecrets>, Status> {
        self.master.raft.check_leader()?;
        let secrets = self.master.security.enroll_master(request.extensions()).await?;
        tracing::info!("a master got the keys of the cluster, to join the group");
        Ok(Response::new(secrets))
    }

    async fn renew(&self, request: Request<v1::KeyRequest>) -> Result<Response<v1::Certified>, Status> {
        Ok(self.certify(request)?)
    }

    async fn create_token(
        &self,
        request: Request<v1::CreateTokenRequest>,
    ) -> Result<Response<v1::CreateTokenResponse>, Status> {
        self.master.raft.check_leader()?;
        let (_, extensions, request) = request.into_parts();
        check_private(&extensions)?;
        if request.name.len() > MAX_NAME_BYTES {
            let message = format!("the name of the token has more than {MAX_NAME_BYTES} bytes");
            return Err(Fault::new(ErrorClass::InvalidJob, "request", message).into());
        }
        let lifetime = (request.lifetime_ms > 0).then(|| Duration::from_millis(request.lifetime_ms));
        let token = match request.is_login {
            true => self.master.security.create_login(request.role.parse()?, request.name).await?,
            false => self.master.security.create_token(&request.role, request.name, lifetime).await?,
        };
        Admitted::is_about(&extensions, &format!("token {}", token.id()));
        Ok(Response::new(v1::CreateTokenResponse { token: token.reveal() }))
    }

    async fn list_tokens(&self, _: Request<v1::ListTokensRequest>) -> Result<Response<v1::TokenList>, Status> {
        self.master.raft.check_leader()?;
        self.master.raft.catch_up().await?;
        let tokens = self.master.raft.read(|state| {
            let replaced_at_ms = state.security().former().map_or(0, |former| former.replaced_at_ms);
            let info = |token: &lake_master_core::security::Token| v1::TokenInfo {
                id: token.id.clone(),
                role: token.role.clone(),
                name: token.name.clone(),
                created_at_ms: token.created_at_ms,
                expires_at_ms: token.expires_at_ms.unwrap_or_default(),
                has_former_pin: token.created_at_ms < replaced_at_ms,
            };
            state.security().tokens().map(info).collect()
        });
        let grants = self.master.raft.read(|state| {
            let message = |(name, place, right): (&str, &str, Right)| v1::GrantRequest {
                name: name.to_owned(),
                place: place.to_owned(),
                right: right.name().to_owned(),
            };
            state.security().grants().map(message).collect()
        });
        let (is_rotating, outdated) = (rotation::is_rotating(&self.master), rotation::outdated(&self.master).await);
        let warehouse = self.master.raft.read(|state| state.security().warehouse().unwrap_or_default().to_owned());
        Ok(Response::new(v1::TokenList { tokens, is_rotating, outdated, grants, warehouse }))
    }

    async fn revoke_token(&self, request: Request<v1::RevokeTokenRequest>) -> Result<Response<v1::Ack>, Status> {
        let (_, extensions, v1::RevokeTokenRequest { id }) = request.into_parts();
        Admitted::is_about(&extensions, &format!("token {id}"));
        self.master.raft.propose(lake_master_core::Command::RevokeToken { id }).await?;
        Ok(Response::new(v1::Ack {}))
    }

    async fn rotate_authority(&self, _: Request<v1::RotateAuthorityRequest>) -> Result<Response<v1::Ack>, Status> {
        self.master.raft.check_leader()?;
        self.master.security.rotate().await?;
        Ok(Response::new(v1::Ack {}))
    }

    async fn grant(&self, request: Request<v1::GrantRequest>) -> Result<Response<v1::Ack>, Status> {
        let (_, extensions, v1::GrantRequest { name, place, right }) = request.into_parts();
        let (place, right) = (normal(&place)?, if right.is_empty() { None } else { Some(right_named(&right)?) });
        let shown = right.map_or("nothing", Right::name);
        Admitted::is_about(&extensions, &format!("{shown} on {place} for {name}"));
        self.master.raft.propose(lake_master_core::Command::Grant { name, place, right }).await?;
        Ok(Response::new(v1::Ack {}))
    }

    async fn join_grants(
        &self,
        request: Request<v1::JoinGrantsRequest>,
    ) -> Result<Response<v1::JoinGrantsResponse>, Status> {
        self.master.raft.check_leader()?;
        let (_, extensions, v1::JoinGrantsRequest { warehouse, apply }) = request.into_parts();
        let warehouse = (!warehouse.is_empty()).then(|| normal(&warehouse)).transpose()?;
        let verb = if apply { "grants" } else { "preview" };
        Admitted::is_about(&extensions, &format!("{verb} of {}", warehouse.as_deref().unwrap_or("no warehouse")));
        let mut changes = Vec::new();
        if let Some(root) = &warehouse {
            if !self.master.security.is_required {
                let message =
                    "runs have no owners while calls need no token: start the masters with --security required";
                return Err(Fault::new(ErrorClass::InvalidJob, "request", message).into());
            }
            changes = Box::pin(self.master.preview_join(root)).await?;
        }
        let former = self.master.raft.read(|state| state.security().warehouse().map(str::to_owned));
        let former = former.filter(|former| Some(former) != warehouse.as_ref());
        changes.extend(former.iter().map(|former| format!("{former}: its grants stop counting for runs")));
        if apply {
            if let Some(root) = &warehouse {
                Box::pin(self.master.bind_jobs(root, true)).await?;
            }
            self.master.raft.propose(lake_master_core::Command::JoinGrants { warehouse }).await?;
            // A warehouse that is gone must not keep a cluster from leaving it.
            if let Some(former) = former
                && let Err(fault) = Box::pin(self.master.bind_jobs(&former, false)).await
            {
                changes.push(format!("GRANT in {former} will not warn that jobs ignore it: {fault}"));
            }
        }
        Ok(Response::new(v1::JoinGrantsResponse { changes }))
    }

    async fn transfer_job(&self, request: Request<v1::TransferJobRequest>) -> Result<Response<v1::Ack>, Status> {
        let (_, extensions, v1::TransferJobRequest { job, owner }) = request.into_parts();
        if owner.is_empty() || owner.len() > MAX_NAME_BYTES {
            let message = format!("expected the name of tokens, of 1 to {MAX_NAME_BYTES} bytes");
            return Err(Fault::new(ErrorClass::InvalidJob, "request", message).into());
        }
        Admitted::is_about(&extensions, &format!("job {job} to {owner}"));
        self.master.raft.propose(lake_master_core::Command::TransferJob { job, owner }).await?;
        Ok(Response::new(v1::Ack {}))
    }

    async fn identify(&self, request: Request<v1::IdentifyRequest>) -> Result<Response<v1::IdentifyResponse>, Status> {
        self.master.confirm().await?;
        let refused = |why: &str| {
            Fault::new(ErrorClass::Denied, ErrorCode::Login, format!("this token is no login at a gateway: {why}"))
        };
        if !self.master.has_joined() {
            return Err(refused("the cluster has joined no warehouse").into());
        }
        let v1::IdentifyRequest { token, ticket } = request.into_inner();
        let shown = if ticket.is_empty() { Shown::Token(token.parse()?) } else { Shown::Ticket(ticket) };
        let caller = self.master.security.visitor(&shown)?;
        let Caller::Token { id, role } = caller else { return Err(refused("it does not count").into()) };
        let name = self.master.raft.read(|state| state.security().owner(Some(&id)).name);
        if name.is_empty() || !role.includes(Role::View) {
            return Err(refused("expected one with a name, and the role view, submit or admin").into());
        }
        Ok(Response::new(v1::IdentifyResponse { name, is_administrator: role == Role::Admin }))
    }

    async fn generation(&self, _: Request<v1::GenerationRequest>) -> Result<Response<v1::GenerationResponse>, Status> {
        Ok(Response::new(v1::GenerationResponse { generation: self.master.security.generation() }))
    }
}

fn right_named(name: &str) -> Result<Right, Fault> {
    let message = || format!("'{name}' is no right on a place: expected read or write");
    Right::named(name).ok_or_else(|| Fault::new(ErrorClass::InvalidJob, "request", message()))
}

/// A secret leaves this host only encrypted.
pub(super) fn check_private(extensions: &Extensions) -> Result<(), Fault> {
    let is_private = extensions.get::<Peer>().is_some_and(|peer| {
        let local = peer.local.map(|local| local.ip());
        let is_here = peer.remote.is_some_and(|remote| is_same_host(remote.ip(), local));
        is_here || !matches!(peer.link, Link::Plain)
    });
    if is_private {
        return Ok(());
    }
    let message = "the token would cross the network in clear; create the first one on the host of the master";
    Err(Fault::new(ErrorClass::Denied, "plain-token", message))
}
