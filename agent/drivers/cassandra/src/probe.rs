//! One probe of the local node: its phase, the ring, and the checks that run with each probe.

use crate::commits::Replicas;
use crate::damage::DamageCheck;
use crate::datacenters::view::View;
use crate::disk_failure::{Sample, Server};
use crate::facts::{self, Door, Signs, see};
use crate::modes::Modes;
use crate::node::Node;
use crate::roles::Found;
use crate::rows::Rows;
use crate::wire::{Access, Connection, access};
use crate::{Cassandra, Memory, disk_failure, figures, placement, replication, yaml};
use driver_core::Look;
use protocol::database::{DatabasePhase, DatabaseState, Disk};
use protocol::id::DatabaseIdentity;
use protocol::launcher::ProcessState;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

impl Cassandra {
    pub(super) async fn look(&self, look: Look<'_>) -> DatabaseState {
        let memory = &mut *self.memory.lock().await;
        let running = match look.process {
            ProcessState::Running { pid, .. } | ProcessState::Draining { pid } | ProcessState::Stopping { pid } => {
                Some(*pid)
            }
            ProcessState::Held | ProcessState::Backoff { .. } | ProcessState::Stopped => None,
        };
        memory.turn_to(running);
        let address = SocketAddr::new(look.address, self.settings.ports.native);
        let (door, rows) = match running {
            // What runs in this pod may still speak plain text until it restarts, and nobody can come between.
            Some(_) => ask(memory, address, look.deadline, access(&self.settings, true)).await,
            None => (Door::Closed, None),
        };
        if rows.is_some() {
            *self.damage() = DamageCheck::default();
            memory.opened = true;
            memory.answered = Some(Instant::now());
            memory.modes = Modes::default();
        }
        // A process that is stopped (SIGSTOP) leaves clients waiting; the tool would wait as well.
        if matches!(look.process, ProcessState::Running { .. }) && door == Door::Closed {
            memory.modes.ask(&self.settings, look.tools, memory.opened);
        }
        if matches!(look.process, ProcessState::Running { .. }) {
            self.renew_certificates(&mut memory.certificates, look.tools).await;
        }
        let mut state = DatabaseState::bare(DatabasePhase::Unknown);
        let mut seen = rows.as_ref().map(|rows| see(rows, self.began.elapsed(), &mut memory.heartbeats));
        let mut view = None;
        let has_passwords = self.settings.credentials.is_some();
        if let (Some(rows), Some(seen), Some((_, node))) = (&rows, &mut seen, &memory.node) {
            let split = View::split(rows, node.labels(), self.ring_section().as_ref(), seen);
            let declared = self.declared_keyspaces();
            let mut tolerance = node.labels().tolerance.clone();
            tolerance.underreplicated =
                memory.underreplicated.find(&split, &declared, has_passwords, self.began.elapsed());
            tolerance.needed_replicas = Some(crate::underreplicated::needed_replicas(&split));
            tolerance.settings = memory.maintenance.settings_check();
            self.known_health().tolerance = Some(tolerance);
            view = Some(Arc::new(split));
        }
        let own = rows.as_ref().and_then(|r| r.local.host_id.as_deref());
        let own_status = seen
            .as_ref()
            .and_then(|seen| seen.ring.iter().find(|m| Some(m.identity.as_str()) == own).map(|m| m.status));
        state.phase = facts::phase(&Signs {
            process: look.process,
            door,
            bootstrapped: rows.as_ref().and_then(|r| r.local.bootstrapped.as_deref()),
            own_status,
            mode: memory.modes.known(),
            has_answered: memory.opened,
            silent_for: memory.answered.map_or(Duration::ZERO, |at| at.elapsed()),
            previous: memory.phase,
        });
        memory.phase = state.phase;
        // A member that counts as serving through a short silence must not seem to have lost the other datacenters.
        if view.is_some() || state.phase != DatabasePhase::Serving {
            self.set_view(view.clone());
        }
        self.follow_rebuilds().await;
        if matches!(look.process, ProcessState::Running { .. }) {
            let found = rows.as_ref().zip(seen.as_ref()).map(|(rows, seen)| Found { rows, ring: &seen.ring });
            self.keep_roles(&mut memory.roles, address, found, look.tools).await;
            if view.is_some() || door == Door::Locked {
                self.keep_system_keyspaces(&mut memory.system_keyspaces, address, view.as_deref(), own).await;
            }
        }
        if let Some(view) = &view {
            if !memory.place_noted {
                self.note_cluster_name(view);
            }
            self.follow_removal(view);
            self.follow_seeds(view, look.address, look.tools).await;
        }
        if let Some(rows) = &rows {
            state.tombstones_kept = rows.tombstones_kept;
            self.known_health().is_replicated = facts::is_replicated(rows, self.settings.credentials.is_some());
            self.note_place(memory, &rows.local);
            memory.rollback.follow(&self.settings, address, &rows.local);
            memory.identity = own.map(DatabaseIdentity::new);
            memory.version.clone_from(&rows.local.version);
        }
        let rack = rows.as_ref().and_then(|rows| rows.local.rack.as_deref());
        self.known_health().placement =
            view.as_deref().zip(rack).map(|(view, rack)| placement::of(view, rack, has_passwords));
        if let Some(seen) = seen {
            state.schema_agreed = seen.schema_agreed;
            state.replication = seen.replication;
            state.unreplicated = seen.unreplicated;
            state.streaming = seen.streaming;
            state.load = seen.load;
            state.ring = Some(seen.ring.into());
        }
        // The same process keeps its identity and version also while it answers nothing.
        state.identity.clone_from(&memory.identity);
        state.version.clone_from(&memory.version);
        let volume = self.settings.volume.clone();
        state.disk = memory.disk.refresh(move || disk(&volume)).await;
        self.known_health().replicas = Replicas::of(&state);
        if let ProcessState::Running { pid, .. } = look.process
            && self.needs_restart(memory, door, *pid, state.disk.as_ref().map(|disk| disk.total))
        {
            disk_failure::restart(look.tools.as_ref(), *pid).await;
        }
        if state.phase == DatabasePhase::Serving {
            state.factors = rows.as_ref().and_then(|rows| replication::factors(rows, has_passwords));
            state.maintenance = memory.maintenance.latest(&self.settings, self.settings_file.as_deref(), address);
            state.traffic =
                memory.meter.lock().unwrap_or_else(PoisonError::into_inner).traffic(tokio::time::Instant::now());
        }
        self.count(memory, address, state.phase == DatabasePhase::Serving);
        state
    }

    /// Whether a disk error has disabled the server, and the volume works again.
    fn needs_restart(&self, memory: &mut Memory, door: Door, pid: u32, capacity: Option<u64>) -> bool {
        let health = self.known_health();
        // A pilot that started after the error has never seen the port open.
        let has_closed = door == Door::Closed && memory.modes.known() == Some(facts::Mode::Member);
        let server = if has_closed || health.is_stuck || memory.phase == DatabasePhase::Unresponsive {
            Server::Disabled
        } else if memory.phase == DatabasePhase::Serving {
            Server::Serving
        } else {
            Server::Undecided
        };
        let sample = Sample { at: Instant::now(), volume: health.volume, capacity, server, failover: health.failover };
        // The mesh's thread takes this lock too, and must not wait for a file.
        drop(health);
        memory.disk_failure.needs_restart(&self.settings.config, pid, sample)
    }

    /// Has the database's figures read now and then, beside the looks and in a session of their own.
    fn count(&self, memory: &mut Memory, at: SocketAddr, serves: bool) {
        let told = Arc::clone(&self.figures);
        let put = move |figures| *told.lock().unwrap_or_else(PoisonError::into_inner) = figures;
        if !serves {
            memory.counted = None;
            return put(Vec::new());
        }
        if memory.counted.is_some_and(|at| at.elapsed() < figures::EVERY) {
            return;
        }
        memory.counted = Some(Instant::now());
        let meter = Arc::clone(&memory.meter);
        let settings = self.settings.clone();
        tokio::spawn(async move {
            let listener = SocketAddr::new(yaml::client_listener(&settings, at.ip()), at.port());
            let read = async {
                figures::look(&mut Connection::open(at, access(&settings, true)).await?, listener, &settings).await
            };
            match timeout(figures::WITHIN, read).await {
                Ok(Ok((figures, [reads, writes]))) => {
                    put(figures);
                    meter.lock().unwrap_or_else(PoisonError::into_inner).record(
                        tokio::time::Instant::now(),
                        reads,
                        writes,
                    );
                }
                // It may not let this role read them, be of a version that has others, or have better things to do.
                Ok(Err(error)) => tracing::debug!(%error, "cannot read Cassandra's metrics"),
                Err(_) => tracing::debug!("timed out reading Cassandra's metrics"),
            }
        });
    }
}

/// Asks by CQL: whether the door is open, and what was said.
async fn ask(memory: &mut Memory, address: SocketAddr, deadline: Duration, access: Access<'_>) -> (Door, Option<Rows>) {
    let ends = Instant::now() + deadline;
    let left = |share: u32| ends.saturating_duration_since(Instant::now()) / share;
    if memory.node.as_ref().is_some_and(|(at, _)| *at != address) {
        memory.node = None;
    }
    if memory.node.is_none() {
        // A refused connection is told from a session that cannot be had.
        match timeout(left(3), TcpStream::connect(address)).await {
            Ok(Ok(_)) => {}
            Ok(Err(_)) => return (Door::Closed, None),
            Err(_) => return (Door::Silent, None),
        }
        match timeout(left(2), Node::open(address, access)).await {
            Ok(Ok(node)) => {
                memory.node = Some((address, node));
                memory.complaint = None;
            }
            Ok(Err(error)) => {
                memory.complain(&error);
                return (memory.closed_by(&error), None);
            }
            Err(_) => return (Door::Silent, None),
        }
    }
    let Some((_, node)) = &mut memory.node else {
        return (Door::Silent, None);
    };
    match timeout(left(1), node.look()).await {
        Ok(Ok(rows)) => (Door::Open, Some(rows)),
        Ok(Err(error)) => {
            tracing::debug!(%error, %address, "Cassandra stopped answering CQL queries");
            memory.node = None;
            if memory.closed_by(&error) == Door::Locked {
                return (Door::Locked, None);
            }
            match timeout(left(1), TcpStream::connect(address)).await {
                Ok(Err(_)) => (Door::Closed, None),
                Ok(Ok(_)) | Err(_) => (Door::Silent, None),
            }
        }
        Err(_) => {
            memory.node = None;
            (Door::Silent, None)
        }
    }
}

fn disk(volume: &Path) -> Option<Disk> {
    let stat = rustix::fs::statvfs(volume).ok()?;
    let block = stat.f_frsize;
    let used = stat.f_blocks.saturating_sub(stat.f_bfree).saturating_mul(block);
    // As in `df`, the blocks that are reserved for root do not count. The server cannot write to them.
    Some(Disk { used, total: used.saturating_add(stat.f_bavail.saturating_mul(block)) })
}
