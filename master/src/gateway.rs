//! The gateway whose pages this master shows as its own, and how it is asked in the name of a visitor. Edge
//! (docs/design/records-and-console.md#the-console).

use std::net::ToSocketAddrs as _;
use std::sync::Arc;
use std::time::Duration;

use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method};
use lake_http::{Remote, relayed};
use lake_proto::{ErrorClass, Fault};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::redirect::Policy;
use reqwest::{Client, RequestBuilder};
use tokio::sync::{Mutex, OnceCell};
use tokio::task::spawn_blocking;
use url::Url;

use crate::security::{Admitted, Security};

const CONNECT_LIMIT: Duration = Duration::from_secs(5);
const TRUST_HINT: &str = "its certificate must be for the host in --gateway, and from an authority of the system, or of the \
                          file that SSL_CERT_FILE names at the start of the master";
const PROXY_HEADERS: [&str; 4] = ["forwarded", "via", "x-forwarded-", "x-real-ip"];

pub(crate) struct Gateway {
    /// Scheme, host and port.
    origin: String,
    /// Made at the first request: it reads the authorities of the system.
    client: OnceCell<Client>,
}

/// Looks up one name at a time. The name of a gateway that is not started may take a name server long, also after the request has
/// timed out. Each lookup holds one of the few blocking threads that draw pages and look up the other masters.
#[derive(Default)]
struct SerialResolver(Arc<Mutex<()>>);

impl Resolve for SerialResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let (lock, host) = (Arc::clone(&self.0), name.as_str().to_owned());
        Box::pin(async move {
            let turn = lock.lock_owned().await;
            let lookup = spawn_blocking(move || {
                let _turn = turn;
                (host, 0_u16).to_socket_addrs()
            });
            let addresses: Addrs = Box::new(lookup.await??);
            Ok::<_, Box<dyn std::error::Error + Send + Sync>>(addresses)
        })
    }
}

impl Gateway {
    pub(crate) fn new(url: &Url) -> Self {
        Self { origin: url.origin().ascii_serialization(), client: OnceCell::new() }
    }

    pub(crate) fn origin(&self) -> &str {
        &self.origin
    }

    /// A request that says who the visitor is. Neither their token nor their session goes with it.
    ///
    /// # Errors
    /// `unavailable` when no client can be made; `invalid-job` (code `path`) for a path that a URL would change.
    pub(crate) async fn request(
        &self,
        security: &Security,
        visitor: &Parts,
        method: Method,
        path_and_query: &str,
    ) -> Result<RequestBuilder, Fault> {
        let build = async || {
            let builder = Client::builder().no_proxy().redirect(Policy::none()).connect_timeout(CONNECT_LIMIT);
            builder.dns_resolver(Arc::new(SerialResolver::default())).build()
        };
        let client = self.client.get_or_try_init(build).await.map_err(|error| self.unreachable(&error))?;
        Ok(client.request(method, self.url(path_and_query)?).headers(identity(security, visitor)))
    }

    /// A URL resolves `..` and takes `\` for `/`, which would lead a name in the path to routes that do not ask who the visitor is.
    fn url(&self, path_and_query: &str) -> Result<Url, Fault> {
        let asked = format!("{}{path_and_query}", relayed::PREFIX);
        let path = asked.split('?').next().unwrap_or_default();
        let url = Url::parse(&format!("{}{asked}", self.origin)).ok().filter(|url| url.path() == path);
        url.ok_or_else(|| {
            Fault::new(ErrorClass::InvalidJob, "path", "the path has a name that must be written with % escapes")
        })
    }

    /// Why it has given no answer.
    pub(crate) fn unreachable(&self, error: &reqwest::Error) -> Fault {
        let causes = std::iter::successors(std::error::Error::source(error), |cause| cause.source());
        let cause = causes.last().map(|cause| format!(" ({cause})")).unwrap_or_default();
        // Only the text shows it: reqwest wraps the error of rustls in one that hides it.
        let problem = if cause.contains("invalid peer certificate") {
            format!("is not trusted{cause}: {TRUST_HINT}")
        } else {
            format!("does not answer{cause}: start it, or correct --gateway")
        };
        let message = format!("the gateway at {} {problem}", self.origin);
        Fault::new(ErrorClass::Unavailable, "gateway", message)
    }
}

fn identity(security: &Security, visitor: &Parts) -> HeaderMap {
    let (admitted, remote) = (visitor.extensions.get::<Admitted>(), visitor.extensions.get::<Remote>());
    // Behind a proxy on this host, everybody comes from this host.
    let is_proxied =
        visitor.headers.keys().any(|name| PROXY_HEADERS.iter().any(|start| name.as_str().starts_with(start)));
    let is_trusted = match security.is_required {
        true => admitted.is_some_and(Admitted::is_administrator),
        false => !is_proxied && remote.is_some_and(|remote| remote.address.is_loopback()),
    };
    let values = [
        (relayed::VISITOR, Some(if is_trusted { relayed::TRUSTED } else { "other" }.to_owned())),
        (relayed::TICKET, admitted.and_then(|admitted| security.ticket(admitted))),
        (relayed::ADDRESS, remote.map(|remote| remote.address.to_string())),
    ];
    values.into_iter().filter_map(|(name, value)| Some((name, HeaderValue::from_str(&value?).ok()?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_lookup_waits_for_the_one_before_it() {
        let resolver = SerialResolver::default();
        let earlier = resolver.0.lock().await;
        let mut lookup = resolver.resolve("localhost".parse().unwrap());
        assert!(tokio::time::timeout(Duration::from_millis(100), &mut lookup).await.is_err());
        drop(earlier);
        assert!(lookup.await.unwrap().next().unwrap().ip().is_loopback());
    }

    #[test]
    fn a_name_in_a_path_leads_to_no_other_route() {
        let gateway = Gateway::new(&"http://g1:8082".parse().unwrap());
        assert_eq!(gateway.url("/tables/a/b%2Fc?x=..").unwrap().as_str(), "http://g1:8082/relayed/tables/a/b%2Fc?x=..");
        for path in [r"/branches/..\..\data\orders", "/tables/../../metrics", "/tables/%2e%2e/%2E%2E/version"] {
            assert_eq!(gateway.url(path).unwrap_err().code, "path", "{path}");
        }
    }
}
