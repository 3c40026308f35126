//! A backup to a local directory and its restore, at two sizes. The backup is compared with `etcdctl snapshot save` and `rclone copy`.

use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::backup::{GROWTH, MEMORY_AIM, Seconds, create, growth, restore_latest};
use crate::bench::voters::figure;
use crate::bench::voters::memory::with_peak;
use crate::database::etcd::etcdctl::{command, run};
use crate::database::etcd::gateway::{DELETE, Gateway, PATIENT, PUT, RANGE, encode, everything, number};
use crate::sandbox::backups::folder;
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::{StoryError, failed, must};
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

/// Measures each size once, because writing the data takes most of the time.
pub(super) async fn measure(mesh: &Mesh, megabytes: u32, figures: &mut Vec<Figure>) -> Result<(), BenchError> {
    let load = Load::begin();
    let small = measure_size(mesh, megabytes / GROWTH, figures).await?;
    let large = measure_size(mesh, megabytes, figures).await?;
    figures.extend(growth(&small, &large, load.end()));
    Ok(())
}

async fn measure_size(mesh: &Mesh, megabytes: u32, figures: &mut Vec<Figure>) -> Result<Seconds, BenchError> {
    eprintln!("backup and restore of {megabytes} MB");
    refill(mesh, megabytes).await?;
    let load = Load::begin();
    let mut add = |what: &str, unit: &'static str, aim: Option<f64>, value: f64| {
        figures.push(figure(&format!("{megabytes} MB: {what}"), unit, aim, vec![value], load.end()));
    };

    let (backup, peak) = with_peak(mesh, create(mesh)).await?;
    let tools = with_tools(mesh).await?;
    add("backup", "s", None, backup);
    add("etcdctl and rclone", "s", None, tools);
    add("backup, against those", "x", Some(AIM), backup / tools);
    add("peak memory of an agent, after the backup", "MB", Some(MEMORY_AIM), peak);

    // Only a restore into a cluster without keys needs no approval.
    gateway(mesh).ask_once(DELETE, &everything(), PATIENT).await.map_err(failed)?;
    let (restore, peak) = with_peak(mesh, restore_latest(mesh)).await?;
    mesh.rest().await?;
    check_keys(mesh, megabytes * KEYS_PER_MEGABYTE).await?;
    add("restore", "s", None, restore);
    add("peak memory of an agent, after the restore", "MB", Some(MEMORY_AIM), peak);
    Ok(Seconds { backup, restore })
}

fn gateway(mesh: &Mesh) -> Gateway {
    let members = mesh.sandbox.contacts().borrow().clone();
    Gateway::new(&members, &WriterSettings::default())
}

/// Replaces all data with random values, so that a backup can neither compress them nor reuse the previous one's chunks.
async fn refill(mesh: &Mesh, megabytes: u32) -> Result<(), StoryError> {
    let members = mesh.sandbox.contacts().borrow().clone();
    let gateway = gateway(mesh);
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

async fn check_keys(mesh: &Mesh, expected: u32) -> Result<(), StoryError> {
    let mut range = everything();
    range["count_only"] = json!(true);
    let answer = gateway(mesh).ask(RANGE, &range, PATIENT).await.map_err(failed)?;
    let found = number(&answer["count"]);
    must(found == u64::from(expected), format!("the restored cluster has {found} of {expected} keys"))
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
