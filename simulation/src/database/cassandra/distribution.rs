//! Apache Cassandra for this machine: fetched once from Maven Central, compared with committed checksums, kept. Two versions
//! of it are pinned: the one that everything runs on, and the one before, from which clusters are upgraded.
//!
//! The cache is `$XDG_CACHE_HOME/pilotmesh/cassandra-VERSION` (`~/.cache` where that is not set). It is filled beside
//! itself and renamed into place, so that a folder of that name is always whole; two fetchers wait for each other.
//! Afterwards no network is needed.

use crate::sandbox::distribution::checksums::Checksums;
use crate::sandbox::distribution::pins::Pin;
use crate::sandbox::distribution::{FetchError, LAST_LINES, Progress, cache_root, failed, prerequisites, progress, remove};
use std::collections::VecDeque;
use std::ffi::OsString;
use std::fs::{self, File, OpenOptions};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// One version, and what decides which bytes of it arrive.
struct Pinned {
    version: &'static str,
    /// Packages that it needs opened to it on Java 17, besides those of 5.0.
    opens: &'static [&'static str],
    pom: &'static str,
    jars: &'static str,
}

/// The version that everything runs on.
const PRESENT: Pinned = Pinned {
    version: Pin::of("cassandra:5.0").version,
    opens: &[],
    pom: include_str!("../../../assets/cassandra/pom.xml"),
    jars: include_str!("../../../assets/cassandra/jars.sha256"),
};

/// The version before.
const BEFORE: Pinned = Pinned {
    version: Pin::of("cassandra:4.1").version,
    opens: &[
        "java.base/java.lang.ref",
        "java.base/java.math",
        "java.base/java.net",
        "java.base/java.nio",
        "java.base/java.security",
        "java.base/java.text",
        "java.base/java.time",
        "java.base/java.util.concurrent",
        "java.base/java.util.concurrent.atomic",
        "java.base/java.util.concurrent.locks",
        "java.base/java.util.regex",
        "java.base/jdk.internal.misc",
        "java.base/jdk.internal.perf",
        "java.base/sun.security.util",
        "java.management/sun.management",
    ],
    pom: include_str!("../../../assets/cassandra-4.1/pom.xml"),
    jars: include_str!("../../../assets/cassandra-4.1/jars.sha256"),
};

/// Pinned, as everything that decides which bytes arrive.
const COPY: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies";

/// Written last: holds the fingerprint of the list that the jars were compared with.
const STAMP: &str = "verified";

/// A complete Cassandra on this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CassandraHome {
    /// The folder that holds all jars and nothing else.
    pub lib: PathBuf,
    /// The agent that measures objects in memory.
    pub jamm: PathBuf,
    /// The Java 17 to run it with.
    pub java: PathBuf,
    /// Loaded classes of `nodetool`, which shorten each call by a third; absent where this Java would not make it.
    pub tool_archive: Option<PathBuf>,
    /// Its version.
    pub version: &'static str,
    /// What its server needs on Java 17 beyond what the driver gives.
    pub jvm_options: Vec<String>,
}

/// Returns the Cassandra of this machine, fetching it if it is not there. Blocks, at first for about a minute.
///
/// # Errors
/// When the machine lacks a program (all are named), Maven Central cannot be reached, or other bytes arrive than the
/// committed list says.
pub fn ensure_cassandra(progress: Progress) -> Result<CassandraHome, FetchError> {
    ensure_in(&cache_root()?, &PRESENT, progress)
}

/// The same for the version from which clusters are upgraded.
///
/// # Errors
/// As for [`ensure_cassandra`].
pub fn ensure_cassandra_before(progress: Progress) -> Result<CassandraHome, FetchError> {
    ensure_in(&cache_root()?, &BEFORE, progress)
}

fn ensure_in(root: &Path, pinned: &Pinned, progress: Progress) -> Result<CassandraHome, FetchError> {
    let name = format!("cassandra-{}", pinned.version);
    let home = root.join(&name);
    let wanted = Checksums::parse(pinned.jars);
    let java = prerequisites::check().map_err(|missing| FetchError::Missing { missing })?;
    if !is_whole(&home, &wanted) {
        fs::create_dir_all(root).map_err(|e| failed("make", root, e))?;
        let lock_file = root.join(format!("{name}.lock"));
        let lock =
            OpenOptions::new().create(true).append(true).open(&lock_file).map_err(|e| failed("open", &lock_file, e))?;
        // Held until it is dropped; the kernel lets go of it also where we are killed.
        lock.lock().map_err(|e| failed("lock", &lock_file, e))?;
        if !is_whole(&home, &wanted) {
            fetch(root, pinned, &wanted, &java, progress)?;
        }
    }
    let lib = home.join("lib");
    let jamm = wanted.names().find(|jar| jar.starts_with("jamm-")).map(|jar| lib.join(jar)).unwrap_or_default();
    let archive = home.join("nodetool.jsa");
    Ok(CassandraHome {
        lib,
        jamm,
        java,
        tool_archive: archive.is_file().then_some(archive),
        version: pinned.version,
        jvm_options: pinned.opens.iter().map(|package| format!("--add-opens={package}=ALL-UNNAMED")).collect(),
    })
}

/// The stamp is there, of this very list, and no jar has been taken away since.
fn is_whole(home: &Path, wanted: &Checksums) -> bool {
    let stamped = fs::read_to_string(home.join(STAMP)).is_ok_and(|stamp| stamp.trim() == wanted.fingerprint());
    stamped && wanted.names().all(|jar| home.join("lib").join(jar).is_file())
}

fn fetch(root: &Path, pinned: &Pinned, wanted: &Checksums, java: &Path, progress: Progress) -> Result<(), FetchError> {
    let name = format!("cassandra-{}", pinned.version);
    let home = root.join(&name);
    let fresh = root.join(format!(".{name}.new"));
    // The lock is ours: whatever lies here was left by a fetch that was cut off.
    remove(&fresh)?;
    let lib = fresh.join("lib");
    fs::create_dir_all(&lib).map_err(|e| failed("make", &lib, e))?;
    let pom = fresh.join("pom.xml");
    fs::write(&pom, pinned.pom).map_err(|e| failed("write", &pom, e))?;
    run_maven(&pom, &lib, pinned.version, wanted, progress)?;
    wanted.verify(&lib)?;
    let stamp = fresh.join(STAMP);
    File::create(&stamp)
        .and_then(|mut file| {
            writeln!(file, "{}", wanted.fingerprint())?;
            file.sync_all()
        })
        .map_err(|e| failed("write", &stamp, e))?;
    // One that is not whole, or of another list, makes way.
    remove(&home)?;
    fs::rename(&fresh, &home).map_err(|e| failed("put in place", &home, e))?;
    archive_tool_classes(&home, java);
    Ok(())
}

fn run_maven(pom: &Path, lib: &Path, version: &str, wanted: &Checksums, progress: Progress) -> Result<(), FetchError> {
    let maven = |e| failed("run", Path::new("mvn"), e);
    let mut output = OsString::from("-DoutputDirectory=");
    output.push(lib);
    let mut child = prerequisites::maven()?
        .args(["-B", "-f"])
        .arg(pom)
        .args([COPY, "-DincludeScope=runtime"])
        .arg(output)
        .arg(format!("-Dcassandra.version={version}"))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::inherit())
        .spawn()
        .map_err(maven)?;
    let mut counter = progress::Counter::new(progress, &format!("fetching Apache Cassandra {version}"), wanted.len());
    let mut last = VecDeque::new();
    if let Some(stdout) = child.stdout.take() {
        for line in BufReader::new(stdout).lines() {
            let line = line.map_err(maven)?;
            if let Some(jar) = progress::jar_in(&line).filter(|jar| wanted.lists(jar)) {
                counter.arrived(jar);
            }
            if last.len() == LAST_LINES {
                last.pop_front();
            }
            last.push_back(line);
        }
    }
    let status = child.wait().map_err(maven)?;
    counter.finish();
    if status.success() {
        return Ok(());
    }
    Err(FetchError::Maven { status: status.to_string(), output: Vec::from(last).join("\n") })
}

/// A convenience: where it fails, tools start as slowly as they would anyway.
fn archive_tool_classes(home: &Path, java: &Path) {
    let mut archive = OsString::from("-XX:ArchiveClassesAtExit=");
    archive.push(home.join("nodetool.jsa"));
    let made = Command::new(java)
        .args(["-Xmx64M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"])
        .arg(archive)
        .arg("-cp")
        .arg(home.join("lib").join("*"))
        .args(["org.apache.cassandra.tools.NodeTool", "help"])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    match made {
        Ok(status) if status.success() => {}
        Ok(status) => tracing::debug!(%status, "no class archive for nodetool"),
        Err(error) => tracing::debug!(%error, "no class archive for nodetool"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::distribution::Missing;

    #[test]
    fn the_committed_lists_are_complete_and_name_the_memory_meter() {
        for (Pinned { version, pom, jars, .. }, length) in [(PRESENT, 100), (BEFORE, 65)] {
            let list = Checksums::parse(jars);
            assert_eq!(list.len(), length);
            assert!(list.names().any(|jar| jar == format!("cassandra-all-{version}.jar")));
            assert!(list.names().any(|jar| jar.starts_with("jamm-")));
            assert!(pom.contains("<version>${cassandra.version}</version>"));
        }
    }

    #[test]
    fn a_cache_without_the_stamp_of_this_list_is_not_taken_for_whole() {
        let folder = tempfile::tempdir().expect("folder");
        let list = Checksums::parse("00  a.jar\n");
        fs::create_dir(folder.path().join("lib")).expect("folder");
        fs::write(folder.path().join("lib/a.jar"), "").expect("file");
        assert!(!is_whole(folder.path(), &list));
        fs::write(folder.path().join(STAMP), "another").expect("file");
        assert!(!is_whole(folder.path(), &list));
        fs::write(folder.path().join(STAMP), list.fingerprint() + "\n").expect("file");
        assert!(is_whole(folder.path(), &list));
        fs::remove_file(folder.path().join("lib/a.jar")).expect("removed");
        assert!(!is_whole(folder.path(), &list));
    }

    #[test]
    fn everything_that_is_missing_is_named_with_its_remedy() {
        let error = FetchError::Missing {
            missing: vec![
                Missing { what: "no Java 17 was found".into(), remedy: "apt install openjdk-17-jdk-headless" },
                Missing { what: "`mvn` was not found in PATH".into(), remedy: "apt install maven" },
            ],
        };
        let said = error.to_string();
        assert!(said.contains("openjdk-17-jdk-headless") && said.contains("apt install maven"), "{said}");
    }
}
