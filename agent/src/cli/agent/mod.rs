//! `pilot agent`: its arguments, checked at the door, and its start.

mod check;
mod inherited;
#[cfg(test)]
mod support_matrix;

use super::deploy::kept;
use super::output::{Done, Reply, WrongUsage};
use super::process::{blocking, finish, start_logs};
use crate::driver::registry;
use crate::machine::Host;
use crate::runtime;
use crate::watchdog::LabelledPod;
use anyhow::{Context, Error, anyhow, bail};
use check::CheckedArgs;
use clap::Args;
use driver_core::backup::{BackupSettings, SourceArgs, StorageArgs, WriteArgs, parse_source, with_whole_log};
use driver_core::standby::FollowArgs;
use driver_core::{DriverArgs, DriverEntry};
use policies::world::Kept;
use protocol::restore::RestoreFrom;
use std::io::Write;
use tokio::runtime::Builder;

/// The sidecar's arguments, as written. Every one may come from the environment instead.
///
/// All are texts here, so that [`AgentArgs::check`] can name every fault at once.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct AgentArgs {
    /// The pod's StatefulSet. With several racks, the StatefulSet of the first rack.
    #[arg(long, env = "PILOT_SET", value_name = "NAME")]
    pub(super) set: Option<String>,
    /// The pod's namespace (downward API, `metadata.namespace`).
    #[arg(long, env = "POD_NAMESPACE", value_name = "NAME")]
    pub(super) namespace: Option<String>,
    /// The pod's name (downward API, `metadata.name`).
    #[arg(long, env = "POD_NAME", value_name = "NAME")]
    pub(super) pod: Option<String>,
    /// The pod's UID (downward API, `metadata.uid`).
    #[arg(long, env = "POD_UID", value_name = "UID")]
    pub(super) pod_uid: Option<String>,
    /// The pod's IP address (downward API, `status.podIP`). Peers and database clients connect to it.
    #[arg(long, env = "POD_IP", value_name = "ADDRESS")]
    pub(super) pod_ip: Option<String>,
    /// The mesh name, which separates clusters that share mesh keys. It must be the same for all pilots of a cluster.
    /// Default: `NAMESPACE/STATEFULSET`.
    #[arg(long, visible_alias = "cluster-mesh-id", env = "PILOT_MESH", value_name = "TEXT")]
    pub(super) mesh: Option<String>,
    /// The mount path of the member's data volume.
    #[arg(long, env = "PILOT_DATA_DIR", value_name = "DIR", default_value = "/var/lib/cassandra")]
    pub(super) data_dir: String,
    /// The directory for the pilot's state files. It must be on the data volume, so that they last exactly as long as
    /// the data. Default: `pilot` under --data-dir.
    #[arg(long, env = "PILOT_STATE_DIR", value_name = "DIR")]
    pub(super) state_dir: Option<String>,
    /// The launcher's socket, in a directory that both containers mount.
    #[arg(long, env = "PILOT_LAUNCHER_SOCKET", value_name = "PATH", default_value = "/var/run/pilot/launcher.sock")]
    pub(super) launcher_socket: String,
    /// The policy file, reloaded when it changes. Default: the `balanced` preset.
    #[arg(long, env = "PILOT_POLICY", value_name = "FILE")]
    pub(super) policy: Option<String>,
    /// The directory where the Secret with the mesh keys is mounted.
    #[arg(long, env = "PILOT_KEYS", value_name = "DIR")]
    pub(super) keys: Option<String>,
    /// The listen address for gossip between pilots (UDP). Default: port 7302 on all addresses.
    #[arg(long, env = "PILOT_GOSSIP_LISTEN", value_name = "ADDRESS:PORT")]
    pub(super) gossip_listen: Option<String>,
    /// The listen address for control connections between pilots (TCP). Default: port 7301 on all addresses.
    #[arg(long, env = "PILOT_STREAM_LISTEN", value_name = "ADDRESS:PORT")]
    pub(super) stream_listen: Option<String>,
    /// The listen address for probes, metrics and state (HTTP). Default: port 7300 on all addresses.
    #[arg(long, env = "PILOT_HTTP_LISTEN", value_name = "ADDRESS:PORT")]
    pub(super) http_listen: Option<String>,
    /// An address at which to discover other pilots, such as a headless Service. It is resolved periodically. May be
    /// repeated.
    #[arg(long = "seed", env = "PILOT_SEEDS", value_name = "HOST:PORT", value_delimiter = ',')]
    pub(super) seeds: Vec<String>,
    /// A file with more seed addresses, one per line, reread periodically. For environments without DNS.
    #[arg(long, env = "PILOT_SEED_FILE", value_name = "FILE")]
    pub(super) seed_file: Option<String>,
    /// The name of the volumeClaimTemplate that holds the data.
    #[arg(long, env = "PILOT_CLAIM_TEMPLATE", value_name = "NAME", default_value = "data")]
    pub(super) claim_template: String,
    /// The name of the database's driver.
    #[arg(long, env = "PILOT_DATABASE", value_name = "KIND", default_value = "cassandra", help = registry::help())]
    pub(super) database: String,
    /// A YAML file with the database driver's settings. Without it, the pilot assumes the official image, with its
    /// configuration in `/etc/cassandra`.
    #[arg(long, env = "PILOT_DATABASE_SETTINGS", value_name = "FILE")]
    pub(super) database_settings: Option<String>,
    /// A writable directory for generated configuration, mounted at the same path in both containers.
    #[arg(long, env = "PILOT_CONFIG_DIR", value_name = "DIR", default_value = "/var/run/pilot/config")]
    pub(super) config_dir: String,
    /// The prefix of the database's cluster name. The start of the cluster ID is appended, so that two clusters cannot
    /// merge by accident. Do not change it after initialization. Default: the StatefulSet's name.
    #[arg(long, env = "PILOT_CLUSTER_NAME", value_name = "TEXT")]
    pub(super) cluster_name: Option<String>,
    /// The member's datacenter. Applies only to a member without data.
    #[arg(long, env = "PILOT_DATA_CENTER", value_name = "TEXT", default_value = inherited::DEFAULT_DATA_CENTER)]
    pub(super) data_center: String,
    /// The member's rack (failure domain). Applies only to a member without data.
    #[arg(long, env = bootstrap::pod::RACK_VARIABLE, value_name = "TEXT", default_value = bootstrap::pod::DEFAULT_RACK)]
    pub(super) rack: String,
    /// The member's OpenSearch or Elasticsearch roles, separated by commas; `coordinating` means none. Default: all.
    #[arg(long, env = "PILOT_ROLES", value_name = "ROLES", value_delimiter = ',')]
    pub(super) roles: Vec<String>,
    /// The member's zone, which OpenSearch and Elasticsearch get as `node.attr.zone`.
    #[arg(long, env = "PILOT_ZONE", value_name = "TEXT")]
    pub(super) zone: Option<String>,
    /// The database's client port.
    #[arg(long, env = "PILOT_CLIENT_PORT", value_name = "PORT", default_value = "9042")]
    pub(super) client_port: String,
    /// Adopt a database that ran without pilots, with its data. The image's entrypoint keeps generating the
    /// configuration from the container's environment. Without this flag, data of unknown origin is never started.
    #[arg(long, env = "PILOT_ADOPT")]
    pub(super) adopt: bool,
    /// Follow the member count of the cluster's CassandraCluster resource and write status to it. It is a custom
    /// resource named after the StatefulSet (`object`), or the ConfigMap `STATEFULSET-cluster` (`config-map`).
    #[arg(long, env = "PILOT_DOCUMENT", value_name = "KEPT", value_parser = kept())]
    pub(super) document: Option<Kept>,
    /// A directory with the files `username` and `password`, which the pilot uses to log in to the database. With
    /// --database-settings, set `credentials` in that file instead.
    #[arg(long, env = "PILOT_DATABASE_CREDENTIALS", value_name = "DIR")]
    pub(super) database_credentials: Option<String>,
    /// A directory with the file `ca.crt`. The pilot then uses HTTPS for an adopted OpenSearch or Elasticsearch. With
    /// --database-settings, set `tls.client` in that file instead.
    #[arg(long, env = "PILOT_DATABASE_TLS", value_name = "DIR")]
    pub(super) database_tls: Option<String>,
    /// Where backups are stored.
    #[command(flatten)]
    pub(super) storage: StorageArgs,
    /// Restore this backup from --backup-destination when the cluster is created. An existing cluster ignores it.
    #[arg(long, env = "PILOT_RESTORE_FROM", value_name = "CLUSTER[/BACKUP][@TIME]", value_parser = parse_source, requires = "destination")]
    pub(super) restore_from: Option<RestoreFrom>,
    /// A kubeconfig file. Default: the pod's ServiceAccount.
    #[arg(long, env = "KUBECONFIG", value_name = "FILE")]
    pub(super) kubeconfig: Option<String>,
    /// Write logs as JSON, one object per line.
    #[arg(long, env = "PILOT_JSON_LOGS")]
    pub(super) json_logs: bool,
    /// A file that names peers to be cut off, for fault tests only.
    #[arg(long, env = "PILOT_CUTS", value_name = "FILE", hide = true)]
    pub(super) cuts: Option<String>,
    #[command(flatten)]
    pub(super) write: WriteArgs,
    #[command(flatten)]
    pub(super) source: SourceArgs,
    #[command(flatten)]
    pub(super) follow: FollowArgs,
}

/// Becomes the watchdog of an agent with these arguments.
fn watch(args: &CheckedArgs, entry: &dyn DriverEntry) -> Done {
    let pod = entry.traits().has_primary.then(|| LabelledPod {
        kubeconfig: args.settings.kubeconfig.clone(),
        namespace: args.settings.namespace.clone(),
        name: args.settings.pod.to_string(),
    });
    start_logs(args.json_logs)?;
    blocking(async {
        crate::watchdog::run(args.settings.http, &args.settings.launcher, pod)
            .await
            .map(Reply::exit)
            .map_err(Error::msg)
    })
}

/// Runs the agent to its end.
pub(super) fn run(args: AgentArgs) -> Done {
    check_and_start(args).inspect_err(leave_termination_message)
}

/// `pilot why` and the chart's Jobs show that message while no pilot answers.
fn leave_termination_message(error: &Error) {
    // The file exists only in a pod.
    let file = std::fs::OpenOptions::new().write(true).truncate(true).open("/dev/termination-log");
    let _ = file.and_then(|mut file| file.write_all(format!("{error:#}").as_bytes()));
}

fn check_and_start(args: AgentArgs) -> Done {
    #[cfg(target_env = "gnu")]
    super::process::allocator::trim_regularly();
    // A program that embeds the pilot may have made up the arguments, and would then run as something else.
    let may_run_again = std::env::args_os().any(|argument| argument == "agent");
    let mut storage = args.storage.clone();
    let destination = storage.destination.map(|destination| destination.with_options(args.write.clone()));
    storage.destination = destination.transpose().map_err(WrongUsage)?;
    let restore_storage = args.source.clone().into_storage();
    let follow = args.follow.clone().into_settings();
    let restore_from = args.restore_from.clone();
    let (args, entry) = args.check().map_err(|faults| WrongUsage(faults.to_string()))?;
    let is_watched = crate::pulse::attach().map_err(|error| anyhow!("cannot reach the watchdog: {error}"))?;
    if !is_watched && may_run_again {
        return watch(&args, entry);
    }
    let archives_log = bootstrap::database::named(entry.name()).is_some_and(|profile| profile.archives_log());
    let restore_from = restore_from.map(|source| if archives_log { with_whole_log(source) } else { source });
    let backups = storage.destination.is_some().then(|| BackupSettings {
        storage,
        namespace: args.settings.namespace.clone(),
        cluster: args.settings.set.clone(),
        pod: args.settings.pod.to_string(),
        restore_from,
        workspace: args.settings.state_dir.join("backup"),
        restore_storage,
        follow,
    });
    start(args, entry, backups)?;
    Ok(Reply::default())
}

fn start(mut args: CheckedArgs, entry: &dyn DriverEntry, backups: Option<BackupSettings>) -> anyhow::Result<()> {
    start_logs(args.json_logs)?;
    driver_core::server_text::start_withholding(&args.settings.launcher, args.settings.pod.as_str());
    let destination = backups.as_ref().and_then(|backups| backups.storage.destination.as_ref());
    let has_write_options = destination.is_some_and(|destination| destination.has_options());
    let driver = entry.build(driver_args(&args, backups)).map_err(Error::msg)?;
    if let Some(profile) = bootstrap::database::named(driver.name()) {
        if has_write_options && profile.backs_up_itself {
            bail!("this server writes its own snapshots: remove --backup-kms-key and --backup-storage-class");
        }
        inherited::apply(&mut args.settings, profile, |name| std::env::var(name).ok())?;
    }
    // The mesh runs on one thread, because waking a second one for each message costs more than handling it.
    let start = |builder: &mut Builder| builder.enable_all().build().context("cannot start");
    let (mesh, database) =
        (start(&mut Builder::new_current_thread())?, start(Builder::new_multi_thread().worker_threads(1))?);
    let result = finish(mesh, runtime::run(Host, args.settings, driver, database.handle().clone()));
    database.shutdown_background();
    result.map_err(Error::msg)
}

fn driver_args(args: &CheckedArgs, backups: Option<BackupSettings>) -> DriverArgs {
    DriverArgs {
        pod: args.settings.pod.to_string(),
        data_dir: args.data_dir.clone(),
        config_dir: args.config_dir.clone(),
        settings_file: args.database_settings.clone(),
        ring_file: args.settings.policy.as_ref().map(|policy| policy.with_file_name(bootstrap::ring::FILE)),
        credentials: args.database_credentials.clone(),
        tls: args.database_tls.clone(),
        roles: args.roles.clone(),
        zone: args.zone.clone(),
        client_port: args.settings.client_port,
        adopt: args.settings.adopts,
        backups,
    }
}
