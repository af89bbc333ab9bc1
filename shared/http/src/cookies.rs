//! The names of cookies with sessions. Pure.
//!
//! A browser has one cookie of a name for all ports of a host. So each port gets a name of its own, and no sign-in replaces that
//! of another cluster. A server looks at all of them, because the masters of one cluster share their sessions.

use http::HeaderMap;
use http::header::{COOKIE, HOST, ORIGIN};

/// The name for the port that the request names: `base`, or `base-8080`.
pub fn cookie_name(headers: &HeaderMap, base: &str) -> String {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let port = host.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    port.map_or_else(|| base.to_owned(), |port| format!("{base}-{port}"))
}

/// The values of the cookies that have such a name, those of the request's own port first.
pub fn cookie_values<'a>(headers: &'a HeaderMap, base: &str) -> Vec<&'a str> {
    let is_port = |rest: &str| rest.strip_prefix('-').is_some_and(|port| port.parse::<u16>().is_ok());
    let is_wanted = |name: &str| name.strip_prefix(base).is_some_and(|rest| rest.is_empty() || is_port(rest));
    let lines = headers.get_all(COOKIE).iter().filter_map(|line| line.to_str().ok());
    let cookies = lines.flat_map(|line| line.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
    let mut found: Vec<(&str, &str)> = cookies.filter(|(name, _)| is_wanted(name)).collect();
    let own = cookie_name(headers, base);
    found.sort_by_key(|(name, _)| *name != own.as_str());
    found.into_iter().map(|(_, value)| value).collect()
}

/// Whether a form was sent from a page with TLS. A proxy may have ended that before the request got here.
pub fn is_from_tls(headers: &HeaderMap) -> bool {
    headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https://"))
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn each_port_has_a_name_and_its_own_cookie_comes_first() {
        for (host, name, values) in [
            ("lake:8180", "s-8180", ["c", "a", "b"]),
            ("[::1]:8080", "s-8080", ["b", "a", "c"]),
            ("[::1]", "s", ["a", "b", "c"]),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(HOST, HeaderValue::from_static(host));
            headers.insert(COOKIE, HeaderValue::from_static("s=a; s-8080=b; other=x; s-other=y; s-8180=c"));
            assert_eq!(cookie_name(&headers, "s"), name);
            assert_eq!(cookie_values(&headers, "s"), values);
        }
    }
}
