//! What servers do without an action: stream WAL, and commit.

use super::State;
use super::supervisor::Supervisor;
use super::wal::{Record, Wal};
use crate::world::World;
use election::gate::Upstream;
use election::{Position, Stamp, Term, VoterId, Voters};
use protocol::id::PilotName;
use std::collections::BTreeSet;
use steps::database::postgresql::observation::Receiver;
use steps::database::postgresql::voter::Input;

const HEARTBEAT_EVERY: u64 = 1_000;
/// A primary that cannot commit for this long stops admitting clients, until it commits again.
const STALLED_AFTER: u64 = 10_000;
/// A WAL receiver notices a silent primary after this long.
const RECEIVER_TIMEOUT: u64 = 10_000;
/// The steps in a thousand in which a standby gets the WAL that no commit is waiting for.
const STREAMS: u64 = 500;

#[derive(Debug, Clone)]
pub(super) enum Postmaster {
    Down,
    /// With the server that it is configured to stream from.
    Standby(Option<Upstream>),
    Primary(Primary),
}

#[derive(Debug, Clone)]
pub(super) struct Primary {
    pub(super) term: Term,
    /// The two parts of `synchronous_standby_names`.
    pub(super) needed: usize,
    pub(super) names: BTreeSet<VoterId>,
    /// The end of its last acknowledged heartbeat.
    pub(super) acknowledged: Option<Position>,
    /// The commits that are waiting for standbys.
    heartbeat: Option<Record>,
    probe: Option<(Stamp, Record)>,
    next_heartbeat: u64,
    last_commit: u64,
}

impl Primary {
    pub(super) fn new(now: u64, term: Term, voters: &Voters) -> Self {
        Self {
            term,
            needed: voters.standbys_needed(),
            names: voters.members.clone(),
            acknowledged: None,
            heartbeat: None,
            probe: None,
            next_heartbeat: now,
            last_commit: now,
        }
    }

    pub(super) fn is_stalled(&self, now: u64) -> bool {
        now > self.last_commit + STALLED_AFTER
    }
}

/// What a connection to a member's server finds.
pub(super) enum Connection<'a> {
    Primary(&'a Wal),
    Refused,
    /// It is unreachable or frozen, or is a standby and has nothing to send.
    Silent,
}

impl State {
    pub(super) fn connect_to(&self, world: &World, from: &PilotName, to: VoterId) -> Connection<'_> {
        let Some(disk) = self.disks.get(&to).filter(|disk| world.reaches(from, &disk.pod)) else {
            return Connection::Silent;
        };
        let Some(server) = self.supervisors.get(&disk.pod).filter(|server| server.id == to) else {
            return Connection::Refused;
        };
        match (&server.postmaster, &disk.wal) {
            (Postmaster::Down, _) => Connection::Refused,
            (Postmaster::Primary(_), Some(wal)) if server.is_awake(world) => Connection::Primary(wal),
            (Postmaster::Primary(_) | Postmaster::Standby(_), _) => Connection::Silent,
        }
    }

    /// One step of a standby's WAL receiver.
    pub(super) fn receive(&mut self, world: &mut World, own: &mut Supervisor) {
        own.lacks_wal = false;
        let Postmaster::Standby(Some(upstream)) = own.postmaster else {
            own.receiver = Receiver::Idle;
            return;
        };
        let received = self.wal(own.id).map(|wal| wal.end().lsn);
        own.receiver = match self.connect_to(world, &own.pod, upstream.primary) {
            Connection::Refused => Receiver::Refused,
            Connection::Silent if own.receiver == Receiver::Streaming && world.now < own.heard + RECEIVER_TIMEOUT => {
                return;
            }
            Connection::Silent => Receiver::Idle,
            Connection::Primary(_) if self.hazards.stalled_receivers.contains(&own.pod) => Receiver::Idle,
            Connection::Primary(_) if received < self.hazards.wal_starts_at => {
                own.lacks_wal = true;
                Receiver::Idle
            }
            Connection::Primary(_) => Receiver::Streaming,
        };
        if own.receiver != Receiver::Streaming {
            return;
        }
        own.heard = world.now;
        if let Some(disk) = self.disks.get_mut(&own.id) {
            disk.is_rewound = false;
        }
        if world.consensus.chance.happens(STREAMS) {
            self.send_wal(upstream.primary, own.id);
        }
    }

    /// A standby that has diverged gets nothing.
    fn send_wal(&mut self, primary: VoterId, standby: VoterId) {
        let (Some(source), Some(own)) = (self.wal(primary), self.wal(standby)) else { return };
        if source.last() == own.last() || !source.holds(own.last()) {
            return;
        }
        let copy = source.clone();
        if let Some(disk) = self.disks.get_mut(&standby) {
            disk.wal = Some(copy);
        }
    }

    /// The standbys that stream from this primary, each with the term in its name.
    pub(super) fn standbys(&self, world: &World, primary: VoterId) -> Vec<(VoterId, Term)> {
        let Some(disk) = self.disks.get(&primary) else { return Vec::new() };
        let mut standbys = Vec::new();
        for server in self.supervisors.values() {
            if let Postmaster::Standby(Some(upstream)) = server.postmaster
                && upstream.primary == primary
                && server.receiver == Receiver::Streaming
                && server.is_awake(world)
                && world.reaches(&server.pod, &disk.pod)
            {
                standbys.push((server.id, upstream.term));
            }
        }
        standbys
    }

    fn append(&mut self, id: VoterId) -> Option<Record> {
        Some(self.disks.get_mut(&id)?.wal.as_mut()?.append())
    }

    /// Sends a commit to as few standbys as it needs, and returns whether it is acknowledged.
    ///
    /// As in PostgreSQL, only the LSN counts, so a standby that has diverged can acknowledge what it lacks.
    fn confirm(&mut self, world: &mut World, primary: &Primary, commit: Record) -> bool {
        let mut candidates = self.standbys(world, commit.author);
        candidates.retain(|(id, term)| *term == primary.term && primary.names.contains(id));
        let mut missing = primary.needed;
        while missing > 0 {
            let Some(index) = world.consensus.chance.index(candidates.len()) else { return false };
            let (standby, _) = candidates.swap_remove(index);
            self.send_wal(commit.author, standby);
            if self.wal(standby).is_some_and(|wal| wal.end().lsn >= commit.end.lsn) {
                missing -= 1;
            }
        }
        self.judge_commit(world, commit);
        true
    }

    pub(super) fn begin_probe(&mut self, own: &mut Supervisor, stamp: Stamp) {
        if let Postmaster::Primary(primary) = &mut own.postmaster
            && primary.probe.is_none_or(|(waiting, _)| waiting != stamp)
        {
            primary.probe = self.append(own.id).map(|record| (stamp, record));
        }
    }

    /// One step of a primary's heartbeat and probe.
    pub(super) fn commit_own_writes(&mut self, world: &mut World, own: &mut Supervisor) {
        let Postmaster::Primary(primary) = &mut own.postmaster else { return };
        if primary.heartbeat.is_none() && world.now >= primary.next_heartbeat {
            primary.heartbeat = self.append(own.id);
            primary.next_heartbeat = world.now + HEARTBEAT_EVERY;
        }
        if let Some(record) = primary.heartbeat
            && self.confirm(world, primary, record)
        {
            primary.heartbeat = None;
            primary.acknowledged = Some(record.end);
            primary.last_commit = world.now;
        }
        if let Some((stamp, record)) = primary.probe
            && self.confirm(world, primary, record)
        {
            primary.probe = None;
            primary.last_commit = world.now;
            own.report(Input::Probed(stamp));
        }
    }

    /// A fast shutdown, in which a primary sends its last checkpoint to all standbys.
    pub(super) fn shut_down(&mut self, world: &World, own: &mut Supervisor) {
        if matches!(own.postmaster, Postmaster::Primary(_)) {
            self.append(own.id);
            for (standby, _) in self.standbys(world, own.id) {
                self.send_wal(own.id, standby);
            }
        }
        own.fence();
    }

    /// The primaries that admit clients, in order of their terms.
    pub(super) fn open_primaries(&self, world: &World) -> Vec<(&Supervisor, &Primary)> {
        let mut open = Vec::new();
        for server in self.supervisors.values() {
            if let Postmaster::Primary(primary) = &server.postmaster
                && server.is_awake(world)
                && server.admits_clients(world.now)
            {
                open.push((server, primary));
            }
        }
        open.sort_by_key(|(_, primary)| primary.term);
        open
    }

    /// The client writes its row to every primary that admits it, as clients with several hosts would.
    pub(super) fn write_row(&mut self, world: &mut World) {
        let open = self.open_primaries(world);
        let open: Vec<(VoterId, Primary)> = open.iter().map(|&(own, primary)| (own.id, primary.clone())).collect();
        let mut is_acknowledged = false;
        for (id, primary) in open {
            if let Some(record) = self.append(id)
                && self.confirm(world, &primary, record)
            {
                self.ledger.commits.push((world.rows.coming(), record));
                is_acknowledged = true;
            }
        }
        world.rows.registers(is_acknowledged);
    }
}
