//! Compares `docs/workarounds.md` with the probes, the code and `Cargo.lock`. Edge.

use std::collections::BTreeSet;

use crate::probe::Catalog;
use crate::{in_repository, read};

const FOLDER: &str = "engine/execution/optimizer/src/workarounds";

/// A row of the list, with the crate and version of the heading above it.
struct Workaround {
    name: String,
    file: String,
    library: String,
    version: String,
}

#[test]
fn the_list_and_the_probes_name_the_same_workarounds() {
    let mut probes = Catalog::read().probes;
    for Workaround { name, .. } in workarounds() {
        assert!(probes.remove(&name).is_some_and(|own| !own.is_empty()), "{name} has no probe, or is listed twice");
    }
    assert!(probes.is_empty(), "docs/workarounds.md lacks {:?}", probes.keys());
}

#[test]
fn each_listed_file_exists_and_each_file_of_the_folder_is_listed() {
    let listed: BTreeSet<String> = workarounds().into_iter().map(|workaround| workaround.file).collect();
    for file in &listed {
        assert!(in_repository(file).is_file(), "docs/workarounds.md links to {file}, which does not exist");
    }
    for entry in std::fs::read_dir(in_repository(FOLDER)).unwrap() {
        // A folder belongs to the module of its name.
        let path = entry.unwrap().path();
        let module = path.file_stem().unwrap().to_str().unwrap();
        let file = format!("{FOLDER}/{module}.rs");
        assert!(matches!(module, "mod" | "tests") || listed.contains(&file), "docs/workarounds.md lacks {file}");
    }
}

#[test]
fn the_list_has_the_versions_of_the_lock_file() {
    let lock: toml::Table = toml::from_str(&read("Cargo.lock")).unwrap();
    let packages = lock["package"].as_array().unwrap();
    for Workaround { library, version, .. } in workarounds() {
        let named = packages.iter().filter(|package| package["name"].as_str() == Some(library.as_str()));
        let locked: Vec<&str> = named.filter_map(|package| package["version"].as_str()).collect();
        assert_eq!(locked, [version.as_str()], "Cargo.lock and docs/workarounds.md differ about {library}");
    }
}

/// Reads rows that begin with a link to a file, below headings that have a crate in backticks and its version.
fn workarounds() -> Vec<Workaround> {
    let page = read("docs/workarounds.md");
    let (mut heading, mut workarounds) = (None, Vec::new());
    for line in page.lines() {
        if let Some(title) = line.strip_prefix("## ") {
            heading = title.strip_prefix('`').and_then(|title| title.split_once("` "));
        }
        let Some(row) = line.strip_prefix("| [") else { continue };
        let link = row.split_once(')').and_then(|(link, _)| link.split_once("](../"));
        let (name, file) = link.unwrap_or_else(|| panic!("expected a link to a file: {line}"));
        let (library, version) = heading.unwrap_or_else(|| panic!("expected a crate and its version above {name}"));
        workarounds.push(Workaround {
            name: name.into(),
            file: file.into(),
            library: library.into(),
            version: version.into(),
        });
    }
    workarounds
}
