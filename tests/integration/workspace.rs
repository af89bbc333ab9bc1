//! Pure crates stay pure, and no modules of a crate need each other in a circle.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use anyhow::{Context, Result};
use lake_tests::fixture::project;
use serde_json::Value;

use crate::error_codes::{Source, Token, after, path, sources, tokens};

/// Pure crates: no runtime, no sockets, no engine.
const PURE: [&str; 11] = [
    "lake-assets",
    "lake-master-core",
    "lake-scheduler-core",
    "lake-job",
    "lake-job-file",
    "lake-job-sql",
    "lake-kernels",
    "lake-pg-values",
    "lake-record",
    "lake-web",
    "lake-metrics",
];
const IMPURE: [&str; 8] =
    ["tokio", "datafusion", "object_store", "axum", "hyper-util", "reqwest", "tokio-postgres", "rand"];
const CLOCKS: [&str; 4] = ["Instant", "SystemTime", "Utc", "Local"];

/// Modules as large as crates, by folder and name: their own modules are not to need each other in a circle either.
const LARGE: [(&str, &str); 2] = [("console/src/api", "api"), ("console/src/pages", "pages")];

pub(crate) fn cargo(arguments: &[&str]) -> Result<String> {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned());
    let output = Command::new(cargo).args(arguments).arg("--locked").current_dir(project()?).output()?;
    anyhow::ensure!(output.status.success(), "cargo {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

pub(crate) fn packages() -> Result<Vec<Value>> {
    let document: Value = serde_json::from_str(&cargo(&["metadata", "--format-version", "1", "--no-deps"])?)?;
    document.get("packages").and_then(Value::as_array).cloned().context("no packages")
}

fn normal_dependencies() -> Result<BTreeMap<String, BTreeSet<String>>> {
    let text = |value: &Value, key: &str| value.get(key).and_then(Value::as_str).map(str::to_owned);
    let mut all = BTreeMap::new();
    for package in packages()? {
        let name = text(&package, "name").context("a package has no name")?;
        let dependencies = package.get("dependencies").and_then(Value::as_array).cloned().unwrap_or_default();
        // The kind of a normal dependency is null.
        let normal = dependencies.iter().filter(|dependency| dependency.get("kind").is_none_or(Value::is_null));
        all.insert(name, normal.filter_map(|dependency| text(dependency, "name")).collect());
    }
    Ok(all)
}

#[test]
fn pure_crates_have_no_runtime_and_no_engine() -> Result<()> {
    let dependencies = normal_dependencies()?;
    for name in PURE {
        let used = dependencies.get(name).with_context(|| format!("no crate {name}"))?;
        for other in IMPURE {
            assert!(!used.contains(other), "{name} is pure and uses {other}");
        }
    }
    Ok(())
}

#[test]
fn pure_crates_do_not_read_the_clock() -> Result<()> {
    let text = |package: &Value, key: &str| package.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
    let pure = packages()?.into_iter().filter(|package| PURE.contains(&text(package, "name").as_str()));
    let manifests: Vec<String> = pure.map(|package| text(&package, "manifest_path")).collect();
    assert_eq!(manifests.len(), PURE.len());
    for source in sources()? {
        let folder = source.path.split("/src/").next().unwrap_or_default();
        let is_pure = manifests.iter().any(|manifest| manifest.ends_with(&format!("/{folder}/Cargo.toml")));
        let reads = |index| CLOCKS.into_iter().any(|clock| path(&source.tokens, index, &[clock, "now"]).is_some());
        assert!(!is_pure || !(0..source.tokens.len()).any(reads), "{} is pure and reads a clock", source.path);
    }
    Ok(())
}

#[test]
fn the_clients_engine_is_optional() -> Result<()> {
    let client = packages()?.into_iter().find(|package| package.get("name").is_some_and(|name| name == "lake-client"));
    let dependencies =
        client.and_then(|client| client.get("dependencies")?.as_array().cloned()).context("no client")?;
    let is_engine =
        |dependency: &&Value| dependency["name"].as_str().is_some_and(|name| name.starts_with("lake-engine"));
    let engine: Vec<&Value> = dependencies.iter().filter(is_engine).collect();
    assert!(!engine.is_empty() && engine.iter().all(|dependency| dependency["optional"] == true), "{engine:?}");
    Ok(())
}

/// None of them could be understood without the others.
#[test]
fn no_modules_of_a_crate_need_each_other_in_a_circle() -> Result<()> {
    let sources = sources()?;
    let mut found = Vec::new();
    for (folder, modules) in &modules(&sources) {
        found.extend(circles(modules).into_iter().map(|circle| (*folder, circle)));
    }
    assert!(found.is_empty(), "move what closes these circles to where it belongs: {found:?}");
    Ok(())
}

#[test]
fn a_circle_is_found_over_other_modules_and_in_lists_of_names() {
    let a = "use crate::{Root, b::{self, d}, other}; use crate::a::own;";
    let sources = [("a", a), ("b", "fn b() { crate::c::f() }"), ("c/deeper", "use crate::a;"), ("d", "use crate::a;")];
    let sources = sources.map(|(file, text)| Source { path: format!("x/src/{file}.rs"), tokens: tokens(text) });
    let modules = modules(&sources);
    assert_eq!(circles(&modules["x"]).into_iter().collect::<Vec<_>>(), [["a", "b", "c"]]);
}

#[test]
fn a_circle_is_found_below_a_large_module_too() {
    let sources = [("a", "use crate::pages::b::{self, c};"), ("b/deeper", "use crate::pages::a;")];
    let sources =
        sources.map(|(file, text)| Source { path: format!("console/src/pages/{file}.rs"), tokens: tokens(text) });
    let modules = modules(&sources);
    assert_eq!(circles(&modules["console/src/pages"]).into_iter().collect::<Vec<_>>(), [["a", "b"]]);
    assert!(circles(&modules["console"]).is_empty());
}

/// The modules below a root, each with the names that it takes from there.
type Modules<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// By the folder of the crate or of the large module.
fn modules(sources: &[Source]) -> BTreeMap<&str, Modules<'_>> {
    let mut crates: BTreeMap<&str, Modules<'_>> = BTreeMap::new();
    for source in sources {
        let in_crate = source.path.split_once("/src/").map(|(folder, file)| (folder, file, vec!["crate"]));
        let in_large = LARGE.iter().find_map(|(folder, name)| {
            let file = source.path.strip_prefix(*folder)?.strip_prefix('/')?;
            Some((*folder, file, vec!["crate", *name]))
        });
        for (folder, file, root) in in_crate.into_iter().chain(in_large) {
            let module = file.split(['/', '.']).next().unwrap_or(file);
            let names = crates.entry(folder).or_default().entry(module).or_default();
            for index in 0..source.tokens.len() {
                let next = path(&source.tokens, index, &root).and_then(|next| after(&source.tokens, next, "::"));
                names.extend(next.map(|next| first_names(&source.tokens[next..])).unwrap_or_default());
            }
        }
    }
    crates
}

/// The name that these tokens begin with, or the first names of all paths in the braces that they begin with.
fn first_names(tokens: &[Token]) -> Vec<&str> {
    let mut names = Vec::new();
    let (mut depth, mut begins) = (0_usize, true);
    for token in tokens {
        match token {
            Token::Word(name) if begins && depth <= 1 => names.push(name.as_str()),
            Token::Mark('{') => depth += 1,
            Token::Mark('}') => depth = depth.saturating_sub(1),
            _ => {}
        }
        begins = matches!(token, Token::Mark('{' | ','));
        if depth == 0 {
            break;
        }
    }
    names
}

/// Modules that need each other, directly or by way of others.
fn circles<'a>(modules: &Modules<'a>) -> BTreeSet<Vec<&'a str>> {
    let needed: Modules<'a> = modules.keys().copied().map(|module| (module, needed_by(module, modules))).collect();
    let mut circles = BTreeSet::new();
    for (module, needs) in &needed {
        let is_mutual = |other: &str| needs.contains(other) && needed[other].contains(module);
        let circle: Vec<&str> = modules.keys().copied().filter(|other| other == module || is_mutual(other)).collect();
        if circle.len() > 1 {
            circles.insert(circle);
        }
    }
    circles
}

/// All that a module needs, also by way of others.
fn needed_by<'a>(module: &'a str, modules: &Modules<'a>) -> BTreeSet<&'a str> {
    let mut needed = BTreeSet::new();
    let mut open = vec![module];
    while let Some(next) = open.pop() {
        for name in modules.get(next).into_iter().flatten().copied() {
            if needed.insert(name) {
                open.push(name);
            }
        }
    }
    needed
}
