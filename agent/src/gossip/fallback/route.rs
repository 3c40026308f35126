//! Whether one peer needs TCP.

use std::time::Duration;
use tokio::time::Instant;

const ANSWER_WITHIN: Duration = Duration::from_millis(1500);
/// A datagram that follows the peer's this soon may be the last of an exchange, which gets no answer.
const REPLY_WITHIN: Duration = Duration::from_millis(500);
/// For so long, a frame shows what its sender needs and that it is alive.
const FRESH: Duration = Duration::from_secs(10);
/// A few lost packets are not reported.
const REPORT_AFTER: Duration = Duration::from_secs(5);
const FORGET_AFTER: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct Route {
    last_sent: Option<Instant>,
    last_udp: Option<Instant>,
    /// The first datagram for the peer since then, other than a reply.
    unanswered_since: Option<Instant>,
    /// Its first and last frame since then.
    frames: Option<(Instant, Instant)>,
    /// When it last said that UDP from this pilot does not reach it.
    asked: Option<Instant>,
}

impl Route {
    pub(super) fn sent(&mut self, now: Instant) {
        self.last_sent = Some(now);
        if self.last_udp.is_none_or(|at| now - at >= REPLY_WITHIN) {
            self.unanswered_since.get_or_insert(now);
        }
    }

    pub(super) fn heard_udp(&mut self, now: Instant) {
        self.last_udp = Some(now);
        self.unanswered_since = None;
        self.frames = None;
    }

    pub(super) fn heard_tcp(&mut self, now: Instant, asks_for_tcp: bool) {
        let first = self.frames.map_or(now, |(first, _)| first);
        self.frames = Some((first, now));
        self.asked = asks_for_tcp.then_some(now);
    }

    pub(super) fn is_unanswered(&self, now: Instant) -> bool {
        self.unanswered_since.is_some_and(|since| now - since >= ANSWER_WITHIN)
    }

    pub(super) fn needs_tcp(&self, now: Instant) -> bool {
        self.is_unanswered(now) || self.asked.is_some_and(|at| now - at < FRESH)
    }

    pub(super) fn is_tcp_only(&self, now: Instant) -> bool {
        self.frames.is_some_and(|(first, last)| last - first >= REPORT_AFTER && now - last < FRESH)
    }

    pub(super) fn is_in_use(&self, now: Instant) -> bool {
        self.last_sent.is_some_and(|at| now - at < FORGET_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_between_two_exchanges_opens_no_connection() {
        let start = Instant::now();
        let mut route = Route::default();
        route.heard_udp(start);
        route.sent(start);
        route.sent(start + FRESH);
        assert!(!route.needs_tcp(start + FRESH));
    }

    #[test]
    fn dead_peer_is_tried_but_not_reported() {
        let start = Instant::now();
        let mut route = Route::default();
        route.sent(start);
        assert!(!route.needs_tcp(start));
        assert!(route.needs_tcp(start + FRESH));
        assert!(!route.is_tcp_only(start + FRESH));
    }

    #[test]
    fn tcp_ends_once_udp_works_in_both_directions() {
        let start = Instant::now();
        let later = start + REPORT_AFTER;
        let mut route = Route::default();
        route.sent(start);
        route.heard_tcp(start, true);
        assert!(!route.is_tcp_only(later));
        route.heard_tcp(later, true);
        assert!(route.is_tcp_only(later));
        route.heard_udp(later);
        assert!(!route.is_tcp_only(later));
        assert!(route.needs_tcp(later));
        route.heard_tcp(later, false);
        assert!(!route.needs_tcp(later));
    }
}
