//! `sandbox chaos` as its users run it.

use serde_json::Value;
use simulation::sandbox::home::processes_of;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

fn chaos(directory: &Path, flags: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sandbox"));
    command.args(["chaos", "--json"]).args(flags.split(' '));
    command.current_dir(directory).env("TMPDIR", directory).stdin(Stdio::null());
    command
}

/// The exit code and the last event.
fn result(output: &Output) -> (Option<i32>, Value) {
    let stdout = String::from_utf8_lossy(&output.stdout);
    println!("{stdout}{}", String::from_utf8_lossy(&output.stderr));
    let event = serde_json::from_str(stdout.lines().last().expect("an event")).expect("JSON");
    (output.status.code(), event)
}

fn status<'a>(result: &'a Value, check: &str) -> &'a Value {
    let verdicts = result["verdicts"].as_array().expect("verdicts");
    &verdicts.iter().find(|verdict| verdict["check"] == check).expect(check)["status"]
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn passing_run_leaves_only_its_report() {
    let directory = tempfile::tempdir().expect("a directory");
    let flags = "--database model --minutes 0.3 --seed 1 --faults kill-database";
    let (code, result) = result(&chaos(directory.path(), flags).output().expect("it starts"));
    assert_eq!(code, Some(0));
    assert_eq!(status(&result, "No acknowledged write is lost"), "passed");
    assert!(read(&directory.path().join("chaos-model-1.html")).contains("kill the database of "));
    assert_eq!(std::fs::read_dir(&directory).expect("a directory").count(), 1);
}

#[test]
fn interrupted_run_fails_and_keeps_its_history() {
    let directory = tempfile::tempdir().expect("a directory");
    let flags = "--database model --seed 1 --faults freeze-database";
    let mut child = chaos(directory.path(), flags).stdout(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(child.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    assert!(lines.any(|line| line.contains("freeze the database of ")));
    let pid = rustix::process::Pid::from_child(&child);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).expect("it runs");

    let result: Value = serde_json::from_str(&lines.last().expect("an event")).expect("JSON");
    assert_eq!(child.wait().expect("it exits").code(), Some(1));
    assert_eq!(status(&result, "The cluster converges after every fault"), "undecided");
    let kept = Path::new(result["dir"].as_str().expect("a kept directory"));
    assert!(read(&kept.join("history.jsonl")).contains(r#""call":"write""#));
    assert_eq!(processes_of(kept), []);
}

#[test]
fn bad_arguments_are_refused_before_anything_starts() {
    let directory = tempfile::tempdir().expect("a directory");
    for (flags, code, message) in [
        ("--minutes 0", 2, "expected a number from 0.1 to 240"),
        ("--minutes NaN", 2, "expected a number from 0.1 to 240"),
        ("--faults flood", 2, "possible values: kill-database"),
        ("--faults roll --skip-repair", 2, "unless --faults includes wipe-volume"),
        ("--power-cuts 3 --faults roll", 2, "allows only power cuts"),
        ("--faults power-cut-in-rewind", 1, "does not observe rewinds"),
        ("--faults partition", 1, "cannot inject the fault partition"),
        ("--faults wipe-volume", 1, "this database has no repair"),
        ("--report missing/report.html", 1, "cannot write missing/report.html"),
    ] {
        let output = chaos(directory.path(), &format!("--database model {flags}")).output().expect("it starts");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(stderr.contains(message), "{flags}: {stderr}");
        assert_eq!(output.status.code(), Some(code), "{flags}");
    }
    assert_eq!(std::fs::read_dir(&directory).expect("a directory").count(), 0);
}

#[test]
#[ignore = "needs real Cassandra: `cargo e2e --shard chaos-guard`"]
fn replacement_loses_writes_only_without_its_repair() {
    let directory = tempfile::tempdir().expect("a directory");
    let flags = "--database cassandra --minutes 0.1 --seed 1 --faults wipe-volume";
    let (code, _) = result(&chaos(directory.path(), flags).output().expect("it starts"));
    assert_eq!(code, Some(0));

    let (code, result) = result(&chaos(directory.path(), flags).arg("--skip-repair").output().expect("it starts"));
    assert_eq!(code, Some(1));
    assert_eq!(status(&result, "The cluster converges after every fault"), "passed");
    assert_eq!(status(&result, "No acknowledged write is lost"), "violated");
    assert!(read(&directory.path().join("chaos-cassandra-1.html")).contains("Violated: No acknowledged write is lost"));
}

/// A directory that every server's user can enter, if this machine allows disk faults.
fn directory_for_disks() -> Option<tempfile::TempDir> {
    let may_mount = Command::new("unshare").args(["--mount", "true"]).output().is_ok_and(|ran| ran.status.success());
    if !may_mount || !Path::new("/dev/loop-control").exists() {
        summary::skipped(1, "disk faults", "run as root with loop devices");
        return None;
    }
    if Command::new("mkfs.ext4").arg("-V").output().is_err() {
        summary::missing_tool("disk faults", "install e2fsprogs, which has `mkfs.ext4`");
        return None;
    }
    Some(tempfile::Builder::new().permissions(PermissionsExt::from_mode(0o755)).tempdir().expect("a directory"))
}

fn has_loop_device(directory: &Path) -> bool {
    let devices = std::fs::read_dir("/sys/block").expect("a directory").flatten();
    let mut images = devices.flat_map(|device| std::fs::read_to_string(device.path().join("loop/backing_file")));
    images.any(|image| Path::new(&image).starts_with(directory))
}

#[test]
fn killed_run_leaves_no_frozen_disk_and_no_process() {
    let Some(directory) = directory_for_disks() else { return };
    let flags = "--database model --seed 1 --faults hung-disk --dir run";
    let mut child = chaos(directory.path(), flags).stdout(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(child.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    assert!(lines.any(|line| line.contains("hung disk on ")));
    let run = directory.path().join("run");
    assert!(has_loop_device(&run));
    child.kill().expect("it runs");
    child.wait().expect("it exits");

    let killed = Instant::now();
    while has_loop_device(&run) || !processes_of(&run).is_empty() {
        assert!(killed.elapsed() < Duration::from_secs(120), "{:?}", processes_of(&run));
        std::thread::sleep(Duration::from_millis(200));
    }
}

#[test]
#[ignore = "needs real MongoDB: `cargo e2e --shard chaos-disks`"]
fn hung_primary_stops_writes_only_without_the_failover() {
    let Some(directory) = directory_for_disks() else { return };
    let flags = "--database mongodb --minutes 0.1 --seed 1 --faults hung-disk";
    let (code, _) = result(&chaos(directory.path(), flags).output().expect("it starts"));
    assert_eq!(code, Some(0));

    let policy = simulation::sandbox::running::POLICY.replace("spec: {}", "spec: { health: { failover: manual } }");
    std::fs::write(directory.path().join("policy.yaml"), policy).expect("a file");
    let (_, result) = result(&chaos(directory.path(), flags).arg("--policy=policy.yaml").output().expect("it starts"));
    assert_eq!(status(&result, "One sick member does not stop the cluster"), "violated");
    assert_eq!(status(&result, "Status tells the truth"), "passed");
}

#[test]
#[ignore = "needs real PostgreSQL: `cargo e2e --shard power-cuts-18`"]
fn power_cuts_lose_no_commit_even_in_elections_and_rewinds() {
    let Some(directory) = directory_for_disks() else { return };
    // A failed run keeps its logs and its report there.
    let directory = directory.keep();
    let flags = "--database postgresql --power-cuts 150 --seed 1";
    assert!(chaos(&directory, flags).status().expect("it starts").success());
    let report = read(&directory.join("chaos-postgresql-1.html"));
    assert!(report.contains("during an election") && report.contains("during a rewind"));
    std::fs::remove_dir_all(directory).expect("it is removed");
}
