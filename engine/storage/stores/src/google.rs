//! The client of one bucket of Google Cloud Storage: what its profile says, else the `GOOGLE_…` variables. Edge; the choice of
//! the login is pure.
//!
//! A token can be used by any server that receives it, so the login of the variables or of the instance never goes to an
//! endpoint of the profile.

use std::path::Path;
use std::sync::Arc;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::StorageProfile;
use lake_proto::host::this_process;
use lake_proto::store_url::{self, Cloud};
use object_store::gcp::{GcpCredential, GoogleCloudStorage, GoogleCloudStorageBuilder};
use object_store::{ClientOptions, StaticCredentialProvider};
use serde_json::Value;
use url::Url;

use super::connector::Connector;
use super::options::{Options, denied, unusable, variable};
use super::{Access, RetryLimit};

/// As Google's programs and SDKs, and object_store, spell them.
const VARIABLES: [(&str, &str); 8] = [
    ("service_account_key", "GOOGLE_SERVICE_ACCOUNT_KEY"),
    ("file", "GOOGLE_SERVICE_ACCOUNT"),
    ("file", "GOOGLE_SERVICE_ACCOUNT_PATH"),
    ("file", "GOOGLE_APPLICATION_CREDENTIALS"),
    ("instance_account", "GOOGLE_INSTANCE_ACCOUNT"),
    ("anonymous", "GOOGLE_SKIP_SIGNATURE"),
    ("endpoint", "GOOGLE_BASE_URL"),
    ("endpoint", "STORAGE_EMULATOR_HOST"),
];
/// Where `gcloud auth application-default login` writes, below the home folder.
const GCLOUD_FILE: &str = ".config/gcloud/application_default_credentials.json";

/// It has secrets, and so no `Debug`.
#[derive(PartialEq, Eq)]
enum Login {
    Anonymous,
    /// The JSON of a service account.
    Key(String),
    /// A file with the JSON of a service account or of a user.
    File(String),
    Instance,
}

/// The client of the bucket in `url`.
///
/// # Errors
/// `invalid-job` for a URL without a bucket or a profile that is not usable; `denied` without credentials; else as
/// [`Access::resolve`].
pub(super) fn open(
    url: &Url,
    profile: Option<&StorageProfile>,
    access: &Access,
    retry_limit: RetryLimit,
) -> Result<GoogleCloudStorage> {
    let bucket = url.host_str().filter(|host| !host.is_empty());
    let bucket = bucket.ok_or_else(|| EngineError::invalid("url-bucket", format!("'{url}' names no bucket")))?;
    let root = store_url::root(url.as_str());
    let declared = Options::from_profile(Cloud::Google, url, profile, access)?;
    let builder = GoogleCloudStorageBuilder::new()
        .with_bucket_name(bucket)
        .with_client_options(declared.with_timeouts(ClientOptions::new().with_allow_http(true)))
        .with_http_connector(Connector::for_cloud(Cloud::Google, &root))
        .with_retry(retry_limit.retry());
    build(builder, &declared).map_err(|error| error.within(format!("storage '{root}'")))
}

fn build(mut builder: GoogleCloudStorageBuilder, declared: &Options) -> Result<GoogleCloudStorage> {
    let mut around = Options::from_variables(&VARIABLES, variable);
    around.add("allow_http", declared.get("allow_http").unwrap_or_default());
    let endpoint = match declared.address("endpoint")? {
        Some(endpoint) => Some(endpoint),
        None => around.address("endpoint")?,
    };
    if let Some(endpoint) = endpoint {
        builder = builder.with_base_url(&endpoint);
    }
    let of_gcloud = variable("HOME").map(|home| Path::new(&home).join(GCLOUD_FILE)).filter(|file| file.exists());
    let of_gcloud = of_gcloud.map(|file| file.display().to_string());
    let builder = match login(declared, &around, of_gcloud)? {
        Login::Anonymous => {
            // Without any, the client asks the instance for a token when it writes, although it skips signatures.
            let none = StaticCredentialProvider::new(GcpCredential { bearer: String::new() });
            builder.with_skip_signature(true).with_credentials(Arc::new(none))
        }
        Login::Key(json) if is_user(&json)? => {
            return Err(unusable(
                "service_account_key has the credentials of a user; name their file in GOOGLE_APPLICATION_CREDENTIALS",
            ));
        }
        Login::Key(json) => builder.with_service_account_key(json),
        Login::File(path) => {
            // The path is not shown, because a key is often put into the variable for its file.
            let json = std::fs::read_to_string(&path).map_err(|error| {
                let process = this_process();
                let why = format!(
                    "the file of GOOGLE_APPLICATION_CREDENTIALS or GOOGLE_SERVICE_ACCOUNT cannot be read by {process}"
                );
                EngineError::not_found(ErrorCode::Secret, format!("{why}: {error}"))
            })?;
            if is_user(&json)? {
                builder.with_application_credentials(path)
            } else {
                builder.with_service_account_key(json)
            }
        }
        // The client asks the instance when it is given no credentials.
        Login::Instance => builder,
    };
    builder.build().map_err(|error| unusable(error.to_string()))
}

/// `of_gcloud` is the path of gcloud's file, where that exists.
fn login(declared: &Options, around: &Options, of_gcloud: Option<String>) -> Result<Login> {
    let named = |options: &Options| {
        let get = |key: &str| options.get(key).map(str::to_owned);
        (options.is_on("anonymous").then_some(Login::Anonymous))
            .or_else(|| get("service_account_key").map(Login::Key))
            .or_else(|| get("file").map(Login::File))
            .or_else(|| options.is_on("instance_account").then_some(Login::Instance))
    };
    let own = named(declared);
    if declared.get("endpoint").is_some() && matches!(own, None | Some(Login::Instance)) {
        return Err(denied(format!(
            "a profile with endpoint must name its own service_account_key or anonymous = true, because credentials of the \
             host are sent to no address of a job; or set GOOGLE_BASE_URL for {}",
            this_process()
        )));
    }
    match (own.or_else(|| named(around)), of_gcloud) {
        // The client would prefer the file.
        (Some(Login::Instance), Some(file)) => Err(unusable(format!(
            "the account of the instance cannot be used while {file} exists: remove that file, or leave the choice to it"
        ))),
        (Some(login), _) => Ok(login),
        (None, Some(file)) => Ok(Login::File(file)),
        (None, None) => Err(denied(format!(
            "there are no credentials: name service_account_key or instance_account = true in its [storage], or set \
             GOOGLE_APPLICATION_CREDENTIALS or GOOGLE_INSTANCE_ACCOUNT=true for {}",
            this_process()
        ))),
    }
}

/// Whether these are the credentials of a user, and not of a service account. The client's errors could quote a secret, so all
/// that it reads is checked here.
fn is_user(json: &str) -> Result<bool> {
    let found: Value = serde_json::from_str(json).unwrap_or_default();
    let has = |names: [&str; 3]| names.iter().all(|name| found.get(name).is_some_and(Value::is_string));
    match found.get("type").and_then(Value::as_str) {
        Some("authorized_user") if has(["client_id", "client_secret", "refresh_token"]) => Ok(true),
        None | Some("service_account") if has(["client_email", "private_key", "private_key_id"]) => Ok(false),
        Some("external_account" | "impersonated_service_account") => Err(unusable(
            "federated and impersonated accounts are not supported: use the key of a service account, or instance_account",
        )),
        _ => Err(unusable(
            "expected the JSON key of a service account, with client_email, private_key and private_key_id",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_instance_is_used_only_where_it_is_chosen_and_no_credentials_of_the_host_go_to_a_jobs_endpoint() {
        let (none, file) = (Options::default(), Options::from([("file", "/key.json")]));
        let (instance, endpoint) = (("instance_account", "true"), ("endpoint", "http://store.test"));
        assert_eq!(login(&none, &none, None).err().unwrap().code(), "store-denied");
        assert!(login(&none, &file, None).unwrap() == Login::File("/key.json".to_owned()));
        assert!(login(&[instance].into(), &file, None).unwrap() == Login::Instance);
        assert!(login(&[instance].into(), &none, Some("/gcloud.json".to_owned())).is_err());
        assert!(login(&[endpoint].into(), &file, None).is_err());
        assert!(login(&[endpoint, instance].into(), &none, None).is_err());
    }

    #[test]
    fn what_is_no_key_is_refused_and_not_shown() {
        for json in ["hunter2", "\"hunter2\"", r#"{"type":"hunter2"}"#, r#"{"type":"external_account"}"#] {
            assert!(!is_user(json).unwrap_err().to_string().contains("hunter2"));
        }
    }
}
