//! One grammar for all commands: `pilot [CONNECTION FLAGS] COMMAND [CLUSTER] [ARGUMENT]`.

pub(super) mod completions;
pub(super) mod connection;
pub(super) mod help;
#[cfg(test)]
mod manual_tests;
#[cfg(test)]
mod tests;

use super::command::{Cli, Command};
use super::container;
use clap::error::ErrorKind;
use clap::{CommandFactory, FromArgMatches};
use std::ffi::OsString;

/// The whole command line, with its help.
pub(super) fn definition() -> clap::Command {
    help::grouped(Cli::command().mut_subcommands(connection::add_to_group))
}

/// The whole command line as the help and the reference show it.
pub fn described_commands() -> clap::Command {
    help::with_required_operands(definition())
}

/// Parses a command line, the program's name first. It does no IO.
pub(super) fn parse(words: impl IntoIterator<Item = impl Into<OsString>>) -> Result<Command, clap::Error> {
    let words: Vec<OsString> = words.into_iter().map(Into::into).collect();
    let mut pilot = definition();
    let matches = pilot.try_get_matches_from_mut(&words).map_err(|error| corrected_help(error, &words))?;
    let mut command = Cli::from_arg_matches(&matches)?.command;
    let name = matches.subcommand_name().unwrap_or_default();
    if let Command::Task(_) = command {
        return match container::find(name) {
            Some(_) => Ok(command),
            None => Err(help::unknown_command(&Cli::command(), name)),
        };
    }
    let matched = connection::matched(&mut pilot, &matches)?;
    // The top level has no other arguments than the connection flags.
    if matches.ids().next().is_some() {
        connection::refuse_repeated(definition(), &words).map_err(|error| error.format(matched))?;
    }
    command.resolve().map_err(|error| error.format(matched))?;
    Ok(command)
}

/// Replaces a help text with the one that shows which operands are required. Any other error stays.
fn corrected_help(error: clap::Error, words: &[OsString]) -> clap::Error {
    if error.kind() != ErrorKind::DisplayHelp {
        return error;
    }
    let corrected = described_commands().try_get_matches_from(words).err();
    corrected.filter(|corrected| corrected.kind() == ErrorKind::DisplayHelp).unwrap_or(error)
}
