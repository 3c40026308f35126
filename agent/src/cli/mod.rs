//! The command line of `pilot`: one binary for the agent, the launcher, and reading what a mesh knows.
//!
//! Exit codes: 0 all is well; 1 it failed; 2 the command line is wrong; 3 the pilot answered, but nobody coordinates or
//! the coordinator decides nothing; 4 `status --check` finds the cluster unhealthy. `pilot launch` ends with the database's own code.

mod admission;
mod adopt;
pub mod agent;
#[cfg(target_env = "gnu")]
mod allocator;
pub mod approve;
pub mod backup;
mod certificate;
mod check_names;
mod cluster;
mod completions;
mod connect;
mod container;
mod create_secrets;
mod dashboard;
mod datacenter;
pub mod deploy;
mod dispatch;
mod doctor;
mod errors;
mod expand;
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
mod log_filter;
#[cfg(test)]
mod manual_tests;
mod member;
#[cfg(target_env = "gnu")]
mod name_service;
mod objects;
mod obstacles;
mod old_data;
mod omitted;
mod paint;
mod patch_stream;
mod pause;
mod plan;
mod pod_logs;
mod pod_world;
mod policy;
mod push;
mod question;
pub mod reference;
mod replace;
mod report;
mod request;
mod restart;
pub mod setup;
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
pub mod stuck_pods;
mod switchover;
mod table;
mod text;
mod top;
mod wait;
mod watch;
mod why;
mod why_locks;
mod why_new_primary;

pub use agent::{AgentArgs, ArgFaults, CheckedArgs, DatabaseKind};
pub use cluster::KubeArgs;

use crate::driver::registry;
use crate::launch::LaunchArgs;
use anyhow::{Context, Error, anyhow};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, CommandFactory, Parser, Subcommand, ValueEnum};
use dispatch::Invocation;
use policies::world::Kept;
use std::ffi::OsString;
use std::fmt::Display;
use std::process::ExitCode;
use tokio::runtime::Runtime;

/// It failed.
const FAILED: u8 = 1;
/// The command line is wrong; clap ends with the same.
const USAGE: u8 = 2;
/// A pilot answered, but nobody coordinates or the coordinator decides nothing.
const DEGRADED: u8 = 3;

/// Run a database on Kubernetes without an operator, and inspect a running cluster.
#[derive(Debug, Parser)]
#[command(
    name = "pilot",
    version,
    arg_required_else_help = true,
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
`pilot launch` exits with the database's exit code.

Logs go to standard error. PILOT_LOG sets the filter, such as info,agent::gossip=debug (default: info)."
)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// What `pilot` can do.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run the pilot agent, the sidecar of a database pod.
    Agent(Box<AgentArgs>),
    /// Start and supervise the database: the entrypoint of the database container.
    Launch(LaunchArgs),
    /// Run a task for OpenSearch or Elasticsearch in the database's container. Only the launcher runs this.
    #[command(hide = true)]
    Search {
        /// The task.
        #[command(subcommand)]
        task: crate::driver::search::Task,
    },
    /// Copy this binary into a directory. An init container runs this to provide the launcher.
    Install {
        /// The target directory. The copy is named `pilot`.
        folder: std::path::PathBuf,
    },
    /// Build the pilot's container image and push it, or write it as an archive.
    Image(image::ImageArgs),
    /// Set the initial replica count of a new StatefulSet, once. The Helm chart's Job runs this.
    FirstSize(first_size::FirstSizeArgs),
    /// Recreate outdated pods that have never started. A Job in the rendered manifests runs this.
    RepairPods(stuck_pods::RepairPodsArgs),
    /// Write the mesh key or the Service Binding Secret. Jobs in the rendered manifests run this.
    #[command(subcommand)]
    Setup(setup::SetupCommand),
    /// Print the Kubernetes manifests for a cluster resource in a file, ready for `kubectl apply`, or check Helm values.
    Render(deploy::RenderArgs),
    /// Add pilots to an existing StatefulSet manifest, or remove them.
    #[command(arg(deploy::pool_flag()), arg(deploy::kustomize::flag()), args(deploy::ring::flags()))]
    Inject(Box<deploy::InjectArgs>),
    /// Print the ServiceAccount, Role and RoleBinding for a StatefulSet's pilots.
    Rbac(deploy::RbacArgs),
    /// Print the CRDs of all cluster resources and of Pilot, and their ClusterRoles. Install them once per Kubernetes cluster.
    Crd(deploy::CrdArgs),
    /// Show whether the cluster is healthy, what it is working on, and the state of every member.
    Status(StatusArgs),
    /// Show what the cluster is waiting for and what you can do, then its recent decisions.
    Why(WhyArgs),
    /// Show the steps that the coordinator would take for another size, spec or policy. Changes nothing.
    Plan(plan::PlanArgs),
    /// Check a cluster for common mistakes, and optionally write a support bundle.
    Doctor(doctor::DoctorArgs),
    /// Replace a dead member: delete its PVCs and pod, and approve the replacement.
    Replace(replace::ReplaceArgs),
    /// List operations awaiting approval, or approve one.
    Approve(approve::ApproveArgs),
    /// Take, list, verify, restore and export backups.
    Backup {
        /// What to do.
        #[command(subcommand)]
        command: Box<backup::BackupCommand>,
    },
    /// List, start and cancel repairs, cleanups and SSTable upgrades.
    Job {
        /// What to do.
        #[command(subcommand)]
        command: job::JobCommand,
    },
    /// Stop all operations and jobs. Databases keep serving, and still restart after a crash.
    Pause(pause::PauseArgs),
    /// Continue operations and jobs after `pilot pause`.
    Resume(request::RequestArgs),
    /// Raise the size of a cluster's data volumes.
    Expand(expand::ExpandArgs),
    /// Validate, explain, compare and test policy files.
    Policy {
        /// What to do with them.
        #[command(subcommand)]
        command: PolicyCommand,
    },
    /// Print a shell completion script.
    Completions(completions::CompletionsArgs),
    /// Print the version.
    Version(VersionArgs),
}

/// Which pilot to ask.
#[derive(Debug, Clone, Args)]
pub struct AskArgs {
    /// The HTTP address of any pilot in the cluster. Not used if the cluster is found through the kubeconfig.
    #[arg(long, env = "PILOT_URL", default_value = "http://127.0.0.1:7300")]
    pub url: String,
    /// How long to wait for a response.
    #[arg(long, default_value = "5s", value_parser = humantime::parse_duration)]
    pub timeout: std::time::Duration,
}

/// The form of what is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Human-readable text.
    Text,
    /// Text with extra columns, if the command has any.
    Wide,
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

/// `pilot status`.
#[derive(Debug, Args)]
#[command(arg = status::check_flag(), after_help = "\
Examples:
  pilot status -n shop orders   find the coordinator through the kubeconfig
  pilot status                  query the local pilot, as inside a pod, or else use the kubeconfig")]
pub struct StatusArgs {
    /// The cluster to find through the kubeconfig. Default: the only one in the namespace.
    pub cluster: Option<String>,
    /// Refresh every two seconds until interrupted. With `-o json`, print one document per line.
    #[arg(short, long)]
    pub watch: bool,
    /// Where the cluster is.
    #[command(flatten)]
    pub kube: KubeArgs,
    /// Which pilot.
    #[command(flatten)]
    pub ask: AskArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    pub output: Output,
}

/// `pilot why`.
#[derive(Debug, Args)]
#[command(mut_arg("namespace", |arg| arg.short(None)), after_help = "\
Examples:
  pilot why -n shop orders     find the coordinator through the kubeconfig
  pilot why -n shop orders-2   the same, for one member
  pilot why -n 5               the last five decisions of the pilot at --url, as inside a pod")]
pub struct WhyArgs {
    /// Show only decisions about this pod or StatefulSet (text output only). With the kubeconfig it also selects the
    /// cluster, and the cluster's name shows all decisions.
    pub subject: Option<String>,
    /// Short for --last if the value is a number, otherwise for --namespace.
    #[arg(short = 'n', value_name = "NAME|NUMBER")]
    pub namespace_or_last: Vec<String>,
    /// Where the cluster is.
    #[command(flatten)]
    pub kube: KubeArgs,
    /// Which pilot; the coordinator remembers most.
    #[command(flatten)]
    pub ask: AskArgs,
    /// The maximum number of decisions to show (text output only).
    #[arg(long, default_value_t = 10)]
    pub last: usize,
    /// Also show internal steps, and list repeats separately (text output only).
    #[arg(long)]
    pub all: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    pub output: Output,
}

/// `pilot policy`. A FILE may be `-` for the standard input, or `preset:cautious`, `preset:balanced`, `preset:swift`.
#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Report every error in each file. Exits with 1 if there are any.
    Check {
        /// Policy files. `-` reads standard input; `preset:cautious`, `preset:balanced` and `preset:swift` name the
        /// presets.
        #[arg(required = true)]
        files: Vec<String>,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Show the effective value of every setting, or describe one setting.
    Explain {
        /// A policy file, `-` or `preset:NAME`.
        file: String,
        /// A setting to describe, such as `election.lease`.
        setting: Option<String>,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Show which rules of a policy would have fired in a running cluster's last hour, or in a recording, and when.
    #[command(args(policy::test::cluster_flags()))]
    Test {
        /// A policy file or `-`.
        file: String,
        /// A cluster, or a file with a saved `/state` or a recording of `/state/watch` or `pilot status --watch -o json`. `-` reads
        /// standard input. Default: the only cluster in the namespace.
        #[arg(value_name = "CLUSTER|RECORDING", default_value = "", hide_default_value = true)]
        states: String,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Show which settings differ between two policies.
    Diff {
        /// The current policy: a file, `-` or `preset:NAME`.
        from: String,
        /// The new policy: a file, `-` or `preset:NAME`.
        to: String,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
}

/// `pilot version`.
#[derive(Debug, Args)]
pub struct VersionArgs {
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    pub output: Output,
}

/// A command's exit code, or an error that has yet to be printed.
///
/// [`fail`] prints an error with all its causes. If an error's message already includes its source, convert it with
/// [`anyhow::Error::msg`], or the source is printed twice.
type Done = anyhow::Result<u8>;

/// The whole command line. [`Command`] is a released type that cannot grow, so later subcommands are added here.
fn command() -> clap::Command {
    let listed = Cli::command()
        .mut_subcommands(|command| if command.get_name() == "image" { push::add_flags(command) } else { command });
    let all = dispatch::Added::augment_subcommands(listed)
        .subcommand(switchover::command())
        .subcommand(datacenter::command())
        .subcommand(old_data::command());
    grammar::extend(all)
}

/// Runs the whole program.
pub fn main() -> ExitCode {
    run_from(std::env::args_os())
}

/// Runs what these arguments say, the program's name first: for a binary that carries the pilot among other things.
pub fn run_from(args: impl IntoIterator<Item = impl Into<OsString> + Clone>) -> ExitCode {
    #[cfg(target_env = "gnu")]
    if cfg!(target_feature = "crt-static") {
        name_service::use_built_in_sources();
    }
    #[cfg(target_env = "gnu")]
    allocator::release_large_buffers();
    let words = args.into_iter().map(Into::into).collect();
    let matches = match grammar::parse(container::add_commands(command(), registry::ALL), words) {
        Ok(matches) => matches,
        Err(code) => return code,
    };
    let invocation = Invocation::parse(&matches).unwrap_or_else(|error| error.exit());
    invocation.run(&matches)
}

fn fail(error: &dyn Display, code: u8) -> ExitCode {
    eprintln!("pilot: {error:#}");
    ExitCode::from(code)
}

/// One thread is enough for all but the agent.
fn blocking(work: impl Future<Output = Done>) -> Done {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    finish(runtime.context("cannot start")?, work)
}

/// Does the work, and ends with it: a thread that still asks a name service that is away, or a volume that hangs, is waited for
/// by nobody. What must be done is awaited by the work itself.
fn finish<T>(runtime: Runtime, work: impl Future<Output = T>) -> T {
    let done = runtime.block_on(work);
    runtime.shutdown_background();
    done
}

fn launch(args: LaunchArgs) -> Done {
    logs(false)?;
    blocking(async { crate::launch::run_to_code(args.settings()).await.map_err(Error::msg) })
}

fn version(output: Output) -> Done {
    let version = env!("CARGO_PKG_VERSION");
    match output {
        Output::Text | Output::Wide => say(&format!("pilot {version}\n")),
        Output::Json | Output::Yaml => say(&document(&serde_json::json!({ "version": version }), output)?),
    }
}

/// Where a cluster's document is kept, in the words of [`Kept::word`].
fn kept() -> impl TypedValueParser<Value = Kept> {
    PossibleValuesParser::new(Kept::ALL.map(Kept::word)).try_map(|word| {
        Kept::ALL.into_iter().find(|kept| kept.word() == word).ok_or(format!("`{word}` is not a valid value"))
    })
}

/// Logs go to the standard error; `PILOT_LOG` filters them as `RUST_LOG` does elsewhere. Without it `info`.
fn logs(json: bool) -> anyhow::Result<()> {
    let text = std::env::var("PILOT_LOG").unwrap_or_else(|_| "info".to_owned());
    let filter = tracing_subscriber::EnvFilter::try_new(log_filter::with_driver_crates(&text)).map_err(|error| {
        anyhow!("PILOT_LOG is `{text}` but must be a filter such as `info,agent::gossip=debug`: {error}")
    })?;
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    let begun = if json {
        builder.json().flatten_event(true).try_init()
    } else {
        builder.with_ansi(paint::Paint::for_stderr().colours()).try_init()
    };
    begun.map_err(|error| anyhow!("cannot write logs: {error}"))
}

/// Writes to the standard output. A reader that has seen enough, `head` for instance, is no failure.
fn say(text: &str) -> Done {
    use std::io::{ErrorKind, Write};
    if report::divert(text) {
        return Ok(0);
    }
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => Ok(0),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(0),
        Err(error) => Err(error).context("cannot write to standard output"),
    }
}

/// A document for machines, ending in a newline.
fn document<T: serde::Serialize>(document: &T, output: Output) -> anyhow::Result<String> {
    let text = match output {
        Output::Yaml => serde_saphyr::to_string(document).map_err(|error| error.to_string()),
        Output::Json | Output::Text | Output::Wide => {
            serde_json::to_string_pretty(document).map_err(|error| error.to_string())
        }
    };
    let text = text.map_err(|error| anyhow!("cannot serialize the output: {error}"))?;
    Ok(format!("{}\n", text.trim_end()))
}

#[cfg(test)]
mod tests;
