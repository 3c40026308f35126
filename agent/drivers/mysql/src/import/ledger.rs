//! What is left to copy and to compare.
//!
//! It is a view in the cluster, so that it changes in step with the copy, and outlasts a failed call and a failover.

use super::Saved;
use super::snapshot::Position;
use crate::backup::catalog::Name;
use crate::sql::{Connection, literal};
use driver_core::import::{Failure, Outcome};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const VIEW: &str = "mysql.pilot_import";
const NO_SUCH_TABLE: u16 = 1146;

/// The maps have the quoted names of tables as their keys.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Ledger {
    /// See [`Saved::copy`].
    copy: String,
    /// The group has all before it. A new channel starts there, and skips by their GTIDs what it has.
    pub(super) applied: Position,
    /// The tables that are yet to be copied. The channel ignores them, so it must be removed before they change.
    pub(super) pending: BTreeSet<Name>,
    /// Whether a change of the source was left out since the last complete comparison.
    pub(super) is_unproven: bool,
    /// Why, until that has been reported.
    pub(super) setback: Option<String>,
    /// The incarnation for which `equal` holds.
    pub(super) incarnation: String,
    /// The tables whose rows were equal, each with the ID that it had on the source.
    pub(super) equal: BTreeMap<String, String>,
    /// The digest of each table's columns on the source, when they were last looked at.
    pub(super) columns: BTreeMap<String, String>,
    /// How often in a row a table's rows have differed.
    pub(super) mismatches: BTreeMap<String, u32>,
    /// The differences that objects had right after their creation, and that another one would not correct.
    pub(super) inherent: BTreeSet<String>,
}

impl Ledger {
    /// A copy that a release before 0.4.0 has made may have none, and lacks nothing.
    pub(super) async fn read(target: &mut Connection, saved: &Saved) -> Outcome<Self> {
        let stored = match target.value(&format!("SELECT ledger FROM {VIEW}")).await {
            Err(error) if error.code() == Some(NO_SUCH_TABLE) => None,
            result => result?,
        };
        let mut ledger: Self = serde_json::from_str(stored.as_deref().unwrap_or("{}"))
            .map_err(|error| Failure::Diverged(format!("cannot read the copy's state in {VIEW}: {error}")))?;
        if ledger.copy != saved.copy {
            ledger = Self { copy: saved.copy.clone(), ..Self::default() };
        }
        if saved.applied.has_reached(&ledger.applied) {
            ledger.applied = saved.applied.clone();
        }
        Ok(ledger)
    }

    pub(super) async fn save(&self, target: &mut Connection) -> Outcome {
        let json = literal(&serde_json::json!(self).to_string());
        let view = format!("DEFINER = 'mysql.sys'@'localhost' SQL SECURITY INVOKER VIEW {VIEW}");
        Ok(target.execute(&format!("CREATE OR REPLACE {view} AS SELECT {json} AS ledger")).await?)
    }

    pub(super) async fn remove(target: &mut Connection) -> Outcome {
        Ok(target.execute(&format!("DROP VIEW IF EXISTS {VIEW}")).await?)
    }

    /// Notes that these tables must be copied.
    pub(super) fn set_aside(&mut self, tables: impl IntoIterator<Item = Name>) {
        self.is_unproven = true;
        for table in tables {
            self.equal.remove(&table.quoted());
            self.pending.insert(table);
        }
    }

    /// Withdraws the proofs of the tables whose columns have changed, and returns their names.
    ///
    /// Each server computes the values of a new or converted column by itself, and may do so in another time zone.
    pub(super) fn note_columns(&mut self, columns: BTreeMap<String, String>) -> Vec<String> {
        let mut altered = Vec::new();
        for (table, digest) in &columns {
            if self.columns.get(table).is_some_and(|earlier| earlier != digest) {
                self.equal.remove(table);
                self.is_unproven = true;
                altered.push(table.clone());
            }
        }
        self.columns = columns;
        altered
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map<const N: usize>(entries: [(&str, &str); N]) -> BTreeMap<String, String> {
        entries.into_iter().map(|(table, value)| (table.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn only_a_table_with_other_columns_loses_its_proof() {
        let mut ledger = Ledger { equal: map([("a", "7"), ("b", "8")]), ..Ledger::default() };
        assert!(ledger.note_columns(map([("a", "1"), ("b", "1")])).is_empty());
        assert!(!ledger.is_unproven);
        assert_eq!(ledger.note_columns(map([("a", "1"), ("b", "2"), ("new", "1")])), ["b"]);
        assert_eq!(ledger.equal, map([("a", "7")]));
        assert!(ledger.is_unproven);
    }
}
