//! What keeps builds short: the direction of dependencies, one set of features, no empty harness.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::workspace::{cargo, packages};

const MAP: &str = include_str!("crate_map.txt");
/// Tests that use a crate beside their own, and so wait for it.
const TEST_EDGES: [(&str, &str); 2] = [("engine-connectors", "engine-session"), ("engine-warehouse", "engine-driver")];

#[test]
fn our_crates_use_each_other_only_as_the_map_says() -> Result<()> {
    let map = map();
    for package in packages()? {
        let name = short_name(&package);
        let allowed = map.get(name).with_context(|| format!("{name} is not in crate_map.txt"))?;
        assert_eq!(&our_dependencies(&package, None), allowed, "the dependencies of {name}, and those on the map");
    }
    Ok(())
}

#[test]
fn daemons_do_not_link_the_parts_of_others() {
    for (daemon, part) in [("master", "engine-driver"), ("master", "engine-warehouse"), ("worker", "engine-warehouse")]
    {
        assert!(!reachable(daemon).contains(part), "{daemon} links {part}");
    }
    assert!(!reachable("gateway-spark").contains("gateway-postgres"));
    assert!(!reachable("lake").contains("engine-testing"));
    assert!(reachable("master").contains("engine-delta"), "dependencies are followed through other crates");
}

#[test]
fn a_change_to_the_reader_of_job_toml_compiles_no_crate_of_the_engine() {
    for name in map().into_keys().filter(|name| name.starts_with("engine-")) {
        assert!(!reachable(name).contains("job-file"), "{name} links job-file");
    }
}

#[test]
fn a_change_to_the_parser_compiles_no_operator_and_no_store() {
    for name in
        ["engine-iceberg", "engine-models", "engine-operators", "engine-optimizer", "engine-parquet", "engine-postgres"]
    {
        assert!(!reachable(name).contains("syntax"), "{name} links syntax");
    }
}

#[test]
fn tests_of_the_engine_wait_for_no_crate_above_their_own() -> Result<()> {
    for package in packages()?.iter().filter(|package| short_name(package).starts_with("engine-")) {
        let name = short_name(package);
        let below = &(&reachable(name) | &reachable("engine-testing")) | &reachable("job-file");
        for used in our_dependencies(package, Some("dev")) {
            assert!(below.contains(used) || TEST_EDGES.contains(&(name, used)), "the tests of {name} use {used}");
        }
    }
    Ok(())
}

#[test]
fn a_crate_alone_has_the_features_of_the_workspace() -> Result<()> {
    let together = features(&["--workspace"])?;
    let packages = packages()?;
    let tested = packages.iter().filter_map(|package| Some((package["name"].as_str()?, "normal,build,dev")));
    for (name, edges) in tested.chain([("lake", "no-dev")]) {
        let differing = &features(&["--package", name, "--edges", edges])? - &together;
        assert!(differing.is_empty(), "{name} compiles these again; run 'cargo hakari generate': {differing:#?}");
    }
    Ok(())
}

#[test]
fn a_target_has_a_harness_exactly_when_it_has_tests() -> Result<()> {
    for package in packages()? {
        let targets = package["targets"].as_array().into_iter().flatten();
        for target in targets.filter(|target| target["kind"][0] == "lib" || target["kind"][0] == "bin") {
            let root = Path::new(target["src_path"].as_str().context("a target has no path")?);
            let folder = root.parent().filter(|_| root.ends_with("lib.rs") || root.ends_with("main.rs"));
            let has_tests = has_tests(folder.unwrap_or(root))?;
            assert_eq!(target["test"], has_tests, "set 'test = {has_tests}' for the target {}", target["name"]);
        }
    }
    Ok(())
}

fn map() -> BTreeMap<&'static str, BTreeSet<&'static str>> {
    let rows = MAP.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(':'));
    rows.map(|(name, used)| (name, used.split_whitespace().collect())).collect()
}

/// The crate, and all that it links of ours.
fn reachable(name: &str) -> BTreeSet<&str> {
    let map = map();
    let (mut found, mut open) = (BTreeSet::new(), vec![name]);
    while let Some(next) = open.pop() {
        if found.insert(next) {
            open.extend(&map[next]);
        }
    }
    found
}

fn short_name(package: &Value) -> &str {
    package["name"].as_str().unwrap_or_default().trim_start_matches("lake-")
}

/// A normal dependency has no `kind`.
fn our_dependencies<'a>(package: &'a Value, kind: Option<&str>) -> BTreeSet<&'a str> {
    let all = package["dependencies"].as_array().into_iter().flatten();
    let ours = all.filter(|dependency| dependency["path"].is_string() && dependency["kind"].as_str() == kind);
    ours.map(short_name).filter(|name| *name != "workspace-hack").collect()
}

/// Each crate of a build, with its features.
fn features(selection: &[&str]) -> Result<BTreeSet<String>> {
    let tree = cargo(&[&["tree", "--prefix", "none", "--format", "{p} [{f}]"], selection].concat())?;
    Ok(tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

fn has_tests(path: &Path) -> Result<bool> {
    if path.is_dir() {
        return fs::read_dir(path)?.try_fold(false, |found, entry| Ok(found || has_tests(&entry?.path())?));
    }
    Ok(path.extension().is_some_and(|extension| extension == "rs")
        && fs::read_to_string(path)?.contains("#[cfg(test)]"))
}
