//! `pilot image`: the pilot's image as an archive, without an engine.

mod push;

use super::install::own_program;
use super::output::{Done, Reply};
use super::process::blocking;
use anyhow::{Context, Error, anyhow};
use bootstrap::image::{Name, archive};
use clap::Args;
use std::path::PathBuf;

/// `pilot image`.
#[derive(Debug, Args)]
pub(super) struct ImageArgs {
    /// The image name with registry and tag, such as `registry.example/pilot:0.5.0`.
    name: String,
    /// The archive to write.
    #[arg(short, long, value_name = "FILE", required_unless_present = "push", conflicts_with = "push")]
    output: Option<PathBuf>,
    /// The statically linked `pilot` binary to put in the image. Default: this binary.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Send the image to its registry, with the login that `docker login` or `podman login` has stored.
    #[arg(long)]
    push: bool,
    /// Reach the registry without TLS.
    #[arg(long, requires = "push")]
    plain_http: bool,
}

pub(super) fn run(args: &ImageArgs) -> Done {
    let name = Name::parse(&args.name).map_err(Error::msg)?;
    let program = match &args.program {
        Some(path) => path.clone(),
        None => own_program()?,
    };
    let bytes = std::fs::read(&program).with_context(|| format!("cannot read {}", program.display()))?;
    let archive = archive(&bytes, &name).map_err(|fault| anyhow!("{}: {fault}", program.display()))?;
    let Some(output) = &args.output else {
        let digest = blocking(push::send(&archive, &args.name, args.plain_http))?;
        return Ok(Reply::text(format!("pushed {name}@{digest}\n")));
    };
    // Whole or not at all.
    let mut fresh = output.clone().into_os_string();
    fresh.push(".new");
    let written = std::fs::write(&fresh, &archive).and_then(|()| std::fs::rename(&fresh, output));
    written.map_err(|error| anyhow!("cannot write {}: {error}; choose a writable directory", output.display()))?;
    Ok(Reply::text(format!("wrote {name} to {} ({} bytes)\n", output.display(), archive.len())))
}
