//! `pilot status --watch`.

use super::paint::Paint;
use super::source::Source;
use super::{Done, Output, StatusArgs, document, fetch, status};
use serde_json::Value;
use std::io::{ErrorKind, IsTerminal, Write};
use std::time::{Duration, SystemTime};

const INTERVAL: Duration = Duration::from_secs(2);
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

/// Prints the status whenever it changes, until interrupted. Only the first query may fail the command.
pub(super) async fn run(args: &StatusArgs, mut source: Source) -> Done {
    let mut shown = None;
    loop {
        let answer = source.get::<Value>("/state").await;
        let is_coordinator = answer.as_ref().is_ok_and(|state| state["self"]["name"] == state["coordinator"]["pilot"]);
        let screen = match answer.and_then(|state| screen(&state, args.output, &source)) {
            Err(error) if shown.is_none() => return Err(error),
            screen => screen,
        };
        if shown.as_ref() != Some(&screen) {
            match print(&screen, args.output) {
                Ok(()) => shown = Some(screen),
                Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(0),
                Err(error) => return Err(format!("cannot write to standard output: {error}")),
            }
        }
        tokio::time::sleep(INTERVAL).await;
        // If no other pilot is found, the next query reports the error.
        if !is_coordinator && let Ok(better) = status::connect(args).await {
            source = better;
        }
    }
}

fn screen(state: &Value, output: Output, source: &Source) -> Result<String, String> {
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

fn print(screen: &Result<String, String>, output: Output) -> std::io::Result<()> {
    let mut out = std::io::stdout().lock();
    let now = humantime::format_rfc3339_seconds(SystemTime::now());
    match (screen, output) {
        (Err(error), _) => writeln!(std::io::stderr(), "pilot: the status is stale since {now}, retrying: {error}"),
        (Ok(screen), Output::Json | Output::Yaml) => write!(out, "{screen}"),
        (Ok(screen), Output::Text | Output::Wide) => {
            let clear = if out.is_terminal() { CLEAR_SCREEN } else { "" };
            writeln!(out, "{clear}{screen}\nlast change at {now}\n")
        }
    }
}
