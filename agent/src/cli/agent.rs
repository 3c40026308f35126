//! `pilot agent`: its arguments, checked at the door, and its start.

mod check;
mod inherited;
mod kind;
/// Also leaves the error in the container's termination message, which `pilot why` and the chart's Jobs show while no pilot answers.
fn fail(error: &dyn std::fmt::Display, code: u8) -> ExitCode {
    // The file exists only in a pod.
    let file = std::fs::OpenOptions::new().write(true).truncate(true).open("/dev/termination-log");
    let _ = file.and_then(|mut file| std::io::Write::write_all(&mut file, format!("{error:#}").as_bytes()));
    super::fail(error, code)
}

#[cfg(test)]
mod support_matrix;

pub use check::{ArgFaults, CheckedArgs};
pub use kind::DatabaseKind;

use crate::driver::registry;
use crate::machine::Host;
use crate::runtime;
use crate::watchdog::LabelledPod;
use anyhow::{Context, Error, bail};
use clap::{ArgMatches, Args, FromArgMatches};
use driver_core::backup::restore_source::SourceArgs;
use driver_core::backup::{BackupSettings, StorageArgs, WriteArgs, parse_source, with_whole_log};
use driver_core::standby::FollowArgs;
use driver_core::{DriverArgs, DriverEntry};
use policies::world::Kept;
use std::process::ExitCode;
use tokio::runtime::Builder;

/// The sidecar's arguments, as written. Every one may come from the environment instead.
///
/// All are texts here, so that [`AgentArgs::check`] can name every fault at once.
#[derive(Debug, Clone, Default, clap::Args)]
#[command(args = added_flags())]
pub struct AgentArgs {
    /// The pod's StatefulSet. With several racks, the StatefulSet of the first rack.
    #[arg(long, env = "PILOT_SET", value_name = "NAME")]
    pub set: Option<String>,
    /// The pod's namespace (downward API, `metadata.namespace`).
    #[arg(long, env = "POD_NAMESPACE", value_name = "NAME")]
    pub namespace: Option<String>,
    /// The pod's name (downward API, `metadata.name`).
    #[arg(long, env = "POD_NAME", value_name = "NAME")]
    pub pod: Option<String>,
    /// The pod's UID (downward API, `metadata.uid`).
    #[arg(long, env = "POD_UID", value_name = "UID")]
    pub pod_uid: Option<String>,
    /// The pod's IP address (downward API, `status.podIP`). Peers and database clients connect to it.
    #[arg(long, env = "POD_IP", value_name = "ADDRESS")]
    pub pod_ip: Option<String>,
    /// The mesh name, which separates clusters that share mesh keys. It must be the same for all pilots of a cluster.
    /// Default: `NAMESPACE/STATEFULSET`.
    #[arg(long, visible_alias = "cluster-mesh-id", env = "PILOT_MESH", value_name = "TEXT")]
    pub mesh: Option<String>,
    /// The mount path of the member's data volume.
    #[arg(long, env = "PILOT_DATA_DIR", value_name = "DIR", default_value = "/var/lib/cassandra")]
    pub data_dir: String,
    /// The directory for the pilot's state files. It must be on the data volume, so that they last exactly as long as
    /// the data. Default: `pilot` under --data-dir.
    #[arg(long, env = "PILOT_STATE_DIR", value_name = "DIR")]
    pub state_dir: Option<String>,
    /// The launcher's socket, in a directory that both containers mount.
    #[arg(long, env = "PILOT_LAUNCHER_SOCKET", value_name = "PATH", default_value = "/var/run/pilot/launcher.sock")]
    pub launcher_socket: String,
    /// The policy file, reloaded when it changes. Default: the `balanced` preset.
    #[arg(long, env = "PILOT_POLICY", value_name = "FILE")]
    pub policy: Option<String>,
    /// The directory where the Secret with the mesh keys is mounted.
    #[arg(long, env = "PILOT_KEYS", value_name = "DIR")]
    pub keys: Option<String>,
    /// The listen address for gossip between pilots (UDP). Default: port 7302 on all addresses.
    #[arg(long, env = "PILOT_GOSSIP_LISTEN", value_name = "ADDRESS:PORT")]
    pub gossip_listen: Option<String>,
    /// The listen address for control connections between pilots (TCP). Default: port 7301 on all addresses.
    #[arg(long, env = "PILOT_STREAM_LISTEN", value_name = "ADDRESS:PORT")]
    pub stream_listen: Option<String>,
    /// The listen address for probes, metrics and state (HTTP). Default: port 7300 on all addresses.
    #[arg(long, env = "PILOT_HTTP_LISTEN", value_name = "ADDRESS:PORT")]
    pub http_listen: Option<String>,
    /// An address at which to discover other pilots, such as a headless Service. It is resolved periodically. May be
    /// repeated.
    #[arg(long = "seed", env = "PILOT_SEEDS", value_name = "HOST:PORT", value_delimiter = ',')]
    pub seeds: Vec<String>,
    /// A file with more seed addresses, one per line, reread periodically. For environments without DNS.
    #[arg(long, env = "PILOT_SEED_FILE", value_name = "FILE")]
    pub seed_file: Option<String>,
    /// The name of the volumeClaimTemplate that holds the data.
    #[arg(long, env = "PILOT_CLAIM_TEMPLATE", value_name = "NAME", default_value = "data")]
    pub claim_template: String,
    /// The name of the database's driver.
    #[arg(long, env = "PILOT_DATABASE", value_name = "KIND", default_value = "cassandra", help = registry::help())]
    pub database: String,
    /// A YAML file with the database driver's settings. Without it, the pilot assumes the official image, with its
    /// configuration in `/etc/cassandra`.
    #[arg(long, env = "PILOT_DATABASE_SETTINGS", value_name = "FILE")]
    pub database_settings: Option<String>,
    /// A writable directory for generated configuration, mounted at the same path in both containers.
    #[arg(long, env = "PILOT_CONFIG_DIR", value_name = "DIR", default_value = "/var/run/pilot/config")]
    pub config_dir: String,
    /// The prefix of the database's cluster name. The start of the cluster ID is appended, so that two clusters cannot
    /// merge by accident. Do not change it after initialization. Default: the StatefulSet's name.
    #[arg(long, env = "PILOT_CLUSTER_NAME", value_name = "TEXT")]
    pub cluster_name: Option<String>,
    /// The member's datacenter. Applies only to a member without data.
    #[arg(long, env = "PILOT_DATA_CENTER", value_name = "TEXT", default_value = inherited::DEFAULT_DATA_CENTER)]
    pub data_center: String,
    /// The member's rack (failure domain). Applies only to a member without data.
    #[arg(long, env = bootstrap::pod::RACK_VARIABLE, value_name = "TEXT", default_value = bootstrap::pod::DEFAULT_RACK)]
    pub rack: String,
    /// The member's OpenSearch or Elasticsearch roles, separated by commas; `coordinating` means none. Default: all.
    #[arg(long, env = "PILOT_ROLES", value_name = "ROLES", value_delimiter = ',')]
    pub roles: Vec<String>,
    /// The member's zone, which OpenSearch and Elasticsearch get as `node.attr.zone`.
    #[arg(long, env = "PILOT_ZONE", value_name = "TEXT")]
    pub zone: Option<String>,
    /// The database's client port.
    #[arg(long, env = "PILOT_CLIENT_PORT", value_name = "PORT", default_value = "9042")]
    pub client_port: String,
    /// Adopt a database that ran without pilots, with its data. The image's entrypoint keeps generating the
    /// configuration from the container's environment. Without this flag, data of unknown origin is never started.
    #[arg(long, env = "PILOT_ADOPT")]
    pub adopt: bool,
    /// Follow the member count of the cluster's CassandraCluster resource and write status to it. It is a custom
    /// resource named after the StatefulSet (`object`), or the ConfigMap `STATEFULSET-cluster` (`config-map`).
    #[arg(long, env = "PILOT_DOCUMENT", value_name = "KEPT", value_parser = super::kept())]
    pub document: Option<Kept>,
    /// A directory with the files `username` and `password`, which the pilot uses to log in to the database. With
    /// --database-settings, set `credentials` in that file instead.
    #[arg(long, env = "PILOT_DATABASE_CREDENTIALS", value_name = "DIR")]
    pub database_credentials: Option<String>,
    /// A directory with the file `ca.crt`. The pilot then uses HTTPS for an adopted OpenSearch or Elasticsearch. With
    /// --database-settings, set `tls.client` in that file instead.
    #[arg(long, env = "PILOT_DATABASE_TLS", value_name = "DIR")]
    pub database_tls: Option<String>,
    /// Where backups are stored.
    #[command(flatten)]
    pub storage: StorageArgs,
    /// Restore this backup from --backup-destination when the cluster is created. An existing cluster ignores it.
    #[arg(long, env = "PILOT_RESTORE_FROM", value_name = "CLUSTER[/BACKUP][@TIME]", value_parser = parse_source, requires = "destination")]
    pub restore_from: Option<String>,
    /// A kubeconfig file. Default: the pod's ServiceAccount.
    #[arg(long, env = "KUBECONFIG", value_name = "FILE")]
    pub kubeconfig: Option<String>,
    /// Write logs as JSON, one object per line.
    #[arg(long, env = "PILOT_JSON_LOGS")]
    pub json_logs: bool,
    /// A file that names peers to be cut off, for fault tests only.
    #[arg(long, env = "PILOT_CUTS", value_name = "FILE", hide = true)]
    pub cuts: Option<String>,
}

/// The flags of [`WriteArgs`], [`SourceArgs`] and [`FollowArgs`]. A field for them would break the literals of [`AgentArgs`].
fn added_flags() -> Vec<clap::Arg> {
    let flags = SourceArgs::augment_args(WriteArgs::augment_args(clap::Command::new("agent")));
    FollowArgs::augment_args(flags).get_arguments().map(|flag| flag.clone().display_order(None)).collect()
}

/// The storage flags, with those of [`added_flags`] applied to the destination.
fn storage(args: &AgentArgs, matches: &ArgMatches) -> Result<StorageArgs, String> {
    let matches = matches.subcommand().map_or(matches, |(_, agent)| agent);
    let write = WriteArgs::from_arg_matches(matches).map_err(|error| error.to_string())?;
    let mut storage = args.storage.clone();
    storage.destination = storage.destination.map(|destination| destination.with_options(write)).transpose()?;
    SourceArgs::from_arg_matches(matches).map_err(|error| error.to_string())?.attach_to(&mut storage);
    FollowArgs::from_arg_matches(matches).map_err(|error| error.to_string())?.attach_to(&mut storage);
    Ok(storage)
}

/// Becomes the watchdog of an agent with these arguments.
fn watch(args: &CheckedArgs, entry: &dyn DriverEntry) -> ExitCode {
    let pod = entry.traits().has_primary.then(|| LabelledPod {
        kubeconfig: args.kubeconfig.clone(),
        namespace: args.namespace.clone(),
        name: args.pod.to_string(),
    });
    let watching = async {
        super::logs(args.json_logs)?;
        crate::watchdog::run(args.http, &args.launcher_socket, pod).await.map_err(Error::msg)
    };
    super::blocking(watching).map_or_else(|error| fail(&error, super::FAILED), ExitCode::from)
}

/// Runs the agent to its end.
pub(super) fn run(args: AgentArgs, matches: &ArgMatches) -> ExitCode {
    #[cfg(target_env = "gnu")]
    super::allocator::trim_regularly();
    // A program that embeds the pilot may have made up the arguments, and would then run as something else.
    let may_run_again = std::env::args_os().any(|argument| argument == "agent");
    let storage = match storage(&args, matches) {
        Ok(storage) => storage,
        Err(error) => return fail(&error, super::USAGE),
    };
    let restore_from = args.restore_from.clone();
    let (args, entry) = match args.check_for_driver() {
        Ok(checked) => checked,
        Err(faults) => return fail(&faults, super::USAGE),
    };
    match crate::pulse::attach() {
        Ok(false) if may_run_again => return watch(&args, entry),
        Ok(_) => {}
        Err(error) => return fail(&format!("cannot reach the watchdog: {error}"), super::FAILED),
    }
    let archives_log = bootstrap::database::named(entry.name()).is_some_and(|profile| profile.archives_log());
    let restore_from = restore_from.map(|source| if archives_log { with_whole_log(source) } else { source });
    let backups = storage.destination.is_some().then(|| BackupSettings {
        storage,
        namespace: args.namespace.clone(),
        cluster: args.set.clone(),
        pod: args.pod.to_string(),
        restore_from,
        workspace: args.state_dir.join("backup"),
    });
    match start(args, entry, backups) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&error, super::FAILED),
    }
}

fn start(mut args: CheckedArgs, entry: &dyn DriverEntry, backups: Option<BackupSettings>) -> anyhow::Result<()> {
    super::logs(args.json_logs)?;
    driver_core::server_text::start_withholding(&args.launcher_socket, args.pod.as_str());
    let destination = backups.as_ref().and_then(|backups| backups.storage.destination.as_ref());
    let has_write_options = destination.is_some_and(|destination| destination.has_options());
    let driver = entry.build(driver_args(&args, backups)).map_err(Error::msg)?;
    if let Some(profile) = bootstrap::database::named(driver.name()) {
        if has_write_options && profile.backs_up_itself {
            bail!("this server writes its own snapshots: remove --backup-kms-key and --backup-storage-class");
        }
        inherited::apply(&mut args, profile, |name| std::env::var(name).ok())?;
    }
    // The mesh runs on one thread, because waking a second one for each message costs more than handling it.
    let start = |builder: &mut Builder| builder.enable_all().build().context("cannot start");
    let (mesh, database) =
        (start(&mut Builder::new_current_thread())?, start(Builder::new_multi_thread().worker_threads(1))?);
    let result =
        super::finish(mesh, runtime::run_with_driver_runtime(Host, args.settings(driver), database.handle().clone()));
    database.shutdown_background();
    result.map_err(Error::msg)
}

fn driver_args(args: &CheckedArgs, backups: Option<BackupSettings>) -> DriverArgs {
    let mut driver = DriverArgs::default();
    driver.pod = args.pod.to_string();
    driver.data_dir = args.data_dir.clone();
    driver.config_dir = args.config_dir.clone();
    driver.settings_file = args.database_settings.clone();
    driver.ring_file = args.policy.as_ref().map(|policy| policy.with_file_name(bootstrap::ring::FILE));
    driver.credentials = args.database_credentials.clone();
    driver.tls = args.database_tls.clone();
    driver.roles = args.roles.clone();
    driver.zone = args.zone.clone();
    driver.client_port = args.client_port;
    driver.adopt = args.adopt;
    driver.backups = backups;
    driver
}
