//! `pilot status` for 200 members in three racks.

use crate::cli::cluster::state::PilotState;
use crate::cli::output::paint::Paint;
use crate::cli::status;
use crate::http::sample::{healthy, name};
use serde_json::{Value, json};

const MEMBERS: usize = 200;

/// The screen while the pilots with these ordinals are unreachable.
fn screen(silent: &[usize]) -> String {
    let id = |ordinal: usize| json!({ "name": name(ordinal), "generation": 4 });
    let mut state = json!(healthy());
    let mut members = Vec::new();
    let mut roster = Vec::new();
    for ordinal in 0..MEMBERS {
        let mut member = state["members"][0].clone();
        member["name"] = json!(name(ordinal));
        member["liveness"] = json!(if silent.contains(&ordinal) { "silent" } else { "live" });
        member["report"]["overview"]["rack"] = json!(format!("rack-{}", ordinal % 3));
        member["report"]["mesh"]["silent"] = silent.iter().copied().map(id).collect::<Value>();
        members.push(member);
        let mut voter = state["roster"][0].clone();
        voter["name"] = json!(name(ordinal));
        roster.push(voter);
    }
    state["members"] = Value::Array(members);
    state["roster"] = Value::Array(roster);
    status::render(&PilotState::try_from(state).unwrap(), None, Paint::Plain, false)
}

#[test]
fn one_unreachable_member_is_named_below_the_table() {
    let screen = screen(&[117]);
    let end = "orders needs you: the pilot of orders-117 is unreachable\nnot healthy: orders-117\n";
    assert!(screen.ends_with(end), "{screen}");
}

#[test]
fn lost_rack_does_not_fill_each_row_with_its_names() {
    let rack: Vec<usize> = (2..MEMBERS).step_by(3).collect();
    let screen = screen(&rack);
    assert!(screen.ends_with("orders-14 and 61 more\n"), "{screen}");
    assert!(screen.lines().all(|line| line.len() < 250), "{screen}");
}
