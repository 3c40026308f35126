//! The command line of `sandbox chaos`, and the sandbox and the files around a run.

use super::check::Verdict;
use super::cluster::{Cluster, MEMBERS, MOST_MEMBERS};
use super::console::Console;
use super::history::Operation;
use super::life::{self, Life};
use super::partition::Firewall;
use super::report::{self, Heading};
use super::run::{self, Plan};
use super::schedule::FaultKind;
use super::workload::{Obstruction, Replacement, Workload};
use crate::database::{self, Entry, Server};
use crate::sandbox::cgroup::{Cgroup, Limit};
use crate::sandbox::disk::{self, Machines};
use crate::sandbox::distribution::Progress;
use crate::sandbox::engine::{DATABASE_SETTINGS, Options, Pace, Sandbox};
use crate::sandbox::home::{Home, Wish};
use crate::sandbox::manifests::set_name;
use crate::sandbox::running::{self, RunError};
use crate::sandbox::stop::Stop;
use crate::scenario::observer::Observer;
use crate::scenario::sandbox::Stage;
use clap::ValueEnum;
use serde_json::json;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

/// The pods' grace period in seconds. A decommission must fit into it, also on a busy machine.
pub(super) const GRACE: u64 = 600;
/// Slow disks follow each other sooner than the default cooldown allows the primary to move.
const POLICY: &str = "\
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata: { name: chaos }
spec:
  health: { cooldown: 10s }
";
/// A life has many rolling restarts, and few backups that count for retention. A site of two members grows to three, and back.
const LIFE_POLICY: &str = "\
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata: { name: life }
spec:
  scale: { bounds: { min: 1 } }
  rollout: { settle: 2s }
  backup: { keep: 3, schedule: never, drillSchedule: never }
";
/// Reading the pilots' state more often would take CPU time from the databases.
const OBSERVE_EVERY: Duration = Duration::from_secs(1);

/// The flags of `sandbox chaos`.
#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// The database to run.
    #[arg(long, value_enum, default_value = database::SANDBOX_DEFAULT.name)]
    database: &'static Entry,
    /// How long to start new faults, from 0.1 to 240. The last fault is always completed.
    #[arg(long, value_name = "N", default_value = "5", value_parser = parse_minutes)]
    minutes: f64,
    /// Inject only power cuts, in quick succession, until there have been this many.
    #[arg(long, value_name = "N", conflicts_with = "minutes", value_parser = clap::value_parser!(u32).range(1..=2000))]
    power_cuts: Option<u32>,
    /// Instead of faults, play a life on two sites: a number of random steps, or a list such as `cut-over,move+backup`.
    #[arg(long, value_name = "STEPS", conflicts_with_all = ["minutes", "power_cuts", "faults", "skip_repair", "report"])]
    life: Option<Life>,
    /// The members at each site of a life, from 1 to 5. Default: 1.
    #[arg(long, value_name = "N", requires = "life", value_parser = clap::value_parser!(u32).range(1..=5))]
    #[arg(conflicts_with_all = ["minutes", "power_cuts", "faults", "skip_repair", "report"])]
    members: Option<u32>,
    /// Start a life from an old cluster, with thousands of elections and large counters behind it.
    #[arg(long, requires = "life", conflicts_with_all = ["minutes", "power_cuts", "faults", "skip_repair", "report"])]
    aged: bool,
    /// Selects the faults or steps, their order and their victims. Default: random.
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    /// The kinds of fault to inject, separated by commas. Default: all that this machine allows.
    #[arg(long, value_enum, value_name = "KINDS", value_delimiter = ',')]
    faults: Vec<FaultKind>,
    /// Approve replacements without the repair that protects acknowledged writes. The run should then fail.
    #[arg(long)]
    skip_repair: bool,
    /// Where to write the HTML report. Default: chaos-DATABASE-SEED.html.
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// The `pilot` binary to test. Default: the pilot built into this program.
    #[arg(long, value_name = "PATH", value_parser = |path: &str| fs::canonicalize(path))]
    pilot: Option<PathBuf>,
    /// A policy file. Default: the balanced preset with a short `health.cooldown`, or `rollout.settle` for a life.
    #[arg(long, value_name = "FILE")]
    policy: Option<PathBuf>,
}

/// The flags that all commands of `sandbox` have.
pub(crate) struct Globals {
    pub(crate) dir: Option<PathBuf>,
    pub(crate) json: bool,
    pub(crate) octet: Option<u8>,
}

/// Why a run could not be made or recorded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChaosError {
    #[error(transparent)]
    Sandbox(#[from] RunError),
    #[error("{0} has no chaos workload")]
    NoWorkload(&'static str),
    #[error("--life needs imports and standbys, which {database} lacks: set --database to one of {others}")]
    NoLife { database: &'static str, others: String },
    #[error("{} is not empty: choose another directory with --dir", .0.display())]
    NotEmpty(PathBuf),
    #[error("--skip-repair does not apply to {0}, whose replacements need no repair")]
    NoRepair(&'static str),
    #[error("--skip-repair has no effect unless --faults includes wipe-volume")]
    NoWipe,
    #[error("--power-cuts allows only power cuts in --faults, and {0} is none")]
    NoPowerCut(String),
    #[error("cannot inject the fault {kind}: {reason}")]
    Unavailable { kind: String, reason: String },
    #[error("{} already contains a sandbox, and a chaos run needs a new one: choose another directory with --dir", .0.display())]
    UsedDirectory(PathBuf),
    #[error("cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: io::Error },
}

impl ChaosError {
    /// Whether the flags contradict each other.
    pub(crate) fn is_usage(&self) -> bool {
        matches!(self, Self::NoRepair(_) | Self::NoWipe | Self::NoPowerCut(_) | Self::NoLife { .. })
    }
}

fn parse_minutes(text: &str) -> Result<f64, &'static str> {
    match text.parse() {
        Ok(minutes) if (0.1..=240.0).contains(&minutes) => Ok(minutes),
        Ok(_) | Err(_) => Err("expected a number from 0.1 to 240"),
    }
}

/// Runs `sandbox chaos`. The exit code says whether every check passed.
pub(crate) async fn main(arguments: Arguments, globals: Globals) -> Result<ExitCode, ChaosError> {
    if let Some(steps) = &arguments.life {
        let request = life::Request {
            database: arguments.database,
            life: steps,
            members: arguments.members.unwrap_or(1),
            is_aged: arguments.aged,
            seed: seed(&arguments),
            pilot: arguments.pilot.as_deref(),
            policy: &policy_or(&arguments, LIFE_POLICY)?,
        };
        match life::play(&request, &globals)? {}
    }
    let console = Console { json: globals.json };
    let name = arguments.database.name;
    let mut plan = plan(&arguments)?;
    // This restarts the program, so it precedes all output.
    let namespace = plan.kinds.iter().any(|kind| kind.needs_disks()).then(disk::enter_namespace);
    let policy = policy_or(&arguments, POLICY)?;
    let server = arguments.database.fetch(if globals.json { Progress::Silent } else { Progress::Shown }).await?;
    let workload = server.chaos_workload().ok_or(ChaosError::NoWorkload(name))?;
    let replacement = workload.promises().replacement;
    if plan.skip_repair && replacement == Replacement::FromCompleteReplica {
        return Err(ChaosError::NoRepair(name));
    }
    let mut usual = FaultKind::value_variants().to_vec();
    for (kind, reason) in unsupported(workload.as_ref()) {
        leave_out(kind, format!("the workload of {name} {reason}"), &arguments, &mut plan)?;
        usual.retain(|other| *other != kind);
    }

    let stop = Stop::listen().map_err(|source| RunError::System { doing: "install signal handlers", source })?;
    let (home, mut temporary) = new_home(arguments.database, &globals)?;
    let directory = home.layout.root();
    let mut notes = Vec::new();
    let mut firewall = None;
    if plan.kinds.iter().any(|kind| kind.needs_firewall()) {
        match open_firewall(workload.as_ref(), home.made.octet) {
            Ok(opened) => firewall = Some(opened),
            Err(reason) => {
                for kind in plan.kinds.clone().into_iter().filter(|kind| kind.needs_firewall()) {
                    notes.push(leave_out(kind, reason.clone(), &arguments, &mut plan)?);
                }
            }
        }
    }
    for (kind, limit) in
        [(FaultKind::LimitCpu, Limit::Millicores(100)), (FaultKind::LimitMemory, Limit::Mebibytes(100))]
    {
        if plan.kinds.contains(&kind)
            && let Err(error) = Cgroup::create(limit)
        {
            notes.push(leave_out(
                kind,
                format!("it needs the right to create cgroups ({error})"),
                &arguments,
                &mut plan,
            )?);
        }
    }
    if plan.kinds.contains(&FaultKind::WipeVolume) && replacement == Replacement::Unprotected && !plan.skip_repair {
        let reason = "this database has no repair, so it may lose writes (--skip-repair accepts that)".to_owned();
        notes.push(leave_out(FaultKind::WipeVolume, reason, &arguments, &mut plan)?);
    }
    let mut machines = None;
    if let Some(entered) = namespace {
        match entered.and_then(|namespace| Machines::create(namespace, &home.layout, set_name(name), MOST_MEMBERS)) {
            Ok(created) => machines = Some(created),
            Err(error) => notes.push(leave_out_disks(&error, &arguments, &mut plan)?),
        }
    }
    if plan.skip_repair {
        notes.push("Replacements are approved without their repair, so acknowledged writes may be lost.".to_owned());
    }
    let report = arguments.report.clone().unwrap_or_else(|| format!("chaos-{name}-{}.html", plan.seed).into());
    // A wrong path must not be found only after the run.
    File::create(&report).map_err(write_error(&report))?;

    let command = command_line(&arguments, &plan, &usual);
    console.note(&command);
    for note in &notes {
        console.note(note);
    }
    console.note(&format!("Starting {MEMBERS} members of {} in {}", server.title(), directory.display()));
    let sandbox = start_sandbox(&home, &server, workload.as_ref(), policy, arguments.pilot.clone()).await?;
    if let Some(temporary) = &mut temporary {
        temporary.disable_cleanup(true);
    }
    let mut stage = Stage::new(sandbox);
    stage.observer = Observer::with_interval(stage.sandbox.api().clone(), stage.sandbox.pods_reader(), OBSERVE_EVERY);
    let cluster = Cluster { stage, workload, machines };
    let findings = run::run(&cluster, &plan, firewall, console, &stop).await;

    let usage = cluster.workload.promises().usage;
    let html =
        report::render(&Heading { database: &server.title(), command: &command, usage, notes: &notes }, &findings);
    let history = directory.join("history.jsonl");
    let wrote_history = write_history(&history, &findings.operations).map_err(write_error(&history));
    let wrote_report = fs::write(&report, html).map_err(write_error(&report));

    console.note("Stopping the sandbox");
    running::shut_down(cluster.stage.sandbox, directory, &stop).await;
    for process in running::kill_leftovers(directory).await {
        console.note(&format!("This process did not exit and was killed: {process}"));
    }
    wrote_history?;
    wrote_report?;
    let passed = findings.verdicts.iter().all(Verdict::is_passed);
    let mut kept = Some(directory);
    if passed && let Some(temporary) = &mut temporary {
        temporary.disable_cleanup(false);
        kept = None;
    }
    if let Some(machines) = cluster.machines
        && kept.is_some()
        && let Err(error) = machines.keep_files().await
    {
        console.note(&format!("The members' data is not kept: {error}"));
    }
    console.result(&findings.verdicts, &report, kept);
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn seed(arguments: &Arguments) -> u64 {
    arguments.seed.unwrap_or_else(|| rand::random::<u32>().into())
}

fn policy_or(arguments: &Arguments, default: &str) -> Result<String, RunError> {
    match &arguments.policy {
        Some(path) => running::read_policy(path),
        None => Ok(default.to_owned()),
    }
}

fn plan(arguments: &Arguments) -> Result<Plan, ChaosError> {
    let mut kinds = FaultKind::value_variants().to_vec();
    if !arguments.faults.is_empty() {
        kinds.retain(|kind| arguments.faults.contains(kind));
    }
    if arguments.power_cuts.is_some() {
        if let Some(other) = arguments.faults.iter().find(|kind| !kind.is_power_cut()) {
            return Err(ChaosError::NoPowerCut(other.name()));
        }
        kinds.retain(|kind| kind.is_power_cut());
    }
    if arguments.skip_repair && !kinds.contains(&FaultKind::WipeVolume) {
        return Err(ChaosError::NoWipe);
    }
    Ok(Plan {
        seed: seed(arguments),
        duration: Duration::from_secs_f64(arguments.minutes * 60.0),
        kinds,
        skip_repair: arguments.skip_repair,
        power_cuts: arguments.power_cuts,
    })
}

/// The kinds of fault that a workload never gets, each with the reason.
fn unsupported(workload: &dyn Workload) -> Vec<(FaultKind, &'static str)> {
    let mut kinds = Vec::new();
    if !workload.kills_all_members() {
        kinds.push((FaultKind::KillAll, "stops all members only with power-cut-all"));
    }
    if workload.recovery(&[]).is_none() {
        kinds.push((FaultKind::PowerCutInElection, "does not observe elections"));
        kinds.push((FaultKind::PowerCutInRewind, "does not observe rewinds"));
    }
    if workload.promises().replacement == Replacement::Unprotected {
        kinds.push((FaultKind::DeadNode, "has no spares in chaos runs"));
    }
    if !workload.obstructions().contains(&Obstruction::AllConnections) {
        kinds.push((FaultKind::ExhaustConnections, "has no limit on connections"));
    }
    if !workload.obstructions().contains(&Obstruction::CatalogLock) {
        kinds.push((FaultKind::BlockCatalog, "has no catalog whose lock blocks logins"));
    }
    if workload.typed_data().is_none() {
        kinds.push((FaultKind::ChangeFactor, "declares no replication factor"));
    }
    if !workload.has_backups() {
        kinds.push((FaultKind::DiskInBackup, "has no backups"));
        kinds.push((FaultKind::DiskInRestore, "has no backups"));
    }
    kinds
}

/// As [`leave_out`], for all power cuts and disk faults.
fn leave_out_disks(error: &disk::DiskError, arguments: &Arguments, plan: &mut Plan) -> Result<String, ChaosError> {
    let reason = format!("power cuts and disk faults need root, loop devices and e2fsprogs ({error})");
    let names: Vec<String> = plan.kinds.iter().filter(|kind| kind.needs_disks()).map(|kind| kind.name()).collect();
    let names = names.join(", ");
    if !arguments.faults.is_empty() || arguments.power_cuts.is_some() {
        return Err(ChaosError::Unavailable { kind: names, reason });
    }
    plan.kinds.retain(|kind| !kind.needs_disks());
    Ok(format!("This run leaves out the faults {names}: {reason}."))
}

/// Removes a kind of fault from the plan, and returns a note that says why. It is an error if the user asked for that kind.
fn leave_out(kind: FaultKind, reason: String, arguments: &Arguments, plan: &mut Plan) -> Result<String, ChaosError> {
    if arguments.faults.contains(&kind) {
        return Err(ChaosError::Unavailable { kind: kind.name(), reason });
    }
    plan.kinds.retain(|other| *other != kind);
    Ok(format!("This run leaves out the fault {}: {reason}.", kind.name()))
}

/// The command that draws the same faults on any machine. `usual` are the kinds that the database gets without `--faults`.
fn command_line(arguments: &Arguments, plan: &Plan, usual: &[FaultKind]) -> String {
    let Arguments { database, minutes, .. } = arguments;
    let length = match plan.power_cuts {
        Some(cuts) => format!("--power-cuts {cuts}"),
        None => format!("--minutes {minutes}"),
    };
    let mut line = format!("sandbox chaos --database {} {length} --seed {}", database.name, plan.seed);
    if plan.kinds != usual {
        let names: Vec<String> = plan.kinds.iter().map(|kind| kind.name()).collect();
        line.push_str(&format!(" --faults {}", names.join(",")));
    }
    if plan.skip_repair {
        line.push_str(" --skip-repair");
    }
    for (flag, path) in [("--pilot", &arguments.pilot), ("--policy", &arguments.policy)] {
        if let Some(path) = path {
            line.push_str(&format!(" {flag} {}", path.display()));
        }
    }
    line
}

/// Takes the directory of `--dir`, or else a temporary one, which is returned too.
fn new_home(database: &'static Entry, globals: &Globals) -> Result<(Home, Option<tempfile::TempDir>), ChaosError> {
    let (directory, temporary) = match &globals.dir {
        Some(directory) => (directory.clone(), None),
        None => {
            let created = tempfile::Builder::new().prefix("pilotmesh-chaos-").tempdir();
            let created =
                created.map_err(|source| RunError::System { doing: "create a temporary directory", source })?;
            (created.path().to_owned(), Some(created))
        }
    };
    let wish = Wish { database: Some(database), fresh: false, octet: globals.octet };
    let home = Home::take(&directory, wish).map_err(RunError::from)?;
    if home.returning {
        return Err(ChaosError::UsedDirectory(directory));
    }
    Ok((home, temporary))
}

/// The error is the reason for the user.
fn open_firewall(workload: &dyn Workload, octet: u8) -> Result<Firewall, String> {
    let Some(port) = workload.peer_port() else {
        return Err("the members and the clients of this database share one port".to_owned());
    };
    let mut firewall = Firewall::open(octet, port).map_err(|error| error.to_string())?;
    if workload.shares_peer_port() {
        firewall.spare_pod_addresses();
    }
    Ok(firewall)
}

async fn start_sandbox(
    home: &Home,
    server: &Arc<dyn Server>,
    workload: &dyn Workload,
    policy: String,
    pilot: Option<PathBuf>,
) -> Result<Sandbox, RunError> {
    running::log_to(&home.layout.own_log(), server.muted_log_targets())?;
    let options = Options {
        layout: home.layout.clone(),
        replicas: MEMBERS as u32,
        database: Arc::clone(server),
        policy,
        pilot,
        stock_timing: false,
        grace: GRACE,
        octet: home.made.octet,
        streaming: None,
        images: Vec::new(),
    };
    let sandbox = Sandbox::start_with_pace(options, Pace::FAULTS, |pod| {
        if let Some(settings) = workload.server_settings()
            && let Some(env) = pod["containers"][0]["env"].as_array_mut()
        {
            env.push(json!({ "name": DATABASE_SETTINGS, "value": settings }));
        }
    });
    Ok(sandbox.await?)
}

fn write_history(path: &Path, operations: &[Operation]) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    for operation in operations {
        serde_json::to_writer(&mut file, operation)?;
        file.write_all(b"\n")?;
    }
    file.flush()
}

pub(super) fn write_error(path: &Path) -> impl FnOnce(io::Error) -> ChaosError {
    move |source| ChaosError::Write { path: path.to_owned(), source }
}
