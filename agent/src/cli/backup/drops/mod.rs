//! `pilot backup drops`: scans the log archive on this machine, or has a member's pilot do that.

mod list;
mod remote;

use super::offline;
use super::target::TargetArgs;
use crate::cli::output::text::{bytes, quiet};
use crate::cli::output::{Done, Output, Reply};
use crate::driver::registry;
use anyhow::bail;
use clap::Args;
use driver_core::backup::drops::{Finding, Scan};
use driver_core::backup::{Backup, Meter, StorageArgs};
use list::List;
use policies::job::backup::time;
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::io::Write;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant, UNIX_EPOCH};

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// The arguments of `pilot backup drops`.
#[derive(Debug, Args)]
pub(in crate::cli) struct DropsArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Search from this time, such as 2030-01-31T06:00:00Z, or from this long ago, such as 7d.
    #[arg(long, value_name = "TIME", default_value = "24h", value_parser = parse_time)]
    since: u64,
    /// Search up to this time, written like --since. Default: the end of the archive.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<u64>,
    /// Short for `-o json`.
    #[arg(long, conflicts_with = "output")]
    json: bool,
    /// Print each finding as a line of JSON, for the command that has started this one in a pod.
    #[arg(long, hide = true, requires = "destination")]
    relay: bool,
    #[command(flatten)]
    storage: StorageArgs,
}

impl DropsArgs {
    pub(super) fn check_named(&self) -> Result<(), clap::Error> {
        self.target.check_named(&self.storage)
    }
}

/// A text that names no time.
#[derive(Debug, thiserror::Error)]
#[error("write a time with seconds and a zone, such as 2030-01-31T14:05:00Z, or an age such as 90m, 12h or 7d")]
struct InvalidTime;

fn parse_time(text: &str) -> Result<u64, InvalidTime> {
    let Ok(age) = humantime::parse_duration(text) else { return time::parse(text).map_err(|_| InvalidTime) };
    let since_epoch = UNIX_EPOCH.elapsed().unwrap_or_default().saturating_sub(age);
    u64::try_from(since_epoch.as_millis()).map_err(|_| InvalidTime)
}

/// What a scan sends to the list. Adjacent releases exchange it: add fields only with a default.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Message {
    Found(Finding),
    /// Bytes of the log.
    Progress {
        done: u64,
        total: u64,
    },
}

pub(super) async fn run(args: DropsArgs) -> Done {
    let target = args.target.resolve().await?;
    let times = args.since..=args.until.unwrap_or(u64::MAX);
    if times.is_empty() {
        bail!("--until is before --since, which is {}: add an earlier --since", time::format(args.since));
    }
    let output = if args.json { Output::Json } else { target.output };
    if args.storage.destination.is_none() {
        return remote::run(&target, times, output).await;
    }
    let (repository, homes) = offline::open(&target, &args.storage).await?;
    let home = match homes.as_slice() {
        [home] => home,
        [] => bail!("the destination has no backup of {}: check the name", target.cluster),
        _ => bail!(quiet(&format!("several clusters have had that name: name one of {}", homes.join(", ")))),
    };
    let meter = &Meter::new(None);
    let scan = Scan { repository: &repository, home, times: times.clone(), meter };
    if args.relay {
        send(&scan, relay).await?;
        return Ok(Reply::default());
    }
    let mut list = List::new(output, times, format!("{} --from {home}", home.split('/').next().unwrap_or_default()));
    send(&scan, |message| list.add(message)).await.map_err(offline::message)?;
    list.finish()
}

/// A failed write ends the scan, which in a pod would otherwise outlive its reader.
fn relay(message: Message) -> Result<(), Failure> {
    writeln!(std::io::stdout(), "{}", serde_json::json!(message)).map_err(Failure::permanent)
}

async fn send(scan: &Scan<'_>, receive: impl FnMut(Message) -> Result<(), Failure>) -> Result<(), Failure> {
    let receive = RefCell::new(receive);
    let scanner_for = |backup: &Backup| {
        registry::drop_scanner(&backup.marker).ok_or_else(|| {
            Failure::permanent(format!(
                "backup {} is of a database that this pilot does not know: upgrade it",
                backup.marker.name
            ))
        })
    };
    let mut report = |finding: Finding| (*receive.borrow_mut())(Message::Found(finding));
    let mut scanning = std::pin::pin!(scan.run(&scanner_for, &mut report));
    loop {
        if let Ok(result) = tokio::time::timeout(PROGRESS_EVERY, &mut scanning).await {
            return result;
        }
        let (done, total) = scan.meter.progress();
        (*receive.borrow_mut())(Message::Progress { done, total })?;
    }
}

/// For example "1.2 GiB of 10.0 GiB scanned in 12 s".
fn describe_progress(done: u64, total: u64, started: Instant) -> String {
    format!("{} of {} scanned in {} s", bytes(done), bytes(total), started.elapsed().as_secs())
}

/// The times as flags.
fn time_flags(times: &RangeInclusive<u64>) -> Vec<String> {
    let mut flags = vec![format!("--since={}", time::format(*times.start()))];
    if *times.end() != u64::MAX {
        flags.push(format!("--until={}", time::format(*times.end())));
    }
    flags
}
