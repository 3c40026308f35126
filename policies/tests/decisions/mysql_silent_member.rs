//! While a MySQL group lists a member that does not answer, it keeps its primary and its other members.

use crate::voters::Cluster;
use crate::world::*;
use policies::database::mysql::{TRAITS, VERSION_RULES};
use policies::job::outcome;
use policies::plan::Reason;
use policies::world::SidecarFacts;
use protocol::command::CommandKind;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::regroup::{Group, Standing};
use protocol::request::SWITCHOVER;

const GROUP: Group = Group { generation: 4, lineage: 77 };
const MEMBERS: [u32; 3] = [0, 1, 2];
const WHY: &str = "the messages of c-0 do not reach another member";

/// Member 0 is the primary.
fn group(is_stalled: bool) -> Cluster {
    let mut cluster = Cluster::new(healthy(&MEMBERS, 3), &TRAITS, VERSION_RULES);
    for member in MEMBERS {
        let report = cluster.admin(member).group.get_or_insert_default();
        report.standing = Standing::Active;
        report.promised = GROUP.generation;
        report.last = Some(GROUP);
    }
    cluster.record().regroup.generation = GROUP.generation;
    pilot(&mut cluster.world, 0).database.dispensable = Some(!is_stalled);
    cluster.settle();
    cluster
}

fn commanded(cluster: &mut Cluster) -> Option<(PilotName, CommandKind)> {
    cluster.command().map(|(member, _, kind)| (member, kind))
}

fn hands_over(cluster: &mut Cluster) -> bool {
    matches!(commanded(cluster), Some((to, CommandKind::Switchover(_))) if to == name(0))
}

#[test]
fn switchover_is_refused() {
    let request = "1 to=c-1";
    let requested = |is_stalled: bool| {
        let mut cluster = group(is_stalled);
        cluster.world.set.requests.insert(SWITCHOVER.to_owned(), request.to_owned());
        cluster
    };
    assert!(hands_over(&mut requested(false)));

    let mut cluster = requested(true);
    cluster.write();
    let refusal = outcome(&cluster.record().jobs, SWITCHOVER, request).expect("handled").unwrap_err();
    assert!(refusal.contains(WHY), "{refusal}");
}

#[test]
fn switchover_waits_until_a_dead_member_is_expelled() {
    let request = "1 to=c-1";
    for is_expelled in [false, true] {
        let mut cluster = group(false);
        let dead = pilot(&mut cluster.world, 2);
        dead.database.phase = DatabasePhase::Restarting;
        dead.ring = None;
        if is_expelled {
            pilot(&mut cluster.world, 0).ring = Some(ring(&[0, 1]).into());
        }
        cluster.world.set.requests.insert(SWITCHOVER.to_owned(), request.to_owned());
        cluster.settle();
        let refusal = outcome(&cluster.record().jobs, SWITCHOVER, request).and_then(Result::err);
        assert_eq!(refusal.is_some_and(|why| why.starts_with("c-2 is down")), !is_expelled);
        assert_eq!(hands_over(&mut cluster), is_expelled);
    }
}

#[test]
fn deleted_secondary_keeps_serving() {
    for is_stalled in [false, true] {
        let mut cluster = group(is_stalled);
        pilot(&mut cluster.world, 1).database.terminating = true;
        let expected = (!is_stalled).then(|| (name(1), CommandKind::DrainForRestart));
        assert_eq!(commanded(&mut cluster), expected);
        let is_explained = |reason: &Reason| reason.subject == "c-1" && reason.fact.contains("keeps serving");
        assert_eq!(cluster.plan().reasons.iter().any(is_explained), is_stalled);
    }
}

#[test]
fn update_of_the_primarys_pilot_waits() {
    for is_stalled in [false, true] {
        let mut cluster = group(is_stalled);
        cluster.world.set.pilot = Some("pilot:2".to_owned());
        cluster.world.set.revision = Some("next".to_owned());
        for (member, pod) in &mut cluster.world.pods {
            let image = if *member == name(0) { "pilot:1" } else { "pilot:2" };
            pod.sidecar = Some(SidecarFacts { image: image.to_owned(), native: true, given: None, waits: None });
        }
        assert_eq!(hands_over(&mut cluster), !is_stalled, "{:?}", cluster.plan());
    }
}
