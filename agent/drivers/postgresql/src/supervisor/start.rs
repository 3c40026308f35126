//! Starts the server. Every start is as a standby.

use super::closed::{Reach, STOPPED_PRIMARY};
use super::postmaster::{Postmaster, SYSTEM_IDENTIFIER, unreadable_control};
use super::server::{CLUSTER_STATE, Server};
use super::unlogged::{self, Shutdown};
use super::{refused, tablespaces, timelines};
use crate::access::PRIVATE;
use crate::container::binaries::Binaries;
use crate::container::control::Control;
use crate::container::{TaskError, failed};
use crate::sql::parse_lsn;
use crate::volume::{CLONE, Files, REWOUND};
use driver_core::health::crashes::REPLACE_MEMBER;
use driver_core::volume::if_found;
use election::gate::Upstream;
use election::{Lsn, Position, Term};
use std::path::Path;

/// Labels in the control file.
pub(super) const REDO: &str = "Latest checkpoint's REDO location";
pub(super) const CONSISTENT_AT: &str = "Minimum recovery ending location";
pub(super) const CONSISTENT_ON: &str = "Min recovery ending loc's timeline";
pub(super) const BACKUP_START: &str = "Backup start location";

/// The `backup_label` of a clone or of rewound data. The first start consumes it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Label {
    pub(super) start: Lsn,
    /// `pg_rewind` writes none.
    pub(super) timeline: Option<Term>,
    pub(super) is_from_primary: bool,
}

impl Label {
    pub(super) fn read(files: &Files, data: &Path) -> Result<Option<Self>, TaskError> {
        let path = data.join("backup_label");
        let content = if_found(files.volume().read(&path, 1 << 16)).map_err(failed("read", &path))?;
        let Some(content) = content else { return Ok(None) };
        let label = Self::parse(&String::from_utf8_lossy(&content));
        label.map(Some).ok_or_else(|| refused(format!("{} is damaged: {REPLACE_MEMBER}", path.display())))
    }

    fn parse(text: &str) -> Option<Self> {
        let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next());
        Some(Self {
            start: parse_lsn(field("START WAL LOCATION:")?)?,
            timeline: field("START TIMELINE:").and_then(|number| number.parse().ok()).map(Term),
            is_from_primary: field("BACKUP FROM:") == Some("primary"),
        })
    }
}

/// A data directory that no process works on, and that is ready for a standby.
pub(super) struct Prepared {
    binaries: Binaries,
    control: Control,
    label: Option<Label>,
    /// The highest reached timeline. No file of a higher one is left.
    pub(super) timeline: Term,
}

impl Prepared {
    /// Fences any server, and removes an abandoned clone and the files of unreached timelines.
    pub(super) async fn new(server: &Server) -> Result<Self, TaskError> {
        server.fence().await;
        let data = &server.launch.files.data_dir;
        let binaries = Binaries::for_data(&server.launch, data).await?;
        let control = binaries.control(data).await?;
        let checkpoint = control.timeline().ok_or_else(unreadable_control)?;
        let consistent = control.number(CONSISTENT_ON).map(Term).ok_or_else(unreadable_control)?;
        let redo = control.lsn(REDO).ok_or_else(unreadable_control)?;
        let prepare = move |files: &Files| -> Result<(Option<Label>, Term), TaskError> {
            files.clear_staging(CLONE).map_err(failed("remove", &files.staging_dir(CLONE)))?;
            unlogged::reveal(files)?;
            let label = Label::read(files, &files.data_dir)?;
            let labelled = label.as_ref().and_then(|label| label.timeline).unwrap_or_default();
            let named = checkpoint.max(consistent).max(labelled);
            let timeline = timelines::remove_unreached(files, named)?;
            if timeline > named {
                timelines::repair_fork(files, timeline, label.as_ref().map_or(redo, |label| label.start))?;
            }
            if let Err(error) = timelines::fill_ancestors(files, timeline) {
                tracing::warn!(%error, "cannot write the history files of earlier timelines, so a promotion will");
            }
            make_standby(files)?;
            Ok((label, timeline))
        };
        let (label, timeline) = server.on_volume(prepare).await?;
        Ok(Self { binaries, control, label, timeline })
    }

    /// Whether the data was rewound, and its WAL ends before it becomes consistent.
    ///
    /// Data that has been consistent since its last copy never counts, because the gate would delete it.
    pub(super) async fn is_inconsistent(&self, server: &Server) -> Result<bool, TaskError> {
        let lsn = |label: &str| self.control.lsn(label).ok_or_else(unreadable_control);
        // The server also clears the backup's start at the end record of any backup that began at the rewind's checkpoint.
        let is_rewound = server.on_volume(is_rewound).await?;
        let start = match &self.label {
            Some(label) => label.start,
            None if lsn(BACKUP_START)? == Lsn(0) && !is_rewound => return Ok(false),
            None => lsn(REDO)?,
        };
        let needed = lsn(CONSISTENT_AT)?;
        if needed <= start {
            return Ok(false);
        }
        let end = end_of_wal(server, self.timeline, start).await?;
        tracing::info!(?end, ?needed, "checked the WAL of a copy that has not been consistent yet");
        Ok(end < needed)
    }

    /// Where the WAL ends, if the control file has this state of a clean shutdown. That WAL is durable.
    ///
    /// `None` in any doubt, which a start resolves.
    pub(super) async fn clean_end(&self, server: &Server, state: &str) -> Result<Option<Position>, TaskError> {
        let lsn = |label: &str| self.control.lsn(label).ok_or_else(unreadable_control);
        if self.control.text(CLUSTER_STATE) != Some(state) || self.label.is_some() || lsn(BACKUP_START)? != Lsn(0) {
            return Ok(None);
        }
        let timeline = self.timeline;
        let redo = lsn(REDO)?;
        let end = end_of_wal(server, timeline, redo).await?;
        let history = server.on_volume(move |files| timelines::history(files, timeline)).await?;
        let fork = history.forks.last().map_or(Lsn(0), |fork| fork.lsn);
        if end < lsn(CONSISTENT_AT)? || end <= redo.max(fork) {
            return Ok(None);
        }
        server.observe(|seen| {
            seen.version = Some(self.binaries.version.to_string());
            seen.system_identifier = self.control.number(SYSTEM_IDENTIFIER);
        });
        Ok(Some(Position { timeline, lsn: end }))
    }

    pub(super) async fn start(
        self,
        server: &Server,
        upstream: Option<Upstream>,
        reach: Reach,
    ) -> Result<Postmaster, TaskError> {
        if upstream.is_none()
            && let Some(end) = self.clean_end(server, STOPPED_PRIMARY).await?
        {
            let system_identifier = self.control.number(SYSTEM_IDENTIFIER).ok_or_else(unreadable_control)?;
            server.on_volume(move |files| unlogged::set_aside(files, Shutdown { system_identifier, end })).await?;
        }
        server.spawn(self.binaries, &self.control, upstream, reach).await
    }
}

/// Where the valid WAL ends that follows the record at `start`.
pub(super) async fn end_of_wal(server: &Server, timeline: Term, start: Lsn) -> Result<Lsn, TaskError> {
    server.on_volume(move |files| timelines::wal(files, timeline)?.end_from(start).map_err(refused)).await
}

/// Durably notes that the data is rewound, and may lack WAL that it needs.
pub(super) fn note_rewound(files: &Files) -> Result<(), TaskError> {
    files.write_note(REWOUND, "rewound").map_err(failed("write to", &files.root))
}

/// Removes that note.
pub(super) fn note_consistent(files: &Files) -> Result<(), TaskError> {
    if is_rewound(files)? {
        files.remove_note(REWOUND).map_err(failed("write to", &files.root))?;
    }
    Ok(())
}

fn is_rewound(files: &Files) -> Result<bool, TaskError> {
    Ok(files.note(REWOUND).map_err(failed("read from", &files.root))?.is_some())
}

fn make_standby(files: &Files) -> Result<(), TaskError> {
    tablespaces::allow(&files.data_dir)?;
    // The process ID in the lock file may belong to another process by now.
    for name in ["postmaster.pid", "recovery.signal", "promote"] {
        let path = files.data_dir.join(name);
        files.volume().remove_file(&path).map_err(failed("remove", &path))?;
    }
    let signal = files.data_dir.join("standby.signal");
    files.volume().create(&signal, PRIVATE).map(drop).map_err(failed("create", &signal))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_of_a_clone_and_of_a_rewind_are_read() {
        let start = "START WAL LOCATION: 0/2000028 (file 000000030000000000000002)\n";
        let cloned = Label::parse(&format!("{start}BACKUP FROM: primary\nSTART TIMELINE: 3\n"));
        assert_eq!(cloned, Some(Label { start: Lsn(0x200_0028), timeline: Some(Term(3)), is_from_primary: true }));
        let rewound = Label::parse(&format!("{start}BACKUP METHOD: pg_rewind\nBACKUP FROM: standby\n"));
        assert_eq!(rewound, Some(Label { start: Lsn(0x200_0028), timeline: None, is_from_primary: false }));
        assert_eq!(Label::parse(""), None);
    }
}
