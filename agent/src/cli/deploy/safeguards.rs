//! The flags of `pilot inject` that change its safe defaults.

use bootstrap::inject::{Admit, Safeguards};
use clap::Args;
use clap::builder::PossibleValuesParser;

/// The choices about the safe defaults. A cluster that is adopted or has pilots keeps what it has, unless a flag says otherwise.
#[derive(Debug, Args)]
pub(super) struct SafeguardFlags {
    /// Whether to generate the passwords and the certificate that no other flag names. It needs --all. Default: true for a
    /// new cluster, unless you pass both --credentials-secret and --tls-secret.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(super) secure: Option<bool>,
    /// Whether the pilots own `replicas`, and scale to the manifest's count one member at a time. Pass it for a new cluster.
    /// With false, `kubectl scale` or an autoscaler sets the size.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    follow_members: Option<bool>,
    /// Whether each member needs a node of its own. Default: true for a new cluster, unless its manifest has an anti-affinity,
    /// spreads the pods over nodes, or names a node.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    separate_nodes: Option<bool>,
    /// Whom the added NetworkPolicy admits as clients. `unmanaged` adds none, and neither does an input that has one for the
    /// pods. Default: `namespace` for a new cluster.
    #[arg(long, value_name = "WHO", value_parser = PossibleValuesParser::new(Admit::ALL.map(Admit::word)))]
    network_clients: Option<String>,
    /// Another namespace that the added NetworkPolicy admits to port 7300. Repeat it for each.
    #[arg(long, value_name = "NAME")]
    state_namespace: Vec<String>,
}

impl SafeguardFlags {
    pub(super) fn choices(&self) -> Safeguards {
        Safeguards {
            secure: self.secure,
            follow_members: self.follow_members,
            separate_nodes: self.separate_nodes,
            clients: self.network_clients.as_deref().and_then(Admit::parse),
            state_namespaces: self.state_namespace.clone(),
            ..Safeguards::default()
        }
    }
}
