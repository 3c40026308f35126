//! Checks the form and the length of a setting that is a list of names.

use super::Reader;
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};

/// A list's limit, and the words for its faults.
pub(super) struct NameList {
    /// Its place in the file.
    pub(super) path: &'static str,
    pub(super) max_names: usize,
    /// A valid value, with its brackets.
    pub(super) example: &'static str,
    /// The remedy for too many names.
    pub(super) if_too_long: &'static str,
}

impl Reader {
    /// The list's entries. If the value is not a list or is too long, reports that and returns none.
    pub(super) fn name_list<'a>(&mut self, node: &'a Node, list: &NameList) -> &'a [Node] {
        let Written::List(items) = &node.value else {
            let remedy = format!("write the names in brackets, such as {}", list.example);
            self.push(node.at, list.path, FaultKind::WrongType, node.value.describe(), "be a list".into(), remedy);
            return &[];
        };
        if items.len() > list.max_names {
            let found = format!("{} names", items.len());
            let rule = format!("be at most {}", list.max_names);
            self.push(node.at, list.path, FaultKind::OutOfBounds, found, rule, list.if_too_long.into());
            return &[];
        }
        items
    }
}
