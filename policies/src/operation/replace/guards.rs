//! The preconditions of an approved replacement.

use crate::assess::availability::not_all_serving;
use crate::assess::loss::Lost;
use crate::assess::peers::{line_of, without_pod_beyond_the_size};
use crate::assess::replicas::{Replicas, SingleCopies};
use crate::assess::{approval, down, jobs, takeover, upgrade};
use crate::database;
use crate::guard::{self, Blocked, Check, Guard, wait_if};
use crate::job::repair;
use crate::plan::Rule;
use crate::world::Context;
use protocol::record::ClusterState;

/// The lost members and the rest of the cluster.
struct Replacement<'a> {
    /// The member that is replaced first.
    first: &'a Lost<'a>,
    lost: &'a [Lost<'a>],
    /// The cluster state without the lost members.
    survivors: ClusterState,
}

/// Checked before members are declared lost.
const GUARDS: &[fn(&Context<'_>, &Replacement<'_>) -> Check] = &[
    |cx, _| data_has_other_replicas(cx),
    survivors_serve,
    survivors_have_a_leader,
    survivors_agree_on_schema,
    other_lost_members_removed,
    survivors_see_it_down,
    |cx, _| only_joiner_is_unrecorded(cx),
    |cx, replacement| replacement.lost.iter().try_for_each(|lost| guard::version_fits(cx, lost.name)),
    survivors_cleaned_up,
    survivors_repaired,
    |cx, _| guard::old_commands_expired(cx),
];

/// Checked before the replacement of a member that was declared lost earlier is opened.
pub(super) const BEFORE_NEXT: &[Guard] = &[|cx, _| guard::old_commands_expired(cx)];

pub(crate) fn may_replace(cx: &Context<'_>, first: &Lost<'_>, lost: &[Lost<'_>]) -> Check {
    let mut survivors = if cx.world.database_rules().joins_beside_down_voter() {
        down::without_left_out(cx.world, cx.record).into_owned()
    } else {
        cx.record.clone()
    };
    survivors.members.retain(|name, _| !lost.iter().any(|lost| lost.name == name));
    guard::check(cx, &Replacement { first, lost, survivors }, GUARDS)
}

fn removes_then_adds(cx: &Context<'_>) -> bool {
    cx.world.traits.replacement == database::Replacement::RemoveThenAdd
}

fn data_has_other_replicas(cx: &Context<'_>) -> Check {
    // Such a database knows whether data is lost, and the approval accepts that.
    if removes_then_adds(cx) {
        return Ok(());
    }
    let replicas = Replicas::of(cx.world, cx.record);
    // An unrepaired step needs a user's approval, but must not block: its repair waits for this replacement.
    if replicas.single == SingleCopies::All {
        let why = format!(
            "no {} has a second replica to stream from: restore its volume, or raise a replication factor to continue \
             without its data",
            cx.world.wording().user_data
        );
        return Err(Blocked::wait(Rule::ReplicasKeepHomes, why));
    }
    match replicas.promised {
        Some(factor) if factor > 1 => Ok(()),
        Some(_) => Err(Blocked::wait(Rule::ReplicasKeepHomes, "no data has a second replica to stream from")),
        None => Err(Blocked::wait(Rule::UnknownHolds, "no member has reported its replication factors")),
    }
}

fn survivors_serve(cx: &Context<'_>, replacement: &Replacement<'_>) -> Check {
    let Some(why) = not_all_serving(cx.world, &replacement.survivors, None) else { return Ok(()) };
    let why = format!("the replacement needs all other members serving: {why}");
    // A pod that was scaled away comes back when that scale-in is refused, so the scale-in must get its turn.
    let scaled_away = replacement.survivors.members.keys().any(|name| without_pod_beyond_the_size(cx.world, name));
    Err(if scaled_away { Blocked::defer(Rule::AllServing, why) } else { Blocked::wait(Rule::AllServing, why) })
}

/// No member is admitted without a leader, and a retired volume is of no use if it turns up again. Each member must also
/// have seen every lost one go, or it may still count their data as available.
fn survivors_have_a_leader(cx: &Context<'_>, replacement: &Replacement<'_>) -> Check {
    if !removes_then_adds(cx) {
        return Ok(());
    }
    let objection = replacement.survivors.members.keys().find_map(|name| {
        if cx.world.admin(name).is_none_or(|report| report.available.is_none()) {
            return Some(format!("{name} has no elected {}", cx.world.traits.terms.leader));
        }
        let ring = cx.world.live_report(name)?.ring.as_deref()?;
        let is_up = |lost: &&Lost<'_>| line_of(ring, &lost.member.identity).is_some_and(|line| line.up != Some(false));
        replacement.lost.iter().find(is_up).map(|lost| format!("{name} still sees node {} up", lost.member.identity))
    });
    wait_if(Rule::PeersDecide, objection)
}

/// Different release lines have different schemas until the rollout ends, and the rollout needs the lost member.
fn survivors_agree_on_schema(cx: &Context<'_>, replacement: &Replacement<'_>) -> Check {
    if upgrade::mixed(cx.world, &replacement.survivors).is_some() {
        return Ok(());
    }
    guard::schema_agreed(cx.world, &replacement.survivors, None)
}

fn other_lost_members_removed(cx: &Context<'_>, replacement: &Replacement<'_>) -> Check {
    let must_go = takeover::in_the_way(cx.world, cx.record, replacement.lost);
    wait_if(Rule::PeersDecide, must_go.iter().find_map(|lost| in_ring(cx, replacement, lost)))
}

/// If the user has removed the member from the ring, nothing sees it, and its replacement joins like a new member.
fn survivors_see_it_down(cx: &Context<'_>, replacement: &Replacement<'_>) -> Check {
    let identity = &replacement.first.member.identity;
    let removed = in_ring(cx, replacement, replacement.first).is_none();
    let objection = replacement.survivors.members.keys().find_map(|other| {
        let ring = cx.world.live_report(other).and_then(|report| report.ring.as_deref());
        match ring.and_then(|ring| line_of(ring, identity)).map(|line| line.up) {
            Some(Some(true)) => Some(format!("{other} still sees host ID {identity} up")),
            Some(Some(false)) => None,
            Some(None) | None if removed => None,
            Some(None) => Some(format!("{other} does not know yet whether host ID {identity} is up")),
            None => Some(format!("{other} does not see host ID {identity}")),
        }
    });
    wait_if(Rule::PeersDecide, objection)
}

fn in_ring(cx: &Context<'_>, replacement: &Replacement<'_>, lost: &Lost<'_>) -> Option<String> {
    takeover::still_in_the_ring(cx.world, &replacement.survivors, lost.name, &lost.member.identity)
}

/// While a member bootstraps, the unrecorded host ID in the ring is its own.
fn only_joiner_is_unrecorded(cx: &Context<'_>) -> Check {
    if takeover::takes_over(cx.world, cx.record) { Ok(()) } else { guard::no_unknown_ring_member(cx) }
}

fn survivors_cleaned_up(cx: &Context<'_>, replacement: &Replacement<'_>) -> Check {
    wait_if(Rule::CleanupFirst, approval::cleanup_first(cx.world, cx.record, replacement.lost))
}

fn survivors_repaired(cx: &Context<'_>, replacement: &Replacement<'_>) -> Check {
    let Some((_, job)) = repair::next_repair(cx.world, cx.record, replacement.lost) else { return Ok(()) };
    Err(Blocked::wait(Rule::ReplaceByApproval, format!("replacement waits for repair: {}", jobs::progress(&job))))
}
