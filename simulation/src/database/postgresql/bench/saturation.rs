//! Saturating writes with the log archive on, against plain servers that recycle WAL and archive with pgBackRest.

use super::backup::settle;
use super::pgbackrest::PgBackRest;
use super::shape::POD_OF_4_GI;
use super::throughput::{freeze_pods, initialize_primary, run, start_standbys};
use super::{rest, to_primary};
use crate::bench::family::Benchmark;
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::{MEMBERS, admin, archive, figure};
use crate::database::postgresql::plain::run_client;
use crate::database::postgresql::sql::Target;
use crate::scenario::sandbox::voters::eventually;
use crate::scenario::sandbox::{StoryError, failed};
use async_trait::async_trait;
use std::time::{Duration, Instant};

/// The least throughput with pilots, as a share of that without.
const AIM: f64 = 0.97;
/// The size of `pgbench`'s tables at scale 1.
const MEGABYTES_PER_SCALE: u32 = 15;
const UNARCHIVED: &str = "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";

pub(super) struct Saturation {
    pub(super) megabytes: u32,
    pub(super) seconds: u32,
}

#[async_trait(?Send)]
impl Benchmark for Saturation {
    fn members(&self) -> usize {
        MEMBERS
    }

    fn database_settings(&self) -> Option<String> {
        Some(POD_OF_4_GI.join("\n"))
    }

    fn needs_bucket(&self) -> bool {
        true
    }

    async fn measure(&self, mesh: &Mesh, _: usize, _: Duration, figures: &mut Vec<Figure>) -> Result<(), BenchError> {
        rest(mesh).await?;
        eprintln!("starting three servers without pilots");
        let mut tool = PgBackRest::find(&mesh.sandbox).await?;
        tool.use_bucket(mesh.bucket()?, POD_OF_4_GI);
        let mut primary = tool.server(&mesh.sandbox)?;
        initialize_primary(mesh, &primary).await?;
        tool.start_archiving(&mut primary).await?;
        let _standbys = start_standbys(mesh, &primary).await?;

        let load = Load::begin();
        self.fill(mesh, &to_primary(mesh)?).await?;
        settle(mesh).await?;
        let piloted = self.saturate(mesh, &to_primary(mesh)?).await?;
        let ended = Instant::now();
        archive::catch_up(mesh).await?;
        let behind = ended.elapsed().as_secs_f64();

        let _pods = freeze_pods(mesh);
        let without_pilots = Target::member(primary.contact(), &admin(mesh)?);
        self.fill(mesh, &without_pilots).await?;
        let client = primary.client();
        eventually(async || client.must_return(UNARCHIVED, "0").await).await?;
        tokio::task::spawn_blocking(rustix::fs::sync).await.map_err(failed)?;
        let plain = self.saturate(mesh, &without_pilots).await?;
        for (what, unit, aim, value) in [
            ("1000 transactions", "s", None, piloted),
            ("until the archive has the last of them", "s", None, behind),
            ("1000 transactions without pilots", "s", None, plain),
            ("time, against that without pilots", "x", Some(1.0 / AIM), piloted / plain),
        ] {
            figures.push(figure(&format!("saturating writes: {what}"), unit, aim, vec![value], load.end()));
        }
        Ok(())
    }
}

impl Saturation {
    async fn fill(&self, mesh: &Mesh, target: &Target) -> Result<(), StoryError> {
        eprintln!("loading {} MB", self.megabytes);
        let scale = format!("--scale={}", self.megabytes.div_ceil(MEGABYTES_PER_SCALE));
        run_client(&mesh.sandbox, "pgbench", &["--initialize", "--quiet", &scale], target).await.map(drop)
    }

    async fn saturate(&self, mesh: &Mesh, target: &Target) -> Result<f64, StoryError> {
        eprintln!("pgbench for {} s", self.seconds);
        run(mesh, target, &["--no-vacuum", "--client=16", &format!("--time={}", self.seconds)]).await
    }
}
