//! Pages below a path of a reverse proxy. Edge.
//!
//! The proxy takes the path off each request, and names it in a header. Pages are written for the root, and get the path on
//! their way out. So those of the leader get it, too, when another master shows them.

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, LOCATION, SET_COOKIE};
use http::{HeaderMap, HeaderValue, StatusCode};

/// The usual header, and the one that Spark reads.
const HEADERS: [&str; 2] = ["x-forwarded-prefix", "x-forwarded-context"];
/// The attributes of our pages that have paths. Text from outside cannot look like one, because its quotes are escaped.
const ATTRIBUTES: [&str; 5] = [" href", " src", " action", " formaction", " data-source"];
/// Each link of a page grows by a prefix.
const MOST_BYTES: usize = 200;

/// Puts the prefix of a request before the paths of its answer: in a page, a redirect and a cookie.
pub(crate) async fn below_prefix(request: Request, next: Next) -> Response {
    let prefix = prefix(request.headers());
    let response = next.run(request).await;
    let Some(prefix) = prefix else { return response };
    let (mut parts, body) = response.into_parts();
    move_headers(&mut parts.headers, &prefix);
    if !parts.headers.get(CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/html")) {
        return Response::from_parts(parts, body);
    }
    // Pages are in memory already.
    let Ok(page) = to_bytes(body, usize::MAX).await else { return StatusCode::INTERNAL_SERVER_ERROR.into_response() };
    parts.headers.remove(CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(moved(&String::from_utf8_lossy(&page), &prefix)))
}

/// The path that a proxy has taken off a request, without a slash at its end. Only plain segments count, so that it can lead to
/// no other host and needs no escaping.
pub fn prefix(headers: &HeaderMap) -> Option<String> {
    let prefix = HEADERS.iter().find_map(|name| headers.get(*name))?.to_str().ok()?.trim_end_matches('/');
    let is_plain = |segment: &str| {
        !matches!(segment, "" | "." | "..")
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~:@".contains(&byte))
    };
    (prefix.len() <= MOST_BYTES && prefix.strip_prefix('/')?.split('/').all(is_plain)).then(|| prefix.to_owned())
}

fn move_headers(headers: &mut HeaderMap, prefix: &str) {
    for (name, value) in headers.iter_mut() {
        let changed = match value.to_str() {
            Ok(path) if *name == LOCATION && path.starts_with('/') => format!("{prefix}{path}"),
            Ok(cookie) if *name == SET_COOKIE => cookie.replacen("; Path=/;", &format!("; Path={prefix};"), 1),
            _ => continue,
        };
        if let Ok(changed) = HeaderValue::from_str(&changed) {
            *value = changed;
        }
    }
}

fn moved(page: &str, prefix: &str) -> String {
    const OPENING: &str = "=\"/";
    let mut pieces = page.split(OPENING);
    let mut moved = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let is_path = ATTRIBUTES.iter().any(|name| moved.ends_with(name)) && !piece.starts_with('/');
        moved.extend(["=\"", if is_path { prefix } else { "" }, "/", piece]);
    }
    moved
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_path_is_a_prefix() {
        let found = |name: &'static str, value: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(name, HeaderValue::from_static(value));
            prefix(&headers)
        };
        assert_eq!(found("x-forwarded-prefix", "/lake/").as_deref(), Some("/lake"));
        assert_eq!(found("x-forwarded-context", "/proxy/lake-1").as_deref(), Some("/proxy/lake-1"));
        for wrong in ["", "/", "lake", "//other", "/\\other", "/a/../b", "/a\"b", "/a;b", "/a, /b", "http://other"] {
            assert_eq!(found("x-forwarded-prefix", wrong), None, "{wrong}");
        }
    }

    #[test]
    fn paths_of_a_page_get_the_prefix_and_nothing_else_does() {
        let page = r#"<a href="/">a</a><form action="/kill"><pre data-source="/logs?a=1"><script src="/a.js">"#;
        assert_eq!(moved(page, "/lake"), page.replace("=\"/", "=\"/lake/"));
        let others = r#"<a href="http://w/"><a href="//w"><a href="?a=1"><input value="/data"> href=&quot;/a&quot;"#;
        assert_eq!(moved(others, "/lake"), others);
    }
}
