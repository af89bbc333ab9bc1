//! The way from one answer to the next. Pure.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::http::trust::reached_as;
use lake_job::{HttpSource, PageSize, Paging};
use url::{Url, form_urlencoded};

use super::records::Page;

/// Where a source is on its way through its answers.
#[derive(Debug)]
pub(super) struct Way {
    /// The source's URL, with the number of records that an answer is to have.
    home: Url,
    paging: Option<Paging>,
    /// What was asked for so far: an answer that comes twice would have its rows there twice.
    asked: BTreeSet<String>,
    last: Url,
    records: u64,
    pages: u64,
    /// Of the records of the last answer.
    digest: Option<u64>,
}

impl Way {
    /// The way of a source, and its first step.
    pub(super) fn new(source: &HttpSource, url: &Url) -> (Self, Url) {
        let home = match source.paging.as_ref().and_then(Paging::size) {
            Some(PageSize { parameter, records }) => with(url, parameter, &records.to_string()),
            None => url.clone(),
        };
        let first = match &source.paging {
            Some(Paging::Offset { parameter, .. }) => with(&home, parameter, "0"),
            Some(Paging::Page { parameter, first, .. }) => with(&home, parameter, &first.to_string()),
            Some(Paging::Link { .. } | Paging::Cursor { .. }) | None => home.clone(),
        };
        let (paging, asked) = (source.paging.clone(), BTreeSet::from([first.to_string()]));
        (Self { home, paging, asked, last: first.clone(), records: 0, pages: 0, digest: None }, first)
    }

    /// The next step after the answer of `url`, whose header `Link` was `links`; `None` at the end.
    ///
    /// # Errors
    /// `invalid-job` (code `http-paging`) when the way leads in a circle, or to no address.
    pub(super) fn next(&mut self, url: &Url, links: &str, page: &Page) -> Result<Option<Url>> {
        let Some(paging) = &self.paging else { return Ok(None) };
        self.pages += 1;
        self.records += page.records as u64;
        let next = match paging {
            Paging::Link { field: None, .. } => next_link(links).map(|link| self.linked(url, link)).transpose()?,
            Paging::Link { field: Some(_), .. } => {
                page.next.as_deref().map(|link| self.linked(url, link)).transpose()?
            }
            Paging::Cursor { parameter, .. } => page.next.as_deref().map(|cursor| with(&self.home, parameter, cursor)),
            // A server may give fewer records than it was asked for, so that only an empty answer is the last one.
            Paging::Offset { .. } | Paging::Page { .. } if page.records == 0 => None,
            Paging::Offset { parameter, .. } => {
                self.refuse_repeat(parameter, page)?;
                Some(with(&self.home, parameter, &self.records.to_string()))
            }
            Paging::Page { parameter, first, .. } => {
                self.refuse_repeat(parameter, page)?;
                Some(with(&self.home, parameter, &(u64::from(*first) + self.pages).to_string()))
            }
        };
        self.digest = Some(digest(page));
        if let Some(next) = &next
            && !self.asked.insert(next.to_string())
        {
            // Some servers end by repeating their last cursor.
            if (page.text.is_empty() && self.last == *next) || page.hints.has_more == Some(false) {
                return Ok(None);
            }
            let message = "an answer leads back to one that was read before, and its records would be there twice: check \
                           'paging' against what the server says about it";
            return Err(EngineError::invalid("http-paging", message));
        }
        if let Some(next) = &next {
            self.last = next.clone();
        }
        Ok(next)
    }

    fn linked(&self, url: &Url, link: &str) -> Result<Url> {
        let found = url.join(link.trim()).map_err(|error| {
            let message =
                format!("what the answer has for the address of the next one is none ({error}): check 'paging'");
            EngineError::invalid("http-paging", message)
        })?;
        Ok(reached_as(&self.home, found))
    }

    /// A server that does not know the parameter gives its first records for ever.
    fn refuse_repeat(&self, parameter: &str, page: &Page) -> Result<()> {
        if self.digest != Some(digest(page)) {
            return Ok(());
        }
        let message = format!(
            "two answers in a row have the same records: the server does not seem to know the parameter '{parameter}'; name \
             the right one in 'paging'"
        );
        Err(EngineError::invalid("http-paging", message))
    }
}

fn digest(page: &Page) -> u64 {
    let mut hash = DefaultHasher::new();
    page.text.hash(&mut hash);
    hash.finish()
}

/// The address with this parameter, in the place of any other value that it has.
fn with(url: &Url, name: &str, value: &str) -> Url {
    let is_other = |pair: &&str| form_urlencoded::parse(pair.as_bytes()).next().is_some_and(|(key, _)| key != name);
    let mut pairs: Vec<&str> = url.query().unwrap_or_default().split('&').filter(is_other).collect();
    let own = form_urlencoded::Serializer::new(String::new()).append_pair(name, value).finish();
    pairs.push(&own);
    let query = pairs.join("&");
    let mut url = url.clone();
    url.set_query(Some(&query));
    url
}

/// The address in a header `Link` (RFC 8288) whose relation is `next`.
pub(super) fn next_link(header: &str) -> Option<&str> {
    let mut rest = header;
    while let Some((_, link)) = rest.split_once('<') {
        let (target, parameters) = link.split_once('>')?;
        let (mut own, others) = cut(parameters, ',');
        while !own.is_empty() {
            let (parameter, after) = cut(own, ';');
            if is_next(parameter) {
                return Some(target);
            }
            own = after;
        }
        rest = others;
    }
    None
}

/// What is before and after the first separator outside of quotes.
fn cut(text: &str, separator: char) -> (&str, &str) {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let end = text.find(|letter: char| {
        is_quoted ^= letter == '"' && !is_escaped;
        is_escaped = is_quoted && !is_escaped && letter == '\\';
        letter == separator && !is_quoted
    });
    let (before, after) = text.split_at(end.unwrap_or(text.len()));
    (before, after.strip_prefix(separator).unwrap_or_default())
}

fn is_next(parameter: &str) -> bool {
    let Some((name, value)) = parameter.split_once('=') else { return false };
    let mut relations = value.trim().trim_matches('"').split_whitespace();
    name.trim().eq_ignore_ascii_case("rel") && relations.any(|relation| relation.eq_ignore_ascii_case("next"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_link_is_found_among_others() {
        for (header, expected) in [
            ("", None),
            (r#"<https://a.example/?page=2>; title="5\" disks"; rel=next"#, Some("?page=2")),
            ("<https://a.example/?page=2>; rel=\"next\", <https://a.example/?page=9>; rel=\"last\"", Some("?page=2")),
            (
                "<https://a.example/?page=1>; rel=prev,<https://a.example/?ids=1,2;3>; REL=\"last Next\"",
                Some("?ids=1,2;3"),
            ),
            ("<https://a.example/?page=1>; title=\"a, <b>; rel=next\"; rel=\"prev\"", None),
            ("<https://a.example/?page=2", None),
        ] {
            let found = next_link(header).map(|link| link.trim_start_matches("https://a.example/"));
            assert_eq!(found, expected, "{header}");
        }
    }

    #[test]
    fn a_parameter_takes_the_place_of_its_older_value_and_others_stay_as_they_are_written() {
        let url: Url = "https://a.example/x?since=2026-01-01%2B00&page=1&a=b%20c".parse().unwrap();
        assert_eq!(with(&url, "page", "2 &").as_str(), "https://a.example/x?since=2026-01-01%2B00&a=b%20c&page=2+%26");
        assert_eq!(with(&"https://a.example/x".parse().unwrap(), "page", "2").as_str(), "https://a.example/x?page=2");
    }
}
