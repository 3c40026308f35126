//! `pilot old-data`: lists and removes the data that was moved aside on the members' volumes.

use super::cluster::fetch::{self, AskArgs};
use super::cluster::live_state::LiveState;
use super::cluster::request::Requests;
use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::cluster::{Cluster, KubeArgs};
use super::output::paint::Paint;
use super::output::report::Report;
use super::output::table::{self, Cell};
use super::output::text::{bytes, quiet};
use super::output::{Done, Output};
use crate::http::summary::{overview, protection};
use anyhow::bail;
use clap::{Args, Subcommand};
use policies::policy::schedule::rfc3339;
use protocol::id::PilotName;
use protocol::restore::old_data::{KEPT, OldDataReport, REQUEST};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const POLL_EVERY: Duration = Duration::from_millis(500);
/// How long the command waits while no member is removing anything.
const PATIENCE: Duration = Duration::from_secs(30);

type Reports = BTreeMap<PilotName, OldDataReport>;

/// What `pilot old-data` can do.
#[derive(Debug, Subcommand)]
pub(super) enum OldDataCommand {
    /// Show how much old data each member's volume holds.
    List {
        #[command(flatten)]
        target: OldDataTarget,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
    /// Delete the old data of all members. This is refused unless all of them serve.
    Remove {
        #[command(flatten)]
        target: OldDataTarget,
        /// Confirm the deletion. Old data may hold writes that neither the cluster nor a backup has.
        #[arg(short, long)]
        yes: bool,
        /// Output format.
        #[arg(short, long, value_enum, default_value_t = Output::Text)]
        output: Output,
    },
}

/// The cluster of an `old-data` command.
#[derive(Debug, Args)]
pub(super) struct OldDataTarget {
    /// The cluster's name. Default: the only one in the namespace.
    cluster: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Read the sizes from the pilot at this HTTP address, and not through the API server.
    #[arg(long, global = true)]
    url: Option<String>,
}

impl OldDataTarget {
    async fn connect(&self) -> anyhow::Result<Source> {
        match self.url.clone() {
            Some(url) => Ok(Source::Url(AskArgs { url, timeout: ANSWER_WITHIN })),
            None => Source::connect(&self.kube, self.cluster.as_deref(), ANSWER_WITHIN).await,
        }
    }
}

pub(super) async fn run(command: OldDataCommand) -> Done {
    match command {
        OldDataCommand::List { target, output } => {
            let reports = reports(&target.connect().await?.get("/state").await?);
            output.reply(&reports, || render(&reports))
        }
        OldDataCommand::Remove { target, yes, output } => remove(target, yes, output).await,
    }
}

fn reports(state: &PilotState) -> Reports {
    let members = state.writes.members.iter();
    members.filter_map(|(name, health)| Some((name.clone(), health.old_data.clone()?))).collect()
}

fn render(reports: &Reports) -> String {
    if reports.is_empty() {
        return "no reachable member reports old data\n".to_owned();
    }
    let time = |moved| if moved == 0 { "partly removed".to_owned() } else { rfc3339(moved) };
    let row = |(name, data): (&PilotName, &OldDataReport)| {
        let error = quiet(data.error.as_deref().unwrap_or("-"));
        [name.to_string(), bytes(data.bytes), time(data.oldest), time(data.newest), error].map(Cell::plain).into()
    };
    let rows: Vec<Vec<Cell>> = reports.iter().map(row).collect();
    table::render(Paint::for_stdout(), &["NAME", "SIZE", "OLDEST", "NEWEST", "ERROR"], &rows)
}

async fn remove(target: OldDataTarget, is_confirmed: bool, output: Output) -> Done {
    let source = target.connect().await?;
    let listed = reports(&source.get("/state").await?);
    let Some(until) = listed.values().map(|data| data.newest).max() else {
        return source.cluster().map(Report::of).unwrap_or_default().reply(output, &render(&listed));
    };
    output.progress(&render(&listed))?;
    if !is_confirmed {
        bail!("this data may hold writes that neither the cluster nor a backup has: to delete it, add --yes");
    }
    let cluster = Cluster::connect(&target.kube, target.cluster.as_deref()).await?;
    let requests = Requests { cluster, timeout: Duration::ZERO };
    requests.send(REQUEST, Some(&rfc3339(until)), |_| true).await?;
    let result = follow(&source, &listed, until).await;
    // A request that was refused must not take effect later.
    requests.send(REQUEST, None, |_| true).await?;
    result?;
    let removed = listed.values().map(|data| data.bytes).fold(0, u64::saturating_add);
    requests.report().reply(output, &format!("removed {}\n", bytes(removed)))
}

/// Waits until each listed member reports no copy from `until` or before.
async fn follow(source: &Source, listed: &Reports, until: u64) -> anyhow::Result<()> {
    let mut worked_at = Instant::now();
    let mut shown = None;
    let mut live = LiveState::default();
    loop {
        let state: PilotState = fetch::read(&live.of(source).await?)?;
        let left = reports(&state);
        let is_done = |name: &PilotName| {
            state.writes.members.contains_key(name) && left.get(name).is_none_or(|data| data.oldest > until)
        };
        if listed.keys().all(is_done) {
            return Ok(());
        }
        let removal = protection::report(&state.document, &state.writes).and_then(|report| report.removal.clone());
        if let Some(removal) = removal.filter(|it| left.get(&it.member).is_some_and(|data| data.error.is_none())) {
            worked_at = Instant::now();
            if shown.as_ref() != Some(&removal.member) {
                eprintln!("removing the old data of {}", removal.member);
                shown = Some(removal.member);
            }
        }
        if worked_at.elapsed() > PATIENCE {
            bail!(quiet(&obstacle(&state, &left)));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

fn obstacle(state: &PilotState, left: &Reports) -> String {
    let mut notices = overview(&state.document).into_iter().flat_map(|overview| &overview.notices);
    if let Some(notice) = notices.find(|notice| notice.message.starts_with(KEPT)) {
        return notice.message.clone();
    }
    match left.iter().find_map(|(name, data)| Some((name, data.error.as_ref()?))) {
        Some((name, error)) => format!("cannot remove the old data of {name}: {error}. Check its volume"),
        None => format!("{KEPT}: check with `pilot status` that the cluster is healthy and not paused"),
    }
}
