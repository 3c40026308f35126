//! `pilot render`, `pilot inject`, `pilot rbac`: what brings pilots into people's manifests. Nothing here talks to a
//! cluster: files go in, objects come out, and `kubectl apply` is yours.

mod backup;
mod inject;
mod kustomize;
pub(super) mod render;
mod ring;
mod safeguards;
mod standby;

pub(super) use inject::run_inject;
pub use inject::{InjectArgs, inject};

use super::operands::missing;
use super::output::Reply;
use anyhow::{anyhow, bail};
use bootstrap::cluster;
use bootstrap::database;
use bootstrap::manifest::read::MAX_FILE_BYTES;
use bootstrap::manifest::{Map, print};
use bootstrap::rbac::{self, Subject};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use policies::world::Kept;
use std::io::Read;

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

