//! What the members' peer ports tell.

use crate::http::{ApiError, Connection, resolve, within};
use crate::members::{self, Entry};
use futures_util::future::join_all;
use policies::database::etcd::VERSION_RULES;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use steps::database::etcd::membership::Member;

const ANSWER_WITHIN: Duration = Duration::from_millis(1500);

/// The connections to the peer ports of this member and the others.
pub(crate) struct PeerPorts {
    own: Connection,
    tls: Option<PathBuf>,
    /// By peer URL.
    others: BTreeMap<String, Connection>,
}

impl PeerPorts {
    pub(crate) fn new(own: SocketAddr, tls: Option<PathBuf>) -> Self {
        Self { own: Connection::new(own, tls.clone()), tls, others: BTreeMap::new() }
    }

    pub(crate) async fn list(&mut self) -> Result<Vec<Entry>, ApiError> {
        within(ANSWER_WITHIN, members::local_list(&mut self.own)).await
    }

    /// The release line that all members have reached, which an older one cannot follow.
    pub(crate) async fn cluster_version(&mut self) -> Option<String> {
        let answer = within(ANSWER_WITHIN, self.own.get("/version")).await.ok()?;
        let answer: Value = serde_json::from_slice(&answer).ok()?;
        Some(VERSION_RULES.line_of(answer["etcdcluster"].as_str()?)?.to_string())
    }

    /// Marks those of these members as down that do not answer. After a snapshot, etcd's own gauge can count a dead peer as active.
    pub(crate) async fn confirm<'a>(&mut self, members: impl Iterator<Item = &'a mut Member>) {
        let mut known = std::mem::take(&mut self.others);
        let mut checks = Vec::new();
        for member in members {
            let connection = known.remove(&member.peer_url);
            checks.push(check(member, connection, self.tls.clone()));
        }
        self.others = join_all(checks).await.into_iter().flatten().collect();
    }
}

/// Returns the connection if it works. Otherwise the name is resolved again next time.
async fn check(
    member: &mut Member,
    connection: Option<Connection>,
    tls: Option<PathBuf>,
) -> Option<(String, Connection)> {
    let ask = async {
        let mut connection = match connection {
            Some(connection) => connection,
            None => Connection::new(resolve(&member.peer_url).await?, tls),
        };
        connection.get("/version").await?;
        Ok(connection)
    };
    let connection = within(ANSWER_WITHIN, ask).await.ok();
    member.is_up = connection.is_some();
    Some((member.peer_url.clone(), connection?))
}
