//! A group without pilots, on disks that can be made sick.

use super::group::PlainGroup;
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::sick_disks::Peer;

pub(super) async fn start(mesh: &Mesh) -> Result<Peer, BenchError> {
    let disks = Peer::disks(mesh, &[0, 1, 2].map(PlainGroup::volume))?;
    let group = PlainGroup::form(&mesh.sandbox).await?;
    // The first member has bootstrapped the group.
    Ok(Peer { name: "without pilots", contacts: group.contacts(), primary: 0, servers: Box::new(group), disks })
}
