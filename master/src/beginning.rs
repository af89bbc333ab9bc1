//! What a cluster begins with when its tokens are needed before its first start, as in containers. Edge: needs chance, a clock
//! and files.
//!
//! Never here: what a running master does with it.

use std::path::Path;

use lake_master_core::security::{Authority as KeptAuthority, Token as KeptToken};
use lake_proto::host::now_ms;
use lake_proto::{ErrorClass, Fault};
use lake_security::authority::{Authority, new_cluster_id};
use lake_security::private;
use lake_security::secret::Secret;
use lake_security::stored::{Stored, key_from_text, key_to_text};
use lake_security::token::{Role, Token};
use lake_settings::invalid;
use serde::{Deserialize, Serialize};

/// For the masters alone. Each role has a file beside it.
const MASTERS: &str = "master.json";
/// A token of the role master would end within an hour, and masters that have the file need none.
const ROLES: [Role; 4] = [Role::Admin, Role::Submit, Role::View, Role::Worker];

/// What stands before the cluster key. With it the file looks like one with a token, and workers keep it from their jobs.
const MARK: &str = "lake1.master.";

/// The content of [`MASTERS`].
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Beginning {
    cluster_key: String,
    pub(crate) authority: KeptAuthority,
    pub(crate) tokens: Vec<KeptToken>,
}

/// Makes keys and tokens of a new cluster in this folder, and says what is there.
///
/// # Errors
/// `invalid-job` when the folder has some already, `resource` when a file cannot be written.
pub(crate) fn create(folder: &Path) -> Result<String, Fault> {
    let file = folder.join(MASTERS);
    if file.exists() {
        let message = "is there already: take another folder, because a cluster may use what is in this one";
        return Err(invalid(format!("{} {message}", file.display())));
    }
    let (now, cluster_key) = (now_ms(), Secret::random()?);
    let authority = Authority::found(&new_cluster_id()?, now / 1_000)?;
    let mut tokens = Vec::new();
    for role in ROLES {
        let token = Token::create(role, authority.pin())?;
        write(&folder.join(format!("{role}.token")), &format!("{}\n", token.reveal()))?;
        tokens.push(KeptToken {
            id: token.id().to_owned(),
            role: role.name().to_owned(),
            digest: token.digest(),
            name: "made before the first start".to_owned(),
            created_at_ms: now,
            expires_at_ms: None,
            is_login: false,
        });
    }
    let Stored { cluster, certificate, sealed_key, .. } = Stored::of(&authority, &cluster_key)?;
    let authority = KeptAuthority { cluster, certificate, sealed_key };
    let beginning = Beginning { cluster_key: format!("{MARK}{}", key_to_text(&cluster_key).trim()), authority, tokens };
    let text = serde_json::to_string(&beginning)
        .map_err(|error| Fault::internal(format!("the keys of a cluster have no JSON form: {error}")))?;
    // Last: with it the folder is complete.
    write(&file, &text)?;
    let names = ROLES.map(|role| format!("{role}.token")).join(", ");
    Ok(format!("{} is for --secrets-file of each master; beside it are {names}\n", file.display()))
}

fn write(file: &Path, text: &str) -> Result<(), Fault> {
    private::write(file, text.as_bytes()).map_err(|error| {
        Fault::new(ErrorClass::Resource, "security-file", format!("{} cannot be written: {error}", file.display()))
    })
}

impl Beginning {
    /// That in a file of [`create`].
    ///
    /// # Errors
    /// `invalid-job` for a file that is missing or has something else.
    pub(crate) fn read(file: &Path) -> Result<Self, Fault> {
        let text = std::fs::read_to_string(file)
            .map_err(|error| invalid(format!("--secrets-file {} cannot be read: {error}", file.display())))?;
        // What serde says could repeat a key.
        serde_json::from_str(&text).map_err(|_| {
            invalid(format!("--secrets-file {} is not the {MASTERS} that 'lake master init' makes", file.display()))
        })
    }

    /// What opens the authority's key; `None` when it is damaged.
    pub(crate) fn cluster_key(&self) -> Option<Secret> {
        self.cluster_key.strip_prefix(MARK).and_then(key_from_text)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lake_proto::folders::{MAX_TOKEN_FILE_BYTES, has_token};

    use super::*;

    #[test]
    fn what_was_made_opens_its_authority_and_knows_the_tokens_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let said = create(folder.path()).unwrap();
        assert!(said.contains("master.json") && said.contains("worker.token"), "{said}");
        let file = folder.path().join(MASTERS);
        let content = fs::read(&file).unwrap();
        let is_small = u64::try_from(content.len()).unwrap() <= MAX_TOKEN_FILE_BYTES;
        assert!(is_small && has_token(&content), "jobs could read it");
        let beginning = Beginning::read(&file).unwrap();
        let KeptAuthority { cluster, certificate, sealed_key } = beginning.authority.clone();
        let stored = Stored { cluster, certificate, sealed_key, former: None };
        let authority = stored.open(&beginning.cluster_key().unwrap()).unwrap();
        assert_eq!(beginning.tokens.len(), ROLES.len());
        for kept in &beginning.tokens {
            let text = fs::read_to_string(folder.path().join(format!("{}.token", kept.role))).unwrap();
            let token: Token = text.parse().unwrap();
            assert_eq!((token.id(), token.digest().as_str()), (kept.id.as_str(), kept.digest.as_str()));
            assert_eq!((token.role().name(), token.pin()), (kept.role.as_str(), authority.pin()));
        }
        assert!(create(folder.path()).unwrap_err().message.contains("is there already"));
    }

    #[test]
    fn another_file_is_refused_without_being_repeated() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("other.json");
        assert!(Beginning::read(&file).err().unwrap().message.contains("cannot be read"));
        fs::write(&file, "{\"cluster_key\": \"hidden\"}").unwrap();
        let message = Beginning::read(&file).err().unwrap().message;
        assert!(message.contains("lake master init") && !message.contains("hidden"), "{message}");
    }
}
