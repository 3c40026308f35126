//! The hidden subcommands that drivers run in the database's container.

use super::{Done, blocking, logs};
use crate::driver::registry;
use anyhow::{Context, anyhow};
use clap::{ArgMatches, Command};
use driver_core::server_text::{SOCKET_VARIABLE, last_withheld_from, start_withholding};
use driver_core::task_failure::print_cause;
use driver_core::{ContainerCommand, DriverEntry};
use protocol::cause::Cause;
use std::path::Path;

/// Adds each driver's subcommand to `pilot`, unless it already has one of that name.
pub(super) fn add_commands(mut pilot: Command, entries: &[&dyn DriverEntry]) -> Command {
    for command in entries.iter().filter_map(|entry| entry.container_command()) {
        let definition = command.definition();
        if pilot.find_subcommand(definition.get_name()).is_none() {
            pilot = pilot.subcommand(definition.hide(true));
        }
    }
    pilot
}

/// The driver's subcommand that the command line names, with its own matches.
pub(super) fn selected<'a>(
    matches: &'a ArgMatches,
    entries: &[&'a dyn DriverEntry],
) -> Option<(&'a dyn ContainerCommand, &'a ArgMatches)> {
    let (name, own_matches) = matches.subcommand()?;
    let mut commands = entries.iter().filter_map(|entry| entry.container_command());
    let command = commands.find(|command| command.definition().get_name() == name)?;
    Some((command, own_matches))
}

pub(super) fn run(matches: &ArgMatches) -> Done {
    let (command, matches) = selected(matches, registry::ALL).context("no driver has this command")?;
    logs(false)?;
    if let Some(socket) = std::env::var_os(SOCKET_VARIABLE) {
        // Kubernetes sets it to the pod's name.
        let pod = std::env::var("HOSTNAME").unwrap_or_else(|_| "POD".to_owned());
        start_withholding(Path::new(&socket), &pod);
    }
    blocking(async {
        let Err(error) = command.run(matches).await else { return Ok(0) };
        let message = error.to_string();
        print_cause(Cause::Other);
        // The database's own log may have the text, and the diagnosis of a failed start needs it there.
        if let Some(text) = last_withheld_from(&message) {
            eprintln!("pilot: {text}");
        }
        Err(anyhow!(message))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;
    use clap::CommandFactory;

    #[test]
    fn driver_command_is_added_hidden_and_selected() {
        for command in registry::ALL.iter().filter_map(|entry| entry.container_command()) {
            let definition = command.definition();
            let name = definition.get_name();
            let pilot = add_commands(Command::new("pilot"), registry::ALL);
            assert!(pilot.find_subcommand(name).unwrap().is_hide_set());
            let matches = pilot.ignore_errors(true).get_matches_from(["pilot", name]);
            let (found, _) = selected(&matches, registry::ALL).unwrap();
            assert_eq!(found.definition().get_name(), name);
        }
    }

    #[test]
    fn no_driver_takes_over_a_command_for_users() {
        let pilot = add_commands(Cli::command(), registry::ALL);
        for command in registry::ALL.iter().filter_map(|entry| entry.container_command()) {
            assert!(pilot.find_subcommand(command.definition().get_name()).unwrap().is_hide_set());
        }
        pilot.debug_assert();
    }
}
