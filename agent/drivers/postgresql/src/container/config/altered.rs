//! Empties `postgresql.auto.conf`, which would outrank the pilot's settings. What `ALTER SYSTEM` has stored keeps applying.

use crate::access::PRIVATE;
use driver_core::volume::{Volume, if_found};
use std::path::Path;
use std::{fs, io};

/// The file in the data directory that takes those settings.
pub(super) const ALTERED: &str = "postgresql.altered.conf";
const AUTO: &str = "postgresql.auto.conf";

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
}
