//! The cluster name of a start. Cassandra refuses to start on data that was written under another name.

use super::settings::Ring;
use super::view::View;
use crate::{Run, Settings, notes, render, volume};
use anyhow::{Context, Error, bail};
use driver_core::VolumeError;
use protocol::database::VolumeState;
use protocol::datacenter::{RingProblem, RingProblemKind};
use std::net::IpAddr;
use std::path::Path;

/// Records the name on the volume. It is quoted, because a note loses its outer spaces.
pub(super) fn record(volume: &Path, name: &str) -> Result<(), VolumeError> {
    notes::write(volume, notes::CLUSTER_NAME, &serde_json::Value::from(name).to_string())
}

/// The name to start with: `wanted` on an empty volume, and otherwise the one that the data has.
///
/// Data without a note is from a release that knew only the `generated` name.
pub(super) fn for_start(volume: &Path, wanted: &str, generated: &str) -> anyhow::Result<String> {
    if volume::look(volume, None) == VolumeState::Empty {
        record(volume, wanted).map_err(Error::msg)?;
        return Ok(wanted.to_owned());
    }
    let unusable = || format!("cannot use {}", volume.join(notes::CLUSTER_NAME).display());
    let Some(noted) = notes::read(volume, notes::CLUSTER_NAME).with_context(unusable)? else {
        return Ok(generated.to_owned());
    };
    let name = serde_json::from_str::<String>(&noted).ok().filter(|name| render::is_cluster_name(name));
    name.context("write the cluster name into it, in double quotes").with_context(unusable)
}

/// Whether a joiner may take this ring's name. Another cluster's pod may have the address that one of the `members` last had, so a
/// name other than `wanted` counts only if the ring has most of them.
pub(super) fn is_own_ring(view: &View, wanted: &str, members: &[IpAddr]) -> bool {
    let known = members.iter().filter(|member| view.nodes.iter().any(|node| node.address == Some(**member)));
    view.cluster_name == wanted || known.count() * 2 > members.len()
}

/// Refuses a joiner whose earlier attempt wrote its data under another name than the members have.
pub(super) fn check_joiner(settings: &Settings, of_members: &str) -> anyhow::Result<()> {
    if settings.run == Run::EntryPoint {
        return Ok(());
    }
    let own = for_start(&settings.volume, of_members, of_members)?;
    if own == of_members {
        return Ok(());
    }
    bail!(
        "cannot join `{of_members}`: this volume was initialized for the cluster `{own}`. Set ring.clusterName to `{of_members}`, \
         and give this pod an empty volume"
    )
}

/// The problem, if `ring.clusterName` is not the name that the cluster has.
pub(super) fn conflict(view: &View, ring: &Ring) -> Option<RingProblem> {
    let wanted = ring.cluster_name.as_ref().filter(|wanted| **wanted != view.cluster_name)?;
    let message = format!(
        "a cluster cannot be renamed: set ring.clusterName to `{}` instead of `{wanted}`, which is ignored",
        view.cluster_name
    );
    Some(RingProblem::new(RingProblemKind::ClusterName, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joiner_does_not_take_the_name_of_a_cluster_at_a_reused_address() {
        let view = super::super::fixtures::view(&["dc1", "dc1"]);
        let members = |last: [u8; 2]| last.map(|byte| IpAddr::from([10, 0, 0, byte]));
        assert!(!is_own_ring(&view, "orders-0123", &members([0, 8])));
        assert!(is_own_ring(&view, "orders-0123", &members([0, 1])));
        assert!(is_own_ring(&view, "Shop", &members([0, 8])));
    }

    #[test]
    fn member_with_data_keeps_its_name() {
        let folder = tempfile::tempdir().unwrap();
        let start = |wanted: &str| for_start(folder.path(), wanted, "orders-0123").unwrap();
        assert_eq!([start("Typo"), start("Bob's shop ")], ["Typo", "Bob's shop "]);
        std::fs::create_dir(folder.path().join("data")).unwrap();
        std::fs::write(folder.path().join("data/x.db"), "").unwrap();
        assert_eq!(start("Other"), "Bob's shop ");
        let settings = Settings::new(Run::Image { conf: "/c".into() }, folder.path().into(), "/r".into());
        check_joiner(&settings, "Bob's shop ").unwrap();
        assert!(check_joiner(&settings, "Other").unwrap_err().to_string().contains("an empty volume"));
        std::fs::remove_file(folder.path().join(notes::CLUSTER_NAME)).unwrap();
        assert_eq!(start("Other"), "orders-0123");
    }
}
