//! Runs whole pods as the user `nobody` if the sandbox runs as root, for a server that refuses root.
//!
//! Both containers get the same user, as on Kubernetes. Each pod also gets a group ID of its own, by which a firewall rule
//! recognizes its connections.

use super::engine::{Options, pilot_command};
use super::layout::Layout;
use crate::database::Pod;
use std::fs::{self, Permissions};
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, lchown};
use std::path::{Path, PathBuf};

/// The ID of the user `nobody`, and of its group.
const NOBODY: u32 = 65_534;
/// The pods' groups, by ordinal. Debian assigns none of them.
pub(crate) const POD_GROUPS: RangeInclusive<u32> = 65_000..=65_255;
const OTHERS_ENTER: u32 = 0o001;
const OTHERS_READ: u32 = 0o004;

/// Whether pods run as another user than the sandbox.
pub(crate) fn applies() -> bool {
    rustix::process::geteuid().is_root()
}

/// The group of the pod with this name.
pub(crate) fn group_of(pod: &str) -> Option<u32> {
    let (_, ordinal) = pod.rsplit_once('-')?;
    let ordinal: u8 = ordinal.parse().ok()?;
    Some(POD_GROUPS.start() + u32::from(ordinal))
}

/// The nearest directory above this path that other users cannot enter.
pub(crate) fn closed_ancestor(path: &Path) -> Option<&Path> {
    let is_closed = |directory: &&Path| directory.metadata().is_ok_and(|found| !allows(&found, OTHERS_ENTER));
    path.ancestors().skip(1).find(is_closed)
}

fn allows(metadata: &fs::Metadata, permission: u32) -> bool {
    metadata.permissions().mode() & permission != 0
}

/// Lets the pods enter the sandbox's directory, which stays closed to other users.
pub(crate) fn prepare(layout: &Layout) -> io::Result<()> {
    if !applies() {
        return Ok(());
    }
    if let Some(closed) = closed_ancestor(layout.root()) {
        return Err(io::Error::other(format!(
            "the server refuses to run as root, and the user `nobody` cannot enter {}: choose a directory such as \
             /tmp/sandbox with --dir",
            closed.display()
        )));
    }
    if !allows(&layout.policy().metadata()?, OTHERS_READ) {
        return Err(io::Error::other(
            "the pods run as the user `nobody`, and cannot read the sandbox's files: run `umask 022`, and add --fresh",
        ));
    }
    chown(layout.root(), None, Some(NOBODY))?;
    fs::set_permissions(layout.root(), Permissions::from_mode(0o710))?;
    // The copy of an earlier start may be of another build.
    match fs::remove_file(program_copy(layout)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn program_copy(layout: &Layout) -> PathBuf {
    layout.root().join("pilot")
}

/// The `pilot` command, at a path that the pods can reach.
pub(crate) fn pilot(options: &Options) -> io::Result<Vec<String>> {
    let mut command = pilot_command(options)?;
    if !applies() {
        return Ok(command);
    }
    let copy = program_copy(&options.layout);
    if !copy.exists() {
        let program = fs::canonicalize(&command[0])?;
        if fs::hard_link(&program, &copy).is_err() {
            fs::copy(&program, &copy)?;
        }
    }
    command[0] = copy.to_string_lossy().into_owned();
    Ok(command)
}

/// Gives a pod its volume and its shared directory, and returns the command that runs `command` in it.
pub(crate) fn container_command(pod: &Pod<'_>, mut command: Vec<String>) -> io::Result<Vec<String>> {
    if !applies() {
        return Ok(command);
    }
    let (Some(volume), Some(shared)) = (pod.data.parent(), pod.config.parent()) else {
        return Err(io::Error::other(format!("{} has no volume or no shared directory", pod.name)));
    };
    for directory in [volume, shared, &pod.data, &volume.join("pilot"), &volume.join("launcher")] {
        // On a frozen volume, even a call that changes nothing would block the kubelet.
        if directory.symlink_metadata()?.uid() != NOBODY {
            lchown(directory, Some(NOBODY), None)?;
        }
    }
    let usual = pilot_command(pod.options)?;
    if command.starts_with(&usual) {
        command.splice(..usual.len(), pilot(pod.options)?);
    }
    let mut wrapped = prefix(group_of(pod.name).unwrap_or(NOBODY), shared);
    wrapped.append(&mut command);
    Ok(wrapped)
}

/// A command that runs a program beside the pods, as their user.
pub(crate) fn command(layout: &Layout, program: &Path) -> tokio::process::Command {
    if !applies() {
        return tokio::process::Command::new(program);
    }
    let words = prefix(NOBODY, layout.root());
    let mut command = tokio::process::Command::new(&words[0]);
    command.args(&words[1..]).arg(program);
    command
}

/// The working and the home directory of root are closed to the other user. A change of user clears the parent-death signal.
fn prefix(group: u32, home: &Path) -> Vec<String> {
    vec![
        "setpriv".to_owned(),
        format!("--reuid={NOBODY}"),
        format!("--regid={group}"),
        format!("--groups={NOBODY}"),
        "--pdeathsig=TERM".to_owned(),
        "env".to_owned(),
        "--chdir=/".to_owned(),
        format!("HOME={}", home.display()),
    ]
}

/// Makes the pods' user the owner of a directory and of everything in it.
pub(crate) fn hand_over(path: &Path) -> io::Result<()> {
    if !applies() {
        return Ok(());
    }
    if path.symlink_metadata()?.is_dir() {
        for entry in fs::read_dir(path)? {
            hand_over(&entry?.path())?;
        }
    }
    lchown(path, Some(NOBODY), None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pod_has_its_own_group() {
        assert_eq!(group_of("orders-0"), Some(*POD_GROUPS.start()));
        assert_eq!(group_of("orders-255"), Some(*POD_GROUPS.end()));
        assert_eq!(group_of("orders-256"), None);
    }

    #[test]
    fn private_directory_above_a_path_is_found() {
        let home = tempfile::tempdir().unwrap();
        fs::set_permissions(home.path(), Permissions::from_mode(0o700)).unwrap();
        assert_eq!(closed_ancestor(&home.path().join("state/sandbox")), Some(home.path()));
        assert_eq!(closed_ancestor(Path::new("/usr/bin")), None);
    }
}
