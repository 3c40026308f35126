//! `pilot render`, `pilot inject`, `pilot rbac`: what brings pilots into people's manifests. Nothing here talks to a
//! cluster: files go in, objects come out, and `kubectl apply` is yours.

mod backup;
mod kustomize;
mod ring;
mod safeguards;
mod standby;

use super::operands::missing;
use super::output::{Done, Reply, WrongUsage};
use anyhow::{Error, anyhow, bail};
use backup::BackupFlags;
use bootstrap::cluster::{self, Cluster, Loaded};
use bootstrap::database::{self, Profile};
use bootstrap::inject::kustomize::checked_component;
use bootstrap::inject::{Companions, Options, Safeguards, derives_settings, inject_file, remove_file};
use bootstrap::manifest::read::MAX_FILE_BYTES;
use bootstrap::manifest::{Map, Value, print};
use bootstrap::pod::Sidecar;
use bootstrap::rbac::{self, Subject};
use bootstrap::values::{ChartValues, CheckedValues};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Parser, ValueEnum};
use policies::world::Kept;
use ring::RingFlags;
use safeguards::SafeguardFlags;
use std::io::Read;
use std::path::PathBuf;

/// The form of objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Form {
    /// YAML documents.
    Yaml,
    /// One JSON document; a List if there are several objects.
    Json,
}

/// `pilot rbac`.
#[derive(Debug, Args)]
pub(super) struct RbacArgs {
    /// The StatefulSet's name.
    set: String,
    /// The StatefulSet's namespace. Default: none, so `kubectl apply` decides.
    #[arg(short, long, global = true, value_name = "NAME")]
    namespace: Option<String>,
    /// Bind the Role to this existing ServiceAccount instead of creating one.
    #[arg(long, value_name = "NAME")]
    service_account: Option<String>,
    /// The database, for the labels and the kind of its cluster resource.
    #[arg(long, value_parser = databases(), default_value = database::DEFAULT.name)]
    database: String,
    /// Add the permissions for a cluster resource (see `pilot render --document`).
    #[arg(long, value_name = "KEPT", num_args = 0..=1, require_equals = true, default_missing_value = "object", value_parser = kept())]
    document: Option<Kept>,
    /// Add the permissions for racks or pools: to list, create and patch any StatefulSet in the namespace.
    #[arg(long, requires = "document")]
    racks: bool,
    /// Print only the cluster-wide permission to read PersistentVolumes and Nodes. With it, a member on a node tainted
    /// out-of-service is replaced without manual approval once you delete its PVC. Requires --namespace.
    #[arg(long)]
    nodes: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml)]
    output: Form,
}

impl RbacArgs {
    /// clap's own `requires` would not see a namespace that precedes the command.
    pub(super) fn check_namespace(&self) -> Result<(), clap::Error> {
        if self.nodes && self.namespace.is_none() { Err(missing("--namespace <NAME>")) } else { Ok(()) }
    }
}

/// `pilot crd`.
#[derive(Debug, Args)]
pub(super) struct CrdArgs {
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml)]
    output: Form,
}

/// `pilot render`.
#[derive(Debug, Args)]
pub(super) struct RenderArgs {
    /// The file with the cluster resource, of any kind that `pilot crd` defines; `-` reads standard input. A file of Helm
    /// values is only checked.
    #[arg(short, long, value_name = "FILE", required_unless_present = "schema")]
    file: Option<String>,
    /// Also print a Job that creates the mesh key in the cluster, so that nothing is left to do by hand.
    #[arg(long, conflicts_with = "schema")]
    all: bool,
    /// Print the JSON schema of such files instead.
    #[arg(long, conflicts_with = "file")]
    schema: bool,
    /// The database whose schema --schema prints. Default: `cassandra`.
    #[arg(long, value_parser = databases(), conflicts_with = "file")]
    database: Option<String>,
    /// Also print the resource itself, so that the pilots follow its member count and write status to it. It is
    /// stored as a custom resource (install `pilot crd` first) or, with `--document=config-map`, as a ConfigMap.
    #[arg(
        long, value_name = "KEPT", num_args = 0..=1, require_equals = true, default_missing_value = "object",
        value_parser = kept(), conflicts_with = "schema"
    )]
    document: Option<Kept>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml)]
    output: Form,
}

/// `pilot inject`.
#[derive(Debug, Parser)]
pub struct InjectArgs {
    /// The manifest with the StatefulSet; `-` reads standard input. Other objects pass through unchanged.
    #[arg(short, long, value_name = "FILE")]
    file: String,
    /// The pilot image.
    #[arg(long, env = "PILOT_IMAGE", value_name = "IMAGE", required_unless_present = "remove")]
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
    /// Write a Kustomize component with every change into this directory, and print no manifest. It needs --all.
    #[arg(long, value_name = "DIR", requires = "all")]
    #[arg(conflicts_with_all = ["component", "diff", "output", "remove", "statefulset_only", "pool"])]
    component_dir: Option<PathBuf>,
    #[command(flatten)]
    ring: RingFlags,
}

fn databases() -> PossibleValuesParser {
    PossibleValuesParser::new(database::ALL.iter().map(|profile| profile.name))
}

/// Where a cluster's document is kept, in the words of [`Kept::word`].
pub(super) fn kept() -> impl TypedValueParser<Value = Kept> {
    PossibleValuesParser::new(Kept::ALL.map(Kept::word)).try_map(|word| {
        Kept::ALL.into_iter().find(|kept| kept.word() == word).ok_or(format!("`{word}` is not a valid value"))
    })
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
pub(super) fn rbac(args: RbacArgs) -> Result<Reply, String> {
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
        let rights = rbac::cluster_objects(profile, &subject, namespace, &labels);
        return Ok(Reply::text(objects(&rights, args.output)?));
    }
    Ok(Reply::text(objects(&rbac::objects(profile, &subject, &labels), args.output)?))
}

/// All objects of a cluster, from the text of its resource. `all` adds the Job that creates the mesh key.
pub(super) fn render(text: &str, source: &str, document: Option<Kept>, form: Form, all: bool) -> Result<Reply, String> {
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
    Ok(Reply { remarks: warnings.into_iter().chain(shared).collect(), ..Reply::text(objects(&rendered, form)?) })
}

/// The kinds of the cluster document and of the pilots' objects, for a Kubernetes, and who may use them.
///
/// # Errors
/// Where it cannot be written.
pub(super) fn crd(args: &CrdArgs) -> Result<Reply, String> {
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
    Ok(Reply::text(out))
}

fn check_values(values: ChartValues, source: &str) -> Result<Reply, String> {
    let CheckedValues { profile, warnings: mut remarks } = values.check().map_err(|error| error.to_string())?;
    remarks.push(format!("{source} has valid Helm values for {}. `helm template` prints the manifests", profile.title));
    Ok(Reply { remarks, ..Reply::default() })
}

pub(super) fn run_render(args: RenderArgs) -> Done {
    match args.file {
        Some(file) => {
            let (text, source) = read(&file)?;
            match ChartValues::read(&text, &source) {
                Some(_) if args.all || args.document.is_some() => Err(anyhow!(
                    "{source} has no `kind`. To check it as Helm values, leave out --all and --document. To get \
                     manifests, put the values under the `spec` of a cluster resource"
                )),
                Some(values) => check_values(values, &source).map_err(Error::msg),
                None => render(&text, &source, args.document, args.output, args.all).map_err(Error::msg),
            }
        }
        None => {
            let profile = args.database.as_deref().and_then(database::named).unwrap_or(database::DEFAULT);
            let schema = cluster::schema::schema(profile);
            let text = serde_json::to_string_pretty(&schema)?;
            Ok(Reply::text(format!("{text}\n")))
        }
    }
}

/// A file with pilots, or without them again.
///
/// # Errors
/// With every reason why it cannot be done safely.
pub fn inject(args: &InjectArgs, text: &str, source: &str) -> Result<Reply, String> {
    // Without a look at it, a variable PILOT_IMAGE that is empty would go into the set.
    let image = args.image.as_deref().unwrap_or_default();
    if !args.remove && !bootstrap::names::is_image(image) {
        return Err(format!("--image is `{image}` but must be an image name, such as registry.example/pilot:0.5.0"));
    }
    let options = options(args);
    let done =
        if args.remove { remove_file(text, source, args.set.as_deref()) } else { inject_file(text, source, &options) };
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

pub(super) fn run_inject(args: &InjectArgs) -> Done {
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
