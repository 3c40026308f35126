//! The longest pause in acknowledged writes during a rolling restart, with pilots and without.

use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::gap::longest_gap;
use crate::bench::voters::{figure, ratios, roll};
use crate::database::etcd::plain::{Member, PlainCluster};
use crate::database::etcd::{ENTRY, addresses};
use tokio::sync::watch;

/// The longest gap that the pilots should cause, in seconds.
const AIM: f64 = 0.5;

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
        piloted_gaps.push(longest_gap(&ENTRY, mesh.sandbox.contacts(), roll(mesh)).await?);
        let restart = async { plain.restart().await.map_err(BenchError::from) };
        plain_gaps.push(longest_gap(&ENTRY, plain_contacts.clone(), restart).await?);
        mesh.rest().await?;
    }
    plain.stop().await?;
    let (ratios, load) = (ratios(&piloted_gaps, &plain_gaps), load.end());
    figures.push(figure("rolling restart: longest write gap", "s", Some(AIM), piloted_gaps, load));
    figures.push(figure("restart by ordinal, without pilots: longest write gap", "s", None, plain_gaps, load));
    figures.push(figure("longest write gap, against that without pilots", "x", Some(1.0), ratios, load));
    Ok(())
}
