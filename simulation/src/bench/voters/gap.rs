//! The longest pause in acknowledged writes during a disruption.

use super::{figure, ratios};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::database::Entry;
use crate::sandbox::client::{RowWriter, WriterSettings};
use crate::sandbox::engine::pilot_command;
use crate::sandbox::manifests::NAMESPACE;
use crate::scenario::rows::await_first;
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::{PATIENCE, StoryError, failed, must};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::watch;

/// Gaps are measured to within one interval between two writes.
const WRITES_PER_SECOND: u32 = 100;

/// Starts a client in a new keyspace, and waits for its first acknowledgements.
pub(crate) async fn start_writer(
    database: &'static Entry,
    contacts: watch::Receiver<Vec<SocketAddr>>,
    user: WriterSettings,
) -> Result<RowWriter, StoryError> {
    let keyspace = format!("gap-{:08x}", rand::random::<u32>());
    let settings = WriterSettings { keyspace, rows_per_second: WRITES_PER_SECOND, ..user };
    let writer = RowWriter::start(database, contacts, settings);
    await_first(&writer, PATIENCE).await?;
    Ok(writer)
}

/// Writes until `disruption` has ended and writes are acknowledged again. Returns the longest time between two acknowledgements in
/// seconds.
pub(crate) async fn longest_gap(
    database: &'static Entry,
    contacts: watch::Receiver<Vec<SocketAddr>>,
    disruption: impl Future<Output = Result<(), BenchError>>,
) -> Result<f64, BenchError> {
    let mut writer = start_writer(database, contacts, WriterSettings::default()).await?;
    disruption.await?;
    // More than the answers that can have been under way.
    let wanted = writer.acknowledged() + u64::from(WRITES_PER_SECOND);
    while writer.acknowledged() < wanted {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    // Before the writer stops, because waiting for its last answers is no gap.
    let longest = writer.gaps(Duration::ZERO).iter().map(|gap| gap.to.saturating_sub(gap.from)).max();
    writer.stop().await;
    let missing = writer.read_back().await.map_err(failed)?.missing;
    must(missing.is_empty(), format!("{} acknowledged writes were lost", missing.len()))?;
    Ok(longest.unwrap_or_default().as_secs_f64())
}

/// Runs `pilot switchover` to its end.
pub(crate) async fn switch_over_to(mesh: &Mesh, pod: &str) -> Result<(), StoryError> {
    let options = mesh.sandbox.options();
    let program = pilot_command(options).map_err(failed)?;
    let mut command = Command::new(&program[0]);
    command.args(&program[1..]).args(["switchover", pod, "-n", NAMESPACE]);
    command.env("KUBECONFIG", options.layout.kubeconfig("admin"));
    run_to_end(&mut command).await.map(drop)
}

/// The gaps after a killed primary with pilots and without, and their ratio, which should be at most `aim`.
pub(crate) fn failover_figures(piloted: Vec<f64>, plain: Vec<f64>, aim: f64, load: Load) -> [Figure; 3] {
    let ratios = ratios(&piloted, &plain);
    [
        figure("killed primary: write gap", "s", None, piloted, load),
        figure("killed primary, without pilots: write gap", "s", None, plain, load),
        figure("killed primary: write gap, against that without pilots", "x", Some(aim), ratios, load),
    ]
}
