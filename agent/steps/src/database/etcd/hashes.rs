//! Compares the members' hashes of the keyspace.

/// One member's answer to `hashkv`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberHash {
    /// The member's name.
    pub member: String,
    /// The first and the last revision that the hash covers. Only hashes of one range can be compared.
    pub range: (i64, u64),
    /// The hash.
    pub hash: u32,
}

impl MemberHash {
    /// This member's hash of these revisions.
    pub fn new(member: String, range: (i64, u64), hash: u32) -> Self {
        Self { member, range, hash }
    }
}

/// The result of a comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Comparison {
    /// All voters agree.
    Equal,
    /// Those that could be compared agree, but not all could.
    Incomplete,
    /// A majority agrees, and these members differ from it.
    Minority(Vec<String>),
    /// Members differ, and no majority agrees.
    NoMajority,
}

/// Compares the answers of some of the `voters`.
pub fn compare(hashes: &[MemberHash], voters: usize) -> Comparison {
    let agreeing =
        |own: &MemberHash| hashes.iter().filter(|other| other.range == own.range && other.hash == own.hash).count();
    let differs = |own: &MemberHash, other: &MemberHash| other.range == own.range && other.hash != own.hash;
    if !hashes.iter().any(|own| hashes.iter().any(|other| differs(own, other))) {
        let all_agree = hashes.first().is_some_and(|first| agreeing(first) >= voters);
        return if all_agree { Comparison::Equal } else { Comparison::Incomplete };
    }
    let Some(majority) = hashes.iter().find(|own| agreeing(own) * 2 > voters) else { return Comparison::NoMajority };
    let minority: Vec<String> =
        hashes.iter().filter(|other| differs(majority, other)).map(|other| other.member.clone()).collect();
    if minority.is_empty() { Comparison::NoMajority } else { Comparison::Minority(minority) }
}

/// Finds members that have lost or gained writes, whose hashes up to a common revision can still be equal.
///
/// `reads` has each member's revision in two rounds of linearizable reads. None can be below the first round's highest.
pub fn compare_revisions(reads: &[(&str, [u64; 2])], voters: usize) -> Option<Comparison> {
    let highest = reads.iter().map(|(_, [first, _])| *first).max()?;
    let names = |is_behind: bool| -> Vec<String> {
        let members = reads.iter().filter(|(_, [_, second])| (*second < highest) == is_behind);
        members.map(|(name, _)| (*name).to_owned()).collect()
    };
    let (behind, ahead) = (names(true), names(false));
    if behind.is_empty() {
        None
    } else if ahead.len() * 2 > voters {
        Some(Comparison::Minority(behind))
    } else {
        // The member that is ahead may be the only one that has all writes.
        Some(Comparison::NoMajority)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(answers: &[(&str, i64, u32)]) -> Comparison {
        let hash = |(member, from, hash): &(&str, i64, u32)| MemberHash::new((*member).to_owned(), (*from, 9), *hash);
        compare(&answers.iter().map(hash).collect::<Vec<_>>(), 3)
    }

    #[test]
    fn majority_names_the_member_that_differs() {
        assert_eq!(of(&[("a", 0, 1), ("b", 0, 1), ("c", 0, 1)]), Comparison::Equal);
        assert_eq!(of(&[("a", 0, 2), ("b", 0, 1), ("c", 0, 1)]), Comparison::Minority(vec!["a".to_owned()]));
        assert_eq!(of(&[("a", 0, 2), ("b", 0, 1)]), Comparison::NoMajority);
    }

    #[test]
    fn member_that_has_lost_writes_differs() {
        let of = |c| compare_revisions(&[("a", [56, 58]), ("b", [57, 57]), ("c", c)], 3);
        assert_eq!(of([55, 57]), None);
        assert_eq!(of([6, 8]), Some(Comparison::Minority(vec!["c".to_owned()])));
        assert_eq!(of([90, 90]), Some(Comparison::NoMajority));
    }

    #[test]
    fn missing_answer_or_another_compaction_proves_nothing() {
        assert_eq!(of(&[("a", 0, 1), ("b", 0, 1)]), Comparison::Incomplete);
        assert_eq!(of(&[("a", 0, 1), ("b", 0, 1), ("c", 5, 2)]), Comparison::Incomplete);
        assert_eq!(of(&[]), Comparison::Incomplete);
    }
}
