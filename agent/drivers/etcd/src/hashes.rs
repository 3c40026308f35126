//! Asks every voter for its hash of the keyspace.

use crate::gateway::{Access, Gateway, Header, number};
use crate::http::{ApiError, within};
use crate::members::Entry;
use futures_util::future::join_all;
use serde::Deserialize;
use serde_json::json;
use std::time::Duration;
use steps::database::etcd::hashes::{self, Comparison, MemberHash};

/// A hash reads the member's whole database.
const HASH_WITHIN: Duration = Duration::from_secs(120);
/// The limit for connecting to a member and reading from it.
const READ_WITHIN: Duration = Duration::from_secs(5);
/// The pause before a difference is checked again. A compaction that is still running can cause one.
const CONFIRM_AFTER: Duration = Duration::from_secs(3);

#[derive(Default, Deserialize)]
#[serde(default)]
struct Answer {
    header: Header,
    hash: u32,
    #[serde(deserialize_with = "number")]
    compact_revision: i64,
}

/// Compares the voters. A difference counts only if it is found twice.
pub(crate) async fn compare(entries: &[Entry], access: &Access) -> Comparison {
    let first = compare_once(entries, access).await;
    if matches!(first, Comparison::Equal | Comparison::Incomplete) {
        return first;
    }
    tokio::time::sleep(CONFIRM_AFTER).await;
    compare_once(entries, access).await
}

async fn compare_once(entries: &[Entry], access: &Access) -> Comparison {
    let voters: Vec<&Entry> = entries.iter().filter(|entry| !entry.is_learner).collect();
    if voters.len() < 2 {
        return Comparison::Equal;
    }
    let reached = join_all(voters.iter().map(|voter| within(READ_WITHIN, reach(voter, access)))).await;
    let mut reached: Vec<Reached<'_>> = reached.into_iter().flatten().collect();
    let again = join_all(reached.iter_mut().map(|member| within(READ_WITHIN, member.gateway.catch_up()))).await;
    let mut reads = Vec::new();
    for (member, header) in reached.iter().zip(again) {
        reads.extend(header.map(|header| (member.name, [member.revision, header.revision])));
    }
    if let Some(difference) = hashes::compare_revisions(&reads, voters.len()) {
        return difference;
    }
    let Some(revision) = reached.iter().map(|member| member.revision).min() else { return Comparison::Incomplete };
    let answers = join_all(reached.iter_mut().map(|member| within(HASH_WITHIN, member.hash(revision)))).await;
    hashes::compare(&answers.into_iter().flatten().collect::<Vec<MemberHash>>(), voters.len())
}

struct Reached<'a> {
    name: &'a str,
    gateway: Gateway,
    revision: u64,
}

async fn reach<'a>(voter: &'a Entry, access: &Access) -> Result<Reached<'a>, ApiError> {
    let mut gateway = voter.gateway(access).await?;
    let header = gateway.catch_up().await?;
    if crate::members::identity(header.member_id) != voter.identity() {
        return Err(ApiError::Unreachable("another server has its address".to_owned()));
    }
    Ok(Reached { name: &voter.name, gateway, revision: header.revision })
}

impl Reached<'_> {
    async fn hash(&mut self, revision: u64) -> Result<MemberHash, ApiError> {
        let path = "maintenance/hashkv";
        let (answer, revision) =
            match self.gateway.call::<Answer>(path, json!({ "revision": revision.to_string() })).await {
                // Some releases refuse the revision of the last compaction, which an idle cluster stays at.
                Err(error) if error.says("compacted") => {
                    let answer: Answer = self.gateway.call(path, json!({})).await?;
                    let current = answer.header.revision;
                    (answer, current)
                }
                answer => (answer?, revision),
            };
        Ok(MemberHash::new(self.name.to_owned(), (answer.compact_revision, revision), answer.hash))
    }
}

/// What a user should know about a comparison, unless the members agree.
pub(crate) fn describe(comparison: &Comparison) -> Option<String> {
    match comparison {
        Comparison::Minority(names) => Some(format!(
            "the data of {} differs from the majority's: run `pilot replace` for one such member at a time",
            names.join(" and ")
        )),
        Comparison::NoMajority => Some(
            "the members' data differs, and no majority agrees: compare them with `etcdctl endpoint hashkv --cluster`, \
             or restore a backup"
                .to_owned(),
        ),
        Comparison::Equal | Comparison::Incomplete => None,
    }
}
