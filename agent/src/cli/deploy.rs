//! `pilot render`, `pilot inject`, `pilot rbac`: what brings pilots into people's manifests. Nothing here talks to a
//! cluster: files go in, objects come out, and `kubectl apply` is yours.

mod backup;
pub(super) mod kustomize;
pub(super) mod ring;
mod safeguards;
mod standby;

pub use backup::BackupFlags;
pub use safeguards::SafeguardFlags;

use super::{Done, USAGE, say};
use anyhow::{Error, anyhow, bail};
use bootstrap::accessors::way_to_all;
use bootstrap::cluster::{self, Cluster, Loaded};
use bootstrap::database::{self, Profile};
use bootstrap::inject::kustomize::checked_component;
use bootstrap::inject::{Companions, Extras, Options, Safeguards, derives_settings, inject_file_with, remove_file};
use bootstrap::manifest::read::MAX_FILE_BYTES;
use bootstrap::manifest::{Map, Value, print};
use bootstrap::pod::Sidecar;
use bootstrap::rbac::{self, Subject};
use bootstrap::values::{ChartValues, CheckedValues};
use clap::builder::PossibleValuesParser;
use clap::{Args, ValueEnum};
use policies::world::Kept;
use std::io::Read;
use std::path::Path;

/// The form of objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Form {
    /// YAML documents.
    Yaml,
    /// One JSON document; a List if there are several objects.
    Json,
}

/// `pilot rbac`.
#[derive(Debug, Args)]
pub struct RbacArgs {
    /// The StatefulSet's name.
    pub set: String,
    /// The StatefulSet's namespace. Default: none, so `kubectl apply` decides.
    #[arg(short, long, value_name = "NAME")]
    pub namespace: Option<String>,
    /// Bind the Role to this existing ServiceAccount instead of creating one.
    #[arg(long, value_name = "NAME")]
    pub service_account: Option<String>,
    /// The database, for the labels and the kind of its cluster resource.
    #[arg(long, value_parser = databases(), default_value = database::DEFAULT.name)]
    pub database: String,
    /// Add the permissions for a cluster resource (see `pilot render --document`).
    #[arg(long, value_name = "KEPT", num_args = 0..=1, require_equals = true, default_missing_value = "object", value_parser = super::kept())]
    pub document: Option<Kept>,
    /// Add the permissions for racks or pools: to list, create and patch any StatefulSet in the namespace.
    #[arg(long, requires = "document")]
    pub racks: bool,
    /// Print only the cluster-wide permission to read PersistentVolumes and Nodes. With it, a member on a node tainted
    /// out-of-service is replaced without manual approval once you delete its PVC. Requires --namespace.
    #[arg(long, requires = "namespace")]
    pub nodes: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml)]
    pub output: Form,
}

/// `pilot crd`.
#[derive(Debug, Args)]
pub struct CrdArgs {
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml)]
    pub output: Form,
}

/// `pilot render`.
#[derive(Debug, Args)]
pub struct RenderArgs {
    /// The file with the cluster resource, of any kind that `pilot crd` defines; `-` reads standard input. A file of Helm
    /// values is only checked.
    #[arg(short, long, value_name = "FILE", required_unless_present = "schema")]
    pub file: Option<String>,
    /// Also print a Job that creates the mesh key in the cluster, so that nothing is left to do by hand.
    #[arg(long, conflicts_with = "schema")]
    pub all: bool,
    /// Print the JSON schema of such files instead.
    #[arg(long, conflicts_with = "file")]
    pub schema: bool,
    /// The database whose schema --schema prints. Default: `cassandra`.
    #[arg(long, value_parser = databases(), conflicts_with = "file")]
    pub database: Option<String>,
    /// Also print the resource itself, so that the pilots follow its member count and write status to it. It is
    /// stored as a custom resource (install `pilot crd` first) or, with `--document=config-map`, as a ConfigMap.
    #[arg(
        long, value_name = "KEPT", num_args = 0..=1, require_equals = true, default_missing_value = "object",
        value_parser = super::kept(), conflicts_with = "schema"
    )]
    pub document: Option<Kept>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml)]
    pub output: Form,
}

/// `pilot inject`.
#[derive(Debug, Args)]
pub struct InjectArgs {
    /// The manifest with the StatefulSet; `-` reads standard input. Other objects pass through unchanged.
    #[arg(short, long, value_name = "FILE")]
    pub file: String,
    /// The pilot image.
    #[arg(long, env = "PILOT_IMAGE", value_name = "IMAGE", required_unless_present = "remove")]
    pub image: Option<String>,
    /// Remove the pilots and restore the original manifest.
    #[arg(long)]
    pub remove: bool,
    /// Also print everything else that the pilots need: RBAC, the default policy, and a Job that creates the mesh key.
    /// If the members need a headless Service for their names, complete or add it.
    #[arg(long, conflicts_with_all = ["remove", "component"])]
    pub all: bool,
    /// Add no discovery Service. The StatefulSet's own must be headless and set `publishNotReadyAddresses`.
    #[arg(long, conflicts_with_all = ["remove", "all"])]
    pub statefulset_only: bool,
    /// Add no `runAsUser`, `runAsGroup` or `fsGroup`, because the platform assigns them, as OpenShift does.
    #[arg(long)]
    pub platform_ids: bool,
    /// Print a unified diff instead of the changed manifest.
    #[arg(long)]
    pub diff: bool,
    /// Print a Kustomize component that changes only the StatefulSet. For the other objects too, use --component-dir.
    #[arg(long, conflicts_with_all = ["remove", "diff"])]
    pub component: bool,
    /// The StatefulSet to change, if the file has several.
    #[arg(long, value_name = "NAME")]
    pub set: Option<String>,
    /// The database container, if it cannot be detected.
    #[arg(long, value_name = "NAME")]
    pub container: Option<String>,
    /// The volumeClaimTemplate that holds the data, if the database mounts several.
    #[arg(long, value_name = "NAME")]
    pub claim_template: Option<String>,
    /// Treat the image as having the layout of this database's official image, whatever its name.
    #[arg(long, value_parser = databases())]
    pub database: Option<String>,
    /// Adopt a StatefulSet that is already running, with its data and its configuration.
    #[arg(long, conflicts_with = "remove", group = "driver")]
    pub adopt: bool,
    /// Run the pilot as a regular container, for Kubernetes versions without native sidecars.
    #[arg(long)]
    pub plain_container: bool,
    /// The ConfigMap with `policy.yaml`. Default: `STATEFULSET-policy`.
    #[arg(long, value_name = "NAME")]
    pub policy_configmap: Option<String>,
    /// The ConfigMap with `driver.yaml`, the database driver's settings. Without it, the pilot assumes the official
    /// image.
    #[arg(long, value_name = "NAME", group = "driver")]
    pub settings_configmap: Option<String>,
    /// The Secret with the mesh keys. Default: `STATEFULSET-mesh-keys`.
    #[arg(long, value_name = "NAME")]
    pub keys_secret: Option<String>,
    /// The Secret with the `username` and `password` that the pilot uses to log in to the database. It is mounted at
    /// `/etc/pilot/credentials`. With --settings-configmap, `driver.yaml` must name that directory.
    #[arg(long, value_name = "NAME")]
    pub credentials_secret: Option<String>,
    /// The Secret with the `username` and `password` of the superuser that the pilots create. It is mounted at
    /// `/etc/pilot/superuser`, which `driver.yaml` must name. It needs --settings-configmap, unless the database's
    /// `driver.yaml` is derived from its container.
    #[arg(long, value_name = "NAME", requires = "credentials_secret")]
    pub superuser_secret: Option<String>,
    /// The Secret with the database's TLS certificates. For Cassandra, it is mounted at `/etc/pilot/tls/client`, with an
    /// in-memory directory at `/var/run/pilot-tls`, and `driver.yaml` must name both. For OpenSearch and Elasticsearch,
    /// the command prints the `driver.yaml` to use; with --adopt, the pilot needs only the Secret's `ca.crt`. It needs
    /// --adopt or --settings-configmap, unless the database's `driver.yaml` is derived from its container.
    #[arg(long, value_name = "NAME")]
    pub tls_secret: Option<String>,
    /// The safe defaults.
    #[command(flatten)]
    pub safeguards: SafeguardFlags,
    /// Backups.
    #[command(flatten)]
    pub backup: BackupFlags,
    /// The pull policy of the pilot image.
    #[arg(long, value_parser = ["Always", "IfNotPresent", "Never"])]
    pub image_pull_policy: Option<String>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml, conflicts_with = "diff")]
    pub output: Form,
}

fn databases() -> PossibleValuesParser {
    PossibleValuesParser::new(database::ALL.iter().map(|profile| profile.name))
}

/// What a command has to tell: the objects on the standard output, remarks on the standard error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Told {
    /// For the standard output.
    pub out: String,
    /// For the standard error, one a line.
    pub remarks: Vec<String>,
}

/// Tells what came of a command.
pub(super) fn tell(told: anyhow::Result<Told>) -> Done {
    let Told { out, remarks } = told?;
    say(&out)?;
    remarks.iter().for_each(|remark| eprintln!("pilot: {remark}"));
    Ok(0)
}

/// Where the text comes from; the text and what to call it.
pub(super) fn read(file: &str) -> anyhow::Result<(String, String)> {
    let failed = |error: std::io::Error| anyhow!("cannot read {file}: {error}");
    let (input, source): (Box<dyn Read>, _) = match file {
        "-" => (Box::new(std::io::stdin()), "standard input"),
        _ => (Box::new(std::fs::File::open(file).map_err(failed)?), file),
    };
    let mut bytes = Vec::new();
    if input.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes).map_err(failed)? > MAX_FILE_BYTES {
        bail!("{source} is larger than {} MiB: pass only the objects that are needed", MAX_FILE_BYTES >> 20);
    }
    Ok((policies::policy::yaml::decode(bytes).map_err(failed)?, source.to_owned()))
}

fn objects(objects: &[Map], form: Form) -> Result<String, String> {
    match form {
        Form::Yaml => print::yaml(objects),
        Form::Json => print::json(objects),
    }
    .map_err(|error| error.to_string())
}

/// Rights of a set's pilots.
///
/// # Errors
/// When a name is none that Kubernetes takes.
pub fn rbac(args: RbacArgs) -> Result<Told, String> {
    let rule = "must consist of lower-case letters, digits and dashes, with no dash at either end";
    let label = bootstrap::names::is_label;
    let mut faults = Vec::new();
    if !bootstrap::names::is_service(&args.set) || args.set.len() > bootstrap::names::MAX_SET_CHARS {
        let most = bootstrap::names::MAX_SET_CHARS;
        faults
            .push(format!("SET is `{}` but {rule}, start with a letter and have at most {most} characters", args.set));
    }
    for (flag, name) in [("--namespace", &args.namespace), ("--service-account", &args.service_account)] {
        if let Some(name) = name.as_ref().filter(|name| !name.split('.').all(label)) {
            faults.push(format!("{flag} is `{name}` but {rule}"));
        }
    }
    if !faults.is_empty() {
        return Err(faults.join("\n  "));
    }
    let profile = database::named(&args.database).unwrap_or(database::DEFAULT);
    let labels = profile.labels(&args.set);
    let subject = Subject {
        set: args.set,
        namespace: args.namespace,
        account: args.service_account,
        document: args.document,
        racks: args.racks,
    };
    if let Some(namespace) = subject.namespace.as_ref().filter(|_| args.nodes) {
        let rights = rbac::cluster_objects(&subject, namespace, &labels);
        return Ok(Told { out: objects(&rights, args.output)?, remarks: Vec::new() });
    }
    Ok(Told { out: objects(&rbac::objects_for(profile, &subject, &labels), args.output)?, remarks: Vec::new() })
}

/// All objects of a cluster, from the text of its document.
///
/// # Errors
/// With every fault of the document.
pub fn render(text: &str, source: &str, document: Option<Kept>, form: Form) -> Result<Told, String> {
    render_objects(text, source, document, form, false)
}

fn render_objects(text: &str, source: &str, document: Option<Kept>, form: Form, all: bool) -> Result<Told, String> {
    let Loaded { cluster, document: object, warnings, omitted, .. } =
        Cluster::load(text, source).map_err(|faults| faults.to_string())?;
    if let Some(objection) = omitted.objection_to_manifests() {
        return Err(format!("{source}: {objection}"));
    }
    let Profile { kind, pools_field: pools, pools_guide: guide, .. } = cluster.profile;
    let rendered = if let Some(kept) = document {
        cluster.render_with_document(object, kept)
    } else if !cluster.spec.pools.is_empty() {
        return Err(format!(
            "{source}: spec.{pools} requires the {kind} to be stored in Kubernetes, where the pilots read \
             it: add --document or --document=config-map"
        ));
    } else {
        cluster.render()
    };
    let mut rendered = rendered.map_err(|error| error.to_string())?;
    if all {
        cluster.add_key_job(&mut rendered);
    }
    let shared = (cluster.spec.pools.len() > 1 && !cluster.spec.features.follows_members()).then(|| {
        format!(
            "this manifest sets StatefulSet {} to its share of the members, {}. If it has more replicas now, \
             applying it terminates the extra pods at once: change `{pools}` and `members` in the {kind} \
             first, and apply this after the decommissions ({guide})",
            cluster.metadata.name,
            cluster.spec.first_replicas()
        )
    });
    Ok(Told { out: objects(&rendered, form)?, remarks: warnings.into_iter().chain(shared).collect() })
}

/// The kinds of the cluster document and of the pilots' objects, for a Kubernetes, and who may use them.
///
/// # Errors
/// Where it cannot be written.
pub fn crd(args: &CrdArgs) -> Result<Told, String> {
    let all = [cluster::all_definitions(), cluster::roles().to_vec()].concat();
    let out = match args.output {
        Form::Yaml => {
            let written = all.iter().map(serde_saphyr::to_string).collect::<Result<Vec<_>, _>>();
            written.map_err(|error| error.to_string())?.join("---\n")
        }
        Form::Json => {
            let list = serde_json::json!({ "apiVersion": "v1", "kind": "List", "items": all });
            format!("{list:#}\n")
        }
    };
    Ok(Told { out, remarks: Vec::new() })
}

fn check_values(values: ChartValues, source: &str) -> Result<Told, String> {
    let CheckedValues { profile, warnings: mut remarks } = values.check().map_err(|error| error.to_string())?;
    remarks.push(format!("{source} has valid Helm values for {}. `helm template` prints the manifests", profile.title));
    Ok(Told { out: String::new(), remarks })
}

pub(super) fn run_render(args: RenderArgs) -> anyhow::Result<Told> {
    match args.file {
        Some(file) => {
            let (text, source) = read(&file)?;
            match ChartValues::read(&text, &source) {
                Some(_) if args.all || args.document.is_some() => Err(anyhow!(
                    "{source} has no `kind`. To check it as Helm values, leave out --all and --document. To get \
                     manifests, put the values under the `spec` of a cluster resource"
                )),
                Some(values) => check_values(values, &source).map_err(Error::msg),
                None => render_objects(&text, &source, args.document, args.output, args.all).map_err(Error::msg),
            }
        }
        None => {
            let profile = args.database.as_deref().and_then(database::named).unwrap_or(database::DEFAULT);
            let schema = cluster::schema::schema_for(profile);
            let text = serde_json::to_string_pretty(&schema)?;
            Ok(Told { out: format!("{text}\n"), remarks: Vec::new() })
        }
    }
}

/// A file with pilots, or without them again.
///
/// # Errors
/// With every reason why it cannot be done safely.
pub fn inject(args: &InjectArgs, text: &str, source: &str) -> Result<Told, String> {
    inject_with(args, Extras::default(), None, text, source)
}

/// `extras` and `component_dir` are the flags that [`InjectArgs`] lacks.
fn inject_with(
    args: &InjectArgs,
    mut extras: Extras,
    component_dir: Option<&Path>,
    text: &str,
    source: &str,
) -> Result<Told, String> {
    // Without a look at it, a variable PILOT_IMAGE that is empty would go into the set.
    let image = args.image.as_deref().unwrap_or_default();
    if !args.remove && !bootstrap::names::is_image(image) {
        return Err(format!("--image is `{image}` but must be an image name, such as registry.example/pilot:0.5.0"));
    }
    let done = if args.remove {
        remove_file(text, source, args.set.as_deref())
    } else {
        extras.profile = args.database.as_deref().and_then(database::named);
        extras.superuser = args.superuser_secret.clone();
        extras.backup = args.backup.backup();
        extras.backup_options = args.backup.options();
        extras.restore_from = args.backup.restore_from();
        extras.restore_time = args.backup.restore_time();
        bootstrap::accessors::set_restore_source(&mut extras, args.backup.restore_source());
        args.backup.follow.add_to(&mut extras);
        extras.platform_ids = args.platform_ids;
        extras.companions = match args.output {
            _ if args.all => Companions::All,
            _ if args.statefulset_only || args.component => Companions::None,
            // A program that passes one object expects one back, and not a List.
            Form::Json => Companions::Required,
            // Another argument for a regular container would restart the databases when the pilots are upgraded.
            Form::Yaml if args.plain_container => Companions::Required,
            Form::Yaml => Companions::Discovery,
        };
        extras.safeguards = Some(Safeguards {
            allows_plain_backups: args.backup.allows_plain_backups(),
            adds_objects: args.all || (args.output == Form::Yaml && extras.companions != Companions::None),
            ..args.safeguards.choices()
        });
        inject_file_with(text, source, &options(args), &extras)
    };
    let done = done.map_err(|faults| faults.to_string())?;
    let mut remarks = done.notes.clone();
    let is_it = |object: &&Map| {
        object.get("kind").and_then(Value::text) == Some("StatefulSet")
            && object.get("metadata").and_then(Value::name) == Some(&done.set)
    };
    let object = || done.objects.iter().find(is_it).ok_or("the StatefulSet is missing from the result");
    // The remark's commands would take the permissions for pools away.
    let has_pools = done.after.contains(bootstrap::owned::adopted::POOL_OF);
    if !args.remove && !args.all && !has_pools {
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
        let all = way_to_all(extras.companions);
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
    if args.component || component_dir.is_some() {
        remarks.push(kustomize::NOTE.to_owned());
    }
    let out = if let Some(directory) = component_dir {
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
    Ok(Told { out, remarks })
}

const POOL: &str = "pool";

/// A flag that [`InjectArgs`] has no place for: it is a released type, which cannot grow.
pub(super) fn pool_flag() -> clap::Arg {
    clap::Arg::new(POOL).long(POOL).value_name("NAME").action(clap::ArgAction::Append).conflicts_with_all(["remove", "component"]).help(
        "Another StatefulSet of the same OpenSearch or Elasticsearch cluster, to adopt as a pool. Repeat it for each. \
         It needs --adopt, --all, and --set with the managers' StatefulSet",
    )
}

/// `matches` are those of `pilot`.
pub(super) fn run_inject(args: &InjectArgs, matches: &clap::ArgMatches) -> Done {
    let flags = matches.subcommand_matches("inject");
    let pools = flags.and_then(|inject| inject.get_many::<String>(POOL));
    let (text, source) = read(&args.file)?;
    let is_secure = args.safeguards.secure == Some(true);
    if is_secure && (args.adopt || !args.all) {
        eprintln!("pilot: --secure needs --all, and cannot be used with --adopt: it is for a new cluster");
        return Ok(USAGE);
    }
    if !is_secure && let Some(error) = missing_settings(args, &text, &source) {
        eprintln!("pilot: {error}");
        return Ok(USAGE);
    }
    let mut extras = Extras::default();
    extras.pools = pools.into_iter().flatten().cloned().collect();
    extras.ring = flags.and_then(ring::read);
    tell(inject_with(args, extras, flags.and_then(kustomize::directory), &text, &source).map_err(Error::msg))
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
    let profile = args.database.as_deref().and_then(database::named);
    // The injection reports what is wrong with the file.
    let is_derived = derives_settings(profile, text, source, &options(args)).ok()?;
    (!is_derived).then_some(error)
}

fn options(args: &InjectArgs) -> Options {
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
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{Cli, Command};
    use clap::Parser;

    fn error(flags: &str, text: &str) -> Option<&'static str> {
        let line = format!("pilot inject -f - --image pilot:1 {flags}");
        let Command::Inject(args) = Cli::parse_from(line.split(' ')).command else {
            panic!("`{line}` injects nothing")
        };
        missing_settings(&args, text, "test")
    }

    #[test]
    fn secrets_need_settings_unless_those_are_derived() {
        let given = include_str!("../../../docs/examples/orders.yaml");
        let derived = include_str!("../../../docs/examples/etcd-statefulset.yaml");
        for flags in ["--tls-secret t", "--credentials-secret c --superuser-secret s"] {
            assert!(error(flags, given).is_some_and(|error| error.contains("--settings-configmap")), "{flags}");
            assert_eq!(error(&format!("{flags} --settings-configmap m"), given), None);
            assert_eq!(error(flags, derived), None);
        }
    }
}
