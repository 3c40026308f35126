//! Reconnects a standby that has restarted while the primary's pilot is down.
//!
//! Another standby, or a note on the volume, repeats what that pilot has sent. To the election, this is a late message.

use super::Voter;
use crate::database::postgresql::peer::KnownPrimary;
use election::message::{Body, Message};
use election::pilot::Event;

impl Voter {
    /// The primary of the promised term, if that is another member and the term has opened.
    pub fn known_primary(&self) -> Option<KnownPrimary> {
        let source = self.pilot.source()?.clone();
        let address = self.address_of(self.pilot.primary()?)?.clone();
        Some(KnownPrimary { lineage: self.lineage?, source, voters: self.memory().voters.clone(), address })
    }

    /// Whether this member has had time to hear of its term's primary, and has not.
    pub fn lacks_primary(&self) -> bool {
        self.is_linked() && !self.memory().won && self.pilot.source().is_none() && self.heard.has_listened(self.now)
    }

    /// Whether that is the primary which this voter lacks, and its pilot is down.
    pub fn can_recall(&self, known: &KnownPrimary) -> bool {
        let primary = known.source.primary;
        let is_current = self.lineage == Some(known.lineage) && known.source.history.timeline == self.term();
        let is_its_standby = primary != self.id() && known.voters.members.contains(&self.id());
        self.lacks_primary() && is_current && is_its_standby && self.heard.fresh(self.now, primary).is_none()
    }

    pub(super) fn recall(&mut self, known: KnownPrimary) {
        if !self.can_recall(&known) {
            return;
        }
        let KnownPrimary { source, voters, address, .. } = known;
        self.recalled = Some((source.primary, address));
        let name = self.name_of(source.primary);
        self.log.push(format!("following the primary {name}, whose pilot is down"));
        let body = Body::Lead { voters, history: source.history, open: true };
        self.feed(Event::Message(Message { from: source.primary, to: self.id(), term: self.term(), body }));
    }

    /// The primary, while it works without its pilot.
    pub(super) fn primary_to_pass_on(&self) -> Option<KnownPrimary> {
        let works_alone = self.leader().is_none() && self.server.is_streaming() && self.commits();
        if works_alone { self.known_primary() } else { None }
    }
}
