//! The flags that say where the cluster is. They may also precede the command, as in `pilot -n shop backup list`.
//!
//! A command that takes one declares it as `global`, which makes clap hand down the value of the same flag from an earlier
//! level. The earlier levels do not declare it so, or every command would accept it and show it in its help.

use crate::cli::cluster::KubeArgs;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command};
use std::ffi::OsString;

/// The flags for a level above the command.
pub(in crate::cli) fn flags() -> Vec<Arg> {
    let kube = KubeArgs::augment_args(Command::new("pilot"));
    let mut flags: Vec<Arg> = kube.get_arguments().map(|flag| flag.clone().global(false)).collect();
    flags.push(Arg::new("url").long("url").hide(true));
    flags
}

/// Lets a command that has subcommands, such as `pilot backup`, accept the flags.
pub(super) fn add_to_group(command: Command) -> Command {
    if !command.has_subcommands() {
        return command;
    }
    command.args(flags().into_iter().map(|flag| flag.hide(true)))
}

/// The definition of the command that was matched. It is an error if a flag precedes it that it does not take.
pub(super) fn matched<'a>(pilot: &'a mut Command, matches: &ArgMatches) -> Result<&'a mut Command, clap::Error> {
    let mut given = Vec::new();
    let mut command = pilot;
    let mut matches = matches;
    while let Some((name, inner)) = matches.subcommand() {
        given.extend(matches.ids());
        command = command.find_subcommand_mut(name).ok_or_else(|| clap::Error::new(ErrorKind::InvalidSubcommand))?;
        matches = inner;
    }
    for flag in flags() {
        let id = flag.get_id();
        let is_taken = command.get_arguments().any(|own| own.get_id() == id && own.is_global_set());
        if given.contains(&id) && !is_taken {
            return Err(command.error(ErrorKind::UnknownArgument, format!("unexpected argument '--{id}' found")));
        }
    }
    Ok(command)
}

/// Fails if a flag is given on two levels. clap would take the later one, so a command could act elsewhere than an alias says.
pub(super) fn refuse_repeated(pilot: Command, words: &[OsString]) -> Result<(), clap::Error> {
    let matches = without_globals(pilot).try_get_matches_from(words)?;
    for flag in flags() {
        let id = flag.get_id();
        let is_typed = |level: &&ArgMatches| {
            level.ids().any(|own| own == id) && level.value_source(id.as_str()) == Some(ValueSource::CommandLine)
        };
        let levels = std::iter::successors(Some(&matches), |level| level.subcommand().map(|(_, inner)| inner));
        if levels.filter(is_typed).count() > 1 {
            let message = format!("the argument '--{id}' cannot be used multiple times");
            return Err(clap::Error::raw(ErrorKind::ArgumentConflict, message));
        }
    }
    Ok(())
}

/// In its matches, each level keeps its own values.
fn without_globals(command: Command) -> Command {
    command.mut_args(|arg| arg.global(false)).mut_subcommands(without_globals)
}
