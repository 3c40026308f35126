//! The hidden command `sandbox site`: a sandbox without pods, in which a life installs a cluster.

use super::subject;
use crate::chaos::command::{ChaosError, GRACE};
use crate::database::Entry;
use crate::sandbox::distribution::Progress;
use crate::sandbox::engine::{Options, Pace, Sandbox};
use crate::sandbox::home::{Home, Wish};
use crate::sandbox::running::{self, RunError};
use std::path::PathBuf;
use std::process::ExitCode;

/// The arguments of `sandbox site`.
#[derive(Debug, clap::Args)]
pub(crate) struct SiteArguments {
    #[arg(value_enum)]
    database: &'static Entry,
    policy: PathBuf,
    pilot: Option<PathBuf>,
}

/// Runs until it is killed. Unlike `sandbox up`, it does not observe the pilots, which would take CPU time from them.
pub(crate) async fn run_site(arguments: SiteArguments, directory: PathBuf) -> Result<ExitCode, ChaosError> {
    let server = (subject(arguments.database)?.find)(Progress::Silent).map_err(RunError::from)?.server;
    let home = Home::take(&directory, Wish { database: Some(arguments.database), ..Wish::default() })
        .map_err(RunError::from)?;
    running::log_to(&home.layout.own_log(), server.muted_log_targets())?;
    let options = Options {
        layout: home.layout.clone(),
        replicas: 0,
        database: server,
        policy: running::read_policy(&arguments.policy)?,
        pilot: arguments.pilot,
        stock_timing: false,
        grace: GRACE,
        octet: home.made.octet,
        streaming: None,
        images: Vec::new(),
    };
    let _sandbox = Sandbox::start_with_pace(options, Pace::FAULTS, |_| {}).await.map_err(RunError::from)?;
    std::future::pending().await
}
