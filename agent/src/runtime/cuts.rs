//! The file through which fault tests cut a pilot off from its peers.

use crate::gossip::Cut;
use protocol::id::PilotName;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// A file that holds `all`, or the names of peers. A missing file cuts nothing.
pub(super) struct CutFile {
    path: PathBuf,
    text: String,
}

impl CutFile {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, text: String::new() }
    }

    /// The new cut, if the file has changed since the last call.
    pub(super) fn poll(&mut self) -> Option<Cut> {
        let text = std::fs::read_to_string(&self.path).unwrap_or_default();
        if text == self.text {
            return None;
        }
        self.text = text;
        Some(parse(&self.text))
    }
}

fn parse(text: &str) -> Cut {
    if text.trim() == "all" {
        return Cut::All;
    }
    let names: BTreeSet<PilotName> = text.split_whitespace().filter_map(|n| PilotName::parse(n).ok()).collect();
    if names.is_empty() { Cut::Nobody } else { Cut::From(names) }
}
