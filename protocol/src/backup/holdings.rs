//! Which backups a destination lists. A driver displays this in a note, or at the end of an error.

/// The first and the last name in each of a destination's lists of backups. The default has none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Holdings(pub(crate) Vec<(String, String)>);

impl Holdings {
    /// Adds a list with these names.
    pub fn add<'a>(&mut self, names: impl Iterator<Item = &'a String> + Clone) {
        if let Some((first, last)) = names.clone().min().zip(names.max()) {
            self.0.push((first.clone(), last.clone()));
        }
    }

    /// Whether the destination is certain to lack this backup.
    pub fn lacks(&self, name: &str) -> bool {
        !self.0.iter().any(|(first, last)| first.as_str() <= name && name <= last.as_str())
    }
}
