//! What a backup leaves out, and whether it may build on earlier ones.

/// How the members take a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scope {
    /// Damage was found, so no stored file is trusted to equal the live one. The coordinator sets this.
    pub fresh: bool,
    /// `backup.exclude`, which each member adds from its policy. A name may end with `*`.
    pub exclude: Vec<String>,
    /// What may have acknowledged rows on only half its replicas, because their number changes. The coordinator sets this.
    pub unrepaired: Option<String>,
}

impl Scope {
    /// Whether the backup leaves out what has this name.
    pub fn excludes(&self, name: &str) -> bool {
        self.exclude.iter().any(|pattern| match pattern.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => pattern == name,
        })
    }
}
