//! What is counted of a database that dies.

use super::world::*;
use super::*;
use protocol::launcher::ProcessEnd;

/// Dies at this moment, after it ran for so long.
fn dies(accounts: &mut Accounts, at: u64, code: i32, ran: u64) {
    let end = ProcessEnd { code: Some(code), signal: None, unintended: true, out_of_memory: false, ran: Millis(ran) };
    accounts.ended(Timestamp::from_millis(at), &settings("pod").care, end);
}

fn begins(accounts: &mut Accounts, pod: &str, boot: &str) {
    accounts.begin(Timestamp::from_millis(3_000), &Uid::new(pod), boot, &settings(pod).care);
}

#[test]
fn a_new_pod_has_no_crashes_behind_it_and_a_machine_started_anew_none_that_make_a_loop() {
    let mut accounts = Accounts::default();
    begins(&mut accounts, "pod", "boot");
    dies(&mut accounts, 1_000, 1, 10);
    dies(&mut accounts, 2_000, 1, 10);
    for (pod, boot, failures, looping) in
        [("pod", "boot", 3, true), ("pod", "another boot", 1, false), ("another", "boot", 1, false)]
    {
        let mut accounts = accounts.clone();
        begins(&mut accounts, pod, boot);
        dies(&mut accounts, 3_000, 1, 10);
        assert_eq!((accounts.failures, accounts.looping), (failures, looping), "{pod}, {boot}");
        assert_eq!(accounts.unintended_ends, 3);
    }
}

#[test]
fn only_a_run_that_is_longer_than_the_time_of_a_crash_loop_resets_the_pause() {
    for (ran, failures) in [(30_000, 3), (30_001, 1)] {
        let mut accounts = Accounts { failures: 2, ..Accounts::default() };
        dies(&mut accounts, 100_000, 1, ran);
        assert_eq!(accounts.failures, failures, "{ran}");
    }
}

#[test]
fn the_last_ten_ends_are_kept_and_of_the_moments_as_many_as_make_a_loop() {
    let mut accounts = Accounts::default();
    for code in 0..13 {
        dies(&mut accounts, 1_000, code, 10);
    }
    let codes: Vec<i32> = accounts.ends.iter().filter_map(|end| end.code).collect();
    assert_eq!(codes, (3..13).collect::<Vec<_>>());
    assert_eq!(accounts.recent.len(), 3);
}

#[test]
fn a_run_that_ended_with_its_launcher_was_as_long_as_the_same_machine_can_tell() {
    for (boot, ran) in [("boot", 37_000), ("another boot", 0)] {
        let mut accounts = Accounts { failures: 2, boot: "boot".to_owned(), ..Accounts::default() };
        accounts.pod = Some(Uid::new("pod"));
        accounts.starting(Timestamp::from_millis(3_000), &Uid::new("pod"));
        accounts.begin(Timestamp::from_millis(40_000), &Uid::new("pod"), boot, &settings("pod").care);
        assert_eq!((accounts.failures, accounts.ends[0].ran), (1, Millis(ran)), "{boot}");
    }
}
