//! `pilot status --watch`.

use super::StatusArgs;
use crate::cli::cluster::fetch;
use crate::cli::cluster::live_state::{LiveState, is_from_coordinator};
use crate::cli::cluster::source::Source;
use crate::cli::output::paint::Paint;
use crate::cli::output::{Done, Output, Reply, document};
use crate::cli::status;
use anyhow::Context;
use serde_json::Value;
use std::io::{ErrorKind, IsTerminal, Write};
use std::time::{Duration, SystemTime};

const INTERVAL: Duration = Duration::from_secs(2);
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

/// What one query has to show.
#[derive(PartialEq, Eq)]
enum Update {
    /// The status, in the format that `--output` names.
    Status(String),
    /// The query failed, so the status that was printed last is outdated.
    Stale { reason: String },
}

/// Prints the status whenever it changes, until interrupted. Only the first query may fail the command.
pub(super) async fn run(args: &StatusArgs, mut source: Source) -> Done {
    let mut shown = None;
    let mut live = LiveState::default();
    loop {
        let answer = live.of(&source).await;
        let is_coordinator = answer.as_ref().is_ok_and(is_from_coordinator);
        let update = match answer.and_then(|state| screen(&state, args.output, &source)) {
            Ok(screen) => Update::Status(screen),
            Err(error) if shown.is_none() => return Err(error),
            Err(error) => Update::Stale { reason: format!("{error:#}") },
        };
        if shown.as_ref() != Some(&update) {
            match print(&update, args.output) {
                Ok(()) => shown = Some(update),
                Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(Reply::default()),
                Err(error) => return Err(error).context("cannot write to standard output"),
            }
        }
        tokio::time::sleep(INTERVAL).await;
        // If no other pilot is found, the next query reports the error.
        if !is_coordinator && let Ok(better) = status::connect(args).await {
            source = better;
        }
    }
}

fn screen(state: &Value, output: Output, source: &Source) -> anyhow::Result<String> {
    Ok(match output {
        Output::Json => format!("{state}\n"),
        Output::Yaml => format!("---\n{}", document(state, output)?),
        Output::Text | Output::Wide => status::render(
            &fetch::read(state)?,
            source.namespace().as_deref(),
            Paint::for_stdout(),
            output == Output::Wide,
        ),
    })
}

fn print(update: &Update, output: Output) -> std::io::Result<()> {
    let mut out = std::io::stdout().lock();
    let now = humantime::format_rfc3339_seconds(SystemTime::now());
    match (update, output) {
        (Update::Stale { reason }, _) => {
            writeln!(std::io::stderr(), "pilot: the status is stale since {now}, retrying: {reason}")
        }
        (Update::Status(screen), Output::Json | Output::Yaml) => write!(out, "{screen}"),
        (Update::Status(screen), Output::Text | Output::Wide) => {
            let clear = if out.is_terminal() { CLEAR_SCREEN } else { "" };
            writeln!(out, "{clear}{screen}\nlast change at {now}\n")
        }
    }
}
