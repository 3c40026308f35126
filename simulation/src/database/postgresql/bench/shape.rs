//! Backups of many tables, of much data and of many files, with the settings of a 4Gi pod and a distant bucket.

use super::backup::{clone_source, settle, until_first_commit};
use super::data::Data;
use super::pgbackrest::PgBackRest;
use super::{members, rest, to_primary};
use crate::bench::family::Benchmark;
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::backup::{MEMORY_AIM, delete_all, restore_latest};
use crate::bench::voters::memory::with_peak;
use crate::bench::voters::shape::{OBJECTS_AIM, back_up_twice, compare_idle, idle_cpu, schemas};
use crate::bench::voters::{admin, figure};
use crate::database::postgresql::sql::Target;
use crate::scenario::sandbox::{PATIENCE, StoryError, failed};
use async_trait::async_trait;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

/// What the pilot derives from a memory limit of 4Gi and a volume of 32Gi or more.
pub(super) const POD_OF_4_GI: &[&str] = &[
    "shared_buffers=1GB",
    "effective_cache_size=3GB",
    "maintenance_work_mem=256MB",
    "min_wal_size=80MB",
    "max_wal_size=4GB",
];
/// The database with the many tables.
const TENANTS: &str = "tenants";
const CATALOGS: &str = "SELECT tablename FROM pg_tables WHERE schemaname = 'pg_catalog'";
/// The most that a step should take, as a multiple of pgBackRest's.
const BACKUP_AIM: f64 = 0.8;
const RESTORE_AIM: f64 = 1.0;
/// So many generated files are links to one.
const LINKS: u32 = 1000;

/// What the cluster holds besides one table of `megabytes`.
#[derive(Clone, Copy)]
pub(super) enum Extra {
    Tables(u32),
    Files(u32),
}

pub(super) struct Shape {
    pub(super) megabytes: u32,
    pub(super) extra: Extra,
    pub(super) members: usize,
}

#[async_trait(?Send)]
impl Benchmark for Shape {
    fn members(&self) -> usize {
        self.members
    }

    fn database_settings(&self) -> Option<String> {
        Some(POD_OF_4_GI.join("\n"))
    }

    fn needs_bucket(&self) -> bool {
        true
    }

    async fn measure(
        &self,
        mesh: &Mesh,
        _: usize,
        idle: Duration,
        figures: &mut Vec<Figure>,
    ) -> Result<(), BenchError> {
        rest(mesh).await?;
        let megabytes = self.megabytes;
        eprintln!("loading {megabytes} MB");
        let data = Data::load(&to_primary(mesh)?.client(), megabytes).await?;
        match self.extra {
            Extra::Tables(tables) => {
                let shape = format!("{megabytes} MB, {tables} tables");
                to_primary(mesh)?.client().execute(&format!("CREATE DATABASE {TENANTS}")).await?;
                settle(mesh).await?;
                if tables > 0 {
                    let without = idle_cpu(mesh, idle).await;
                    create_tables(mesh, tables).await?;
                    settle(mesh).await?;
                    figures.extend(compare_idle(mesh, &shape, idle, without).await);
                }
                compare(mesh, &shape, &data, tables, figures).await
            }
            Extra::Files(files) => {
                generate_files(mesh, files).await?;
                settle(mesh).await?;
                back_up_twice(mesh, &format!("{megabytes} MB, {files} files"), None, figures).await.map(drop)
            }
        }
    }
}

async fn compare(
    mesh: &Mesh,
    shape: &str,
    data: &Data,
    tables: u32,
    figures: &mut Vec<Figure>,
) -> Result<(), BenchError> {
    let mut tool = PgBackRest::find(&mesh.sandbox).await?;
    tool.use_bucket(mesh.bucket()?, POD_OF_4_GI);
    eprintln!("pgBackRest on a copy of {shape}");
    let load = Load::begin();
    let (theirs, _) = tool.measure(&mesh.sandbox, &clone_source(mesh).await?, data).await?;
    let backup = back_up_twice(mesh, shape, (tables > 0).then_some(OBJECTS_AIM), figures).await?;

    // Only a restore into an empty cluster needs no approval.
    to_primary(mesh)?.client().run(&format!("DROP DATABASE {TENANTS} (FORCE)"), PATIENCE).await.map_err(failed)?;
    delete_all(mesh).await?;
    rest(mesh).await?;
    eprintln!("restore of {shape}");
    let both = async { tokio::try_join!(restore_latest(mesh), until_first_commit(mesh)) };
    let ((complete, restore), peak) = with_peak(mesh, both).await?;
    for (what, unit, aim, value) in [
        ("restore, until the first commit", "s", None, restore),
        ("restore, until all members are back", "s", None, complete),
        ("peak memory of an agent, after the restore", "MB", Some(MEMORY_AIM), peak),
        ("backup with pgBackRest", "s", None, theirs.backup),
        ("restore with pgBackRest", "s", None, theirs.restore),
        ("backup, against pgBackRest", "x", Some(BACKUP_AIM), backup / theirs.backup),
        ("restore, against pgBackRest", "x", Some(RESTORE_AIM), restore / theirs.restore),
    ] {
        figures.push(figure(&format!("{shape}: {what}"), unit, aim, vec![value], load.end()));
    }
    data.check(&to_primary(mesh)?.client()).await?;
    let count = "SELECT count(*) FROM pg_tables WHERE schemaname LIKE 'tenant%'";
    Ok(to_primary(mesh)?.in_database(TENANTS).client().must_return(count, &tables.to_string()).await?)
}

async fn create_tables(mesh: &Mesh, tables: u32) -> Result<(), StoryError> {
    eprintln!("creating {tables} tables");
    let database = to_primary(mesh)?.in_database(TENANTS).client();
    for (schema, tables) in schemas(tables) {
        let mut statements = vec![format!("CREATE SCHEMA {schema}")];
        statements
            .extend(tables.map(|table| format!("CREATE TABLE {schema}.t{table} (id serial PRIMARY KEY, note text)")));
        database.run(&statements.join("; "), PATIENCE).await?;
    }
    // Otherwise autovacuum works on the catalogs during a measurement.
    let catalogs = database.column(CATALOGS).await?.join(", ");
    database.run(&format!("VACUUM ANALYZE {catalogs}"), PATIENCE).await?;
    Ok(())
}

/// Puts them into one directory of every member, because any may take the backup.
async fn generate_files(mesh: &Mesh, files: u32) -> Result<(), StoryError> {
    eprintln!("generating {files} files");
    for member in members(mesh) {
        let data = Target::member(member, &admin(mesh)?).client().text("SHOW data_directory").await?;
        let writing = tokio::task::spawn_blocking(move || write_files(&Path::new(&data).join("generated"), files));
        writing.await.map_err(failed)?.map_err(failed)?;
    }
    Ok(())
}

fn write_files(directory: &Path, files: u32) -> io::Result<()> {
    fs::create_dir(directory)?;
    let path = |number: u32| directory.join(number.to_string());
    for number in 0..files {
        match number % LINKS {
            0 => fs::write(path(number), format!("{number:1000}"))?,
            later => fs::hard_link(path(number - later), path(number))?,
        }
    }
    Ok(())
}
