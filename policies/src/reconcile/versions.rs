//! Maintains the `VersionRefused` condition and the oldest release line in the cluster state.

use crate::assess::upgrade::{self, offered, refused_beside, running, template_refused};
use crate::plan::{Plan, Rule, Verdict};
use crate::world::{Context, Outranked};
use protocol::id::PilotName;
use protocol::record::{ClusterState, Condition};

/// The type of the condition that says whose database is not started, or not restarted, with the image that its set has now.
pub const VERSION_REFUSED: &str = "VersionRefused";

const SCHEMA_REMEDY: &str = ". The files still have the older format, but the schema uses newer features, which each pilot \
    lists in its log. Once all members are serving again, remove those and repeat the rollback";

/// Names whose start is refused, in the plan and in the record's condition; a plan to return where that has to be written, or how far
/// behind anybody is.
pub(crate) fn tell(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let (offered, running) = (offered(world), running(world));
    let mut found: Vec<(&PilotName, String)> = Vec::new();
    for name in record.members.keys() {
        let outdated = world.pods.get(name).is_some_and(|pod| !pod.terminating && world.is_outdated(pod));
        let why = match refused_beside(world, &running, name) {
            Some(why) => Some(format!("{name} is blocked from starting: {why}")),
            None if outdated => template_refused(world, &offered, name)
                .map(|why| format!("{name} is not restarted, because it could not start in a new pod: {why}")),
            None => None,
        };
        found.extend(why.map(|why| (name, why)));
    }
    let said = record.condition(VERSION_REFUSED).map(|c| c.message.as_str());
    let mut message = found.iter().map(|(_, why)| why.as_str()).collect::<Vec<_>>().join("; ");
    if !found.is_empty() && upgrade::schema_prevents_rollback(world, record) {
        message.push_str(SCHEMA_REMEDY);
    }
    for (name, why) in found {
        plan.note(Verdict::Refuse, name, Rule::VersionFits, why);
    }
    // That somebody is not heard for a moment makes nothing right.
    let heard = record.members.keys().all(|name| world.live_report(name).is_some());
    let said_already = said.unwrap_or_default() == message || (message.is_empty() && !heard);
    let behind = upgrade::behind(world, record);
    if said_already && behind == record.behind {
        return Ok(None);
    }
    let fact = match (&behind, message.is_empty()) {
        (Some(line), _) if said_already => format!("all members run version {line} or later"),
        (_, true) => "every member's image is compatible with its data".to_owned(),
        (_, false) => message.clone(),
    };
    let change = |r: &mut ClusterState| {
        super::storage_mode::follow_release_line(world, r, behind.as_deref());
        r.behind = behind;
        if said_already {
            return;
        }
        if message.is_empty() {
            r.say_no_more(VERSION_REFUSED);
        } else {
            let (kind, reason) = (VERSION_REFUSED.to_owned(), Rule::VersionFits.word().to_owned());
            r.say(Condition { kind, status: true, reason, message, approval: None });
        }
    };
    cx.write(plan.clone(), change, Rule::VersionFits, fact).map(Some)
}
