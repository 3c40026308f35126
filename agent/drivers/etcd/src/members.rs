//! Reads and changes the member list.

use crate::gateway::{Access, Gateway, number};
use crate::http::{ApiError, Connection};
use crate::metrics::Metrics;
use bootstrap::database::etcd::METRICS_PORT;
use protocol::id::DatabaseIdentity;
use serde::Deserialize;
use serde_json::json;
use std::net::SocketAddr;
use steps::database::etcd::membership::{self, Call, Member, Next};

/// An entry of the member list, as the gateway and the peer port send it.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Entry {
    #[serde(alias = "ID", deserialize_with = "number")]
    id: u64,
    /// Empty until the member has started.
    pub(crate) name: String,
    #[serde(rename = "peerURLs")]
    pub(crate) peer_urls: Vec<String>,
    #[serde(rename = "clientURLs")]
    pub(crate) client_urls: Vec<String>,
    #[serde(rename = "isLearner")]
    pub(crate) is_learner: bool,
}

/// A member's ID as etcd prints it.
pub(crate) fn identity(id: u64) -> DatabaseIdentity {
    DatabaseIdentity::new(format!("{id:x}"))
}

/// A member's ID as the gateway takes it.
pub(crate) fn wire_id(identity: &DatabaseIdentity) -> Result<String, ApiError> {
    match u64::from_str_radix(identity.as_str(), 16) {
        Ok(id) => Ok(id.to_string()),
        Err(_) => Err(ApiError::Unsafe(format!("`{identity}` is not the ID of an etcd member"))),
    }
}

impl Entry {
    pub(crate) fn identity(&self) -> DatabaseIdentity {
        identity(self.id)
    }

    /// A client of this member.
    pub(crate) async fn gateway(&self, access: &Access) -> Result<Gateway, ApiError> {
        let url = self.client_urls.first().ok_or_else(|| ApiError::Unreachable("it has never started".to_owned()))?;
        access.gateway_at(url).await
    }
}

/// The list as the member with these metrics sees it.
pub(crate) fn seen_by(entries: &[Entry], metrics: &Metrics) -> Vec<Member> {
    let member = |entry: &Entry| {
        let mut member = Member::new(entry.identity(), entry.peer_urls.first().cloned().unwrap_or_default());
        member.started = !entry.name.is_empty();
        member.is_learner = entry.is_learner;
        member.is_up = metrics.id.as_ref() == Some(&member.id) || metrics.active_peers.contains(&member.id);
        member
    };
    entries.iter().map(member).collect()
}

/// A member's own list. Its peer port tells that also as a learner and without a leader.
pub(crate) async fn local_list(peer_port: &mut Connection) -> Result<Vec<Entry>, ApiError> {
    serde_json::from_slice(&peer_port.get("/members").await?).map_err(|_| ApiError::Unreadable("/members"))
}

/// A voter through which the list is read and changed.
pub(crate) struct Voter {
    gateway: Gateway,
    metrics: Connection,
    /// Whether it was the leader when it was last asked for the list.
    pub(crate) is_leader: bool,
}

impl Voter {
    pub(crate) fn new(gateway: Gateway) -> Self {
        let metrics = Connection::new(SocketAddr::new(gateway.address().ip(), METRICS_PORT), None);
        Self { gateway, metrics, is_leader: false }
    }

    /// The list that a majority has agreed on.
    pub(crate) async fn list(&mut self) -> Result<(Vec<Entry>, Vec<Member>), ApiError> {
        #[derive(Deserialize)]
        struct List {
            members: Vec<Entry>,
        }
        // etcd 3.4 has no linearizable list.
        self.gateway.catch_up().await?;
        let List { members: entries } = self.gateway.call("cluster/member/list", json!({})).await?;
        let metrics = Metrics::scrape(&mut self.metrics).await?;
        self.is_leader = metrics.count("etcd_server_is_leader") > 0;
        let members = seen_by(&entries, &metrics);
        Ok((entries, members))
    }

    /// Makes the call that is next, if there is one. Returns whether there was.
    pub(crate) async fn follow(&mut self, next: Next) -> Result<bool, ApiError> {
        let (path, body) = match next {
            Next::Done => return Ok(false),
            Next::Call(Call::AddLearner(url)) => {
                ("cluster/member/add", json!({ "peerURLs": [url], "isLearner": true }))
            }
            Next::Call(Call::Promote(id)) => ("cluster/member/promote", json!({ "ID": wire_id(&id)? })),
            Next::Call(Call::Remove(id)) => ("cluster/member/remove", json!({ "ID": wire_id(&id)? })),
            Next::Refuse(why) => return Err(ApiError::Unsafe(why)),
        };
        self.gateway.command(path, body).await.map(|()| true)
    }

    /// Removes a member, unless it is gone already.
    pub(crate) async fn remove(&mut self, id: &DatabaseIdentity) -> Result<(), ApiError> {
        let (_, members) = self.list().await?;
        self.follow(membership::remove(&members, id)).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_an_entry_keep_all_64_bits() {
        let gateway = r#"{"ID":"10682888018063111466","peerURLs":["http://a"],"isLearner":true}"#;
        let peer_port = r#"{"id":10682888018063111466,"peerURLs":["http://a"],"isLearner":true}"#;
        for json in [gateway, peer_port] {
            let entry: Entry = serde_json::from_str(json).unwrap();
            assert_eq!(entry.identity().as_str(), "94413e0d53edb52a");
            assert_eq!(wire_id(&entry.identity()).unwrap(), "10682888018063111466");
            assert!(entry.is_learner && entry.name.is_empty());
        }
    }
}
