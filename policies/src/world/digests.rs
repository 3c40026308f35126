//! What a cluster's document says, as a digest of each field: enough to name those that say something else than when it was rendered.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The digests by the names of the fields of `spec`. Written as `heap=0123…,image=4567…`, in the order of the names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Digests(pub BTreeMap<String, String>);

impl Digests {
    /// As they are written; none of any other text, such as the one digest of all fields that earlier builds wrote.
    pub fn read(text: &str) -> Self {
        let field = |part: &str| part.split_once('=').map(|(name, digest)| (name.to_owned(), digest.to_owned()));
        Self(text.split(',').map(field).collect::<Option<_>>().unwrap_or_default())
    }

    /// The fields that say something else in the other, or are in only one of the two.
    pub fn differing<'a>(&'a self, other: &'a Self) -> BTreeSet<&'a str> {
        let names = self.0.keys().chain(other.0.keys());
        names.filter(|name| self.0.get(*name) != other.0.get(*name)).map(String::as_str).collect()
    }
}

impl fmt::Display for Digests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fields: Vec<String> = self.0.iter().map(|(name, digest)| format!("{name}={digest}")).collect();
        f.write_str(&fields.join(","))
    }
}
