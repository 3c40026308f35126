//! `pilot pause` and `pilot resume`.

use super::cluster::request::RequestArgs;
use super::cluster::{Cluster, objects};
use super::output::{Done, Output};
use anyhow::anyhow;
use clap::Args;
use policies::plan::condition::PAUSED;
use protocol::defaults::{self, Field};
use protocol::request::{self, MAX_BYTES, OMITTED, PAUSE, PREFIX};

/// Arguments of `pilot pause`.
#[derive(Debug, Args)]
pub(super) struct PauseArgs {
    #[command(flatten)]
    request: RequestArgs,
    /// A note for others, shown in the `Paused` condition.
    #[arg(long, default_value = "none given", value_parser = reason)]
    reason: String,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

/// Arguments of `pilot resume`.
#[derive(Debug, Args)]
pub(super) struct ResumeArgs {
    #[command(flatten)]
    request: RequestArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

fn reason(text: &str) -> anyhow::Result<String> {
    match text {
        "false" => Err(anyhow!("this value means that the cluster is not paused: write another")),
        _ if text.len() > MAX_BYTES => Err(anyhow!("write at most {MAX_BYTES} bytes")),
        _ => Ok(text.to_owned()),
    }
}

/// The annotation that takes a user's pause. It fails while omitted values hold the cluster, which only other values end.
async fn annotation(cluster: &Cluster) -> anyhow::Result<&'static str> {
    let set = objects::read(&cluster.client, &cluster.set_path()).await?.unwrap_or_default();
    let value_of = |name: &str| set["metadata"]["annotations"][format!("{PREFIX}{name}")].as_str();
    if let Some(omitted) = value_of(OMITTED)
        && let Some(record) = cluster.unchecked_record().await?
    {
        defaults::check(&Field::parse_list(omitted), &record)?;
    }
    let is_taken = value_of(PAUSE).is_some_and(defaults::is_hold) || value_of(request::PAUSED).is_some();
    Ok(if is_taken { request::PAUSED } else { PAUSE })
}

pub(super) async fn pause(args: PauseArgs) -> Done {
    let requests = args.request.connect().await?;
    let name = annotation(&requests.cluster).await?;
    let confirmed = requests.send(name, Some(&args.reason), |record| record.condition(PAUSED.name).is_some()).await?;
    let text = match confirmed.map(|record| record.intent) {
        None => "pause requested\n".to_owned(),
        Some(None) => "paused: no operation or job runs until `pilot resume`\n".to_owned(),
        Some(Some(intent)) => format!(
            "paused: operation {} stays open until `pilot resume`. A step that has begun, such as streaming, continues\n",
            intent.operation
        ),
    };
    requests.report().reply(args.output, &text)
}

pub(super) async fn resume(args: ResumeArgs) -> Done {
    let requests = args.request.connect().await?;
    let name = annotation(&requests.cluster).await?;
    let confirmed = requests.send(name, None, |record| record.condition(PAUSED.name).is_none()).await?;
    requests.report().reply(args.output, if confirmed.is_some() { "resumed\n" } else { "resume requested\n" })
}
