//! The longest pause in acknowledged writes during a rolling restart, with pilots and without.

use super::{figure, ratios, roll};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::database::etcd::plain::{Member, PlainCluster};
use crate::database::etcd::{ENTRY, addresses};
use crate::sandbox::client::{RowWriter, WriterSettings};
use crate::scenario::rows::await_first;
use crate::scenario::sandbox::{PATIENCE, failed, must};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;

/// The longest gap that the pilots should cause, in seconds.
const AIM: f64 = 0.5;
/// Gaps are measured to within one interval between two writes.
const WRITES_PER_SECOND: u32 = 100;

pub(super) async fn measure(mesh: &Mesh, repeat: usize, figures: &mut Vec<Figure>) -> Result<(), BenchError> {
    let options = mesh.sandbox.options();
    let member = |number: u8| {
        let name = format!("plain-{number}");
        Member { data: options.layout.volume(&name), name, peer_address: addresses::spare(options.octet, number) }
    };
    let mut plain = PlainCluster::start(&mesh.sandbox, &[0, 1, 2].map(member)).await?;
    let (_contacts, plain_contacts) = watch::channel(plain.contacts.clone());
    let (mut piloted_gaps, mut plain_gaps, load) = (Vec::new(), Vec::new(), Load::begin());
    for round in 1..=repeat {
        eprintln!("rolling restarts, {round} of {repeat}");
        piloted_gaps.push(longest_gap(mesh.sandbox.contacts(), roll(mesh)).await?);
        let restart = async { plain.restart().await.map_err(BenchError::from) };
        plain_gaps.push(longest_gap(plain_contacts.clone(), restart).await?);
        mesh.rest().await?;
    }
    plain.stop().await?;
    let (ratios, load) = (ratios(&piloted_gaps, &plain_gaps), load.end());
    figures.push(figure("rolling restart: longest write gap", "s", Some(AIM), piloted_gaps, load));
    figures.push(figure("restart by ordinal, without pilots: longest write gap", "s", None, plain_gaps, load));
    figures.push(figure("longest write gap, against that without pilots", "x", Some(1.0), ratios, load));
    Ok(())
}

/// Writes while `restart` runs, and returns the longest time between two acknowledgements in seconds.
async fn longest_gap(
    contacts: watch::Receiver<Vec<SocketAddr>>,
    restart: impl Future<Output = Result<(), BenchError>>,
) -> Result<f64, BenchError> {
    let keyspace = format!("gap-{:08x}", rand::random::<u32>());
    let settings = WriterSettings { keyspace, rows_per_second: WRITES_PER_SECOND, ..WriterSettings::default() };
    let mut writer = RowWriter::start_for(&ENTRY, contacts, settings);
    await_first(&writer, PATIENCE).await?;
    restart.await?;
    // Before the writer stops, because waiting for its last answers is no gap.
    let longest = writer.gaps(Duration::ZERO).iter().map(|gap| gap.to.saturating_sub(gap.from)).max();
    writer.stop().await;
    let missing = writer.read_back().await.map_err(failed)?.missing;
    must(missing.is_empty(), format!("the restart lost {} acknowledged keys", missing.len()))?;
    Ok(longest.unwrap_or_default().as_secs_f64())
}
