//! Another authority in the place of the present one: what one master does for it. Edge; when the former one ends is in
//! `rotation.rs`.

use lake_master_core::Command;
use lake_master_core::security::Authority as KeptAuthority;
use lake_proto::host::now_s;
use lake_proto::{ErrorClass, Fault};
use lake_security::stored::Stored;

use super::Security;

impl Security {
    /// Makes the next authority, unless one takes the place of another already. The masters agree on it and take it up.
    ///
    /// # Errors
    /// `denied` for a cluster without certificates, `unavailable` when this master does not lead.
    pub(crate) async fn rotate(&self) -> Result<(), Fault> {
        self.follow()?;
        let (Some(present), Some(known)) = (self.keys.authority(), self.stored()) else {
            let message =
                "this cluster has no certificates yet; 'lake submit token create' on the host of the master makes them";
            return Err(Fault::new(ErrorClass::Denied, "no-certificate", message));
        };
        let next = Stored::of(&present.successor(now_s())?, &self.keys.files.cluster_key()?)?;
        let Stored { cluster, certificate, sealed_key, former } = next;
        let bridge = former.map(|former| former.bridge).unwrap_or_default();
        let authority = KeptAuthority { cluster, certificate, sealed_key };
        let command = Command::ReplaceAuthority { authority, bridge, replaces: known.certificate };
        self.raft.propose(command).await?;
        self.follow()
    }

    /// Takes up the authorities that the masters have agreed on, when they have changed.
    ///
    /// # Errors
    /// `denied` when the cluster key does not open the authority, `resource` when a file cannot be written.
    pub(crate) fn follow(&self) -> Result<(), Fault> {
        // The agreed ones are read under the lock, or an older state could come after a newer one.
        let _alone = self.taking_up.lock();
        if self.agreed_generation() <= self.keys.generation() {
            return Ok(());
        }
        let Some(stored) = self.stored() else { return Ok(()) };
        let authority = self.keys.take_up(&stored)?;
        self.keys.files.change_pins(authority.pin())
    }

    /// Of the authorities that this master has taken up.
    pub(crate) fn generation(&self) -> u64 {
        self.keys.generation()
    }

    /// Of the authorities in the replicated log, as far as this master has it; 0 for the first one.
    pub(crate) fn agreed_generation(&self) -> u64 {
        self.raft.read(|state| state.security().former().map_or(0, |former| former.generation))
    }
}
