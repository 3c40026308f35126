//! The tree of commands, and what runs each.

use super::follow::{self, standby};
use super::grammar::{completions, connection};
use super::hooks::{check_names, create_secrets, first_size, setup, stuck_pods};
use super::output::{Done, Output, Reply};
use super::process::{blocking, start_logs};
use super::{
    adopt, agent, approve, backup, certificate, connect, container, dashboard, datacenter, deploy, doctor, errors,
    expand, image, install, job, list, logs, old_data, pause, plan, policy, replace, restart, status, switchover, top,
    wait, why,
};
use crate::launch::LaunchArgs;
use anyhow::{Error, bail};
use clap::{CommandFactory, Parser, Subcommand};
use clap_complete::Shell;
use serde_json::json;
use std::ffi::OsString;
use std::path::PathBuf;

/// Run a database on Kubernetes without an operator, and inspect a running cluster.
#[derive(Debug, Parser)]
#[command(
    name = "pilot",
    version,
    arg_required_else_help = true,
    args = connection::flags(),
    after_help = "\
A command takes the cluster's name first. Leave it out if the namespace has only one cluster:
  pilot -n shop switchover orders orders-1
  pilot -n shop backup create

Exit codes:
  0  success
  1  failure
  2  invalid command line
  3  the pilot answered, but there is no coordinator or it cannot make decisions
  4  `pilot status --check` finds the cluster unhealthy

Logs go to standard error. PILOT_LOG sets the filter, such as info,agent::gossip=debug (default: info)."
)]
pub(super) struct Cli {
    #[command(subcommand)]
    pub(super) command: Command,
}

/// What `pilot` can do. A visible command also needs a place among the groups of the help.
#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Run the pilot agent, the sidecar of a database pod.
    #[command(hide = true)]
    Agent(Box<agent::AgentArgs>),
    /// Start and supervise the database: the entrypoint of the database container. It exits with the database's code.
    #[command(hide = true)]
    Launch(LaunchArgs),
    /// Copy this binary into a directory. An init container runs this to provide the launcher.
    #[command(hide = true)]
    Install {
        /// The target directory. The copy is named `pilot`.
        folder: PathBuf,
    },
    /// Build the pilot's container image and push it, or write it as an archive.
    Image(image::ImageArgs),
    /// Set the initial replica count of a new StatefulSet, once. The Helm chart's Job runs this.
    #[command(hide = true)]
    FirstSize(first_size::FirstSizeArgs),
    /// Recreate outdated pods that have never started. A Job in the rendered manifests runs this.
    #[command(hide = true)]
    RepairPods(stuck_pods::RepairPodsArgs),
    /// Write the mesh key or the Service Binding Secret. Jobs in the rendered manifests run this.
    #[command(hide = true, subcommand)]
    Setup(setup::SetupCommand),
    /// Check Helm values or a cluster resource, and print the manifests, ready for `kubectl apply`.
    Render(deploy::render::RenderArgs),
    /// Add pilots to an existing StatefulSet manifest, or remove them.
    Inject(Box<deploy::InjectArgs>),
    /// Print the ServiceAccount, Role and RoleBinding for a StatefulSet's pilots.
    Rbac(deploy::RbacArgs),
    /// Print the CRDs of all cluster resources and of Pilot, and their ClusterRoles. Install them once per Kubernetes cluster.
    Crd(deploy::CrdArgs),
    /// Show whether the cluster is healthy, what it is working on, and the state of every member.
    Status(status::StatusArgs),
    /// Show what the cluster is waiting for and what you can do, then its recent decisions.
    Why(why::WhyArgs),
    /// Show the steps that the coordinator would take for another size, values or policy. Changes nothing.
    Plan(plan::PlanArgs),
    /// Check a cluster for common mistakes, and optionally write a support bundle.
    Doctor(doctor::DoctorArgs),
    /// Replace a dead member: delete its PVCs and pod, and approve the replacement.
    Replace(replace::ReplaceArgs),
    /// List operations awaiting approval, or approve one.
    Approve(approve::ApproveArgs),
    /// Take, list, verify, restore and export backups.
    Backup {
        #[command(subcommand)]
        command: Box<backup::BackupCommand>,
    },
    /// List, start and cancel repairs, cleanups and SSTable upgrades.
    #[command(subcommand)]
    Job(job::JobCommand),
    /// Stop all operations and jobs. Databases keep serving, and still restart after a crash.
    Pause(pause::PauseArgs),
    /// Continue operations and jobs after `pilot pause`.
    Resume(pause::ResumeArgs),
    /// Raise the size of a cluster's data volumes.
    Expand(expand::ExpandArgs),
    /// Validate, explain, compare and test the policy in Helm values or in a policy file.
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    /// Print a shell completion script.
    #[command(after_help = "\
Examples:
  source <(pilot completions bash)   in ~/.bashrc
  source <(pilot completions zsh)    in ~/.zshrc, after compinit
  pilot completions fish > ~/.config/fish/completions/pilot.fish")]
    Completions {
        /// The shell.
        shell: Shell,
    },
    /// Print the version.
    Version {
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Add pilots to a running Deployment or StatefulSet and keep its data, or undo that.
    Adopt(Box<adopt::AdoptArgs>),
    /// Open the database's own shell on the primary or a replica, or run one statement.
    Connect(connect::ConnectArgs),
    /// Show what the database is doing: running statements, who blocks whom, and what costs the most.
    Top(top::TopArgs),
    /// Open a member's status page, with its charts, through a port-forward.
    Dashboard(dashboard::DashboardArgs),
    /// Restart all members in a rollout, or one member.
    Restart(restart::RestartArgs),
    /// Show and control an import (`follow.server`) or a standby cluster (`follow.archive`).
    #[command(subcommand)]
    Follow(follow::FollowCommand),
    /// Cut over to imported data, or make a standby the primary site.
    Promote(follow::PromoteArgs),
    /// Fence a site that another one replaces, or lift that fence.
    Demote(standby::DemoteArgs),
    /// List clusters with their health, primary and last backup.
    List(list::ListArgs),
    /// Print the logs of all members, merged by time.
    Logs(logs::LogsArgs),
    /// Print the text of the server's errors that messages withhold. It runs in a member's pod.
    Errors(errors::ErrorsArgs),
    /// Wait until the database serves with what was last deployed.
    Wait(wait::WaitArgs),
    /// Show a generated certificate, or rotate its CA.
    #[command(subcommand)]
    Certificate(certificate::CertificateCommand),
    /// Make another member the primary, in a database that has one.
    Switchover(switchover::SwitchoverArgs),
    /// List the datacenters of a ring, check what depends on one, or remove this one.
    #[command(subcommand)]
    Datacenter(datacenter::DatacenterCommand),
    /// List or remove the data that restores, recoveries and joins have moved aside on the volumes.
    #[command(subcommand)]
    OldData(old_data::OldDataCommand),
    /// Restore a backup, or to a point in time. Without --replace, no existing data is removed.
    #[command(override_usage = "pilot restore [OPTIONS] [CLUSTER] [BACKUP]")]
    Restore(Box<backup::RestoreArgs>),
    #[command(hide = true)]
    CheckNames(check_names::CheckNamesArgs),
    #[command(hide = true)]
    CreateSecrets(create_secrets::CreateSecretsArgs),
    #[command(hide = true)]
    TopRelay { launcher_socket: PathBuf },
    #[command(hide = true, subcommand)]
    Client(connect::container::ClientCommand),
    // A driver's task in the database's container, whose arguments the driver defines.
    #[command(external_subcommand)]
    Task(Vec<OsString>),
}

#[expect(clippy::wildcard_enum_match_arm, reason = "few commands are special")]
impl Command {
    /// Resolves and checks the operands, as far as that needs no Kubernetes.
    pub(super) fn resolve(&mut self) -> Result<(), clap::Error> {
        match self {
            Self::Backup { command } => command.check_operands(),
            Self::Restore(args) => args.check_operands(),
            Self::Expand(args) => args.operands().map(drop),
            Self::Job(command) => command.resolve(),
            Self::Rbac(args) => args.check_namespace(),
            _ => Ok(()),
        }
    }

    /// The command's name, if it works only in a pod, and so only on Linux.
    pub(super) fn name_in_pod(&self) -> Option<&str> {
        match self {
            Self::Agent(_) => Some("agent"),
            Self::Launch(_) => Some("launch"),
            Self::Install { .. } => Some("install"),
            Self::TopRelay { .. } => Some("top-relay"),
            Self::Client(_) => Some("client"),
            Self::Task(words) => words.first()?.to_str(),
            _ => None,
        }
    }
}

pub(super) fn run(command: Command) -> Done {
    if cfg!(not(target_os = "linux"))
        && let Some(name) = command.name_in_pod()
    {
        bail!("`pilot {name}` runs only on Linux, in a member's pod: the chart starts it there");
    }
    match command {
        Command::Agent(args) => agent::run(*args),
        Command::Launch(args) => launch(args),
        Command::Install { folder } => install::run(&folder),
        Command::Image(args) => image::run(&args),
        Command::FirstSize(args) => blocking(first_size::run(args)),
        Command::RepairPods(args) => blocking(stuck_pods::run(args)),
        Command::Setup(command) => blocking(setup::run(command)),
        Command::Render(args) => deploy::render::run(&args),
        Command::Inject(args) => deploy::run_inject(&args),
        Command::Rbac(args) => deploy::rbac(args).map_err(Error::msg),
        Command::Crd(args) => deploy::crd(&args).map_err(Error::msg),
        Command::Status(args) => blocking(status::run(args)),
        Command::Why(args) => blocking(why::run(args)),
        Command::Plan(args) => blocking(plan::run(args)),
        Command::Doctor(args) => blocking(doctor::run(args)),
        Command::Replace(args) => blocking(replace::run(args)),
        Command::Approve(args) => blocking(approve::run(args)),
        Command::Backup { command } => blocking(backup::run(*command)),
        Command::Job(command) => blocking(job::run(command)),
        Command::Pause(args) => blocking(pause::pause(args)),
        Command::Resume(args) => blocking(pause::resume(args)),
        Command::Expand(args) => blocking(expand::run(args)),
        Command::Policy(command) => policy::run(command),
        Command::Completions { shell } => completions::run(shell, &Cli::command()),
        Command::Version { output } => version(output),
        Command::Adopt(args) => blocking(adopt::run(*args)),
        Command::Connect(args) => blocking(connect::run(args)),
        Command::Top(args) => blocking(top::run(args)),
        Command::Dashboard(args) => blocking(dashboard::run(args)),
        Command::Restart(args) => blocking(restart::run(args)),
        Command::Follow(command) => blocking(follow::run(command)),
        Command::Promote(args) => blocking(follow::promote(args)),
        Command::Demote(args) => blocking(standby::demote(args)),
        Command::List(args) => blocking(list::run(args)),
        Command::Logs(args) => blocking(logs::run(args)),
        Command::Errors(args) => errors::run(&args),
        Command::Wait(args) => blocking(wait::run(args)),
        Command::Certificate(command) => blocking(certificate::run(command)),
        Command::Switchover(args) => blocking(switchover::run(args)),
        Command::Datacenter(command) => blocking(datacenter::run(command)),
        Command::OldData(command) => blocking(old_data::run(command)),
        Command::Restore(args) => blocking(backup::restore(*args)),
        Command::CheckNames(args) => blocking(check_names::run(args)),
        Command::CreateSecrets(args) => blocking(create_secrets::run(args)),
        Command::TopRelay { launcher_socket } => top::channel::relay(&launcher_socket).map(|()| Reply::default()),
        Command::Client(command) => blocking(connect::container::run(command)).map(Reply::exit),
        Command::Task(words) => container::run(&words),
    }
}

fn launch(args: LaunchArgs) -> Done {
    start_logs(false)?;
    blocking(async { crate::launch::run_to_code(args.settings()).await.map(Reply::exit).map_err(Error::msg) })
}

fn version(output: Output) -> Done {
    let version = env!("CARGO_PKG_VERSION");
    output.reply(&json!({ "version": version }), || format!("pilot {version}\n"))
}
