//! `/page.json`: what the status page draws. Much smaller than `/state`, which has every member's view of the ring.

use crate::clock::unix_now;
use crate::http::board::Board;
use crate::http::summary::admin::AdminView;
use crate::http::summary::{self, Summary, peers, rules, timeline};
use policies::policy::Policy;
use serde_json::{Value, json};
use steps::pilot::state::{MemberState, StateDocument};

/// More than the page lists, because its filter searches them all.
const EVENTS: usize = 600;

/// `time` is the Unix time of the state.
pub(crate) fn data(board: &Board, state: &StateDocument, admin: &AdminView, time: u64) -> Value {
    let mut events = timeline::decisions(&board.decisions());
    events.retain(|event| !event.is_internal());
    events.extend(board.transitions());
    events.sort_by_key(|event| std::cmp::Reverse(event.at));
    let mut events = timeline::fold(events);
    timeline::add_primary_changes(&mut events, admin.writes.primary.as_ref(), state.me.now, time);
    events.truncate(EVENTS);
    let mut data = json!({
        "summary": Summary::of(state, admin, std::env::var("POD_NAMESPACE").ok().as_deref()),
        "self": state.me,
        "time": time,
        "coordinator": state.coordinator,
        "members": state.members.iter().map(|one| member(state, admin, one)).collect::<Vec<_>>(),
        "events": events,
        "watchingSince": board.watching_since(),
        "rules": rules::lines(&admin.writes.rules, unix_now()),
        "policy": { "hash": state.policy.hash, "differing": peers::with_other_policy(state) },
        "settings": board.policy().iter().flat_map(|policy| settings(policy)).collect::<Vec<_>>(),
    });
    if let Some(primary) = &admin.writes.primary {
        data["primary"] = json!({ "name": primary.name });
    }
    if admin.has_columns {
        let headings = admin.headings();
        let cells = |member: &MemberState| -> Vec<_> {
            headings.iter().map(|heading| admin.shown_cell(member, heading)).collect()
        };
        let rows: Vec<_> = state.members.iter().map(cells).collect();
        data["columns"] = json!({ "headings": headings, "rows": rows });
    }
    if let Some(ring) = &admin.ring {
        let missing = board.ring_details().map(|details| details.missing.clone()).unwrap_or_default();
        data["ring"] = json!({ "lines": ring.lines(), "missing": missing });
    }
    data
}

fn member(state: &StateDocument, admin: &AdminView, member: &MemberState) -> Value {
    let mut suspects = peers::unreachable(state, member);
    suspects.extend(peers::exited(state, member));
    // The page draws an arrow to each.
    suspects.retain(|name| state.members.iter().any(|other| other.name == **name));
    json!({
        "name": member.name,
        "group": summary::group(member, admin),
        "liveness": member.liveness,
        "phase": summary::phase(member),
        "disk": summary::disk_percent(member),
        "database": member.database,
        "suspects": suspects,
        "problems": admin.writes.problems(&member.name),
        "removed": peers::is_removed(state, member),
    })
}

fn settings(policy: &Policy) -> impl Iterator<Item = Value> {
    let rules = policy
        .all_rules()
        .iter()
        .map(|rule| json!({ "path": format!("rule {}", rule.name), "value": rule.to_string(), "changed": true }));
    let exclusions = policy.changed_json_settings().into_iter();
    let exclusions =
        exclusions.map(|(path, value)| json!({ "path": path, "value": value.to_string(), "changed": true }));
    policy.explain().into_iter().map(|setting| {
        json!({ "path": setting.path, "value": setting.value.to_string(), "changed": setting.value != setting.default })
    }).chain(exclusions).chain(rules)
}
