//! A backup to a local directory and its restore, at two sizes. The larger is compared with `mongodump` and `mongorestore`.

use super::dump::{self, COLLECTION, DATABASE, DOCUMENTS_PER_MEGABYTE, INDEXED};
use super::to_primary;
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::backup::{GROWTH, MEMORY_AIM, Seconds, create, growth, restore_latest};
use crate::bench::voters::figure;
use crate::bench::voters::memory::with_peak;
use crate::database::mongodb::distribution::TOOLS;
use crate::database::mongodb::pymongo::PATIENT;
use crate::sandbox::distribution::Progress;
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::{StoryError, failed, must};
use serde_json::json;
use std::fs;
use std::path::PathBuf;
use std::time::Instant;
use tokio::process::Command;

/// The most that a backup or a restore should take, as a multiple of the tool's time.
const AIM: f64 = 0.5;

/// Measures each size once. The larger is first, because the first backup starts the log archive, which would slow the tools.
pub(super) async fn measure(mesh: &Mesh, megabytes: u32, figures: &mut Vec<Figure>) -> Result<(), BenchError> {
    let finding = tokio::task::spawn_blocking(|| TOOLS.find(Progress::Shown));
    let bin = finding.await.map_err(failed)?.map_err(failed)?.bin;
    let tools = Tools { mesh, bin, directory: mesh.sandbox.options().layout.root().join("dump") };
    let load = Load::begin();

    let mongorestore = tools.refill(megabytes).await?;
    mesh.rest().await?;
    let mongodump = tools.dump().await?;
    let large = with_pilots(mesh, megabytes, figures).await?;
    let mut add = |what: &str, unit: &'static str, aim: Option<f64>, value: f64| {
        figures.push(figure(&format!("{megabytes} MB: {what}"), unit, aim, vec![value], load.end()));
    };
    add("mongodump", "s", None, mongodump);
    add("mongorestore", "s", None, mongorestore);
    add("backup, against mongodump", "x", Some(AIM), large.backup / mongodump);
    add("restore, against mongorestore", "x", Some(AIM), large.restore / mongorestore);

    tools.refill(megabytes / GROWTH).await?;
    mesh.rest().await?;
    let small = with_pilots(mesh, megabytes / GROWTH, figures).await?;
    figures.extend(growth(&small, &large, load.end()));
    Ok(())
}

async fn with_pilots(mesh: &Mesh, megabytes: u32, figures: &mut Vec<Figure>) -> Result<Seconds, BenchError> {
    eprintln!("backup and restore of {megabytes} MB");
    let load = Load::begin();
    let mut add = |what: &str, unit: &'static str, aim: Option<f64>, value: f64| {
        figures.push(figure(&format!("{megabytes} MB: {what}"), unit, aim, vec![value], load.end()));
    };

    let (backup, peak) = with_peak(mesh, create(mesh)).await?;
    add("backup", "s", None, backup);
    add("peak memory of an agent, after the backup", "MB", Some(MEMORY_AIM), peak);
    add("backup of the unchanged data", "s", None, create(mesh).await?);

    // Only a restore into an empty cluster needs no approval.
    delete_all(mesh).await?;
    let (restore, peak) = with_peak(mesh, restore_latest(mesh)).await?;
    mesh.rest().await?;
    check_data(mesh, megabytes).await?;
    add("restore, until all members are back", "s", None, restore);
    add("peak memory of an agent, after the restore", "MB", Some(MEMORY_AIM), peak);

    // The pilots take a backup after a restore. This one waits for it, so that it does not run beside the next measurement.
    create(mesh).await?;
    Ok(Seconds { backup, restore })
}

async fn delete_all(mesh: &Mesh) -> Result<(), StoryError> {
    let members = mesh.sandbox.contacts().borrow().clone();
    mesh.sandbox.database().delete_rows(&members, &mesh.sandbox.options().layout).await.map_err(failed)
}

async fn check_data(mesh: &Mesh, megabytes: u32) -> Result<(), StoryError> {
    let primary = to_primary(mesh);
    // With a query, the server counts the documents and does not estimate.
    let count = json!({ "count": COLLECTION, "query": { "_id": { "$gte": 0 } } });
    let counted = primary.command(DATABASE, "count", count, PATIENT).await.map_err(failed)?;
    let expected = megabytes * DOCUMENTS_PER_MEGABYTE;
    must(counted["n"] == expected, format!("the cluster has {} of {expected} documents", counted["n"]))?;
    let list = json!({ "listIndexes": COLLECTION });
    let listed = primary.command(DATABASE, "listIndexes", list, PATIENT).await.map_err(failed)?;
    let indexes = &listed["cursor"]["firstBatch"];
    must(indexes.as_array().map(Vec::len) == Some(INDEXED.len() + 1), format!("the cluster has the indexes {indexes}"))
}

/// `mongodump` and `mongorestore`, with their default options.
struct Tools<'a> {
    mesh: &'a Mesh,
    bin: PathBuf,
    /// The dump, which exists only during a step.
    directory: PathBuf,
}

impl Tools<'_> {
    /// Replaces all data with a new dump of this size, and returns the seconds that `mongorestore` took.
    async fn refill(&self, megabytes: u32) -> Result<f64, StoryError> {
        eprintln!("mongorestore of {megabytes} MB");
        delete_all(self.mesh).await?;
        let directory = self.directory.clone();
        let writing = tokio::task::spawn_blocking(move || dump::write(&directory, megabytes));
        writing.await.map_err(failed)?.map_err(failed)?;
        let seconds = self.time("mongorestore", &["--dir"]).await?;
        check_data(self.mesh, megabytes).await?;
        Ok(seconds)
    }

    async fn dump(&self) -> Result<f64, StoryError> {
        eprintln!("mongodump");
        self.time("mongodump", &["--db", DATABASE, "--out"]).await
    }

    /// Runs a tool on the primary, with the dump as its last argument, and then removes the dump.
    async fn time(&self, tool: &str, arguments: &[&str]) -> Result<f64, StoryError> {
        let hello = to_primary(self.mesh).admin("hello").await.map_err(failed)?;
        let primary = hello["me"].as_str().ok_or_else(|| failed(format!("the primary has no host: {hello}")))?;
        let mut command = Command::new(self.bin.join(tool));
        command.args(["--host", primary]).args(arguments).arg(&self.directory);
        let begun = Instant::now();
        run_to_end(&mut command).await?;
        let seconds = begun.elapsed().as_secs_f64();
        fs::remove_dir_all(&self.directory).map_err(failed)?;
        Ok(seconds)
    }
}
