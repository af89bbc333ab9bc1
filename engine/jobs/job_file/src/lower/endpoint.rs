//! `[[endpoint]]`: a query that gateways answer over HTTP. Pure.

use std::collections::BTreeSet;
use std::ops::Range;

use lake_job::{Code, Endpoint, EndpointParameter, PathPart, TableInput, names};
use lake_job_sql as sql;

use super::tables::{self, InputKeys};
use super::{Lowering, origin};
use crate::document::Node;
use crate::spec;

const INPUT: InputKeys =
    InputKeys { section: "endpoint", from: None, sql: "endpoint.sql", sql_file: "endpoint.sql_file" };
const DEFAULT_PAGE_SIZE: u32 = 100;
const DEFAULT_REQUESTS_PER_MINUTE: u32 = 6_000;
/// Names that choose the page of an answer.
const OF_PAGES: [&str; 2] = ["limit", "offset"];
/// Where the gateway describes all endpoints.
const DESCRIPTION: &str = "openapi.json";

/// The endpoints of a job; errors are in the report.
pub(crate) fn endpoints(root: &Node, ansi: bool, lowering: &mut Lowering<'_>) -> Vec<Endpoint> {
    let time_zone = root.get("job").and_then(|job| job.get("time_zone")).and_then(Node::text);
    let time_zone = time_zone.map(|zone| zone.text.clone());
    let mut endpoints: Vec<Endpoint> = Vec::new();
    for node in root.get("endpoint").map(Node::items).unwrap_or_default() {
        let Some(mut endpoint) = endpoint(node, lowering) else { continue };
        if endpoints.iter().any(|other| other.has_path_of(&endpoint)) {
            let message = format!("there is another endpoint at '{}'", endpoint.written_path());
            lowering.error(node.place_of("path"), Code::DuplicateName, "endpoint.path", message);
        }
        endpoint.time_zone.clone_from(&time_zone);
        endpoint.ansi = ansi;
        endpoints.push(endpoint);
    }
    endpoints
}

fn endpoint(node: &Node, lowering: &mut Lowering<'_>) -> Option<Endpoint> {
    let written: spec::Endpoint = lowering.decoded(node, "endpoint")?;
    let path = path(&written, node, lowering);
    let parameters = parameters(&written, node, lowering);
    let (input, references) = tables::input(node, &INPUT, lowering)?;
    for reference in references {
        let name = reference.parts.join(".");
        let is_source = lowering.declared.sources.contains(&name.to_ascii_lowercase());
        if is_source || reference.is_stream {
            let message = format!("an endpoint reads tables as they are: fill a table from '{name}', and read that");
            lowering.error(&reference.place, Code::NotSupported, reference.key, message);
        }
    }
    let TableInput::Sql { text, .. } = input else { return None };
    let sql = numbered(&text, &parameters, node, lowering);
    Some(Endpoint {
        path: path?,
        sql,
        language: lowering.language,
        time_zone: None,
        ansi: true,
        parameters,
        description: written.description,
        page_size: usize::try_from(written.page_size.unwrap_or(DEFAULT_PAGE_SIZE)).unwrap_or(usize::MAX),
        requests_per_minute: written.requests_per_minute.unwrap_or(DEFAULT_REQUESTS_PER_MINUTE),
        origin: origin(&node.place),
    })
}

/// The parts of the path. Each parameter in it is declared, and there once.
fn path(written: &spec::Endpoint, node: &Node, lowering: &mut Lowering<'_>) -> Option<Vec<PathPart>> {
    let place = node.place_of("path");
    let is_text = |part: &str| {
        let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
        !part.is_empty() && !part.chars().all(|letter| letter == '.') && part.chars().all(is_letter)
    };
    let mut parts = Vec::new();
    for part in written.path.trim_start_matches('/').split('/') {
        let name = part.strip_prefix('{').and_then(|part| part.strip_suffix('}'));
        let found = match name {
            Some(name) => written.params.contains_key(name).then(|| PathPart::Parameter(name.to_owned())),
            None => is_text(part).then(|| PathPart::Text(part.to_owned())),
        };
        let Some(found) = found else {
            let (code, message) = match name {
                Some(name) => (Code::UnknownParam, format!("'{{{name}}}' is not among the 'params' of the endpoint")),
                None => {
                    let message = format!("expected a path such as customers/{{id}}, found '{}'", written.path);
                    (Code::InvalidValue, message)
                }
            };
            lowering.error(place, code, "endpoint.path", message);
            return None;
        };
        if matches!(found, PathPart::Parameter(_)) && parts.contains(&found) {
            let message = format!("'{part}' is there twice");
            lowering.error(place, Code::DuplicateName, "endpoint.path", message);
        }
        parts.push(found);
    }
    if parts == [PathPart::Text(DESCRIPTION.to_owned())] {
        let message = format!("the description of all endpoints is at '{DESCRIPTION}': choose another path");
        lowering.error(place, Code::InvalidValue, "endpoint.path", message);
    }
    Some(parts)
}

fn parameters(written: &spec::Endpoint, node: &Node, lowering: &mut Lowering<'_>) -> Vec<EndpointParameter> {
    let params = node.get("params");
    let place_of = |name: &str| params.map_or(&node.place, |params| params.key_place(name)).clone();
    let mut parameters = Vec::new();
    for (name, param) in &written.params {
        let key = format!("endpoint.params.{name}");
        if !names::is_identifier(name) {
            let message = format!("'{name}' is not a parameter name: expected {}", names::RULE);
            lowering.error(&place_of(name), Code::InvalidName, &key, message);
        } else if OF_PAGES.contains(&name.as_str()) {
            let message = format!("'{name}' chooses the page of an answer: expected another name");
            lowering.error(&place_of(name), Code::InvalidName, &key, message);
        }
        let default = param.default.as_ref().map(ToString::to_string);
        let today = lowering.options.today;
        if let Some(default) = default.as_ref().filter(|default| param.kind.canonical(default, today).is_none()) {
            let message = format!("expected {}, found '{default}'", param.kind.expected());
            lowering.error(&place_of(name), Code::ParamType, &key, message);
        }
        if default.is_some() && written.path.contains(&format!("{{{name}}}")) {
            let message = "a parameter in the path is in each request: leave out its default";
            lowering.error(&place_of(name), Code::KeyCombination, &key, message);
        }
        let (name, description) = (name.clone(), param.description.clone());
        parameters.push(EndpointParameter { name, kind: param.kind, default, description });
    }
    parameters
}

/// The query with numbers for the names of its parameters. Each has its type, so that no value is taken for another one.
fn numbered(text: &str, parameters: &[EndpointParameter], node: &Node, lowering: &mut Lowering<'_>) -> String {
    let key = if node.entry("sql").is_some() { "sql" } else { "sql_file" };
    let (place, path) = (node.place_of(key).clone(), format!("endpoint.{key}"));
    let mut unused: BTreeSet<&str> = parameters.iter().map(|parameter| parameter.name.as_str()).collect();
    let (mut sql, mut from) = (String::with_capacity(text.len()), 0);
    for (Range { start, end }, name) in sql::named_values(lowering.language, text) {
        let Some(at) = parameters.iter().position(|parameter| parameter.name == name) else {
            let error = place.error(
                Code::UnknownParam,
                path.as_str(),
                format!("':{name}' is not among the 'params' of the endpoint"),
            );
            lowering.report.suggest(error, &name, parameters.iter().map(|parameter| parameter.name.as_str()));
            continue;
        };
        unused.remove(name.as_str());
        let kind = parameters.get(at).map_or("STRING", |parameter| parameter.kind.sql());
        sql.push_str(text.get(from..start).unwrap_or_default());
        sql.push_str(&format!("CAST(${} AS {kind})", at + 1));
        from = end;
    }
    sql.push_str(text.get(from..).unwrap_or_default());
    for name in unused {
        let message = format!("parameter '{name}' is not used: write :{name} in the query, or leave it out");
        lowering.error(&place, Code::UnknownParam, &path, message);
    }
    sql
}
