//! What the StatefulSet says about the defaults in its values.

use super::ObservedState;
use protocol::defaults::{self, Field, WouldChange};
use protocol::request::{DEFAULTS, OMITTED};
use std::collections::BTreeSet;

impl ObservedState {
    /// The paths of the fields that have their default value in the last deployment.
    pub fn selected_defaults(&self) -> BTreeSet<String> {
        defaults::paths(&self.fields(DEFAULTS))
    }

    /// Checks that the last deployment changes nothing by omitting a field.
    pub(crate) fn check_defaults(&self) -> Result<(), WouldChange> {
        match &self.record {
            Some(facts) => defaults::check(&self.fields(OMITTED), &facts.record),
            None => Ok(()),
        }
    }

    fn fields(&self, request: &str) -> Vec<Field> {
        self.set.requests.get(request).map(|list| Field::parse_list(list)).unwrap_or_default()
    }
}
