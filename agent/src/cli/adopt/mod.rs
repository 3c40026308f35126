//! `pilot adopt` takes over a running Deployment or StatefulSet in place.
//!
//! `plan` and `undo` turn the objects of a namespace into a `journal` of steps, and `decide` turns a step into the next write.
//! They are pure. `inventory`, `preflight` and `execute` do the IO, through `api` and `kubectl`.

mod api;
mod certificate;
mod convert;
mod database;
mod decide;
mod execute;
mod inventory;
mod journal;
mod object;
mod obstacles;
mod placeholder;
mod plan;
mod preflight;
mod refusal;
mod running;
mod services;
mod task;
#[cfg(test)]
mod tests;
mod undo;
mod values;
mod warnings;

use super::cluster::KubeArgs;
use super::output::text::quiet;
use super::output::{Done, Reply};
use crate::access::secrets::new_password;
use anyhow::{Error, bail, ensure};
use api::Api;
use bootstrap::inject::{Options, Safeguards};
use bootstrap::names;
use bootstrap::pod::Sidecar;
use clap::Args;
use clap::builder::PossibleValuesParser;
use convert::Request;
use journal::Journal;
use object::{Key, Objects, POD, SECRET, SET};
use plan::Plan;
use std::fmt::Display;
use std::time::Duration;

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  pilot adopt -n shop orders --image IMAGE > orders.yaml   show the plan, ask, adopt, and print the manifests
  pilot adopt -n shop orders > orders.yaml                 resume after an interruption
  pilot adopt -n shop orders --undo                        restore the original workload, with the current data
  pilot adopt -n shop orders --values > values.yaml        print the Helm values of the adopted server

It needs kubectl. The plan and the progress go to standard error.")]
pub(super) struct AdoptArgs {
    /// The Deployment or StatefulSet. The cluster gets its name.
    #[arg(value_parser = object_name)]
    name: String,
    #[command(flatten)]
    kube: KubeArgs,
    /// The pilot image. Required, except to resume, undo or print values.
    #[arg(long, env = "PILOT_IMAGE", value_name = "IMAGE")]
    image: Option<String>,
    /// Restore the original workload, after a complete or an interrupted adoption.
    #[arg(long)]
    undo: bool,
    /// Print the Helm values with which the chart takes over the adopted server. Changes nothing. With passwords, it needs
    /// --superuser-secret.
    #[arg(long, conflicts_with_all = ["undo", "file", "credentials_secret", "tls_secret"])]
    values: bool,
    /// Run the checks, and print the plan and the manifests. Changes nothing.
    #[arg(long)]
    dry_run: bool,
    /// Only print the plan for the objects in this file, without Kubernetes; `-` reads standard input.
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["undo", "yes"])]
    file: Option<String>,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// How long to wait for a step that makes no progress.
    #[arg(long, default_value = "10m", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// The database container, if it cannot be detected.
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// The volume or volumeClaimTemplate that holds the data, if the database mounts several PVCs.
    #[arg(long, value_name = "NAME")]
    claim_template: Option<String>,
    /// Treat the image as having the layout of this database's official image, whatever its name.
    #[arg(long, value_parser = PossibleValuesParser::new(bootstrap::database::ALL.iter().map(|profile| profile.name)))]
    database: Option<String>,
    /// The Secret with the pilots' `username` and `password`. Default: a generated one, if they can create that account.
    #[arg(long, value_name = "NAME", value_parser = object_name)]
    credentials_secret: Option<String>,
    /// The Secret with the `username` and `password` of a superuser, as for `pilot inject`.
    #[arg(long, value_name = "NAME", value_parser = object_name)]
    superuser_secret: Option<String>,
    /// The Secret with the database's TLS certificate, as for `pilot inject`.
    #[arg(long, value_name = "NAME", value_parser = object_name)]
    tls_secret: Option<String>,
    /// Add no `runAsUser`, `runAsGroup` or `fsGroup`, because the platform assigns them, as OpenShift does.
    #[arg(long)]
    platform_ids: bool,
    /// Run the pilot as a regular container, for Kubernetes versions without native sidecars.
    #[arg(long)]
    plain_container: bool,
    /// The pull policy of the pilot image.
    #[arg(long, value_parser = ["Always", "IfNotPresent", "Never"])]
    image_pull_policy: Option<String>,
}

fn object_name(text: &str) -> Result<String, &'static str> {
    if !names::is_subdomain(text) {
        return Err("write only the object's name, with lower-case letters, digits, dashes and dots");
    }
    Ok(text.to_owned())
}

impl AdoptArgs {
    fn request(&self) -> anyhow::Result<Request> {
        let image = self.image.clone().unwrap_or_default();
        ensure!(names::is_image(&image), "--image must name the pilot image, such as registry.example/pilot:0.5.0");
        let options = Options {
            image,
            pull_policy: self.image_pull_policy.clone(),
            container: self.container.clone(),
            claim_template: self.claim_template.clone(),
            known_layout: self.database.is_some(),
            adopt: true,
            sidecar: if self.plain_container { Sidecar::Plain } else { Sidecar::Native },
            credentials: self.credentials_secret.clone(),
            tls: self.tls_secret.clone(),
            profile: self.database.as_deref().and_then(bootstrap::database::named),
            superuser: self.superuser_secret.clone(),
            platform_ids: self.platform_ids,
            safeguards: Some(Safeguards { adds_objects: true, ..Safeguards::default() }),
            ..Options::default()
        };
        Ok(Request { options, password: new_password(), member_key: hex::encode(rand::random::<[u8; 32]>()) })
    }

    fn plan(&self, seen: &Objects) -> anyhow::Result<Plan> {
        let workload = plan::workload(&self.name, seen)?;
        plan::plan(workload, seen, &self.request()?)
            .map_err(|refusal| refused(&self.name, &[refusal.to_string(), warnings::before_editing(workload)]))
    }
}

pub(super) async fn run(args: AdoptArgs) -> Done {
    let name = &args.name;
    let namespace = args.kube.namespace.as_deref();
    ensure!(namespace.is_none_or(names::is_label), "--namespace must have only lower-case letters, digits and dashes");
    if let Some(file) = &args.file {
        let plan = args.plan(&inventory::of_file(file, name, namespace.unwrap_or("default"))?)?;
        show_notes(&plan.converted.notes);
        show_steps(&plan.journal);
        eprintln!("A file shows neither the data nor your permissions: run this without --file to have them checked.");
        return Ok(Reply::default());
    }
    let (client, namespace) = args.kube.client().await?;
    let api = Api { client, namespace };
    if args.values {
        return values::run(&api, &args).await;
    }

    let key = Key::new(SECRET, &journal::name_for(name));
    let mut stored = Objects::default();
    api.read(std::slice::from_ref(&key), &mut stored).await?;
    let mut journal = match (stored.find(&key).map(Journal::read).transpose()?, args.undo) {
        (None, false) => begin(&api, &args).await?,
        (None, true) => bail!("namespace {} has no {key}, so there is no adoption to undo", api.namespace),
        (Some(journal), false) if journal.is_undo => {
            bail!("the adoption of {name} is being undone: finish that with --undo")
        }
        (Some(journal), true) if !journal.is_undo => begin_undo(&api, &journal).await?,
        (Some(journal), _) => resume(&api, journal).await?,
    };
    if !journal.remaining().is_empty() {
        show_steps(&journal);
        if !args.dry_run && !args.yes {
            confirm(name).await?;
        }
    }
    if !args.dry_run {
        execute::store(&api, &journal, &stored).await?;
        if let Err(error) = execute::run(&api, &mut journal, args.timeout).await {
            let back = if args.undo { "" } else { ", or add --undo to go back" };
            bail!("{error}\nThe steps so far are recorded. Run the command again to continue{back}.");
        }
        show_result(&journal);
    }
    Ok(Reply::text(bootstrap::manifest::print::yaml(&convert::trees(&journal.manifests)?)?))
}

fn refused(name: &str, reasons: &[impl Display]) -> Error {
    let reasons = Vec::from_iter(reasons.iter().map(ToString::to_string)).join("\n  ");
    let lines = Vec::from_iter(reasons.lines().map(quiet)).join("\n");
    Error::msg(format!("{name} cannot be adopted as it is, and nothing was changed:\n  {lines}"))
}

fn lacks(permissions: &[String]) -> String {
    format!("you lack the RBAC permissions to {}: ask an administrator for them", permissions.join(", "))
}

/// Makes the plan, and runs every check.
async fn begin(api: &Api, args: &AdoptArgs) -> anyhow::Result<Journal> {
    let mut seen = inventory::of_namespace(api, &args.name).await?;
    if let Some(secret) = &args.tls_secret {
        inventory::add_certificates(api, &args.name, secret, &mut seen).await?;
    }
    let plan = args.plan(&seen)?;
    let instead = format!("Or leave the server running, and {}", plan.converted.survey.data_transfer);
    let mut missing = preflight::missing_permissions(api, &plan.journal).await?;
    if let Some(subresource) = database::check(&plan.converted.survey).map(database::Check::subresource)
        && !api.is_allowed("create", &Key::new(POD, ""), subresource).await?
    {
        missing.push(format!("create pods/{subresource}"));
    }
    ensure!(missing.is_empty(), refused(&args.name, &[lacks(&missing), instead]));

    api.read(&obstacles::inputs(&plan), &mut seen).await?;
    let obstacles = obstacles::find(&plan, plan::workload(&args.name, &seen)?, &seen);
    ensure!(obstacles.is_empty(), refused(&args.name, &obstacles));

    let mut problems = preflight::rejections(api, &plan.journal).await?;
    let findings = preflight::inspect_server(api, &args.kube, &plan, &seen).await?;
    problems.extend(findings.problems);
    if !problems.is_empty() {
        problems.extend([instead, warnings::before_editing(&plan.journal.original)]);
        return Err(refused(&args.name, &problems));
    }
    show_notes(&[plan.converted.notes, findings.warnings].concat());
    Ok(plan.journal)
}

async fn begin_undo(api: &Api, adoption: &Journal) -> anyhow::Result<Journal> {
    let journal = undo::plan(adoption, &inventory::of_namespace(api, adoption.name()).await?)?;
    let missing = preflight::missing_permissions(api, &journal).await?;
    ensure!(missing.is_empty(), lacks(&missing));
    eprintln!(
        "The data keeps all writes, but later changes to the StatefulSet are lost. Move clients off the Services that are \
         deleted. The PVCs of members that joined later stay.\n"
    );
    Ok(journal)
}

async fn resume(api: &Api, journal: Journal) -> anyhow::Result<Journal> {
    if journal.remaining().is_empty() && !journal.is_undo {
        let seen = inventory::of_namespace(api, journal.name()).await?;
        ensure!(
            seen.get(SET, journal.name()).is_some_and(object::has_pilots),
            "{} records a complete adoption, but its StatefulSet is gone or has no pilots: pass --undo, or delete the \
             Secret if you have removed that cluster",
            journal.key()
        );
        undo::check_not_on_chart(&journal, &seen)?;
        undo::check_not_reapplied(&journal, &seen)?;
        eprintln!("These are the manifests as of the adoption: check `replicas` and the images before you apply them.");
        return Ok(journal);
    }
    let missing = preflight::missing_permissions(api, &journal).await?;
    ensure!(missing.is_empty(), lacks(&missing));
    eprintln!("Resuming the plan in {}, with the flags that it was made with.", journal.key());
    Ok(journal)
}

fn show_notes(notes: &[String]) {
    let (warnings, others): (Vec<_>, Vec<_>) = notes.iter().partition(|note| note.starts_with("warning"));
    eprintln!("Take a backup first, and note:");
    for note in others.into_iter().chain(warnings) {
        eprintln!("  - {}", quiet(note));
    }
    eprintln!();
}

fn show_steps(journal: &Journal) {
    let verb = if journal.is_undo { "restore" } else { "adopt" };
    let namespace = quiet(object::text(&journal.original["metadata"]["namespace"]));
    eprintln!("Plan to {verb} {} in namespace {namespace}:", Key::of(&journal.original));
    for (number, step) in (journal.done + 1..).zip(journal.remaining()) {
        eprintln!("{number:4}. {}", quiet(&step.to_string()));
    }
}

async fn confirm(name: &str) -> anyhow::Result<()> {
    eprint!("Type {name} to continue: ");
    let answer = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await?.transpose()?;
    ensure!(
        answer.unwrap_or_default().trim() == name,
        "not confirmed, so nothing was changed. In a script, pass --yes"
    );
    Ok(())
}

fn show_result(journal: &Journal) {
    let original = Key::of(&journal.original);
    if journal.is_undo {
        eprintln!("{original} runs without pilots. Put its manifests back into your repository.");
        return;
    }
    let moved = journal.single.as_ref().filter(|single| single.reclaim_policy.is_some());
    let claim = moved.map(|single| format!(" and {}", Key::of(&single.original_claim))).unwrap_or_default();
    eprintln!(
        "{} is adopted. In your repository, replace {original}{claim} with the manifests on standard output. Keep {} for as \
         long as you may want --undo. Continue with docs/tasks/adopt.md#after-the-adoption.",
        journal.name(),
        journal.key()
    );
}
