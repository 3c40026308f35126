//! Runs `Calls.java` beside the database, for the calls that only JMX offers.

use super::settings::{Run, Settings, text};
use super::tools;
use driver_core::volume::{ORDINARY, Volume};
use protocol::launcher::Program;
use std::io;
use std::path::Path;

pub(super) const CLASS: &[u8] = include_bytes!("backup/restore/Calls.class");

/// Writes the class into a folder that the database's container sees.
pub(super) fn install(volume: Volume<'_>, folder: &Path) -> io::Result<()> {
    volume.create_directories(folder)?;
    volume.replace(&folder.join("Calls.class"), CLASS, ORDINARY)
}

/// The program that makes these calls with the class in `folder`.
pub(super) fn program(settings: &Settings, folder: &Path, heap_mebibytes: u32, calls: Vec<String>) -> Program {
    let mut argv = match &settings.run {
        Run::Jars { java, .. } => vec![text(java)],
        Run::Image { .. } | Run::EntryPoint => {
            ["sh", "-c", r#"exec "${JAVA_HOME:+$JAVA_HOME/bin/}java" "$@""#, "java"].map(str::to_owned).to_vec()
        }
    };
    argv.push(format!("-Xmx{heap_mebibytes}M"));
    argv.extend(["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"].map(str::to_owned));
    argv.extend([text(folder), "Calls".to_owned(), settings.ports.jmx.to_string()]);
    argv.extend(calls);
    tools::program(argv)
}
