//! Reading the racks of a cluster document.

use super::Spread;
use crate::names::{self, MAX_SET_CHARS};
use crate::pod::ZONE;
use crate::resource::Pod;
use crate::resource::read::LIST_ZONES;
use crate::resource::reader::{Found, Reader, Section};
use policies::policy::fault::FaultKind;
use policies::policy::file::Written;
use policies::world::Rack;

/// The most racks: more than any region has zones.
const MOST: usize = 16;
/// The longest name of one.
const LONGEST: usize = 20;

/// Those of the cluster of this name.
pub(super) fn read(reader: &mut Reader, found: &Found<'_>, cluster: &str, members: Option<u32>) -> Option<Vec<Rack>> {
    let items = if let Written::List(items) = &found.node.value { items.as_slice() } else { &[] };
    if !(1..=MOST).contains(&items.len()) {
        reader.beyond(
            found,
            &format!("be a list of 1 to {MOST} racks"),
            "for example, [{ name: a, zone: eu-west-1a }]",
        );
        return None;
    }
    if let Some(members) =
        members.filter(|members| usize::try_from(*members).is_ok_and(|members| members < items.len()))
    {
        let (many, rule) = (format!("{} racks", items.len()), format!("not exceed the number of members ({members})"));
        reader.fault(found.node.at, &found.path, FaultKind::Conflict, many, &rule, "raise spec.members");
    }
    let mut racks = Vec::new();
    for (number, node) in items.iter().enumerate() {
        // The set of the first has the cluster's name.
        let room = if number == 0 { LONGEST } else { MAX_SET_CHARS.saturating_sub(cluster.len() + 1) };
        let rack =
            read_rack(reader, &Found { path: format!("{}.{number}", found.path), node }, room.min(LONGEST), &racks);
        racks.extend(rack);
    }
    (racks.len() == items.len()).then_some(racks)
}

fn read_rack(reader: &mut Reader, found: &Found<'_>, longest: usize, before: &[Rack]) -> Option<Rack> {
    let s = reader.section(found, &["name", "zone"])?;
    let name = reader.needed(&s, "name", "add \"name: a\"").and_then(|found| {
        let rule =
            format!("be unique and at most {longest} lower-case letters, digits and dashes, starting with a letter");
        let keeps = |name: &str| {
            names::is_service(name) && name.len() <= longest && before.iter().all(|rack| rack.name != name)
        };
        reader.text_like(&found, keeps, &rule, "choose another name")
    });
    let zone = reader.needed(&s, "zone", LIST_ZONES).and_then(|found| reader.zone(&found));
    Some(Rack { name: name?, zone: zone? })
}

/// Nothing else names a rack or a zone beside them.
pub(super) fn check_placement(reader: &mut Reader, spec: &Section<'_>, spread: Option<Spread>, pod: Option<&Pod>) {
    let Some(racks) = spec.get("racks") else { return };
    let others = [
        ("spec.rack", spec.get("rack").is_some()),
        ("spec.spread.racks", spread.is_some_and(|spread| spread.racks.is_some())),
        ("a zone in spec.pod.nodeSelector", pod.and_then(|pod| pod.node_selector.as_ref()?.get(ZONE)).is_some()),
    ];
    for (other, _) in others.into_iter().filter(|(_, given)| *given) {
        let rule = format!("not be combined with {other}");
        reader.fault(racks.node.at, &racks.path, FaultKind::Conflict, "set".to_owned(), &rule, "remove one of the two");
    }
}
