use super::*;
use protocol::database::{DatabasePhase, DatabaseState};
use protocol::search::{Health, HealthStatus};
use serde_json::json;

fn id(name: &str) -> DatabaseIdentity {
    DatabaseIdentity::new(name)
}

fn shard(wanted: usize, started: &[&str]) -> Shard {
    Shard { index: "items".into(), wanted, started: started.iter().copied().map(id).collect(), ..Shard::default() }
}

/// Members `a`, `b` and `c`, with one shard on `b` and `c`.
fn cluster() -> AdminView {
    let node = |name: &str| Node { name: name.into(), absent_for: None, member: true, votes: true, ..Node::UNKNOWN };
    AdminView {
        nodes: ["a", "b", "c"].map(|name| (id(name), node(name))).into(),
        manager: Some(id("a")),
        shards: vec![shard(2, &["b", "c"])],
        ..AdminView::default()
    }
}

fn c(view: &mut AdminView) -> &mut Node {
    view.nodes.get_mut(&id("c")).expect("node c")
}

fn step(goal: Goal, view: &AdminView) -> Next {
    next(goal, &id("c"), view)
}

#[test]
fn removal_drains_then_takes_the_vote_then_the_membership() {
    let mut view = cluster();
    assert_eq!(step(Goal::Remove, &view), Next::Call(AdminCall::Exclude(id("c"))));
    c(&mut view).excluded = true;
    assert!(matches!(step(Goal::Remove, &view), Next::Wait(why) if why.contains("items")));
    view.shards = vec![shard(2, &["a", "b"])];
    assert_eq!(step(Goal::Drain, &view), Next::Done);
    assert_eq!(step(Goal::Remove, &view), Next::Call(AdminCall::ExcludeVote(id("c"))));
    c(&mut view).votes = false;
    assert_eq!(step(Goal::Remove, &view), Next::Call(AdminCall::ExcludeVote(id("c"))), "it could get a vote");
    c(&mut view).vote_excluded = true;
    assert_eq!(step(Goal::Remove, &view), Next::Call(AdminCall::Remove(id("c"))));
    c(&mut view).member = false;
    assert_eq!(step(Goal::Remove, &view), Next::Done);
}

#[test]
fn empty_member_is_not_drained_while_a_shard_lacks_copies() {
    let mut view = cluster();
    c(&mut view).excluded = true;
    view.shards = vec![shard(2, &["b"])];
    assert_ne!(step(Goal::Drain, &view), Next::Done);
    view.shards = vec![shard(5, &["a", "b"])];
    assert_eq!(step(Goal::Drain, &view), Next::Done, "no other member could take a further copy");
}

#[test]
fn drain_is_cancelled_only_for_a_member() {
    let mut view = cluster();
    assert_eq!(step(Goal::CancelDrain, &view), Next::Done);
    c(&mut view).excluded = true;
    assert_eq!(step(Goal::CancelDrain, &view), Next::Call(AdminCall::CancelExclusion(id("c"))));
    c(&mut view).member = false;
    assert_eq!(step(Goal::CancelDrain, &view), Next::Done);
}

#[test]
fn exclusions_are_cleared_once_the_node_is_removed_and_gone() {
    let mut view = cluster();
    (c(&mut view).excluded, c(&mut view).vote_excluded, c(&mut view).votes) = (true, true, false);
    assert_eq!(step(Goal::Tidy, &view), Next::Done, "it is present");
    c(&mut view).absent_for = Some(Duration::ZERO);
    assert_eq!(step(Goal::Tidy, &view), Next::Done, "it may return and continue its decommission");
    c(&mut view).member = false;
    assert_eq!(step(Goal::Tidy, &view), Next::Call(AdminCall::ClearVotes { wait_for_removal: true }));
    c(&mut view).vote_excluded = false;
    assert_eq!(step(Goal::Tidy, &view), Next::Call(AdminCall::Forget(id("c"))));
    c(&mut view).excluded = false;
    assert_eq!(step(Goal::Tidy, &view), Next::Done);
}

#[test]
fn abandoned_joiner_loses_its_vote_and_regains_it_as_a_member() {
    let mut view = cluster();
    (c(&mut view).member, c(&mut view).absent_for) = (false, Some(Duration::from_secs(10)));
    assert_eq!(step(Goal::Tidy, &view), Next::Done, "it may be restarting");
    c(&mut view).absent_for = Some(Duration::from_secs(60));
    assert_eq!(step(Goal::Tidy, &view), Next::Call(AdminCall::ExcludeVote(id("c"))));
    (c(&mut view).member, c(&mut view).absent_for, c(&mut view).vote_excluded) = (true, None, true);
    assert_eq!(step(Goal::Tidy, &view), Next::Call(AdminCall::ClearVotes { wait_for_removal: false }));
}

#[test]
fn replacement_is_admitted_only_when_its_namesake_is_absent() {
    let mut view = cluster();
    view.nodes.insert(id("new"), Node { name: "c".into(), absent_for: None, ..Node::UNKNOWN });
    assert!(matches!(next(Goal::Admit, &id("new"), &view), Next::Wait(_)));
    c(&mut view).absent_for = Some(Duration::ZERO);
    assert_eq!(next(Goal::Admit, &id("new"), &view), Next::Call(AdminCall::Admit(id("new"))));
}

#[test]
fn allocation_restricted_by_the_user_is_left_alone() {
    let mut view = cluster();
    assert_eq!(step(Goal::PrepareRestart, &view), Next::Call(AdminCall::HoldAllocation));
    view.allocation_restricted = true;
    assert_eq!((step(Goal::PrepareRestart, &view), step(Goal::FinishRestart, &view)), (Next::Done, Next::Done));
    view.allocation_held = true;
    assert_eq!(step(Goal::FinishRestart, &view), Next::Call(AdminCall::ReleaseAllocation));
}

#[test]
fn node_is_needed_for_a_last_copy_or_a_running_recovery() {
    let needed = |shard| AdminView { shards: vec![shard], ..cluster() }.needed_by(&id("c")).is_some();
    assert!(needed(shard(2, &["c"])));
    assert!(needed(Shard { receiving: vec![id("a")], ..shard(3, &["b", "c"]) }));
    assert!(!needed(Shard { receiving: vec![id("a")], ..shard(2, &["b", "c"]) }), "a relocation is no recovery");
    assert!(!needed(shard(2, &["b"])));
    assert!(!needed(shard(1, &["c"])), "the index has no replicas");
}

fn observed(view: &AdminView, status: HealthStatus) -> DatabaseState {
    let health = Health { status, unassigned: 0, initializing: 0, relocating: 0, red_indices: Vec::new() };
    observe(&id("c"), view, health, false)
}

#[test]
fn cluster_without_a_list_serves_and_is_enrolled_at_once() {
    let mut view = cluster();
    assert_eq!(step(Goal::Enrol, &view), Next::Done);
    view.nodes.values_mut().for_each(|node| node.member = false);
    view.filters_changed = true;
    assert_eq!(observed(&view, HealthStatus::Green).phase, DatabasePhase::Serving);
    assert_eq!((step(Goal::Admit, &view), step(Goal::Tidy, &view)), (Next::Done, Next::Done));
    assert_eq!((step(Goal::Enrol, &view), view.members().count()), (Next::Call(AdminCall::Enrol), 3));
}

#[test]
fn node_that_cannot_be_elected_leaves_without_a_voting_exclusion() {
    let mut view = AdminView { shards: Vec::new(), ..cluster() };
    *c(&mut view) = Node { manager_eligible: false, votes: false, excluded: true, ..c(&mut view).clone() };
    assert_eq!(step(Goal::Remove, &view), Next::Call(AdminCall::Remove(id("c"))));
}

#[test]
fn only_data_nodes_count_as_places_for_copies() {
    let mut view = AdminView { shards: vec![shard(2, &["c"])], ..cluster() };
    view.nodes.values_mut().for_each(|node| node.holds_data = node.name == "c");
    assert_eq!(view.needed_by(&id("c")), None, "no other node could hold the replica");
    view.shards = vec![shard(2, &[])];
    assert_eq!(view.undrained(&id("a")), None, "a dedicated manager has no shards on its disk");
}

#[test]
fn red_cluster_names_its_indices_and_spares_no_node() {
    let view = AdminView { shards: vec![shard(2, &[]), shard(2, &[])], ..cluster() };
    let state = observed(&view, HealthStatus::Red);
    assert_eq!(state.dispensable, Some(false));
    assert_eq!(state.search.and_then(|search| search.health).expect("health").red_indices, ["items"]);
}

#[test]
fn only_settings_that_the_pilots_applied_are_reset() {
    let mut view = cluster();
    let values = |value| serde_json::from_value::<BTreeMap<String, Value>>(value).expect("a map");
    view.settings.current = values(json!({ "kept": "1", "dropped": "2", "users": "3" }));
    view.settings.applied = ["kept".to_owned(), "dropped".to_owned()].into();
    assert_eq!(step(Goal::Configure, &view), Next::Done, "the wanted settings are unknown");
    view.settings.wanted = Some(values(json!({ "kept": "1", "new": "4" })));
    let applied = BTreeSet::from(["kept".to_owned(), "new".to_owned()]);
    let changes = values(json!({ "dropped": null, "new": "4" }));
    assert_eq!(step(Goal::Configure, &view), Next::Call(AdminCall::Configure { changes, applied: applied.clone() }));
    view.settings.rejected = Some("not dynamic".into());
    assert_eq!(step(Goal::Configure, &view), Next::Wait("not dynamic".into()));
    (view.settings.current, view.settings.applied) = (values(json!({ "kept": "1", "new": "4" })), applied);
    assert_eq!(step(Goal::Configure, &view), Next::Done);
}

#[test]
fn granted_removal_does_not_wait_for_a_member_that_is_down() {
    let mut view = AdminView { shards: vec![shard(2, &["a"])], ..cluster() };
    c(&mut view).excluded = true;
    view.nodes.get_mut(&id("b")).expect("node b").absent_for = Some(Duration::ZERO);
    assert!(matches!(step(Goal::Drain, &view), Next::Wait(_)));
    assert_eq!(step(Goal::Remove, &view), Next::Call(AdminCall::ExcludeVote(id("c"))));
    view.shards = vec![shard(2, &[])];
    assert!(matches!(step(Goal::Remove, &view), Next::Wait(_)), "its disk may have the last copy");
}
