//! URLs of object stores: their schemes, their one spelling, and which store a URL names. Pure.
//!
//! Grants, caches and locks compare URLs as strings, so each of them takes its URLs from here.

/// The forms of URLs, for messages.
pub const FORMS: &str = "s3://bucket/path, gs://bucket/path or abfss://container@account.dfs.core.windows.net/path";

/// The domain of Azure's public cloud.
pub const AZURE_DOMAIN: &str = "core.windows.net";
/// Credentials go to the host of a URL, so it must be in one of Azure's own domains.
const AZURE_DOMAINS: [&str; 3] = [AZURE_DOMAIN, "core.usgovcloudapi.net", "core.chinacloudapi.cn"];

/// The protocol of an object store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cloud {
    /// Amazon's S3, and stores that speak its protocol.
    S3,
    /// Azure Blob Storage and Data Lake Storage Gen2.
    Azure,
    /// Google Cloud Storage.
    Google,
}

/// A storage account of Azure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Account<'a> {
    /// Its name.
    pub name: &'a str,
    /// The domain of its cloud, such as [`AZURE_DOMAIN`].
    pub domain: &'a str,
}

/// A container of Azure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Container<'a> {
    /// Its name.
    pub name: &'a str,
    /// `None` in `az://container`, which leaves the account to a profile or a variable.
    pub account: Option<Account<'a>>,
}

impl Cloud {
    /// The cloud that a scheme stands for.
    pub fn from_scheme(scheme: &str) -> Option<Self> {
        match scheme {
            "s3" | "s3a" => Some(Self::S3),
            "abfss" | "abfs" | "az" => Some(Self::Azure),
            "gs" => Some(Self::Google),
            _ => None,
        }
    }

    /// The cloud of a URL; `None` for a path, and for a URL of anything else.
    pub fn from_url(url: &str) -> Option<Self> {
        Self::from_scheme(url.split_once("://")?.0)
    }

    /// Its name in messages.
    pub const fn name(self) -> &'static str {
        match self {
            Self::S3 => "S3",
            Self::Azure => "Azure",
            Self::Google => "Google Cloud Storage",
        }
    }
}

impl<'a> Account<'a> {
    /// The account of a host such as `account.dfs.core.windows.net` or `account.blob.core.windows.net`.
    pub fn parse(host: &'a str) -> Option<Self> {
        let (name, rest) = host.split_once('.')?;
        let domain = rest.strip_prefix("dfs.").or_else(|| rest.strip_prefix("blob."))?;
        (Self::is_name(name) && AZURE_DOMAINS.contains(&domain)).then_some(Self { name, domain })
    }

    /// Whether Azure allows this name for an account.
    pub fn is_name(name: &str) -> bool {
        (3..=24).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
    }

    /// The prefix of a storage profile for all its containers.
    pub fn prefix(self) -> String {
        format!("abfss://{}.dfs.{}", self.name, self.domain)
    }
}

impl<'a> Container<'a> {
    /// The container of a URL of Azure; `None` for other URLs, and for names that Azure does not allow.
    pub fn from_url(url: &'a str) -> Option<Self> {
        let (_, authority, _) = split(url).filter(|_| Cloud::from_url(url) == Some(Cloud::Azure))?;
        let (name, account) = match authority.split_once('@') {
            Some((name, host)) => (name, Some(Account::parse(host)?)),
            None => (authority, None),
        };
        let is_word = |word: &str| {
            !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
        };
        ((3..=63).contains(&name.len()) && name.split('-').all(is_word)).then_some(Self { name, account })
    }

    /// Why [`Self::from_url`] refuses a URL of Azure. It does not repeat one that may have a secret.
    pub fn refusal(url: &str) -> String {
        let has_password = split(url).is_some_and(|(_, authority, _)| authority.contains(':'));
        let found =
            if has_password { "a URL with a password or a port".to_owned() } else { format!("'{}'", root(url)) };
        format!(
            "expected abfss://container@account.dfs.core.windows.net/path or az://container/path, with small letters, digits \
             and '-' in the container's name; found {found}"
        )
    }

    /// Whether the two may be one container under two names.
    pub fn may_be_alias(self, other: Self) -> bool {
        let accounts = self.account.zip(other.account);
        self != other && self.name == other.name && accounts.is_none_or(|(one, other)| one.name == other.name)
    }
}

/// The one spelling of a URL: `s3` for `s3a`; for Azure, `abfss` with the host `dfs` where the account is named, else `az`.
pub fn canonical(url: &str) -> String {
    let Some((scheme, authority, path)) = split(url) else { return url.to_owned() };
    match Cloud::from_scheme(scheme) {
        Some(Cloud::S3) => format!("s3://{authority}{path}"),
        Some(Cloud::Azure) if authority.contains('.') => {
            format!("abfss://{}{path}", authority.replacen(".blob.", ".dfs.", 1))
        }
        Some(Cloud::Azure) => format!("az://{authority}{path}"),
        Some(Cloud::Google) | None => url.to_owned(),
    }
}

/// What names the store of a URL: `s3://bucket`, `abfss://container@account.dfs.core.windows.net`, or `file://` for all local
/// files. Paths of objects follow it after a slash.
pub fn root(url: &str) -> String {
    let Some((scheme, authority, _)) = split(url).filter(|(scheme, ..)| *scheme != "file") else {
        return "file://".to_owned();
    };
    let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    // The clients ignore a port and a login, so these must not make another store of the same one.
    let host = host.split(':').next().unwrap_or(host);
    match user.split(':').next().filter(|user| !user.is_empty() && Cloud::from_scheme(scheme) == Some(Cloud::Azure)) {
        Some(container) => canonical(&format!("{scheme}://{container}@{host}")),
        None => canonical(&format!("{scheme}://{host}")),
    }
}

/// Whether a URL has a user or a password before its host. A container of Azure stands there too, and is neither.
pub fn has_login(url: &str) -> bool {
    split(url).is_some_and(|(_, authority, _)| authority.contains('@')) && Container::from_url(url).is_none()
}

/// Scheme, authority, and all that follows.
fn split(url: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) = url.split_once("://")?;
    let (authority, path) = rest.split_at_checked(rest.find(['/', '?', '#']).unwrap_or(rest.len()))?;
    Some((scheme, authority, path))
}

#[cfg(test)]
mod tests {
    use super::*;

    const RAW: &str = "abfss://raw@acme.dfs.core.windows.net";

    #[test]
    fn all_spellings_of_a_store_have_one_root_and_two_containers_have_two() {
        for (url, expected) in [
            ("s3a://lake/a/b", "s3://lake"),
            ("s3://ann:secret@lake:9000/a", "s3://lake"),
            ("gs://lake?a/b", "gs://lake"),
            ("file://host/a", "file://"),
            ("abfs://raw@acme.dfs.core.windows.net/a@b", RAW),
            ("az://raw:secret@acme.blob.core.windows.net:1/a", RAW),
            ("abfss://gold@acme.dfs.core.windows.net", "abfss://gold@acme.dfs.core.windows.net"),
            ("abfs://raw/a", "az://raw"),
        ] {
            assert_eq!(root(url), expected, "{url}");
        }
        assert_eq!(canonical("az://raw@acme.blob.core.windows.net/a.blob.b/"), format!("{RAW}/a.blob.b/"));
        assert_eq!(canonical("file:///s3a://a"), "file:///s3a://a");
    }

    #[test]
    fn a_container_is_in_a_domain_of_azure_and_is_no_login() {
        assert!(!has_login(RAW) && !has_login("s3://lake/a@b") && has_login("s3://key@lake"));
        for url in [
            "abfss://raw@acme.dfs.core.windows.net.example.test/a",
            "abfss://raw:hunter2@acme.dfs.core.windows.net/a",
            "abfss://raw@ACME.dfs.core.windows.net/a",
            "abfss://acme.dfs.core.windows.net/raw",
            "az://a--b",
            "az://",
        ] {
            assert_eq!(Container::from_url(url), None, "{url}");
            assert!(!Container::refusal(url).contains("hunter2"));
        }
    }

    #[test]
    fn a_container_without_an_account_may_be_any_of_its_name() {
        let is_alias = |url| Container::from_url(RAW).unwrap().may_be_alias(Container::from_url(url).unwrap());
        assert!(is_alias("az://raw") && is_alias("az://raw@acme.dfs.core.chinacloudapi.cn"));
        assert!(!is_alias("az://gold") && !is_alias("az://raw@other.dfs.core.windows.net"));
        assert!(!is_alias("abfs://raw@acme.blob.core.windows.net"));
    }
}
