//! The file of `--oidc-file`. Edge: reads it.

use std::path::{Path, PathBuf};

use lake_proto::{ErrorClass, Fault};
use serde::Deserialize;
use url::{Host, Url};

/// Which provider is trusted, and what its tokens mean.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// As the provider's tokens have it.
    pub issuer: String,
    /// What Lake is registered as.
    pub client_id: String,
    /// Absent for a public client.
    pub client_secret_file: Option<PathBuf>,
    /// Of further tokens that count, besides those for `client_id`.
    pub audiences: Vec<String>,
    /// Besides `openid`; absent = `email` and `profile`.
    pub scopes: Option<Vec<String>>,
    /// Absent = `email`.
    pub name_claim: Option<String>,
    /// Absent = `groups`. Dots lead into objects.
    pub groups_claim: Option<String>,
    /// Only groups that begin with it count, and their roles are named without it.
    pub group_prefix: String,
    /// Roles whose members are administrators.
    pub admin_roles: Vec<String>,
    /// Roles whose members may submit jobs to masters.
    pub submit_roles: Vec<String>,
    /// Roles whose members may see the pages of masters.
    pub view_roles: Vec<String>,
}

impl Settings {
    /// Those in a file; `None` for an empty path.
    ///
    /// # Errors
    /// `invalid-job` (code `config`).
    pub fn read(file: &Path) -> Result<Option<Self>, Fault> {
        if file.as_os_str().is_empty() {
            return Ok(None);
        }
        let read = std::fs::read_to_string(file).map_err(|error| error.to_string()).and_then(|text| Self::parse(&text));
        let mut settings = read.map_err(|why| invalid(format!("--oidc-file {}: {why}", file.display())))?;
        settings.client_secret_file = settings.client_secret_file.map(|secret| file.with_file_name("").join(secret));
        settings.secret()?;
        Ok(Some(settings))
    }

    fn parse(text: &str) -> Result<Self, String> {
        let settings: Self = toml::from_str(text).map_err(|error| error.message().to_owned())?;
        if settings.issuer.is_empty() || settings.client_id.is_empty() {
            return Err("expected the keys issuer and client_id".to_owned());
        }
        protected_url(&settings.issuer)?;
        Ok(settings)
    }

    pub(crate) fn name_claim(&self) -> &str {
        self.name_claim.as_deref().unwrap_or("email")
    }

    pub(crate) fn groups_claim(&self) -> &str {
        self.groups_claim.as_deref().unwrap_or("groups")
    }

    /// It is read for each sign-on, so that it can be replaced.
    pub(crate) fn secret(&self) -> Result<Option<String>, Fault> {
        let Some(file) = &self.client_secret_file else { return Ok(None) };
        let secret = std::fs::read_to_string(file).map_err(|error| invalid(format!("{}: {error}", file.display())))?;
        Ok(Some(secret.trim().to_owned()))
    }
}

/// A URL to which tokens may be sent, and from which keys may be taken.
pub(crate) fn protected_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).map_err(|error| format!("'{text}' is no URL: {error}"))?;
    let is_here = match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    };
    if url.scheme() == "https" || (url.scheme() == "http" && is_here) {
        return Ok(url);
    }
    Err(format!("expected a URL with https://, or with http:// on this host, found '{text}'"))
}

fn invalid(message: String) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "config", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_would_trust_the_network_or_has_a_mistake_is_refused() {
        for (text, words) in [
            ("issuer = 'http://id.example.org'\nclient_id = 'lake'", "https://"),
            ("issuer = 'http://localhost.example.org'\nclient_id = 'lake'", "https://"),
            ("issuer = 'https://id.example.org'", "client_id"),
            ("issuer = 'https://id.example.org'\nclient_id = 'lake'\nadmin_role = ['a']", "admin_role"),
        ] {
            assert!(Settings::parse(text).unwrap_err().contains(words), "{text}");
        }
        Settings::parse("issuer = 'http://127.0.0.1:9400'\nclient_id = 'lake'").unwrap();
    }
}
