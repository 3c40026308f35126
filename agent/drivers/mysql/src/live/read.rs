//! Reads a server's place in its group.

use super::delay::Clock;
use crate::sql::{Connection, Row, SqlError};
use steps::database::mysql::gtid::GtidSet;
use steps::database::mysql::uuid::Uuid;
use steps::database::mysql::view::{Member, Peer, State, View};

const VARIABLES: &str = "SELECT @@server_uuid, CONCAT(@@report_host, ':', @@port), @@version, \
    @@group_replication_group_name, @@offline_mode, @@read_only, @@super_read_only, \
    CAST(@@timestamp * 1000000 AS SIGNED), @@GLOBAL.init_connect LIKE '%pilotmesh hand-over%'";
const MEMBERS: &str = "SELECT MEMBER_ID, CONCAT(MEMBER_HOST, ':', MEMBER_PORT), MEMBER_STATE, MEMBER_ROLE, \
    MEMBER_VERSION FROM performance_schema.replication_group_members ORDER BY MEMBER_ID";
const STATISTICS: &str = "SELECT VIEW_ID, COUNT_TRANSACTIONS_IN_QUEUE + COUNT_TRANSACTIONS_REMOTE_IN_APPLIER_QUEUE \
    FROM performance_schema.replication_group_member_stats WHERE MEMBER_ID = @@server_uuid";

/// What a server reports about itself.
#[derive(Debug, Clone)]
pub(crate) struct Server {
    /// Its identity, view and backlog, without GTID sets.
    pub(crate) peer: Peer,
    /// Its version, without the suffix of a build.
    pub(crate) version: String,
    /// Whether `offline_mode` is off.
    pub(crate) is_open: bool,
    /// Whether `read_only` is off.
    pub(crate) is_writable: bool,
    /// Whether `super_read_only` is on.
    pub(crate) is_protected: bool,
    /// Whether a hand-over has made it [hold logins](super::held_logins).
    pub(super) holds_logins: bool,
    /// Its wall clock.
    pub(super) clock: Option<Clock>,
}

impl Server {
    pub(crate) async fn read(connection: &mut Connection) -> Result<Self, SqlError> {
        let mut server = Self::read_without_statistics(connection).await?;
        if server.state().votes()
            && let Some(statistics) = connection.row(STATISTICS).await?
        {
            let view = std::mem::take(&mut server.peer.view);
            server.peer.view = View::new(view.group, statistics.text(0), view.members);
            server.peer.backlog = statistics.number(1).unwrap_or(0);
        }
        Ok(server)
    }

    /// Leaves out the view's number and the backlog, which cannot be read while replication starts or stops.
    pub(crate) async fn read_without_statistics(connection: &mut Connection) -> Result<Self, SqlError> {
        // The name cannot change in a group, and a member needs far longer than this read to join the next one.
        let members = members(connection).await?;
        let variables = only_row(connection, VARIABLES).await?;
        let view = View::new(variables.text(3).parse().ok(), "", members);
        Ok(Self {
            peer: Peer::new(parse_id(variables.text(0))?, variables.text(1), view),
            version: variables.text(2).split('-').next().unwrap_or_default().to_owned(),
            is_open: !variables.flag(4),
            is_writable: !variables.flag(5),
            is_protected: variables.flag(6),
            holds_logins: variables.flag(8),
            clock: variables.number(7).map(Clock::showing),
        })
    }

    /// Whether it calls itself the primary.
    pub(crate) fn is_primary(&self) -> bool {
        self.peer.view.primary().is_some_and(|primary| primary.id == self.peer.id)
    }

    /// Its own state.
    pub(crate) fn state(&self) -> State {
        self.peer.view.state_of(self.peer.id)
    }
}

/// A peer with its GTID sets. They are read last, so that they include whatever the backlog no longer counts.
pub(crate) async fn peer_with_sets(connection: &mut Connection) -> Result<Peer, SqlError> {
    let mut peer = Server::read(connection).await?.peer;
    let sets = only_row(connection, "SELECT @@GLOBAL.gtid_executed, @@GLOBAL.gtid_purged").await?;
    peer.executed = parse_set(sets.text(0))?;
    peer.purged = parse_set(sets.text(1))?;
    Ok(peer)
}

pub(super) async fn executed(connection: &mut Connection) -> Result<GtidSet, SqlError> {
    parse_set(only_row(connection, "SELECT @@GLOBAL.gtid_executed").await?.text(0))
}

pub(super) async fn only_row(connection: &mut Connection, query: &str) -> Result<Row, SqlError> {
    connection.row(query).await?.ok_or_else(|| SqlError::Unexpected(format!("`{query}` returned no row")))
}

/// A server that has not been in a group since its start lists one row without an ID.
pub(super) async fn members(connection: &mut Connection) -> Result<Vec<Member>, SqlError> {
    let rows = connection.rows(MEMBERS).await?;
    let mut members = Vec::new();
    for row in rows.iter().filter(|row| !row.text(0).is_empty()) {
        let mut member = Member::new(parse_id(row.text(0))?, row.text(1), State::parse(row.text(2)));
        member.is_primary = row.text(3) == "PRIMARY";
        member.version = row.text(4).to_owned();
        members.push(member);
    }
    Ok(members)
}

fn parse_id(text: &str) -> Result<Uuid, SqlError> {
    text.parse::<Uuid>().map_err(|error| SqlError::Unexpected(error.to_string()))
}

fn parse_set(text: &str) -> Result<GtidSet, SqlError> {
    text.parse::<GtidSet>().map_err(|error| SqlError::Unexpected(error.to_string()))
}
