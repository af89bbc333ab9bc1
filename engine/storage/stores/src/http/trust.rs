//! Which addresses get the secrets of a source. Pure.

use url::Url;

/// Whether a request to `url` may have the secrets that are meant for the host of `home`. A server may send its clients from
/// plain HTTP to its encrypted port, and not back.
pub fn has_secrets(home: &Url, url: &Url) -> bool {
    let is_upgrade =
        home.scheme() == "http" && url.scheme() == "https" && home.port().is_none() && url.port().is_none();
    home.origin() == url.origin() || (is_upgrade && home.host() == url.host())
}

/// An address that a server gives for its next answer. Behind a proxy that speaks TLS for it, it does not know that it is
/// reached by `https`.
pub fn reached_as(home: &Url, mut url: Url) -> Url {
    let is_plain = home.scheme() == "https" && url.scheme() == "http";
    if is_plain && home.host() == url.host() && home.port().is_none() && url.port().is_none() {
        // It can: both schemes have hosts.
        let _ = url.set_scheme("https");
    }
    url
}

/// An address for people: what follows the path may have a secret.
pub fn shown(url: &Url) -> String {
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    format!("{}://{}{port}{}", url.scheme(), url.host_str().unwrap_or_default(), url.path())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_of_the_source_gets_secrets_and_never_in_plain_text_instead_of_encrypted() {
        for (home, url, expected) in [
            ("https://shop.example/a", "https://shop.example/b?page=2", true),
            ("https://shop.example/a", "https://shop.example:443/b", true),
            ("http://shop.example/a", "https://shop.example/a", true),
            ("https://shop.example/a", "http://shop.example/a", false),
            ("https://shop.example/a", "https://shop.example:8443/a", false),
            ("https://shop.example/a", "https://files.shop.example/a", false),
            ("https://shop.example/a", "https://shop.example.org/a", false),
            ("http://shop.example:8080/a", "https://shop.example/a", false),
        ] {
            assert_eq!(has_secrets(&home.parse().unwrap(), &url.parse().unwrap()), expected, "{home} {url}");
        }
    }

    #[test]
    fn a_server_behind_a_proxy_is_reached_as_before() {
        let home = "https://shop.example/a".parse().unwrap();
        for (url, expected) in [
            ("http://shop.example/a?page=2", "https://shop.example/a?page=2"),
            ("http://other.example/a", "http://other.example/a"),
            ("http://shop.example:8080/a", "http://shop.example:8080/a"),
        ] {
            assert_eq!(reached_as(&home, url.parse().unwrap()).as_str(), expected);
        }
        assert_eq!(shown(&"https://shop.example:8443/a/b?key=1#x".parse().unwrap()), "https://shop.example:8443/a/b");
    }
}
