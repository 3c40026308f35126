//! What a command returns, and how that is printed.

pub(super) mod paint;
pub(super) mod question;
pub(super) mod report;
pub(super) mod table;
pub(super) mod text;

use anyhow::{Context, anyhow};
use clap::ValueEnum;
use serde::Serialize;
use std::io::{ErrorKind, Write};
use std::process::ExitCode;

/// It failed.
pub(super) const FAILED: u8 = 1;
/// The command line is wrong; clap ends with the same.
const USAGE: u8 = 2;

/// A command's reply, or an error that has yet to be printed.
///
/// [`print`] shows an error with all its causes. If an error's message already includes its source, convert it with
/// [`anyhow::Error::msg`], or the source is printed twice.
pub(super) type Done = anyhow::Result<Reply>;

/// What is left to print when a command ends, and its exit code.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reply {
    /// For standard output.
    pub out: String,
    /// For standard error, one on each line.
    pub remarks: Vec<String>,
    /// The exit code.
    pub code: u8,
}

impl Reply {
    pub(super) fn text(out: impl Into<String>) -> Self {
        Self { out: out.into(), ..Self::default() }
    }

    pub(super) fn exit(code: u8) -> Self {
        Self { code, ..Self::default() }
    }
}

/// A mistake in the command line that parsing cannot find. An error with it as its cause or context exits as clap's do.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct WrongUsage(pub(super) String);

/// The form of what is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Output {
    /// Human-readable text.
    Text,
    /// Text with extra columns, if the command has any.
    Wide,
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

impl Output {
    /// Whether it is for people.
    pub(super) fn is_text(self) -> bool {
        matches!(self, Self::Text | Self::Wide)
    }

    /// The reply that has the text for people, or the value for programs.
    pub(super) fn reply(self, value: &impl Serialize, text: impl FnOnce() -> String) -> Done {
        Ok(Reply::text(if self.is_text() { text() } else { document(value, self)? }))
    }

    /// Prints a text that comes before the reply. Beside a document, it goes to standard error.
    pub(super) fn progress(self, text: &str) -> anyhow::Result<()> {
        match self {
            Self::Text | Self::Wide => say(text)?,
            Self::Json | Self::Yaml => eprint!("{text}"),
        }
        Ok(())
    }
}

/// Prints how a command has ended.
pub(super) fn print(done: Done) -> ExitCode {
    let printed = done.and_then(|reply| {
        say(&reply.out)?;
        for remark in &reply.remarks {
            eprintln!("pilot: {remark}");
        }
        Ok(reply.code)
    });
    ExitCode::from(printed.unwrap_or_else(|error| {
        eprintln!("pilot: {error:#}");
        if error.is::<WrongUsage>() { USAGE } else { FAILED }
    }))
}

/// Writes to standard output while a command still runs. A reader that has seen enough, `head` for instance, is no failure.
pub(super) fn say(text: &str) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        written => written.context("cannot write to standard output"),
    }
}

/// A document for machines, ending in a newline.
pub(super) fn document<T: Serialize>(document: &T, output: Output) -> anyhow::Result<String> {
    let text = match output {
        Output::Yaml => serde_saphyr::to_string(document).map_err(|error| error.to_string()),
        Output::Json | Output::Text | Output::Wide => {
            serde_json::to_string_pretty(document).map_err(|error| error.to_string())
        }
    };
    let text = text.map_err(|error| anyhow!("cannot serialize the output: {error}"))?;
    Ok(format!("{}\n", text.trim_end()))
}
