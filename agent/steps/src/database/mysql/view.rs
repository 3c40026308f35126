//! A group as one server sees it in `performance_schema.replication_group_members`.

use super::group::GroupName;
use super::gtid::GtidSet;
use super::uuid::Uuid;
use policies::database::mysql::VERSION_RULES;
use policies::world::version::Version;
use strum::IntoStaticStr;

/// A `MEMBER_STATE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "UPPERCASE")]
pub enum State {
    /// A full member.
    Online,
    /// It votes, and is fetching the transactions that it lacks.
    Recovering,
    /// The observer has lost contact with it, and the group has not expelled it yet.
    Unreachable,
    /// It was expelled, or failed to apply a transaction. Replication must be stopped before it can join again.
    Error,
    /// Replication is stopped.
    Offline,
}

impl State {
    /// The state of this name. An unknown one counts as [`Self::Offline`].
    pub fn parse(name: &str) -> Self {
        let known = [Self::Online, Self::Recovering, Self::Unreachable, Self::Error];
        known.into_iter().find(|state| state.name() == name).unwrap_or(Self::Offline)
    }

    /// MySQL's name for it.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Whether the member takes part in the group's consensus.
    pub fn votes(self) -> bool {
        matches!(self, Self::Online | Self::Recovering)
    }
}

/// One row of a view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its `server_uuid`.
    pub id: Uuid,
    /// Its `HOST:PORT`.
    pub host: String,
    /// Its state.
    pub state: State,
    /// Whether its `MEMBER_ROLE` is `PRIMARY`.
    pub is_primary: bool,
    /// Its `MEMBER_VERSION`.
    pub version: String,
}

impl Member {
    /// A secondary of an unknown version.
    pub fn new(id: Uuid, host: impl Into<String>, state: State) -> Self {
        Self { id, host: host.into(), state, is_primary: false, version: String::new() }
    }
}

/// What one server knows about its group. The default is that of a server in no group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// Its `group_replication_group_name`, if the pilots chose that.
    pub group: Option<GroupName>,
    /// The number after the colon of `VIEW_ID`, which grows whenever a member joins or leaves.
    pub number: u64,
    /// The members, including the server itself.
    pub members: Vec<Member>,
}

impl View {
    /// The view with this `VIEW_ID`, which may be empty.
    pub fn new(group: Option<GroupName>, view_id: &str, members: Vec<Member>) -> Self {
        let number = view_id.split_once(':').and_then(|(_, number)| number.parse().ok());
        Self { group, number: number.unwrap_or(0), members }
    }

    /// The row of this member.
    pub fn member(&self, id: Uuid) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    /// The state of this member, which is offline if it is not listed.
    pub fn state_of(&self, id: Uuid) -> State {
        self.member(id).map_or(State::Offline, |member| member.state)
    }

    /// The members that are `ONLINE`.
    pub fn online(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.state == State::Online)
    }

    /// The primary, if it is `ONLINE`.
    pub fn primary(&self) -> Option<&Member> {
        self.online().find(|member| member.is_primary)
    }

    /// Whether this member is `ONLINE`, and another one is the primary.
    pub fn is_secondary(&self, id: Uuid) -> bool {
        self.state_of(id) == State::Online && self.primary().is_some_and(|primary| primary.id != id)
    }

    /// Whether the server reaches more than half of the listed members. A server that was frozen still claims that for a moment.
    pub fn has_majority(&self) -> bool {
        self.members.iter().filter(|member| member.state.votes()).count() * 2 > self.members.len()
    }

    /// A number that is higher for every later view, also across groups.
    pub fn term(&self) -> Option<u64> {
        Some(self.group?.term(self.number))
    }

    /// The members that `group_replication_set_as_primary` accepts: the secondaries of the oldest version in the group.
    pub fn successors(&self) -> impl Iterator<Item = &Member> {
        let version = |member: &Member| Version::parse(&member.version);
        let oldest = self.members.iter().filter_map(version).min();
        self.online().filter(move |member| !member.is_primary && version(member) == oldest)
    }
}

/// What another member's server answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// Its `server_uuid`.
    pub id: Uuid,
    /// The `HOST:PORT` at which it answered.
    pub host: String,
    /// Its view.
    pub view: View,
    /// Its `gtid_executed`. Only a join needs it.
    pub executed: GtidSet,
    /// Its `gtid_purged`. Only a join needs it.
    pub purged: GtidSet,
    /// Its `COUNT_TRANSACTIONS_REMOTE_IN_APPLIER_QUEUE`. Only a join needs it.
    pub backlog: u64,
}

impl Peer {
    /// A peer of which only the view is known.
    pub fn new(id: Uuid, host: impl Into<String>, view: View) -> Self {
        Self { id, host: host.into(), view, executed: GtidSet::default(), purged: GtidSet::default(), backlog: 0 }
    }

    /// Whether it sees itself `ONLINE` in a group of the pilots that has a majority.
    pub fn is_online(&self) -> bool {
        self.view.group.is_some() && self.view.state_of(self.id) == State::Online && self.view.has_majority()
    }
}

/// The latest view with a majority that any of these peers has.
pub fn latest(peers: &[Peer]) -> Option<&View> {
    peers.iter().filter(|peer| peer.is_online()).map(|peer| &peer.view).max_by_key(|view| view.term())
}

/// Whether both versions are known and belong to one release series, such as 8.4.
pub fn is_same_series(one: &str, other: &str) -> bool {
    let series = VERSION_RULES.line_of(one);
    series.is_some() && series == VERSION_RULES.line_of(other)
}
