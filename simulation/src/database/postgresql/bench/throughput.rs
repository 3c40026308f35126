//! `pgbench` on the pilots' cluster, and on three servers with the same replication and no pilots.

use super::{await_standbys, rest, to_primary};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::{admin, figure, ratios};
use crate::database::postgresql::plain::{PlainServer, run_client};
use crate::database::postgresql::sql::Target;
use crate::sandbox::process_tree::Frozen;
use crate::scenario::sandbox::{PATIENCE, StoryError, failed};

/// The least throughput with pilots, as a share of that without.
const AIM: f64 = 0.95;
const INITIALIZE: [&str; 3] = ["--initialize", "--quiet", "--scale=4"];
const RUN: [&str; 3] = ["--no-vacuum", "--client=4", "--time=10"];
/// The pilots' settings that affect a commit, as lines of `postgresql.conf`.
const SETTINGS: &str = "SELECT format('%s = %L', name, current_setting(name)) FROM pg_settings \
    WHERE name IN ('wal_level', 'wal_log_hints', 'wal_keep_size', 'hot_standby_feedback', 'maintenance_work_mem', \
    'wal_receiver_status_interval', 'max_wal_senders', 'max_connections')";

/// The figures are times, because a figure's aim is an upper bound.
pub(super) async fn compare(mesh: &Mesh, repeat: usize) -> Result<[Figure; 3], BenchError> {
    rest(mesh).await?;
    eprintln!("starting three servers without pilots");
    let mut primary = plain_server(mesh, 0)?;
    initialize_primary(mesh, &primary).await?;
    primary.start().await?;
    let _standbys = start_standbys(mesh, &primary).await?;
    let without_pilots = Target::member(primary.contact(), &admin(mesh)?);
    for target in [&to_primary(mesh)?, &without_pilots] {
        run_client(&mesh.sandbox, "pgbench", &INITIALIZE, target).await?;
    }
    let mut piloted = Vec::new();
    let mut plain = Vec::new();
    let load = Load::begin();
    for round in 1..=repeat {
        eprintln!("pgbench, {round} of {repeat}");
        rest(mesh).await?;
        piloted.push(run(mesh, &to_primary(mesh)?, &RUN).await?);
        let pods = freeze_pods(mesh);
        plain.push(run(mesh, &without_pilots, &RUN).await?);
        drop(pods);
    }
    let load = load.end();
    let ratios = ratios(&piloted, &plain);
    Ok([
        figure("pgbench: 1000 transactions", "s", None, piloted, load),
        figure("pgbench, without pilots: 1000 transactions", "s", None, plain, load),
        figure("pgbench: time, against that without pilots", "x", Some(1.0 / AIM), ratios, load),
    ])
}

/// What the pilots use when idle would otherwise slow both sides, and so cancel out.
pub(super) fn freeze_pods(mesh: &Mesh) -> Frozen {
    Frozen::new(mesh.sandbox.pods().into_iter().flat_map(|pod| pod.processes.into_values()))
}

fn plain_server(mesh: &Mesh, number: u8) -> Result<PlainServer, StoryError> {
    let data = mesh.sandbox.options().layout.volume(&format!("plain-{number}"));
    PlainServer::numbered(&mesh.sandbox, data, number)
}

/// Creates the data of a primary whose commits wait for one standby.
pub(super) async fn initialize_primary(mesh: &Mesh, primary: &PlainServer) -> Result<(), StoryError> {
    primary.initialize_with(&["--data-checksums"]).await?;
    for line in to_primary(mesh)?.client().column(SETTINGS).await? {
        primary.append("postgresql.conf", &line)?;
    }
    primary.append("postgresql.conf", "synchronous_standby_names = 'ANY 1 (*)'")
}

/// Starts two standbys of that primary.
pub(super) async fn start_standbys(mesh: &Mesh, primary: &PlainServer) -> Result<Vec<PlainServer>, StoryError> {
    let source = Target::member(primary.contact(), &admin(mesh)?);
    let mut standbys = Vec::new();
    for number in 1..=2 {
        let mut standby = plain_server(mesh, number)?;
        standby.sizes = primary.sizes;
        standby.copy(&source, &["--write-recovery-conf", "--create-slot", &format!("--slot=plain_{number}")]).await?;
        standby.spawn()?;
        standbys.push(standby);
    }
    await_standbys(&source.client()).await?;
    Ok(standbys)
}

/// The seconds that a thousand transactions take, beginning at a checkpoint.
pub(super) async fn run(mesh: &Mesh, target: &Target, options: &[&str]) -> Result<f64, StoryError> {
    let primary = target.clone().client();
    primary.run("CHECKPOINT", PATIENCE).await?;
    await_standbys(&primary).await?;
    let report = run_client(&mesh.sandbox, "pgbench", options, target).await?;
    let rate = rate_in(&report).ok_or_else(|| failed(format!("pgbench reports no rate: {report}")))?;
    await_standbys(&primary).await?;
    Ok(1000.0 / rate)
}

fn rate_in(report: &str) -> Option<f64> {
    let line = report.lines().find_map(|line| line.strip_prefix("tps = "))?;
    line.split(' ').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_read_from_the_report() {
        let report = "latency average = 3.200 ms\ntps = 1250.500000 (without initial connection time)\n";
        assert_eq!(rate_in(report), Some(1250.5));
        assert_eq!(rate_in("latency average = 3.200 ms\n"), None);
    }
}
