//! Up to five supervisors without pilots, whose servers reach each other only through wires.

mod member;
mod pilots;
mod server;
mod steps;
mod wait;
mod wire;

pub(super) use member::{CONNECTIONS, Member};
pub(super) use pilots::Pilots;
pub(super) use server::{MARKS, MEBIBYTE, SEGMENT, segment_name};
pub(super) use steps::Lead;
pub(super) use wait::{throughout, until};

use super::Outcome;
use crate::sandbox::addresses;
use crate::sandbox::engine::Sandbox;
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::{Stage, failed};
use election::VoterId;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::{Index, IndexMut};
use std::path::PathBuf;
use std::{fs, mem};
use tokio::process::Command;
use wire::Wire;

pub(super) const A: VoterId = VoterId(0xA);
pub(super) const B: VoterId = VoterId(0xB);
pub(super) const C: VoterId = VoterId(0xC);
pub(super) const D: VoterId = VoterId(0xD);
pub(super) const E: VoterId = VoterId(0xE);
/// The voters of most scenarios.
pub(super) const THREE: &[VoterId] = &[A, B, C];

/// The name under which the data is kept that every member starts with.
const INITIAL: &str = "initial";

/// The members of one scenario.
pub(super) struct Rig {
    directory: PathBuf,
    members: Vec<Member>,
    /// By the member that connects, and the one that it connects to.
    wires: BTreeMap<(VoterId, VoterId), Wire>,
}

fn directory(sandbox: &Sandbox, scenario: &str) -> PathBuf {
    sandbox.options().layout.root().join(scenario)
}

fn founder(sandbox: &Sandbox) -> Outcome<Member> {
    Member::new(sandbox, INITIAL, directory(sandbox, INITIAL), A)
}

/// Has a supervisor initialize a cluster. Copying its data is faster than cloning it for each scenario.
pub(super) async fn initialize(stage: &mut Stage) -> Outcome {
    let mut founder = founder(&stage.sandbox)?;
    founder.pod.allow_formation().map_err(failed)?;
    founder.start().await?;
    founder.await_value("SELECT pg_is_in_recovery()", "t").await?;
    let version = founder.query("SHOW server_version").await?;
    founder.end(Signal::Term).await?;
    stage.evidence.fact("the version of all servers", version, true);
    Ok(())
}

impl Rig {
    /// Creates volumes with the same data, on timeline 1.
    pub(super) async fn new(sandbox: &Sandbox, scenario: &str, members: usize) -> Outcome<Self> {
        let founder = founder(sandbox)?;
        let ids: Vec<VoterId> = [A, B, C, D, E].into_iter().take(members).collect();
        let mut rig = Self { directory: directory(sandbox, scenario), members: Vec::new(), wires: BTreeMap::new() };
        for id in ids.iter().copied() {
            let member = Member::new(sandbox, scenario, rig.directory.join(format!("{:X}", id.0)), id)?;
            run_to_end(Command::new("cp").arg("-a").arg(founder.pod.data()).arg(member.pod.data())).await?;
            member.pod.identify(id).map_err(failed)?;
            rig.members.push(member);
        }
        for from in ids.iter().copied() {
            for to in ids.iter().copied().filter(|to| *to != from) {
                let number = u8::try_from(from.0 * 16 + to.0).map_err(failed)?;
                let server = rig[to].address;
                let address = SocketAddr::new(addresses::spare(sandbox.options().octet, number), server.port());
                rig.wires.insert((from, to), Wire::new(address, server).await.map_err(failed)?);
                rig[from].peers.push((to, address.ip()));
            }
        }
        Ok(rig)
    }

    pub(super) async fn start(&mut self) -> Outcome {
        for member in &mut self.members {
            member.start().await?;
        }
        Ok(())
    }

    /// The connections that `from` opens to `to`.
    pub(super) fn wire(&self, from: VoterId, to: VoterId) -> &Wire {
        &self.wires[&(from, to)]
    }

    /// Crashes a member. What its wires have delayed is lost, and they go on holding.
    pub(super) async fn kill(&mut self, id: VoterId) -> Outcome {
        self[id].end(Signal::Kill).await?;
        for ((from, to), wire) in &self.wires {
            if *from == id || *to == id {
                wire.cut();
            }
        }
        Ok(())
    }

    pub(super) async fn restart(&mut self, id: VoterId) -> Outcome {
        self.kill(id).await?;
        self[id].start().await
    }

    pub(super) async fn restart_cleanly(&mut self, id: VoterId) -> Outcome {
        self[id].end(Signal::Term).await?;
        self[id].start().await
    }

    /// One line for each member, with its last reports.
    pub(super) fn describe(&self) -> String {
        let mut text = String::new();
        for member in &self.members {
            let state = match member.reports() {
                Ok(reports) => {
                    let observation = reports.observation;
                    format!("{:?}, running {:?}, after {:?}", reports.status, observation.activity, observation.failure)
                }
                Err(_) => "down".to_owned(),
            };
            text.push_str(&format!("\n    {member}: {state}"));
        }
        text
    }

    /// Ends all processes, and frees all addresses.
    pub(super) async fn stop(&mut self) -> Outcome {
        let mut outcome = Ok(());
        for member in &mut self.members {
            let ended = member.end(Signal::Kill).await;
            outcome = outcome.and(ended);
        }
        for wire in mem::take(&mut self.wires).into_values() {
            wire.close().await;
        }
        outcome
    }

    pub(super) fn remove_files(self) -> Outcome {
        for member in &self.members {
            fs::remove_file(&member.log).map_err(failed)?;
        }
        fs::remove_dir_all(&self.directory).map_err(failed)
    }
}

impl Index<VoterId> for Rig {
    type Output = Member;

    fn index(&self, id: VoterId) -> &Member {
        &self.members[(id.0 - A.0) as usize]
    }
}

impl IndexMut<VoterId> for Rig {
    fn index_mut(&mut self, id: VoterId) -> &mut Member {
        &mut self.members[(id.0 - A.0) as usize]
    }
}
