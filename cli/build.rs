//! Asks the linker for a smaller file: functions that came out the same are there once. With `LAKE_PACK_RELOCATIONS=true`, as
//! for images, what a loader has to correct is written down in the short form, too: glibc reads that from 2.36 on only, and
//! packages are for hosts with an older one. Only where the linker is the one that Rust brings, which knows both.
//!
//! Also lists what the program embeds: the files of the Python package `lake_spark`, and the pages of the manual. No crate
//! below this one reads `docs/`, so a changed page compiles only this one again.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

const TARGET: &str = "x86_64-unknown-linux-gnu";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=LAKE_PACK_RELOCATIONS");
    if env::var("TARGET").is_ok_and(|target| target == TARGET) && !is_another_linker_asked_for() && rust_brings_one() {
        // A debug build is linked often, and tests start it thousands of times. Folding would slow the one, and a million
        // relocations the other.
        let is_debug = env::var("PROFILE").is_ok_and(|profile| profile == "debug");
        println!("cargo::rustc-link-arg-bins={}", if is_debug { "-no-pie" } else { "-Wl,--icf=all" });
        if env::var("LAKE_PACK_RELOCATIONS").is_ok_and(|wanted| wanted == "true") {
            println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
        }
    }
    embed_python_package()?;
    embed_manual()
}

/// Writes an expression with the path and the text of each module.
fn embed_python_package() -> io::Result<()> {
    println!("cargo::rerun-if-changed=../python/lake_spark");
    let mut modules = Vec::new();
    find_files(Path::new("../python"), Path::new("lake_spark"), "py", &mut modules)?;
    modules.sort();
    let entry = |module: &PathBuf| {
        format!(r#"({module:?}, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../python/", {module:?})))"#)
    };
    write_list("lake_spark.rs", &modules.iter().map(entry).collect::<Vec<_>>())
}

/// Writes an expression with the path and the text of each page.
fn embed_manual() -> io::Result<()> {
    println!("cargo::rerun-if-changed=../docs");
    println!("cargo::rerun-if-changed=../CHANGELOG.md");
    let project = Path::new("..");
    let mut pages = vec![PathBuf::from("CHANGELOG.md")];
    find_files(project, Path::new("docs"), "md", &mut pages)?;
    pages.sort();
    let mut entries = Vec::new();
    for page in pages {
        entries.push(format!("({page:?}, {:?})", fs::read_to_string(project.join(&page))?));
    }
    write_list("manual.rs", &entries)
}

fn write_list(name: &str, entries: &[String]) -> io::Result<()> {
    let folder = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("OUT_DIR is not set"))?;
    fs::write(Path::new(&folder).join(name), format!("&[{}]", entries.join(",\n")))
}

/// Adds the files below `folder` with this extension. All paths are relative to `root`.
fn find_files(root: &Path, folder: &Path, extension: &str, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(root.join(folder))? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            find_files(root, &path, extension, files)?;
        } else if path.extension().is_some_and(|found| found == extension) {
            files.push(path);
        }
    }
    Ok(())
}

fn is_another_linker_asked_for() -> bool {
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    env::var_os("RUSTC_LINKER").is_some() || flags.contains("linker") || flags.contains("-fuse-ld")
}

/// Toolchains of distributions have none, and link with the system's.
fn rust_brings_one() -> bool {
    let rustc = env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let answer = Command::new(rustc).args(["--print", "sysroot"]).output();
    answer.is_ok_and(|answer| {
        let sysroot = String::from_utf8_lossy(&answer.stdout).trim().to_owned();
        Path::new(&sysroot).join("lib/rustlib").join(TARGET).join("bin/gcc-ld/ld.lld").exists()
    })
}
