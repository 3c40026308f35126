//! The benchmark's data as a dump, which the `mysql` client loads and `mysqldump` writes.

use super::to_primary;
use crate::bench::mesh::Mesh;
use crate::bench::voters::admin;
use crate::bench::voters::backup::DumpTools;
use crate::database::mysql::ENTRY;
use crate::database::mysql::plain::tool;
use crate::database::mysql::pymysql::Connection;
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::{StoryError, failed, must};
use rand::distr::{Alphanumeric, SampleString};
use serde_json::json;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::process::Command;

const ROWS_PER_MEGABYTE: u32 = 1_000;
/// As `mysqldump` begins a table: without checks, and with all its indexes.
const HEADER: &str = "SET UNIQUE_CHECKS = 0, FOREIGN_KEY_CHECKS = 0;\n\
    CREATE DATABASE IF NOT EXISTS bench;\n\
    USE bench;\n\
    CREATE TABLE orders (id BIGINT PRIMARY KEY, customer INT, created BIGINT, reference CHAR(16), note TEXT, terms TEXT, \
    KEY (customer), KEY (created), KEY (reference));\n\
    LOCK TABLES orders WRITE;\n";
/// The server's own defaults. The sandbox's smaller sizes would slow the load, and so favor the restore.
const DEFAULT_SIZES: &str =
    "SET GLOBAL innodb_buffer_pool_size = 134217728, GLOBAL innodb_redo_log_capacity = 104857600";
/// Only the benchmark's own time limit should end a statement on all the data.
const LONG: Duration = Duration::from_secs(36_000);

pub(super) struct Tools<'a>(pub(super) &'a Mesh);

impl DumpTools for Tools<'_> {
    const DUMP: &'static str = "mysqldump";
    const LOAD: &'static str = "loading a dump";
    const BACKUP_AIM: Option<f64> = None;
    const RESTORE_AIM: f64 = 1.0 / 3.0;

    /// The time ends when every member has applied the rows, as that of a restore does.
    async fn load(&self, megabytes: u32) -> Result<f64, StoryError> {
        let file = self.file();
        tokio::task::spawn_blocking(move || write(&file, megabytes)).await.map_err(failed)?.map_err(failed)?;
        let members = self.members()?;
        for member in &members {
            member.execute(DEFAULT_SIZES).await?;
        }
        let mut command = self.on_primary("mysql").await?;
        command.stdin(File::open(self.file()).map_err(failed)?);
        let begun = Instant::now();
        run_to_end(&mut command).await?;
        let executed = to_primary(self.0)?.text("SELECT @@gtid_executed").await?;
        for member in &members {
            member.run(&format!("DO WAIT_FOR_EXECUTED_GTID_SET('{executed}')"), LONG).await.map_err(failed)?;
        }
        self.finish(begun)
    }

    async fn dump(&self) -> Result<f64, StoryError> {
        let mut command = self.on_primary("mysqldump").await?;
        command.args(["--single-transaction", "--set-gtid-purged=OFF", "bench", "--result-file"]).arg(self.file());
        let begun = Instant::now();
        run_to_end(&mut command).await?;
        self.finish(begun)
    }

    async fn check(&self, megabytes: u32) -> Result<(), StoryError> {
        // Each count reads one index, and fails if that is missing.
        let counts = ["customer", "created", "reference"].map(|index| {
            format!("(SELECT COUNT(*) FROM bench.orders FORCE INDEX ({index}) WHERE {index} IS NOT NULL)")
        });
        let found = to_primary(self.0)?.run(&format!("SELECT {}", counts.join(", ")), LONG).await.map_err(failed)?;
        let rows = megabytes * ROWS_PER_MEGABYTE;
        must(found == json!([[rows, rows, rows]]), format!("the indexes have {found} of {rows} rows"))
    }
}

impl Tools<'_> {
    /// The dump, which exists only during a step.
    fn file(&self) -> PathBuf {
        self.0.sandbox.options().layout.root().join("dump.sql")
    }

    /// Removes the dump, and returns the step's seconds.
    fn finish(&self, begun: Instant) -> Result<f64, StoryError> {
        let seconds = begun.elapsed().as_secs_f64();
        fs::remove_file(self.file()).map_err(failed)?;
        Ok(seconds)
    }

    fn members(&self) -> Result<Vec<Connection>, StoryError> {
        let root = admin(self.0)?;
        let contacts = self.0.sandbox.contacts().borrow().clone();
        Ok(contacts.into_iter().map(|member| Connection::to_member(member, &root)).collect())
    }

    async fn on_primary(&self, name: &str) -> Result<Command, StoryError> {
        let host = to_primary(self.0)?.text("SELECT @@report_host").await?;
        let primary = SocketAddr::new(host.parse().map_err(failed)?, ENTRY.client_port);
        tool(&self.0.sandbox, name, primary, &admin(self.0)?)
    }
}

/// Writes one `INSERT` per megabyte, as `mysqldump` does.
fn write(path: &Path, megabytes: u32) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    file.write_all(HEADER.as_bytes())?;
    for first in (0..megabytes).map(|megabyte| megabyte * ROWS_PER_MEGABYTE) {
        let rows: Vec<String> = (first..first + ROWS_PER_MEGABYTE).map(row).collect();
        writeln!(file, "INSERT INTO orders VALUES {};", rows.join(","))?;
    }
    writeln!(file, "UNLOCK TABLES;")?;
    file.flush()
}

/// A row of 1,000 bytes, of which half is random.
fn row(id: u32) -> String {
    let reference = Alphanumeric.sample_string(&mut rand::rng(), 16);
    let note = Alphanumeric.sample_string(&mut rand::rng(), 484);
    let customer = rand::random::<u16>();
    let start = format!("({id},{customer},{},'{reference}','{note}','", u64::from(id) * 1_000);
    format!("{start:x<997}')")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_and_their_commas_have_the_size_that_the_figures_name() {
        for id in [0, 9_999_999] {
            assert_eq!(row(id).len() + 1, 1_000);
        }
    }
}
