//! `pilot promote` for a standby.
//!
//! A planned move approves the promotion first, and fences the source once the copy is current. From then on the pilots need
//! no help. An abort ends the promotion first, and only then reopens the source.

use super::status::{best, dated};
use super::{CONFIRM_WITHIN, Members, POLL_EVERY, STATE_WITHIN, SiteHandle, live_members};
use crate::cli::cluster::KubeArgs;
use crate::cli::cluster::source::Source;
use crate::cli::cluster::state::PilotState;
use crate::cli::output::text::quiet;
use crate::cli::output::{Done, Output};
use anyhow::{Context, bail};
use clap::Args;
use policies::assess::activity::Activity;
use policies::job::backup::time;
use protocol::backup::{BackupTask, Step, Task};
use protocol::database::DatabasePhase;
use protocol::standby::{Change, CopyReport, PromotionGoal, SiteRole};
use protocol::view::Liveness;
use std::path::PathBuf;
use std::time::{Duration, Instant};

const REMIND_EVERY: Duration = Duration::from_secs(30);
/// The source is fenced only if the copy is at most this far behind, in seconds.
const CURRENT_WITHIN: u64 = 30;

#[derive(Debug, Args)]
#[command(next_help_heading = "For a standby")]
pub(in crate::cli) struct MoveArgs {
    /// Make a planned move, which fences the source in this kubeconfig context and loses nothing.
    #[arg(long, value_name = "NAME")]
    source_context: Option<String>,
    /// The same for a source in this namespace. Default: the standby's.
    #[arg(long, value_name = "NAME")]
    source_namespace: Option<String>,
    /// The same for a source in this kubeconfig file.
    #[arg(long, value_name = "FILE")]
    source_kubeconfig: Option<PathBuf>,
    /// Make a planned move without access to the source: print the command that fences it, and wait.
    #[arg(long)]
    planned: bool,
    /// Leave out the commits after this time, in RFC 3339.
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    #[arg(conflicts_with_all = ["planned", "source_context", "source_namespace", "source_kubeconfig", "abort"])]
    to: Option<u64>,
}

impl MoveArgs {
    fn names_source(&self) -> bool {
        self.source_context.is_some() || self.source_namespace.is_some() || self.source_kubeconfig.is_some()
    }

    pub(in crate::cli) fn is_given(&self) -> bool {
        self.names_source() || self.planned || self.to.is_some()
    }

    /// Connects to the source, if it is named, and proves that the standby follows it.
    async fn source(&self, standby: &SiteHandle, kube: &KubeArgs) -> anyhow::Result<Option<SiteHandle>> {
        if !self.names_source() {
            return Ok(None);
        }
        let home = standby.site.source.as_deref().and_then(|home| home.split_once('/'));
        let (name, id) = home.context("the standby has not found its source: see `pilot follow status`")?;
        let own_context = if self.source_kubeconfig.is_none() { kube.context.clone() } else { None };
        let kube = KubeArgs {
            namespace: Some(self.source_namespace.as_ref().unwrap_or(&standby.cluster.namespace).clone()),
            kubeconfig: self.source_kubeconfig.clone().or_else(|| kube.kubeconfig.clone()),
            context: self.source_context.clone().or(own_context),
        };
        let source = SiteHandle::connect(&kube, Some(name)).await.context("cannot reach the source")?;
        if source.record.cluster.as_str() != id {
            bail!(quiet(&format!(
                "the standby follows the cluster with the ID {id}, and not {}: check --source-context and --source-namespace",
                source.title()
            )));
        }
        Ok(Some(source))
    }
}

pub(in crate::cli) async fn promote(
    mut standby: SiteHandle,
    kube: &KubeArgs,
    args: &MoveArgs,
    yes: bool,
    output: Output,
) -> Done {
    let is_planned = args.planned || args.names_source();
    let is_same = |goal| match goal {
        PromotionGoal::HandOver => is_planned,
        PromotionGoal::AtLeast(_) => !args.is_given(),
        PromotionGoal::Until(time) => args.to == Some(time),
    };
    let resumes = standby.site.promotion.is_some_and(|promotion| is_same(promotion.goal));
    match standby.site.role {
        SiteRole::Primary if resumes => {
            return standby.reply(output, &format!("{} is the primary site already\n", standby.title()));
        }
        SiteRole::Primary | SiteRole::Demoted => {
            bail!("{} is no standby: see `pilot follow status`", standby.title());
        }
        SiteRole::Promoting if !resumes => {
            bail!("another kind of promotion is under way: end it with `pilot promote --abort`");
        }
        SiteRole::Promoting | SiteRole::Standby => {}
    }
    let mut source = args.source(&standby, kube).await?;
    if let Some(source) = &source
        && handed_over(source, &standby).is_some_and(|serial| Some(serial) <= standby.site.completed)
    {
        bail!(
            "{} has handed over to this cluster before, and lacks its later commits: to serve those again, run `pilot follow \
             cancel` and `pilot demote --undo` here",
            source.title()
        );
    }
    if !resumes {
        standby.admit(Activity::Promotion).await?;
        if let Some(source) = &source {
            source.admit(Activity::Demotion).await?;
        }
        let (goal, effect) = plan(&await_usable_copy(&mut standby).await?, is_planned, args.to)?;
        standby.confirm(&format!("{} will become the primary site. {effect}", standby.title()), yes, output).await?;
        standby.request(Change::Promote(goal)).await?;
    }
    eprintln!("if you interrupt this command, run it again, or add --abort to call the promotion off");
    if let Err(why) = wait(&mut standby, source.as_mut(), is_planned, output).await {
        match call_off(&mut standby, source.as_mut()).await {
            Ok(_) if !is_planned => {
                bail!("{why:#}. The promotion is called off: run it again once a member has a copy")
            }
            Ok(state) => bail!("{why:#}. The promotion is called off{state}"),
            Err(error) => bail!("{why:#}. The promotion could not be called off: {error:#}"),
        }
    }
    for note in standby.record.jobs.backup_details.restore.iter().flat_map(|restore| &restore.notes) {
        output.progress(&format!("note: {}\n", quiet(note)))?;
    }
    if let Some(source) = &source
        && let Err(problem) = source.require_intact().await
    {
        bail!("{} is the primary site, but the source reports: {problem:#}", standby.title());
    }
    let source =
        if is_planned { "The source is fenced" } else { "If the source runs or returns, fence it with `pilot demote`" };
    standby
        .reply(output, &format!("{} is the primary site: point your applications to it. {source}\n", standby.title()))
}

/// The members' reports, once the coordinator can choose a copy among them. A member reports its first copy before that.
async fn await_usable_copy(standby: &mut SiteHandle) -> anyhow::Result<Members> {
    let started = Instant::now();
    let mut is_announced = false;
    loop {
        let state = standby.state().await?;
        let members = live_members(&state);
        // The plan or the coordinator explains these cases.
        let is_hopeless = best(&members).is_none_or(|copy| copy.outdated) || started.elapsed() > CONFIRM_WITHIN;
        if is_hopeless || has_usable_copy(standby, &state, &members) {
            return Ok(members);
        }
        if !is_announced {
            eprintln!("waiting until the coordinator sees a serving member with a copy");
            is_announced = true;
        }
        tokio::time::sleep(POLL_EVERY).await;
        standby.refresh().await?;
    }
}

/// Whether this is the coordinator's state, and a member in it has joined, serves and has a copy of the recorded source.
fn has_usable_copy(standby: &SiteHandle, state: &PilotState, members: &Members) -> bool {
    let document = &state.document;
    if document.coordinator.as_ref().is_none_or(|coordinator| coordinator.pilot != document.me.name) {
        return false;
    }
    document.members.iter().any(|member| {
        let copy = members.get(&member.name).and_then(|report| report.copy.as_ref());
        let has_copy = copy.is_some_and(|copy| copy.applied.is_some() && copy.source == standby.site.source);
        let serves = member.database.as_ref().is_some_and(|database| database.phase == DatabasePhase::Serving);
        has_copy && serves && standby.record.members.contains_key(&member.name)
    })
}

/// The goal, and what the user must know before approving it.
fn plan(members: &Members, is_planned: bool, to: Option<u64>) -> anyhow::Result<(PromotionGoal, String)> {
    if let Some(outdated) = members.values().filter_map(|report| report.copy.as_ref()).find(|copy| copy.outdated) {
        return plan_outdated(outdated, to);
    }
    let copy = best(members).context("no member has a copy yet: see `pilot follow status`")?;
    let applied = copy.applied.unwrap_or_default();
    let archived = copy.archived.unwrap_or_default().max(applied);
    let problem = copy.problem.as_deref().map(quiet);
    if is_planned {
        if let Some(problem) = obstacle(copy) {
            bail!("a planned move needs a current copy, but {problem}");
        }
        if let Some(since) = copy.source_fenced {
            return Ok((PromotionGoal::HandOver, fence_warning(since)));
        }
        return Ok((
            PromotionGoal::HandOver,
            "The source will stop taking writes, and stay fenced. Every logged commit arrives. As in a failover, \
             unlogged data does not: `pilot doctor` at the source names it."
                .to_owned(),
        ));
    }
    if let Some(to) = to {
        if to > archived {
            bail!("the source's archive ends at {}: choose that time or an earlier one", time::format(archived));
        }
        let slow = if to < applied { " The copy is past that time, so a backup is staged first." } else { "" };
        let source = copy.source_fenced.map_or_else(|| "The source is not fenced.".to_owned(), fence_warning);
        return Ok((
            PromotionGoal::Until(to),
            format!("All commits after {} are left out.{slow} {source}", time::format(to)),
        ));
    }
    let (last, remark) = match problem {
        Some(problem) => (applied, format!(" The copy does not advance: {problem}.")),
        None if copy.delay_seconds > 0 => {
            (archived, " This includes the commits that the delay has held back: --to leaves them out.".to_owned())
        }
        None if copy.silent || archived - applied > CURRENT_WITHIN * 1000 => (archived, String::new()),
        None => (applied, " If it still runs, make a planned move with --source-context instead.".to_owned()),
    };
    if let Some(since) = copy.source_fenced {
        let last = last.min(since);
        let effect = format!("Its last commit is of {}.{remark} {}", dated(last), fence_warning(since));
        return Ok((PromotionGoal::AtLeast(last), effect));
    }
    let effect = format!(
        "Its last commit is of {}. Later commits may be lost, and the source is not fenced.{remark}",
        dated(last)
    );
    Ok((PromotionGoal::AtLeast(last), effect))
}

/// A copy that lacks another site's writes is promoted only to a time that the user names.
fn plan_outdated(copy: &CopyReport, to: Option<u64>) -> anyhow::Result<(PromotionGoal, String)> {
    let problem = quiet(copy.problem.as_deref().unwrap_or_default());
    let last = copy.archived.max(copy.applied).unwrap_or_default();
    let Some(to) = to.filter(|to| *to <= last) else {
        let last = time::format(last);
        bail!(
            "the copy is outdated: {problem}. To give up the other cluster's writes instead, promote with --to {last}"
        );
    };
    Ok((PromotionGoal::Until(to), format!("All commits after {} are left out. Note that {problem}.", time::format(to))))
}

fn fence_warning(since: u64) -> String {
    format!(
        "The source has been fenced since {}. If another site was promoted, its writes are missing here.",
        dated(since)
    )
}

fn task(standby: &SiteHandle) -> Option<&Task> {
    standby.record.jobs.backups.as_ref()?.task.as_ref().filter(|task| matches!(task.work, BackupTask::Promote { .. }))
}

fn obstacle(copy: &CopyReport) -> Option<String> {
    copy.problem.as_deref().map(quiet).or_else(|| copy.silent.then(|| "the source archives nothing".to_owned()))
}

/// The copy that the promotion is waiting for.
async fn promoted_copy(standby: &SiteHandle) -> Option<CopyReport> {
    let task = task(standby).filter(|task| task.step == Step::Download)?;
    standby.members().await.ok()?.remove(task.members.keys().next()?)?.copy
}

/// Whether the promotion only lacks the source's last commits.
///
/// After a restore or a gap at the source, a recent copy still has to wait for a backup and download it. Without access to the
/// source, only a commit from after the `approval` rules that out.
async fn is_current(standby: &SiteHandle, source: Option<&SiteHandle>, approval: Instant) -> bool {
    let fit = promoted_copy(standby).await.filter(|copy| obstacle(copy).is_none() && copy.staging.is_none());
    let Some(CopyReport { applied: Some(applied), history, .. }) = fit else { return false };
    let age = super::status::age(applied);
    if age > CURRENT_WITHIN {
        return false;
    }
    match source.zip(history) {
        Some((source, history)) => archives(source, &history).await,
        None => age < approval.elapsed().as_secs(),
    }
}

/// Whether the source's primary adds its commits to this history.
async fn archives(source: &SiteHandle, history: &str) -> bool {
    let Ok(pilot) = Source::best(&source.cluster, STATE_WITHIN).await else { return false };
    let Ok(state) = pilot.get::<PilotState>("/state").await else { return false };
    let live = state.document.members.iter().filter(|member| member.liveness == Liveness::Live);
    let mut archives = live.filter_map(|member| state.admin.get(&member.name)?.archive.as_ref());
    archives.any(|archive| archive.history == history && !archive.needs_backup)
}

/// Shows each step until the standby is open, and fences the source on the way.
async fn wait(
    standby: &mut SiteHandle,
    mut source: Option<&mut SiteHandle>,
    is_planned: bool,
    output: Output,
) -> anyhow::Result<()> {
    let token = standby.site.token(standby.record.cluster.as_str());
    let mut must_fence = is_planned && source.as_ref().is_none_or(|source| source.site.successor != token);
    let approval = Instant::now();
    let mut shown = (String::new(), Instant::now());
    while standby.site.role == SiteRole::Promoting || task(standby).is_some() {
        let mut line = activity(task(standby), must_fence);
        if must_fence && is_current(standby, source.as_deref(), approval).await {
            must_fence = false;
            fence(standby, source.as_deref_mut(), token.clone(), output).await?;
        }
        if let Some(source) = &source
            && !must_fence
            && task(standby).is_none_or(|task| task.step <= Step::Download)
            && let Some(problem) = source.fence_problem(&source.members().await.unwrap_or_default())
        {
            bail!("the source cannot hand over: {problem}");
        }
        if source.is_some()
            && !must_fence
            && let Some(why) = promoted_copy(standby).await.as_ref().and_then(obstacle)
        {
            bail!("the source's last commits do not arrive, because {why}");
        }
        if let Some(blocked) = standby.record.condition("StandbyBlocked") {
            line = format!("{line} ({})", blocked.message);
        }
        tokio::time::sleep(2 * POLL_EVERY).await;
        if let Err(error) = standby.refresh().await {
            line = format!("{error:#}");
        }
        if line != shown.0 || shown.1.elapsed() > REMIND_EVERY {
            eprintln!("{}", quiet(&line));
            shown = (line, Instant::now());
        }
    }
    if standby.site.is_fenced() {
        bail!(quiet(standby.record.jobs.site_setback.as_deref().unwrap_or("another command has aborted it")));
    }
    if let Some(failed) = standby.record.condition(policies::job::backup::RESTORE_INCOMPLETE) {
        bail!(quiet(&failed.message));
    }
    Ok(())
}

fn activity(task: Option<&Task>, must_fence: bool) -> String {
    match task {
        Some(task) if task.step == Step::Download && must_fence => {
            format!("waiting until the copy has the source's present data, and is at most {CURRENT_WITHIN}s behind")
        }
        Some(task) if task.step == Step::Download => "applying the last commits, and checking the copy".to_owned(),
        Some(task) if !task.progress.is_empty() => task.progress.clone(),
        Some(task) if task.step != Step::Queued => "starting the cluster on the copy".to_owned(),
        Some(_) | None => "choosing a member's copy".to_owned(),
    }
}

async fn fence(
    standby: &SiteHandle,
    source: Option<&mut SiteHandle>,
    token: Option<String>,
    output: Output,
) -> anyhow::Result<()> {
    let Some(source) = source else {
        let name = standby.site.source.as_deref().and_then(|home| home.split('/').next()).unwrap_or_default();
        return output.progress(&format!(
            "the copy is current. At the source, run: pilot demote {} --successor {}\n",
            quiet(name),
            token.unwrap_or_default()
        ));
    };
    eprintln!("fencing {}", source.title());
    source.refresh().await?;
    source.request(Change::Demote(token)).await
}

/// The serial of the standby's promotion for which the source is fenced.
fn handed_over(source: &SiteHandle, standby: &SiteHandle) -> Option<u64> {
    source.site.successor.as_ref()?.strip_prefix(standby.record.cluster.as_str())?.strip_prefix('.')?.parse().ok()
}

/// Returns the end of a sentence about the source.
async fn call_off(standby: &mut SiteHandle, source: Option<&mut SiteHandle>) -> anyhow::Result<&'static str> {
    let was_planned = standby.site.promoting().is_none_or(|promotion| promotion.goal == PromotionGoal::HandOver);
    standby.refresh().await?;
    if standby.site.role != SiteRole::Standby {
        standby.request(Change::Abort).await?;
    }
    let Some(source) = source else {
        return Ok(if was_planned { ". If the source was fenced for it, run `pilot demote --undo` there" } else { "" });
    };
    source.refresh().await?;
    if handed_over(source, standby) > standby.site.completed {
        source.request(Change::Reopen).await?;
        source.await_fence().await?;
    }
    Ok(if source.site.is_fenced() { ", and the source stays fenced" } else { ", and the source takes writes" })
}

pub(in crate::cli) async fn abort(mut standby: SiteHandle, kube: &KubeArgs, args: &MoveArgs, output: Output) -> Done {
    let mut source = args.source(&standby, kube).await?;
    let state = call_off(&mut standby, source.as_mut()).await?;
    standby.reply(output, &format!("no promotion is under way{state}\n"))
}
