//! Fixtures for the tests of drivers.

#![allow(clippy::unwrap_used, clippy::new_without_default, reason = "only tests use this module")]

use crate::health::crashes::{CrashSigns, Diagnosis};
use crate::{StartContext, StartKind};
use protocol::launcher::ProcessEnd;
use protocol::time::Millis;
use rustix::fs::Mode;
use std::collections::BTreeSet;
use std::fs;
use std::net::IpAddr;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

impl StartContext {
    /// A start of the member at 10.0.0.2 beside these others, for tests to change in what they are about.
    pub fn example(kind: StartKind, seeds: &[&str]) -> Self {
        Self {
            kind,
            cluster_name: "orders".into(),
            address: IpAddr::from([10, 0, 0, 2]),
            seeds: seeds.iter().map(|seed| seed.parse().expect("address")).collect(),
            data_center: "dc1".into(),
            rack: "a".into(),
            racks: BTreeSet::new(),
            replaces: None,
        }
    }
}

/// The content of the file that lies outside the volume.
pub const MARKER: &str = "marker!";

/// A volume, and beside it a directory `private` with the file `token`.
pub struct Pod {
    directory: tempfile::TempDir,
    /// The root of the volume.
    pub volume: PathBuf,
}

impl Pod {
    /// Creates both in a temporary directory.
    pub fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let volume = directory.path().join("volume");
        fs::create_dir(&volume).unwrap();
        fs::create_dir(directory.path().join("private")).unwrap();
        fs::write(directory.path().join("private/token"), MARKER).unwrap();
        Self { directory, volume }
    }

    /// A path on the volume, whose parent exists.
    pub fn at(&self, name: &str) -> PathBuf {
        let path = self.volume.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        path
    }

    /// Makes `name` on the volume a link to `target` beside it.
    pub fn link(&self, name: &str, target: &str) {
        symlink(self.directory.path().join(target), self.at(name)).unwrap();
    }

    /// Makes `name` on the volume a named pipe.
    pub fn fifo(&self, name: &str) {
        rustix::fs::mkfifoat(rustix::fs::CWD, self.at(name), Mode::RWXU).unwrap();
    }

    /// Panics if anything in `private` was added, removed or changed.
    #[track_caller]
    pub fn assert_private_is_untouched(&self) {
        let private = self.directory.path().join("private");
        assert_eq!(fs::read_dir(&private).unwrap().count(), 1);
        assert_eq!(fs::read_to_string(private.join("token")).unwrap(), MARKER);
    }
}

/// The diagnosis of an exit with an error code after this output.
pub fn diagnose_exit(signs: &CrashSigns, output: &str) -> Diagnosis {
    let ran = Millis(0);
    signs.diagnose(&ProcessEnd { code: Some(1), signal: None, unintended: true, out_of_memory: false, ran }, output)
}
