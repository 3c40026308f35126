//! `pilot render`: the manifests of a cluster, from Helm values or from a cluster resource.

use super::{Form, databases, kept, objects, read};
use crate::cli::output::{Done, Reply, WrongUsage};
use anyhow::{Error, bail};
use bootstrap::cluster::{self, Cluster, Loaded};
use bootstrap::database::{self, Profile};
use bootstrap::manifest::Map;
use bootstrap::values::{ChartValues, CheckedValues};
use clap::Args;
use policies::world::Kept;

/// `pilot render`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  pilot render -f values.yaml                    only check the values
  pilot render -n shop orders -f values.yaml     print the manifests of the cluster orders")]
pub(in crate::cli) struct RenderArgs {
    /// The cluster's name, if the file has Helm values. As in Helm, their `name` takes precedence.
    #[arg(conflicts_with = "schema")]
    cluster: Option<String>,
    /// The cluster's namespace, if the file has Helm values. Without it, they are only checked.
    #[arg(short, long, global = true, value_name = "NAME")]
    namespace: Option<String>,
    /// The file with Helm values or a cluster resource; `-` reads standard input.
    #[arg(short, long, value_name = "FILE", required_unless_present = "schema")]
    file: Option<String>,
    /// Also print a Job that creates the mesh key in the cluster. Helm values always get it.
    #[arg(long, conflicts_with = "schema")]
    all: bool,
    /// Print the JSON schema of a cluster resource instead.
    #[arg(long, conflicts_with = "file")]
    schema: bool,
    /// The database whose schema --schema prints. Default: `cassandra`.
    #[arg(long, value_parser = databases(), conflicts_with = "file")]
    database: Option<String>,
    /// Also print the cluster resource, so that the pilots follow its member count and write status to it. It is
    /// stored as a custom resource (install `pilot crd` first) or, with `--document=config-map`, as a ConfigMap. Racks and
    /// pools imply the first.
    #[arg(
        long, value_name = "KEPT", num_args = 0..=1, require_equals = true, default_missing_value = "object",
        value_parser = kept(), conflicts_with = "schema"
    )]
    document: Option<Kept>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Form::Yaml)]
    output: Form,
}

pub(in crate::cli) fn run(args: &RenderArgs) -> Done {
    let Some(file) = &args.file else {
        let profile = args.database.as_deref().and_then(database::named).unwrap_or(database::DEFAULT);
        let schema = serde_json::to_string_pretty(&cluster::schema::schema(profile))?;
        return Ok(Reply::text(format!("{schema}\n")));
    };
    let (text, source) = read(file)?;
    match ChartValues::read(&text, &source) {
        Some(values) => of_values(args, values, &source),
        None => of_resource(args, &text, &source),
    }
}

fn of_resource(args: &RenderArgs, text: &str, source: &str) -> Done {
    let loaded = load_resource(text, source)?;
    if args.cluster.is_some() || args.namespace.is_some() {
        let error =
            format!("{source} has a cluster resource, whose `metadata` names it: leave out CLUSTER and --namespace");
        bail!(WrongUsage(error));
    }
    let rendered = manifests(&loaded, args.document, args.all)?;
    reply(&loaded, &rendered, loaded.warnings.clone(), args.output)
}

/// Reads a cluster resource for which manifests may be printed.
pub(in crate::cli) fn load_resource(text: &str, source: &str) -> anyhow::Result<Loaded> {
    let loaded = Cluster::load(text, source)?;
    if let Some(objection) = loaded.omitted.objection_to_manifests() {
        bail!("{source}: {objection}");
    }
    Ok(loaded)
}

fn of_values(args: &RenderArgs, values: ChartValues, source: &str) -> Done {
    const HOW: &str = "pass the cluster's namespace and name, as in `pilot render -n shop orders`";
    let name = values.name().or_else(|| args.cluster.clone());
    let (Some(name), Some(namespace)) = (name, &args.namespace) else {
        if args.cluster.is_some() || args.namespace.is_some() || args.all || args.document.is_some() {
            bail!(WrongUsage(format!("{source} has Helm values: to print their manifests, {HOW}")));
        }
        let CheckedValues { profile, warnings: mut remarks, .. } = values.check()?;
        remarks.push(format!("{source} has valid Helm values for {}. To print the manifests, {HOW}", profile.title));
        return Ok(Reply { remarks, ..Reply::default() });
    };
    let values = values.check_release(&name, namespace)?;
    if let Some(objection) = values.objection_to_manifests() {
        bail!("{source}: {objection}");
    }
    let mut rendered = manifests(&values.loaded, args.document.or(values.document()), true)?;
    values.add_chart_objects(&mut rendered);
    let mut remarks = values.warnings.clone();
    if values.waits() {
        remarks.push(format!("only Helm acts on `wait`: after you apply this, run `pilot wait -n {namespace} {name}`"));
    }
    reply(&values.loaded, &rendered, remarks, args.output)
}

/// All objects of a cluster. `all` adds the Job that creates the mesh key.
pub(in crate::cli) fn manifests(loaded: &Loaded, document: Option<Kept>, all: bool) -> anyhow::Result<Vec<Map>> {
    let cluster = &loaded.cluster;
    // The pilots read racks and pools from the stored resource.
    let implied = (!cluster.spec.pools.is_empty()).then_some(Kept::Object);
    let mut rendered = match document.or(implied) {
        Some(kept) => cluster.render_with_document(loaded.document.clone(), kept)?,
        None => cluster.render()?,
    };
    if all {
        cluster.add_key_job(&mut rendered);
    }
    Ok(rendered)
}

fn reply(loaded: &Loaded, rendered: &[Map], mut remarks: Vec<String>, form: Form) -> Done {
    let cluster = &loaded.cluster;
    let Profile { kind, pools_field: pools, pools_guide: guide, .. } = cluster.profile;
    if cluster.spec.pools.len() > 1 && !cluster.spec.features.follows_members() {
        remarks.push(format!(
            "this manifest sets StatefulSet {} to its share of the members, {}. If it has more replicas now, \
             applying it terminates the extra pods at once: change `{pools}` and `members` in the {kind} \
             first, and apply this after the decommissions ({guide})",
            cluster.metadata.name,
            cluster.spec.first_replicas()
        ));
    }
    Ok(Reply { remarks, ..Reply::text(objects(rendered, form).map_err(Error::msg)?) })
}
