//! The history files in `pg_wal`, which decide where recovery leads and which number a promotion takes.

use super::refused;
use crate::access::PRIVATE;
use crate::archive::Wal;
use crate::container::{TaskError, failed};
use crate::sql::{lsn_text, parse_lsn};
use crate::volume::Files;
use driver_core::health::crashes::REPLACE_MEMBER;
use driver_core::volume::{Entry, if_found};
use election::wal::recent_history;
use election::{History, Lsn, Position, Term};
use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;

const LARGEST_HISTORY: u64 = 8 << 20;
const PLACEHOLDER: &str = "# This timeline is no ancestor of the current one.\n";

/// The part of a segment's name after the timeline. It orders the segments of all timelines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Segment(pub(super) u64);

impl Segment {
    pub(super) fn parse(name: &str) -> Option<Self> {
        if name.len() != 24 {
            return None;
        }
        u64::from_str_radix(name.get(8..)?, 16).ok().map(Self)
    }

    /// The segment that holds the byte at `lsn`.
    pub(super) fn of(lsn: Lsn, size: u64) -> Self {
        Self((lsn.0 & !0xFFFF_FFFF) | ((lsn.0 & 0xFFFF_FFFF) / size.max(1)))
    }
}

/// The timeline with which the name of a segment or history file starts.
pub(super) fn timeline_of(name: &str) -> Option<Term> {
    u32::from_str_radix(name.get(..8)?, 16).ok().map(Term)
}

/// The WAL of the data directory, along one timeline's history.
pub(super) fn wal(files: &Files, timeline: Term) -> Result<Wal<'_>, TaskError> {
    Wal::open(files.volume(), &directory(files), timeline).map_err(refused)
}

/// A timeline without a history file, or with a placeholder, has no ancestors.
pub(super) fn history(files: &Files, timeline: Term) -> Result<History, TaskError> {
    let path = history_path(files, timeline);
    let content = if_found(files.volume().read(&path, LARGEST_HISTORY)).map_err(failed("read", &path))?;
    match parse_forks(&String::from_utf8_lossy(&content.unwrap_or_default())) {
        Some(forks) => Ok(History { timeline, forks }),
        None => Err(refused(format!("{} is damaged: {REPLACE_MEMBER}", path.display()))),
    }
}

/// The highest timeline that has a history file.
pub(super) fn newest(files: &Files) -> Result<Term, TaskError> {
    Ok(with_history(&entries(files)?).last().copied().unwrap_or(Term(1)))
}

/// Removes all files above the highest reached timeline, and returns that timeline. No server may be running.
///
/// Recovery would prefer an unreached timeline's short copy of a segment, and so lose commits that this member has
/// acknowledged. A timeline is reached if a record begins at its fork, or it is no higher than `named` by the control file.
pub(super) fn remove_unreached(files: &Files, named: Term) -> Result<Term, TaskError> {
    let mut entries = entries(files)?;
    let mut reached = named;
    for timeline in with_history(&entries).into_iter().rev().take_while(|timeline| *timeline > named) {
        if let Some(fork) = history(files, timeline)?.forks.last()
            && wal(files, timeline)?.has_record(fork.lsn, None).map_err(refused)?
        {
            reached = timeline;
            break;
        }
    }
    entries.retain(|entry| timeline_of(entry.name()).is_some_and(|timeline| timeline > reached));
    for entry in &entries {
        tracing::info!(file = entry.name(), reached = reached.0, "removing a file of an unreached timeline");
        files.volume().remove_file(&entry.path).map_err(failed("remove", &entry.path))?;
    }
    if !entries.is_empty() {
        sync(files)?;
    }
    Ok(reached)
}

/// Fills the holes that a power cut has left before the fork of a reached timeline. Recovery starts at `redo`.
pub(super) fn repair_fork(files: &Files, timeline: Term, redo: Lsn) -> Result<(), TaskError> {
    let Some(fork) = history(files, timeline)?.forks.pop() else { return Ok(()) };
    let parent = wal(files, fork.timeline)?;
    wal(files, timeline)?.repair_first_segment(&parent, redo, fork.lsn).map_err(refused)
}

/// Gives the timelines below `term` a history file, so that a promotion takes that number.
pub(super) fn fill_below(files: &Files, term: Term) -> Result<(), TaskError> {
    let present = with_history(&entries(files)?);
    let newest = present.last().copied().unwrap_or(Term(1));
    if newest >= term {
        return Err(refused(format!("timeline {} exists already, so term {} cannot begin", newest.0, term.0)));
    }
    fill(files, &present, newest, term)
}

/// Does the work of [`fill_below`] for the ancestors of the reached timeline, so that no failover waits for it.
pub(super) fn fill_ancestors(files: &Files, reached: Term) -> Result<(), TaskError> {
    fill(files, &with_history(&entries(files)?), reached, reached)
}

/// A standby fetches the file of every timeline above its own. A clone has only the newest, so those of its ancestors are
/// derived from that one. Only recent ones are needed, because a standby on an older timeline is rewound or cloned.
fn fill(files: &Files, present: &BTreeSet<Term>, newest: Term, end: Term) -> Result<(), TaskError> {
    let whole = history(files, newest)?;
    let oldest = recent_history(&whole).forks.first().map_or(newest, |fork| fork.timeline);
    let forks = whole.forks;
    let missing: Vec<Term> =
        (oldest.0.max(2)..end.0).map(Term).filter(|timeline| !present.contains(timeline)).collect();
    for timeline in &missing {
        let path = history_path(files, *timeline);
        let written = match forks.iter().position(|fork| fork.timeline == *timeline) {
            Some(index) => files.volume().replace(&path, forks_text(&forks[..index]).as_bytes(), PRIVATE),
            // A power cut may leave it empty or full of zeros, which means the same.
            None => files.volume().create(&path, PRIVATE).and_then(|mut file| file.write_all(PLACEHOLDER.as_bytes())),
        };
        written.map_err(failed("write", &path))?;
    }
    if missing.is_empty() { Ok(()) } else { sync(files) }
}

fn parse_forks(text: &str) -> Option<Vec<Position>> {
    let mut forks = Vec::new();
    for line in text.trim_matches('\0').lines() {
        let mut words = line.split_whitespace();
        let Some(first) = words.next().filter(|word| !word.starts_with('#')) else { continue };
        forks.push(Position { timeline: Term(first.parse().ok()?), lsn: parse_lsn(words.next()?)? });
    }
    Some(forks)
}

fn forks_text(forks: &[Position]) -> String {
    let line = |fork: &Position| format!("{}\t{}\tno recovery target specified\n", fork.timeline.0, lsn_text(fork.lsn));
    forks.iter().map(line).collect()
}

fn with_history(entries: &[Entry]) -> BTreeSet<Term> {
    entries.iter().filter_map(|entry| timeline_of(entry.name().strip_suffix(".history")?)).collect()
}

fn directory(files: &Files) -> PathBuf {
    files.data_dir.join("pg_wal")
}

fn history_path(files: &Files, timeline: Term) -> PathBuf {
    directory(files).join(format!("{:08X}.history", timeline.0))
}

fn entries(files: &Files) -> Result<Vec<Entry>, TaskError> {
    let directory = directory(files);
    files.volume().entries(&directory).map_err(failed("list", &directory))
}

fn sync(files: &Files) -> Result<(), TaskError> {
    let directory = directory(files);
    files.volume().sync_directory(&directory).map_err(failed("sync", &directory))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use tempfile::TempDir;

    const OF_FIVE: &str = "1\t0/100028\tno recovery target specified\n\n3\t0/100128\tno recovery target specified\n";

    fn volume(histories: &[(u32, &str)], segments: &[&str]) -> (TempDir, Files) {
        let root = TempDir::new().unwrap();
        let files = Files::new(root.path(), "data");
        fs::create_dir_all(directory(&files).join("archive_status")).unwrap();
        for (timeline, text) in histories {
            fs::write(history_path(&files, Term(*timeline)), text).unwrap();
        }
        for name in segments {
            fs::File::create(directory(&files).join(name)).unwrap().set_len(1 << 20).unwrap();
        }
        (root, files)
    }

    fn names(files: &Files) -> Vec<String> {
        let mut names: Vec<String> = entries(files).unwrap().iter().map(|entry| entry.name().to_owned()).collect();
        names.sort();
        names
    }

    #[test]
    fn timeline_without_a_record_at_its_fork_is_removed() {
        let histories = [(2, PLACEHOLDER), (3, "1\t0/100028\n"), (4, PLACEHOLDER), (5, OF_FIVE), (6, "\0\0\0")];
        let (_root, files) = volume(&histories, &["000000030000000000000001", "000000050000000000000001"]);
        assert_eq!(remove_unreached(&files, Term(3)).unwrap(), Term(3));
        let kept = ["00000002.history", "00000003.history", "000000030000000000000001", "archive_status"];
        assert_eq!(names(&files), kept);
    }

    #[test]
    fn clone_gets_its_ancestors_and_placeholders() {
        let (_root, files) = volume(&[(5, OF_FIVE)], &[]);
        fill_below(&files, Term(8)).unwrap();
        assert_eq!(newest(&files).unwrap(), Term(7));
        let first_fork = Position { timeline: Term(1), lsn: Lsn(0x10_0028) };
        assert_eq!(history(&files, Term(3)).unwrap().forks, [first_fork]);
        for skipped in [2, 4, 6, 7] {
            assert_eq!(fs::read_to_string(history_path(&files, Term(skipped))).unwrap(), PLACEHOLDER);
        }
    }

    #[test]
    fn clone_of_an_old_cluster_gets_only_recent_ancestors() {
        let fork = |timeline| Position { timeline: Term(timeline), lsn: Lsn(timeline.into()) };
        let forks: Vec<Position> = (1..500).map(fork).collect();
        let (_root, files) = volume(&[(500, forks_text(&forks).as_str())], &[]);
        fill_ancestors(&files, Term(500)).unwrap();
        assert!(with_history(&entries(&files).unwrap()).into_iter().eq((436..=500).map(Term)));
        assert_eq!(history(&files, Term(436)).unwrap().forks, forks[..435]);
        fill_below(&files, Term(502)).unwrap();
        assert!(with_history(&entries(&files).unwrap()).into_iter().eq((436..=501).map(Term)));
    }

    #[test]
    fn timeline_that_exists_is_not_begun_again() {
        let (_root, files) = volume(&[(5, OF_FIVE)], &[]);
        assert!(fill_below(&files, Term(5)).is_err());
        assert_eq!(names(&files), ["00000005.history", "archive_status"]);
    }

    #[test]
    fn segment_of_an_lsn_matches_its_name() {
        assert_eq!(Segment::parse("0000001A00000016000000B3"), Some(Segment::of(Lsn(0x16_B374_D848), 16 << 20)));
        assert_eq!(Segment::parse("0000001A.history"), None);
    }
}
