//! Secrets, which are known by their names. Neither pages nor API show them. Pure.
//!
//! Our settings and the jobs that `lake-job` reads have references in the place of secrets. A job that another client has
//! made may have the secrets themselves.

use lake_job::HttpSource;
use url::form_urlencoded;

/// Parts of the names of secrets.
const SECRET: [&str; 6] = ["secret", "password", "token", "credential", "access_key", "account_key"];

/// The value as anybody may see it.
pub fn shown_value(key: &str, value: &str) -> String {
    if is_secret(key) { "(not shown)".to_owned() } else { without_password(value) }
}

/// The key under which the value of an HTTP header is shown or not.
pub(crate) fn key_of_header(name: &str) -> &'static str {
    if HttpSource::is_secret_header(name) { "secret" } else { "header" }
}

/// A URL without what stands between its scheme and its host, but for the name of a user, and without a query that has a
/// secret.
pub(crate) fn without_password(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
    let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let (authority, path) = rest.split_at(end);
    let path = path.split_once('?').filter(|(_, query)| has_secret(query)).map_or(path, |(path, _)| path);
    match authority.rsplit_once('@') {
        Some((user, host)) => {
            let name = user.split(':').next().unwrap_or_default();
            let hidden = if user.contains(':') { ":…" } else { "" };
            format!("{scheme}://{name}{hidden}@{host}{path}")
        }
        None => format!("{scheme}://{authority}{path}"),
    }
}

/// Whether the value of this name is a secret.
fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    SECRET.iter().any(|part| name.contains(part))
}

/// Whether the query part of a URL has a secret.
fn has_secret(query: &str) -> bool {
    form_urlencoded::parse(query.as_bytes()).any(|(name, _)| is_secret(&name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_known_by_its_name() {
        assert!(["AWS_SECRET_ACCESS_KEY", "sslpassword", "session_token"].into_iter().all(is_secret));
        assert!(!["endpoint", "allow_http", "port"].into_iter().any(is_secret));
        assert!(has_secret("sslmode=require&pass%77ord=x") && !has_secret("sslmode=password") && !has_secret(""));
    }

    #[test]
    fn a_url_keeps_its_user_and_loses_the_password() {
        for (url, expected) in [
            ("s3://bucket/a@b:c", "s3://bucket/a@b:c"),
            ("postgres://u:p@h:5432/d", "postgres://u:…@h:5432/d"),
            ("postgres://u:p@ss@h/d", "postgres://u:…@h/d"),
            ("postgres://u@h/d", "postgres://u@h/d"),
            ("postgres://u@h/d?sslmode=require", "postgres://u@h/d?sslmode=require"),
            ("postgres://h/d?user=u&sslpassword=p", "postgres://h/d"),
            ("/a/b:c@d", "/a/b:c@d"),
        ] {
            assert_eq!(without_password(url), expected);
        }
    }
}
