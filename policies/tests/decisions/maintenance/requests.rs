//! Requests that are written more than once.

use super::*;
use policies::job::outcome;

#[test]
fn request_that_is_written_again_neither_starts_nor_cancels_a_job() {
    for kind in ["repair", "cleanup", "upgrade-sstables"] {
        let mut world = cluster(3, "");
        for value in ["git", "cli-1"] {
            request(&mut world, kind, value);
            assert!(job(&world).is_some(), "{kind} {value}");
            finish_job(&mut world);
        }
        request(&mut world, kind, "git cancel");
        for value in ["git", "cli-1", "git"] {
            request(&mut world, kind, value);
            assert_eq!(job(&world), None, "{kind} {value}");
        }
        request(&mut world, kind, "cli-2");
        request(&mut world, kind, "git cancel");
        assert!(job(&world).is_some(), "{kind}");
    }
}

#[test]
fn value_that_has_come_back_outlasts_any_number_of_others_in_bounded_state() {
    let mut world = cluster(3, "");
    for value in ["git", "first cancel", "git"] {
        request(&mut world, "repair", value);
    }
    for id in 0..300 {
        request(&mut world, "repair", &format!("{id} cancel"));
    }
    request(&mut world, "repair", "git");
    assert_eq!(job(&world), None);
    assert!(serde_json::to_string(&record(&mut world).jobs).expect("JSON").len() < 4_000);
}

#[test]
fn request_that_an_earlier_release_has_handled_is_remembered() {
    let mut world = cluster(3, "");
    request(&mut world, "repair", "git");
    record(&mut world).jobs.handled.clear();
    request(&mut world, "repair", "cli cancel");
    request(&mut world, "repair", "git");
    assert_eq!(job(&world), None);
}

#[test]
fn outcome_is_known_after_the_annotation_was_reverted() {
    let mut world = cluster(3, "");
    for value in ["git", "refused", "accepted cancel", "git"] {
        request(&mut world, "repair", value);
    }
    let jobs = &record(&mut world).jobs;
    assert_eq!(outcome(jobs, "repair", "accepted cancel"), Some(Ok(())));
    assert!(matches!(outcome(jobs, "repair", "refused"), Some(Err(why)) if why.contains("is unfinished")));
    assert_eq!(outcome(jobs, "repair", "unseen"), None);
}
