//! A restore to a time after the backup, from the log archive.

use super::pymongo::Pymongo;
use crate::Outcome;
use crate::site::Site;
use crate::voters::{backup, keys, run_pilot};
use std::time::{Duration, SystemTime};

/// How far the nodes' clocks may differ from this machine's.
const CLOCK_SKEW: Duration = Duration::from_millis(200);

pub(super) async fn to_a_time(site: &mut Site) -> Outcome {
    run_pilot(site, &site.command("pilot backup create ")?)?;
    // Only the archive has these.
    keys::await_more(site).await?;
    let saved = keys::writer(site)?.numbers();
    tokio::time::sleep(CLOCK_SKEW).await;
    let target = humantime::format_rfc3339_millis(SystemTime::now());
    tokio::time::sleep(CLOCK_SKEW).await;
    let first_unsaved = keys::writer(site)?.tried();
    keys::await_more(site).await?;

    let command = format!("{} --to {target}", site.command(backup::RESTORE)?);
    backup::restore::<Pymongo>(site, &command, &saved, first_unsaved).await
}
