//! New members: one at a time, by grant, confirmed by those who are members already.

mod begin;
pub(crate) mod failures;
mod old_data;

pub(crate) use begin::begin;

use super::replace;
use crate::assess::availability::not_all_serving;
use crate::assess::peers::{PeersSay, most_have_told, peers_say, peers_see_it_own_data, phase_word};
use crate::assess::stranger::{may_hold, owner_that_is_down, strangers};
use crate::assess::{loss, size, upgrade};
use crate::plan::record::{with_voter, without_voter, write};
use crate::plan::{Act, Decision, Plan, Rule};
use crate::policy::Limits;
use crate::reconcile::pods;
use crate::world::{RecordFacts, World};
use protocol::database::{DatabasePhase, RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, PilotName, Uid, Voter};
use protocol::order::{OldData, OrderKind, OrderName};
use protocol::record::{ClusterRecord, Intent, IntentKind, MemberRecord};
use protocol::report::Report;

/// The founder's start, until it serves: then it is the first member.
pub(crate) fn carry_on_forming(
    plan: Plan,
    world: &World,
    facts: &RecordFacts,
    intent: &Intent,
    founder: &Voter,
) -> Decision {
    let record = &facts.record;
    let Some(report) = world.live_report(&founder.name) else {
        return Ok(plan.wait(
            &founder.name,
            Rule::FoundOnce,
            "the first member's pilot has not reported, and no other member may initialize the cluster",
        ));
    };
    if report.about.claim.as_ref() != Some(&founder.claim) {
        return Ok(plan.wait(
            &founder.name,
            Rule::FoundOnce,
            "the first member's PVC was replaced after initialization began, so the cluster is not initialized on it",
        ));
    }
    if let (DatabasePhase::Serving, Some(identity)) = (report.database.phase, &report.database.identity) {
        let member = MemberRecord { claim: founder.claim.clone(), identity: identity.clone() };
        let fact = format!("{} is serving with host ID {identity}: the cluster is initialized", founder.name);
        return write(
            plan,
            world,
            facts,
            |r| {
                r.members.insert(founder.name.clone(), member);
                r.intent = None;
            },
            Rule::FoundOnce,
            fact,
        );
    }
    let kind = OrderKind::Found { cluster: record.cluster.clone() };
    Ok(order_start(plan, intent, &founder.name, report, kind, Rule::FoundOnce))
}

/// What a join and a replacement have in common: somebody starts as a new member.
#[derive(Clone, Copy)]
pub(crate) struct Joining<'a> {
    /// Who.
    pub(crate) joiner: &'a Voter,
    /// This lies on its claim and is moved aside first.
    pub(crate) move_aside: Option<&'a OldData>,
    /// Whose part it takes over, where that one's data is lost. That it is not wanted any more, or on another claim, gives no
    /// such join up: the lost member would stay in the ring for ever.
    pub(crate) replaces: Option<&'a DatabaseIdentity>,
}

/// A new member's start, until those who are members see it normal and up.
pub(crate) fn carry_on(
    plan: Plan,
    limits: Limits,
    world: &World,
    facts: &RecordFacts,
    intent: &Intent,
    joining: Joining<'_>,
) -> Decision {
    let record = &facts.record;
    let Joining { joiner, replaces, .. } = joining;
    let report = world.live_report(&joiner.name).filter(|r| r.about.claim.as_ref() == Some(&joiner.claim));
    let known = report.and_then(|r| r.database.identity.clone());
    let strange = strangers(world, record);
    let size = size::wanted(limits, world, record);
    let wanted = replaces.is_some() || !size.exclude(world, &joiner.name);
    // It does not say who it is before it serves. Somebody else may have ended a join that was given up: a wrong name here would have the
    // data of that one taken for lost.
    let may_be_another = report.is_some_and(|report| report.database.phase.is_down())
        || record.abandoned.keys().any(|name| *name != joiner.name);
    let candidate = known.clone().filter(|i| !record.retired.contains_key(i)).or_else(|| {
        match strange.iter().collect::<Vec<_>>().as_slice() {
            [(identity, RingStatus::Normal)] if !may_be_another => Some(identity.clone()),
            [] | [_, ..] => None,
        }
    });
    if let Some(identity) = &candidate {
        match peers_say(world, record, &joiner.name, identity) {
            PeersSay::Normal => {
                let fact = format!("{} has joined: its peers see host ID {identity} as up and normal", joiner.name);
                let member = MemberRecord { claim: joiner.claim.clone(), identity: identity.clone() };
                let ends = world.pods.get(&joiner.name).is_none_or(|pod| pod.terminating);
                return write(
                    plan,
                    world,
                    facts,
                    |r| {
                        r.members.insert(joiner.name.clone(), member);
                        // A pilot that is silent, or about to go, could be one voter too many: it counts when it is heard
                        // in a pod that stays.
                        if report.is_some() && !ends {
                            with_voter(r, joiner);
                        }
                        r.intent = None;
                    },
                    Rule::PeersDecide,
                    fact,
                );
            }
            PeersSay::Gone | PeersSay::Unsettled(_) => {}
        }
    }
    let Some(report) = report else {
        let pod = world.pod_that_ran(&joiner.name);
        let lost = loss::all_lost_names(world, record);
        let unseen = strange.is_empty() && most_have_told(world, record, &lost);
        if pod.is_none() && !wanted && unseen {
            return write(
                plan,
                world,
                facts,
                |r| {
                    // It may have been cut off only.
                    r.abandoned.insert(joiner.name.clone(), joiner.claim.clone());
                    r.intent = None;
                },
                Rule::JoinByGrant,
                format!("the join of {} is cancelled: it was scaled in and is not in the ring", joiner.name),
            );
        }
        if pod.is_none()
            && !wanted
            && let [(identity, _)] = strange.iter().collect::<Vec<_>>().as_slice()
            && peers_see_it_own_data(world, record, identity, &lost)
        {
            // It came to own data as its pod ended: it is a member with no pod, and has to leave like one. Its pilot
            // counts for nothing until it has been heard.
            let member = MemberRecord { claim: joiner.claim.clone(), identity: identity.clone() };
            let fact = format!(
                "{} was scaled in, but its host ID {identity} already owns data: it must be decommissioned",
                joiner.name
            );
            return write(
                plan,
                world,
                facts,
                |r| {
                    r.members.insert(joiner.name.clone(), member);
                    r.intent = None;
                },
                Rule::PeersDecide,
                fact,
            );
        }
        let claim = world.claims.get(&joiner.name).map(|c| &c.object.uid).filter(|uid| **uid != joiner.claim);
        if let (Some(claim), Some(identity), true) = (claim, replaces, unseen) {
            let joiner = Voter { name: joiner.name.clone(), claim: claim.clone() };
            let fact = format!("{} has a new PVC: the replacement of host ID {identity} continues on it", joiner.name);
            let change = |r: &mut ClusterRecord| {
                without_voter(r, &joiner.name);
                if let Some(intent) = &mut r.intent {
                    intent.kind = IntentKind::Replace { joiner, identity: identity.clone() };
                }
            };
            return write(plan, world, facts, change, Rule::ReplaceByApproval, fact);
        }
        if claim.is_some() && unseen {
            return write(
                plan,
                world,
                facts,
                |r| r.intent = None,
                Rule::JoinByGrant,
                format!(
                    "the join of {} is cancelled: it has a new PVC, and its earlier attempt is not in the ring",
                    joiner.name
                ),
            );
        }
        return Ok(plan.wait(&joiner.name, Rule::JoinByGrant, "the joining member's pilot has not reported"));
    };
    if let Some(identity) = owned_before_it_ended(world, record, intent, joiner, report) {
        let member = MemberRecord { claim: joiner.claim.clone(), identity: identity.clone() };
        let volume = match report.database.volume {
            Some(VolumeState::Empty) => "is empty: its data is lost",
            Some(_) | None => "holds that data: it is recorded as a member",
        };
        let fact = format!("host ID {identity} owns data in the ring, and the volume of {} {volume}", joiner.name);
        let change = |r: &mut ClusterRecord| {
            r.members.insert(joiner.name.clone(), member);
            r.intent = None;
        };
        return write(plan, world, facts, change, Rule::PeersDecide, fact);
    }
    if report.database.phase == DatabasePhase::Serving || !report.database.wants_start {
        let heard = match candidate.as_ref().map(|i| peers_say(world, record, &joiner.name, i)) {
            Some(PeersSay::Unsettled(heard)) => format!(": {heard}"),
            Some(PeersSay::Gone | PeersSay::Normal) | None => String::new(),
        };
        let progress =
            report.database.streaming.map_or(String::new(), |p| format!(", {} of {} bytes", p.done, p.total));
        let back = replace::is_back_in_the_ring(world, record).map_or(String::new(), |why| format!("; {why}"));
        return Ok(plan.wait(
            &joiner.name,
            Rule::PeersDecide,
            format!("{} is {}{progress}{heard}{back}", joiner.name, phase_word(report.database.phase)),
        ));
    }
    let told = || most_have_told(world, record, &loss::all_lost_names(world, record));
    let begun_by_nobody = strange.is_empty()
        && replaces.is_none()
        && match &report.database.volume {
            Some(VolumeState::Empty | VolumeState::Holds(_)) => true,
            // It may own data by now.
            Some(VolumeState::Begun(_)) => told(),
            Some(VolumeState::HoldsUnknown | VolumeState::Unreadable) | None => false,
        };
    let give_up = |plan: Plan, rule: Rule, fact: String| {
        // An order to begin may be on its way to it, perhaps of a coordinator before.
        if world.patience || world.told_to_join.contains(&joiner.name) {
            return Ok(plan.wait(&joiner.name, rule, fact));
        }
        let change = |r: &mut ClusterRecord| {
            // Its pilot may forget whose cluster that was.
            if report.database.volume != Some(VolumeState::Empty) {
                r.abandoned.insert(joiner.name.clone(), joiner.claim.clone());
            }
            r.intent = None;
        };
        write(plan, world, facts, change, rule, fact)
    };
    if begun_by_nobody
        && let Some(why) = upgrade::mixed(world, record).or_else(|| upgrade::keeps_out(world, record, report))
    {
        // The roll that makes them one waits for this operation to end.
        let fact = format!("the join of {} is postponed: {why}", joiner.name);
        return give_up(plan, Rule::OneVersion, fact);
    }
    if begun_by_nobody && !wanted {
        let fact = format!("the join of {} is cancelled: it was scaled in before it began to bootstrap", joiner.name);
        return give_up(plan, Rule::JoinByGrant, fact);
    }
    if begun_by_nobody && let Some(lost) = record.given_up.keys().next() {
        let fact = format!("the join of {} is postponed: {lost} must be replaced first", joiner.name);
        return give_up(plan, Rule::JoinByGrant, fact);
    }
    if let Some(why) = not_all_serving(world, record, None) {
        if begun_by_nobody && let Some(why) = loss::undecided(world, record) {
            let fact = format!("the join of {} is postponed: {why}", joiner.name);
            return give_up(plan, Rule::JoinByGrant, fact);
        }
        return Ok(plan.wait(&joiner.name, Rule::AllServing, why));
    }
    // The template may have changed since its part was to be taken over.
    if let Some(why) = upgrade::goes_too_far(world, &joiner.name) {
        return Ok(plan.wait(&joiner.name, Rule::VersionFits, why));
    }
    if let Some(plan) = pods::make_anew_before_a_start(&plan, world, record, &joiner.name)? {
        return Ok(plan);
    }
    let move_aside = match old_data::of_a_joiner(world, record, intent, joining, report, strange) {
        Ok(move_aside) => move_aside,
        Err(why) => return Ok(plan.wait(&joiner.name, Rule::UnknownDataStays, why)),
    };
    let cluster = record.cluster.clone();
    let (kind, rule) = match replaces {
        None => (OrderKind::Join { cluster, move_aside }, Rule::JoinByGrant),
        Some(identity) => {
            (OrderKind::Replace { cluster, identity: identity.clone(), move_aside }, Rule::ReplaceByApproval)
        }
    };
    Ok(order_start(plan, intent, &joiner.name, report, kind, rule))
}

/// The identity as which this joiner came to own its part before it ended, where nobody had recorded that yet. It is a member: one that has
/// its data returns whoever else is away, though no join goes on then; and one that has lost it is replaced. Begun once more it would be
/// somebody else, and that one would stay in the ring for ever. (Simulator, seed 237997799)
fn owned_before_it_ended(
    world: &World,
    record: &ClusterRecord,
    intent: &Intent,
    joiner: &Voter,
    report: &Report,
) -> Option<DatabaseIdentity> {
    let volume = report.database.volume.as_ref().filter(|_| report.database.wants_start)?;
    let identity = owner_that_is_down(world, record)?;
    let elsewhere = |(name, claim): (&PilotName, &Uid)| *name != joiner.name && may_hold(world, name, claim, &identity);
    let is_its_own = match volume {
        VolumeState::Holds(found) => *found == identity,
        VolumeState::Empty => !record.abandoned.iter().any(elsewhere),
        // A database may tell who it is only when it serves, and it ended before.
        VolumeState::Begun(operation) => *operation == intent.operation && !record.abandoned.iter().any(elsewhere),
        VolumeState::HoldsUnknown | VolumeState::Unreadable => false,
    };
    is_its_own.then_some(identity)
}

/// Orders a start as long as its database asks for one.
fn order_start(plan: Plan, intent: &Intent, name: &PilotName, report: &Report, kind: OrderKind, rule: Rule) -> Plan {
    let word = kind.name();
    // That it obeyed once says nothing of what became of it: as long as it asks to start, it is told again.
    if !report.database.wants_start {
        return plan.wait(name, rule, format!("{name} is {}", phase_word(report.database.phase)));
    }
    let fact = match word {
        OrderName::Found => "every volume is empty: starting the first member of a new cluster",
        OrderName::Join | OrderName::Leave | OrderName::EndAfterLeave | OrderName::EndAndReturn => {
            "all members are serving and agree on the ring: starting the new member"
        }
    };
    plan.act(
        Act::Order { to: name.clone(), pod: report.about.pod.clone(), operation: intent.operation.clone(), kind },
        name,
        rule,
        fact,
    )
}
