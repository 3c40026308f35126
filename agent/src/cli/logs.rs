//! `pilot logs`: the members' logs in the order of their timestamps.

use super::cluster::objects::{self, name_of};
use super::cluster::{self, Cluster, KubeArgs};
use super::operands::narrow_to_member;
use super::output::{Done, Reply};
use anyhow::{anyhow, ensure};
use clap::{Args, ValueEnum};
use futures_util::future::join_all;
use serde_json::json;
use std::collections::BTreeMap;
use std::io::Write;
use std::time::{Duration, SystemTime};

/// Polling follows restarted containers and new pods, and keeps the lines in order.
const POLL_EVERY: Duration = Duration::from_secs(2);
/// A dead node must not hold up the others' logs for longer.
const READ_WITHIN: Duration = Duration::from_secs(10);
const DEFAULT_TAIL: u32 = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Container {
    Database,
    Pilot,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    Text,
    Json,
}

#[derive(Debug, Args)]
pub(super) struct LogsArgs {
    /// The cluster, or one of its pods. Default: the only cluster in the namespace.
    cluster: Option<String>,
    /// The member, if the first operand is its cluster.
    #[arg(hide = true)]
    member: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Show only this container. Default: both.
    #[arg(short, long, value_enum)]
    container: Option<Container>,
    /// Keep printing new lines, also those of new pods.
    #[arg(short, long)]
    follow: bool,
    /// Show only lines that are newer than this, such as `10m`.
    #[arg(long, value_parser = humantime::parse_duration)]
    since: Option<Duration>,
    /// Start with at most so many lines of each container. Default: 100, or all with --since.
    #[arg(long)]
    tail: Option<u32>,
    /// Output format. JSON has one object on each line.
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

/// How far one container's log has been printed.
#[derive(Default)]
struct Cursor {
    last: Option<SystemTime>,
    has_failed: bool,
}

impl Cursor {
    fn query(&self, args: &LogsArgs) -> String {
        if let Some(last) = self.last {
            return format!("&sinceTime={}", humantime::format_rfc3339_seconds(last));
        }
        let since = args.since.map(|since| format!("&sinceSeconds={}", since.as_secs().max(1)));
        let tail = args.tail.or(since.is_none().then_some(DEFAULT_TAIL)).map(|tail| format!("&tailLines={tail}"));
        since.into_iter().chain(tail).collect()
    }

    /// The lines that are new. The API takes whole seconds, so it repeats some.
    fn advance(&mut self, log: &str) -> Vec<(SystemTime, String)> {
        let parse = |line: &str| {
            let (time, text) = line.split_once(' ')?;
            let time = SystemTime::from(time.parse::<k8s_openapi::jiff::Timestamp>().ok()?);
            // A statement in the log must not control the terminal.
            Some((time, text.replace(|character: char| character.is_control() && character != '\t', " ")))
        };
        let lines: Vec<_> = log.lines().filter_map(parse).filter(|(time, _)| Some(*time) > self.last).collect();
        self.last = lines.iter().map(|(time, _)| *time).max().or(self.last);
        lines
    }
}

/// By pod and container.
type Cursors = BTreeMap<(String, String), Cursor>;

pub(super) async fn run(mut args: LogsArgs) -> Done {
    narrow_to_member(&mut args.kube, args.cluster.as_mut(), args.member.as_deref()).await?;
    let cluster = Cluster::connect(&args.kube, args.cluster.as_deref()).await?;
    let mut cursors = Cursors::new();
    loop {
        find_containers(&args, &cluster, &mut cursors).await?;
        let reads = cursors.iter_mut().map(|((pod, container), cursor)| read(&args, &cluster, pod, container, cursor));
        let mut lines = join_all(reads).await.concat();
        lines.sort_by_key(|(time, _)| *time);
        for (_, line) in lines {
            if writeln!(std::io::stdout(), "{line}").is_err() {
                return Ok(Reply::default());
            }
        }
        if !args.follow {
            let has_any = cursors.values().any(|cursor| !cursor.has_failed);
            ensure!(has_any, "no log could be read: check that the pods are running");
            return Ok(Reply::default());
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

async fn find_containers(args: &LogsArgs, cluster: &Cluster, cursors: &mut Cursors) -> anyhow::Result<()> {
    let only = args.cluster.as_deref().filter(|name| cluster.sets.iter().any(|set| cluster::owns(set, name)));
    let mut known = std::mem::take(cursors);
    for pod in cluster.pods().await?.iter().filter(|pod| only.is_none_or(|name| name == name_of(pod))) {
        let pilot = cluster::agent(pod).and_then(|agent| agent["name"].as_str());
        for (kind, name) in [(Container::Database, cluster::database(pod)), (Container::Pilot, pilot)] {
            if let Some(name) = name
                && args.container.is_none_or(|wanted| wanted == kind)
            {
                let key = (name_of(pod).to_owned(), name.to_owned());
                let cursor = known.remove(&key).unwrap_or_default();
                cursors.insert(key, cursor);
            }
        }
    }
    Ok(())
}

async fn read(
    args: &LogsArgs,
    cluster: &Cluster,
    pod: &str,
    container: &str,
    cursor: &mut Cursor,
) -> Vec<(SystemTime, String)> {
    let began = SystemTime::now();
    let path = cluster.path(&format!("pods/{pod}/log?container={container}&timestamps=true{}", cursor.query(args)));
    let answer = tokio::time::timeout(READ_WITHIN, objects::read_text(&cluster.client, &path)).await;
    let answer = answer.unwrap_or_else(|_| Err(anyhow!("its node did not answer in time")));
    let had_failed = std::mem::replace(&mut cursor.has_failed, answer.is_err());
    match answer {
        Ok(log) => {
            let lines = cursor.advance(&log);
            cursor.last.get_or_insert(began);
            let line = |time: SystemTime, text: String| {
                let time = humantime::format_rfc3339_millis(time).to_string();
                match args.output {
                    Format::Text => format!("{time} {pod} {container:<8} {text}"),
                    Format::Json => {
                        json!({ "time": time, "pod": pod, "container": container, "text": text }).to_string()
                    }
                }
            };
            lines.into_iter().map(|(time, text)| (time, line(time, text))).collect()
        }
        Err(error) => {
            if !had_failed {
                eprintln!("pilot: cannot read the log of {container} in {pod}: {error:#}");
            }
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_lines_and_control_characters_are_dropped() {
        let mut cursor = Cursor::default();
        let first = "2026-01-01T10:00:00.1Z one\n";
        assert_eq!(cursor.advance(first).len(), 1);
        let lines = cursor.advance(&format!("{first}2026-01-01T12:00:00.2+02:00 two\x1b[2J\n"));
        assert_eq!(lines.iter().map(|(_, text)| text).collect::<Vec<_>>(), ["two [2J"]);
    }
}
