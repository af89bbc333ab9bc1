//! The client of one container of Azure. Edge; `settings` decides where it goes and who logs in.

mod settings;
mod store;

use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_job::{Setting, StorageProfile};
use lake_proto::store_url::{self, Cloud, Container};
use object_store::azure::{AzureAccessKey, AzureCredential, MicrosoftAzureBuilder};
use object_store::{ClientOptions, StaticCredentialProvider};
use url::{Url, form_urlencoded};

use self::settings::{Login, Proof, Settings};
pub(super) use self::store::AzureStore;
use super::connector::Connector;
use super::credentials::Referenced;
use super::options::{Options, unusable, variable};
use super::{Access, RetryLimit};

/// The client of the container in `url`.
///
/// # Errors
/// `invalid-job` for a URL without a container or a profile that is not usable; `denied` without credentials; else as
/// [`Access::resolve`].
pub(super) fn open(
    url: &Url,
    profile: Option<&StorageProfile>,
    access: &Access,
    retry_limit: RetryLimit,
) -> Result<AzureStore> {
    let container = Container::from_url(url.as_str());
    let container = container.ok_or_else(|| EngineError::invalid("url-bucket", Container::refusal(url.as_str())))?;
    let root = store_url::root(url.as_str());
    let what = format!("storage '{root}'");
    let declared = Options::from_profile(Cloud::Azure, url, profile, access)?;
    if let Some(path) = declared.get("federated_token_file") {
        // The client sends what is in the file to a server that the job may name.
        access.resolve(&Setting::File(path.to_owned()), &what)?;
    }
    let Settings { account, endpoint, login } =
        Settings::new(container, &declared, &settings::environment(variable)).map_err(|error| error.within(&what))?;
    let builder = MicrosoftAzureBuilder::new()
        .with_account(account)
        .with_container_name(container.name)
        .with_endpoint(endpoint)
        .with_client_options(declared.with_timeouts(ClientOptions::new().with_allow_http(true)))
        .with_http_connector(Connector::for_cloud(Cloud::Azure, &root))
        .with_retry(retry_limit.retry());
    let in_file = |key: &str| profile?.options.get(key).filter(|setting| matches!(setting, Setting::File(_))).cloned();
    let with_secret = |builder: MicrosoftAzureBuilder, key: &str, value: &str, parse: Parse| -> Result<_> {
        let credential = parse(value).map_err(|error| error.within(&what))?;
        let Some(file) = in_file(key) else {
            return Ok(builder.with_credentials(Arc::new(StaticCredentialProvider::new(credential))));
        };
        let (access, what) = (access.clone(), what.clone());
        Ok(builder.with_credentials(Arc::new(Referenced::new(move || parse(&access.resolve(&file, &what)?))?)))
    };
    let builder = match login {
        Login::Anonymous => builder.with_skip_signature(true),
        Login::AccountKey(key) => with_secret(builder, "account_key", &key, account_key)?,
        Login::Signature(token) => with_secret(builder, "sas_token", &token, signature)?,
        Login::Principal { authority, tenant, client, proof } => {
            let builder = builder.with_authority_host(authority).with_tenant_id(tenant).with_client_id(client);
            match proof {
                Proof::Secret(secret) => builder.with_client_secret(secret),
                Proof::TokenFile(path) => builder.with_federated_token_file(path),
            }
        }
        // The client asks the host for its identity when it is given no credentials.
        Login::ManagedIdentity { client } => {
            let builder = client.into_iter().fold(builder, MicrosoftAzureBuilder::with_client_id);
            variable("IDENTITY_ENDPOINT").into_iter().fold(builder, MicrosoftAzureBuilder::with_msi_endpoint)
        }
    };
    builder.build().map(AzureStore::new).map_err(|error| unusable(error.to_string()).within(&what))
}

type Parse = fn(&str) -> Result<AzureCredential>;

fn account_key(text: &str) -> Result<AzureCredential> {
    // The client's error names a letter of the key.
    let key = AzureAccessKey::try_new(text).ok().filter(|_| !text.is_empty());
    key.map(AzureCredential::AccessKey)
        .ok_or_else(|| unusable("account_key is not Base64; expected the key alone, without a connection string"))
}

fn signature(text: &str) -> Result<AzureCredential> {
    // A signature is Base64, so its `+` is never a blank.
    let query = text.trim_start_matches('?').replace('+', "%2B");
    let pairs: Vec<(String, String)> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
    if text.contains("://") || !pairs.iter().any(|(name, _)| name == "sig") {
        return Err(unusable("sas_token is no shared access signature; expected the query alone, as in sv=…&sig=…"));
    }
    Ok(AzureCredential::SASToken(pairs))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_is_decoded_once_and_a_wrong_secret_is_not_shown() {
        let pairs = [("sv", "1"), ("sig", "a+b/c=")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        for text in ["?sv=1&sig=a%2Bb%2Fc%3D", "sv=1&sig=a+b/c="] {
            assert_eq!(signature(text).unwrap(), AzureCredential::SASToken(pairs.to_vec()));
        }
        for error in [signature("hunter2"), signature("https://h/c?sv=1&sig=hunter2"), account_key("hunter2!")] {
            assert!(!error.unwrap_err().to_string().contains("hunter2"));
        }
    }
}
