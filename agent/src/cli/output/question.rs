//! Asks the user for confirmation.

use super::Output;
use super::text::quiet;
use anyhow::anyhow;
use std::io::{IsTerminal, stderr, stdin, stdout};

const NOT_CONFIRMED: &str = "not confirmed, so nothing was changed. In a script, pass --yes";

/// Fails unless standard input says yes.
pub(in crate::cli) fn ask(question: &str) -> anyhow::Result<()> {
    eprint!("{} [y/N] ", quiet(question));
    match stdin().lines().next() {
        Some(Ok(answer)) if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) => Ok(()),
        Some(_) | None => Err(anyhow!(NOT_CONFIRMED)),
    }
}

/// Asks only if no stream is redirected, so that scripts do not wait for an answer.
pub(in crate::cli) fn ask_on_terminal(question: &str) -> anyhow::Result<()> {
    if stdin().is_terminal() && stdout().is_terminal() && stderr().is_terminal() { ask(question) } else { Ok(()) }
}

/// Fails unless standard input repeats the name.
pub(in crate::cli) async fn type_name(name: &str, output: Output) -> anyhow::Result<()> {
    output.progress(&format!("Type {name} to continue: "))?;
    match tokio::task::spawn_blocking(|| stdin().lines().next()).await {
        Ok(Some(Ok(answer))) if answer.trim() == name => Ok(()),
        Ok(_) | Err(_) => Err(anyhow!(NOT_CONFIRMED)),
    }
}
