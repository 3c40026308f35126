//! etcd without pilots, on disks that can be made sick.

use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::sick_disks::Peer;
use crate::database::etcd::gateway::{Gateway, PATIENT};
use crate::database::etcd::plain::{Member, PlainCluster};
use crate::sandbox::addresses;
use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::{StoryError, failed};
use serde_json::json;
use std::net::SocketAddr;

pub(super) async fn start(mesh: &Mesh) -> Result<Peer, BenchError> {
    let options = mesh.sandbox.options();
    let members = [0, 1, 2].map(|number| {
        let name = format!("plain-{number}");
        Member { data: options.layout.volume(&name), name, peer_address: addresses::spare(options.octet, number) }
    });
    let disks = Peer::disks(mesh, &members.each_ref().map(|member| member.name.clone()))?;
    let cluster = PlainCluster::start(&mesh.sandbox, &members).await?;
    let primary = leader(&cluster.contacts).await?;
    Ok(Peer { name: "without pilots", contacts: cluster.contacts.clone(), primary, servers: Box::new(cluster), disks })
}

async fn leader(members: &[SocketAddr]) -> Result<usize, StoryError> {
    for (index, member) in members.iter().enumerate() {
        let gateway = Gateway::new(&[*member], &WriterSettings::default());
        let status = gateway.ask("/v3/maintenance/status", &json!({}), PATIENT).await.map_err(failed)?;
        if status["leader"] == status["header"]["member_id"] {
            return Ok(index);
        }
    }
    Err(failed("the cluster without pilots has no leader"))
}
