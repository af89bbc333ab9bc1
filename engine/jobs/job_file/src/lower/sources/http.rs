//! `[[source]]` with `kind = "http"`. Pure.

use std::collections::BTreeMap;

use lake_job::{Code, FileFormat, HttpFormat, HttpSource, PageSize, Paging, RateLimit, Setting};
use url::Url;

use super::{missing, reading};
use crate::document::{Node, Place};
use crate::lower::Lowering;
use crate::lower::profiles::{Literal, setting};
use crate::spec;

/// Keys that no other source has.
pub(super) const KEYS: [&str; 7] = ["url", "records", "paging", "headers", "rate_limit", "max_pages", "allow_partial"];
/// Keys of files that mean nothing for answers.
pub(super) const OTHER_KEYS: [&str; 5] = ["path", "excel", "incremental", "version", "timestamp"];

const DEFAULT_MAX_PAGES: u32 = 10_000;
const DEFAULT_SIZE_PARAMETER: &str = "limit";
/// A parameter of an address with one of these in its name has a secret.
const SECRET_PARAMETERS: [&str; 5] = ["password", "secret", "api_key", "apikey", "access_token"];
/// Headers that the client sets itself.
const OWN_HEADERS: [&str; 6] =
    ["host", "connection", "content-length", "transfer-encoding", "accept-encoding", "range"];

/// The source; `None` when an error about it is in the report.
pub(super) fn source(written: &spec::Source, node: &Node, lowering: &mut Lowering<'_>) -> Option<HttpSource> {
    if written.format.is_none() {
        missing(node, "format", "http", lowering);
    }
    let Some(url) = &written.url else {
        missing(node, "url", "http", lowering);
        return None;
    };
    let url = address(url, node.place_of("url"), "source.url", lowering);
    let format = format(written.format?, node, lowering)?;
    if format != HttpFormat::Json {
        lowering.refuse("records", node, "source", "'records' goes with format = \"json\"");
    }
    if format != HttpFormat::Csv {
        lowering.refuse("encoding", node, "source", "'encoding' goes with format = \"csv\": JSON is in UTF-8");
    }
    let files = match format {
        HttpFormat::Json | HttpFormat::Lines => FileFormat::Json,
        HttpFormat::Csv => FileFormat::Csv,
    };
    let rows = reading(written, node, files, lowering);
    let paging = written.paging.as_ref().and_then(|written| paging(written, format, node, lowering));
    let headers = headers(&written.headers, node.get("headers"), "source.headers", lowering);
    let rate_limit = written.rate_limit.as_ref().and_then(|text| {
        let limit = rate_limit(text);
        if limit.is_none() {
            let message =
                format!("expected a number of requests in a time, such as 5/s, 100/m or 1000/h; found '{text}'");
            lowering.error(node.place_of("rate_limit"), Code::InvalidValue, "source.rate_limit", message);
        }
        limit
    });
    let records = written.records.as_ref().map(|field| field.trim().to_owned());
    if records.as_ref().is_some_and(String::is_empty) {
        let message =
            "expected the name of a field, found an empty text; leave the key out when the answer is the list";
        lowering.error(node.place_of("records"), Code::InvalidValue, "source.records", message);
    }
    let max_pages = written.max_pages.unwrap_or(DEFAULT_MAX_PAGES);
    let allow_partial = written.allow_partial.unwrap_or(false);
    Some(HttpSource { url: url?, format, records, paging, headers, rate_limit, max_pages, allow_partial, rows })
}

fn format(written: spec::FileFormat, node: &Node, lowering: &mut Lowering<'_>) -> Option<HttpFormat> {
    match written {
        spec::FileFormat::Json => Some(HttpFormat::Json),
        spec::FileFormat::Lines => Some(HttpFormat::Lines),
        spec::FileFormat::Csv => Some(HttpFormat::Csv),
        spec::FileFormat::Parquet
        | spec::FileFormat::Avro
        | spec::FileFormat::Xlsx
        | spec::FileFormat::Delta
        | spec::FileFormat::Iceberg
        | spec::FileFormat::Text
        | spec::FileFormat::Binary
        | spec::FileFormat::Debezium => {
            let message = "with kind = \"http\" the format is json, lines or csv";
            lowering.error(node.place_of("format"), Code::KeyCombination, "source.format", message);
            None
        }
    }
}

/// The URL as it is asked for. No message repeats it: it may have a secret.
pub(crate) fn address(text: &str, place: &Place, key: &str, lowering: &mut Lowering<'_>) -> Option<String> {
    let found = Url::parse(text.trim()).ok();
    let Some(mut url) = found.filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host()) else {
        let message = "expected an address such as https://shop.example/api/orders";
        lowering.error(place, Code::InvalidUrl, key, message);
        return None;
    };
    let is_secret = |name: &str| SECRET_PARAMETERS.iter().any(|word| name.to_ascii_lowercase().contains(word));
    if !url.username().is_empty() || url.password().is_some() || url.query_pairs().any(|(name, _)| is_secret(&name)) {
        let message = "a secret must not be written in job.toml: take it out of the address, and send it in a header, such \
                       as headers = { Authorization = { env = \"API_TOKEN\" } }";
        lowering.error(place, Code::LiteralSecret, key, message);
        return None;
    }
    url.set_fragment(None);
    Some(url.into())
}

/// The headers in a section, which is at `path`.
pub(crate) fn headers(
    written: &BTreeMap<String, spec::Value>,
    section: Option<&Node>,
    path: &str,
    lowering: &mut Lowering<'_>,
) -> BTreeMap<String, Setting> {
    let mut headers = BTreeMap::new();
    let Some(section) = section else { return headers };
    for entry in section.entries() {
        let Some(value) = written.get(&entry.key) else { continue };
        let key = format!("{path}.{}", entry.key);
        let name = entry.key.to_ascii_lowercase();
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)) {
            let message = format!("{:?} is not the name of a header", entry.key);
            lowering.error(&entry.place, Code::InvalidName, &key, message);
            continue;
        }
        if OWN_HEADERS.contains(&name.as_str()) {
            let message = format!("header '{}' is set for each request: leave it out", entry.key);
            lowering.error(&entry.place, Code::InvalidName, &key, message);
            continue;
        }
        if let spec::Value::Text(text) = value {
            if HttpSource::is_secret_header(&name) {
                let message = format!(
                    "a secret must not be written in job.toml: use {} = {{ env = \"API_TOKEN\" }} or {{ file = \
                     \"/run/secrets/api_token\" }}, with all that the header has to say, such as 'Bearer …'",
                    entry.key
                );
                lowering.error(&entry.node.place, Code::LiteralSecret, &key, message);
                continue;
            }
            if text.chars().any(char::is_control) {
                let message = "expected a text in one line, without control characters";
                lowering.error(&entry.node.place, Code::InvalidValue, &key, message);
                continue;
            }
        }
        let value = setting(value, Literal::Plain, section, path, &entry.key, lowering);
        headers.extend(value.map(|value| (entry.key.clone(), value)));
    }
    headers
}

fn paging(written: &spec::Paging, format: HttpFormat, source: &Node, lowering: &mut Lowering<'_>) -> Option<Paging> {
    let node = source.get("paging")?;
    let (name, keys): (&str, &[&str]) = match written.kind {
        spec::PagingKind::Link => ("link", &["field"]),
        spec::PagingKind::Cursor => ("cursor", &["field", "parameter"]),
        spec::PagingKind::Offset => ("offset", &["parameter"]),
        spec::PagingKind::Page => ("page", &["parameter", "first"]),
    };
    for key in ["field", "parameter", "first"].into_iter().filter(|key| !keys.contains(key)) {
        lowering.refuse(key, node, "source.paging", format!("'{key}' does not go with kind = \"{name}\""));
    }
    for (key, value) in
        [("field", &written.field), ("parameter", &written.parameter), ("size_parameter", &written.size_parameter)]
    {
        if value.as_ref().is_some_and(|value| value.trim().is_empty()) {
            let message = "expected a name, found an empty text";
            lowering.error(node.place_of(key), Code::InvalidValue, &format!("source.paging.{key}"), message);
        }
    }
    if written.size.is_none() {
        lowering.refuse("size_parameter", node, "source.paging", "'size_parameter' goes with 'size'");
    }
    let is_counted = matches!(written.kind, spec::PagingKind::Offset | spec::PagingKind::Page);
    if format != HttpFormat::Json {
        let message = "'field' is looked for in JSON: it goes with format = \"json\"";
        lowering.refuse("field", node, "source.paging", message);
    }
    if format == HttpFormat::Csv && is_counted {
        let message = format!("kind = \"{name}\" counts records, which goes with format = \"json\" and \"lines\"");
        lowering.error(node.place_of("kind"), Code::KeyCombination, "source.paging.kind", message);
    }
    let size = written.size.map(|records| PageSize {
        parameter: written.size_parameter.clone().unwrap_or_else(|| DEFAULT_SIZE_PARAMETER.to_owned()),
        records,
    });
    let parameter = written.parameter.clone().unwrap_or_else(|| name.to_owned());
    Some(match written.kind {
        spec::PagingKind::Link => Paging::Link { field: written.field.clone(), size },
        spec::PagingKind::Cursor => {
            let Some(field) = written.field.clone() else {
                let message = "key 'field' is missing: it names the field of an answer that has the cursor";
                lowering.error(&node.place, Code::MissingKey, "source.paging.field", message);
                return None;
            };
            Paging::Cursor { field, parameter, size }
        }
        spec::PagingKind::Offset => Paging::Offset { parameter, size },
        spec::PagingKind::Page => Paging::Page { parameter, first: written.first.unwrap_or(1), size },
    })
}

fn rate_limit(text: &str) -> Option<RateLimit> {
    let (requests, time) = text.split_once('/')?;
    let per_ms = match time.trim() {
        "s" => 1_000,
        "m" | "min" => 60_000,
        "h" => 3_600_000,
        _ => return None,
    };
    let requests = requests.trim().parse::<u32>().ok().filter(|requests| *requests > 0)?;
    Some(RateLimit { requests, per_ms })
}
