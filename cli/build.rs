//! Asks the linker for a smaller file: functions that came out the same are there once. With `LAKE_PACK_RELOCATIONS=true`, as
//! for images, what a loader has to correct is written down in the short form, too: glibc reads that from 2.36 on only, and
//! packages are for hosts with an older one. Only where the linker is the one that Rust brings, which knows both.

use std::env;
use std::path::Path;
use std::process::Command;

const TARGET: &str = "x86_64-unknown-linux-gnu";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=LAKE_PACK_RELOCATIONS");
    if env::var("TARGET").is_ok_and(|target| target == TARGET) && !is_another_linker_asked_for() && rust_brings_one() {
        println!("cargo::rustc-link-arg-bins=-Wl,--icf=all");
        if env::var("LAKE_PACK_RELOCATIONS").is_ok_and(|wanted| wanted == "true") {
            println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
        }
    }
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
