//! Where a datacenter runs, and what its nodes have in common.

use super::{Login, Outcome};
use crate::database::cassandra::distribution::CassandraHome;
use crate::database::cassandra::small_settings;
use crate::sandbox::certificates::Authority;
use crate::sandbox::secrets::SERVER_NAME;
use driver_cassandra::{InternodeTls, PlainText, Settings, Timing};
use protocol::launcher::DatabaseProgram;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Limits what a node streams to other datacenters, so that a rebuild lasts long enough to be interrupted.
pub(super) const SLOW_STREAMS: &str = "inter_dc_stream_throughput_outbound: 1MiB/s\n\
                                       entire_sstable_inter_dc_stream_throughput_outbound: 1MiB/s\n";

/// Leaves a repair as the only way for a replica to get the writes that it missed.
pub(super) const NO_HINTS: &str = "hinted_handoff_enabled: false\n";

/// The group of a site's processes is this plus its octet.
const FIRST_GROUP: u32 = 61_000;

/// One datacenter's place on this machine.
#[derive(Debug, Clone)]
pub(super) struct Site {
    /// The datacenter's name.
    pub(super) name: &'static str,
    /// Its addresses are in `127.OCTET.0.0/16`.
    pub(super) octet: u8,
    pub(super) root: PathBuf,
    pub(super) home: CassandraHome,
    /// Whether its processes run in a group of their own, which needs root. All loopback connections come from 127.0.0.1, so
    /// a firewall can identify the datacenter that opened one only by the group.
    pub(super) has_group: bool,
    /// The ring's superuser, if the ring has passwords.
    pub(super) superuser: Option<Login>,
    /// Additions to `cassandra.yaml`.
    pub(super) overrides: &'static str,
}

impl Site {
    pub(super) fn new(name: &'static str, octet: u8, folder: &Path, home: CassandraHome) -> Self {
        Self { name, octet, root: folder.join(name), home, has_group: false, superuser: None, overrides: "" }
    }

    pub(super) fn group(&self) -> u32 {
        FIRST_GROUP + u32::from(self.octet)
    }

    /// Makes its nodes require TLS from each other, with a certificate of this authority.
    pub(super) fn enable_tls(&self, authority: &Authority) -> Outcome {
        Ok(authority.issue(SERVER_NAME)?.mount(&self.certificate())?)
    }

    fn certificate(&self) -> PathBuf {
        self.root.join("internode-tls")
    }

    /// The settings of one of its nodes, without logins.
    pub(super) fn settings(&self, address: IpAddr, data: PathBuf, config: PathBuf) -> Settings {
        let mut settings = small_settings(&self.home, address, data, config);
        settings.timing = Timing::Short;
        settings.overrides = Some(format!("num_tokens: 4\n{}", self.overrides));
        let secret = self.certificate();
        if secret.exists() {
            settings.tls.internode = Some(InternodeTls { secret, plain_text: PlainText::Refused });
        }
        settings
    }

    /// Writes a program that runs this command in the site's group, and ends with its parent. Returns its path.
    pub(super) fn wrap(&self, name: &str, command: &[String]) -> io::Result<PathBuf> {
        let mut script = "exec setpriv --pdeathsig TERM".to_owned();
        if self.has_group {
            script.push_str(&format!(" --regid {} --keep-groups", self.group()));
        }
        let path = self.root.join("bin").join(name);
        write_script(&path, &format!("{script} -- {} \"$@\"", shell_words(command)))?;
        Ok(path)
    }
}

pub(super) fn write_script(path: &Path, script: &str) -> io::Result<()> {
    write_file(path, &format!("#!/bin/sh\n{script}\n"))?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o755))
}

/// Writes the configuration that the driver has rendered.
pub(super) fn write_configuration(program: &DatabaseProgram) -> io::Result<()> {
    program.files.iter().try_for_each(|(path, content)| write_file(Path::new(path), content))
}

fn write_file(path: &Path, content: &str) -> io::Result<()> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    fs::write(path, content)
}

/// A command as `sh` reads it.
pub(super) fn shell_words(command: &[String]) -> String {
    let words: Vec<String> = command.iter().map(|word| format!("'{}'", word.replace('\'', r"'\''"))).collect();
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_words_reach_the_program_unchanged() {
        let command = ["printf", "%s|", "it's", "$HOME *", ""].map(str::to_owned);
        let output = std::process::Command::new("sh").args(["-c", &shell_words(&command)]).output().unwrap();
        assert_eq!(output.stdout, b"it's|$HOME *||");
    }
}
