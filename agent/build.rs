//! Links the deployed pilot with the scripts in `layout/` and packed relocations, which lower its resident memory.

use std::env::var;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=layout");
    // Cargo does not name custom profiles here. The deployed pilot is static, and optimized for size.
    let is_static = var("CARGO_ENCODED_RUSTFLAGS").is_ok_and(|flags| flags.contains("+crt-static"));
    let is_deployed = is_static && var("OPT_LEVEL").is_ok_and(|level| level == "s");
    // The scripts need lld, which is this target's default linker.
    let uses_lld = var("TARGET").is_ok_and(|target| target == "x86_64-unknown-linux-gnu");
    if let Ok(directory) = var("CARGO_MANIFEST_DIR")
        && is_deployed
        && uses_lld
    {
        // The first script that matches a function places it.
        println!("cargo::rustc-link-arg-bin=pilot=-T{directory}/layout/idle.ld");
        println!("cargo::rustc-link-arg-bin=pilot=-T{directory}/layout/rare.ld");
        if static_libc_version() >= Some((2, 36)) {
            println!("cargo::rustc-link-arg-bin=pilot=-Wl,-z,pack-relative-relocs");
        }
    }
}

/// The version of glibc that is linked in, if it is this machine's. One before 2.36 would crash on packed relocations.
fn static_libc_version() -> Option<(u32, u32)> {
    if var("HOST") != var("TARGET") || var("RUSTC_LINKER").is_ok() {
        return None;
    }
    let output = Command::new("getconf").arg("GNU_LIBC_VERSION").output().ok()?;
    let mut parts = str::from_utf8(&output.stdout).ok()?.trim().strip_prefix("glibc ")?.split('.');
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}
