//! What commit 5d4509f stored and offered (`tests/releases/0.1.0`), and what is missing of it today.

use std::collections::BTreeSet;
use std::mem::discriminant;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::fixture::project;

/// The folder with its data; README.md there says what made it.
///
/// # Errors
/// When the test crate is not inside the project.
pub fn folder() -> Result<PathBuf> {
    Ok(project()?.join("tests/releases/0.1.0"))
}

/// Puts what its cluster had into a directory: the folders `api`, `help`, `master` and `warehouse`.
///
/// # Errors
/// When it cannot be unpacked.
pub fn unpack(directory: &Path) -> Result<()> {
    let mut tar = Command::new("tar");
    tar.args(["--strip-components", "1", "--no-same-owner", "-xzf"]).arg(folder()?.join("state.tar.gz"));
    let output = tar.arg("-C").arg(directory).output().context("cannot run tar")?;
    anyhow::ensure!(output.status.success(), "tar: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// What the answer `then` has and `now` lacks or has otherwise, each with its place below `at`. Values below a place in
/// `momentary` only keep their type. What was null may have got a value.
pub fn lost(at: &str, then: &Value, now: &Value, momentary: &[&str]) -> Vec<String> {
    match (then, now) {
        (Value::Object(then), Value::Object(now)) => {
            let field = |(key, then): (&String, &Value)| {
                let at = format!("{at}.{key}");
                now.get(key).map_or_else(|| vec![format!("{at} is gone")], |now| lost(&at, then, now, momentary))
            };
            then.iter().flat_map(field).collect()
        }
        (Value::Array(then), Value::Array(now)) if then.len() <= now.len() => {
            let items = then.iter().zip(now).enumerate();
            items.flat_map(|(index, (then, now))| lost(&format!("{at}[{index}]"), then, now, momentary)).collect()
        }
        (Value::Null, _) => Vec::new(),
        _ if then == now => Vec::new(),
        _ if discriminant(then) == discriminant(now) && momentary.iter().any(|place| at.starts_with(place)) => {
            Vec::new()
        }
        _ => vec![format!("{at} was {then} and is {now}")],
    }
}

/// What a program that knows the OpenAPI document `then` misses in `now`: requests, parameters and fields that are gone.
/// Fields that may be absent now, or of another type, are named too.
pub fn narrowed(then: &Value, now: &Value) -> Vec<String> {
    let documents = Documents { then, now };
    let mut found = Vec::new();
    for (path, operations) in fields(then, "paths") {
        for (method, operation) in operations.as_object().into_iter().flatten() {
            let at = format!("{method} {path}");
            match now.get("paths").and_then(|paths| paths.get(path)?.get(method)) {
                Some(today) => documents.compare_operation(&at, operation, today, &mut found),
                None => found.push(format!("{at} is gone")),
            }
        }
    }
    found
}

struct Documents<'a> {
    then: &'a Value,
    now: &'a Value,
}

impl Documents<'_> {
    fn compare_operation(&self, at: &str, then: &Value, now: &Value, found: &mut Vec<String>) {
        const SCHEMA: &str = "/responses/200/content/application~1json/schema";
        let known: BTreeSet<&str> = parameters(now).collect();
        found.extend(
            parameters(then).filter(|name| !known.contains(name)).map(|name| format!("{at}: parameter {name} is gone")),
        );
        if let (Some(then), Some(now)) = (then.pointer(SCHEMA), now.pointer(SCHEMA)) {
            self.compare(at, then, now, found);
        }
    }

    fn compare(&self, at: &str, then: &Value, now: &Value, found: &mut Vec<String>) {
        let (then, now) = (parts(self.then, then), parts(self.now, now));
        let (known, possible) = (types(&then), types(&now));
        if !known.is_empty() {
            found.extend(possible.difference(&known).map(|kind| format!("{at} may be of type {kind} now")));
        }
        for part in &then {
            for (name, schema) in fields(part, "properties") {
                let at = format!("{at}.{name}");
                match now.iter().find_map(|part| part.get("properties")?.get(name)) {
                    Some(today) => self.compare(&at, schema, today, found),
                    None => found.push(format!("{at} is gone")),
                }
                if requires(part, name) && !now.iter().any(|part| requires(part, name)) {
                    found.push(format!("{at} may be absent now"));
                }
            }
        }
        for key in ["items", "additionalProperties"] {
            let of = |parts: &[&Value]| parts.iter().find_map(|part| part.get(key).cloned());
            if let (Some(then), Some(now)) = (of(&then), of(&now)) {
                self.compare(&format!("{at}[]"), &then, &now, found);
            }
        }
    }
}

/// A schema with all that it refers to and consists of.
fn parts<'a>(document: &'a Value, schema: &'a Value) -> Vec<&'a Value> {
    let reference = schema.get("$ref").and_then(Value::as_str).and_then(|reference| reference.strip_prefix('#'));
    let target = reference.and_then(|pointer| document.pointer(pointer));
    let choices = ["allOf", "anyOf", "oneOf"].into_iter().filter_map(|key| schema.get(key)?.as_array()).flatten();
    let below = target.into_iter().chain(choices).flat_map(|part| parts(document, part));
    std::iter::once(schema).chain(below).collect()
}

fn types(parts: &[&Value]) -> BTreeSet<String> {
    let written = parts.iter().filter_map(|part| part.get("type"));
    let names = written.flat_map(|kind| kind.as_array().cloned().unwrap_or_else(|| vec![kind.clone()]));
    names.filter_map(|name| name.as_str().map(str::to_owned)).collect()
}

fn fields<'a>(value: &'a Value, key: &str) -> impl Iterator<Item = (&'a String, &'a Value)> {
    value.get(key).and_then(Value::as_object).into_iter().flatten()
}

fn requires(schema: &Value, name: &str) -> bool {
    schema.get("required").and_then(Value::as_array).is_some_and(|names| names.iter().any(|known| known == name))
}

fn parameters(operation: &Value) -> impl Iterator<Item = &str> {
    let all = operation.get("parameters").and_then(Value::as_array).into_iter().flatten();
    all.filter_map(|parameter| parameter.get("name")?.as_str())
}
