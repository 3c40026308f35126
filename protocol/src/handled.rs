//! The requests that a coordinator has dealt with, so that one that is written again does not run again.

use serde::{Deserialize, Serialize};

/// How many requests each of the two lists keeps.
const KEPT: usize = 64;
/// How many of the newest requests keep their refusal, for a command that is still waiting for it.
const REFUSALS_KEPT: usize = 4;

/// The handled values of one annotation, as digests.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Handled {
    /// Values that were written once, newest first.
    once: Vec<Entry>,
    /// Values that came back, as from a GitOps tool, most recently seen first. New values never push them out.
    repeated: Vec<Entry>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    digest: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    refusal: Option<String>,
}

impl Handled {
    fn find(&self, digest: &str) -> Option<&Entry> {
        self.once.iter().chain(&self.repeated).find(|entry| entry.digest == digest)
    }

    /// Whether this request was dealt with.
    pub fn contains(&self, digest: &str) -> bool {
        self.find(digest).is_some()
    }

    /// Why it was refused, if it is among the newest.
    pub fn refusal(&self, digest: &str) -> Option<&str> {
        self.find(digest)?.refusal.as_deref()
    }

    /// Remembers a request, unless it is known.
    pub fn add(&mut self, digest: String, refusal: Option<String>) {
        if self.contains(&digest) {
            return;
        }
        self.once.insert(0, Entry { digest, refusal });
        self.once.truncate(KEPT);
        for entry in self.once.iter_mut().skip(REFUSALS_KEPT) {
            entry.refusal = None;
        }
    }

    /// Notes that a known request was written again.
    pub fn repeat(&mut self, digest: String) {
        self.once.retain(|entry| entry.digest != digest);
        self.repeated.retain(|entry| entry.digest != digest);
        self.repeated.insert(0, Entry { digest, refusal: None });
        self.repeated.truncate(KEPT);
    }
}
