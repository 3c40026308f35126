//! What releases have stored, in `assets/released`, still opens whole.

use agent::state_file::{DEFAULT_CAPACITY, Loaded, StateFile};
use protocol::record::ClusterState;
use protocol::record::entry::{self, Preserved};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use steps::durable::Durable;
use steps::launch::memory::Memory;

const ASSETS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/assets/released");

fn entries(directory: impl AsRef<Path>) -> Vec<PathBuf> {
    fs::read_dir(directory).expect("a directory").map(|entry| entry.expect("an entry").path()).collect()
}

/// The recorded documents of one kind, of all releases.
fn recorded(kind: &str) -> Vec<Value> {
    let mut documents = Vec::new();
    for release in entries(format!("{ASSETS}/states")) {
        let text = fs::read_to_string(release.join(format!("{kind}.jsonl"))).expect("a recording");
        documents.extend(text.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON")));
    }
    assert!(!documents.is_empty(), "no `{kind}` is recorded");
    documents
}

fn unpack(archive: &Path, into: &Path) {
    let decoder = File::open(archive).and_then(zstd::Decoder::new).expect("an archive");
    tar::Archive::new(decoder).unpack(into).expect("its files");
}

/// Fails if `written` lacks or has changed a part of `stored`. It may have further fields.
fn assert_keeps(path: &str, stored: &Value, written: &Value) {
    match (stored, written) {
        (Value::Object(stored), Value::Object(written)) => {
            for (key, value) in stored {
                let path = format!("{path}/{key}");
                assert_keeps(&path, value, written.get(key).unwrap_or_else(|| panic!("{path} is lost: {value}")));
            }
        }
        (Value::Array(stored), Value::Array(written)) if stored.len() == written.len() => {
            for (stored, written) in stored.iter().zip(written) {
                assert_keeps(&format!("{path}[]"), stored, written);
            }
        }
        _ => assert_eq!(stored, written, "{path} has changed"),
    }
}

fn assert_round_trip<T: Serialize + DeserializeOwned>(name: &str, stored: &Value) {
    let read = T::deserialize(stored).unwrap_or_else(|error| panic!("{name}: {error}: {stored}"));
    assert_keeps(name, stored, &json!(read));
}

#[test]
fn cluster_states_are_read_whole_and_written_back() {
    for stored in recorded("cluster") {
        let state = ClusterState::decode(&stored.to_string()).expect("a cluster state");
        assert_eq!(entry::check(&state), Ok(()));
        // An entry that its field does not reproduce is written back as it was, so its round trip would prove nothing.
        assert_eq!(state.preserved, Preserved::default());
        assert_eq!(state.jobs.preserved, Preserved::default());
        assert_keeps("cluster", &stored, &json!(state));
    }
}

#[test]
fn states_of_pilots_and_launchers_are_read_whole_and_written_back() {
    for stored in recorded("pilot") {
        assert_round_trip::<Durable>("pilot", &stored);
    }
    for stored in recorded("launcher") {
        assert_round_trip::<Memory>("launcher", &stored);
    }
}

#[test]
fn state_files_of_a_released_volume_open() {
    for release in entries(format!("{ASSETS}/states")) {
        let volume = tempfile::tempdir().expect("a directory");
        unpack(&release.join("volume.tar.zst"), volume.path());
        let content = |name: &str, capacity| {
            match StateFile::open_sized(&volume.path().join(name), capacity).expect("a state file").1 {
                // An unpacked file has another inode than it records, which makes it suspect.
                Loaded::Good(bytes) | Loaded::GoodButSuspect { bytes, .. } => bytes,
                other @ (Loaded::Fresh | Loaded::Damaged { .. }) => panic!("{name}: {other:?}"),
            }
        };
        let pilot: Durable = serde_json::from_slice(&content("pilot/pilot.state", DEFAULT_CAPACITY)).expect("a state");
        let launcher: Memory = serde_json::from_slice(&content("launcher/memory", 2 << 20)).expect("a state");
        assert!(pilot.identity.is_some() && pilot.promise.is_some(), "{pilot:?}");
        assert_eq!(launcher.permission.expect("a permission").identity, pilot.identity);
    }
}

/// The suites that end with `-released` also restore them.
#[test]
fn backups_of_every_release_pass_a_verification() {
    let mut archives: Vec<PathBuf> = entries(ASSETS).iter().filter(|path| path.is_dir()).flat_map(entries).collect();
    archives.retain(|path| path.is_file());
    assert!(!archives.is_empty());
    for archive in archives {
        let destination = tempfile::tempdir().expect("a directory");
        unpack(&archive, &destination.path().join("released"));
        let mut pilot = Command::new(env!("CARGO_BIN_EXE_sandbox"));
        pilot.args(["pilot", "backup", "verify", "released"]);
        pilot.arg(format!("--backup-destination=file://{}", destination.path().display()));
        let output = pilot.output().expect("pilot starts");
        assert!(output.status.success(), "{}: {}", archive.display(), String::from_utf8_lossy(&output.stderr));
    }
}
