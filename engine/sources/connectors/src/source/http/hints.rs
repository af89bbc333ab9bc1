//! What an answer says beside its records about whether they are all. No standard has most of it: the names are those of widely
//! used servers. Pure.

use std::collections::BTreeMap;

use lake_engine_stores::http::requests::Answer;
use serde_json::Value;
use serde_json::value::RawValue;

/// Objects that have the fields about paging, where the answer does not have them itself.
const SECTIONS: [&str; 6] = ["meta", "links", "paging", "pagination", "pageinfo", "responsemetadata"];
/// What a report of a failure has beside fields whose names begin with `error`.
const REPORT_FIELDS: [&str; 9] =
    ["ok", "success", "status", "code", "message", "msg", "detail", "details", "requestid"];
const TOTAL_HEADERS: [&str; 3] = ["x-total-count", "x-total", "x-wp-total"];

#[derive(Debug, Default, Clone)]
pub(super) struct Hints {
    /// What shows that this answer itself is not whole.
    pub(super) failure: Option<String>,
    /// There is not even an empty list, or the header of CSV.
    pub(super) is_blank: bool,
    /// It is a part, by its status or its range.
    pub(super) is_part: bool,
    /// A flag such as `has_more`.
    pub(super) has_more: Option<bool>,
    /// It has a link or cursor for a next answer.
    pub(super) has_next: bool,
    /// It has a field for that, which is null.
    pub(super) has_null_next: bool,
    /// Records of all answers, by a header or by a field that means nothing else.
    pub(super) total: Option<u64>,
    /// A field `total` or `count`, which may count something else.
    pub(super) count: Option<u64>,
    /// A field such as `total_pages`.
    pub(super) pages: Option<u64>,
    /// It has a field such as `page` or `offset`, beside which `count` is about records.
    pub(super) is_page: bool,
}

impl Hints {
    /// From the object that has the records at the path `records`.
    pub(super) fn from_envelope(answer: &RawValue, records: &str) -> Self {
        let mut hints = Self::default();
        let members: BTreeMap<String, &RawValue> = serde_json::from_str(answer.get()).unwrap_or_default();
        for (name, raw) in members {
            if name == records {
                continue;
            }
            if let Some((_, below)) = records.split_once('.').filter(|(parent, _)| *parent == name) {
                // GraphQL has its paging beside the records. A status there may be content.
                let inner = Self::from_envelope(raw, below);
                hints.has_more = inner.has_more.or(hints.has_more);
                hints.has_next |= inner.has_next;
                hints.count = hints.count.max(inner.count);
                continue;
            }
            let (key, value) = (normalize(&name), serde_json::from_str::<Value>(raw.get()).unwrap_or_default());
            if reports_failure(&key, &value) {
                // The value is not shown: it may repeat a secret of the request.
                hints.failure = Some(format!("the answer reports a failure in its field {name:?}"));
            }
            hints.add_field(&key, &value);
            for (name, value) in value.as_object().filter(|_| SECTIONS.contains(&key.as_str())).into_iter().flatten() {
                hints.add_field(&normalize(name), value);
            }
        }
        hints
    }

    /// From an answer that may itself be the one record. A failure is its content, unless it has nothing else.
    pub(super) fn from_record(answer: &RawValue) -> Self {
        let members: BTreeMap<String, &RawValue> = serde_json::from_str(answer.get()).unwrap_or_default();
        let mut keys = members.keys().map(|name| normalize(name));
        let is_report = keys.all(|key| key.starts_with("error") || REPORT_FIELDS.contains(&key.as_str()));
        if is_report { Self::from_envelope(answer, "") } else { Self::default() }
    }

    pub(super) fn add_headers(&mut self, answer: &Answer) {
        let header = answer.header("content-range");
        let (range, is_in_bytes) = (parse_range(&header), header.trim_start().starts_with("bytes"));
        self.is_part = range.map_or(answer.status == 206, |(first, end, total)| first > 0 || end < total);
        if !matches!(answer.status, 200 | 201 | 203 | 204 | 206) || (is_in_bytes && self.is_part) {
            self.failure = Some(format!("the answer has the status {}, and is not the whole document", answer.status));
        }
        let counted = TOTAL_HEADERS.into_iter().find_map(|name| answer.header(name).trim().parse::<u64>().ok());
        self.total = range.filter(|_| !is_in_bytes).map(|(_, _, total)| total).or(counted).or(self.total);
    }

    fn add_field(&mut self, key: &str, value: &Value) {
        match key {
            "hasmore" | "hasnext" | "hasnextpage" => self.has_more = value.as_bool(),
            "more" | "morerecords" | "istruncated" | "exceededtransferlimit" => {
                self.has_more = value.as_bool().or(self.has_more);
            }
            "islast" | "islastpage" | "endofstream" => {
                self.has_more = value.as_bool().map(|is_last| !is_last).or(self.has_more);
            }
            "next" | "nextcursor" | "nextpage" | "nextpagetoken" | "nexttoken" | "nextlink" | "odatanextlink"
            | "nextrecordsurl" | "nextpageurl" | "nextpageuri" => {
                self.has_next |= is_set(value);
                self.has_null_next |= value.is_null();
            }
            "totalcount" | "odatacount" => self.total = value.as_u64(),
            "total" | "count" | "totalresults" | "totalitems" | "totalelements" | "totalrecords" | "totalsize" => {
                // Elasticsearch has an object there.
                let value = value.get("value").unwrap_or(value);
                self.count = self.count.max(value.as_u64().or_else(|| value.as_str()?.parse().ok()));
            }
            "totalpages" | "pagecount" | "lastpage" => self.pages = value.as_u64(),
            "page" | "currentpage" | "perpage" | "pagesize" | "offset" | "limit" | "startat" => {
                self.is_page |= value.is_u64()
            }
            _ => {}
        }
    }
}

pub(super) fn normalize(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|letter| letter.to_ascii_lowercase()).collect()
}

fn reports_failure(key: &str, value: &Value) -> bool {
    match key {
        "error" | "errors" | "incompleteresults" | "timedout" => is_set(value),
        "ok" | "success" => value.as_bool() == Some(false),
        "status" => matches!(normalize(value.as_str().unwrap_or_default()).as_str(), "error" | "fail"),
        _ => false,
    }
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(number) => number.as_u64() != Some(0),
        Value::String(text) => !matches!(normalize(text).as_str(), "" | "0" | "ok" | "false" | "none"),
        Value::Array(items) => !items.is_empty(),
        Value::Object(members) => members.values().any(is_set),
    }
}

/// `items 0-9/30` as (0, 10, 30).
fn parse_range(header: &str) -> Option<(u64, u64, u64)> {
    let (range, total) = header.split_whitespace().next_back()?.split_once('/')?;
    let (first, last) = range.split_once('-')?;
    Some((first.parse().ok()?, last.parse::<u64>().ok()?.checked_add(1)?, total.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paging_beside_nested_records_is_found() {
        let answer = r#"{"data": {"builds": {"nodes": [], "status": "error", "pageInfo": {"hasNextPage": true}}}}"#;
        let hints = Hints::from_envelope(serde_json::from_str(answer).unwrap(), "data.builds.nodes");
        assert_eq!((hints.has_more, hints.failure), (Some(true), None));
    }
}
