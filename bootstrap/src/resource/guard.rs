//! The annotations by which the pilots keep an omitted field from changing an existing cluster, as the chart's `_guard.tpl` has them.

use super::{Apart, SharedSpec};
use crate::manifest::merge::merge;
use crate::manifest::tree::{Map, map};
use protocol::defaults::{Field, hold};
use protocol::request::{DEFAULTS, OMITTED, PAUSE, PREFIX};

/// Notes on the StatefulSet which defaults the spec selects, and which of them only by omission.
pub(super) fn annotate(spec: &SharedSpec, set: &mut Map) {
    let annotations = annotations(spec);
    if !annotations.is_empty() {
        merge(set, &map! { "metadata": map! { "annotations": annotations } });
    }
}

/// The annotations of [`annotate`].
pub(crate) fn annotations(spec: &SharedSpec) -> Map {
    let mut annotations = Map::default();
    let selected = selected_defaults(spec);
    if selected.is_empty() {
        return annotations;
    }
    annotations.set(&format!("{PREFIX}{DEFAULTS}"), Field::list(&selected));
    let omitted = &spec.omitted;
    if !omitted.is_empty() {
        annotations.set(&format!("{PREFIX}{OMITTED}"), Field::list(omitted));
        annotations.set(&format!("{PREFIX}{PAUSE}"), hold(omitted));
    }
    annotations
}

fn selected_defaults(spec: &SharedSpec) -> Vec<Field> {
    let all = [
        (Field::Secure, spec.features.secure == Some(true)),
        (Field::FollowMembers, spec.features.follows_members()),
        (Field::SpreadNodes, spec.spread.nodes == Some(Apart::Required)),
    ];
    all.into_iter().filter_map(|(field, is_selected)| is_selected.then_some(field)).collect()
}
