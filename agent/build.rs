//! Links the deployed pilot with `layout.ld`, which lowers its resident memory.

use std::env::var;

fn main() {
    println!("cargo::rerun-if-changed=layout.ld");
    // Cargo does not name custom profiles here. Only `dist` optimizes for size.
    let is_deployed = var("OPT_LEVEL").is_ok_and(|level| level == "s");
    // The script needs lld, which is this target's default linker.
    let uses_lld = var("TARGET").is_ok_and(|target| target == "x86_64-unknown-linux-gnu");
    if let Ok(directory) = var("CARGO_MANIFEST_DIR")
        && is_deployed
        && uses_lld
    {
        println!("cargo::rustc-link-arg-bin=pilot=-T{directory}/layout.ld");
    }
}
