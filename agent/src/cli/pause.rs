//! `pilot pause` and `pilot resume`.

use super::cluster::Cluster;
use super::objects;
use super::request::RequestArgs;
use super::{Done, say};
use anyhow::anyhow;
use clap::Args;
use policies::plan::condition::PAUSED;
use protocol::defaults::{self, Field};
use protocol::request::{self, MAX_BYTES, OMITTED, PAUSE, PREFIX};

/// Arguments of `pilot pause`.
#[derive(Debug, Args)]
pub struct PauseArgs {
    /// Which cluster.
    #[command(flatten)]
    pub request: RequestArgs,
    /// A note for others, shown in the `Paused` condition.
    #[arg(long, default_value = "none given", value_parser = reason)]
    pub reason: String,
}

fn reason(text: &str) -> anyhow::Result<String> {
    match text {
        "false" => Err(anyhow!("this value means that the cluster is not paused: write another")),
        _ if text.len() > MAX_BYTES => Err(anyhow!("write at most {MAX_BYTES} bytes")),
        _ => Ok(text.to_owned()),
    }
}

/// The annotation that takes a user's pause. It fails while omitted values hold the cluster, which only other values end.
async fn annotation(args: &RequestArgs) -> anyhow::Result<&'static str> {
    let cluster = Cluster::connect(&args.kube, args.cluster.as_deref()).await?;
    let path = format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", cluster.namespace, cluster.name);
    let set = objects::read(&cluster.client, &path).await?.unwrap_or_default();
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
    let name = annotation(&args.request).await?;
    let confirmed =
        args.request.send(name, Some(&args.reason), |record| record.condition(PAUSED.name).is_some()).await?;
    match confirmed.map(|record| record.intent) {
        None => say("pause requested\n"),
        Some(None) => say("paused: no operation or job runs until `pilot resume`\n"),
        Some(Some(intent)) => say(&format!(
            "paused: operation {} stays open until `pilot resume`. A step that has begun, such as streaming, continues\n",
            intent.operation
        )),
    }
}

pub(super) async fn resume(args: RequestArgs) -> Done {
    let name = annotation(&args).await?;
    let confirmed = args.send(name, None, |record| record.condition(PAUSED.name).is_none()).await?;
    say(if confirmed.is_some() { "resumed\n" } else { "resume requested\n" })
}
