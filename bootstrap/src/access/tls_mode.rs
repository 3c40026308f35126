//! The steps by which a running cluster turns TLS on or off.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How far TLS is enforced.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum TlsMode {
    /// Members present the certificate, and connect to each other as without it.
    Offer,
    /// Members verify each other. Clients may still connect without TLS.
    Use,
    /// Clients without TLS are refused.
    #[default]
    Require,
}

impl TlsMode {
    /// As in the spec.
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Offer => "offer",
            Self::Use => "use",
            Self::Require => "require",
        }
    }

    /// Whether this is the last step, and the default.
    pub fn is_required(&self) -> bool {
        *self == Self::Require
    }
}
