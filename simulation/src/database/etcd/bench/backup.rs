//! A backup against `etcdctl snapshot save` and `rclone copy`, both to a local directory, and the pilots' memory afterwards.

use super::{figure, ratios};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::process;
use crate::database::etcd::etcdctl::{command, run};
use crate::database::etcd::gateway::{DELETE, Gateway, PATIENT, PUT, encode, everything};
use crate::sandbox::backups::folder;
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::backup::run_pilot;
use crate::scenario::sandbox::{StoryError, failed};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use std::time::Instant;
use tokio::process::Command;

/// The most that a backup should take, as a multiple of the two tools' time.
const AIM: f64 = 1.25;
const KEYS_PER_MEGABYTE: u32 = 10;
const VALUE_BYTES: usize = 100_000;

pub(super) async fn check_prerequisites() -> Result<(), BenchError> {
    let found = run(Command::new("rclone").arg("version")).await;
    found.map(drop).map_err(|error| BenchError::Ended(format!("{error}: apt install rclone")))
}

pub(super) async fn measure(
    mesh: &Mesh,
    megabytes: u32,
    repeat: usize,
    figures: &mut Vec<Figure>,
) -> Result<(), BenchError> {
    for size in [megabytes, 10 * megabytes] {
        let (mut ours, mut tools, load) = (Vec::new(), Vec::new(), Load::begin());
        for round in 1..=repeat {
            eprintln!("backups of {size} MB, {round} of {repeat}");
            refill(mesh, size).await?;
            ours.push(with_pilots(mesh).await?);
            tools.push(with_tools(mesh).await?);
        }
        let (ratios, load) = (ratios(&ours, &tools), load.end());
        let pilots = mesh.sandbox.pods().into_iter().filter_map(|pod| pod.processes.get("pilot").copied());
        let peaks = pilots.filter_map(process::look).map(|used| used.peak).collect();
        figures.push(figure(&format!("{size} MB: backup"), "s", None, ours, load));
        figures.push(figure(&format!("{size} MB: etcdctl and rclone"), "s", None, tools, load));
        figures.push(figure(&format!("{size} MB: backup, against those"), "x", Some(AIM), ratios, load));
        figures.push(figure(&format!("{size} MB: peak memory of each agent"), "MB", None, peaks, load));
    }
    Ok(())
}

/// Replaces all data with random values, so that a backup can neither compress them nor reuse the previous one's chunks.
async fn refill(mesh: &Mesh, megabytes: u32) -> Result<(), StoryError> {
    let members = mesh.sandbox.contacts().borrow().clone();
    let gateway = Gateway::new(&members, &WriterSettings::default());
    let deleted = gateway.ask_once(DELETE, &everything(), PATIENT).await.map_err(failed)?;
    let compaction = json!({ "revision": deleted["header"]["revision"], "physical": true });
    gateway.ask_once("/v3/kv/compaction", &compaction, PATIENT).await.map_err(failed)?;
    run(command(&mesh.sandbox, &members)?.args(["--command-timeout=2m", "defrag"])).await?;
    let mut value = vec![0_u8; VALUE_BYTES];
    for key in 0..megabytes * KEYS_PER_MEGABYTE {
        rand::fill(&mut value[..]);
        let body = json!({ "key": encode(&format!("bulk/{key}")), "value": BASE64_STANDARD.encode(&value) });
        gateway.ask_once(PUT, &body, PATIENT).await.map_err(failed)?;
    }
    Ok(())
}

async fn with_pilots(mesh: &Mesh) -> Result<f64, StoryError> {
    let begun = Instant::now();
    run_pilot(mesh.sandbox.options(), &["backup", "create", mesh.sandbox.set_name()]).await?;
    Ok(begun.elapsed().as_secs_f64())
}

async fn with_tools(mesh: &Mesh) -> Result<f64, StoryError> {
    let layout = &mesh.sandbox.options().layout;
    let (snapshot, destination) = (layout.root().join("snapshot.db"), folder(layout).with_file_name("rclone"));
    let member: Vec<_> = mesh.sandbox.contacts().borrow().iter().copied().take(1).collect();
    let begun = Instant::now();
    run(command(&mesh.sandbox, &member)?.args(["snapshot", "save"]).arg(&snapshot)).await?;
    run(Command::new("rclone").arg("copy").arg(&snapshot).arg(&destination)).await?;
    let seconds = begun.elapsed().as_secs_f64();
    std::fs::remove_file(snapshot).map_err(failed)?;
    std::fs::remove_dir_all(destination).map_err(failed)?;
    Ok(seconds)
}
