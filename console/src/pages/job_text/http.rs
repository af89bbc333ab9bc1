//! Sources of web servers, in the manner of job.toml. Pure.

use std::collections::BTreeMap;

use lake_job::{HttpSource, Paging, RateLimit, Setting};

use super::{key_of, pair, quoted, setting, word, write_reading};
use crate::secret::{key_of_header, without_password};

pub(super) fn write(text: &mut String, http: &HttpSource) {
    pair(text, "kind", "\"http\"");
    pair(text, "url", &quoted(&without_password(&http.url)));
    pair(text, "format", &quoted(&word(&http.format)));
    if let Some(records) = &http.records {
        pair(text, "records", &quoted(records));
    }
    if let Some(way) = &http.paging {
        pair(text, "paging", &format!("{{ {} }}", paging(way).join(", ")));
    }
    write_headers(text, &http.headers);
    if let Some(limit) = http.rate_limit {
        pair(text, "rate_limit", &quoted(&rate(limit)));
    }
    pair(text, "max_pages", &http.max_pages.to_string());
    if http.allow_partial {
        pair(text, "allow_partial", "true");
    }
    write_reading(text, &http.rows);
}

pub(super) fn write_headers(text: &mut String, headers: &BTreeMap<String, Setting>) {
    if !headers.is_empty() {
        let headers =
            headers.iter().map(|(name, value)| format!("{} = {}", key_of(name), setting(key_of_header(name), value)));
        pair(text, "headers", &format!("{{ {} }}", headers.collect::<Vec<_>>().join(", ")));
    }
}

fn paging(paging: &Paging) -> Vec<String> {
    let (kind, field, parameter, first) = match paging {
        Paging::Link { field, .. } => ("link", field.as_ref(), None, None),
        Paging::Cursor { field, parameter, .. } => ("cursor", Some(field), Some(parameter), None),
        Paging::Offset { parameter, .. } => ("offset", None, Some(parameter), None),
        Paging::Page { parameter, first, .. } => ("page", None, Some(parameter), Some(first)),
    };
    let mut parts = vec![format!("kind = {}", quoted(kind))];
    parts.extend(field.map(|field| format!("field = {}", quoted(field))));
    parts.extend(parameter.map(|parameter| format!("parameter = {}", quoted(parameter))));
    parts.extend(first.map(|first| format!("first = {first}")));
    if let Some(size) = paging.size() {
        parts.push(format!("size = {}", size.records));
        parts.push(format!("size_parameter = {}", quoted(&size.parameter)));
    }
    parts
}

fn rate(limit: RateLimit) -> String {
    let time = match limit.per_ms {
        3_600_000 => "h",
        60_000 => "m",
        _ => "s",
    };
    format!("{}/{time}", limit.requests)
}
