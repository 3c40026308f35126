//! A backup on a PVC, and its restore, with passwords and TLS.

use super::{Inspector, approval_in, await_clean, keys, run_pilot};
use crate::Outcome;
use crate::cluster::kubectl;
use crate::site::Site;
use serde_json::{Value, json};
use simulation::scenario::must;
use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

pub(crate) const RESTORE: &str = "pilot restore -n shop orders latest --replace";
/// How far the nodes' clocks may differ from the test host's.
const CLOCK_SKEW: Duration = Duration::from_millis(200);

/// Creates the PVC, and returns the change to the Helm values that sends backups to it.
///
/// All pods run on one node, so that they can share any StorageClass's volume.
pub(crate) fn create_claim(site: &Site) -> Result<impl FnOnce(&mut Value) + use<>, String> {
    let node = kubectl(&["get", "nodes", r"-ojsonpath={.items[0].metadata.labels.kubernetes\.io/hostname}"], None)?;
    site.cluster.apply(&json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": { "name": "backups" },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    }))?;
    Ok(move |values: &mut Value| {
        values["pod"] = json!({ "nodeSelector": { "kubernetes.io/hostname": node } });
        values["backup"] = json!({ "destination": "file:///backups", "claim": "backups", "encryption": "none" });
    })
}

pub(crate) async fn back_up_and_restore<I: Inspector>(site: &mut Site) -> Outcome {
    let saved = keys::writer(site)?.numbers();
    run_pilot(site, &site.command("pilot backup create ")?)?;
    let first_unsaved = keys::writer(site)?.tried();
    run_pilot(site, &site.command("pilot backup verify ")?)?;
    let command = site.command(RESTORE)?;
    restore::<I>(site, &command, &saved, first_unsaved).await
}

/// A restore to a time after the backup, from the log archive.
pub(crate) async fn restore_to_a_time<I: Inspector>(site: &mut Site) -> Outcome {
    run_pilot(site, &site.command("pilot backup create ")?)?;
    // Only the archive has these.
    keys::await_more(site).await?;
    let saved = keys::writer(site)?.numbers();
    tokio::time::sleep(CLOCK_SKEW).await;
    let target = humantime::format_rfc3339_millis(SystemTime::now());
    tokio::time::sleep(CLOCK_SKEW).await;
    let first_unsaved = keys::writer(site)?.tried();
    keys::await_more(site).await?;

    let command = format!("{} --to {target}", site.command(RESTORE)?);
    restore::<I>(site, &command, &saved, first_unsaved).await
}

/// Runs and approves a restore. The `saved` keys must then be there, and none from `first_unsaved` on.
pub(crate) async fn restore<I: Inspector>(
    site: &mut Site,
    command: &str,
    saved: &BTreeSet<u64>,
    first_unsaved: u64,
) -> Outcome {
    let staged = run_pilot(site, command)?;
    keys::await_more(site).await?;
    // This finds the later keys too, so nothing has changed before the approval.
    let writer = keys::take(site).await?;

    run_pilot(site, &approval_in(&staged)?)?;
    run_pilot(site, &site.command("pilot backup wait ")?)?;
    await_clean::<I>(site, 3).await?;
    let missing = writer.read_back().await.map_err(|error| error.to_string())?.missing;
    let lost = missing.iter().filter(|number| saved.contains(*number)).count();
    must(lost == 0, format!("{lost} of the {} earlier keys are missing", saved.len()))?;
    let later = writer.numbers().split_off(&first_unsaved);
    must(!later.is_empty(), "no key was written after the restored moment")?;
    let kept = later.iter().filter(|number| !missing.contains(*number)).count();
    must(kept == 0, format!("{kept} of the {} later keys are still there", later.len()))?;
    site.evidence.fact("restore", format!("{} earlier keys found, {} later keys gone", saved.len(), later.len()), true);
    let keyspace = format!("{}-restored", site.client.keyspace);
    keys::start(site, &keyspace).await
}
