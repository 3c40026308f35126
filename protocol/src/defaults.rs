//! The defaults that lock out clients, move pods or change the size. Omitting their fields must not change an existing cluster.
//!
//! A deployment notes on the StatefulSet which of them it selects, and the coordinator copies that into the cluster state. The chart's
//! `_guard.tpl` makes the same check as [`check`], for Helm.

use crate::record::ClusterState;
use std::collections::BTreeSet;

/// A field of the values with such a default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// `secure`, by default `true`.
    Secure,
    /// `followMembers`, by default `true`.
    FollowMembers,
    /// `spread.nodes`, by default `required`.
    SpreadNodes,
}

impl Field {
    const ALL: [Self; 3] = [Self::Secure, Self::FollowMembers, Self::SpreadNodes];

    /// Its path in the values.
    pub fn path(self) -> &'static str {
        match self {
            Self::Secure => "secure",
            Self::FollowMembers => "followMembers",
            Self::SpreadNodes => "spread.nodes",
        }
    }

    /// The line that keeps a cluster without the default as it is.
    pub fn keeping_line(self) -> &'static str {
        match self {
            Self::Secure => "secure: false",
            Self::FollowMembers => "followMembers: false",
            Self::SpreadNodes => "spread: { nodes: preferred }",
        }
    }

    /// The fields in a list of paths with commas. Unknown ones are left out.
    pub fn parse_list(text: &str) -> Vec<Self> {
        let is_listed = |field: &Self| text.split(',').any(|path| path == field.path());
        Self::ALL.into_iter().filter(is_listed).collect()
    }

    /// The list that [`Self::parse_list`] reads.
    pub fn list(fields: &[Self]) -> String {
        let paths: Vec<&str> = fields.iter().map(|field| field.path()).collect();
        paths.join(",")
    }
}

/// The fields as [`ClusterState::defaults`] has them.
pub fn paths(fields: &[Field]) -> BTreeSet<String> {
    fields.iter().map(|field| field.path().to_owned()).collect()
}

/// The omitted fields whose defaults a cluster does not have.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the values omit fields whose defaults would change this cluster: to keep it as it is, add {} and deploy again", lines(.0))]
pub struct WouldChange(pub Vec<Field>);

fn lines(fields: &[Field]) -> String {
    let lines: Vec<String> = fields.iter().map(|field| format!("`{}`", field.keeping_line())).collect();
    lines.join(", ")
}

/// Checks that the defaults of these omitted fields leave the cluster as it is.
///
/// # Errors
/// If it has members, and has not run with one of these defaults.
pub fn check(omitted: &[Field], record: &ClusterState) -> Result<(), WouldChange> {
    let is_new = |field: &Field| !record.defaults.contains(field.path());
    let changed: Vec<Field> = omitted.iter().copied().filter(is_new).collect();
    if changed.is_empty() || !record.is_formed() {
        return Ok(());
    }
    Err(WouldChange(changed))
}

/// How every [`hold`] begins.
const HOLD: &str = "Only for pilots before 0.5.0. Do not resume, but add to the values and apply again: ";

/// The reason of a pause that stops a coordinator of 0.4.0, which cannot [`check`].
///
/// `kubectl apply` changes the StatefulSet before any Job can look at the cluster, and a pause is the one request that keeps that
/// coordinator from restarting, scaling and updating pilots. It shows the reason in `pilot status`. Later pilots ignore this pause.
pub fn hold(omitted: &[Field]) -> String {
    format!("{HOLD}{}", lines(omitted))
}

/// Whether a pause has the reason of a [`hold`].
pub fn is_hold(reason: &str) -> bool {
    reason.starts_with(HOLD)
}

/// The refusal that a [`hold`] stands for, if this message of the condition `Paused` quotes one.
pub fn quoted_hold(message: &str) -> Option<WouldChange> {
    let (_, listed) = message.split_once(HOLD)?;
    let is_listed = |field: &Field| listed.contains(field.keeping_line());
    Some(WouldChange(Field::ALL.into_iter().filter(is_listed).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longest_hold_fits_the_condition_that_shows_it() {
        assert!(hold(&Field::ALL).len() <= crate::request::MAX_BYTES);
    }

    #[test]
    fn list_is_read_back_without_unknown_paths() {
        assert_eq!(Field::parse_list(&Field::list(&Field::ALL)), Field::ALL);
        assert_eq!(Field::parse_list("later,spread.nodes"), [Field::SpreadNodes]);
    }
}
