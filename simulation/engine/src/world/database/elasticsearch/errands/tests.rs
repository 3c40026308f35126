use super::*;

fn id(name: &str) -> DatabaseIdentity {
    DatabaseIdentity::new(name)
}

#[test]
fn who_leaves_is_excluded_then_empty_then_without_a_vote_then_no_member_and_has_left_then() {
    let node = id("c");
    let mut leaver =
        Leaver { node: &node, excluded: false, holds: true, votes: true, excluded_from_vote: false, full: true };
    assert_eq!(next(leaver), Next::Call(Call::Exclude(node.clone())));
    leaver.excluded = true;
    assert_eq!(next(leaver), Next::Wait);
    leaver.holds = false;
    assert_eq!(next(leaver), Next::Call(Call::ExcludeVote(node.clone())));
    (leaver.votes, leaver.excluded_from_vote) = (false, true);
    assert_eq!(next(leaver), Next::Call(Call::Strike(node.clone())));
    leaver.full = false;
    assert_eq!(next(leaver), Next::Done);
}

#[test]
fn one_that_never_had_a_vote_is_excluded_from_it_all_the_same_or_it_would_get_one_when_another_goes() {
    let node = id("d");
    let leaver =
        Leaver { node: &node, excluded: true, holds: false, votes: false, excluded_from_vote: false, full: true };
    assert_eq!(next(leaver), Next::Call(Call::ExcludeVote(node.clone())));
}

/// Three members, and `c` excluded from everything.
fn leaving() -> (Elasticsearch, Configuration) {
    let pod = |n| PilotName::parse(&format!("db-{n}")).expect("a name");
    let configuration = ["a", "b", "c"]
        .iter()
        .enumerate()
        .fold(Configuration::default(), |all, (n, name)| all.with(&id(name), &pod(n), true));
    let state = Elasticsearch {
        excluded: [id("c")].into(),
        vote_exclusions: [(id("c"), 0)].into(),
        ..Elasticsearch::default()
    };
    (state, configuration)
}

#[test]
fn exclusions_are_cleared_when_their_node_is_no_member_and_not_there_any_more() {
    let (mut state, configuration) = leaving();
    assert_eq!(tidy(&state, &configuration, 0), None, "it is there");
    state.absent.insert(id("c"), 0);
    assert_eq!(tidy(&state, &configuration, 0), None, "it may come back, and go on leaving");
    let struck = configuration.map(|node, member| {
        member.full &= *node != id("c");
        member.votes = member.full;
    });
    assert_eq!(tidy(&state, &struck, 0), Some(Call::ClearVotes { waits: true }));
    state.vote_exclusions.clear();
    assert_eq!(tidy(&state, &struck, 0), Some(Call::Include(id("c"))));
    state.excluded.clear();
    assert_eq!(tidy(&state, &struck, 0), None);
}

#[test]
fn a_joiner_that_was_given_up_loses_the_vote_that_it_got_by_itself() {
    let (_, configuration) = leaving();
    let joined = configuration.map(|node, member| member.full &= *node != id("c"));
    let state = Elasticsearch { absent: [(id("c"), 0)].into(), ..Elasticsearch::default() };
    assert_eq!(tidy(&state, &joined, 10_000), None, "it may only have been restarted");
    assert_eq!(tidy(&state, &joined, 60_000), Some(Call::ExcludeVote(id("c"))));
}

#[test]
fn one_that_was_given_up_and_became_a_member_after_all_may_vote_again() {
    let (mut state, configuration) = leaving();
    assert_eq!(tidy(&state, &configuration, 0), None, "it leaves");
    state.excluded.clear();
    assert_eq!(tidy(&state, &configuration, 0), Some(Call::ClearVotes { waits: false }));
}
