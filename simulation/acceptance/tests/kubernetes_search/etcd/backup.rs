//! A backup on a PVC, and its restore, with passwords and TLS.

use super::{approval_in, etcdctl, keys, run_pilot};
use crate::Outcome;
use crate::cluster::kubectl;
use crate::site::Site;
use serde_json::json;
use simulation::scenario::must;

/// All pods run on one node, so that they can share any StorageClass's volume.
pub(super) async fn install(site: &mut Site) -> Outcome {
    let node = kubectl(&["get", "nodes", r"-ojsonpath={.items[0].metadata.labels.kubernetes\.io/hostname}"], None)?;
    site.cluster.apply(&json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": { "name": "backups" },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    }))?;
    super::install::with_values(site, |values| {
        values["pod"] = json!({ "nodeSelector": { "kubernetes.io/hostname": node } });
        values["backup"] = json!({ "destination": "file:///backups", "claim": "backups" });
    })
    .await
}

pub(super) async fn back_up_and_restore(site: &mut Site) -> Outcome {
    let saved = keys::writer(site)?.numbers();
    run_pilot(site, &site.command("pilot backup create ")?)?;
    let first_unsaved = keys::writer(site)?.tried();
    run_pilot(site, &site.command("pilot backup verify ")?)?;
    let staged = run_pilot(site, &site.command("pilot backup restore -n shop orders latest --replace")?)?;
    keys::await_more(site).await?;
    // This finds the later keys too, so nothing has changed before the approval.
    let writer = keys::take(site).await?;

    run_pilot(site, &approval_in(&staged)?)?;
    run_pilot(site, &site.command("pilot backup wait ")?)?;
    etcdctl::await_clean(site, 3).await?;
    let missing = writer.read_back().await.map_err(|error| error.to_string())?.missing;
    let lost = missing.iter().filter(|number| saved.contains(*number)).count();
    must(lost == 0, format!("{lost} of the {} keys from before the backup are missing", saved.len()))?;
    let later = writer.numbers().split_off(&first_unsaved);
    must(!later.is_empty(), "no key was written after the backup")?;
    let kept = later.iter().filter(|number| !missing.contains(*number)).count();
    must(kept == 0, format!("{kept} of the {} keys from after the backup are still there", later.len()))?;
    site.evidence.fact("restore", format!("{} earlier keys found, {} later keys gone", saved.len(), later.len()), true);
    keys::start(site, "restored").await
}
