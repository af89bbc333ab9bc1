//! Asks the linker for a smaller file: functions that came out the same are there once. With `LAKE_PACK_RELOCATIONS=true`, as
//! for images, what a loader has to correct is written down in the short form, too: glibc reads that from 2.36 on only, and
//! packages are for hosts with an older one. Only where the linker is the one that Rust brings, which knows both.
//!
//! Also lists the files of the Python package `lake_spark`, which the program embeds.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

const TARGET: &str = "x86_64-unknown-linux-gnu";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=LAKE_PACK_RELOCATIONS");
    if env::var("TARGET").is_ok_and(|target| target == TARGET) && !is_another_linker_asked_for() && rust_brings_one() {
        println!("cargo::rustc-link-arg-bins=-Wl,--icf=all");
        if env::var("LAKE_PACK_RELOCATIONS").is_ok_and(|wanted| wanted == "true") {
            println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
        }
    }
    embed_python_package()
}

/// Writes an expression with the path and the text of each module.
fn embed_python_package() -> io::Result<()> {
    println!("cargo::rerun-if-changed=../python/lake_spark");
    let mut modules = Vec::new();
    find_modules(Path::new("lake_spark"), &mut modules)?;
    modules.sort();
    let entry = |module: &PathBuf| {
        format!(r#"({module:?}, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../python/", {module:?})))"#)
    };
    let entries: Vec<String> = modules.iter().map(entry).collect();
    let folder = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("OUT_DIR is not set"))?;
    fs::write(Path::new(&folder).join("lake_spark.rs"), format!("&[{}]", entries.join(",\n")))
}

fn find_modules(package: &Path, modules: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(Path::new("../python").join(package))? {
        let entry = entry?;
        let path = package.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            find_modules(&path, modules)?;
        } else if path.extension().is_some_and(|extension| extension == "py") {
            modules.push(path);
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
