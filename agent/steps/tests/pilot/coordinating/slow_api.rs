//! Slow, lost and throttled Kubernetes API calls.

use crate::story::*;
use protocol::time::Millis;
use steps::event::{CallId, Event};
use steps::kubernetes::call::Call;

fn is_stamp(call: &Call) -> bool {
    matches!(call, Call::StampSet(_))
}

fn last_call(story: &Story, which: fn(&Call) -> bool) -> CallId {
    story.calls.iter().rev().find(|(_, call)| which(call)).expect("such a call").0
}

/// A coordinator that has just sent a write which the API server leaves unanswered.
fn with_pending_write() -> Story {
    let mut story = Story::coordinating_three();
    story.calls.clear();
    story.held = is_stamp;
    story.set_stamp = 0;
    story.until("stamps", |story| story.count(is_stamp) == 1);
    story
}

#[test]
fn slow_write_is_reported_rarely_repeated_and_the_lease_is_renewed() {
    let mut story = with_pending_write();
    story.pass(4 * SECOND);
    assert_eq!(story.count(is_stamp), 1);
    assert!(story.says("an admission webhook may be slow"), "{:?}", story.decisions());
    story.pass(26 * SECOND);
    assert_eq!(story.count(is_stamp), 4, "repeated after 5 s, then every 10 s");
    assert!(story.coordinates() && story.lease_writes() >= 15, "{} renewals", story.lease_writes());
}

#[test]
fn lost_answer_to_an_applied_write_does_not_delay_the_next_write() {
    let mut story = with_pending_write();
    let (_, stamp) = story.calls.iter().find(|(_, call)| is_stamp(call)).expect("sent").clone();
    story.answer(&stamp);
    story.written.as_mut().expect("a record").epoch.0 = 0;
    let waited = story.until("writes", |story| story.count(|call| matches!(call, Call::ReplaceRecord(..))) > 0);
    assert!(waited <= 3 * SECOND, "{waited} ms");
}

#[test]
fn quick_reads_are_repeated_before_deciding_on_a_slow_list() {
    let mut story = Story::coordinating_three();
    story.calls.clear();
    story.held = |call| *call == Call::ListClaims;
    let stamp = std::mem::replace(&mut story.set_stamp, 0);
    story.until("lists", |story| story.count(story.held) == 1);
    let first = last_call(&story, story.held);
    story.pass(20 * SECOND);
    assert_eq!(story.count(story.held), 4, "sent again after 2, 6 and 14 s");
    // What the pass read at its start calls for a write, and no longer holds.
    story.set_stamp = stamp;
    let result = story.result(&Call::ListClaims);
    story.tell(Event::Api { id: first, result });
    assert!(story.count(|call| *call == Call::GetSet) > 1);
    assert_eq!(story.count(is_stamp), 0);
}

#[test]
fn retry_after_pauses_every_call_except_lease_renewal() {
    let mut story = with_pending_write();
    let id = last_call(&story, is_stamp);
    story.tell(Event::RetryAfter { id, wait: Millis(20 * SECOND) });
    story.calls.clear();
    story.tell(Event::Api { id, result: Err(unanswered()) });
    story.pass(20 * SECOND - 100);
    assert_eq!(story.count(|call| !matches!(call, Call::ReplaceLease { .. })), 0, "{:?}", story.calls);
    assert!(story.coordinates());
    story.pass(SECOND);
    assert_eq!(story.count(is_stamp), 1);
}

#[test]
fn throttled_renewal_waits_but_not_until_the_lease_expires() {
    let is_renewal = |call: &Call| matches!(call, Call::ReplaceLease { .. });
    for (wait, silence) in [(3 * SECOND, 3 * SECOND), (30 * SECOND, 5 * SECOND)] {
        let mut story = Story::coordinating_three();
        story.calls.clear();
        story.held = is_renewal;
        story.until("renews", |story| story.count(is_renewal) == 1);
        let id = last_call(&story, is_renewal);
        story.held = |_| false;
        story.tell(Event::RetryAfter { id, wait: Millis(wait) });
        story.calls.clear();
        story.tell(Event::Api { id, result: Err(unanswered()) });
        assert_eq!(story.until("calls", |story| !story.calls.is_empty()), silence);
        let epoch = story.pilot.believes_it_coordinates(at(story.now));
        story.pass(10 * SECOND);
        assert!(epoch.is_some() && story.pilot.believes_it_coordinates(at(story.now)) == epoch);
    }
}
