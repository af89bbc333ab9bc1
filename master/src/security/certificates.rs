//! Certificates for other processes: workers, drivers, and masters that join. Edge.

use lake_master_core::Command;
use lake_proto::host::now_s;
use lake_proto::{DriverId, ErrorClass, ErrorCode, Fault, v1};
use lake_security::access::Caller;
use lake_security::authority::new_cluster_id;
use lake_security::bundle;
use lake_security::identity::Identity;
use tonic::Extensions;

use super::{Access, Admitted, Security};

impl Security {
    /// What a master needs before it can be added. Its token is used up with that.
    ///
    /// # Errors
    /// `denied` without a token, `not-found` for one that another master has just used.
    pub(crate) async fn enroll_master(&self, extensions: &Extensions) -> Result<v1::MasterSecrets, Fault> {
        let token = extensions.get::<Admitted>().and_then(Admitted::token_id).ok_or_else(|| {
            let message = "a master joins with a token of the role master";
            Fault::new(ErrorClass::Denied, ErrorCode::TokenMissing, message)
        })?;
        let secrets = self.keys.secrets()?;
        self.raft.propose(Command::RevokeToken { id: token.to_owned() }).await?;
        Ok(secrets)
    }

    /// A certificate for the sender: its own again, or the first one of a worker.
    ///
    /// # Errors
    /// `denied` without token and certificate, `invalid-job` for a request that is not signed.
    pub(crate) fn certify(&self, extensions: &Extensions, request: v1::KeyRequest) -> Result<v1::Certified, Fault> {
        let identity = match extensions.get::<Admitted>().map(|admitted| &admitted.caller) {
            Some(Access::Checked(Caller::Process(identity))) => identity.clone(),
            Some(Access::Checked(Caller::Token { id, .. })) => {
                let name = format!("{id}-{}", new_cluster_id()?);
                Identity::Worker(name.parse().map_err(|error| Fault::internal(format!("{error}")))?)
            }
            Some(Access::Checked(Caller::Unknown) | Access::Open) | None => {
                let message = "a certificate needs a token with the role worker";
                return Err(Fault::new(ErrorClass::Denied, ErrorCode::TokenMissing, message));
            }
        };
        self.follow()?;
        // In this order: who gets the older number with the newer authority asks once more.
        let generation = self.keys.generation();
        let authority = self.keys.authority().ok_or_else(|| Fault::internal("the cluster has no authority"))?;
        let v1::KeyRequest { public_key, signature } = request;
        let request = lake_security::key::KeyRequest { public_key: public_key.into(), signature: signature.into() };
        let certificate = authority.certify(identity, &request.verify()?, now_s())?;
        Ok(v1::Certified {
            certificate: certificate.to_vec().into(),
            authority: authority.certificate().to_vec().into(),
            bridges: authority.chain().iter().skip(1).map(|bridge| bridge.to_vec().into()).collect(),
            trusted: authority.trusted().iter().map(|trusted| trusted.to_vec().into()).collect(),
            generation,
        })
    }

    /// Certificate and key of a driver in the process of its client, which has called with a token. Empty for others.
    ///
    /// # Errors
    /// `internal` when the system gives no random bytes.
    pub(crate) fn certify_client(
        &self,
        extensions: &Extensions,
        driver: &DriverId,
        epoch: u64,
    ) -> Result<Vec<u8>, Fault> {
        let is_client = extensions.get::<Admitted>().and_then(Admitted::token_id).is_some();
        if is_client { self.certify_driver(driver, epoch) } else { Ok(Vec::new()) }
    }

    /// Certificate and key of this launch of a driver. Empty while the cluster has no authority.
    ///
    /// # Errors
    /// `internal` when the system gives no random bytes.
    pub(crate) fn certify_driver(&self, driver: &DriverId, epoch: u64) -> Result<Vec<u8>, Fault> {
        self.follow()?;
        let Some(authority) = self.keys.authority() else { return Ok(Vec::new()) };
        let identity = Identity::Driver { id: driver.clone(), epoch };
        // Where calls need certificates, no channel to a worker is in clear.
        bundle::pack(&authority, identity, now_s(), self.is_required)
    }
}
