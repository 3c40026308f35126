//! The command line of `sandbox`.

use super::control::{self, Answer, Order};
use super::distribution::Progress;
use super::home::default_dir;
use super::layout::Layout;
use super::tour;
use super::up::{self, UpOptions};
use super::{ip_family, ipv6, multicall, relocation, running::RunError, unprivileged};
use crate::chaos;
use crate::database::{self, Entry};
use clap::error::ErrorKind;
use clap::{CommandFactory, Parser, Subcommand, ValueEnum};
use std::future::Future;
use std::path::PathBuf;
use std::process::ExitCode;

/// Run real pilots and databases on this machine, without Kubernetes. With no command, run a guided tour of about five
/// minutes.
#[derive(Debug, Parser)]
#[command(
    name = "sandbox",
    version,
    after_help = "\
Exit codes: 0 success; 1 a check or a command failed; 2 invalid command line."
)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    /// The directory for data and logs. Default: a temporary directory for the tour and `chaos`, otherwise
    /// ${XDG_STATE_HOME:-~/.local/state}/pilotmesh/sandbox.
    #[arg(long, global = true, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Print one JSON object per line (the tour, `up`, `status` and `chaos`).
    #[arg(long, global = true)]
    json: bool,
    /// Tour only: keep the temporary directory.
    #[arg(long)]
    keep: bool,
    /// Tour only: the database to run. Default: cassandra.
    #[arg(long, value_enum)]
    database: Option<&'static Entry>,
    /// The second octet of the pods' addresses, 127.OCTET.0.0/16, for running sandboxes side by side on purpose.
    #[arg(long, global = true, hide = true, value_parser = clap::value_parser!(u8).range(1..=254))]
    octet: Option<u8>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start a sandbox and run until Ctrl-C or SIGTERM. An existing directory resumes its cluster.
    Up {
        /// The number of members of a new sandbox (default 3). An existing sandbox keeps its own.
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100))]
        replicas: Option<u32>,
        /// The database to run. Default: that of the existing sandbox, otherwise cassandra.
        #[arg(long, value_enum)]
        database: Option<&'static Entry>,
        /// A policy file. It is copied into the directory, and the pilots reload that copy when it changes.
        #[arg(long, value_name = "FILE")]
        policy: Option<PathBuf>,
        /// Delete the existing sandbox in the directory and start a new one.
        #[arg(long)]
        fresh: bool,
    },
    /// Set the StatefulSet's replica count, like `kubectl scale`.
    Scale {
        /// The replica count.
        #[arg(value_name = "N", value_parser = clap::value_parser!(u32).range(0..=100))]
        replicas: u32,
    },
    /// Kill a process with SIGKILL.
    Kill {
        #[command(subcommand)]
        victim: Victim,
    },
    /// Suspend a pod's pilot with SIGSTOP. Its database keeps running.
    Pause {
        /// The pod.
        name: String,
    },
    /// Resume a suspended pilot with SIGCONT.
    Resume {
        /// The pod.
        name: String,
    },
    /// Isolate a pod's pilot from all other pilots. It can still reach the Kubernetes API.
    Cut {
        /// The pod.
        name: String,
    },
    /// Reconnect all isolated pilots.
    Heal,
    /// Stop or start the Kubernetes API server.
    Api {
        /// What to do.
        action: ApiAction,
    },
    /// Show the pods, the coordinator and the current operation.
    Status,
    /// Inject faults into a new cluster under load, and check that the database keeps its promises.
    Chaos(chaos::Arguments),
    /// Run one site for `chaos --life`.
    #[command(hide = true)]
    Site(chaos::life::SiteArguments),
    /// Run a short tour on IPv6 addresses, for `.ci/ipv6`.
    #[command(hide = true)]
    Ipv6 {
        /// The database to run.
        #[arg(long, value_enum)]
        database: &'static Entry,
        /// The number of members.
        #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u32).range(2..=5))]
        members: u32,
        /// Only download the database.
        #[arg(long)]
        fetch_only: bool,
    },
}

#[derive(Debug, Subcommand)]
enum Victim {
    /// The pilot that is the coordinator.
    Coordinator,
    /// The database of a pod.
    Database {
        /// The pod.
        name: String,
    },
    /// The pilot of a pod.
    Pilot {
        /// The pod.
        name: String,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum ApiAction {
    Stop,
    Start,
}

/// Runs the whole program; also as the pilot or the database, which the pods run from this very file.
pub fn main() -> ExitCode {
    if let Some(code) = multicall::run_as_pilot() {
        return code;
    }
    let cli = Cli::parse();
    if let (Some(_), true) = (&cli.command, cli.keep || cli.database.is_some()) {
        let sentence =
            "--keep and --database before a command apply only to the tour: write `sandbox up --database ...` instead";
        Cli::command().error(ErrorKind::ArgumentConflict, sentence).exit();
    }
    match run(cli) {
        Ok(code) => code,
        Err(error) => {
            eprintln!("sandbox: {error}");
            ExitCode::FAILURE
        }
    }
}

/// How this program was called: what a person would type again.
pub fn called() -> String {
    std::env::args().next().unwrap_or_else(|| "sandbox".to_owned())
}

fn run(cli: Cli) -> Result<ExitCode, String> {
    let Some(command) = cli.command else {
        let database = cli.database.unwrap_or(database::SANDBOX_DEFAULT);
        let options = tour::TourOptions { dir: cli.dir, keep: cli.keep, json: cli.json, database, octet: cli.octet };
        return block(tour::run(options));
    };
    let flag = cli.dir.as_ref().map_or(String::new(), |dir| format!(" --dir {}", dir.display()));
    let dir = || match &cli.dir {
        Some(dir) => Ok(dir.clone()),
        None => default_dir().map(relocation::resolve).map_err(|e| e.to_string()),
    };
    let order = match command {
        Command::Up { replicas, database, policy, fresh } => {
            if cli.dir.is_none() && unprivileged::applies() && database.is_some_and(|entry| entry.refuses_root) {
                let usual = default_dir().map_err(|e| e.to_string())?;
                relocation::relocate(&usual, fresh).map_err(|e| format!("cannot prepare {}: {e}", usual.display()))?;
            }
            let (json, octet) = (cli.json, cli.octet);
            let options = UpOptions { dir: dir()?, flag, replicas, database, policy, fresh, json, octet };
            return block(up::run(options));
        }
        Command::Chaos(arguments) => {
            let globals = chaos::Globals { dir: cli.dir, json: cli.json, octet: cli.octet };
            return run_chaos(chaos::main(arguments, globals));
        }
        Command::Site(arguments) => return run_chaos(chaos::life::run_site(arguments, dir()?)),
        Command::Ipv6 { database, fetch_only: true, .. } => {
            return block(async { database.fetch(Progress::Shown).await.map(|_| ExitCode::SUCCESS) });
        }
        Command::Ipv6 { database, members, fetch_only: false } => {
            ip_family::select_ipv6().map_err(|e| format!("cannot use the pods' addresses ({e}): run `.ci/ipv6`"))?;
            let options = tour::TourOptions { dir: cli.dir, keep: false, json: cli.json, database, octet: cli.octet };
            return block(tour::run_chapters(options, ipv6::CHAPTERS, members));
        }
        Command::Scale { replicas } => Order::Scale { replicas },
        Command::Kill { victim: Victim::Coordinator } => Order::KillCoordinator,
        Command::Kill { victim: Victim::Database { name } } => Order::KillDatabase { pod: name },
        Command::Kill { victim: Victim::Pilot { name } } => Order::KillPilot { pod: name },
        Command::Pause { name } => Order::Pause { pod: name },
        Command::Resume { name } => Order::Resume { pod: name },
        Command::Cut { name } => Order::Cut { pod: name },
        Command::Heal => Order::Heal,
        Command::Api { action: ApiAction::Stop } => Order::ApiStop,
        Command::Api { action: ApiAction::Start } => Order::ApiStart,
        Command::Status => Order::Status,
    };
    let dir = dir()?;
    let layout = Layout::new(&dir);
    match control::ask(&dir, &layout.control(), &flag, &order).map_err(|e| e.to_string())? {
        Answer::Done(sentence) => println!("{sentence}"),
        Answer::Status { pilots, .. } if cli.json => {
            let event = super::show::events::processes("status", &dir, &layout.kubeconfig("admin"), &pilots);
            println!("{event}");
        }
        Answer::Status { text, .. } => println!("{text}"),
        Answer::Refused(why) => return Err(why),
    }
    Ok(ExitCode::SUCCESS)
}

fn run_chaos(work: impl Future<Output = Result<ExitCode, chaos::ChaosError>>) -> Result<ExitCode, String> {
    let runtime = tokio::runtime::Runtime::new().map_err(|error| format!("cannot start: {error}"))?;
    match runtime.block_on(work) {
        Ok(code) => Ok(code),
        Err(error) if error.is_usage() => Cli::command().error(ErrorKind::ArgumentConflict, error).exit(),
        Err(error) => Err(error.to_string()),
    }
}

fn block(work: impl Future<Output = Result<ExitCode, RunError>>) -> Result<ExitCode, String> {
    let runtime = tokio::runtime::Runtime::new().map_err(|error| format!("cannot start: {error}"))?;
    runtime.block_on(work).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }
}
