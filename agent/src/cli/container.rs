//! The hidden subcommands that drivers run in the database's container.

use super::output::{Done, Reply};
use super::process::{blocking, start_logs};
use crate::driver::registry;
use anyhow::{Context, anyhow};
use driver_core::ContainerCommand;
use driver_core::server_text::{SOCKET_VARIABLE, last_withheld_from, start_withholding};
use driver_core::task_failure::print_cause;
use protocol::cause::Cause;
use std::ffi::OsString;
use std::path::Path;

/// The driver's subcommand of this name.
pub(super) fn find(name: &str) -> Option<&'static dyn ContainerCommand> {
    let mut commands = registry::ALL.iter().filter_map(|entry| entry.container_command());
    commands.find(|command| command.definition().get_name() == name)
}

/// `words` begin with the subcommand's name.
pub(super) fn run(words: &[OsString]) -> Done {
    let name = words.first().and_then(|name| name.to_str()).unwrap_or_default();
    let command = find(name).context("no driver has this command")?;
    let matches = command.definition().bin_name(format!("pilot {name}")).get_matches_from(words);
    start_logs(false)?;
    if let Some(socket) = std::env::var_os(SOCKET_VARIABLE) {
        // Kubernetes sets it to the pod's name.
        let pod = std::env::var("HOSTNAME").unwrap_or_else(|_| "POD".to_owned());
        start_withholding(Path::new(&socket), &pod);
    }
    blocking(async {
        let Err(error) = command.run(&matches).await else { return Ok(Reply::default()) };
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
    use crate::cli::command::Command;
    use crate::cli::grammar::parse;

    #[test]
    fn each_driver_gets_its_command_with_all_arguments() {
        for command in registry::ALL.iter().filter_map(|entry| entry.container_command()) {
            let definition = command.definition();
            let name = definition.get_name();
            let line = ["pilot", name, "task", "-n", "--", "--help"];
            let Command::Task(words) = parse(line).unwrap() else { panic!("{name} is a command for users") };
            assert_eq!(words, line[1..]);
            assert_eq!(find(name).unwrap().definition().get_name(), name);
            definition.debug_assert();
        }
    }
}
