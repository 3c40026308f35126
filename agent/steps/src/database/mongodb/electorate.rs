//! Who votes in a replica set, by its configuration.

use super::member::{Member, Standing};
use policies::database::mongodb::MOST_VOTERS;
use protocol::tolerance::Electorate;

const REMEDY: &str = "set `votes: 1` and `priority: 1` with `rs.reconfig()`, for one member at a time";

/// The votes that the set has once the pilots have finished their own changes, so that a join raises no alarm.
pub fn of(members: &[Member]) -> Electorate {
    let mut electorate = Electorate::default();
    for member in members {
        let (votes, is_candidate) = match member.standing {
            Standing::Joining | Standing::Arbiter => continue,
            Standing::Voter | Standing::NewVoter | Standing::Spare => (true, true),
            Standing::Passive => (true, false),
            Standing::NonVoter => (false, false),
        };
        electorate.members += 1;
        electorate.voters += usize::from(votes);
        electorate.candidates += usize::from(is_candidate);
    }
    for count in [&mut electorate.members, &mut electorate.voters, &mut electorate.candidates] {
        *count = MOST_VOTERS.min(*count);
    }
    if electorate.candidates < electorate.members {
        REMEDY.clone_into(&mut electorate.remedy);
    }
    electorate
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::voters_and;
    use super::super::member::State;
    use super::*;
    use policies::assess::tolerance::too_few_voters;

    #[test]
    fn pilots_own_steps_and_outages_leave_enough_voters() {
        for standing in [Standing::Joining, Standing::NewVoter, Standing::Spare, Standing::Voter] {
            for voters in 1..=8 {
                let electorate = of(&voters_and(voters, standing, State::Down));
                assert_eq!(too_few_voters(&electorate), None, "{voters} voters and {standing:?}");
            }
        }
    }

    #[test]
    fn third_member_without_a_vote_is_too_few() {
        let problem = too_few_voters(&of(&voters_and(2, Standing::NonVoter, State::Secondary))).expect("a problem");
        assert!(problem.contains("of 3 members, 2 can vote") && problem.contains("rs.reconfig()"), "{problem}");
        assert_eq!(too_few_voters(&of(&voters_and(3, Standing::NonVoter, State::Secondary))), None);
    }
}
