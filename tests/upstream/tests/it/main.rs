//! Shows when a workaround of `docs/workarounds.md` can go. Edge.
//!
//! The probes of `probes.toml` run on DataFusion, Arrow and Ballista as they are published. Code of the engine must never
//! be used here, because it would hide their faults.

#![cfg(test)]

mod calls;
mod list;
mod probe;
mod sql;
mod stages;
mod verdict;

use std::path::{Path, PathBuf};

use probe::Catalog;

#[tokio::test]
async fn the_libraries_still_have_the_fault_of_each_workaround() {
    let catalog = Catalog::read();
    let mut findings = Vec::new();
    for (name, probes) in &catalog.probes {
        let mut verdicts = Vec::new();
        for probe in probes {
            verdicts.push(probe.check(&catalog.tables).await);
        }
        findings.extend(verdict::findings(name, &verdicts));
    }
    assert!(findings.is_empty(), "\n{}\n\nsee docs/workarounds.md", findings.join("\n"));
}

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

fn read(path: &str) -> String {
    std::fs::read_to_string(in_repository(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}
