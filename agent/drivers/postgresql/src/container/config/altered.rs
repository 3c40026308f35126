//! Empties `postgresql.auto.conf`, which would outrank the pilot's settings. What `ALTER SYSTEM` has stored keeps applying.

use super::raw::{RawSetting, settings_in};
use crate::access::PRIVATE;
use crate::dialect;
use bootstrap::database::postgresql::Setting;
use driver_core::volume::{Volume, if_found};
use std::path::Path;
use std::{fs, io};

/// The file in the data directory that takes those settings.
pub(super) const ALTERED: &str = "postgresql.altered.conf";
const AUTO: &str = "postgresql.auto.conf";
/// The file that `ALTER SYSTEM` writes first. Clones, rewinds and backups leave it out.
const AUTO_DRAFT: &str = "postgresql.auto.conf.tmp";
/// The file in the data directory with the lines of an adopted server's `config_file` that `ALTER SYSTEM` had outranked.
pub(crate) const OUTRANKED: &str = "postgresql.outranked.conf";
const OUTRANKED_HEADER: &str =
    "# The pilot ignores these values of config_file, because ALTER SYSTEM has replaced them.\n";
/// The short options that take a value which the pilot does not manage.
const SHORT: [(&str, &str); 3] = [("-B", "shared_buffers"), ("-N", "max_connections"), ("-S", "work_mem")];

/// Notes which of the user's settings had no effect on a server that is being adopted. Safe to repeat.
///
/// `ALTER SYSTEM` outranks a `config_file`, but not an argument. The pilot gets both as one list, so it reads which were
/// arguments from the server's record of its last start. Without that record, `ALTER SYSTEM` wins.
pub(crate) fn note_outranked(data: &Path, users: &[(String, String)]) -> io::Result<()> {
    let altered = settings_in(&data.join(AUTO));
    let options = if_found(fs::read(data.join("postmaster.opts")))?;
    let arguments = argument_names(&String::from_utf8_lossy(options.as_deref().unwrap_or_default()));
    let had_only_arguments = options.is_some() && !arguments.iter().any(|name| name == "config_file");
    if altered.is_empty() || had_only_arguments {
        return Ok(());
    }
    let mut text = OUTRANKED_HEADER.to_owned();
    for (name, value) in users {
        if altered.iter().any(|setting| setting.name == *name) && !arguments.contains(name) {
            tracing::info!("{name} keeps the value of ALTER SYSTEM until its value in config_file changes");
            text.push_str(&format!("{}\n", Setting::new(name, value)));
        }
    }
    Volume::new(data).replace(&data.join(OUTRANKED), text.as_bytes(), PRIVATE)
}

/// The user's settings that apply. One whose value has changed since the adoption does, because `ALTER SYSTEM` is off.
pub(crate) fn without_outranked(data: &Path, users: &[(String, String)]) -> Vec<(String, String)> {
    let outranked = settings_in(&data.join(OUTRANKED));
    let raw = |name: &str, value: &str| RawSetting { name: name.to_ascii_lowercase(), value: value.into() };
    users.iter().filter(|(name, value)| !outranked.contains(&raw(name, value))).cloned().collect()
}

/// The settings in a line such as `postgres "-c" "work_mem=8MB" "--config-file=/etc/own.conf"`.
fn argument_names(options: &str) -> Vec<String> {
    let mut names = Vec::new();
    for argument in options.split(" \"").skip(1) {
        if let Some((_, name)) = SHORT.iter().find(|(flag, _)| argument.starts_with(flag)) {
            names.push((*name).to_owned());
        } else if let Some((name, _)) = argument.split_once('=') {
            let name = name.strip_prefix("--").or_else(|| name.strip_prefix("-c")).unwrap_or(name);
            names.push(name.trim().replace('-', "_").to_ascii_lowercase());
        }
    }
    names
}

/// Makes `ALTER SYSTEM` fail on a server without `allow_alter_system`, with a directory in the place of its file.
///
/// It could otherwise replace `synchronous_standby_names`, or keep a sealed standby connected.
pub(super) fn forbid(data: &Path, major: u32) -> io::Result<()> {
    let volume = Volume::new(data);
    let draft = data.join(AUTO_DRAFT);
    if dialect::has_setting(major, "allow_alter_system") {
        return volume.remove_all(&draft);
    }
    if !draft.is_dir() {
        volume.remove_file(&draft)?;
        fs::create_dir(&draft)?;
    }
    Ok(())
}

/// Safe to repeat. The data's own `postgresql.conf` includes the new file, so a server without a pilot reads it too.
pub(super) fn set_aside(data: &Path) -> io::Result<()> {
    let read = |name: &str| if_found(fs::read(data.join(name)));
    let auto = read(AUTO)?.unwrap_or_default();
    let is_setting = |line: &str| !line.trim().is_empty() && !line.trim().starts_with('#');
    if !String::from_utf8_lossy(&auto).lines().any(is_setting) {
        return Ok(());
    }
    let directory = Volume::new(data);
    let earlier = read(ALTERED)?.unwrap_or_default();
    directory.replace(&data.join(ALTERED), &[earlier, auto].join(&b'\n'), PRIVATE)?;
    let include = format!("\ninclude_if_exists = '{ALTERED}'\n");
    if let Some(mut own) = read("postgresql.conf")?
        && !String::from_utf8_lossy(&own).contains(&include)
    {
        own.extend_from_slice(include.as_bytes());
        directory.replace(&data.join("postgresql.conf"), &own, PRIVATE)?;
    }
    directory.replace(&data.join(AUTO), b"", PRIVATE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn altered_value_outranks_an_unchanged_file_but_no_argument() {
        let data = tempfile::tempdir().unwrap();
        let pairs = |all: &[(&str, &str)]| Vec::from_iter(all.iter().map(|(a, b)| ((*a).to_owned(), (*b).to_owned())));
        let users = pairs(&[("timezone", "UTC"), ("jit", "on"), ("work_mem", "8MB"), ("geqo", "off")]);
        fs::write(data.path().join(AUTO), "TimeZone = 'Asia/Tokyo'\njit = off\nwork_mem = 1MB\n").unwrap();
        let options = r#"/bin/postgres "--config-file=/etc/own.conf" "-c" "jit=on" "-S" "8MB""#;
        fs::write(data.path().join("postmaster.opts"), options).unwrap();
        for _ in 0..2 {
            note_outranked(data.path(), &users).unwrap();
            set_aside(data.path()).unwrap();
        }
        assert_eq!(without_outranked(data.path(), &users), users[1..]);
        let changed = pairs(&[("timezone", "Europe/Paris")]);
        assert_eq!(without_outranked(data.path(), &changed), changed);
    }

    #[test]
    fn altered_settings_are_kept_in_their_order() {
        let data = tempfile::tempdir().unwrap();
        let read = |name: &str| fs::read_to_string(data.path().join(name)).unwrap();
        fs::write(data.path().join("postgresql.conf"), "port = 1").unwrap();
        for setting in ["work_mem = '1MB'", "# comment", "fsync = off"] {
            fs::write(data.path().join(AUTO), setting).unwrap();
            set_aside(data.path()).unwrap();
        }
        assert_eq!(read(AUTO), "");
        assert_eq!(read(ALTERED), "\nwork_mem = '1MB'\nfsync = off");
        assert_eq!(read("postgresql.conf").matches(ALTERED).count(), 1);
    }

    #[test]
    fn latin1_comments_and_values_are_preserved() {
        let data = tempfile::tempdir().unwrap();
        let read = |name: &str| fs::read(data.path().join(name)).unwrap();
        let own = b"# Gr\xf6\xdfe\nport = 1\n";
        let auto = b"a.word = 'caf\xe9'\n";
        fs::write(data.path().join("postgresql.conf"), own).unwrap();
        fs::write(data.path().join(AUTO), auto).unwrap();
        set_aside(data.path()).unwrap();
        assert!(read("postgresql.conf").starts_with(own));
        assert!(read(ALTERED).ends_with(auto));
    }
}
