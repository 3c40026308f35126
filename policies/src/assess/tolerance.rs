//! Compares what the servers say that they survive with what the cluster's size and values promise.

use protocol::id::PilotName;
use protocol::tolerance::{Electorate, REPLICAS, Tolerance, Underreplicated, VOTES, WeakSetting};

/// How many of these voters can fail while a majority is left.
pub fn tolerated_failures(voters: usize) -> usize {
    voters.saturating_sub(1) / 2
}

/// Why the cluster survives less than its size promises, with the remedy.
pub fn too_few_voters(electorate: &Electorate) -> Option<String> {
    let Electorate { members, voters, candidates, remedy } = electorate;
    let promised = tolerated_failures(*members);
    // Any failure may hit a candidate, and one must be left.
    let tolerated = tolerated_failures(*voters).min(candidates.saturating_sub(1));
    let effect = if *voters == 1 && *members > 1 {
        "there is no failover, and a majority write has only one copy".to_owned()
    } else if tolerated >= promised {
        return None;
    } else if tolerated == 0 {
        "a single failure can stop writes".to_owned()
    } else {
        format!("writes survive the failure of only {tolerated} instead of {promised}")
    };
    Some(format!(
        "of {members} members, {voters} can vote and {candidates} can be elected, so {effect}: {remedy}. {}",
        how_to_accept(VOTES)
    ))
}

/// Why some data survives less than a cluster of this size promises, with the remedy.
pub fn too_few_replicas(members: usize, data: &Underreplicated) -> Option<String> {
    if tolerated_failures(members) == 0 {
        return None;
    }
    let Underreplicated { name, copies, remedy } = data;
    let problem = if *copies == 1 {
        format!("{name} has a single copy, so it fails while its member is down, and is lost with that member's disk")
    } else {
        format!("{name} has only {copies} copies, so requests at a quorum fail while one of them is down")
    };
    Some(format!("{problem}: {remedy}. {}", how_to_accept(REPLICAS)))
}

/// Why a failure can lose writes that this member has acknowledged, with the remedy.
pub(crate) fn reduced_durability(member: &PilotName, tolerance: &Tolerance) -> Option<String> {
    const EFFECT: &str = "so a crash or failover can lose acknowledged writes";
    match tolerance.weak_settings.as_slice() {
        [] => None,
        [WeakSetting { name, remedy }] => {
            Some(format!("{member} reports that `{name}` is weakened, {EFFECT}: {remedy}. {}", how_to_accept(name)))
        }
        several => {
            let names: Vec<String> = several.iter().map(|setting| format!("`{}`", setting.name)).collect();
            let remedies: Vec<String> =
                several.iter().map(|setting| format!("For `{}`, {}.", setting.name, setting.remedy)).collect();
            Some(format!(
                "{member} reports that {} are weakened, {EFFECT}. {} To accept a risk instead, add its name to the \
                 policy's `health.acceptedRisks`",
                names.join(" and "),
                remedies.join(" ")
            ))
        }
    }
}

fn how_to_accept(name: &str) -> String {
    format!("To accept the risk instead, add `{name}` to the policy's `health.acceptedRisks`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_are_too_few_only_if_the_size_promises_more() {
        for (members, voters, candidates, are_too_few) in [
            (1, 1, 1, false),
            (2, 2, 1, false),
            (2, 1, 1, true),
            (3, 3, 3, false),
            (3, 3, 2, false),
            (3, 3, 1, true),
            (3, 2, 2, true),
            (3, 1, 1, true),
            (4, 3, 3, false),
            (5, 3, 3, true),
            (5, 5, 3, false),
            (7, 7, 7, false),
        ] {
            let electorate = Electorate { members, voters, candidates, remedy: String::new() };
            assert_eq!(too_few_voters(&electorate).is_some(), are_too_few, "{electorate:?}");
        }
    }
}
