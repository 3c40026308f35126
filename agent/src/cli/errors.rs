//! `pilot errors`: prints the texts that the pilot's messages withhold.

use super::output::{Done, Reply, say};
use anyhow::Context;
use clap::Args;
use driver_core::server_text::Texts;
use std::path::PathBuf;

/// Arguments of `pilot errors`.
#[derive(Debug, Args)]
#[command(after_help = "Run it in a member's pod: kubectl -n shop exec orders-1 -c pilot -- /pilot errors")]
pub(super) struct ErrorsArgs {
    /// The launcher's socket, beside which the texts are kept.
    #[arg(long, value_name = "PATH", default_value_t = format!("{}/launcher.sock", bootstrap::pod::RUN_AT))]
    launcher_socket: String,
}

pub(super) fn run(args: &ErrorsArgs) -> Done {
    let socket = PathBuf::from(&args.launcher_socket);
    let texts = Texts::beside(&socket).read().with_context(|| {
        format!(
            "cannot read the texts beside {}: run this in a pilot's container, with `kubectl exec`",
            socket.display()
        )
    })?;
    if texts.is_empty() {
        eprintln!("pilot: no text has been withheld since this pod started");
    }
    for (time, text) in texts {
        let printable = text.replace(char::is_control, " ");
        say(&format!("{}  {printable}\n", humantime::format_rfc3339_seconds(time)))?;
    }
    Ok(Reply::default())
}
