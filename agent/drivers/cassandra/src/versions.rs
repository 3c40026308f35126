//! Which Cassandra a start would run, and which have written what lies on the volume.

use super::settings::{Run, Settings, text};
use super::{notes, rollback, tools};
use driver_core::volume::{LEADS_OUTSIDE, Volume};
use policies::world::version::{Version, VersionRules};
use protocol::database::Versions;
use protocol::launcher::Program;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// Cassandra's own: version X + 1 reads what X wrote, not the other way round, and no major version is skipped (the advice
/// for all versions at the head of its NEWS.txt). 4.0 and 4.1 are release lines of their own.
pub(crate) const RULES: VersionRules = VersionRules { line: 2, step: 0 };

/// Prints the names of the jars that would be run, or the version where the image keeps them elsewhere.
const FIND: &str = r#"
found=
for jar in "$1"/apache-cassandra-*.jar "$1"/cassandra-all-*.jar; do
  if [ -e "$jar" ]; then echo "${jar##*/}"; found=1; fi
done
if [ -z "$found" ] && [ -n "$2" ]; then exec cassandra -v; fi
"#;

/// Finds the version of the server that a start would run. No Java machine is started where a jar's name tells it.
pub(super) fn find(settings: &Settings) -> Program {
    let script = |script: String, lib: String| {
        tools::program(vec!["sh".to_owned(), "-c".to_owned(), script, "find-version".to_owned(), lib])
    };
    match &settings.run {
        Run::Jars { lib, .. } => script(FIND.to_owned(), text(lib)),
        Run::Image { .. } | Run::EntryPoint => {
            let in_image = format!("set -- \"${{CASSANDRA_HOME:-$1}}/lib\" image\n{FIND}");
            script(in_image, "/opt/cassandra".to_owned())
        }
    }
}

/// Reads what [`find`] printed: none where it names no version, or several.
pub(super) fn found(printed: &str) -> Option<String> {
    let versions: BTreeSet<&str> = printed
        .lines()
        .map(|line| {
            let line = line.trim();
            let name = line.strip_prefix("apache-cassandra-").or_else(|| line.strip_prefix("cassandra-all-"));
            name.unwrap_or(line).trim_end_matches(".jar")
        })
        // Other jars have names of that kind, too: apache-cassandra-thrift-3.11.jar.
        .filter(|name| name.starts_with(|c: char| c.is_ascii_digit()) && Version::parse(name).is_some())
        .collect();
    let [version] = Vec::from_iter(versions)[..] else { return None };
    Some(version.to_owned())
}

/// What the volume says. Cassandra 5 keeps to the form of 4 until `storage_compatibility_mode` tells it otherwise, and until
/// then 4.1 starts on the data again: so the form counts, and the schema, not who ran last.
pub(super) fn of_data(volume: &Path) -> Versions {
    let files = Volume::new(volume);
    let look = || -> io::Result<Versions> {
        let data = volume.join("data");
        let mut readable_from = None;
        for keyspace in folders(files, &data)? {
            for table in folders(files, &keyspace)? {
                readable_from = readable_from.max(newest(files, &table, form_of_table)?);
            }
        }
        readable_from = readable_from.max(newest(files, &volume.join("commitlog"), form_of_log)?);
        if readable_from.is_some() && rollback::needs_five(volume)? {
            readable_from = Some(Form::Five);
        }
        let mut last = match readable_from {
            None => None,
            Some(_) => noted(volume)?.or(upgraded_to(files, &data.join("system"))?),
        };
        if last.is_none() && readable_from == Some(Form::Three) {
            // Every later version writes its own tables anew at its first start, in a later form.
            last = Some("3.11".to_owned());
        }
        Ok(Versions { program: None, last, readable_from: readable_from.map(|form| form.version().to_owned()) })
    };
    match look() {
        Ok(versions) => versions,
        Err(error) => {
            tracing::warn!(%error, "cannot determine which Cassandra version wrote the data");
            Versions::default()
        }
    }
}

/// A live SSTable on the volume that is older than the format of Cassandra 5 or, if that is not in use, of Cassandra 4.
pub(super) fn old_sstable(volume: &Path, uses_five: bool) -> io::Result<Option<PathBuf>> {
    let files = Volume::new(volume);
    let current = if uses_five { Form::Five } else { Form::Four };
    let is_old = |name: &OsString| name.to_str().and_then(form_of_table).is_some_and(|form| form < current);
    for keyspace in folders(files, &volume.join("data"))? {
        for table in folders(files, &keyspace)? {
            if let Some(name) = names(files, &table)?.into_iter().find(is_old) {
                return Ok(Some(table.join(name)));
            }
        }
    }
    Ok(None)
}

/// The forms in which Cassandra has written its data, oldest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    Three,
    Four,
    Five,
}

impl Form {
    /// The oldest version that reads it.
    fn version(self) -> &'static str {
        match self {
            Self::Three => "3.0",
            Self::Four => "4.0",
            Self::Five => "5.0",
        }
    }
}

/// By the name of a table's file: `nb-12-big-Data.db`. A letter that is not known says nothing.
fn form_of_table(name: &str) -> Option<Form> {
    let (form, rest) = name.split_once('-')?;
    match form.as_bytes() {
        _ if !rest.ends_with("-Data.db") => None,
        [b'm', _] => Some(Form::Three),
        [b'n', _] => Some(Form::Four),
        // The second is that of the newer kind of table, `bti`.
        [b'o' | b'd', _] => Some(Form::Five),
        _ => None,
    }
}

/// By the name of a segment of the commit log: `CommitLog-7-1797524788332.log`.
fn form_of_log(name: &str) -> Option<Form> {
    match name.strip_prefix("CommitLog-")?.split('-').next()? {
        "6" => Some(Form::Three),
        "7" => Some(Form::Four),
        "8" => Some(Form::Five),
        _ => None,
    }
}

fn newest(files: Volume<'_>, folder: &Path, form: impl Fn(&str) -> Option<Form>) -> io::Result<Option<Form>> {
    Ok(names(files, folder)?.iter().filter_map(|name| form(name.to_str()?)).max())
}

fn noted(volume: &Path) -> io::Result<Option<String>> {
    Ok(notes::read(volume, notes::VERSION)?.filter(|noted| Version::parse(noted).is_some()))
}

/// The version that the last upgrade went to: Cassandra names a snapshot of its own tables `<time>-upgrade-<from>-<to>`.
fn upgraded_to(files: Volume<'_>, system: &Path) -> io::Result<Option<String>> {
    let mut last: Option<(u64, String)> = None;
    for table in folders(files, system)? {
        for snapshot in names(files, &table.join("snapshots"))? {
            let Some((time, versions)) = snapshot.to_str().and_then(|name| name.split_once("-upgrade-")) else {
                continue;
            };
            // `5.0.9`, and `5.0-rc1` after a version that may hold such a word as well.
            let to =
                versions.match_indices('-').map(|(at, _)| &versions[at + 1..]).find(|to| Version::parse(to).is_some());
            if let (Ok(time), Some(to)) = (time.parse(), to) {
                last = last.max(Some((time, to.to_owned())));
            }
        }
    }
    Ok(last.map(|(_, to)| to))
}

fn folders(files: Volume<'_>, folder: &Path) -> io::Result<Vec<PathBuf>> {
    Ok(names(files, folder)?
        .into_iter()
        .map(|name| folder.join(name))
        .filter(|path| files.is_directory(path))
        .collect())
}

/// A folder that is not on the volume has nothing in it.
fn names(files: Volume<'_>, folder: &Path) -> io::Result<Vec<OsString>> {
    match files.entries(folder) {
        Ok(entries) => Ok(entries.iter().map(|entry| entry.name().into()).collect()),
        Err(error) if matches!(error.kind(), ErrorKind::NotADirectory | LEADS_OUTSIDE) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use tempfile::TempDir;

    fn volume(files: &[&str]) -> TempDir {
        let volume = tempfile::tempdir().expect("folder");
        for file in files {
            let path = volume.path().join(file);
            fs::create_dir_all(path.parent().expect("parent")).expect("folder");
            fs::write(path, "").expect("file");
        }
        volume
    }

    fn of(files: &[&str]) -> (Option<String>, Option<String>) {
        let Versions { last, readable_from, .. } = of_data(volume(files).path());
        (last, readable_from)
    }

    fn known(last: &str, from: &str) -> (Option<String>, Option<String>) {
        (Some(last).filter(|l| !l.is_empty()).map(str::to_owned), Some(from.to_owned()))
    }

    #[test]
    fn the_version_is_read_off_the_jars_or_off_what_the_program_prints() {
        assert_eq!(found("cassandra-all-5.0.9.jar\n").as_deref(), Some("5.0.9"));
        assert_eq!(
            found("apache-cassandra-3.11.19.jar\napache-cassandra-thrift-3.11.19.jar\n").as_deref(),
            Some("3.11.19")
        );
        assert_eq!(found("5.0-rc1\n").as_deref(), Some("5.0-rc1"));
        for unclear in ["", "sh: cassandra: not found\n", "cassandra-all-5.0.9.jar\ncassandra-all-4.1.10.jar\n"] {
            assert_eq!(found(unclear), None, "{unclear}");
        }
    }

    #[test]
    fn data_that_a_newer_version_left_in_the_older_form_is_readable_by_the_older() {
        let upgraded = "data/system/local-7a/snapshots/1797524793918-upgrade-4.1.10-5.0.9/nb-8-big-Data.db";
        assert_eq!(of(&["data/system/local-7a/nb-12-big-Data.db", upgraded]), known("5.0.9", "4.0"));
        let later = "data/shop/orders-1/oa-1-big-Data.db";
        assert_eq!(of(&["data/system/local-7a/nb-12-big-Data.db", upgraded, later]), known("5.0.9", "5.0"));
    }

    #[test]
    fn a_commit_log_alone_in_the_later_form_is_not_readable_by_the_older() {
        assert_eq!(of(&["data/system/local-7a/nb-1-big-Data.db", "commitlog/CommitLog-8-1.log"]), known("", "5.0"));
    }

    #[test]
    fn the_last_of_several_upgrades_counts_whatever_version_it_went_to() {
        let back = ["1-upgrade-4.1.10-5.0.9", "2-upgrade-5.0-rc1-4.1.10"]
            .map(|name| format!("data/system/local-7a/snapshots/{name}/manifest.json"));
        assert_eq!(of(&["data/system/local-7a/nb-1-big-Data.db", &back[0], &back[1]]).0.as_deref(), Some("4.1.10"));
    }

    #[test]
    fn data_of_version_three_says_that_nothing_later_has_run_on_it() {
        assert_eq!(of(&["data/system/local-7a/me-1-big-Data.db"]), known("3.11", "3.0"));
    }

    #[test]
    fn an_empty_volume_says_nothing_also_where_a_note_was_left() {
        let volume = volume(&[]);
        notes::write(volume.path(), notes::VERSION, "5.0.9").expect("written");
        assert_eq!(of_data(volume.path()), Versions::default());
    }

    #[test]
    fn what_was_noted_last_is_known_also_where_the_snapshots_were_deleted() {
        let volume = volume(&["data/system/local-7a/nb-1-big-Data.db"]);
        notes::write(volume.path(), notes::VERSION, "4.1.10").expect("written");
        notes::write(volume.path(), notes::VERSION, "5.0.9").expect("written");
        assert_eq!(of_data(volume.path()).last.as_deref(), Some("5.0.9"));
    }
}
