//! The commands for a standby cluster and its source.

mod promote;
mod status;

pub(in crate::cli) use promote::{MoveArgs, abort, promote};
pub(in crate::cli) use status::show;

use crate::access::import::ImportStore;
use crate::cli::cluster::source::Source;
use crate::cli::cluster::state::PilotState;
use crate::cli::cluster::{Cluster, KubeArgs, admission, agent, flag, request};
use crate::cli::output::report::Report;
use crate::cli::output::text::quiet;
use crate::cli::output::{Done, Output, question};
use crate::http::summary::site::hears_primary;
use anyhow::{Context, Error, anyhow, bail};
use clap::Args;
use policies::assess::activity::Activity;
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::standby::{ANNOTATION, Change, Request, Site, SiteRole, StandbyReport};
use protocol::view::Liveness;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use steps::import::Import;

const POLL_EVERY: Duration = Duration::from_millis(250);
const STATE_WITHIN: Duration = Duration::from_secs(5);
const BREACH_SHOWS_WITHIN: Duration = Duration::from_secs(3);
const CONFIRM_WITHIN: Duration = Duration::from_secs(60);

type Members = BTreeMap<PilotName, StandbyReport>;

#[derive(Debug, Args)]
pub(in crate::cli) struct DemoteArgs {
    /// The cluster's name. Optional if the namespace has only one.
    cluster: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Hand over to the standby whose `pilot promote --planned` has printed this token.
    #[arg(long, value_name = "TOKEN")]
    successor: Option<String>,
    /// Lift the fence, so that the cluster takes writes on its own data again.
    #[arg(long, conflicts_with = "successor")]
    undo: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

/// A cluster, with its state as it was last read.
pub(in crate::cli) struct SiteHandle {
    cluster: Cluster,
    record: ClusterState,
    site: Site,
}

impl SiteHandle {
    pub(in crate::cli) async fn connect(kube: &KubeArgs, name: Option<&str>) -> anyhow::Result<Self> {
        Self::read(Cluster::connect(kube, name).await?).await
    }

    async fn read(cluster: Cluster) -> anyhow::Result<Self> {
        let record = cluster.record().await?;
        let record = record.with_context(|| format!("{} is not initialized yet: see `pilot status`", cluster.name))?;
        Ok(Self { site: record.jobs.site.clone(), cluster, record })
    }

    /// `None` if the commands for an import apply instead.
    pub(in crate::cli) async fn unless_importing(kube: &KubeArgs, name: Option<&str>) -> anyhow::Result<Option<Self>> {
        let cluster = Cluster::connect(kube, name).await?;
        if follows_archive(&cluster) {
            return Self::read(cluster).await.map(Some);
        }
        let import = stored_import(&cluster).await?;
        if import.as_ref().is_some_and(|import| !import.is_at_rest()) {
            return Ok(None);
        }
        if import.is_none() {
            // An unreadable state may be that of a demoted site.
            cluster.record().await?;
        }
        let found = Self::read(cluster).await.ok();
        let was_site = |found: &Self| found.site.serial > 0 || found.record.condition("StandbyBlocked").is_some();
        Ok(found.filter(|found| found.site.is_fenced() || was_site(found) && import.is_none()))
    }

    /// Whether `pilot follow cancel` means an import, because this site follows no archive.
    pub(in crate::cli) async fn cancels_import(&self) -> anyhow::Result<bool> {
        if self.site.follows() {
            return Ok(false);
        }
        let Some(import) = stored_import(&self.cluster).await? else { return Ok(false) };
        if import.is_at_rest() {
            return Ok(import.only_checks() && import.cluster == self.record.cluster.as_str());
        }
        if follows_archive(&self.cluster) {
            bail!(
                "{} has an unfinished import, but no `follow.server`: put that back in the place of `follow.archive`, and run \
                 this command again",
                self.title()
            );
        }
        Ok(true)
    }

    async fn admit(&self, wanted: Activity) -> anyhow::Result<()> {
        admission::require(&self.cluster, wanted).await.map_err(|error| anyhow!("{}: {error}", self.title()))
    }

    async fn refresh(&mut self) -> anyhow::Result<()> {
        *self = Self::read(self.cluster.clone()).await?;
        Ok(())
    }

    /// Both sites may have one name.
    fn title(&self) -> String {
        format!("{} (namespace {}, ID {:.8})", self.cluster.name, self.cluster.namespace, self.record.cluster.as_str())
    }

    async fn state(&self) -> anyhow::Result<PilotState> {
        Source::best(&self.cluster, STATE_WITHIN).await?.get("/state").await
    }

    async fn members(&self) -> anyhow::Result<Members> {
        Ok(live_members(&self.state().await?))
    }

    /// A member without a pilot whose server may be the primary. That server goes on as before, whatever the site's role is.
    fn possible_primary(&self, state: &PilotState, members: &Members) -> Option<&PilotName> {
        if hears_primary(&state.document, &state.admin_view()) {
            return None;
        }
        self.record.members.keys().find(|name| !members.contains_key(*name))
    }

    async fn confirm(&self, effect: &str, yes: bool, output: Output) -> anyhow::Result<()> {
        output.progress(&format!("{}\n", quiet(effect)))?;
        if yes { Ok(()) } else { question::type_name(&self.cluster.name, output).await }
    }

    fn reply(&self, output: Output, text: &str) -> Done {
        Report::of(&self.cluster).reply(output, text)
    }

    async fn annotate(&self, value: Option<String>) -> anyhow::Result<()> {
        let patch = json!({ "metadata": { "annotations": { ANNOTATION: value } } });
        request::merge(&self.cluster.client, &self.cluster.set_path(), &patch).await
    }

    /// Returns once the coordinator has made the change.
    async fn request(&mut self, change: Change) -> anyhow::Result<()> {
        if self.record.jobs.backups.is_none() || !self.cluster.profile().archives_log() {
            bail!("{} has no log archive, so it cannot be one of several sites", self.title());
        }
        let before = self.site.clone();
        let started = Instant::now();
        let mut written: Option<Instant> = None;
        while started.elapsed() < CONFIRM_WITHIN {
            let serial = self.site.serial;
            // A GitOps tool may remove the annotation.
            if written.is_none_or(|at| at.elapsed() > STATE_WITHIN) {
                let request = Request { cluster: self.record.cluster.to_string(), serial, change: change.clone() };
                self.annotate(Some(json!(request).to_string())).await?;
                written = Some(Instant::now());
            }
            tokio::time::sleep(POLL_EVERY).await;
            self.refresh().await?;
            if self.site.serial == serial {
                continue;
            }
            if is_made(&change, &self.site) {
                return Ok(());
            }
            if let Some(refusal) = &self.record.jobs.site_setback {
                bail!("{}: {}", self.title(), quiet(refusal));
            }
            if self.site.role != before.role || self.site.source != before.source {
                bail!("{} has changed meanwhile: see `pilot follow status`, and try again", self.title());
            }
            written = None;
        }
        self.annotate(None).await?;
        bail!(
            "no coordinator of {} has answered, so the request is withdrawn: check `pilot status`, and that the pilots are not \
             older than this command",
            self.title()
        )
    }

    /// A member's lasting problem with the present fence.
    fn fence_problem(&self, members: &Members) -> Option<String> {
        let current = members.iter().filter(|(_, report)| report.site.serial == self.site.serial);
        let problems = current.filter_map(|(name, report)| Some((name, report.fence_problem.as_ref()?)));
        problems
            .max_by_key(|(_, problem)| problem.permanent)
            .map(|(name, problem)| quiet(&format!("{name}: {problem}")))
    }

    async fn require_intact(&self) -> anyhow::Result<()> {
        let members = self.members().await.unwrap_or_default();
        if let Some(problem) = self.fence_problem(&members) {
            bail!(problem);
        }
        Ok(())
    }

    /// Waits until the primary and all other live members have set or lifted the fence.
    async fn await_fence(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        let is_done =
            |report: &StandbyReport| report.site.serial >= self.site.serial && report.fenced == self.site.is_fenced();
        while started.elapsed() < 5 * CONFIRM_WITHIN {
            let state = self.state().await?;
            let members = live_members(&state);
            if !members.is_empty() && members.values().all(is_done) {
                let Some(name) = self.possible_primary(&state, &members) else { return Ok(()) };
                if started.elapsed() >= CONFIRM_WITHIN {
                    bail!(
                        "the change is recorded, but the pilot of {name} is down, and its server may be the primary and go on \
                         as before: repair that pilot or delete its pod, and run this command again"
                    );
                }
            }
            if let Some(problem) = self.fence_problem(&members) {
                bail!("{problem}. The pilots keep trying. `pilot demote --undo` stops that");
            }
            tokio::time::sleep(2 * POLL_EVERY).await;
        }
        bail!("the change is recorded, but not all members have made it: see `pilot follow status`")
    }
}

fn live_members(state: &PilotState) -> Members {
    let live = state.document.members.iter().filter(|member| member.liveness == Liveness::Live);
    live.filter_map(|member| Some((member.name.clone(), *state.admin.get(&member.name)?.standby.clone()?))).collect()
}

fn follows_archive(cluster: &Cluster) -> bool {
    let mut agents = cluster.sets.iter().filter_map(|set| agent(&set["spec"]["template"]));
    agents.any(|agent| flag(agent, "--follow-cluster", "PILOT_FOLLOW_CLUSTER").is_some())
}

async fn stored_import(cluster: &Cluster) -> anyhow::Result<Option<Import>> {
    ImportStore::new(&cluster.client, &cluster.namespace, &cluster.name).read().await.map_err(Error::msg)
}

fn is_made(change: &Change, site: &Site) -> bool {
    match change {
        Change::Follow | Change::Abort => site.role == SiteRole::Standby,
        Change::Cancel | Change::Demote(None) => site.role == SiteRole::Demoted,
        Change::Demote(successor) => site.successor == *successor,
        Change::Promote(goal) => site.promotion.is_some_and(|promotion| promotion.goal == *goal),
        Change::Reopen => site.role == SiteRole::Primary,
    }
}

pub(in crate::cli) async fn start(mut handle: SiteHandle, yes: bool, output: Output) -> Done {
    if !handle.site.follows() {
        handle.admit(Activity::Standby).await?;
        let now = if handle.site.is_fenced() { "stays fenced" } else { "TAKES WRITES NOW, and will stop" };
        let effect = format!(
            "{} {now}. A promotion will replace its data with the source's, and move the present data aside.",
            handle.title()
        );
        handle.confirm(&effect, yes, output).await?;
        handle.request(Change::Follow).await?;
    }
    handle.reply(output, &format!("{} is a standby: see `pilot follow status`\n", handle.title()))
}

pub(in crate::cli) async fn cancel(mut handle: SiteHandle, yes: bool, output: Output) -> Done {
    if handle.site.role == SiteRole::Standby {
        handle.confirm(&format!("{} will delete its copies of the source.", handle.title()), yes, output).await?;
    }
    if handle.site.role != SiteRole::Demoted {
        handle.request(Change::Cancel).await?;
    }
    handle.reply(output,
        "the cluster does not follow, and stays fenced. `pilot demote --undo` opens the data that it had before it followed\n",
    )
}

pub(in crate::cli) async fn demote(args: DemoteArgs) -> Done {
    let mut handle = SiteHandle::connect(&args.kube, args.cluster.as_deref()).await?;
    let output = args.output;
    let title = handle.title();
    if args.undo
        && let Some(token) = &handle.site.successor
    {
        output.progress(&format!(
            "It has handed over to the cluster with the ID {:.8}: check that cluster's role first.\n",
            quiet(token)
        ))?;
    }
    let (change, effect, result) = if args.undo {
        let effect =
            "take writes on its own data again. If another site is promoted, or about to be, the two will diverge";
        (Change::Reopen, effect, "takes writes")
    } else {
        (Change::Demote(args.successor), "stop taking writes, until you undo that", "is fenced")
    };
    let is_new = !is_made(&change, &handle.site);
    if is_new && !args.undo {
        handle.admit(Activity::Demotion).await?;
    }
    if is_new {
        handle.confirm(&format!("{title} will {effect}."), args.yes, output).await?;
    }
    // A new serial clears the report of writes past the fence.
    if is_new || handle.record.condition("FenceFailed").is_some() {
        handle.request(change).await?;
    }
    handle.await_fence().await?;
    if !args.undo {
        tokio::time::sleep(BREACH_SHOWS_WITHIN).await;
        handle.require_intact().await?;
    }
    handle.reply(output, &format!("{title} {result}\n"))
}
