//! `pilot status --watch` and `pilot why` against a running cluster.

use super::{SANDBOX, model_cluster};
use crate::sandbox::{Daemon, eventually, output};
use std::process::Command;

#[test]
#[ignore = "runs a cluster: `cargo e2e --shard observe`"]
fn watch_survives_its_pilot_and_why_explains_a_blocked_join() {
    let sandbox = model_cluster();
    let pilot = |command: &str| {
        let mut pilot = Command::new(SANDBOX);
        pilot.arg("pilot").args(command.split(' ')).args(["--url", &sandbox.url("cassandra-1")]);
        pilot
    };
    let log = tempfile::NamedTempFile::new().expect("a file");
    let handle = || log.as_file().try_clone().expect("a file");
    let _watch = Daemon::spawn(pilot("status --watch").stdout(handle()).stderr(handle()));
    let mut offset = 0;
    let mut prints = |text: &str| {
        offset += eventually(text, || {
            let printed = std::fs::read_to_string(&log).expect("a file");
            printed[offset..].find(text).ok_or(printed)
        });
    };
    prints("cassandra is healthy: 3 of 3 members ready");
    sandbox.command("pause cassandra-1");
    prints("the status is stale");
    sandbox.command("resume cassandra-1");
    prints("is healthy");

    sandbox.command("cut cassandra-2");
    prints("needs you: the pilot of cassandra-2 is unreachable");
    sandbox.command("scale 4");
    let answer = eventually("the wait has a rule and an age", || {
        let answer = output(&mut pilot("why cassandra-3"));
        if answer.contains(" s ago\n  rule    AllServing") { Ok(answer) } else { Err(answer) }
    });
    println!("{answer}");
    sandbox.command("heal");
    prints("is healthy: 4 of 4");
}
