//! What a group does by itself: it agrees on transactions, expels silent members and elects a primary.

use crate::world::World;
use crate::world::database::Stage;
use policies::database::mysql::MOST_MEMBERS;
use policies::world::version::Version;
use protocol::id::PilotName;
use std::collections::{BTreeMap, BTreeSet};
use steps::database::mysql::group::GroupName;
use steps::database::mysql::gtid::{GtidSet, Source};
use steps::database::mysql::uuid::Uuid;
use steps::database::mysql::view::{Member, State, View};

/// The time between two turns, in milliseconds.
const TURN: u64 = 500;
/// A silent member is `UNREACHABLE` after so long.
const SUSPECTED_AFTER: u64 = 5_000;
const EXPELLED_AFTER: u64 = 6_500;
/// A member of a minority gives up after so long.
const MINORITY_TIMEOUT: u64 = 15_000;

/// The truth about a group, whichever member knows it.
#[derive(Debug, Clone)]
pub(super) struct Group {
    /// The number of its view.
    number: u64,
    pub(super) seats: BTreeMap<Uuid, Seat>,
    pub(super) primary: Option<Uuid>,
    /// The transactions that it started from, and those that it has agreed on.
    pub(super) log: GtidSet,
}

/// A process's membership in a group.
#[derive(Debug, Clone)]
pub(super) struct Seat {
    pub(super) pod: PilotName,
    began: u64,
    version: String,
    /// When its recovery can end, until it has.
    recovers_until: Option<u64>,
    silent_for: u64,
}

impl Group {
    fn view(&self, name: GroupName) -> View {
        let mut members = Vec::new();
        for (id, seat) in &self.seats {
            let state = if seat.silent_for >= SUSPECTED_AFTER {
                State::Unreachable
            } else if seat.recovers_until.is_some() {
                State::Recovering
            } else {
                State::Online
            };
            let mut member = Member::new(*id, seat.pod.as_str(), state);
            member.is_primary = self.primary == Some(*id);
            member.version = seat.version.clone();
            members.push(member);
        }
        View::new(Some(name), &format!("1:{}", self.number), members)
    }

    fn remove(&mut self, id: Uuid) {
        if self.seats.remove(&id).is_some() {
            self.number += 1;
        }
        if self.primary == Some(id) {
            self.primary = None;
        }
    }

    /// The oldest version wins, and then the lowest `server_uuid`.
    fn elect(&mut self) {
        if self.primary.is_none() {
            let online = self.seats.iter().filter(|(_, seat)| seat.recovers_until.is_none());
            self.primary = online.min_by_key(|(id, seat)| (Version::parse(&seat.version), **id)).map(|(id, _)| *id);
        }
    }
}

impl World {
    /// Advances every group, and the servers that have lost touch with theirs.
    pub(super) fn turn_mysql_groups(&mut self) {
        let names: Vec<GroupName> = self.states.mysql.groups.keys().copied().collect();
        let mut in_touch = BTreeSet::new();
        for name in names {
            let Some(mut group) = self.states.mysql.groups.remove(&name) else { continue };
            in_touch.extend(self.turn_mysql_group(name, &mut group));
            if group.seats.values().any(|seat| self.holds_seat(name, seat)) {
                self.states.mysql.groups.insert(name, group);
            }
        }
        let isolated: Vec<PilotName> =
            self.databases.processes.keys().filter(|pod| !in_touch.contains(*pod)).cloned().collect();
        for pod in isolated {
            self.notice_isolation(&pod);
        }
    }

    /// Returns the pods that are in touch with its majority.
    fn turn_mysql_group(&mut self, name: GroupName, group: &mut Group) -> Vec<PilotName> {
        let majority = self.majority_of_group(name, group);
        if majority.is_empty() {
            return Vec::new();
        }
        let has_donor = majority.iter().filter_map(|id| group.seats.get(id)).any(|seat| seat.recovers_until.is_none());
        let mut departed = Vec::new();
        for (id, seat) in &mut group.seats {
            let is_heard = majority.contains(id);
            seat.silent_for = if is_heard { 0 } else { seat.silent_for + TURN };
            let stops = self.databases.processes.get(&seat.pod).is_some_and(|process| process.stage == Stage::Draining);
            // A recovery fails without a member to fetch from.
            if seat.silent_for >= EXPELLED_AFTER || (is_heard && (stops || !has_donor)) {
                departed.push(*id);
            } else if is_heard && seat.recovers_until.is_some_and(|until| self.now >= until) {
                seat.recovers_until = None;
            }
        }
        for id in departed {
            group.remove(id);
        }
        group.elect();
        let view = group.view(name);
        let is_stalled = self.states.mysql.hazards.appliers_stall;
        let mut pods = Vec::new();
        for id in majority {
            let Some(seat) = group.seats.get(&id) else { continue };
            let Some((server, disk)) = self.mysqld_mut(&seat.pod) else { continue };
            server.view = view.clone();
            server.isolated_for = 0;
            if seat.recovers_until.is_none() {
                disk.received.add(&group.log);
                if !is_stalled || group.primary == Some(id) {
                    disk.apply_backlog();
                }
            }
            pods.push(seat.pod.clone());
        }
        pods
    }

    /// Whether the process that took this seat still runs, and has not stopped replication.
    fn holds_seat(&self, name: GroupName, seat: &Seat) -> bool {
        self.mysqld(&seat.pod).is_some_and(|server| {
            server.began == seat.began && server.view.group == Some(name) && server.view.state_of(server.id).votes()
        })
    }

    /// The members that can agree now, with the primary if that is possible. Empty if they are no majority.
    fn majority_of_group(&self, name: GroupName, group: &Group) -> Vec<Uuid> {
        let is_awake = |pod: &PilotName| self.databases.processes.get(pod).is_some_and(|own| !own.hangs(self.now));
        let mut awake: Vec<(&Uuid, &Seat)> =
            group.seats.iter().filter(|(_, seat)| self.holds_seat(name, seat) && is_awake(&seat.pod)).collect();
        awake.sort_by_key(|(id, _)| group.primary != Some(**id));
        for (_, hub) in &awake {
            let reached = awake.iter().filter(|(_, seat)| self.reaches(&hub.pod, &seat.pod));
            let reached: Vec<Uuid> = reached.map(|(id, _)| **id).collect();
            if reached.len() * 2 > group.seats.len() {
                return reached;
            }
        }
        Vec::new()
    }

    /// A server keeps its last view for some seconds, so a thawed primary still calls itself that.
    fn notice_isolation(&mut self, pod: &PilotName) {
        let Some((server, _)) = self.answering_mysqld(pod) else { return };
        if !server.view.state_of(server.id).votes() {
            return;
        }
        let Some((server, _)) = self.mysqld_mut(pod) else { return };
        server.isolated_for += TURN;
        if server.isolated_for >= MINORITY_TIMEOUT {
            server.view.members = vec![Member::new(server.id, pod.as_str(), State::Error)];
            server.is_open = false;
        } else if server.isolated_for >= SUSPECTED_AFTER {
            let own = server.id;
            for member in server.view.members.iter_mut().filter(|member| member.id != own) {
                member.state = State::Unreachable;
            }
        }
    }

    /// `START GROUP_REPLICATION` with the bootstrap flag, which MySQL accepts on any server.
    pub(super) fn bootstrap_mysql_group(&mut self, pod: &PilotName, name: GroupName) {
        let Some((_, disk)) = self.answering_mysqld(pod) else { return };
        let log = disk.executed.clone();
        self.judge_mysql_bootstrap(pod, name, &log);
        self.marks.mark("a group is bootstrapped");
        self.tell(format!("database {pod} bootstraps generation {}", name.generation()));
        let mut group = Group { number: 0, seats: BTreeMap::new(), primary: None, log };
        self.take_seat(pod, name, &mut group, None);
        self.states.mysql.groups.insert(name, group);
    }

    /// `START GROUP_REPLICATION`. The group refuses a member that has more than itself, and a tenth one.
    pub(super) fn join_mysql_group(&mut self, pod: &PilotName, name: GroupName) {
        let recovers_until = self.now + self.consensus.chance.between(1_000, 6_000);
        let Some((server, disk)) = self.answering_mysqld(pod) else { return };
        let Some(group) = self.states.mysql.groups.get(&name) else { return };
        let majority = self.majority_of_group(name, group);
        let is_heard = majority.iter().filter_map(|id| group.seats.get(id)).any(|seat| self.reaches(pod, &seat.pod));
        let has_room = group.seats.len() < MOST_MEMBERS && !group.seats.contains_key(&server.id);
        if is_heard && has_room && group.log.contains(&disk.executed) {
            let mut group = group.clone();
            self.take_seat(pod, name, &mut group, Some(recovers_until));
            self.states.mysql.groups.insert(name, group);
        }
    }

    fn take_seat(&mut self, pod: &PilotName, name: GroupName, group: &mut Group, recovers_until: Option<u64>) {
        let Some((server, _)) = self.mysqld_mut(pod) else { return };
        let version = server.version.clone();
        let seat = Seat { pod: pod.clone(), began: server.began, version, recovers_until, silent_for: 0 };
        group.seats.insert(server.id, seat);
        group.number += 1;
        group.elect();
        server.view = group.view(name);
        server.isolated_for = 0;
    }

    /// `STOP GROUP_REPLICATION`. Without a majority, the group keeps counting the member.
    pub(super) fn stop_group_replication(&mut self, pod: &PilotName) {
        let Some(server) = self.mysqld(pod) else { return };
        let id = server.id;
        if let Some(name) = server.view.group
            && let Some(group) = self.states.mysql.groups.get(&name)
            && self.majority_of_group(name, group).contains(&id)
            && let Some(group) = self.states.mysql.groups.get_mut(&name)
        {
            group.remove(id);
        }
        if let Some((server, _)) = self.mysqld_mut(pod) {
            server.view = View::default();
            server.is_open = false;
        }
    }

    /// `group_replication_set_as_primary`.
    pub(super) fn set_as_primary(&mut self, pod: &PilotName, successor: Uuid) -> Result<(), String> {
        let (server, _) = self.answering_mysqld(pod).ok_or("the server does not answer")?;
        let name = server.view.group.ok_or("the server is in no group")?;
        let group = self.states.mysql.groups.get(&name).ok_or("the group has ended")?;
        let majority = self.majority_of_group(name, group);
        if !majority.contains(&server.id) || !majority.contains(&successor) {
            return Err("the group does not reach both members".to_owned());
        }
        if group.primary == Some(successor) {
            return Ok(());
        }
        if !group.view(name).successors().any(|member| member.id == successor) {
            return Err("the successor is recovering, or is not of the oldest version in the group".to_owned());
        }
        if let Some(group) = self.states.mysql.groups.get_mut(&name) {
            group.primary = Some(successor);
        }
        self.marks.mark("the leader hands over");
        Ok(())
    }

    /// The oldest group that can commit a client's write, and the pod of its primary.
    pub(super) fn writable_mysql_group(&self) -> Option<(GroupName, &PilotName)> {
        let mut primaries =
            self.states.mysql.groups.keys().filter_map(|name| Some((*name, self.primary_of_mysql_group(*name)?)));
        primaries.find(|(_, pod)| self.mysqld(pod).is_some_and(|server| server.is_open))
    }

    /// The primary that can commit, whether or not it admits clients.
    pub(super) fn primary_of_mysql_group(&self, name: GroupName) -> Option<&PilotName> {
        let group = self.states.mysql.groups.get(&name)?;
        let primary = group.primary?;
        let pod = &group.seats.get(&primary)?.pod;
        self.answering_mysqld(pod)?;
        let commits = self.majority_of_group(name, group).contains(&primary);
        commits.then_some(pod)
    }

    /// The client commits one row, on a primary or on an adopted server.
    pub(super) fn write_mysql_row(&mut self) {
        let transaction = self.commit_in_mysql_group().or_else(|| self.commit_on_standalone_mysqld());
        if let Some((source, number)) = &transaction {
            self.states.mysql.acknowledged.insert(source, *number);
            self.states.mysql.rows.insert(self.rows.coming(), (source.clone(), *number));
        }
        self.rows.registers(transaction.is_some());
    }

    fn commit_in_mysql_group(&mut self) -> Option<(Source, u64)> {
        let (name, pod) = self.writable_mysql_group()?;
        let pod = pod.clone();
        let group = self.states.mysql.groups.get_mut(&name)?;
        let source = name.source();
        let number = group.log.last(&source).unwrap_or(0) + 1;
        group.log.insert(&source, number);
        let log = group.log.clone();
        self.mysqld_mut(&pod)?.1.executed.add(&log);
        if self.is_abandoned_group(&pod, name) { None } else { Some((source, number)) }
    }

    fn commit_on_standalone_mysqld(&mut self) -> Option<(Source, u64)> {
        let is_standalone = |pod: &&PilotName| self.answering_mysqld(pod).is_some_and(|(_, disk)| disk.is_standalone);
        let pod = self.databases.processes.keys().find(is_standalone)?.clone();
        self.commit_outside_group(&pod)
    }

    /// Commits a transaction under the server's own UUID.
    pub(super) fn commit_outside_group(&mut self, pod: &PilotName) -> Option<(Source, u64)> {
        let (server, disk) = self.mysqld_mut(pod)?;
        let source = Source::untagged(server.id);
        let number = disk.executed.last(&source).unwrap_or(0) + 1;
        disk.executed.insert(&source, number);
        Some((source, number))
    }
}
