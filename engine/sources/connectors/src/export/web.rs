//! Requests that bring rows to a server, to addresses alone that jobs may use. Edge.

use bytes::Bytes;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_engine_stores::http::client::{check, client, header, said, unanswered};
use lake_engine_stores::http::trust;
use lake_job::Setting;
use reqwest::header::{HeaderMap, LOCATION};
use reqwest::{Client, StatusCode};
use url::Url;

/// What is read of an answer.
const MOST_BYTES: usize = 1 << 20;
const MAX_REDIRECTS: usize = 10;

/// A server that takes rows.
pub(super) struct Server {
    client: Client,
    url: Url,
    /// For each request. Their values may be secrets.
    headers: HeaderMap,
}

/// What it answers.
pub(super) struct Reply {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Vec<u8>,
}

impl Server {
    /// Nothing is sent yet.
    ///
    /// # Errors
    /// `denied` for an address or a secret that jobs may not use, `not-found` for a secret that is not there, `invalid-job`
    /// for what is no address or no header.
    pub(super) fn new(stores: &Stores, url: &str, headers: &[(&str, &Setting)]) -> Result<Self> {
        let access = stores.access();
        let url = Url::parse(url);
        let url = url.map_err(|_| EngineError::invalid("url", "expected an address such as https://host:port"))?;
        check(access, &url, "check 'url'")?;
        let headers = headers.iter().map(|(name, setting)| header(access, name, setting)).collect::<Result<_>>()?;
        Ok(Self { client: client(access)?, url, headers })
    }

    /// Its address, for people.
    pub(super) fn shown(&self) -> String {
        trust::shown(&self.url)
    }

    /// One request, with these parameters behind those of the address. It follows redirects that keep the POST and the host:
    /// rows go to no other server than the job names.
    ///
    /// # Errors
    /// `unavailable` when there is no answer; `denied` when the name leads to an address that jobs may not use.
    pub(super) async fn post(&self, query: &[(&str, &str)], headers: HeaderMap, body: Bytes) -> Result<Reply> {
        let mut url = self.url.clone();
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        let mut reply = self.post_once(&url, headers.clone(), body.clone()).await?;
        for _ in 0..MAX_REDIRECTS {
            let place = reply.headers.get(LOCATION).filter(|_| matches!(reply.status.as_u16(), 307 | 308));
            let next = place.and_then(|place| url.join(std::str::from_utf8(place.as_bytes()).ok()?).ok());
            let Some(next) = next.filter(|next| trust::has_secrets(&self.url, next)) else { break };
            url = next;
            reply = self.post_once(&url, headers.clone(), body.clone()).await?;
        }
        Ok(reply)
    }

    async fn post_once(&self, url: &Url, headers: HeaderMap, body: Bytes) -> Result<Reply> {
        let request = self.client.post(url.clone()).headers(self.headers.clone()).headers(headers).body(body);
        let mut response = request.send().await.map_err(|error| unanswered(&self.url, &error))?;
        let (status, headers, mut body) = (response.status(), response.headers().clone(), Vec::new());
        while let Some(part) = response.chunk().await.map_err(|error| unanswered(&self.url, &error))? {
            body.extend_from_slice(&part);
            if body.len() > MOST_BYTES {
                break;
            }
        }
        Ok(Reply { status, headers, body })
    }

    /// What a refusal says, as the end of a sentence, without the secrets that the server was sent.
    pub(super) fn said(&self, reply: &Reply) -> String {
        said(&self.headers, &reply.body)
    }
}

#[cfg(test)]
mod tests {
    use lake_engine_stores::Profiles;
    use lake_proto::ErrorClass;

    use super::*;

    #[test]
    fn a_refusal_is_shown_unless_it_may_repeat_a_name_or_a_password() {
        let shown = |header: &'static str, answer: &str| {
            let mut value = reqwest::header::HeaderValue::from_static(header);
            value.set_sensitive(true);
            let mut sent = HeaderMap::new();
            sent.insert(reqwest::header::AUTHORIZATION, value);
            said(&sent, answer.as_bytes())
        };
        // The name is ann, and the password open&sesame.
        let login = "Basic YW5uOm9wZW4mc2VzYW1l";
        assert_eq!(shown(login, "row 2 has no email"), " and said: row 2 has no email");
        for answer in ["wrong: open&sesame", "wrong: open%26sesame", "ann is not known", login] {
            assert_eq!(shown(login, answer), "", "{answer}");
        }
        assert_eq!(shown("Basic not base64", "row 2 has no email"), "");
    }

    #[test]
    fn an_address_that_is_none_of_the_web_is_refused_in_words_about_the_export() {
        let error = Server::new(&Stores::new(Profiles::default()), "clickhouse://ch.example:9000", &[]).err().unwrap();
        assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "http-refused"));
        let text = error.to_string();
        assert!(text.contains("begins with http:// or https://: check 'url'") && !text.contains("paging"), "{text}");
    }
}
