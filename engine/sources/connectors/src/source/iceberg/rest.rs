//! A client of Iceberg's REST catalogue, to read. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_iceberg::metadata::TableMetadata;
use lake_engine_iceberg::unsupported;
use lake_engine_stores::Stores;
use lake_engine_stores::http::client::{check, client, is_retryable, said, unanswered};
use lake_proto::ErrorClass;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, RequestBuilder, StatusCode};
use serde_json::Value;
use url::Url;

use super::IcebergTable;

const ATTEMPTS: u32 = 4;
const BACKOFF: Duration = Duration::from_millis(200);
const MAX_PAGES: usize = 10_000;
/// Between the levels of a namespace.
const SEPARATOR: &str = "\u{1f}";

/// A catalogue whose configuration was read. Never shown: it has secrets.
pub struct RestCatalog {
    stores: Arc<Stores>,
    client: Client,
    headers: HeaderMap,
    /// With `v1` and the prefix.
    base: Url,
}

impl RestCatalog {
    /// `options` are those of Iceberg's clients: `uri`, `warehouse`, `prefix`, `token`, `credential` with `scope`, `audience`,
    /// `resource` and `oauth2-server-uri`, and `header.…`.
    ///
    /// # Errors
    /// `invalid-job` for options that cannot be used; `denied` when the catalogue refuses them; `unavailable` without an answer.
    pub async fn connect(stores: &Arc<Stores>, options: &BTreeMap<String, String>) -> Result<Self> {
        let option = |key: &str| options.get(key).map(String::as_str).filter(|value| !value.is_empty());
        let is_signed = option("rest.sigv4-enabled").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        if is_signed
            || option("rest.auth.type").is_some_and(|kind| !["none", "oauth2"].contains(&kind.to_lowercase().as_str()))
        {
            return Err(unsupported(
                "a REST catalog is asked with a 'token' or a 'credential' of OAuth2, or without a login",
            ));
        }
        let uri = web_address(stores, option("uri").unwrap_or_default())?;
        let mut catalog = Self {
            stores: stores.clone(),
            client: client(stores.access())?,
            headers: HeaderMap::new(),
            base: below(&uri, ["v1"]),
        };
        for (name, value) in options.iter().filter_map(|(key, value)| Some((key.strip_prefix("header.")?, value))) {
            let name =
                HeaderName::try_from(name).map_err(|_| unsupported(format!("'{name}' is no name of a header")))?;
            catalog.set_header(name, value)?;
        }
        let token = match (option("token"), option("credential")) {
            (None, Some(credential)) => {
                let server = option("oauth2-server-uri").map(|server| web_address(stores, server)).transpose()?;
                let server = server.unwrap_or_else(|| below(&catalog.base, ["oauth", "tokens"]));
                let asked = [("scope", "catalog"), ("audience", ""), ("resource", "")];
                let asked = asked.map(|(key, default)| (key, option(key).unwrap_or(default)));
                Some(catalog.log_in(&server, credential, &asked).await?)
            }
            (token, _) => token.map(str::to_owned),
        };
        if let Some(token) = token {
            catalog.set_header(AUTHORIZATION, &format!("Bearer {token}"))?;
        }
        let mut url = below(&catalog.base, ["config"]);
        if let Some(warehouse) = option("warehouse") {
            url.query_pairs_mut().append_pair("warehouse", warehouse);
        }
        let config = catalog.get(&url).await?;
        if let Some(moved) = config["overrides"]["uri"].as_str() {
            let moved = web_address(stores, moved)?;
            if uri.scheme() == "https" && moved.scheme() != "https" {
                return Err(unsupported(
                    "the catalog sends its clients to an address without TLS: correct its 'uri' there",
                ));
            }
            catalog.base = below(&moved, ["v1"]);
        }
        let prefix =
            config["overrides"]["prefix"].as_str().or(option("prefix")).or(config["defaults"]["prefix"].as_str());
        // Servers give the prefix as it stands in a URL.
        let path = format!("{}/{}", catalog.base.path(), prefix.unwrap_or_default().trim_matches('/'));
        catalog.base.set_path(&path);
        Ok(catalog)
    }

    /// # Errors
    /// `not-found` (code `table`) when there is none; else as [`Self::connect`].
    pub async fn load_table(&self, namespace: &[String], table: &str) -> Result<IcebergTable> {
        let mut answer =
            self.get(&below(&self.base, ["namespaces", &namespace.join(SEPARATOR), "tables", table])).await?;
        let metadata = TableMetadata::from_json(answer.get_mut("metadata").map(Value::take).unwrap_or_default())?;
        Ok(IcebergTable { stores: self.stores.clone(), metadata })
    }

    /// The tables in a namespace.
    ///
    /// # Errors
    /// As [`Self::load_table`].
    pub async fn tables(&self, namespace: &[String]) -> Result<Vec<String>> {
        let listed =
            self.list(&below(&self.base, ["namespaces", &namespace.join(SEPARATOR), "tables"]), "identifiers").await?;
        Ok(listed.iter().filter_map(|table| table["name"].as_str().map(str::to_owned)).collect())
    }

    /// Those right below `parent`, with dots between their levels.
    ///
    /// # Errors
    /// As [`Self::load_table`].
    pub async fn namespaces(&self, parent: &[String]) -> Result<Vec<String>> {
        let mut url = below(&self.base, ["namespaces"]);
        if !parent.is_empty() {
            url.query_pairs_mut().append_pair("parent", &parent.join(SEPARATOR));
        }
        let dotted =
            |levels: &Value| Some(levels.as_array()?.iter().filter_map(Value::as_str).collect::<Vec<_>>().join("."));
        Ok(self.list(&url, "namespaces").await?.iter().filter_map(dotted).collect())
    }

    async fn list(&self, url: &Url, key: &str) -> Result<Vec<Value>> {
        let (mut items, mut page_url) = (Vec::new(), url.clone());
        for _ in 0..MAX_PAGES {
            let page = self.get(&page_url).await?;
            items.extend(page[key].as_array().into_iter().flatten().cloned());
            let Some(token) = page["next-page-token"].as_str().filter(|token| !token.is_empty()) else {
                return Ok(items);
            };
            page_url = url.clone();
            page_url.query_pairs_mut().append_pair("pageToken", token);
        }
        Err(unsupported(format!("the catalog's list has more than {MAX_PAGES} pages")))
    }

    async fn log_in(&self, server: &Url, credential: &str, asked: &[(&str, &str)]) -> Result<String> {
        let (id, secret) = credential.split_once(':').unwrap_or(("", credential));
        let form = [("grant_type", "client_credentials"), ("client_id", id), ("client_secret", secret)];
        let form: Vec<_> = form.iter().chain(asked).filter(|(_, value)| !value.is_empty()).collect();
        // A refusal may repeat the secret, so its text is not shown.
        let denied = || {
            EngineError::new(
                ErrorClass::Denied,
                "http-denied",
                "the catalog gives no token: check its 'credential' and 'scope'",
            )
        };
        match self.send(server, || self.client.post(server.clone()).headers(self.headers.clone()).form(&form)).await? {
            (status, body) if status.is_success() => {
                let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
                answer["access_token"].as_str().map(str::to_owned).ok_or_else(denied)
            }
            _ => Err(denied()),
        }
    }

    async fn get(&self, url: &Url) -> Result<Value> {
        let (status, body) = self.send(url, || self.client.get(url.clone()).headers(self.headers.clone())).await?;
        let message = |remedy: &str| {
            format!("the catalog answered {status} at {}{}; {remedy}", url.path(), said(&self.headers, &body))
        };
        match status.as_u16() {
            200 => serde_json::from_slice(&body)
                .map_err(|_| EngineError::invalid("http-refused", message("check its 'uri'"))),
            401 | 403 => {
                Err(EngineError::new(ErrorClass::Denied, "http-denied", message("check its 'token' or 'credential'")))
            }
            404 => Err(EngineError::not_found(ErrorCode::Table, message("check the name"))),
            429 | 500.. => Err(EngineError::unavailable("http-unavailable", message("try again later"))),
            _ => Err(EngineError::invalid("http-refused", message("check its 'uri' and 'warehouse'"))),
        }
    }

    async fn send(&self, url: &Url, request: impl Fn() -> RequestBuilder) -> Result<(StatusCode, bytes::Bytes)> {
        let mut attempt = 1;
        loop {
            let exchange = async {
                let response = request().send().await?;
                let (status, may_pass) =
                    (response.status(), is_retryable(response.status().as_u16(), response.headers()));
                Ok((status, may_pass, response.bytes().await?))
            };
            match exchange.await.map_err(|error| unanswered(url, &error)) {
                Ok((status, may_pass, body)) if !may_pass || attempt == ATTEMPTS => return Ok((status, body)),
                Err(error) if !error.is_transient() || attempt == ATTEMPTS => return Err(error),
                _ => tokio::time::sleep(BACKOFF * 2_u32.pow(attempt)).await,
            }
            attempt += 1;
        }
    }

    fn set_header(&mut self, name: HeaderName, value: &str) -> Result<()> {
        let mut value =
            HeaderValue::try_from(value).map_err(|_| unsupported(format!("the header {name} has a line break")))?;
        value.set_sensitive(true);
        self.headers.insert(name, value);
        Ok(())
    }
}

fn web_address(stores: &Stores, address: &str) -> Result<Url> {
    let url = Url::parse(address).map_err(|_| unsupported("a REST catalog needs a 'uri' such as http://host:8181"))?;
    check(stores.access(), &url, "check the catalog's 'uri'").map(|()| url)
}

fn below<const N: usize>(url: &Url, segments: [&str; N]) -> Url {
    let mut url = url.clone();
    if let Ok(mut path) = url.path_segments_mut() {
        path.pop_if_empty().extend(segments);
    }
    url
}
