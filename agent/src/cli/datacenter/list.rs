//! `pilot datacenter list`.

use crate::cli::output::paint::{Paint, Tone};
use crate::cli::output::table::{self, Cell};
use crate::cli::output::text::quiet;
use protocol::datacenter::{KeyspaceDetails, NodeCounts, RingDetails};
use serde::Serialize;

/// One datacenter of the ring.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Row {
    pub(super) name: String,
    /// True for the datacenter of the cluster that was queried.
    pub(super) own: bool,
    /// True if it is that one, or `ring.datacenters` lists it.
    listed: bool,
    pub(super) nodes: NodeCounts,
    /// The user keyspaces that have replicas in it, or may have. Null if the schema could not be read.
    pub(super) keyspaces: Option<Vec<String>>,
}

impl Row {
    pub(super) fn new(details: &RingDetails, name: &str, listed: bool, nodes: NodeCounts) -> Self {
        // A strategy that ignores datacenters places replicas on any node.
        let depends = |one: &&KeyspaceDetails| {
            !one.system && (one.replicas.contains_key(name) || (one.replicas.is_empty() && nodes.total() > 0))
        };
        let names = |all: &[KeyspaceDetails]| all.iter().filter(depends).map(|one| one.name.clone()).collect();
        let keyspaces: Option<Vec<String>> = details.keyspaces.as_deref().map(names);
        Self { name: name.to_owned(), own: name == details.datacenter, listed, nodes, keyspaces }
    }
}

/// The cluster's own datacenter, then the others.
pub(super) fn rows(details: &RingDetails) -> Vec<Row> {
    let mut rows = vec![Row::new(details, &details.datacenter, true, details.nodes)];
    rows.extend(details.others.iter().map(|other| Row::new(details, &other.name, other.listed, other.nodes)));
    rows
}

pub(super) fn render(rows: &[Row], paint: Paint) -> String {
    let rows: Vec<Vec<Cell>> = rows.iter().map(cells).collect();
    table::render(paint, &["DATACENTER", "UP", "JOINING", "LEAVING", "MOVING", "KEYSPACES", "NOTE"], &rows)
}

fn cells(row: &Row) -> Vec<Cell> {
    let nodes = row.nodes;
    let note = if row.own {
        Cell::plain("this cluster")
    } else if !row.listed {
        Cell::new(Tone::Bad, "not listed in `ring.datacenters`")
    } else if nodes.is_unreachable() {
        Cell::new(Tone::Bad, "unreachable")
    } else if nodes.total() == 0 {
        Cell::plain("listed, but has no nodes")
    } else {
        Cell::plain("")
    };
    vec![
        Cell::plain(quiet(&row.name)),
        Cell::new(if nodes.down > 0 { Tone::Bad } else { Tone::Plain }, format!("{}/{}", nodes.up, nodes.total())),
        Cell::plain(nodes.joining.to_string()),
        Cell::plain(nodes.leaving.to_string()),
        Cell::plain(nodes.moving.to_string()),
        Cell::plain(row.keyspaces.as_ref().map_or_else(|| "?".to_owned(), |names| names.len().to_string())),
        note,
    ]
}
