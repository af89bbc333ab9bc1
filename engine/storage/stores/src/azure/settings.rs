//! Where the requests for a container go, and who logs in: what its profile says, else the `AZURE_…` variables. Pure.
//!
//! A login comes whole from one of the two. A token can be used by any server that receives it, so the login of the
//! variables or of the host never goes to an address of the profile.

use lake_engine_base::Result;
use lake_proto::host::this_process;
use lake_proto::store_url::{AZURE_DOMAIN, Account, Container};
use object_store::azure::authority_hosts::{AZURE_CHINA, AZURE_GOVERNMENT, AZURE_PUBLIC_CLOUD};
use url::{Host, Url};

use crate::options::{Options, denied, unusable};

/// As Azure's programs and SDKs, and object_store, spell them.
const VARIABLES: [(&str, &str); 20] = [
    ("account_name", "AZURE_STORAGE_ACCOUNT_NAME"),
    ("account_name", "AZURE_STORAGE_ACCOUNT"),
    ("account_key", "AZURE_STORAGE_ACCOUNT_KEY"),
    ("account_key", "AZURE_STORAGE_ACCESS_KEY"),
    ("account_key", "AZURE_STORAGE_KEY"),
    ("sas_token", "AZURE_STORAGE_SAS_TOKEN"),
    ("sas_token", "AZURE_STORAGE_SAS_KEY"),
    ("endpoint", "AZURE_STORAGE_ENDPOINT"),
    ("endpoint", "AZURE_ENDPOINT"),
    ("tenant_id", "AZURE_STORAGE_TENANT_ID"),
    ("tenant_id", "AZURE_TENANT_ID"),
    ("client_id", "AZURE_STORAGE_CLIENT_ID"),
    ("client_id", "AZURE_CLIENT_ID"),
    ("client_secret", "AZURE_STORAGE_CLIENT_SECRET"),
    ("client_secret", "AZURE_CLIENT_SECRET"),
    ("federated_token_file", "AZURE_FEDERATED_TOKEN_FILE"),
    ("authority_host", "AZURE_AUTHORITY_HOST"),
    ("managed_identity", "AZURE_MANAGED_IDENTITY"),
    ("anonymous", "AZURE_SKIP_SIGNATURE"),
    ("allow_http", "AZURE_ALLOW_HTTP"),
];
const CONNECTION_STRING: [(&str, &str); 5] = [
    ("account_name", "AccountName"),
    ("account_key", "AccountKey"),
    ("sas_token", "SharedAccessSignature"),
    ("endpoint", "BlobEndpoint"),
    ("domain", "EndpointSuffix"),
];
/// What the variables say of the one account that they name.
const OF_ACCOUNT: [&str; 4] = ["account_key", "sas_token", "endpoint", "domain"];

/// It has secrets, and so no `Debug`.
pub(super) struct Settings {
    pub(super) account: String,
    /// Of the account's Blob service, which also serves accounts with a hierarchical namespace.
    pub(super) endpoint: String,
    pub(super) login: Login,
}

#[derive(PartialEq, Eq)]
pub(super) enum Login {
    Anonymous,
    AccountKey(String),
    Signature(String),
    Principal { authority: String, tenant: String, client: String, proof: Proof },
    ManagedIdentity { client: Option<String> },
}

/// How a service principal proves who it is.
#[derive(PartialEq, Eq)]
pub(super) enum Proof {
    Secret(String),
    TokenFile(String),
}

/// What the variables say. Single ones win over the connection string, which counts only where it is for their account.
pub(super) fn environment(variable: impl Fn(&str) -> Option<String>) -> Options {
    let mut options = Options::from_variables(&VARIABLES, &variable);
    let connection = variable("AZURE_STORAGE_CONNECTION_STRING").unwrap_or_default();
    let part = |name: &str| {
        let mut parts = connection.split(';').filter_map(|part| part.trim().split_once('='));
        parts.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    };
    if options.get("account_name").zip(part("AccountName")).is_none_or(|(one, other)| one == other) {
        for (key, name) in CONNECTION_STRING {
            options.add(key, part(name).unwrap_or_default());
        }
    }
    options
}

impl Settings {
    /// # Errors
    /// `invalid-job` for options that do not go together, `denied` without a login.
    pub(super) fn new(container: Container<'_>, declared: &Options, environment: &Options) -> Result<Self> {
        let name = account_name(container, declared, environment)?;
        let mut around = environment.clone();
        if environment.get("account_name").is_some_and(|other| other != name) {
            for key in OF_ACCOUNT {
                around.remove(key);
            }
        }
        if let Some(allowed) = declared.get("allow_http") {
            around.remove("allow_http");
            around.add("allow_http", allowed);
        }
        let domain = container.account.map(|account| account.domain).or(around.get("domain")).unwrap_or(AZURE_DOMAIN);
        let endpoint = match declared.address("endpoint")? {
            Some(endpoint) => Some(endpoint),
            None => around.address("endpoint")?,
        };
        let endpoint = endpoint.map_or_else(|| format!("https://{name}.blob.{domain}"), |url| with_account(url, name));
        let own = Login::new(declared, domain)?;
        let address = ["endpoint", "authority_host"].into_iter().find(|key| declared.get(key).is_some());
        let login = match (own, address) {
            (None | Some(Login::ManagedIdentity { .. }), Some(key)) => {
                return Err(denied(format!(
                    "a profile with {key} must name its own account_key, sas_token or client_secret, because credentials of \
                     the host are sent to no address of a job; or set AZURE_STORAGE_ENDPOINT for {}",
                    this_process()
                )));
            }
            (Some(login), _) => Some(login),
            (None, None) => Login::new(&around, domain)?,
        };
        let is_principal = matches!(login, Some(Login::Principal { .. } | Login::ManagedIdentity { .. }));
        let is_own = |key: &&str| declared.get(key).is_some();
        let has_proof = ["client_secret", "federated_token_file", "managed_identity"].iter().any(is_own);
        let unused = ["tenant_id", "client_id", "authority_host"].into_iter().find(is_own);
        if let Some(key) = unused.filter(|_| !(is_principal && has_proof)) {
            return Err(unusable(format!("{key} goes with client_secret, federated_token_file or managed_identity")));
        }
        let login = login.ok_or_else(|| {
            denied(format!(
                "there are no credentials for account '{name}': name account_key, sas_token, a service principal or \
                 managed_identity = true in its [storage], or set AZURE_STORAGE_ACCOUNT_KEY, AZURE_STORAGE_SAS_TOKEN, \
                 AZURE_CLIENT_SECRET or AZURE_MANAGED_IDENTITY=true for {}",
                this_process()
            ))
        })?;
        Ok(Self { account: name.to_owned(), endpoint, login })
    }
}

impl Login {
    fn new(options: &Options, domain: &str) -> Result<Option<Self>> {
        let get = |key: &str| options.get(key).map(str::to_owned);
        if options.is_on("anonymous") {
            return Ok(Some(Self::Anonymous));
        }
        if let Some(login) = get("account_key").map(Self::AccountKey).or_else(|| get("sas_token").map(Self::Signature))
        {
            return Ok(Some(login));
        }
        let proof =
            get("client_secret").map(Proof::Secret).or_else(|| get("federated_token_file").map(Proof::TokenFile));
        let Some(proof) = proof else {
            return Ok(options.is_on("managed_identity").then(|| Self::ManagedIdentity { client: get("client_id") }));
        };
        // The tenant becomes a part of a URL.
        let is_tenant = |id: &String| id.chars().all(|letter| letter.is_ascii_alphanumeric() || "-.".contains(letter));
        let (Some(tenant), Some(client)) = (get("tenant_id").filter(is_tenant), get("client_id")) else {
            return Err(unusable(
                "a service principal needs tenant_id and client_id beside its secret or token file, or AZURE_TENANT_ID and \
                 AZURE_CLIENT_ID beside its variable",
            ));
        };
        let usual = match domain {
            "core.chinacloudapi.cn" => AZURE_CHINA,
            "core.usgovcloudapi.net" => AZURE_GOVERNMENT,
            _ => AZURE_PUBLIC_CLOUD,
        };
        let authority = options.address("authority_host")?.unwrap_or_else(|| usual.to_owned());
        Ok(Some(Self::Principal { authority, tenant, client, proof }))
    }
}

fn account_name<'a>(container: Container<'a>, declared: &'a Options, environment: &'a Options) -> Result<&'a str> {
    let name = match (container.account, declared.get("account_name")) {
        (Some(account), Some(other)) if account.name != other => {
            return Err(unusable(format!("account_name is not '{}', which the URL names: remove it", account.name)));
        }
        (Some(account), _) => Some(account.name),
        (None, named) => named.or(environment.get("account_name")),
    };
    name.filter(|name| Account::is_name(name)).ok_or_else(|| {
        unusable(format!(
            "expected the name of its account, of 3 to 24 small letters and digits: write \
             abfss://{}@ACCOUNT.dfs.core.windows.net, or set account_name in its [storage] or AZURE_STORAGE_ACCOUNT_NAME",
            container.name
        ))
    })
}

/// A server whose host cannot have the account's name, such as an emulator, expects that name in the path.
fn with_account(endpoint: String, account: &str) -> String {
    let has_no_name =
        |url: Url| url.path() == "/" && !matches!(url.host(), Some(Host::Domain(host)) if host.contains('.'));
    if Url::parse(&endpoint).is_ok_and(has_no_name) { format!("{endpoint}/{account}") } else { endpoint }
}

#[cfg(test)]
mod tests {
    use lake_proto::ErrorClass;

    use super::*;

    const RAW: &str = "abfss://raw@acme.dfs.core.windows.net";
    const KEY: (&str, &str) = ("AZURE_STORAGE_KEY", "hosts");

    fn settings(url: &str, declared: impl Into<Options>, variables: &[(&str, &str)]) -> Result<Settings> {
        let variable = |name: &str| variables.iter().find(|(known, _)| *known == name).map(|(_, v)| (*v).to_owned());
        Settings::new(Container::from_url(url).unwrap(), &declared.into(), &environment(variable))
    }

    #[test]
    fn the_identity_of_the_host_is_used_only_where_it_is_chosen() {
        let missing = settings(RAW, [], &[("AZURE_CLIENT_ID", "id")]).err().unwrap();
        assert_eq!((missing.class(), missing.code()), (ErrorClass::Denied, "store-denied"));
        let chosen = settings(RAW, [("managed_identity", "true")], &[KEY]).unwrap();
        assert!(chosen.login == Login::ManagedIdentity { client: None });
        assert_eq!(chosen.endpoint, "https://acme.blob.core.windows.net");
    }

    #[test]
    fn credentials_of_the_host_go_to_no_address_of_a_profile_and_to_no_other_account() {
        let endpoint = ("endpoint", "http://store.test");
        assert!(settings(RAW, [], &[KEY]).unwrap().login == Login::AccountKey("hosts".to_owned()));
        assert!(settings(RAW, [endpoint], &[KEY]).is_err());
        assert!(settings(RAW, [endpoint, ("managed_identity", "true")], &[]).is_err());
        assert!(settings(RAW, [], &[KEY, ("AZURE_STORAGE_ACCOUNT", "other")]).is_err());
        assert!(
            settings(RAW, [endpoint, ("sas_token", "own")], &[KEY]).unwrap().login
                == Login::Signature("own".to_owned())
        );
    }

    #[test]
    fn a_connection_string_names_account_key_and_server() {
        let string =
            "DefaultEndpointsProtocol=http;AccountName=dev;AccountKey=a2V5==;BlobEndpoint=http://127.0.0.1:1/;";
        let found = settings("az://raw", [], &[("AZURE_STORAGE_CONNECTION_STRING", string)]).unwrap();
        assert_eq!((found.account.as_str(), found.endpoint.as_str()), ("dev", "http://127.0.0.1:1/dev"));
        assert!(found.login == Login::AccountKey("a2V5==".to_owned()));
    }

    #[test]
    fn keys_that_would_have_no_effect_are_refused() {
        for other in [("account_name", "other"), ("client_id", "id")] {
            assert_eq!(settings(RAW, [("account_key", "own"), other], &[]).err().unwrap().code(), "storage");
        }
        assert_eq!(settings(RAW, [("client_secret", "own")], &[]).err().unwrap().code(), "storage");
        assert_eq!(settings("az://raw", [], &[KEY]).err().unwrap().code(), "storage");
    }
}
