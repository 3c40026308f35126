//! The moves that are possible in a state.

use super::replication::Amount;
use super::server::Mode;
use super::step::{Fault, Move, Site};
use super::world::{Nodes, World, has, index};
use crate::gate::Action;

impl World {
    /// Deliveries among `group`.
    pub(super) fn deliveries(&self, group: Nodes) -> impl Iterator<Item = Move> {
        let inside = move |voter| has(group, index(voter)) && !self.nodes[index(voter)].lost;
        let messages = self.network.iter().filter(move |message| has(group, index(message.from)) && inside(message.to));
        messages.cloned().map(Move::Deliver)
    }

    /// Streams among `group` that change something.
    pub(super) fn streams(&self, group: Nodes, amount: Amount) -> impl Iterator<Item = Move> {
        self.live().filter_map(move |(node, _)| {
            let source = self.upstream(node)?;
            let flows = has(group, node) && has(group, source) && self.stream_change(node, source, amount).is_some();
            if flows { Some(Move::Stream { node, source, amount }) } else { None }
        })
    }

    /// The end of whatever was held up in the pods of `group`.
    pub(super) fn completions(&self, group: Nodes) -> impl Iterator<Item = Move> {
        let finishing = self.live().filter(move |(number, node)| {
            let catching_up = matches!(node.action, Some(Action::CatchUp(_))) && node.server.mode != Mode::Down;
            has(group, *number) && node.action.is_some() && (!catching_up || node.server.needs.is_empty())
        });
        let late = self.late.iter().filter(move |(node, _)| has(group, *node));
        finishing.map(|(node, _)| Move::Finish(node)).chain(late.map(|(node, late)| Move::Release(*node, late.clone())))
    }

    /// The primaries that admit clients.
    pub(super) fn writable(&self) -> impl Iterator<Item = usize> {
        self.live().filter(|(_, node)| node.server.admits && node.server.primary().is_some()).map(|(node, _)| node)
    }

    /// The faults that can hit an effect. A crash before a send is a lost message and a later crash, so it is left out.
    pub(super) fn faults(&self, site: Site) -> Vec<Fault> {
        match site {
            Site::PilotWrite => vec![Fault::CrashPilot, Fault::CrashPod],
            Site::GateWrite => vec![Fault::CrashPod],
            Site::Command | Site::Report => vec![Fault::Delay, Fault::CrashPilot, Fault::CrashPod],
            Site::Action => vec![Fault::Delay, Fault::Fail, Fault::FailLate, Fault::CrashPod],
            Site::Copy => {
                let addresses = (0..self.nodes.len()).map(Fault::Misroute);
                self.faults(Site::Action).into_iter().chain(addresses).collect()
            }
            Site::Send | Site::Other => Vec::new(),
        }
    }
}
