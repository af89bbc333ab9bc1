use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::*;

/// Names in the table that begin like this.
fn named(prefix: &str) -> BTreeSet<String> {
    TABLE.iter().map(|(name, _)| (*name).to_owned()).filter(|name| name.starts_with(prefix)).collect()
}

#[test]
fn no_call_has_two_rules() {
    let names: BTreeSet<&str> = TABLE.iter().map(|(name, _)| *name).collect();
    assert_eq!(names.len(), TABLE.len());
}

#[test]
fn every_call_of_the_protos_has_a_rule_and_every_rule_a_call() {
    let calls: BTreeSet<String> = lake_proto::CALLS.iter().map(|call| (*call).to_owned()).collect();
    assert!(calls.contains("/lake.v1.Submissions/Submit"), "{calls:?}");
    assert_eq!(named("/lake.v1."), calls, "left, the table; right, the descriptors");
}

/// The routers are read as text: this crate is below those that have them.
#[test]
fn every_http_route_has_a_rule_and_every_rule_a_route() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let sources =
        ["master/src", "worker/src", "console/src/pages", "shared/assets/src", "shared/metrics/src", "shared/oidc/src"];
    let mut texts = Vec::new();
    for folder in sources {
        read(&root.join(folder), &mut texts);
    }
    let mut routes = BTreeSet::new();
    for text in &texts {
        for (opening, prefix) in [(".route(", ""), ("Endpoint::", "/api/v1")] {
            for behind in text.split(opening).skip(1) {
                routes.extend(route(behind, prefix, &texts));
            }
        }
        // Files of pages: their routers take them from a list.
        for behind in
            ["path: \"/", "script(\"/", "style(\"/"].into_iter().flat_map(|opening| text.split(opening).skip(1))
        {
            routes.extend(behind.split_once('"').map(|(path, _)| format!("GET /{path}")));
        }
    }
    let found: BTreeSet<String> = named("GET ").union(&named("POST ")).cloned().collect();
    assert_eq!(found, routes, "left, the table; right, the routers");
}

/// The sources below a folder, without their tests and without the pages of gateways, which have rules of their own.
fn read(folder: &Path, texts: &mut Vec<String>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let is_left_out = path.file_stem().is_some_and(|name| name == "tests" || name == "gateway");
        if path.is_dir() && !is_left_out {
            read(&path, texts);
        } else if path.extension().is_some_and(|extension| extension == "rs") && !is_left_out {
            let text = fs::read_to_string(&path).unwrap();
            texts.push(text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_owned());
        }
    }
}

/// The route that is declared with these arguments: `"/path", get(…)` of a router, `get("/path", …)` of an endpoint.
fn route(arguments: &str, prefix: &str, texts: &[String]) -> Option<String> {
    let is_endpoint = !prefix.is_empty();
    let (verb, arguments) = if is_endpoint { arguments.split_once('(')? } else { ("", arguments) };
    let (path, rest) = arguments.split_once(',')?;
    let path = path.trim();
    let path = match path.strip_prefix('"') {
        Some(text) => text.trim_end_matches('"').to_owned(),
        None if path.starts_with("gateway::") => {
            let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../console/src/pages/link/gateway.rs");
            constant(path.rsplit("::").next()?, &[fs::read_to_string(file).unwrap()])?
        }
        None => constant(path.rsplit("::").next()?, texts)?,
    };
    let verb = if is_endpoint { verb } else { rest.trim_start().split('(').next()? };
    let method = match verb {
        "get" | "download" => "GET",
        "post" => "POST",
        // Answers that there is nothing, and functions of endpoints that declare no route.
        _ => return None,
    };
    let prefix = if path == "/openapi.json" { "/api/v1" } else { prefix };
    Some(format!("{method} {prefix}{path}"))
}

/// The text of a constant, which may be one of several with the same name: routes begin with a slash.
fn constant(name: &str, texts: &[String]) -> Option<String> {
    let declaration = format!("const {name}: &str = \"/");
    let behind = texts.iter().find_map(|text| text.split_once(&declaration))?.1;
    behind.split_once('"').map(|(path, _)| format!("/{path}"))
}
