//! Keys of a store that are read where they are kept, again and again: files of secrets are replaced before what is in
//! them expires. Edge.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::Setting;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use parking_lot::Mutex;

use super::Access;

/// How long keys are used before their files are read again.
const READ_EVERY: Duration = Duration::from_secs(10);

/// Where the keys for S3 are kept.
#[derive(Debug)]
pub(super) struct References {
    /// The store, for messages.
    pub(super) what: String,
    pub(super) access: Access,
    pub(super) key_id: Setting,
    pub(super) secret_key: Setting,
    pub(super) token: Option<Setting>,
}

/// Keys by reference. The last ones read are kept for a while, and for as long as their files cannot be read.
pub(super) struct Referenced<T> {
    read: Box<dyn Fn() -> Result<T> + Send + Sync>,
    held: Mutex<CachedCredential<T>>,
}

struct CachedCredential<T> {
    credential: Arc<T>,
    read_at: Instant,
}

impl<T> fmt::Debug for Referenced<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Referenced").finish_non_exhaustive()
    }
}

impl<T> Referenced<T> {
    /// Reads them for the first time.
    ///
    /// # Errors
    /// `not-found` when a reference does not resolve, `denied` when jobs may not use it.
    pub(super) fn new(read: impl Fn() -> Result<T> + Send + Sync + 'static) -> Result<Self> {
        let held = CachedCredential { credential: Arc::new(read()?), read_at: Instant::now() };
        Ok(Self { read: Box::new(read), held: Mutex::new(held) })
    }

    fn credential(&self, now: Instant) -> Arc<T> {
        let mut held = self.held.lock();
        if now.duration_since(held.read_at) >= READ_EVERY {
            held.read_at = now;
            match (self.read)() {
                Ok(credential) => held.credential = Arc::new(credential),
                // A file that is being replaced; if it stays away, the store refuses the old keys in its own words.
                Err(error) => tracing::warn!(error.code = error.code(), "keys could not be read again: {error}"),
            }
        }
        Arc::clone(&held.credential)
    }
}

impl References {
    pub(super) fn read(&self) -> Result<AwsCredential> {
        let resolve = |setting: &Setting| self.access.resolve(setting, &self.what);
        let credential = AwsCredential {
            key_id: resolve(&self.key_id)?,
            secret_key: resolve(&self.secret_key)?,
            // A file that is there and empty: keys without a token are passed on so.
            token: self.token.as_ref().map(resolve).transpose()?.filter(|token| !token.is_empty()),
        };
        let sent = [Some(credential.key_id.as_str()), credential.token.as_deref()];
        if !sent.into_iter().flatten().all(fits_header) {
            let why = format!("{}: the access key or its session token has a blank or a line break in it", self.what);
            return Err(EngineError::invalid(ErrorCode::Storage, why));
        }
        Ok(credential)
    }
}

/// Whether the client can send the text in a header. It panics where it cannot: a token that was pasted in several lines, or a
/// file that holds more than the key.
pub(super) fn fits_header(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic())
}

#[async_trait]
impl<T: Send + Sync> CredentialProvider for Referenced<T> {
    type Credential = T;

    async fn get_credential(&self) -> object_store::Result<Arc<T>> {
        Ok(self.credential(Instant::now()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_were_replaced_are_used_and_keys_that_vanished_stay() {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str| Setting::File(directory.path().join(name).display().to_string());
        let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
        write("id", "id-1\n");
        write("secret", "secret-1");
        let of = |id: &str| {
            let (what, access) = ("storage 's3://b'".to_owned(), Access::default());
            let references = References { what, access, key_id: file(id), secret_key: file("secret"), token: None };
            Referenced::new(move || references.read())
        };
        let keys = of("id").unwrap();
        let start = Instant::now();
        write("id", "id-2");
        assert_eq!(keys.credential(start).key_id, "id-1");
        assert_eq!(keys.credential(start + READ_EVERY).key_id, "id-2");
        std::fs::remove_file(directory.path().join("id")).unwrap();
        assert_eq!(keys.credential(start + READ_EVERY * 3).key_id, "id-2");

        write("id", "[default]\naws_access_key_id = id-3");
        assert_eq!(keys.credential(start + READ_EVERY * 5).key_id, "id-2");
        let whole_file = of("id").unwrap_err();
        assert_eq!((whole_file.class(), whole_file.code()), (lake_proto::ErrorClass::InvalidJob, "storage"));

        let missing = of("none").unwrap_err();
        assert_eq!((missing.class(), missing.code()), (lake_proto::ErrorClass::NotFound, "secret"));
    }
}
