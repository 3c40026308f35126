//! The entries of the cluster state that are read one by one, so that a bad one leaves the others usable.
//!
//! They follow the other fields, in the order of their keys, and the keys inside them are sorted too. An entry with its
//! default value is left out. An entry is written back as it was read until its field changes, so it keeps its unknown parts.

use crate::record::entry::{Entry, Preserved};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use std::collections::BTreeMap;

/// The type of an entry.
pub(super) trait Field: Serialize + DeserializeOwned + Default + PartialEq {}

impl<T: Serialize + DeserializeOwned + Default + PartialEq> Field for T {}

/// One direction between the entries and their fields, so that both share one list of them.
pub(super) trait Transfer {
    /// Reads or writes one entry. `salvage` gives the field's value if the entry is unreadable.
    fn entry_or<T: Field>(&mut self, entry: Entry, field: &mut T, salvage: impl FnOnce(&Value) -> T);

    /// The same with the default for an unreadable entry.
    fn entry<T: Field>(&mut self, entry: Entry, field: &mut T) {
        self.entry_or(entry, field, |_| T::default());
    }

    /// The same for an entry that holds up no other work if it is unreadable, and that may then be replaced.
    fn lenient_entry<T: Field>(&mut self, entry: Entry, field: &mut T, unreadable: T);
}

fn key(entry: Entry) -> &'static str {
    entry.0.trim_start_matches("jobs.")
}

/// No entry is ever written as `null`, so that is unreadable, also for an `Option`.
fn parse<T: Field>(stored: &Value) -> Option<T> {
    if stored.is_null() { None } else { T::deserialize(stored).ok() }
}

fn to_value<T: Field>(field: &T) -> serde_json::Result<Option<Value>> {
    if *field == T::default() { Ok(None) } else { serde_json::to_value(field).map(Some) }
}

/// Moves entries into their fields, and leaves those that the fields cannot reproduce.
pub(super) struct Reader<'a>(pub(super) &'a mut Preserved);

impl Reader<'_> {
    fn forget_if_reproduced<T: Field>(&mut self, entry: Entry, field: &T) {
        if to_value(field).is_ok_and(|value| value.as_ref() == self.0.values.get(key(entry))) {
            self.0.values.remove(key(entry));
        }
    }
}

impl Transfer for Reader<'_> {
    fn entry_or<T: Field>(&mut self, entry: Entry, field: &mut T, salvage: impl FnOnce(&Value) -> T) {
        let Some(stored) = self.0.values.get(key(entry)) else { return };
        if let Some(value) = parse(stored) {
            *field = value;
            self.forget_if_reproduced(entry, field);
        } else {
            *field = salvage(stored);
            self.0.unreadable.push(entry);
        }
    }

    fn lenient_entry<T: Field>(&mut self, entry: Entry, field: &mut T, unreadable: T) {
        let Some(stored) = self.0.values.get(key(entry)) else { return };
        *field = parse(stored).unwrap_or(unreadable);
        self.forget_if_reproduced(entry, field);
    }
}

/// Adds the fields to the preserved entries.
pub(super) struct Writer<'a> {
    pub(super) entries: &'a mut Preserved,
    pub(super) result: serde_json::Result<()>,
}

impl Transfer for Writer<'_> {
    fn entry_or<T: Field>(&mut self, entry: Entry, field: &mut T, _: impl FnOnce(&Value) -> T) {
        if !self.entries.unreadable.contains(&entry) {
            self.lenient_entry(entry, field, T::default());
        }
    }

    fn lenient_entry<T: Field>(&mut self, entry: Entry, field: &mut T, unreadable: T) {
        let values = &mut self.entries.values;
        if values.get(key(entry)).is_some_and(|stored| parse(stored).unwrap_or(unreadable) == *field) {
            return;
        }
        match to_value(field) {
            Ok(Some(value)) => drop(values.insert(key(entry).to_owned(), value)),
            Ok(None) => drop(values.remove(key(entry))),
            Err(error) => self.result = Err(error),
        }
    }
}

pub(super) fn serialize<S: Serializer>(entries: &Preserved, serializer: S) -> Result<S::Ok, S::Error> {
    entries.values.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Preserved, D::Error> {
    Ok(Preserved { values: BTreeMap::deserialize(deserializer)?, unreadable: Vec::new() })
}
