//! `pilot switchover`.

use super::cluster::fetch::AskArgs;
use super::cluster::request::Requests;
use super::cluster::source::Source;
use super::cluster::{Cluster, KubeArgs, admission};
use super::output::{Done, Output};
use anyhow::anyhow;
use clap::Args;
use policies::assess::activity::Activity;
use protocol::id::PilotName;
use protocol::primary::SwitchoverRequest;
use protocol::request::SWITCHOVER;
use std::time::{Duration, SystemTime};

/// How long a pilot may take to say which member is the primary.
const STATE_TIMEOUT: Duration = Duration::from_secs(5);

/// The arguments of `pilot switchover`.
#[derive(Debug, Args)]
#[command(override_usage = "pilot switchover [OPTIONS] [CLUSTER] [MEMBER]")]
pub(super) struct SwitchoverArgs {
    /// The pod that is to become the primary. Default: the coordinator chooses a member that has caught up.
    #[arg(value_parser = PilotName::parse)]
    member: Option<PilotName>,
    /// The member, if the first operand is its cluster.
    #[arg(hide = true, value_parser = PilotName::parse, conflicts_with = "cluster", value_name = "MEMBER")]
    second: Option<PilotName>,
    /// The same as CLUSTER. Optional with MEMBER, or if the namespace has only one.
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Ask the pilot at this HTTP address which member is the primary, and not through the API server.
    #[arg(long, global = true)]
    url: Option<String>,
    /// How long to wait for the new primary.
    #[arg(long, default_value = "1m", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Return once the request is written.
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

pub(super) async fn run(mut args: SwitchoverArgs) -> Done {
    if let Some(member) = args.second.take() {
        args.cluster = args.member.replace(member).map(|cluster| cluster.to_string());
    }
    let wanted = args.cluster.as_deref().or(args.member.as_ref().map(PilotName::as_str));
    let timeout = if args.no_wait { Duration::ZERO } else { args.timeout };
    let requests = Requests { cluster: Cluster::connect(&args.kube, wanted).await?, timeout };
    let cluster = &requests.cluster;
    let id = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
    let member = args.member.clone().filter(|member| member.as_str() != cluster.name);
    let request = match (member, find_primary(&args, cluster).await) {
        (Some(member), primary) => {
            let mut request = SwitchoverRequest::to(id, member);
            // With this, the request ends if the database elects a third member. It is optional, because it needs `pods/proxy`.
            request.from = primary.ok().filter(|primary| !request.is_met_by(primary));
            request
        }
        (None, primary) => SwitchoverRequest::away_from(id, primary?),
    };
    let admitted = admission::require_beside_import(cluster, Activity::Switchover).await;
    admitted.map_err(|conflict| anyhow!("the switchover is refused, because {conflict}"))?;
    if requests.submit(SWITCHOVER, &request.to_string()).await?.is_none() {
        return requests.report().reply(args.output, "switchover requested\n");
    }
    let primary = match request.to {
        Some(to) => Some(to),
        None => find_successor(&args, cluster, request.from.as_ref()).await,
    };
    let text = match (&primary, &request.from) {
        (Some(to), _) => format!("{to} is the primary\n"),
        (None, Some(from)) => format!("{from} is no longer the primary: `pilot status` shows the new one\n"),
        (None, None) => "switchover complete\n".to_owned(),
    };
    requests.report().with("primary", primary).with("previous", request.from).reply(args.output, &text)
}

/// The pilots may hear of the new primary a moment after the switchover.
async fn find_successor(args: &SwitchoverArgs, cluster: &Cluster, former: Option<&PilotName>) -> Option<PilotName> {
    let polling = async {
        loop {
            match find_primary(args, cluster).await {
                Ok(primary) if Some(&primary) != former => return primary,
                Ok(_) | Err(_) => tokio::time::sleep(Duration::from_millis(250)).await,
            }
        }
    };
    tokio::time::timeout(STATE_TIMEOUT, polling).await.ok()
}

async fn find_primary(args: &SwitchoverArgs, cluster: &Cluster) -> anyhow::Result<PilotName> {
    let source = match args.url.clone() {
        Some(url) => Source::Url(AskArgs { url, timeout: STATE_TIMEOUT }),
        None => Source::connect(&args.kube, Some(&cluster.name), STATE_TIMEOUT).await?,
    };
    source.primary().await
}
