//! Looking into and editing a tree that still has its line numbers.

use policies::policy::file::{Entry, Node, Written};

/// Access to a [`Node`]. A path is a list of keys separated by dots.
pub(crate) trait NodeExt {
    /// The entries of a mapping; none for any other value.
    fn entries(&self) -> &[Entry];
    /// The items of a list; none for any other value.
    fn items(&self) -> &[Node];
    fn items_mut(&mut self) -> &mut [Node];
    fn find(&self, path: &str) -> Option<&Node>;
    fn find_mut(&mut self, path: &str) -> Option<&mut Node>;
    /// A string, number or boolean as text.
    fn scalar(&self) -> Option<String>;
    /// Keeps the entries of a mapping for which `keep` holds.
    fn retain(&mut self, keep: impl FnMut(&str, &mut Node) -> bool);
    /// Moves the whole tree down by this many lines.
    fn shift(&mut self, lines: u64);

    fn scalar_at(&self, path: &str) -> Option<String> {
        self.find(path)?.scalar()
    }
}

impl NodeExt for Node {
    fn entries(&self) -> &[Entry] {
        if let Written::Map(entries) = &self.value { entries } else { &[] }
    }

    fn items(&self) -> &[Node] {
        if let Written::List(items) = &self.value { items } else { &[] }
    }

    fn items_mut(&mut self) -> &mut [Node] {
        if let Written::List(items) = &mut self.value { items } else { &mut [] }
    }

    fn find(&self, path: &str) -> Option<&Node> {
        path.split('.')
            .try_fold(self, |node, key| Some(&node.entries().iter().rfind(|entry| entry.name() == key)?.value))
    }

    fn find_mut(&mut self, path: &str) -> Option<&mut Node> {
        path.split('.').try_fold(self, |node, key| {
            let Written::Map(entries) = &mut node.value else { return None };
            Some(&mut entries.iter_mut().rfind(|entry| entry.name() == key)?.value)
        })
    }

    fn scalar(&self) -> Option<String> {
        match &self.value {
            Written::Text(text) => Some(text.clone()),
            Written::Flag(_) | Written::Whole(_) | Written::Fraction(_) => Some(self.value.describe()),
            Written::Nothing | Written::List(_) | Written::Map(_) => None,
        }
    }

    fn retain(&mut self, mut keep: impl FnMut(&str, &mut Node) -> bool) {
        if let Written::Map(entries) = &mut self.value {
            entries.retain_mut(|entry| keep(&entry.name(), &mut entry.value));
        }
    }

    fn shift(&mut self, lines: u64) {
        self.at.line = self.at.line.saturating_add(lines);
        self.items_mut().iter_mut().for_each(|item| item.shift(lines));
        if let Written::Map(entries) = &mut self.value {
            entries.iter_mut().flat_map(|entry| [&mut entry.key, &mut entry.value]).for_each(|part| part.shift(lines));
        }
    }
}
