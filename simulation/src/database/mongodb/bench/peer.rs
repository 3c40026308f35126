//! A replica set without pilots, on disks that can be made sick.

use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::sick_disks::Peer;
use crate::database::mongodb::plain::{Member, PlainSet};
use crate::sandbox::addresses;
use serde_json::json;

pub(super) async fn start(mesh: &Mesh) -> Result<Peer, BenchError> {
    let options = mesh.sandbox.options();
    let members = [0, 1, 2].map(|number| {
        let name = format!("plain-{number}");
        Member { data: options.layout.volume(&name), name, address: addresses::spare(options.octet, number) }
    });
    let disks = Peer::disks(mesh, &members.each_ref().map(|member| member.name.clone()))?;
    let set = PlainSet::form(&mesh.sandbox, &members, json!({})).await?;
    let primary = set.primary().await?;
    Ok(Peer { name: "without pilots", contacts: set.contacts.clone(), primary, servers: Box::new(set), disks })
}
