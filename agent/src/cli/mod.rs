//! The command line of `pilot`: one binary for the agent, the launcher, and reading what a mesh knows.
//!
//! Exit codes: 0 all is well; 1 it failed; 2 the command line is wrong; 3 the pilot answered, but nobody coordinates or
//! the coordinator decides nothing; 4 `status --check` finds the cluster unhealthy. `pilot launch` ends with the database's own code.

mod admission;
mod adopt;
mod agent;
#[cfg(target_env = "gnu")]
mod allocator;
pub mod approve;
mod backup;
mod certificate;
mod check_names;
mod cluster;
mod command;
mod completions;
mod connect;
mod container;
mod create_secrets;
mod dashboard;
mod datacenter;
pub mod deploy;
mod doctor;
mod errors;
mod expand;
mod fallback;
mod fetch;
pub mod first_size;
mod follow;
mod grammar;
mod image;
mod install;
mod istio;
mod job;
mod kubectl;
mod list;
mod live_state;
#[cfg(test)]
mod manual_tests;
mod member;
#[cfg(target_env = "gnu")]
mod name_service;
mod objects;
mod obstacles;
mod old_data;
mod omitted;
mod operands;
mod output;
mod paint;
mod patch_stream;
mod pause;
mod plan;
mod pod_logs;
mod pod_world;
mod policy;
mod process;
mod push;
mod question;
pub mod reference;
mod replace;
mod report;
mod request;
mod restart;
mod setup;
mod source;
mod stale_jobs;
mod standby;
mod state;
mod status;
#[cfg(test)]
mod status_health_tests;
#[cfg(test)]
mod status_large_tests;
#[cfg(test)]
mod status_ring_tests;
#[cfg(test)]
mod status_site_tests;
mod stuck_pods;
mod switchover;
mod table;
#[cfg(test)]
mod tests;
mod text;
mod top;
mod wait;
mod watch;
mod why;
mod why_locks;
mod why_new_primary;

pub use output::Reply;

use std::ffi::OsString;
use std::process::ExitCode;

/// Runs what these arguments say, the program's name first.
pub fn run_from(args: impl IntoIterator<Item = impl Into<OsString> + Clone>) -> ExitCode {
    #[cfg(target_env = "gnu")]
    if cfg!(target_feature = "crt-static") {
        name_service::use_built_in_sources();
    }
    #[cfg(target_env = "gnu")]
    allocator::release_large_buffers();
    let command = grammar::parse(args).unwrap_or_else(|error| error.exit());
    output::print(command::run(command))
}
