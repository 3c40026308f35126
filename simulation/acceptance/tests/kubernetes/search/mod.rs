//! OpenSearch and Elasticsearch, which run the same scenarios.

mod adopt;
mod groups;
mod pools;
mod single;

use crate::{Line, Part};
use simulation::database::search;

/// The name of each line, its first StatefulSet, and its scenarios.
const LINES: [(&str, &str, &[Part]); 4] = [
    ("single", "orders", single::PARTS),
    ("pools", "orders", pools::PARTS),
    ("adopt", adopt::SET, adopt::PARTS),
    ("groups", adopt::SET, groups::PARTS),
];

pub(crate) fn lines() -> Vec<Line> {
    let mut lines = Vec::new();
    for database in [&search::OPENSEARCH, &search::ELASTICSEARCH] {
        lines.extend(LINES.map(|(name, set, parts)| Line { database, name, set, parts, variable: None }));
    }
    lines
}
