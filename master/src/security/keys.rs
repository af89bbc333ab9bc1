//! What a master signs with and shows: the authority of its cluster and its own certificate. They are on its disk, or come
//! from the group that it joins. Edge.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use lake_proto::channel::Way;
use lake_proto::host::now_s;
use lake_proto::masters::Masters;
use lake_proto::v1::security_client::SecurityClient;
use lake_proto::{ErrorClass, Fault, v1};
use lake_security::authority::Authority;
use lake_security::credentials::Credentials;
use lake_security::dial::Dialer;
use lake_security::identity::{Identity, Kind};
use lake_security::key::Key;
use lake_security::life::{Life, RENEWAL_PAUSE};
use lake_security::listener::Acceptor;
use lake_security::session::Sessions;
use lake_security::source;
use lake_security::stored::{Former, Stored, key_from_text, key_to_text};
use lake_security::token::{Role, Token};
use lake_security::trust::Trust;
use lake_settings::invalid;
use parking_lot::Mutex;
use tonic::transport::Channel;

use super::files::Files;
use crate::beginning::Beginning;
use crate::config::{Config, Protection};

/// How long a master that joins looks for the leader.
const TIME_LIMIT: Duration = Duration::from_secs(30);

/// Shared by reference.
pub(crate) struct Keys {
    id: u64,
    pub(super) files: Files,
    /// What the cluster begins with, when it was made before. It is to come into the replicated log.
    pub(super) beginning: Option<Beginning>,
    credentials: Credentials,
    trust: Trust,
    /// Whether the port speaks TLS: the masters of a group without certificates do not.
    has_tls: bool,
    authority: Mutex<Option<Arc<Authority>>>,
    /// Of the authorities that were taken up.
    generation: AtomicU64,
    sessions: Mutex<Option<Sessions>>,
    /// How this master opens channels to the others: with its certificate, when it has one.
    pub(crate) to_masters: Way,
    /// How this master opens channels to workers.
    pub(crate) to_workers: Way,
}

impl Keys {
    /// Takes up what is on the disk. A master that joins a protected group gets it from there first, with its token.
    ///
    /// # Errors
    /// `denied` for a member of a group that has no certificates and requires them, or whose token is refused;
    /// `unavailable` when no master of the group answers; `resource` when a file cannot be read or written.
    pub(crate) async fn open(config: &Config) -> Result<Self, Fault> {
        let (credentials, trust) = (Credentials::none(), Trust::in_authorities(Vec::new()));
        let is_required = config.security == Protection::Required;
        let files = Files::of(&config.data_dir);
        let mut stored = files.authority()?;
        let beginning = beginning(config, stored.as_ref())?;
        if let Some(beginning) = beginning.as_ref().filter(|_| stored.is_none()) {
            stored = Some(files.begin_with(beginning)?);
        }
        if is_required && stored.is_none() {
            files.check_founding(config)?;
        }
        if stored.is_none() && !config.is_alone() {
            stored = match joining_token(config)? {
                Some(token) => Some(Box::pin(enroll(config, token, &files)).await?),
                None if is_required => return Err(no_certificates()),
                None => None,
            };
        }
        let shown = credentials.clone();
        let to_masters = Dialer::new(&credentials, &trust, Kind::Master)?;
        // The masters of a running group get their certificates one after the other.
        let to_masters = if is_required { to_masters.way() } else { to_masters.way_or_clear() };
        let keys = Self {
            id: config.id,
            files,
            beginning,
            has_tls: config.is_alone() || stored.is_some(),
            authority: Mutex::default(),
            generation: AtomicU64::default(),
            sessions: Mutex::default(),
            to_masters: to_masters.while_in_use(move || shown.life().is_some()),
            to_workers: match is_required {
                true => Dialer::new(&credentials, &trust, Kind::Worker)?.way(),
                false => Way::default(),
            },
            credentials,
            trust,
        };
        if let Some(stored) = stored {
            keys.take_up(&stored)?;
        }
        Ok(keys)
    }

    /// Accepts connections with and without TLS. Whether their calls are taken is decided for each.
    pub(crate) fn acceptor(&self) -> Result<Acceptor, Fault> {
        if self.has_tls { Acceptor::new(&self.credentials, &self.trust) } else { Ok(Acceptor::plain()) }
    }

    /// `None` until the cluster has one.
    pub(super) fn authority(&self) -> Option<Arc<Authority>> {
        self.authority.lock().clone()
    }

    /// Of the authorities that this master knows; 0 for the first one.
    pub(super) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// `None` until the cluster has an authority.
    pub(super) fn sessions(&self) -> Option<Sessions> {
        self.sessions.lock().clone()
    }

    /// From now on this master has a certificate, accepts those of the cluster, and signs others.
    pub(super) fn take_up(&self, stored: &Stored) -> Result<Arc<Authority>, Fault> {
        let cluster_key = self.files.cluster_key()?;
        let authority = Arc::new(stored.open(&cluster_key)?);
        self.files.keep_authority(stored)?;
        self.trust.replace(authority.trusted());
        self.certify(&authority)?;
        *self.sessions.lock() = Some(Sessions::of(&cluster_key, authority.key()));
        *self.authority.lock() = Some(Arc::clone(&authority));
        self.generation.store(stored.generation(), Ordering::Release);
        Ok(authority)
    }

    /// The last second of this master's certificate; `None` without one.
    pub(crate) fn certificate_end_s(&self) -> Option<u64> {
        self.credentials.life().map(Life::end_s)
    }

    /// Until the certificate is to be looked at again.
    pub(super) fn pause(&self) -> Duration {
        self.credentials.life().map_or(RENEWAL_PAUSE, |life| life.pause(now_s()))
    }

    /// Another certificate for this master, when its own is to be renewed.
    pub(super) fn renew(&self) -> Result<(), Fault> {
        let is_due = self.credentials.life().is_some_and(|life| life.renewal_s(0) <= now_s());
        match self.authority().filter(|_| is_due) {
            Some(authority) => self.certify(&authority),
            None => Ok(()),
        }
    }

    fn certify(&self, authority: &Authority) -> Result<(), Fault> {
        let key = Key::generate()?;
        let certificate = authority.certify(Identity::Master(self.id), &key.request()?.verify()?, now_s())?;
        self.credentials.renew(certificate, authority.chain(), &key)
    }

    /// What another master needs to take part in the group.
    pub(super) fn secrets(&self) -> Result<v1::MasterSecrets, Fault> {
        let stored = self.files.authority()?.ok_or_else(no_certificates)?;
        let Stored { cluster, certificate, sealed_key, former } = stored;
        let cluster_key = key_to_text(&self.files.cluster_key()?);
        let former = former.map(|Former { certificate, bridge, is_trusted, generation }| v1::FormerAuthority {
            certificate,
            bridge,
            is_trusted,
            generation,
        });
        Ok(v1::MasterSecrets { cluster, certificate, sealed_key, cluster_key, former })
    }
}

/// What the operator has made for this cluster, which may have been founded without it.
fn beginning(config: &Config, stored: Option<&Stored>) -> Result<Option<Beginning>, Fault> {
    let Some(file) = &config.secrets_file else { return Ok(None) };
    let beginning = Beginning::read(file)?;
    if stored.is_some_and(|stored| stored.cluster != beginning.authority.cluster) {
        return Err(invalid(format!(
            "--secrets-file {} is of another cluster than the data in {}: restore the file, or begin with an empty --data-dir",
            file.display(),
            config.data_dir.display()
        )));
    }
    Ok(Some(beginning))
}

/// The token of a master that is to be added. Those for people have no use here, and may be in the variables.
fn joining_token(config: &Config) -> Result<Option<Token>, Fault> {
    if !config.join {
        return Ok(None);
    }
    let token = source::given(config.token_file.as_deref())?;
    Ok(token.filter(|token| token.role() == Role::Master))
}

/// Asks the group for its authority, and keeps the key that opens it.
async fn enroll(config: &Config, token: Token, files: &Files) -> Result<Stored, Fault> {
    let others = config.peers.iter().filter(|peer| peer.id != config.id).map(|peer| peer.address.as_str());
    let url = format!("lake://{}", others.collect::<Vec<_>>().join(","));
    let masters = Masters::new(&url, TIME_LIMIT)?.by(Dialer::with_token(token)?.way());
    let enroll =
        |channel: Channel| async move { SecurityClient::new(channel).enroll_master(v1::EnrollMasterRequest {}).await };
    let v1::MasterSecrets { cluster, certificate, sealed_key, cluster_key, former } = masters.call(enroll).await?;
    let cluster_key = key_from_text(&cluster_key);
    files.keep_cluster_key(&cluster_key.ok_or_else(|| Fault::internal("the group's cluster key is damaged"))?)?;
    let former = former.map(|v1::FormerAuthority { certificate, bridge, is_trusted, generation }| Former {
        certificate,
        bridge,
        is_trusted,
        generation,
    });
    Ok(Stored { cluster, certificate, sealed_key, former })
}

pub(super) fn no_certificates() -> Fault {
    let message = "this group of masters has no certificates here: begin with one master with --security required, and add \
                   the others with --join and a --token-file with a token of the role master, or begin with all of them and \
                   the --secrets-file of 'lake master init'; --security permissive needs neither";
    Fault::new(ErrorClass::Denied, "no-certificate", message)
}
