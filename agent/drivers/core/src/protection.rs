//! How well a member is protected, for databases whose drivers keep no note of their own steps.

use crate::settings::Tls;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// What the server asks of clients and of other members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Protection {
    /// Whether clients must log in.
    pub passwords: Level,
    /// Whether clients must use TLS.
    pub client_tls: Level,
    /// Whether other members must use TLS.
    pub member_tls: Level,
}

/// A step between none and all. Not every database has those in between.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Level {
    /// It is off.
    Off,
    /// The server takes connections with and without it, and opens its own without.
    Offered,
    /// It takes both, and opens its own with it.
    Used,
    /// It takes none without it.
    Required,
}

impl Level {
    /// The level of something that is on or off.
    pub fn required_if(is_on: bool) -> Self {
        if is_on { Self::Required } else { Self::Off }
    }

    /// Whether a member may go from this level to that without an approval. The user has to write each step in between.
    fn allows(self, next: Self, steps: &[Self]) -> bool {
        let step_below = steps.iter().copied().filter(|step| *step < self).max();
        match step_below {
            Some(step) => next >= step,
            None => next >= self || self != Self::Required,
        }
    }
}

impl Protection {
    /// Everything is required.
    pub const FULL: Self =
        Self { passwords: Level::Required, client_tls: Level::Required, member_tls: Level::Required };

    /// That of a database without steps, from the paths of its Secrets. New settings reach a pilot before its pod has their Secrets,
    /// so only mounted ones count.
    pub fn of_secrets(login: Option<&Path>, tls: &Tls) -> Self {
        let client_tls = tls.client.as_ref().map(|certificate| certificate.secret.as_path());
        let member_tls = tls.internode.as_ref().map(|certificate| certificate.secret.as_path());
        let level = |secret: Option<&Path>| Level::required_if(secret.is_some_and(Path::exists));
        Self { passwords: level(login), client_tls: level(client_tls), member_tls: level(member_tls) }
    }

    /// The fields of the values whose protection would be lost with `next`, other than by one documented step.
    pub fn lost_with(self, next: Self) -> Vec<&'static str> {
        let all = [
            ("authentication", self.passwords.allows(next.passwords, &[])),
            ("tls.client", self.client_tls.allows(next.client_tls, &[Level::Offered])),
            ("tls.internode", self.member_tls.allows(next.member_tls, &[Level::Offered, Level::Used])),
        ];
        all.into_iter().filter(|(_, is_allowed)| !is_allowed).map(|(field, _)| field).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Level::{Off, Offered, Required, Used};
    use super::*;

    const OPEN: Protection = Protection { passwords: Off, client_tls: Off, member_tls: Off };

    #[test]
    fn protection_may_stay_or_rise_but_not_vanish() {
        assert!(OPEN.lost_with(Protection::FULL).is_empty());
        assert!(OPEN.lost_with(OPEN).is_empty());
        assert!(Protection::FULL.lost_with(Protection::FULL).is_empty());
        assert_eq!(Protection::FULL.lost_with(OPEN), ["authentication", "tls.client", "tls.internode"]);
    }

    #[test]
    fn tls_is_turned_off_one_step_at_a_time() {
        let members = |member_tls| Protection { member_tls, ..OPEN };
        let allowed =
            |last| [Off, Offered, Used, Required].map(|next| members(last).lost_with(members(next)).is_empty());
        assert_eq!(allowed(Required), [false, false, true, true]);
        assert_eq!(allowed(Used), [false, true, true, true]);
        assert_eq!(allowed(Offered), [true; 4]);

        let clients = |client_tls| Protection { client_tls, ..OPEN };
        assert!(clients(Required).lost_with(clients(Offered)).is_empty());
        assert!(clients(Offered).lost_with(OPEN).is_empty());
    }
}
