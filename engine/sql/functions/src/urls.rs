//! `parse_url`, by the grammar of RFC 2396 as Java's `URI` reads it. No part is normalized or decoded. Pure.

use std::net::Ipv6Addr;
use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;

use crate::arguments::{Kind, takes};
use crate::call::{Call, OnError};
use crate::function::{function, gives};

/// What each part may have beside letters, digits, `MARKS` and escapes.
const MARKS: &str = "_-!.~'()*";
const IN_USER: &str = ";:&=+$,";
const IN_AUTHORITY: &str = ";:&=+$,@";
const IN_PATH: &str = ";:&=+$,@/";
const IN_QUERY: &str = ";:&=+$,@/?[]";

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let parser = |names, on_error, parse: Parser| {
        function(names, takes(2, &[Kind::Text; 3]), gives(DataType::Utf8), move |call| parts(call, on_error, parse))
    };
    vec![
        parser("parse_url", OnError::Fail, parse_strictly),
        parser("try_parse_url", OnError::Null, parse_strictly),
        parser("parse_url_leniently", OnError::Fail, parse_leniently),
    ]
}

type Parser = fn(&str) -> Option<Url<'_>>;

fn parse_strictly(string: &str) -> Option<Url<'_>> {
    Url::split(string).filter(has_valid_characters)
}

/// Stored jobs may have URLs with blanks, or without a scheme.
fn parse_leniently(string: &str) -> Option<Url<'_>> {
    Url::split(string.trim_ascii()).or_else(|| (!string.contains("://")).then(Url::default))
}

fn parts(call: &Call<'_>, on_error: OnError, parse: Parser) -> Result<ArrayRef> {
    let (urls, names, keys) = (call.texts(0)?, call.texts(1)?, call.texts_or(2, "")?);
    let has_key = call.len() > 2;
    call.write_texts(|row, result| {
        let (Some(string), Some(name), Some(key)) = (urls.get(row), names.get(row), keys.get(row)) else {
            return Ok(None);
        };
        if has_key && name != "QUERY" {
            return Ok(None);
        }
        let url = match parse(string) {
            Some(url) => url,
            None if on_error == OnError::Null => return Ok(None),
            None => return exec_err!("'{string}' is no valid URL; try_parse_url gives NULL for it"),
        };
        let part = if has_key { url.parameter(key) } else { url.part(name) };
        Ok(part.map(|part| result.push_str(part)))
    })
}

#[derive(Default)]
struct Url<'a> {
    scheme: Option<&'a str>,
    /// What follows the scheme where that is no slash, as in `mailto:a@example.org`.
    opaque: Option<&'a str>,
    authority: Option<&'a str>,
    /// The path with the query.
    file: Option<&'a str>,
    path: Option<&'a str>,
    query: Option<&'a str>,
    fragment: Option<&'a str>,
}

impl<'a> Url<'a> {
    fn split(string: &'a str) -> Option<Self> {
        let (mut rest, fragment) = split_off(string, '#');
        let mut url = Self { fragment, ..Self::default() };
        if let Some((scheme, after)) = rest.split_once(':').filter(|(before, _)| !before.contains(['/', '?'])) {
            let is_in_scheme = |character: char| character.is_ascii_alphanumeric() || "+-.".contains(character);
            let is_scheme =
                scheme.starts_with(|first: char| first.is_ascii_alphabetic()) && scheme.chars().all(is_in_scheme);
            if !is_scheme || after.is_empty() {
                return None;
            }
            (url.scheme, rest) = (Some(scheme), after);
            if !after.starts_with('/') {
                return Some(Self { opaque: Some(after), ..url });
            }
        }
        if let Some(after) = rest.strip_prefix("//") {
            if after.is_empty() && fragment.is_none() {
                return None;
            }
            let (authority, file) = after.split_at_checked(after.find(['/', '?']).unwrap_or(after.len()))?;
            (url.authority, rest) = (Some(authority).filter(|own| !own.is_empty()), file);
        }
        let (path, query) = split_off(rest, '?');
        Some(Self { file: Some(rest), path: Some(path), query, ..url })
    }

    fn part(&self, name: &str) -> Option<&'a str> {
        match name {
            "AUTHORITY" => self.authority,
            "FILE" => self.file,
            "HOST" => Some(server(self.authority?)?.1),
            "PATH" => self.path,
            "PROTOCOL" => self.scheme,
            "QUERY" => self.query,
            "REF" => self.fragment,
            "USERINFO" => server(self.authority?)?.0,
            _ => None,
        }
    }

    fn parameter(&self, key: &str) -> Option<&'a str> {
        self.query?.split('&').find_map(|pair| pair.strip_prefix(key)?.strip_prefix('='))
    }
}

fn has_valid_characters(url: &Url<'_>) -> bool {
    url.authority.is_none_or(|own| consists_of(own, IN_AUTHORITY) || server(own).is_some())
        && url.path.is_none_or(|path| consists_of(path, IN_PATH))
        && [url.opaque, url.query, url.fragment].into_iter().flatten().all(|part| consists_of(part, IN_QUERY))
}

/// The user and the host. An authority such as `a_b.org` is valid, and has neither.
fn server(authority: &str) -> Option<(Option<&str>, &str)> {
    let (user, address) = authority.split_once('@').map_or((None, authority), |(user, address)| (Some(user), address));
    let (host, port) = address.rsplit_once(':').filter(|(_, port)| !port.contains(']')).unwrap_or((address, ""));
    let is_port = port.is_empty() || is_digits(port) && port.parse::<i32>().is_ok();
    (is_port && is_host(host) && user.is_none_or(|user| consists_of(user, IN_USER))).then_some((user, host))
}

fn is_host(host: &str) -> bool {
    if let Some(address) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return split_off(address, '%').0.parse::<Ipv6Addr>().is_ok();
    }
    if host.split('.').count() == 4 && host.split('.').all(|byte| is_digits(byte) && byte.parse::<u8>().is_ok()) {
        return true;
    }
    let name = host.strip_suffix('.').unwrap_or(host);
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        is_plain && !label.is_empty() && !label.starts_with('-') && !label.ends_with('-')
    };
    let is_top_level = |(_, last): (&str, &str)| last.starts_with(|first: char| first.is_ascii_alphabetic());
    name.split('.').all(is_label) && name.rsplit_once('.').is_none_or(is_top_level)
}

fn consists_of(part: &str, others: &str) -> bool {
    part.char_indices().all(|(offset, character)| match character {
        '%' => {
            part.get(offset + 1..offset + 3).is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
        }
        _ if !character.is_ascii() => !character.is_whitespace() && !character.is_control(),
        _ => character.is_ascii_alphanumeric() || MARKS.contains(character) || others.contains(character),
    })
}

fn is_digits(string: &str) -> bool {
    string.bytes().all(|byte| byte.is_ascii_digit())
}

fn split_off(string: &str, separator: char) -> (&str, Option<&str>) {
    string.split_once(separator).map_or((string, None), |(before, after)| (before, Some(after)))
}
