//! In which data centre and rack a member starts, and for how many copies its tokens are spread.
//!
//! Cassandra keeps the copies of a row in racks of their own where it can. So what data a member holds goes by its rack, and in
//! another one, or in another data centre, Cassandra does not start on it. Where racks are zones, a pod whose volume is reached from
//! several zones may come back in another; and a person may change the name of either: the member stays where its data was placed.

use super::rows::{Local, Peer};
use super::settings::Run;
use super::{Cassandra, Memory, notes, render, volume};
use driver_core::{StartContext, StartKind, VolumeError};
use protocol::database::VolumeState;
use std::io;
use std::path::Path;

impl Cassandra {
    /// Adds to what a start is rendered from in which data centre and rack it is, and in which racks the others are.
    ///
    /// # Errors
    /// When the volume cannot be read or written.
    pub(super) async fn placed(&self, mut context: StartContext) -> Result<StartContext, String> {
        if self.settings.run == Run::EntryPoint {
            // Its user's own variables and files say it.
            return Ok(context);
        }
        if context.kind == StartKind::Join {
            let mut joiner = None;
            for member in context.seeds.iter().filter(|member| **member != context.address) {
                match self.known_to(*member).await {
                    Ok((local, peers)) => joiner = join(&context, &local, &peers),
                    Err(error) => tracing::debug!(%member, error, "cannot read the racks from this member"),
                }
                if joiner.is_some() {
                    break;
                }
            }
            context = match (joiner, context.replaces) {
                (Some(joiner), _) => joiner,
                (None, None) => context,
                (None, Some(lost)) => {
                    return Err(format!("cannot replace {lost} yet: no member reported its rack"));
                }
            };
        }
        for (note, place) in [(notes::DATA_CENTER, &mut context.data_center), (notes::RACK, &mut context.rack)] {
            let placed = placed_in(&self.settings.volume, note, place).map_err(|error| error.to_string())?;
            if placed != *place {
                tracing::warn!(
                    note,
                    given = place,
                    "ignoring the configured datacenter or rack: a member with data cannot move"
                );
                *place = placed;
            }
        }
        Ok(context)
    }

    /// Notes where the running member is, once for each process: its data may be from before there were notes.
    pub(super) fn note_place(&self, memory: &mut Memory, local: &Local) {
        let (false, Some(center), Some(rack)) = (memory.place_noted, &local.data_center, &local.rack) else { return };
        let note = |note, place| notes::write(&self.settings.volume, note, place);
        match note(notes::DATA_CENTER, center).and_then(|()| note(notes::RACK, rack)) {
            Ok(()) => memory.place_noted = true,
            Err(error) => tracing::warn!(%error, center, rack, "cannot record the datacenter and rack on the volume"),
        }
    }
}

/// The data centre or rack that the data on the volume was placed for; where there is none yet, the one that is given, which is noted.
fn placed_in(volume: &Path, note: &str, given: &str) -> Result<String, VolumeError> {
    if volume::look(volume, None) == VolumeState::Empty {
        notes::write(volume, note, given)?;
        return Ok(given.to_owned());
    }
    let noted = notes::read(volume, note);
    let noted = noted.map_err(|source| VolumeError::Io { doing: "read", path: volume.join(note), source })?;
    match noted {
        None => Ok(given.to_owned()),
        Some(noted) if noted == given || render::check_name("the note", &noted).is_ok() => Ok(noted),
        Some(_) => {
            let source =
                io::Error::other("it holds no valid name; write the name that `nodetool status` shows into it");
            Err(VolumeError::Io { doing: "use", path: volume.join(note), source })
        }
    }
}

/// The start of a joiner as the member that it asked knows its place; `None` where that one does not.
///
/// It comes into the data centre of the others: alone in another one it would get no data. Who takes a lost member's part over comes
/// into that one's rack, too. Cassandra lets it up in any, and in another one rows would have homes that never got them.
fn join(context: &StartContext, local: &Local, peers: &[Peer]) -> Option<StartContext> {
    let (data_center, rack) = match context.replaces {
        Some(lost) => {
            let lost = peers.iter().find(|peer| peer.address == lost)?;
            (lost.data_center.clone()?, lost.rack.clone()?)
        }
        None => (local.data_center.clone().unwrap_or_else(|| context.data_center.clone()), context.rack.clone()),
    };
    if (&data_center, &rack) != (&context.data_center, &context.rack) {
        tracing::warn!(
            data_center,
            rack,
            "using the datacenter and rack that the cluster reports instead of the configured ones"
        );
    }
    let neighbors = peers.iter().filter(|peer| peer.data_center.as_ref().is_none_or(|name| *name == data_center));
    let racks = local.rack.iter().chain(neighbors.filter_map(|peer| peer.rack.as_ref())).cloned().collect();
    Some(StartContext { data_center, rack, racks, ..context.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;
    use crate::yaml::copies;
    use driver_core::testing::{MARKER, Pod};
    use std::net::IpAddr;

    fn joiner(rack: &str, racks: &[&str]) -> StartContext {
        let racks = racks.iter().map(|rack| (*rack).to_owned()).collect();
        StartContext { rack: rack.into(), racks, ..StartContext::example(StartKind::Join, &[]) }
    }

    #[test]
    fn tokens_are_spread_for_three_copies_unless_cassandra_would_refuse_the_member() {
        for (rack, racks, spread_for) in [
            ("a", &["a"][..], 3),
            ("b", &["a"], 3),
            ("c", &["a", "b"], 3),
            ("b", &["a", "b"], 1),
            ("b", &["a", "b", "c"], 3),
            ("a", &[], 1),
        ] {
            assert_eq!(copies(&joiner(rack, racks)), spread_for, "{rack} beside {racks:?}");
        }
        assert_eq!(copies(&StartContext { kind: StartKind::Found, ..joiner("a", &[]) }), 3);
    }

    #[test]
    fn a_joiner_comes_into_the_data_centre_of_the_others() {
        let other = Local { data_center: Some("dc0".into()), rack: Some("b".into()), ..Local::default() };
        let joined = join(&joiner("a", &[]), &other, &[]);
        assert_eq!(joined, Some(StartContext { data_center: "dc0".into(), ..joiner("a", &["b"]) }));
    }

    #[test]
    fn who_takes_a_lost_members_part_over_comes_into_its_rack_whatever_zone_its_own_pod_is_in() {
        let lost = IpAddr::from([10, 0, 0, 7]);
        let replaces = |rack: &str, racks: &[&str]| StartContext { replaces: Some(lost), ..joiner(rack, racks) };
        let other = Local { data_center: Some("dc1".into()), rack: Some("a".into()), ..Local::default() };
        let place = (Some("dc1".into()), Some("b".into()));
        let peer = Peer { address: lost, host_id: None, schema: None, data_center: place.0, rack: place.1 };
        assert_eq!(join(&replaces("c", &[]), &other, &[peer]), Some(replaces("b", &["a", "b"])));
        assert_eq!(join(&replaces("c", &[]), &other, &[]), None, "that one does not know it");
    }

    #[test]
    fn racks_of_another_datacenter_do_not_count() {
        let local = Local { data_center: Some("dc1".into()), rack: Some("a".into()), ..Local::default() };
        let data_center = Some("vms".into());
        let rack = Some("b".into());
        let foreign = Peer { address: [10, 0, 0, 7].into(), host_id: None, schema: None, data_center, rack };
        assert_eq!(join(&joiner("a", &[]), &local, &[foreign]), Some(joiner("a", &["a"])));
    }

    #[tokio::test]
    async fn a_member_returns_to_where_its_data_was_placed_whatever_its_pod_says_now() {
        let volume = tempfile::tempdir().expect("a folder");
        let settings = Settings::new(Run::Image { conf: "/c".into() }, volume.path().into(), "/r".into());
        let cassandra = Cassandra::new(settings);
        let first = StartContext { kind: StartKind::Found, ..joiner("a", &[]) };
        cassandra.placed(first.clone()).await.expect("can be noted");
        std::fs::create_dir(volume.path().join("data")).expect("a folder");
        std::fs::write(volume.path().join("data/x.db"), "").expect("a file");
        let returner = StartContext { kind: StartKind::Return, ..first };
        let changed = StartContext { data_center: "dc2".into(), rack: "b".into(), ..returner.clone() };
        assert_eq!(cassandra.placed(changed).await, Ok(returner));
    }

    #[test]
    fn a_member_stays_in_the_rack_that_its_data_was_placed_for() {
        let volume = tempfile::tempdir().expect("a folder");
        let started_in = |given: &str| placed_in(volume.path(), notes::RACK, given).expect("can be read");
        assert_eq!([started_in("a"), started_in("b")], ["a", "b"], "there is no data yet");
        std::fs::create_dir(volume.path().join("data")).expect("a folder");
        std::fs::write(volume.path().join("data/x.db"), "").expect("a file");
        assert_eq!([started_in("c"), started_in("b")], ["b", "b"]);
        // From before there were notes.
        std::fs::remove_file(volume.path().join(notes::RACK)).expect("it was there");
        assert_eq!(started_in("c"), "c");
    }

    #[test]
    fn note_that_is_a_link_a_fifo_or_no_name_is_refused_and_not_quoted() {
        let pod = Pod::new();
        std::fs::write(pod.at("data/x.db"), "").expect("a file");
        std::fs::write(pod.at("text"), MARKER).expect("a file");
        pod.link("link", "private/token");
        pod.fifo("fifo");
        for (note, why) in [("text", "no valid name"), ("link", "symbolic link"), ("fifo", "not a regular file")] {
            let error = placed_in(&pod.volume, note, "a").expect_err("refused").to_string();
            assert!(error.contains(why) && !error.contains(MARKER), "{error}");
        }
    }
}
