//! `pilot image`: the pilot's image as an archive, without an engine.

use super::install::own_program;
use super::{Done, say};
use anyhow::{Context, Error, anyhow};
use bootstrap::image::{Name, archive};
use clap::Args;
use std::path::PathBuf;

/// `pilot image`.
#[derive(Debug, Args)]
pub struct ImageArgs {
    /// The image name with registry and tag, such as `registry.example/pilot:0.5.0`.
    pub name: String,
    /// The archive to write.
    #[arg(short, long, value_name = "FILE")]
    pub output: PathBuf,
    /// The statically linked `pilot` binary to put in the image. Default: this binary.
    #[arg(long, value_name = "FILE")]
    pub program: Option<PathBuf>,
}

pub(super) fn run(args: &ImageArgs) -> Done {
    let name = Name::parse(&args.name).map_err(Error::msg)?;
    let program = match &args.program {
        Some(path) => path.clone(),
        None => own_program()?,
    };
    let bytes = std::fs::read(&program).with_context(|| format!("cannot read {}", program.display()))?;
    let archive = archive(&bytes, &name).map_err(|fault| anyhow!("{}: {fault}", program.display()))?;
    // Whole or not at all.
    let mut fresh = args.output.clone().into_os_string();
    fresh.push(".new");
    let written = std::fs::write(&fresh, &archive).and_then(|()| std::fs::rename(&fresh, &args.output));
    written.map_err(|error| anyhow!("cannot write {}: {error}; choose a writable directory", args.output.display()))?;
    say(&format!("wrote {name} to {} ({} bytes)\n", args.output.display(), archive.len()))
}
