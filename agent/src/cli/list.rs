//! `pilot list`.

use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::cluster::{Cluster, KubeArgs};
use super::output::paint::{Paint, Tone};
use super::output::table::{self, Cell};
use super::output::text::{quiet, since_unix};
use super::output::{Done, Output, Reply};
use crate::http::summary::{Level, Summary};
use clap::Args;
use futures_util::{StreamExt, stream};
use protocol::admin::MemberRole;
use protocol::id::PilotName;
use protocol::view::Liveness;
use serde::Serialize;
use std::time::Duration;

/// So many clusters are queried at once.
const PARALLEL: usize = 8;

#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// List the clusters of all namespaces.
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    all_namespaces: bool,
    #[command(flatten)]
    kube: KubeArgs,
    /// How long to wait for each pilot.
    #[arg(long, default_value = "5s", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    namespace: String,
    name: String,
    database: &'static str,
    health: &'static str,
    ready: u64,
    members: u64,
    primary: Option<String>,
    /// When the newest backup started, in Unix seconds.
    last_backup: Option<u64>,
    summary: String,
}

pub(super) async fn run(args: ListArgs) -> Done {
    let clusters = Cluster::all(&args.kube, args.all_namespaces).await?;
    let rows: Vec<Row> =
        stream::iter(&clusters).map(|cluster| row(cluster, args.timeout)).buffered(PARALLEL).collect().await;
    if args.output.is_text() && rows.is_empty() {
        eprintln!("No cluster found. Choose a namespace with -n, or all with -A.");
        return Ok(Reply::default());
    }
    args.output.reply(&rows, || {
        let heading = ["NAMESPACE", "NAME", "DATABASE", "HEALTH", "READY", "PRIMARY", "LAST BACKUP", "SUMMARY"];
        let columns = if args.output == Output::Wide { heading.len() } else { heading.len() - 1 };
        let cells: Vec<Vec<Cell>> = rows.iter().map(|row| cells(row)[..columns].to_vec()).collect();
        table::render(Paint::for_stdout(), &heading[..columns], &cells)
    })
}

async fn row(cluster: &Cluster, timeout: Duration) -> Row {
    let sum = |pointer: &str| cluster.sets.iter().filter_map(|set| set.pointer(pointer)?.as_u64()).sum();
    let row = Row {
        namespace: cluster.namespace.clone(),
        name: cluster.name.clone(),
        database: cluster.profile().name,
        ready: sum("/status/readyReplicas"),
        members: sum("/spec/replicas"),
        ..Row::default()
    };
    if row.members == 0 {
        return Row { health: "stopped", ..row };
    }
    let read = async { Source::best(cluster, timeout).await?.get::<PilotState>("/state").await };
    let state = match read.await {
        Ok(state) => state,
        Err(error) => return Row { health: "unknown", summary: format!("{error:#}"), ..row },
    };
    let summary = Summary::of(&state.document, &state.admin_view(), Some(&cluster.namespace));
    Row {
        health: match summary.level {
            Level::Healthy => "healthy",
            Level::Working => "working",
            Level::Attention => "attention",
        },
        ready: summary.ready as u64,
        members: summary.desired.map_or(row.members, |desired| desired as u64),
        primary: primary(&state).map(ToString::to_string),
        last_backup: state.document.backups.as_ref().and_then(|backups| backups.newest),
        summary: summary.headline,
        ..row
    }
}

/// The last report of an unreachable pilot says nothing about the present.
pub(super) fn primary(state: &PilotState) -> Option<&PilotName> {
    let reachable = state.document.members.iter().filter(|member| member.liveness == Liveness::Live);
    let reports = reachable.filter_map(|member| state.admin.get_key_value(&member.name));
    let claims = reports.filter(|(_, report)| report.role == Some(MemberRole::Primary));
    claims.max_by_key(|(_, report)| report.term).map(|(name, _)| name)
}

fn cells(row: &Row) -> [Cell; 8] {
    let tone = match row.health {
        "healthy" => Tone::Good,
        "working" | "stopped" => Tone::Busy,
        _ => Tone::Bad,
    };
    [
        Cell::plain(&row.namespace),
        Cell::plain(quiet(&row.name)),
        Cell::plain(row.database),
        Cell::new(tone, row.health),
        Cell::plain(format!("{}/{}", row.ready, row.members)),
        Cell::plain(row.primary.as_deref().unwrap_or("-")),
        Cell::plain(row.last_backup.map_or_else(|| "-".to_owned(), since_unix)),
        Cell::plain(quiet(&row.summary)),
    ]
}
