//! The command line of `pilot`: one binary for the agent, the launcher, and reading what a mesh knows.
//!
//! Exit codes: 0 all is well; 1 it failed; 2 the command line is wrong; 3 the pilot answered, but nobody coordinates or
//! the coordinator decides nothing; 4 `status --check` finds the cluster unhealthy. `pilot launch` ends with the database's own code.
//!
//! `command` has the tree of all commands, and `grammar` parses it. Each command has a file or folder with its arguments, and
//! returns a [`Reply`]. They share `cluster` (Kubernetes and the pilots' endpoints), `operands`, `output` and `process`.

mod adopt;
mod agent;
pub mod approve;
mod backup;
mod certificate;
mod cluster;
mod command;
mod connect;
mod container;
mod dashboard;
mod datacenter;
pub mod deploy;
mod doctor;
mod errors;
mod expand;
mod follow;
mod grammar;
pub mod hooks;
mod image;
mod install;
mod job;
mod list;
mod logs;
mod old_data;
mod operands;
mod output;
mod pause;
mod plan;
mod policy;
mod process;
mod replace;
mod restart;
mod status;
mod switchover;
#[cfg(test)]
mod tests;
mod top;
mod wait;
mod why;

pub use grammar::described_commands;
pub use grammar::help::GROUPS;
pub use output::Reply;

use std::ffi::OsString;
use std::process::ExitCode;

/// Runs what these arguments say, the program's name first.
pub fn run_from(args: impl IntoIterator<Item = impl Into<OsString>>) -> ExitCode {
    #[cfg(target_env = "gnu")]
    if cfg!(target_feature = "crt-static") {
        process::name_service::use_built_in_sources();
    }
    #[cfg(target_env = "gnu")]
    process::allocator::release_large_buffers();
    let command = grammar::parse(args).unwrap_or_else(|error| error.exit());
    output::print(command::run(command))
}
