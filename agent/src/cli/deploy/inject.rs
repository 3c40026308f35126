//! `pilot inject`: adds pilots to a StatefulSet of the user's, or removes them.

use super::backup::BackupFlags;
use super::ring::RingFlags;
use super::safeguards::SafeguardFlags;
use super::{Form, databases, kustomize, objects, read};
use crate::cli::output::{Done, Reply, WrongUsage};
use anyhow::{Error, bail};
use bootstrap::database;
use bootstrap::inject::kustomize::checked_component;
use bootstrap::inject::{
    Companions, Options, Safeguards, derives_settings, inject_file, inject_with_values, remove_file,
};
use bootstrap::manifest::{Map, Value};
use bootstrap::pod::Sidecar;
use bootstrap::values::ChartValues;
use clap::{ArgGroup, Args, Command, Id, Parser};
use std::path::PathBuf;

/// `pilot inject`.
#[derive(Debug, Parser)]
#[command(group(ArgGroup::new("complete").multiple(true).args(["all", "values"])))]
pub struct InjectArgs {
    /// The manifest with the StatefulSet; `-` reads standard input. Other objects pass through unchanged.
    #[arg(short, long, value_name = "FILE")]
    file: String,
    /// A file of the chart's values, with the policy, users, backups, settings and so on. It implies --all, and replaces the
    /// flags that configure the cluster.
    #[arg(long, value_name = "FILE", conflicts_with_all = replaced_by_values())]
    values: Option<String>,
    /// The pilot image, unless the values have `pilot.image`.
    #[arg(long, env = "PILOT_IMAGE", value_name = "IMAGE", required_unless_present_any = ["remove", "values"])]
    image: Option<String>,
    /// Remove the pilots and restore the original manifest.
    #[arg(long)]
    remove: bool,
    /// Also print everything else that the pilots need: RBAC, the default policy, and a Job that creates the mesh key.
    /// If the members need a headless Service for their names, complete or add it.
    #[arg(long, conflicts_with_all = ["remove", "component"])]
    all: bool,
    /// Add no discovery Service. The StatefulSet's own must be headless and set `publishNotReadyAddresses`.
    #[arg(long, conflicts_with_all = ["remove", "all"])]
    statefulset_only: bool,
    /// Add no `runAsUser`, `runAsGroup` or `fsGroup`, because the platform assigns them, as OpenShift does.
    #[arg(long)]
    platform_ids: bool,
    /// Print a unified diff instead of the changed manifest.
    #[arg(long)]
    diff: bool,
    /// Print a Kustomize component that changes only the StatefulSet. For the other objects too, use --component-dir.
    #[arg(long, conflicts_with_all = ["remove", "diff"])]
    component: bool,
    /// The StatefulSet to change, if the file has several.
    #[arg(long, value_name = "NAME")]
    set: Option<String>,
    /// The database container, if it cannot be detected.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// The volumeClaimTemplate that holds the data, if the database mounts several.
    #[arg(long, value_name = "NAME")]
    claim_template: Option<String>,
    /// Treat the image as having the layout of this database's official image, whatever its name.
    #[arg(long, value_parser = databases())]
    database: Option<String>,
    /// Adopt a StatefulSet that is already running, with its data and its configuration.
    #[arg(long, conflicts_with = "remove", group = "driver")]
    adopt: bool,
    /// Run the pilot as a regular container, for Kubernetes versions without native sidecars.
    #[arg(long)]
    plain_container: bool,
    /// The ConfigMap with `policy.yaml`. Default: `STATEFULSET-policy`.
    #[arg(long, value_name = "NAME")]
    policy_configmap: Option<String>,
    /// The ConfigMap with `driver.yaml`, the database driver's settings. Without it, the pilot assumes the official
    /// image.
    #[arg(long, value_name = "NAME", group = "driver")]
    settings_configmap: Option<String>,
    /// The Secret with the mesh keys. Default: `STATEFULSET-mesh-keys`.
    #[arg(long, value_name = "NAME")]
    keys_secret: Option<String>,
    /// The Secret with the `username` and `password` that the pilot uses to log in to the database. It is mounted at
    /// `/etc/pilot/credentials`. With --settings-configmap, `driver.yaml` must name that directory.
    #[arg(long, value_name = "NAME")]
    credentials_secret: Option<String>,
    /// The Secret with the `username` and `password` of the superuser that the pilots create. It is mounted at
    /// `/etc/pilot/superuser`, which `driver.yaml` must name. It needs --settings-configmap, unless the database's
    /// `driver.yaml` is derived from its container.
    #[arg(long, value_name = "NAME", requires = "credentials_secret")]
    superuser_secret: Option<String>,
    /// The Secret with the database's TLS certificates. For Cassandra, it is mounted at `/etc/pilot/tls/client`, with an
    /// in-memory directory at `/var/run/pilot-tls`, and `driver.yaml` must name both. For OpenSearch and Elasticsearch,
    /// the command prints the `driver.yaml` to use; with --adopt, the pilot needs only the Secret's `ca.crt`. It needs
    /// --adopt or --settings-configmap, unless the database's `driver.yaml` is derived from its container.
    #[arg(long, value_name = "NAME")]
    tls_secret: Option<String>,
    /// The safe defaults.
    #[command(flatten)]
    safeguards: SafeguardFlags,
    /// Backups.
    #[command(flatten)]
    backup: BackupFlags,
    /// The pull policy of the pilot image.
    #[arg(long, value_parser = ["Always", "IfNotPresent", "Never"])]
    image_pull_policy: Option<String>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml, conflicts_with = "diff")]
    output: Form,
    /// Another StatefulSet of the same OpenSearch or Elasticsearch cluster, to adopt as a pool. Repeat it for each. It needs
    /// --adopt, --all, and --set with the managers' StatefulSet.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["remove", "component"])]
    pool: Vec<String>,
    /// Write a Kustomize component with every change into this directory, and print no manifest. It needs --values or --all.
    #[arg(long, value_name = "DIR", requires = "complete")]
    #[arg(conflicts_with_all = ["component", "diff", "output", "remove", "statefulset_only", "pool"])]
    component_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(super) ring: RingFlags,
}

/// The flags that say what the values say, or ask for less than they need.
fn replaced_by_values() -> Vec<Id> {
    let single = [
        "remove",
        "statefulset_only",
        "component",
        "adopt",
        "pool",
        "platform_ids",
        "plain_container",
        "policy_configmap",
        "settings_configmap",
        "keys_secret",
        "credentials_secret",
        "superuser_secret",
        "tls_secret",
        "image_pull_policy",
    ];
    let mut sections = SafeguardFlags::augment_args(Command::new("inject"));
    sections = BackupFlags::augment_args(sections);
    sections = RingFlags::augment_args(sections);
    let in_sections = sections.get_arguments().map(|argument| argument.get_id().clone());
    single.into_iter().map(Id::from).chain(in_sections).collect()
}

fn read_values(file: &str) -> Result<ChartValues, String> {
    let (text, source) = read(file).map_err(|error| error.to_string())?;
    bootstrap::manifest::read::objects(&text, &source).map_err(|faults| faults.to_string())?;
    ChartValues::read(&text, &source).ok_or_else(|| {
        format!("{source} must be one mapping of the chart's values, without apiVersion, kind, metadata or spec")
    })
}

/// A file with pilots, or without them again.
///
/// # Errors
/// With every reason why it cannot be done safely.
pub fn inject(args: &InjectArgs, text: &str, source: &str) -> Result<Reply, String> {
    // Without a look at it, a variable PILOT_IMAGE that is empty would go into the set.
    let image = args.image.as_deref().unwrap_or_default();
    let needs_image = !args.remove && (args.values.is_none() || !image.is_empty());
    if needs_image && !bootstrap::names::is_image(image) {
        return Err(format!("--image is `{image}` but must be an image name, such as registry.example/pilot:0.5.0"));
    }
    let options = options(args);
    let done = if let Some(file) = &args.values {
        inject_with_values(text, source, read_values(file)?, &options).map_err(|error| error.to_string())?
    } else if args.remove {
        remove_file(text, source, args.set.as_deref()).map_err(|faults| faults.to_string())?
    } else {
        inject_file(text, source, &options).map_err(|faults| faults.to_string())?
    };
    let mut remarks = done.notes.clone();
    let is_it = |object: &&Map| {
        object.get("kind").and_then(Value::text) == Some("StatefulSet")
            && object.get("metadata").and_then(Value::name) == Some(&done.set)
    };
    let object = || done.objects.iter().find(is_it).ok_or("the StatefulSet is missing from the result");
    // The remark's commands would take the permissions for pools away.
    let has_pools = done.after.contains(bootstrap::owned::adopted::POOL_OF);
    if !args.remove && !args.all && args.values.is_none() && !has_pools {
        let set = &done.set;
        let namespace = object()?.get("metadata").and_then(|metadata| metadata.text_at(&["namespace"]));
        let namespace = namespace
            .filter(|name| bootstrap::names::is_label(name))
            .map(|name| format!(" -n {name}"))
            .unwrap_or_default();
        let spec = object()?.get("spec");
        let account = ["serviceAccountName", "serviceAccount"]
            .iter()
            .find_map(|field| spec?.text_at(&["template", "spec", field]));
        let own = account.filter(|account| *account != bootstrap::names::account(set));
        let to = own.map(|account| format!(" --service-account {account}")).unwrap_or_default();
        let database = database::of_stateful_set(&serde_json::json!(object()?)).rbac_argument();
        let all = options.companions.way_to_all();
        let keys = args.keys_secret.clone().unwrap_or_else(|| bootstrap::names::keys(set));
        let policy = args.policy_configmap.clone().unwrap_or_else(|| bootstrap::names::policy(set));
        remarks.push(format!(
            "{all} to also get the other objects that the pilots need. Or create them before you apply this: the RBAC \
             permissions (`pilot rbac {set}{database}{to}{namespace} | kubectl apply -f -`), the Secret {keys} (`{}{namespace}`) and \
             the ConfigMap {policy} (`kubectl create configmap {policy}{namespace} --from-literal=policy.yaml='{{apiVersion: \
             pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {{name: {set}}}, spec: {{}}}}'`)",
            bootstrap::names::make_keys(&keys)
        ));
    }
    if args.component || args.component_dir.is_some() {
        remarks.push(kustomize::NOTE.to_owned());
    }
    let out = if let Some(directory) = &args.component_dir {
        kustomize::write(&done, directory).map_err(|error| error.to_string())?;
        remarks.push(format!("wrote the component to {}", directory.display()));
        String::new()
    } else if args.diff {
        let name = if args.remove { "without pilots" } else { "with pilots" };
        let diff = similar::TextDiff::from_lines(&done.before, &done.after);
        diff.unified_diff().context_radius(3).header(source, &format!("{source} {name}")).to_string()
    } else if args.component {
        let made = checked_component(&done).map_err(|error| error.to_string())?;
        objects(&[made], args.output)?
    } else {
        match args.output {
            Form::Yaml => done.after,
            Form::Json => objects(&done.objects, Form::Json)?,
        }
    };
    Ok(Reply { remarks, ..Reply::text(out) })
}

pub(in crate::cli) fn run_inject(args: &InjectArgs) -> Done {
    let (text, source) = read(&args.file)?;
    let is_secure = args.safeguards.secure == Some(true);
    if is_secure && (args.adopt || !args.all) {
        let error = "--secure needs --all, and cannot be used with --adopt: it is for a new cluster";
        bail!(WrongUsage(error.to_owned()));
    }
    if !is_secure && let Some(error) = missing_settings(args, &text, &source) {
        bail!(WrongUsage(error.to_owned()));
    }
    inject(args, &text, &source).map_err(Error::msg)
}

/// The usage error for a Secret that no `driver.yaml` would name. It depends on the database, which only the file tells.
fn missing_settings(args: &InjectArgs, text: &str, source: &str) -> Option<&'static str> {
    if args.adopt || args.settings_configmap.is_some() {
        return None;
    }
    let error = if args.superuser_secret.is_some() {
        "--superuser-secret requires --settings-configmap for this database"
    } else if args.tls_secret.is_some() {
        "--tls-secret requires --adopt or --settings-configmap for this database"
    } else {
        return None;
    };
    // The injection reports what is wrong with the file.
    let is_derived = derives_settings(text, source, &options(args)).ok()?;
    (!is_derived).then_some(error)
}

fn options(args: &InjectArgs) -> Options {
    let companions = match args.output {
        _ if args.all => Companions::All,
        _ if args.statefulset_only || args.component => Companions::None,
        // A program that passes one object expects one back, and not a List.
        Form::Json => Companions::Required,
        // Another argument for a regular container would restart the databases when the pilots are upgraded.
        Form::Yaml if args.plain_container => Companions::Required,
        Form::Yaml => Companions::Discovery,
    };
    let safeguards = Safeguards {
        allows_plain_backups: args.backup.allows_plain_backups(),
        adds_objects: args.all || (args.output == Form::Yaml && companions != Companions::None),
        ..args.safeguards.choices()
    };
    Options {
        image: args.image.clone().unwrap_or_default(),
        pull_policy: args.image_pull_policy.clone(),
        set: args.set.clone(),
        container: args.container.clone(),
        claim_template: args.claim_template.clone(),
        known_layout: args.database.is_some(),
        adopt: args.adopt,
        sidecar: if args.plain_container { Sidecar::Plain } else { Sidecar::Native },
        policy: args.policy_configmap.clone(),
        settings: args.settings_configmap.clone(),
        keys: args.keys_secret.clone(),
        credentials: args.credentials_secret.clone(),
        tls: args.tls_secret.clone(),
        profile: args.database.as_deref().and_then(database::named),
        superuser: args.superuser_secret.clone(),
        backup: args.backup.backup(),
        backup_options: args.backup.options(),
        restore_from: args.backup.restore_from(),
        follow: args.backup.follow.archive(),
        safeguards: Some(safeguards),
        companions,
        platform_ids: args.platform_ids,
        ring: args.ring.section(),
        pools: args.pool.clone(),
        ..Options::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(flags: &str, text: &str) -> Option<&'static str> {
        let args = InjectArgs::parse_from(format!("inject -f - --image pilot:1 {flags}").split(' '));
        missing_settings(&args, text, "test")
    }

    #[test]
    fn secrets_need_settings_unless_those_are_derived() {
        let given = include_str!("../../../../docs/examples/orders.yaml");
        let derived = include_str!("../../../../docs/examples/etcd-statefulset.yaml");
        for flags in ["--tls-secret t", "--credentials-secret c --superuser-secret s"] {
            assert!(error(flags, given).is_some_and(|error| error.contains("--settings-configmap")), "{flags}");
            assert_eq!(error(&format!("{flags} --settings-configmap m"), given), None);
            assert_eq!(error(flags, derived), None);
        }
    }
}
