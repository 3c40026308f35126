//! `pilot follow` and `pilot promote`.

pub(super) mod standby;

use super::cluster::{Cluster, KubeArgs, admission};
use super::output::report::Report;
use super::output::text::{bytes, duration, quiet};
use super::output::{Done, Output, question};
use crate::access::import::ImportStore;
use anyhow::{Context, Error, anyhow, bail};
use clap::{Args, Subcommand};
use policies::assess::activity::Activity;
use protocol::id::PilotName;
use standby::{MoveArgs, SiteHandle};
use std::time::{Duration, Instant};
use steps::import::{Approval, Import, Step, WrongStep};

const POLL_EVERY: Duration = Duration::from_millis(200);
/// A step that shows no change is repeated on the terminal this often.
const REMIND_EVERY: Duration = Duration::from_secs(30);
const LEFT_OUT: &str = "These have failed after the decision to open:";

#[derive(Debug, Args)]
pub(super) struct Target {
    /// The cluster's name. Optional if the namespace has only one.
    cluster: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
}

impl Target {
    async fn site(&self) -> anyhow::Result<Option<SiteHandle>> {
        SiteHandle::unless_importing(&self.kube, self.cluster.as_deref()).await
    }
}

#[derive(Debug, Args)]
pub(super) struct Confirmed {
    #[command(flatten)]
    target: Target,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Debug, Subcommand)]
pub(super) enum FollowCommand {
    /// Show the check's findings, the progress and the lag.
    Status {
        #[command(flatten)]
        target: Target,
        /// Output format.
        #[arg(short, long, value_enum, default_value = "text")]
        output: Output,
    },
    /// Fence a cluster that has data, and make it a standby of its `follow.archive`.
    Start(Confirmed),
    /// Drop the copy. An import also lets its source take writes again, and removes what it has put there.
    Cancel(Confirmed),
    /// Start a cancelled import again.
    Retry {
        #[command(flatten)]
        target: Target,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
}

#[derive(Debug, Args)]
pub(super) struct PromoteArgs {
    #[command(flatten)]
    target: Target,
    /// Compare all rows again while writes are stopped. This also finds late changes that bypassed the replication.
    #[arg(long)]
    compare_fenced: bool,
    /// Do not fence the source, because you have stopped all that writes to it. Implies --compare-fenced.
    #[arg(long)]
    writers_stopped: bool,
    /// Call off a cut-over that is under way, so that the source takes writes again.
    #[arg(long, conflicts_with_all = ["compare_fenced", "writers_stopped"])]
    abort: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    standby: MoveArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text, help_heading = None)]
    output: Output,
}

struct Follower {
    cluster: Cluster,
    store: ImportStore,
    import: Import,
}

impl Follower {
    async fn find(target: &Target) -> anyhow::Result<Self> {
        let cluster = Cluster::connect(&target.kube, target.cluster.as_deref()).await?;
        let name = &cluster.name;
        let store = ImportStore::new(&cluster.client, &cluster.namespace, name);
        // In other operators, `promote` makes a member the primary.
        let member =
            target.cluster.as_deref().filter(|wanted| PilotName::parse(wanted).is_ok_and(|pod| pod.set() == name));
        let missing = || {
            if let Some(member) = member {
                let namespace = &cluster.namespace;
                return format!(
                    "{name} has no import, and is no standby. To make {member} the primary, run `pilot switchover -n {namespace} {member}`"
                );
            }
            format!(
                "{name} has no import, and is no standby: set `follow`, and wait until the cluster has a primary and any `restoreFrom` has ended"
            )
        };
        let import = store.read().await.map_err(Error::msg)?.with_context(missing)?;
        if import.is_at_rest() && store.cluster_id().await.is_ok_and(|id| id != import.cluster) {
            bail!(missing());
        }
        Ok(Self { cluster, store, import })
    }

    async fn request(
        &mut self,
        verb: &str,
        change: impl Fn(&mut Import) -> Result<(), WrongStep>,
    ) -> anyhow::Result<()> {
        let mut result = Ok(());
        self.import = self.store.update(|import| result = change(import)).await.map_err(Error::msg)?;
        result.map_err(|WrongStep(step)| {
            anyhow!(
                "cannot {verb} the import of {}, which is {}: see `pilot follow status`",
                self.cluster.name,
                step.describe()
            )
        })
    }

    /// Shows each step until the import is in this state. The pilots go on if this is interrupted.
    async fn wait(&mut self, until: impl Fn(&Import) -> bool) -> anyhow::Result<()> {
        let mut shown = String::new();
        let mut shown_at = Instant::now();
        while !until(&self.import) {
            let mut line = activity(&self.import);
            tokio::time::sleep(POLL_EVERY).await;
            match self.store.read().await {
                Ok(import) => self.import = import.context("the import's ConfigMap was deleted")?,
                Err(error) => line = error.to_string(),
            }
            if line != shown || shown_at.elapsed() > REMIND_EVERY {
                let hint = if line == shown {
                    " (no change: check with `pilot status` that the cluster has a primary)"
                } else {
                    ""
                };
                eprintln!("{}{hint}", quiet(&line));
                shown = line;
                shown_at = Instant::now();
            }
        }
        Ok(())
    }
}

fn remaining_seconds(import: &Import) -> Option<u64> {
    let progress = import.progress?;
    import.survey.bytes.checked_sub(progress.bytes)?.saturating_mul(progress.seconds).checked_div(progress.bytes)
}

fn activity(import: &Import) -> String {
    let mut line = import.step.describe().to_owned();
    if let Some(progress) = import.progress {
        line += &format!(": {} of about {}", bytes(progress.bytes), bytes(import.survey.bytes));
    }
    line.extend(remaining_seconds(import).map(|seconds| format!(", about {} left", duration(seconds.max(1)))));
    line.extend(import.lag_millis.map(|lag| format!(", {lag} ms behind the source")));
    line.extend(import.problem.as_ref().map(|problem| format!(". Trying again after: {problem}")));
    line
}

fn report(import: &Import) -> String {
    let survey = &import.survey;
    let mut lines = vec![format!("Databases: {}", import.source.databases.join(", "))];
    if !survey.identity.is_empty() {
        let mode = if survey.online { "online" } else { "offline" };
        lines.push(format!("Source:    version {}, {}, imported {mode}", survey.version, bytes(survey.bytes)));
    }
    lines.push(format!("State:     {}", activity(import)));
    lines.extend(import.setback.as_ref().map(|why| format!("Earlier:   {why}")));
    lines.extend(import.source_written.then(|| format!("Warning:   {}", import.condition().1)));
    let warnings = if import.step == Step::Done { "The check warned of these before the copy:" } else { "Warnings:" };
    for (heading, entries) in [
        ("These prevent the import:", &survey.blockers),
        (warnings, &survey.warnings),
        ("The copy differs from the source in these:", &import.differences),
        (LEFT_OUT, &import.left_out),
        ("The pilots have fenced the source. These statements would undo that:", &import.unfence),
    ] {
        if !entries.is_empty() {
            lines.extend([String::new(), heading.to_owned()]);
            lines.extend(entries.iter().map(|entry| format!("  {entry}")));
        }
    }
    lines.iter().map(|line| quiet(line) + "\n").collect()
}

fn report_json(import: &Import) -> serde_json::Value {
    serde_json::json!({
        "step": import.step,
        "databases": import.source.databases,
        "online": import.survey.online,
        "totalBytes": import.survey.bytes,
        "doneBytes": import.progress.map(|progress| progress.bytes),
        "remainingSeconds": remaining_seconds(import),
        "lagMillis": import.lag_millis,
        "blockers": import.survey.blockers,
        "warnings": import.survey.warnings,
        "differences": import.differences,
        "leftOut": import.left_out,
        "problem": import.problem,
        "setback": import.setback,
        "unfence": import.unfence,
        "sourceWritten": import.source_written,
    })
}

pub(super) async fn run(command: FollowCommand) -> Done {
    match command {
        FollowCommand::Start(Confirmed { target, yes, output }) => {
            standby::start(SiteHandle::connect(&target.kube, target.cluster.as_deref()).await?, yes, output).await
        }
        FollowCommand::Status { target, output } => {
            if let Some(site) = target.site().await? {
                return standby::show(&site, output).await;
            }
            let import = Follower::find(&target).await?.import;
            output.reply(&report_json(&import), || report(&import))
        }
        FollowCommand::Cancel(Confirmed { target, yes, output }) => {
            if let Some(site) = target.site().await?
                && !site.cancels_import().await?
            {
                return standby::cancel(site, yes, output).await;
            }
            let mut follower = Follower::find(&target).await?;
            follower.request("cancel", Import::cancel).await?;
            follower.wait(|import| import.step == Step::Cancelled || !import.cancelling).await?;
            if follower.import.copy_left {
                return Report::of(&follower.cluster).reply(output,
                    "the import is cancelled, and the source is as it was. This cluster is fenced, and drops the copy if it takes \
                     writes again while it has `follow.server`\n",
                );
            }
            Report::of(&follower.cluster).reply(
                output,
                "the import is cancelled, and the source is as it was: remove `follow`, or run `pilot follow retry`\n",
            )
        }
        FollowCommand::Retry { target, output } => {
            let mut follower = Follower::find(&target).await?;
            follower.request("retry", Import::retry).await?;
            Report::of(&follower.cluster).reply(output, "the import starts again: see `pilot follow status`\n")
        }
    }
}

pub(super) async fn promote(args: PromoteArgs) -> Done {
    let kube = &args.target.kube;
    match args.target.site().await? {
        Some(_) if args.compare_fenced || args.writers_stopped => {
            Err(anyhow!("--compare-fenced and --writers-stopped are for an import: remove them"))
        }
        Some(site) if args.abort => standby::abort(site, kube, &args.standby, args.output).await,
        Some(site) => standby::promote(site, kube, &args.standby, args.yes, args.output).await,
        None if args.standby.is_given() => {
            Err(anyhow!("this cluster is no standby: run the command against the one with `follow.archive`"))
        }
        None => cut_over(args).await,
    }
}

async fn cut_over(args: PromoteArgs) -> Done {
    let mut follower = Follower::find(&args.target).await?;
    let output = args.output;
    let is_called_off = |import: &Import| import.approval.is_none() && import.unfence.is_empty();
    if args.abort {
        follower.request("abort", Import::abort).await?;
        follower.wait(is_called_off).await?;
        return Report::of(&follower.cluster).reply(output, "no cut-over is under way, and the source is not fenced\n");
    }
    // A complete import may be the predecessor of the one that the user means.
    if follower.import.approval.is_none() || follower.import.step == Step::Done {
        let approval = Approval { compare_fenced: args.compare_fenced, writers_stopped: args.writers_stopped };
        output.progress(&report(&follower.import))?;
        if follower.import.step == Step::Ready {
            let admitted = admission::require(&follower.cluster, Activity::CutOver).await;
            admitted.map_err(|error| anyhow!("cannot promote the import of {}: {error}", follower.cluster.name))?;
            if !args.yes {
                confirm(&follower, approval, output).await?;
            }
        }
        let shown = follower.import.clone();
        let approve = |import: &mut Import| {
            let is_as_shown = import.source == shown.source && import.differences == shown.differences;
            if is_as_shown { import.promote(approval) } else { Err(WrongStep(Step::Check)) }
        };
        follower.request("promote", approve).await?;
    }
    eprintln!("the pilots go on if you interrupt this command. To stop them, run `pilot promote --abort`");
    follower.wait(|import| import.step.is_open() || is_called_off(import)).await?;
    if follower.import.step.is_open() {
        if !follower.import.left_out.is_empty() {
            let lines: Vec<String> = follower.import.left_out.iter().map(|object| quiet(object)).collect();
            output.progress(&format!("{LEFT_OUT}\n  {}\n", lines.join("\n  ")))?;
        }
        return Report::of(&follower.cluster).reply(
            output,
            &format!(
                "the data is proven equal, and {} is open: point your applications to it\n",
                follower.cluster.name
            ),
        );
    }
    let why = follower.import.setback.as_deref().unwrap_or("the import was cancelled");
    bail!(quiet(&format!("the cut-over is called off, and the source is not fenced: {why}")))
}

async fn confirm(follower: &Follower, approval: Approval, output: Output) -> anyhow::Result<()> {
    let effect = match approval.writers_stopped {
        true => "The source is not fenced: anything that is written to it from now on may be lost.",
        false => "The source will stop taking writes, for good.",
    };
    let wait = match follower.import.survey.online {
        true if approval == Approval::default() => "the last changes have arrived",
        true => "all rows are compared again",
        false => "all data is copied and compared",
    };
    output.progress(&format!("\n{effect} This cluster opens once {wait}.\n"))?;
    question::type_name(&follower.cluster.name, output).await
}
