//! Runs the distribution's programs as the server's user.

use crate::files;
use crate::launch::Launch;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// The distribution's script `bin/PRODUCT` with this suffix, run as the server's user.
pub(super) fn script(launch: &Launch, suffix: &str) -> Command {
    let product = launch.product;
    let mut command = as_server(launch, Command::new(launch.home().join(format!("bin/{}{suffix}", product.name()))));
    if let Some(archive) = &launch.archive {
        command.env(product.variable("PATH_CONF"), launch.config());
        command.env(product.variable("TMPDIR"), launch.scratch.join("tmp"));
        command.envs(archive.java_home.iter().map(|java| (product.variable("JAVA_HOME"), java)));
    }
    command
}

/// Both servers refuse to run as root. They then run as the images' user, or as `nobody` from an archive.
pub(super) fn other_user(launch: &Launch) -> Option<u32> {
    files::is_root().then_some(if launch.archive.is_some() { 65_534 } else { 1_000 })
}

pub(super) fn as_server(launch: &Launch, mut command: Command) -> Command {
    if let Some(user) = other_user(launch) {
        command.uid(user).gid(user);
    }
    command.current_dir(launch.home());
    command
}
