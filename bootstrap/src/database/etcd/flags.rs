//! The names of etcd's flags, which are written without their leading dashes.

/// The flags that the pilot sets or forbids. A final `*` stands for any ending.
pub(super) const OWNED: [&str; 30] = [
    "advertise-client-urls",
    "auto-tls",
    "ca-file",
    "cert-file",
    "client-cert-file",
    "client-key-file",
    "config-file",
    "data-dir",
    "discovery*",
    "enable-grpc-gateway",
    "experimental-peer-skip-client-san-verification",
    "force-new-cluster*",
    "initial-*",
    "key-file",
    "listen-*",
    "name",
    "peer-auto-tls",
    "peer-ca-file",
    "peer-cert-file",
    "peer-client-cert-auth",
    "peer-client-cert-file",
    "peer-client-key-file",
    "peer-key-file",
    "peer-skip-client-san-verification",
    "peer-trusted-ca-file",
    "proxy*",
    "strict-reconfig-check",
    "trusted-ca-file",
    "unsafe-no-fsync",
    "wal-dir",
];

/// The only flag that matches [`OWNED`] and still belongs to the user.
const TICK_ADVANCE: &str = "initial-election-tick-advance";

/// The flag that makes clients present a certificate.
pub(super) const CLIENT_CERT_AUTH: &str = "client-cert-auth";

/// Whether this has the form of a flag's name: lower-case letters, digits and dashes, starting with a letter.
pub fn is_flag_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    name.starts_with(|c: char| c.is_ascii_lowercase()) && name.chars().all(is_allowed)
}

/// Whether the pilot sets or forbids this flag.
pub fn is_owned(name: &str) -> bool {
    let covers = |owned: &&str| match owned.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix),
        None => name == *owned,
    };
    name != TICK_ADVANCE && OWNED.iter().any(covers)
}

/// The flag that etcd would read from this variable.
pub(super) fn flag_of(variable: &str) -> Option<String> {
    Some(variable.strip_prefix("ETCD_")?.to_ascii_lowercase().replace('_', "-"))
}

/// Whether a value leaves its flag empty or false.
pub(super) fn is_off(value: &str) -> bool {
    ["", "0", "f", "false"].contains(&value.to_ascii_lowercase().as_str())
}
