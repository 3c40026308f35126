//! The files of the group's relay log, which can hold the only copy of a commit once the primary's volume is lost.

use crate::volume::Files;
use driver_core::volume::{ORDINARY, if_found};
use std::io::{self, Read};

const PREFIX: &str = "relay-group_replication_applier.";
const LARGEST_INDEX: u64 = 16 << 20;
const MAGIC: &[u8] = b"\xfebin";
/// The magic number and the format description. No transaction fits into a shorter file.
const HEADER_BYTES: usize = 127;

/// Takes the last files out of the index if they have no header. The server would refuse the intact ones too.
pub(crate) fn repair_index(files: &Files) -> io::Result<()> {
    let path = files.data_dir.join(format!("{PREFIX}index"));
    let Some(index) = if_found(files.volume().read(&path, LARGEST_INDEX))? else { return Ok(()) };
    let mut lines: Vec<&[u8]> = index.split_inclusive(|byte| *byte == b'\n').collect();
    while let Some(line) = lines.last()
        && !has_header(files, line)?
    {
        lines.pop();
    }
    let repaired = lines.concat();
    if repaired == index {
        return Ok(());
    }
    tracing::warn!("the last relay log has no header, and is taken out of the index");
    files.volume().replace(&path, &repaired, ORDINARY)
}

fn has_header(files: &Files, line: &[u8]) -> io::Result<bool> {
    let name = line.trim_ascii_end().rsplit(|byte| *byte == b'/').next().unwrap_or_default();
    let Some(name) = str::from_utf8(name).ok().filter(|name| is_log(name)) else { return Ok(false) };
    let Some(mut file) = if_found(files.volume().open(&files.data_dir.join(name)))? else { return Ok(false) };
    let mut header = [0; HEADER_BYTES];
    match file.read_exact(&mut header) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        read => read.map(|()| header.starts_with(MAGIC)),
    }
}

fn is_log(name: &str) -> bool {
    name.strip_prefix(PREFIX).is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Gives each file a second name, which the server does not delete. Safe to repeat.
pub(crate) fn keep(files: &Files, generation: u32) -> io::Result<()> {
    let volume = files.volume();
    for entry in volume.entries(&files.data_dir)? {
        let kept = files.data_dir.join(format!("torn-{generation}-{}", entry.name()));
        if is_log(entry.name()) && !volume.exists(&kept)? {
            volume.hard_link(&entry.path, &kept)?;
        }
    }
    volume.sync_directory(&files.data_dir)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn intact_log_outlives_a_torn_successor() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files { root: directory.path().to_owned(), data_dir: directory.path().to_owned() };
        let path = |suffix: &str| files.data_dir.join(format!("{PREFIX}{suffix}"));
        let intact = MAGIC.repeat(100);
        fs::write(path("000001"), &intact).unwrap();
        fs::write(path("000002"), MAGIC).unwrap();
        fs::write(path("index"), format!("./{PREFIX}000001\n./{PREFIX}000002\n./rel\0")).unwrap();
        repair_index(&files).unwrap();
        assert_eq!(fs::read_to_string(path("index")).unwrap(), format!("./{PREFIX}000001\n"));
        keep(&files, 4).unwrap();
        keep(&files, 4).unwrap();
        fs::remove_file(path("000001")).unwrap();
        assert_eq!(fs::read(files.data_dir.join(format!("torn-4-{PREFIX}000001"))).unwrap(), intact);
    }

    #[test]
    fn repaired_index_keeps_a_path_that_is_not_utf8() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files { root: directory.path().to_owned(), data_dir: directory.path().to_owned() };
        let index = files.data_dir.join(format!("{PREFIX}index"));
        fs::write(files.data_dir.join(format!("{PREFIX}000001")), MAGIC.repeat(100)).unwrap();
        let intact = [b"/caf\xe9/", PREFIX.as_bytes(), b"000001\n"].concat();
        fs::write(&index, [intact.as_slice(), b"./rel\xff"].concat()).unwrap();
        repair_index(&files).unwrap();
        assert_eq!(fs::read(&index).unwrap(), intact);
    }
}
