//! The parts of a spec that databases of voters share. The comments on the types are the reference that people read.

use super::Apart;
use super::read::all;
use super::reader::{Found, Reader};
use crate::manifest::node::NodeExt;
use policies::fault::FaultKind;
use policies::file::Node;
use schemars::JsonSchema;

/// How members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, JsonSchema)]
pub(crate) struct Spread {
    /// Spreading over nodes. Default: `preferred`.
    pub(crate) nodes: Option<Apart>,
    /// Spreading over zones. With `required`, a pod whose volume is bound to one zone stays Pending while another zone
    /// has too few members. Default: `preferred`.
    pub(crate) zones: Option<Apart>,
}

/// A certificate.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub(crate) struct Certificate {
    /// The Secret with `tls.crt`, `tls.key` and `ca.crt` in PEM format, as cert-manager writes them. You create this
    /// Secret.
    pub(crate) secret: String,
}

pub(crate) fn require_namespace(reader: &mut Reader, root: &Node, rule: &str) {
    let Some(metadata) = root.find("metadata").filter(|metadata| metadata.find("namespace").is_none()) else { return };
    let remedy = "add the namespace that you install into";
    reader.fault(metadata.at, "metadata.namespace", FaultKind::Missing, "missing".into(), rule, remedy);
}

pub(crate) fn read_certificate(reader: &mut Reader, found: &Found<'_>) -> Option<Certificate> {
    Some(Certificate { secret: reader.secret(found)? })
}

pub(crate) fn read_spread(reader: &mut Reader, found: &Found<'_>) -> Option<Spread> {
    let s = reader.section(found, &["nodes", "zones"])?;
    let nodes = s.get("nodes").map(|found| reader.apart(&found));
    let zones = s.get("zones").map(|found| reader.apart(&found));
    Some(Spread { nodes: all(nodes)?, zones: all(zones)? })
}
